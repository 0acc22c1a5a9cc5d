// The tasks, one task with its items, and an item's log.

import { cancelButton } from "./actions.js";
import { attempt, call, member, now } from "./api.js";
import { h } from "./dom.js";
import { UNKNOWN, bytes, command, count, duration, sentence, words } from "./format.js";
import { bar, chips, empty, facts, failure, heading, link, memberLink, muted, outcome, pager, panel, scroller, shortCid, status, table, when } from "./widgets.js";

const PAGE_ROWS = 100;
// Characters of a log that a page reads.
const LOG_MAX = 1 << 20;
const ENDED = ["succeeded", "failed", "cancelled", "expired"];

const isActive = (task) => !ENDED.includes(task.state);
const numberOf = (text) => (text == null ? undefined : Number(text));
const took = (it) => (it.started_ms == null ? UNKNOWN : duration((it.ended_ms ?? now()) - it.started_ms));
const result = (cid) => (cid ? link("content", { path: cid }, shortCid(cid)) : UNKNOWN);
const reason = (it) => it.failure && `${sentence(it.failure.reason)} (${words(it.failure.class)})`;

function items(it) {
  const parts = [["good", it.succeeded], ["bad", it.failed], ["busy", it.running]];
  return h("span.gauge", bar(parts, it.items), h("span", `${count(it.succeeded)} of ${count(it.items)}`, it.failed > 0 && `, ${count(it.failed)} failed`));
}

export const tasks = {
  title: "Tasks",
  isMoving: (page) => page.value?.items.some(isActive),
  load: ({ state, after }) => attempt(call("task.ls", { state, after: numberOf(after), limit: PAGE_ROWS })),
  view(page, query) {
    const choices = [["", "All"], ...["queued", "running", ...ENDED].map((it) => [it, sentence(it)])];
    const columns = [
      ["Task", (it) => link("task", { id: it.id }, muted(`${it.id} `), it.name || it.kind), "name"],
      ["State", (it) => status(it.state)],
      ["Items", items, "wide"],
      ["Kind", (it) => it.kind, "wide"],
      ["Namespace", (it) => it.namespace, "wide"],
      ["Duration", took, "num"],
      ["Queued", (it) => when(it.queued_ms), "num.wide"],
    ];
    const list = ({ items, next }) => [table("Tasks", columns, items, { key: (it) => it.id, none: "No tasks" }), pager("tasks", query, next)];
    return [heading("Tasks"), h("section.panel", h("div.toolbar", chips("State", "tasks", query, "state", choices)), outcome(page, list))];
  },
};

function itemTable({ items, next }, query) {
  const columns = [
    ["Item", (it) => [it.item, muted(" · "), link("log", { id: query.id, item: it.item }, "Log", h("span.unseen", ` of item ${it.item}`))]],
    ["State", (it) => status(it.state)],
    ["Worker", (it) => memberLink(it.node), "wide"],
    ["Attempts", (it) => count(it.attempts), "num.wide"],
    ["Result", (it) => reason(it) ?? result(it.result), "text"],
  ];
  const rows = query.state ? items.filter((it) => it.state === query.state) : items;
  const none = next == null ? "No such items" : "No such items on this page";
  return [table("Items", columns, rows, { key: (it) => it.item, none }), pager("task", query, next)];
}

function scheduling({ reasons, workers }) {
  const columns = [
    ["Worker", (it) => memberLink(it.node, it.name), "name"],
    ["Has input", (it) => bytes(it.input_bytes), "num"],
    ["Obstacle", (it) => it.obstacle ?? muted("none"), "text"],
  ];
  return [h("ul.reasons", reasons.map((it) => h("li", sentence(it).replace(/\bn(\d+)\b/g, (id, node) => member(Number(node))?.name ?? id)))), workers.length > 0 && table("Workers", columns, workers)];
}

export const task = {
  title: "Task",
  tab: "tasks",
  isMoving: ({ task }) => task.value && isActive(task.value),
  async load(query) {
    const id = Number(query.id);
    const calls = [call("task.show", { id }), call("task.items", { id, from: numberOf(query.after) ?? 0 }), call("task.explain", { id })];
    const [task, page, explanation] = await Promise.all(calls.map(attempt));
    return { task, page, explanation };
  },
  view({ task: { value: it, error }, page, explanation }, query) {
    if (error) return [heading("Task", { parent: "tasks" }), failure(error)];
    const details = facts([
      ["Kind", `${it.kind}, in namespace ${it.namespace}`],
      ["Items", items(it)],
      ["Queued", [when(it.queued_ms), " through ", memberLink(it.by)]],
      ["Duration", took(it)],
      ["Result", result(it.result)],
      it.failure && ["Failure", reason(it)],
    ]);
    const choices = [["", "All"], ["running", "Running", count(it.running)], ["failed", "Failed", count(it.failed)]];
    return [
      heading(it.name ? `${it.id} · ${it.name}` : `Task ${it.id}`, { parent: "tasks", detail: status(it.state), actions: isActive(it) && cancelButton(it) }),
      h("div.halves", panel("Details", details), panel("Scheduling", outcome(explanation, scheduling))),
      panel("Items", outcome(page, (value) => itemTable(value, query)), chips("State", "task", query, "state", choices)),
    ];
  },
};

// Continues where `before` ended, unless a later attempt has begun.
async function readLog(first, before) {
  let { text, next } = before ?? { text: "", next: first };
  let lost = before?.lost;
  while (next && text.length < LOG_MAX) {
    const part = await call("task.logs", next);
    const isAnotherAttempt = part.next && next.offset > 0 && part.next.attempt !== next.attempt;
    [text, next, lost] = [(isAnotherAttempt ? "" : text) + part.text, part.next, part.lost];
    if (!part.has_more) break;
  }
  return { text, next, lost };
}

export const log = {
  title: "Log",
  tab: "tasks",
  isMoving: ({ value }) => value?.next && value.text.length < LOG_MAX,
  load: ({ id, item }, before) => attempt(readLog({ id: Number(id), item: Number(item ?? 0) }, before?.value?.next ? before.value : null)),
  view(read, { id, item = 0 }) {
    const view = ({ text, next, lost }) => [
      lost && failure({ message: `the log is not available: ${lost}` }),
      text ? scroller("Log", h("pre.log", text.replaceAll("\r\n", "\n"))) : !lost && empty(next ? "No output yet" : "The log is empty"),
      next && text.length >= LOG_MAX && empty("This is only the beginning. Read all of it with ", h("code", command("task", "logs", id, "--item", item))),
    ];
    return [heading(`Log of item ${item}`, { parent: "tasks", detail: link("task", { id }, `Task ${id}`) }), h("section.panel", outcome(read, view))];
  },
};
