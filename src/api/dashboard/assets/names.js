// Published sites, the stored IPNS records, and this node's keys.

import { attempt, call, state } from "./api.js";
import { h } from "./dom.js";
import { UNKNOWN, count, duration, plural } from "./format.js";
import { PAGE_ROWS, heading, link, muted, outcome, paged, pager, panel, prose, shortCid, status, table, when } from "./widgets.js";

const contentLink = (path, text) => link("content", { path }, text);

function siteTable(sites) {
  const version = (it) => h("div", contentLink(it.root, shortCid(it.root)), " ", muted(when(it.published_ms)));
  const versions = ({ versions: [current, ...others] }) => [
    current ? version(current) : muted("none"),
    others.length > 0 && h("details", h("summary", plural(others.length, "other version")), others.map(version)),
  ];
  // A backup has no keys, so a restored site cannot be renewed until its key is imported.
  const name = (it) => [it.name, !it.has_key && h("div", status("warning", "key missing"))];
  const columns = [["Site", name, "name"], ["IPNS name", (it) => h("code", it.id), "wide"], ["Versions", versions, "text"]];
  return table("Sites", columns, sites, { key: (it) => it.id, none: prose("no site is published yet; use `ipfs-kit publish`") });
}

// `signers` has the names of sites and keys, by IPNS name.
function recordTable(records, signers) {
  const columns = [
    ["IPNS name", (it) => shortCid(it.name)],
    ["Site or key", (it) => signers.get(it.name) ?? UNKNOWN, "name.wide"],
    ["Points to", (it) => contentLink(it.value, h("code", it.value)), "text"],
    ["Sequence", (it) => count(it.sequence), "num.wide"],
    ["TTL", (it) => duration(it.ttl_ms), "num.wide"],
    ["Expires", (it) => (it.valid_ms ? when(it.expires_ms) : status("expired")), "num"],
  ];
  return table("IPNS records", columns, records, { key: (it) => it.name, none: "No records" });
}

function keyTable(keys) {
  return table("Keys", [["Key", (it) => it.name, "name"], ["IPNS name", (it) => h("code", it.id), "text"]], keys, { key: (it) => it.name, none: "No keys" });
}

export const names = {
  title: "Names",
  load: ({ after }) => Promise.all([call("site.ls"), call("name.ls", { after }), call("key.ls")].map(attempt)),
  view([sites, records, keys], query) {
    const signers = new Map([keys, sites].flatMap((it) => it.value?.items ?? []).map((it) => [it.id, it.name]));
    // The node's pages are long, so each is shown in parts.
    const recordList = ({ items, next }) => [recordTable(items.slice(0, PAGE_ROWS), signers), pager("names", query, items.length > PAGE_ROWS ? items[PAGE_ROWS - 1].name : next)];
    return [
      heading("Names"),
      panel("Sites", outcome(sites, ({ items }) => paged("names", query, "sites", items, siteTable))),
      panel("IPNS records", outcome(records, recordList)),
      panel(`Keys of ${state.node.name}`, outcome(keys, ({ items }) => paged("names", query, "keys", items, keyTable))),
    ];
  },
};
