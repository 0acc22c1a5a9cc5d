// The latest events, and the alerts with their history.

import { attempt, call } from "./api.js";
import { h } from "./dom.js";
import { dateTime, duration, sentence, words } from "./format.js";
import { alertList, chips, empty, eventText, heading, memberLink, muted, outcome, panel, prose, shortCid, status, table, when } from "./widgets.js";

const ROWS = 200;
const KINDS = ["member", "role", "leader", "pin", "task", "setting", "alert"];

export const events = {
  title: "Events",
  load: ({ kind }) => attempt(call("events.ls", { kinds: kind, limit: ROWS })),
  view(page, query) {
    const choices = [["", "All"], ...KINDS.map((it) => [it, sentence(it)])];
    const columns = [
      ["When", (it) => when(it.at_ms)],
      ["Time", (it) => muted(dateTime(it.at_ms)), "wide"],
      ["Kind", (it) => h("span.tag.plain", `${it.kind} ${words(it.action)}`), "wide"],
      ["Event", eventText, "text"],
      ["CID", (it) => it.cid && shortCid(it.cid), "wide"],
    ];
    const list = ({ items }) => table("Events", columns, items.toReversed(), { key: (it) => it.id, none: "No events" });
    return [heading("Events"), h("section.panel", h("div.toolbar", chips("Kind", "events", query, "kind", choices)), outcome(page, list))];
  },
};

function silenceTable(silences) {
  const columns = [
    ["Alert", (it) => sentence(words(it.kind))],
    ["Member", (it) => (it.node == null ? "all" : memberLink(it.node)), "wide"],
    ["Ends", (it) => when(it.until_ms)],
    ["Comment", (it) => it.comment, "text"],
  ];
  return table("Silences", columns, silences);
}

function history({ items }) {
  const columns = [
    ["Alert", (it) => [status(it.severity, sentence(words(it.kind))), h("span.unseen", it.severity)]],
    ["Cleared", (it) => when(it.cleared_ms)],
    ["Lasted", (it) => duration(it.cleared_ms - it.raised_ms), "num.wide"],
    ["Cause", (it) => prose(it.cause), "text"],
  ];
  return table("History", columns, items, { none: "No alert has cleared yet" });
}

export const alerts = {
  title: "Alerts",
  async load() {
    const [active, cleared] = await Promise.all([call("alerts.ls"), call("alerts.history")].map(attempt));
    return { active, cleared };
  },
  view: ({ active, cleared }) => [
    heading("Alerts"),
    panel("Active", outcome(active, ({ items }) => (items.length ? alertList(items) : empty("No active alerts")))),
    active.value?.silences.length > 0 && panel("Silences", silenceTable(active.value.silences)),
    panel("History", outcome(cleared, history)),
  ],
};
