// The pins, and one pin with its holders, claims and placement.

import { pinButton, retryButton, unpinButton, uploadButton } from "./actions.js";
import { attempt, call, isStandalone, state } from "./api.js";
import { h, href } from "./dom.js";
import { UNKNOWN, bytes, count, owner, pinCounts, pinName, sentence, sum } from "./format.js";
import { PAGE_ROWS, chips, facts, failure, filters, heading, input, link, memberLink, muted, outcome, pager, panel, progress, prose, shortCid, status, table, when } from "./widgets.js";

// Progress costs a request to each holder, so a list asks for that of only so many pins.
const PROGRESS_ROWS = 8;
const ARCHIVE_KEY = "ipfs-kit.archived";
// Metadata that a pin's page shows as its state and its remote copies.
const MARKS = [ARCHIVE_KEY, "ipfs-kit.remote", "ipfs-kit.layout"];
const STATES = ["pinned", "archived", "partial", "pinning", "surplus", "failed"];

const isDown = (replica) => replica.away || replica.liveness === "lost";
const isComing = (replica) => replica.state === "assigned" && !isDown(replica);
const isFetching = (pin) => !pin.unavailable && pin.replicas.some(isComing);
const isArchived = (pin) => pin.replicas_max === 0;
const wanted = ({ replicas_min: min, replicas_max: max }) => (min === max ? `${min}` : `${min}–${max}`);

// `it` is a pin or a claim. The replicas of a split pin have only its root block.
function replicaCount(it, live) {
  const code = it.split ? it.layouts?.[0]?.code : it.layout;
  if (isArchived(it) && !live) return muted("none");
  return code && !isArchived(it) ? code : [live, muted(` of ${wanted(it)}`)];
}

function layoutText({ code, parts, bytes: size, state, tolerates, error, replaced }) {
  const safety = tolerates == null ? "too many holders are down" : `tolerates ${tolerates} more ${tolerates === 1 ? "failure" : "failures"}`;
  return `${code}${replaced ? " (being replaced)" : ""}: ${count(parts)} parts, ${bytes(size)}, ${{ building: "being built", failed: `failed: ${error}` }[state] ?? safety}`;
}

function pinStatus(pin) {
  if (pin.unavailable) return status("unavailable");
  if (pin.status === "failed" || !(ARCHIVE_KEY in pin.metadata)) return status(pin.status);
  return status(isArchived(pin) ? "archived" : "archiving");
}

// Without a leader, a master still has its last known state.
const isStale = () => !isStandalone() && state.overview?.stale;

// The bytes that each holder has fetched, by its number. A holder that did not respond is left out.
async function fetched({ cid, size_bytes }) {
  const { items } = await call("pin.progress", { cid });
  return new Map(items.filter((it) => it.fetch).map(({ node, fetch }) => [node, fetch.is_held ? size_bytes : fetch.bytes]));
}

function pinProgress(pin, done) {
  const coming = pin.replicas.filter(isComing);
  if (!isFetching(pin)) return null;
  if (!done?.size) return muted("fetching");
  if (!pin.size_bytes) return muted(`${bytes(sum([...done.values()]))} fetched`);
  return progress(sum(coming.map((it) => Math.min(done.get(it.node) ?? 0, pin.size_bytes))), coming.length * pin.size_bytes);
}

function holders({ replicas, remotes = [] }) {
  const name = (it) => (isDown(it) || it.state.failed ? h("s", it.name) : isComing(it) ? h("em", it.name) : it.name);
  const names = replicas.slice(0, 3).map((it, at) => [at > 0 && ", ", name(it)]);
  const copies = remotes.map((it) => h("span.tag", it.remote, it.state !== "stored" && ` (${it.state})`));
  return muted(names, replicas.length > 3 && ` +${replicas.length - 3}`, copies);
}

export const pins = {
  title: "Pins",
  isMoving: (data) => data.done.size > 0,
  async load({ name, status, after }) {
    const request = { name, status, after, limit: PAGE_ROWS };
    if (status === "archived") Object.assign(request, { status: "pinned", archived: true });
    // A master of an earlier release counts no archived pins, and refuses the filter.
    if (status === "pinned" && state.overview?.pins?.archived > 0) request.archived = false;
    const page = await attempt(isStale() ? call("pin.known", { page: request }) : call("pin.ls", request));
    const moving = isStale() ? [] : (page.value?.items.filter(isFetching).slice(0, PROGRESS_ROWS) ?? []);
    const done = await Promise.all(moving.map(async (pin) => [pin.cid, (await attempt(fetched(pin))).value]));
    return { page, done: new Map(done) };
  },
  view({ page, done }, query) {
    const by = pinCounts(state.overview?.pins);
    const choices = [["", "All", by && count(sum(Object.values(by)))], ...STATES.map((it) => [it, sentence(it), by && count(by[it])])];
    const columns = [
      ["Name", (it) => link("pin", { cid: it.cid }, pinName(it.name) || shortCid(it.cid)), "name"],
      ["CID", (it) => shortCid(it.cid), "wide"],
      ["State", pinStatus],
      done.size > 0 && ["Progress", (it) => pinProgress(it, done.get(it.cid)), "wide"],
      ["Replicas", (it) => replicaCount(it, it.replicas_live), "num"],
      ["Holders", holders, "wide"],
      ["Size", (it) => bytes(it.size_bytes), "num.wide"],
      ["Created", (it) => when(it.created_ms), "num.wide"],
    ];
    const list = ({ items, next }) => {
      const none = next ? "No match on this page; the search continues on the next" : query.name || query.status ? "No pin matches" : "Nothing is pinned yet";
      return [table("Pins", columns, items, { key: (it) => it.cid, none }), pager("pins", query, next)];
    };
    const search = filters("pins", query, input("name", "Name contains", query), h("button", "Search"));
    return [
      heading("Pins", { actions: [pinButton(), uploadButton()] }),
      h("section.panel", h("div.toolbar", chips("State", "pins", query, "status", choices), search), outcome(page, list)),
    ];
  },
};

async function knownPin(cid) {
  const { items } = await call("pin.known", { cid });
  return items[0] ?? Promise.reject({ message: `${cid} is not pinned, as far as this node knows` });
}

function replicaTable(pin, done) {
  const stateOf = (it) => (it.liveness === "lost" ? "lost" : it.away ? "away" : it.state.failed ? "failed" : it.state === "assigned" ? "fetching" : "pinned");
  const detail = (it) => {
    if (it.state.failed) return it.state.failed.reason;
    if (it.state === "pinned") return progress(1, 1, stateOf(it) === "pinned" ? "good" : "idle");
    if (!done?.has(it.node)) return muted("no report");
    return pin.size_bytes ? progress(done.get(it.node), pin.size_bytes) : `${bytes(done.get(it.node))} fetched`;
  };
  const columns = [["Member", (it) => memberLink(it.node, it.name), "name"], ["State", (it) => status(stateOf(it))], ["Progress", detail, "text"]];
  const none = isArchived(pin) ? prose(`it is archived; \`pin.restore ${pin.cid}\` gives it replicas again`) : isStandalone() ? "It is kept on this node" : "No member is assigned";
  return table("Holders", columns, pin.replicas, { key: (it) => it.node, none });
}

function copyTable({ remotes }) {
  const columns = [["Remote", (it) => link("remotes", {}, it.remote), "name"], ["State", (it) => status(it.state)], ["Stored", (it) => when(it.stored_ms)]];
  return table("Remote copies", columns, remotes, { key: (it) => it.remote });
}

function claimTable({ claims = [] }) {
  const place = ({ zones, nodes }) => [...zones, ...nodes.map((node) => `n${node}`)].join(", ") || "anywhere";
  const columns = [
    ["Name", (it) => it.name || muted("unnamed"), "name"],
    ["Owner", (it) => owner(it.owner)],
    ["Replicas", (it) => replicaCount(it, it.copies), "num"],
    ["Placement", (it) => place(it.constraint), "wide"],
    ["Expires", (it) => (it.expires_ms == null ? "never" : when(it.expires_ms)), "wide"],
  ];
  return table("Claims", columns, claims);
}

function placement({ members }) {
  const columns = [
    ["Member", (it) => memberLink(it.node, it.name), "name"],
    ["Zone", (it) => it.zone || UNKNOWN, "wide"],
    ["Replica", (it) => (it.assigned ? status(it.reason) : muted("none"))],
    ["Why", (it) => sentence(it.detail), "text"],
  ];
  return table("Placement", columns, members, { key: (it) => it.node });
}

export const pin = {
  title: "Pin",
  tab: "pins",
  isMoving: ({ pin }) => pin.value && isFetching(pin.value),
  async load({ cid }) {
    if (isStale()) return { pin: await attempt(knownPin(cid)) };
    const explaining = isStandalone() ? null : attempt(call("pin.explain", { cid }));
    const pin = await attempt(call("pin.status", { cid }));
    const done = pin.value && isFetching(pin.value) ? (await attempt(fetched(pin.value))).value : null;
    return { pin, done, explanation: await explaining };
  },
  view({ pin: { value: it, error }, done, explanation }, { cid }) {
    const browse = h("a.button", { href: href("content", { path: cid }) }, "Browse");
    if (error) return [heading("Pin", { parent: "pins", actions: [browse, pinButton(cid)] }), failure(error)];
    const actions = [browse, it.replicas.some((replica) => replica.state.failed) && retryButton(it), unpinButton(it)];
    const details = facts([
      ["CID", h("code", it.cid)],
      ["Content", `${it.kind}, ${bytes(it.size_bytes)}${it.direct ? ", root block only" : ""}`],
      ["Replicas", replicaCount(it, it.replicas_live)],
      ...(it.layouts ?? []).map((layout) => ["Layout", layoutText(layout)]),
      ["Created", when(it.created_ms)],
      ["Expires", it.expires_ms == null ? "never" : when(it.expires_ms)],
      ...Object.entries(it.metadata).filter(([name]) => !MARKS.includes(name)).map(([name, value]) => [h("code", name), value]),
    ]);
    const hidden = (it.claim_count ?? 0) - (it.claims?.length ?? 0);
    return [
      heading(pinName(it.name) || "Unnamed pin", { parent: "pins", detail: pinStatus(it), actions }),
      h("div.halves", panel("Details", details), panel(it.split ? "Holders of the root block" : "Holders", replicaTable(it, done))),
      it.remotes?.length > 0 && panel("Remote copies", copyTable(it)),
      explanation && !isArchived(it) && panel("Placement", outcome(explanation, placement)),
      it.claims?.length > 0 && panel("Claims", claimTable(it), hidden > 0 && muted(`${count(hidden)} more not shown`)),
    ];
  },
};
