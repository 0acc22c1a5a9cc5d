// Browses a CID, or the caller's mutable files.

import { pinButton, reportFailure, toast, uploadButton } from "./actions.js";
import { attempt, call, download } from "./api.js";
import { h } from "./dom.js";
import { bytes, command } from "./format.js";
import { facts, filters, heading, icon, input, link, muted, outcome, pager, shortCid, table } from "./widgets.js";

const PAGE_ROWS = 200;
// A browser collects a download before it saves it.
const DOWNLOAD_BYTES_MAX = 2 ** 30;

// A path that begins with a slash is in the mutable files, unless it is in one of IPFS's namespaces.
const isMutable = (path) => path.startsWith("/") && !/^\/ip[fn]s\//.test(path);

function downloadButton({ cid, size_bytes }, name) {
  const onclick = () => {
    if (size_bytes > DOWNLOAD_BYTES_MAX) return reportFailure({ message: "this file is too large for the dashboard", hint: `run \`${command("get", cid)}\`` });
    toast(`Downloading ${name}…`);
    download(`download/${cid}`, name).catch(reportFailure);
  };
  return h("button.small", { onclick, "aria-label": `Download ${name}` }, "Download");
}

function trail(path) {
  const root = isMutable(path) ? "" : path.match(/^(\/ip[fn]s\/)?[^/]*/)[0];
  const names = path.slice(root.length).split("/").filter(Boolean);
  const step = (name, at) => [h("span.slash", { "aria-hidden": "true" }, "/"), link("content", { path: [root, ...names.slice(0, at + 1)].join("/") }, name)];
  return h("nav.trail", { "aria-label": "Path" }, link("content", { path: root }, root ? shortCid(root) : "Files"), names.map(step));
}

function listing({ items, next }, path, query) {
  // A name that is not text, or that a path cannot hold, is reached by its CID.
  const pathOf = (it) => (it.name_hex || it.name.includes("/") || ["", ".", ".."].includes(it.name) ? it.cid : `${path.replace(/\/+$/, "")}/${it.name}`);
  const name = (it) => [
    icon(it.kind === "directory" ? "directory" : "file"),
    it.cid && !it.problem ? link("content", { path: pathOf(it) }, it.name || shortCid(it.cid)) : it.name,
    it.target && muted(` → ${it.target}`),
    it.problem && muted(` (${it.problem})`),
  ];
  const columns = [
    ["Name", name, "name"],
    ["CID", (it) => it.cid && shortCid(it.cid), "wide"],
    ["Size", (it) => bytes(it.size_bytes ?? it.dag_size_bytes), "num"],
    ["", (it) => it.kind === "file" && it.cid && downloadButton(it, it.name), "num.wide"],
  ];
  return [table("Entries", columns, items, { none: "The directory is empty" }), pager("content", query, next)];
}

async function read(path, skip) {
  const request = { path, skip, limit: PAGE_ROWS };
  const info = await (isMutable(path) ? call("files.stat", { path }) : call("stat", { path }));
  if (info.kind !== "directory") return { info };
  return { info, page: await (isMutable(path) ? call("files.ls", request) : call("ls", request)) };
}

export const content = {
  title: "Content",
  isStatic: true,
  load: ({ path = "/", after }) => attempt(read(path.trim(), Number(after ?? 0))),
  view(result, query) {
    const path = (query.path ?? "/").trim();
    const cid = result.value?.info.cid;
    const view = ({ info, page }) => [
      facts([
        ["CID", [h("code", info.cid), " ", link("pin", { cid }, "Holders")]],
        !page && ["Content", [`${info.kind}, ${bytes(info.size_bytes)} `, info.kind === "file" && downloadButton(info, path.split("/").filter(Boolean).at(-1))]],
        info.target && ["Target", info.target],
      ]),
      page && listing(page, path, query),
    ];
    const open = filters("content", query, input("path", "Path", query, "CID, CID/path or /path"), h("button", "Open"));
    return [
      heading("Content", { actions: [cid && pinButton(cid), uploadButton()] }),
      h("section.panel", h("div.toolbar", trail(path), open), outcome(result, view)),
    ];
  },
};
