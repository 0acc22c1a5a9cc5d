// This node's storage directories and block store, and the space and disk alerts of every member.

import { attempt, call, isStandalone, state } from "./api.js";
import { h } from "./dom.js";
import { UNKNOWN, bytes, count, duration, words } from "./format.js";
import { disk, facts, heading, memberLink, muted, notYet, outcome, paged, panel, progress, status, table, when } from "./widgets.js";

const DISK_ALERTS = ["disk-failed", "disk-filling", "corrupt-blocks", "gc-failing", "slow-raft-disk"];

function directories({ dirs }) {
  const working = (cell) => (it) => (it.state === "failed" ? UNKNOWN : cell(it));
  const columns = [
    ["Directory", (it) => [h("code", it.path), it.error && h("p.muted", it.error)], "text"],
    ["State", (it) => status(it.state)],
    ["Used", working((it) => bytes(it.used_bytes)), "num"],
    ["Free", working((it) => bytes(it.free_bytes)), "num.wide"],
    ["Limit", (it) => (it.max_bytes == null ? "none" : bytes(it.max_bytes)), "num.wide"],
    ["Space", (it) => disk(it.state === "active" && it), "wide"],
  ];
  return table("Directories", columns, dirs, { key: (it) => it.path });
}

function store({ blocks, used_bytes, free_bytes, max_bytes, damaged, scrub }) {
  return h("div.halves", facts([
    ["Blocks", count(blocks)],
    ["Used", [bytes(used_bytes), max_bytes != null && muted(` of at most ${bytes(max_bytes)}`)]],
    ["Free", bytes(free_bytes)],
  ]), facts([
    ["Corrupt blocks", damaged ? status("damaged", count(damaged)) : "0"],
    ["Scrub", scrub ? [progress(scrub.percent, 100, "accent"), " ", scrub.late_ms != null && status("warning", `${duration(scrub.late_ms)} behind`)] : "not started"],
    ["Last complete scrub", scrub?.finished_ms == null ? "never" : when(scrub.finished_ms)],
  ]));
}

function alertsOf(member) {
  const own = state.overview.alerts?.filter((it) => it.node === member.node && DISK_ALERTS.includes(it.kind));
  if (own?.length) return own.map((it) => h("div", status(it.severity, words(it.kind)), h("p.muted", it.cause)));
  if (["away", "lost"].includes(member.state)) return status(member.state, `member ${member.state}`);
  return muted(own ? "none" : "unknown");
}

function memberTable(members) {
  const columns = [
    ["Member", (it) => memberLink(it.node, it.name), "name"],
    ["Disk alerts", alertsOf, "text"],
    ["Used", (it) => bytes(it.space?.used_bytes), "num.wide"],
    ["Free", (it) => bytes(it.space?.free_bytes), "num"],
    ["Space", (it) => disk(it.space), "wide"],
  ];
  return table("Members", columns, members, { key: (it) => it.node });
}

export const disks = {
  title: "Disks",
  isMoving: ({ value }) => value?.dirs.some((it) => it.state === "draining"),
  load: () => attempt(call("store.stat")),
  view: (stat, query) => [
    heading("Disks"),
    outcome(stat, (it) => [panel(`Directories of ${state.node.name}`, directories(it)), panel(`Block store of ${state.node.name}`, store(it))]),
    !isStandalone() && panel("All members", state.overview ? paged("disks", query, "from", state.overview.members, memberTable) : notYet(),
      muted("Each lists its directories on its own dashboard")),
  ],
};
