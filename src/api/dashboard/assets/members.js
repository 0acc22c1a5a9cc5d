// The members, one member, rebalancing, and the supervision tree.

import { cordonButton, rebalanceButton, roleButton } from "./actions.js";
import { attempt, call, isStandalone, member as find, state } from "./api.js";
import { h } from "./dom.js";
import { UNKNOWN, bytes, count, duration, plural, rate } from "./format.js";
import { disk, empty, facts, failure, heading, link, memberLink, muted, notYet, outcome, panel, progress, status, table, when } from "./widgets.js";

const leaderTag = (it) => it.node != null && it.node === state.overview.quorum?.leader && h("span.tag", "leader");
const replicas = (it) => [it.pending > 0 && muted(`${count(it.pending)} pending · `), count(it.replicas)];
const URGENCY = ["lost", "away", "draining", "cordoned", "up"];
// A member stays in the state "draining" after its last replica has moved.
const stateOf = (it) => (it.state === "draining" && it.replicas === 0 ? status("drained") : status(it.state));

export function memberTable({ members }, isBrief) {
  const columns = [
    ["Name", (it) => [memberLink(it.node, it.name), leaderTag(it)], "name"],
    ["State", stateOf],
    ["Role", (it) => [isStandalone() ? "standalone" : it.role, it.raft === "learner" && muted(" (learner)")], isBrief ? "wide" : ""],
    ["Zone", (it) => it.zone || UNKNOWN, "wide"],
    ["Raft lag", (it) => count(it.raft_lag), "num.wide"],
    ["Replicas", replicas, "num.wide"],
    ["Used", (it) => bytes(it.space?.used_bytes), "num.wide"],
    !isBrief && ["Promised", (it) => bytes(it.space?.promised_bytes), "num.wide"],
    !isBrief && ["Free", (it) => bytes(it.space?.free_bytes), "num.wide"],
    ["Space", (it) => disk(it.space), isBrief ? "" : "wide"],
  ];
  // The overview may have no room for all, so those that need attention come first.
  const rows = isBrief ? members.toSorted((a, b) => URGENCY.indexOf(a.state) - URGENCY.indexOf(b.state)) : members;
  return table("Members", columns, rows, { key: (it) => it.node ?? 0 });
}

function roleHistory(result, node) {
  const columns = [
    ["When", (it) => when(it.at_ms)],
    node == null && ["Member", (it) => memberLink(it.node)],
    ["Change", (it) => `${it.from} → ${it.role}`],
    ["Reason", (it) => it.reason, "text"],
  ];
  const view = ({ items }) => table("Role history", columns, items.filter((it) => node == null || it.node === node), { none: "No role has changed" });
  return panel("Role history", outcome(result, view));
}

function rebalancing({ run, automatic, bandwidth_bytes_s, waiting, remaining_bytes, remaining_ms, rate_bytes_s }) {
  const isRunning = run?.state === "running";
  return facts([
    ["State", run ? [status(run.state), waiting && muted(` · waits for ${waiting}`)] : "never run"],
    isRunning && remaining_bytes != null && ["Progress", progress(run.moved_bytes, run.moved_bytes + remaining_bytes)],
    run && ["Moved", `${plural(run.moved_replicas, "replica")}, ${bytes(run.moved_bytes)}`],
    isRunning && ["Left", `${bytes(remaining_bytes)}, ${duration(remaining_ms)} at ${rate(rate_bytes_s)}`],
    run && (isRunning ? ["Started", when(run.started_ms)] : ["Ended", when(run.ended_ms)]),
    ["Automatic", automatic ? "on" : "off"],
    ["Bandwidth limit", bandwidth_bytes_s == null ? "none" : rate(bandwidth_bytes_s)],
  ]);
}

function tree(result) {
  const flat = (actor, depth) => [{ ...actor, depth }, ...actor.children.flatMap((child) => flat(child, depth + 1))];
  const name = (it) => h(it.children.length ? "strong.branch" : "span.branch", { vars: { depth: it.depth } }, it.path.split("/").at(-1));
  const columns = [
    ["Name", name],
    ["State", (it) => status(it.state === "running" ? "up" : it.state, it.state)],
    ["Kind", (it) => muted(it.kind), "wide"],
    ["Restarts", (it) => count(it.restarts), "num"],
    ["Mailbox", (it) => (it.mailbox ? `${count(it.mailbox.depth)} of ${count(it.mailbox.capacity)}` : UNKNOWN), "num.wide"],
    ["Handled", (it) => count(it.mailbox?.handled), "num.wide"],
    ["Handler p99", (it) => (it.mailbox ? `${count(it.handler.p99_us)} µs` : UNKNOWN), "num.wide"],
  ];
  const view = ({ roots }) => table("Supervision tree", columns, roots.flatMap((root) => flat(root, 0)), { key: (it) => it.path });
  return panel("Supervision tree", outcome(result, view));
}

const isRebalancing = () => Boolean(state.overview?.transfers?.rebalance);

export const members = {
  title: "Members",
  isMoving: () => isStandalone() || isRebalancing(),
  async load() {
    if (isStandalone()) return { actors: await attempt(call("actors")) };
    const [history, rebalance] = await Promise.all([call("role.history"), call("cluster.rebalance.status")].map(attempt));
    return { history, rebalance };
  },
  // The table needs no quorum, so it does not wait for the rest.
  isEager: true,
  view({ actors, history, rebalance } = {}) {
    const isRunning = rebalance?.value ? rebalance.value.run?.state === "running" : isRebalancing();
    const own = !isStandalone() && link("member", { node: state.node.node }, `Supervision tree of ${state.node.name}`);
    return [
      heading("Members", { actions: !isStandalone() && rebalanceButton(isRunning) }),
      panel("All members", state.overview ? memberTable(state.overview, false) : notYet(), own),
      history && h("div.halves", panel("Rebalancing", outcome(rebalance, rebalancing)), roleHistory(history)),
      actors && tree(actors),
    ];
  },
};

function details(it, known) {
  return facts([
    ["Member", `n${it.node}`],
    ["Role", [it.role, known?.runs && known.runs !== it.role && muted(` (runs as ${known.runs})`)]],
    ["Zone", it.zone || UNKNOWN],
    ["Raft", it.raft === "none" ? "not a participant" : `${it.raft}, lag ${count(it.raft_lag)}`],
    ["Peer ID", h("code", known?.peer ?? UNKNOWN)],
    ["Addresses", known?.addrs.map((address) => h("div", h("code", address))) ?? UNKNOWN],
  ]);
}

function storage({ space, replicas, pending }) {
  return facts([
    ["Space", disk(space)],
    ["Used", bytes(space?.used_bytes)],
    ["Promised to pins", bytes(space?.promised_bytes)],
    ["Free", bytes(space?.free_bytes)],
    ["Replicas", count(replicas)],
    ["Pending", count(pending)],
  ]);
}

export const member = {
  title: "Member",
  tab: "members",
  isEager: true,
  isMoving: (data) => Boolean(data.actors),
  async load({ node }) {
    const isOwn = Number(node) === state.node.node;
    const history = state.overview?.stale ? null : attempt(call("role.history"));
    const [known, actors] = await Promise.all([attempt(call("node.known")), isOwn && attempt(call("actors"))]);
    return { known, actors, history: await history };
  },
  view({ known, actors, history } = {}, { node }) {
    const it = find(Number(node));
    if (!it) return [heading("Member", { parent: "members" }), state.overview ? failure({ message: `there is no member n${node}` }) : notYet()];
    const info = known?.value?.items.find((other) => other.node === it.node);
    const cordon = info?.cordon ?? { cordoned: "closed", draining: "drained" }[it.state];
    const verbs = it.role === "leecher" ? [] : [!cordon && "Cordon", cordon !== "drained" && "Drain", cordon && "Uncordon"].filter(Boolean);
    const actions = [verbs.map((verb) => cordonButton(verb, it)), roleButton(it)];
    return [
      heading(it.name, { parent: "members", detail: [stateOf(it), leaderTag(it)], actions }),
      known?.error && failure(known.error),
      h("div.halves", panel("Details", details(it, info)), panel("Storage", storage(it))),
      history && roleHistory(history, it.node),
      actors ? tree(actors) : known && panel("Supervision tree", empty("Each member shows its own tree, on the dashboard that it serves")),
    ];
  },
};
