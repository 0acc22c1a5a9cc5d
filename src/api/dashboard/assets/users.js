// The named users with their quotas, and the named tokens.

import { attempt, call, now } from "./api.js";
import { h } from "./dom.js";
import { UNKNOWN, bytes, count } from "./format.js";
import { heading, muted, outcome, paged, panel, prose, status, table, when } from "./widgets.js";

const share = (field, format = count) => ({ usage, quota }) => {
  const [used, limit] = [usage[field], quota[field]];
  if (limit == null) return format(used);
  return [used >= limit ? [status("warning", format(used)), h("span.unseen", " (at the limit)")] : format(used), h("span.muted.limit", ` of ${format(limit)}`)];
};

// Sizes are measured only for a quota that needs them.
const measured = (cell) => (it) => (it.quota.bytes == null && it.quota.unfinished_pins == null ? UNKNOWN : cell(it));

function userTable(users) {
  const columns = [
    ["Name", (it) => it.name, "name"],
    ["Number", (it) => it.id, "num.wide"],
    ["Pins", share("pins"), "num"],
    ["Size", measured(share("bytes", bytes)), "num"],
    ["Unfinished pins", measured(share("unfinished_pins")), "num.wide"],
    ["Task items", share("tasks"), "num.wide"],
    ["Added", (it) => when(it.created_ms), "num.wide"],
  ];
  return table("Users", columns, users, { key: (it) => it.id, none: prose("there are no named users. Add one with `user.add`") });
}

function tokenTable(tokens) {
  const columns = [
    ["Name", (it) => it.name, "name"],
    ["User", (it) => it.user ?? muted("operator"), "name.wide"],
    ["Scopes", (it) => it.scopes.join(", "), "text"],
    ["Created", (it) => when(it.created_ms), "num.wide"],
    ["Expires", ({ expires_ms: ms }) => (ms == null ? "never" : ms <= now() ? status("expired") : when(ms)), "num"],
  ];
  return table("Tokens", columns, tokens, { key: (it) => it.name, none: prose("there are no named tokens. Create one with `api.token.create`") });
}

export const users = {
  title: "Users",
  load: () => Promise.all([call("user.ls"), call("api.token.ls")].map(attempt)),
  view: ([users, tokens], query) => [
    heading("Users"),
    panel("Users and quotas", outcome(users, ({ items }) => paged("users", query, "users", items, userTable))),
    panel("Tokens", outcome(tokens, ({ items }) => paged("users", query, "tokens", items, tokenTable))),
  ],
};
