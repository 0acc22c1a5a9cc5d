// The overview. It is made from the live updates alone, and runs no operation.

import { state } from "./api.js";
import { h } from "./dom.js";
import { UNKNOWN, bytes, count, duration, pinCounts, plural, rate, sentence, sum } from "./format.js";
import { memberTable } from "./members.js";
import { alertList, bar, empty, eventText, failure, icon, link, memberLink, muted, panel, prose, scroller, shortCid, toneOf, when } from "./widgets.js";

const MINUTE_MS = 60_000;
// The time that a chart covers, in minutes. It is the shortest that holds the history, which is short after a restart.
const SPANS = [5, 15, 30, 60];
// Points are 30 s apart; a longer step is time that was not recorded.
const GAP_MS = 75_000;

// Up to an hour of one field. The scale begins at zero, and what was not recorded stays blank.
function chart(label, field, format, tone = "accent") {
  const { history, at_ms } = state.overview;
  const minutes = SPANS.find((it) => at_ms - (history[0]?.at_ms ?? at_ms) <= it * MINUTE_MS) ?? SPANS.at(-1);
  const span = minutes * MINUTE_MS;
  const points = history.filter((point) => point[field] != null && at_ms - point.at_ms <= span);
  const peak = Math.max(0, ...points.map((point) => point[field]));
  const runs = [];
  points.forEach((point, at) => {
    const [x, y] = [300 - (300 * (at_ms - point.at_ms)) / span, 38 - (35 * point[field]) / (peak || 1)];
    if (!at || point.at_ms - points[at - 1].at_ms > GAP_MS) runs.push([[x - 2, y]]);
    runs.at(-1).push([x, y]);
  });
  const lines = runs.map((run) => `M${run.map((point) => point.map((it) => it.toFixed(1))).join("L")}`);
  const areas = lines.map((line, at) => `${line}V38H${runs[at][0][0].toFixed(1)}z`);
  const paths = [h("path.grid", { d: "M0 3H300M0 20.5H300M0 38H300" }), h("path.area", { d: areas.join("") }), h("path.stroke", { d: lines.join("") })];
  const caption = h("figcaption", h("span", `${label}, last ${minutes} min`), h("span", points.length ? `max ${format(peak)}` : "no data"));
  return h(`figure.chart.${tone}`, caption, h("svg", { viewBox: "0 0 300 40", preserveAspectRatio: "none", "aria-hidden": "true" }, paths));
}

function card(title, [value, unit], gauge, rows, history) {
  const row = ([tone, name, amount]) => h(`div.${tone}`, h("dt", name), h("dd", amount));
  const figure = h("p.figure", h("strong", value), " ", muted(unit));
  return h("section.panel.card", h("h2", title), figure, gauge, h("dl.legend", rows.filter(Boolean).map(row)), history);
}

function healthBanner({ health, quorum, stale }) {
  // An old verdict must not look like a current one.
  const tone = state.outage ? "idle" : toneOf(health.level);
  const level = state.outage ? `Was ${health.level}` : sentence(health.level);
  const text = h("div", { role: "status" }, h("p.verdict", h("strong", level), " ", h("span", prose(health.summary))), health.remedy && h("p.muted", prose(health.remedy)));
  const fact = (name, ...value) => h("div", h("dt", name), h("dd", value));
  const masters = quorum && h("dl.quorum",
    fact("Leader", quorum.leader == null ? "none" : memberLink(quorum.leader)),
    fact("Quorum", quorum.has_quorum ? `${quorum.voters_up} of ${quorum.voters}` : stale ? "lost" : "none", muted(` · needs ${quorum.needed}`)),
    fact("Term", count(quorum.term)));
  return h(`section.panel.health.${tone}`, { "aria-label": "Health" }, h("span.emblem", icon(tone)), text, masters);
}

// A row of a legend, which is grey while it is zero.
const counted = (tone, name, amount) => [amount ? tone : "zero", name, count(amount)];

function membersCard({ members }) {
  const having = (...states) => members.filter((it) => states.includes(it.state)).length;
  const parts = [["good", "In service", having("up")], ["busy", "Cordoned, draining", having("cordoned", "draining")], ["warn", "Away", having("away")], ["bad", "Lost", having("lost")]];
  const gauge = members.length <= 24 ? members.map((it) => [it.state === "cordoned" ? "busy" : toneOf(it.state), 1]) : parts.map(([tone, , amount]) => [tone, amount]);
  const figure = [count(having("up", "cordoned", "draining")), `of ${count(members.length)} up`];
  return card(link("members", {}, "Members"), figure, bar(gauge, members.length), parts.map((part) => counted(...part)), chart("Members up", "members_up", count));
}

function pinsCard({ pins, history, transfers }) {
  const by = pinCounts(pins);
  const total = by && sum(Object.values(by));
  const list = (status, text) => link("pins", { status }, text);
  const rows = [
    counted("good", list("pinned", "Pinned"), by?.pinned),
    by?.archived > 0 && counted("idle", list("archived", "Archived"), by.archived),
    counted("warn", list("partial", "Below target"), by?.partial),
    counted("busy", list("pinning", "Pinning"), by?.pinning),
    counted("bad", list("failed", "Failed"), by?.failed),
  ];
  const gauge = by ? [["good", by.pinned], ["idle", by.archived + by.surplus], ["warn", by.partial], ["busy", by.pinning], ["bad", by.failed]] : [];
  const risk = (tone, amount, text) => amount > 0 && h(`span.risk.${tone}`, list(by.pinning ? "pinning" : "failed", `${count(amount)} ${text}`));
  const files = (tone, it, text) => it.count > 0 && h(`span.risk.${tone}`, `${plural(it.count, "file namespace")} ${text}`);
  const risks = pins && [
    risk("bad", pins.unavailable, "unavailable"),
    files("bad", pins.unavailable_files, "unavailable"),
    risk("warn", pins.under_replicated, "under-replicated"),
    files("warn", pins.under_replicated_files, "under-replicated"),
  ].filter(Boolean);
  const isRepairing = transfers && transfers.repairing + transfers.repairs_queued > 0;
  const unit = !pins ? "unknown" : risks.length ? risks : isRepairing ? "repair in progress" : "none at risk";
  const tone = history.some((point) => point.pins_at_risk) ? "warn" : "accent";
  return card(link("pins", {}, "Pins"), [count(total), unit], bar(gauge, total), rows, chart("Pins at risk", "pins_at_risk", count, tone));
}

function spaceCard({ space, members }) {
  const fullness = ({ space }) => space.used_bytes / (space.used_bytes + space.free_bytes || 1);
  const holders = members.filter((it) => it.space && it.role !== "leecher" && it.state !== "lost");
  const [fullest] = holders.toSorted((a, b) => fullness(b) - fullness(a));
  const total = space && space.used_bytes + space.free_bytes;
  const coming = space ? Math.min(space.free_bytes, Math.max(0, (space.promised_bytes ?? 0) - space.used_bytes)) : 0;
  const rows = [
    ["accent", "Used", bytes(space?.used_bytes)],
    ["faint", "Promised to pins", `${space?.replicas_without_size ? "≥ " : ""}${bytes(space?.promised_bytes)}`],
    ["blank", "Free", bytes(space?.free_bytes)],
    fullest && ["plain", "Fullest member", `${fullest.name} · ${Math.floor(100 * fullness(fullest))}%`],
  ];
  const figure = [bytes(space?.used_bytes), space ? `of ${bytes(total)}` : "unknown"];
  return card("Space", figure, bar([["accent", space?.used_bytes], ["faint", coming]], total), rows, chart("Used", "used_bytes", bytes));
}

function transfersCard({ transfers: it }) {
  const left = it?.time_left_ms ?? it?.rebalance?.remaining_ms;
  const unit = !it ? "unknown" : left != null ? `${duration(left)} left` : it.replicas ? "no estimate yet" : "nothing queued";
  const rebalance = it?.rebalance;
  const moves = !rebalance ? (it ? "idle" : UNKNOWN) : rebalance.waiting ? `waits for ${rebalance.waiting}` : rebalance.remaining_bytes == null ? "counting" : `${bytes(rebalance.remaining_bytes)} left`;
  const repairs = it && it.repairing + it.repairs_queued;
  const rows = [
    [it?.replicas ? "accent" : "zero", "Fetching", it?.replicas ? `${plural(it.replicas, "replica")} · ${bytes(it.bytes_left)}` : count(it?.replicas)],
    [repairs ? "warn" : "zero", "Repairing", repairs ? plural(repairs, "pin") : count(repairs)],
    [it?.draining ? "busy" : "zero", "Draining", it?.draining ? plural(it.draining, "replica") : count(it?.draining)],
    [rebalance ? "faint" : "zero", "Rebalancing", moves],
  ];
  const gauge = h(it?.replicas && it.bytes_per_s && !state.outage ? "span.bar.flowing" : "span.bar", { "aria-hidden": "true" });
  return card("Transfers", [rate(it?.bytes_per_s), unit], gauge, rows, chart("Rate", "bytes_per_s", rate));
}

function alertsPanel({ alerts }) {
  const none = alerts ? "No active alerts" : "The alerts are unknown";
  return panel("Alerts", alerts?.length ? scroller("Alerts", alertList(alerts)) : empty(none), link("alerts", {}, "History"));
}

function eventsPanel() {
  const { items, error } = state.events ?? {};
  const item = (event) => h("li", { key: event.id }, eventText(event), event.cid && h("span.muted.wide", shortCid(event.cid)), muted(when(event.at_ms)));
  const none = items ? "No events yet" : "The events are unknown";
  // Without a leader the last events stay, and the notice above the page says why they are old.
  const body = error && !state.overview.stale ? failure(error) : items?.length ? scroller("Events", h("ul.feed", items.toReversed().map(item))) : empty(none);
  return panel("Recent events", body, link("events", {}, "All"));
}

export const overview = {
  title: "Overview",
  view() {
    const it = state.overview;
    if (!it) return [h("h1.unseen", "Overview"), state.outage ? failure(state.outage) : empty("Loading…")];
    const members = panel("Members", memberTable(it, true), link("members", {}, "Manage"));
    const cards = h("div.cards", membersCard(it), pinsCard(it), spaceCard(it), transfersCard(it));
    return [h("h1.unseen", "Overview"), healthBanner(it), cards, h("div.lower", members, h("div.side", alertsPanel(it), eventsPanel()))];
  },
};
