// The parts that pages are made of.

import { member, now, state } from "./api.js";
import { ARGUMENTS, WORDS } from "./commands.js";
import { h, href } from "./dom.js";
import { UNKNOWN, bytes, dateTime, duration, pinName, sentence, words } from "./format.js";

export const PAGE_ROWS = 50;

const TONES = {
  good: ["healthy", "up", "pinned", "succeeded", "holds", "finished", "archived", "stored", "active"],
  busy: ["pinning", "fetching", "running", "leased", "publishing", "draining", "moving_in", "moving_out", "starting", "archiving"],
  warn: ["degraded", "warning", "partial", "away", "cordoned", "expired", "incomplete", "restarting"],
  bad: ["critical", "lost", "failed", "unavailable", "damaged"],
};

export const toneOf = (name) => Object.keys(TONES).find((tone) => TONES[tone].includes(name)) ?? "idle";
export const status = (name, label = words(name)) => h(`span.status.${toneOf(name)}`, label);
export const muted = (...text) => h("span.muted", text);
export const empty = (...text) => h("p.empty", text);
export const link = (page, parameters, ...text) => h("a", { href: href(page, parameters) }, text);

export const ICONS = {
  good: "M7.5 12.5l3 3 6-6.5",
  warn: "M12 7v6m0 3.5v.01",
  bad: "M8.5 8.5l7 7m0-7-7 7",
  idle: "M8 12h8",
  directory: "M3 7a2 2 0 0 1 2-2h4l2 2.5h8a2 2 0 0 1 2 2V17a2 2 0 0 1-2 2H5a2 2 0 0 1-2-2z",
  file: "M14 3H7a2 2 0 0 0-2 2v14a2 2 0 0 0 2 2h10a2 2 0 0 0 2-2V8zm0 0v5h5",
  theme: "M12 4a8 8 0 1 0 0 16 8 8 0 0 0 0-16v16m0-12 5.5-1.5M12 12l7.5-2M12 16l7.5-2",
  logout: "M10 4H6a2 2 0 0 0-2 2v12a2 2 0 0 0 2 2h4m5-12 4 4-4 4m4-4H9",
};

export const icon = (name) => h("svg.icon", { viewBox: "0 0 24 24", "aria-hidden": "true" }, h("path", { d: ICONS[name] }));

// The node's hints name operations, as in "pin.ls status=failed". The node generates commands.js from the CLI's rules.
function asCommand(text) {
  const [name, ...given] = text.split(" ");
  if (!Object.hasOwn(WORDS, name)) return text;
  const flag = (_, field) => ARGUMENTS.find((it) => name.startsWith(it[0]) && field === it[1])?.[2] ?? `--${field} `;
  return ["ipfs-kit", WORDS[name], ...given.map((word) => word.replace(/^([^=]*)=/, flag))].join(" ");
}

// Text of the node, in which `this` is an operation, a command or a setting.
export const prose = (text) => sentence(text).split("`").map((part, at) => (at % 2 ? h("code", asCommand(part)) : part));

export const shortCid = (cid) => h("span.cid", { title: cid }, cid.length > 20 ? `${cid.slice(0, 8)}…${cid.slice(-8)}` : cid);

export function memberLink(node, name = member(node)?.name) {
  return node == null ? (name ?? UNKNOWN) : link("member", { node }, name || `n${node}`);
}

export function when(ms) {
  if (ms == null) return UNKNOWN;
  const age = now() - ms;
  return h("time", { title: dateTime(ms) }, age < -5000 ? `in ${duration(-age)}` : `${duration(age)} ago`);
}

// `quote` is another server's text, which must not become a command.
export function failure({ message, quote, hint, code }) {
  // This error names its operation without backquotes.
  if (code === "E_NOT_PERMITTED") message = message.replace(/(?<=to run )[a-z.]+$/, "`$&`");
  return h("div.failure", { role: "alert" }, h("strong", prose(message)), quote && h("p", quote), hint && h("p", prose(hint)), code && h("code", code));
}

// The view of a result of `attempt`, or its failure.
export const outcome = (result, view) => (result.error ? failure(result.error) : view(result.value));

// In place of what needs the first overview.
export const notYet = () => (state.outage ? failure(state.outage) : empty("Loading…"));

export function heading(title, { parent, detail, actions } = {}) {
  const trail = parent && [link(parent, {}, sentence(parent)), h("span.slash", { "aria-hidden": "true" }, "/")];
  return h("div.heading", h("div.title", trail, h("h1", title), detail), h("div.actions", actions));
}

export function panel(title, body, aside) {
  return h("section.panel", { key: title }, h("div.panel-head", h("h2", title), h("div.actions", aside)), body);
}

// A keyboard can scroll only what can take the focus.
export const scroller = (label, ...body) => h("div.scroll", { tabindex: 0, role: "group", "aria-label": label }, body);

// A column is [title, cell, classes]: `num` aligns right, `wide` hides it on phones, and `text` lets it wrap.
export function table(label, columns, rows, { key, none = "None" } = {}) {
  if (!rows.length) return empty(none);
  const shown = columns.filter(Boolean);
  const tag = (name, classes) => (classes ? `${name}.${classes}` : name);
  const head = shown.map(([title, , classes]) => h(tag("th", classes), { scope: "col" }, title || h("span.unseen", "Actions")));
  const row = (item) => h("tr", { key: key?.(item) }, shown.map(([, cell, classes]) => h(tag("td", classes), cell(item))));
  return scroller(label, h("table", h("thead", h("tr", head)), h("tbody", rows.map(row))));
}

export const facts = (pairs) => h("dl.facts", pairs.filter(Boolean).map(([name, value]) => h("div", h("dt", name), h("dd", value))));

// Parts are [tone, amount]. Its numbers are always beside it as text.
export function bar(parts, total) {
  const part = ([tone, amount]) => amount > 0 && h(`span.${tone}`, { vars: { share: `${(100 * amount) / total}%` } });
  return h("span.bar", { "aria-hidden": "true" }, total > 0 && parts.map(part));
}

export function progress(done, total, tone = "busy") {
  const percent = total ? Math.min(100, Math.floor((100 * done) / total)) : 0;
  return h("span.gauge", bar([[tone, percent]], 100), h("span", `${percent}%`));
}

export function disk(space) {
  if (!space) return UNKNOWN;
  const total = space.used_bytes + space.free_bytes;
  const tone = space.used_bytes > 0.95 * total ? "bad" : space.used_bytes > 0.85 * total ? "warn" : "accent";
  return h("span", { title: `${bytes(space.used_bytes)} of ${bytes(total)}` }, progress(space.used_bytes, total, tone));
}

// Links that set one parameter of a page. Choices are [value, label, count].
export function chips(label, page, query, name, choices) {
  const chip = ([value, text, amount]) => {
    const current = (query[name] ?? "") === value && "true";
    const target = href(page, { ...query, after: null, [name]: value });
    return h("a", { href: target, "aria-current": current }, text, amount != null && h("span", amount));
  };
  return h("nav.chips", { "aria-label": label }, choices.map(chip));
}

// A form whose fields become parameters in the URL.
export function filters(page, query, ...fields) {
  const onsubmit = (event) => {
    event.preventDefault();
    const target = href(page, { ...query, after: null, ...Object.fromEntries(new FormData(event.target)) });
    if (target === location.hash) dispatchEvent(new Event("hashchange"));
    else location.hash = target;
  };
  return h("form.filters", { onsubmit }, fields);
}

export function input(name, label, query, placeholder = label) {
  return h("input", { name, "aria-label": label, placeholder, value: query[name] ?? "", spellcheck: "false", autocomplete: "off" });
}

// `name` is the parameter that holds the position.
export function pager(page, query, next, name = "after") {
  if (next == null && !query[name]) return null;
  const step = (position, text) => h("a.button", { href: href(page, { ...query, [name]: position }) }, text);
  return h("div.pager", query[name] && step(null, "First page"), next != null && step(next, "Next page"));
}

// One page of a list that the node returns whole. A position that is not in the list shows the first page.
export function paged(page, query, name, items, view, size = PAGE_ROWS) {
  const from = Number(query[name]) in items ? Number(query[name]) : 0;
  return [view(items.slice(from, from + size)), pager(page, query, from + size < items.length ? from + size : null, name)];
}

export function alertList(alerts) {
  const item = (alert) => {
    const age = muted(alert.silenced && "silenced · ", when(alert.raised_ms));
    const title = h("div.line", status(alert.severity, sentence(words(alert.kind))), h("span.unseen", alert.severity), age);
    return h("li", { key: `${alert.kind} ${alert.node}` }, title, h("p", prose(alert.cause)), h("p.muted", prose(alert.hint)));
  };
  return h("ul.alerts", alerts.map(item));
}

// By an event's action; others are grey.
const EVENT_TONES = {
  good: ["joined", "alive", "uncordoned", "replicated", "succeeded", "cleared"],
  accent: ["added", "assigned", "elected", "promoted", "demoted"],
  warn: ["raised", "expired"],
  bad: ["lost", "failed"],
};

function eventMessage({ message, node, alert, action }) {
  if (alert) return `Alert ${action}: ${alert.cause}`;
  const name = member(node)?.name;
  // "n4" and "n4 (worker-1)" become the name, which keeps its case.
  const parts = name ? message.match(new RegExp(`^([a-z ]* )?n${node}(?: \\([^)]*\\))?( .*)$`, "s")) : null;
  return parts ? `${sentence(parts[1] ?? "")}${name}${parts[2]}` : sentence(pinName(message));
}

// What happened, as a link to its subject.
export function eventText(event) {
  const { cid, task, node, alert, action } = event;
  const text = eventMessage(event);
  const target = cid ? ["pin", { cid }] : task != null ? ["task", { id: task }] : alert ? ["alerts", {}] : member(node) && ["member", { node }];
  const tone = Object.keys(EVENT_TONES).find((it) => EVENT_TONES[it].includes(action)) ?? "idle";
  return h(`span.event.${tone}`, target ? link(...target, text) : text);
}
