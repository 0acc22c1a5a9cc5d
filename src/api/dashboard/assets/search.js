// Queries of the metadata index, and their download.

import { reportFailure, toast } from "./actions.js";
import { attempt, call, download } from "./api.js";
import { h, queryOf } from "./dom.js";
import { UNKNOWN, bytes, command, count, option } from "./format.js";
import { filters, heading, input, link, muted, outcome, pager, shortCid, table, when } from "./widgets.js";

const PAGE_ROWS = 100;
const COLUMNS = ["name", "path", "kind", "mime_type", "size_bytes", "cid", "created_at"];
const FORMATS = { csv: "CSV", parquet: "Parquet", jsonl: "JSON Lines" };

function cell(name, value) {
  if (value == null || value === "") return muted(UNKNOWN);
  if (name === "cid" || name === "root") return link("content", { path: value }, shortCid(value));
  if (name.endsWith("_bytes")) return bytes(value);
  if (name.endsWith("_at")) return when(value);
  return typeof value === "object" ? JSON.stringify(value) : String(value);
}

export const search = {
  title: "Index",
  isStatic: true,
  load: ({ words, where, sort, columns, after }) => attempt(call("index.find", { words, where, sort, columns, after, limit: PAGE_ROWS })),
  view(page, query) {
    const { words, where, sort, columns } = query;
    const save = (format) => () => {
      toast("Preparing the download…");
      download(`export/${format}?${queryOf({ words, where, sort, columns })}`, `content.${format}`).catch(reportFailure);
    };
    const actions = [muted("Download"), Object.entries(FORMATS).map(([format, label]) => h("button", { onclick: save(format) }, label))];
    const field = (name, label, example) => h("label", label, input(name, label, query, example));
    const form = filters("index", query,
      field("words", "Words", "survey 2026"), field("where", "Filter", "size_bytes > 1MiB and kind = file"),
      field("sort", "Sort by", "-size_bytes"), field("columns", "Columns", "name, cid, tags"), h("button.primary", "Search"));
    const results = ({ items, next, undescribed }) => {
      const names = columns ? columns.split(",").map((name) => name.trim()).filter(Boolean) : COLUMNS;
      const column = (name) => [name, (row) => cell(name, row[name]), items.some((row) => typeof row[name] === "number") ? "num" : "clip"];
      const line = command("index", "find", words?.split(/\s+/), option("--where", where), option("--sort", sort), option("--columns", columns));
      const note = h("p.note", h("code", line), undescribed > 0 && muted(`Pins whose content is not indexed yet: ${count(undescribed)}`));
      return [table("Results", names.map(column), items, { none: "Nothing matches" }), pager("index", query, next), note];
    };
    return [heading("Index", { actions }), h("section.panel", h("div.toolbar.query", form), outcome(page, results))];
  },
};
