// The frame around the pages: login, navigation, the theme, and live updates.
//
// A page has a `title` and a `view(data, query)`, which runs on every update. Its optional `load(query, before)` fetches
// `data`. That is repeated when the cluster has changed, on every update while `isMoving(data)`, and never if `isStatic`.

import { reportFailure } from "./actions.js";
import { attempt, call, hasSession, isStandalone, listen, login, logout, state } from "./api.js";
import { content } from "./content.js";
import { disks } from "./disks.js";
import { h, href, patch } from "./dom.js";
import { alerts, events } from "./events.js";
import { duration, sentence } from "./format.js";
import { member, members } from "./members.js";
import { names } from "./names.js";
import { overview } from "./overview.js";
import { pin, pins } from "./pins.js";
import { remotes } from "./remotes.js";
import { search } from "./search.js";
import { log, task, tasks } from "./tasks.js";
import { users } from "./users.js";
import { empty, failure, heading, icon, muted, toneOf } from "./widgets.js";

const PAGES = new Map(Object.entries({ "": overview, members, member, disks, pins, pin, remotes, names, tasks, task, log, content, index: search, users, alerts, events }));
const TABS = ["", "members", "disks", "pins", "remotes", "names", "tasks", "content", "index", "users", "alerts", "events"];
const CLUSTER_TABS = ["tasks"];
const THEMES = ["system", "light", "dark"];
const CID = /^(\/ip[fn]s\/.|(Qm[1-9A-Za-z]{44}|b[a-z2-7]{20,})(\/|$))/;
// How old a page's data may get while nothing is known to have changed.
const REFRESH_MS = 15_000;
const RECONNECT_MS = 2000;

const missing = { title: "Not found", view: () => [heading("Not found"), empty("The dashboard has no such page")] };
const [bar, main] = ["bar", "page"].map((id) => document.getElementById(id));
// The page that is shown: { name, page, query, data, loadedAt, isLoading, isOutdated }.
let shown = null;
let connection = null;

function setTheme(theme) {
  document.documentElement.dataset.theme = theme;
  localStorage.setItem("theme", theme);
}

function jump(event) {
  event.preventDefault();
  const text = event.target.elements.text.value.trim();
  location.hash = CID.test(text) ? href("content", { path: text }) : href("pins", { name: text });
  event.target.reset();
}

function topBar() {
  const current = shown.page.tab ?? shown.name;
  const active = state.overview?.alerts ?? [];
  const tab = (name) => {
    const badge = name === "alerts" && active.length > 0 && h(`span.badge.${toneOf(active[0].severity)}`, active.length);
    return h("a", { href: href(name), "aria-current": name === current && "page" }, PAGES.get(name).title, badge);
  };
  const theme = document.documentElement.dataset.theme;
  const nextTheme = () => (setTheme(THEMES[(THEMES.indexOf(theme) + 1) % THEMES.length]), render());
  const tool = (name, label, onclick) => h("button.tool", { title: label, "aria-label": label, onclick }, icon(name));
  const [tone, feed] = state.outage ? ["bad", "offline"] : !state.overview ? ["idle", "connecting"] : state.overview.stale ? ["warn", "stale"] : ["good", "live"];
  return [
    h("button.skip", { onclick: () => main.focus() }, "Skip to the content"),
    h("a.brand", { href: href("") }, h("img", { src: "icon.svg", alt: "" }), "ipfs-kit"),
    h("nav.tabs", { "aria-label": "Pages" }, TABS.filter((name) => !(isStandalone() && CLUSTER_TABS.includes(name))).map(tab)),
    h("form.jump", { role: "search", onsubmit: jump }, h("input", { name: "text", "aria-label": "CID or pin name", placeholder: "CID or pin name", autocomplete: "off" }), h("kbd", { "aria-hidden": "true" }, "/")),
    h("span.source", h("span.host", state.node.name), h(`span.status.${tone}`, feed)),
    tool("theme", `Theme: ${theme}`, nextTheme),
    tool("logout", `Log out ${state.caller.user ?? state.caller.token ?? "the operator"}`, () => logout().then(() => showLogin(), reportFailure)),
  ];
}

// Says how old the data is, whenever it is not current.
function staleness() {
  const { overview, outage, receivedAt } = state;
  if (!overview || !(outage || overview.stale)) return null;
  const why = outage ? sentence(outage.message) : overview.quorum?.has_quorum === false ? "The cluster has no quorum" : "No leader answers";
  const age = duration(overview.age_ms + Date.now() - receivedAt);
  return h("p.notice", { key: "notice" }, h("strong", { role: "alert" }, `${why}.`), ` This is the last known state, from ${age} ago.`);
}

function render() {
  if (!shown) return;
  const { name, page, query, data } = shown;
  const isReady = !page.load || page.isEager || data !== undefined;
  const body = isReady ? page.view(data, query) : [heading(page.title), empty("Loading…")];
  // A new key discards what was typed into the filters of another page or query.
  const selector = `div.page${name ? "" : ".overview"}${state.outage || state.overview?.stale ? ".stale" : ""}`;
  patch(bar, topBar());
  patch(main, [staleness(), h(selector, { key: shown.key }, body)]);
  const level = state.overview?.health.level;
  document.title = `${level && level !== "healthy" ? `(${level}) ` : ""}${page.title} · ${state.node.name} · ipfs-kit`;
}

async function load() {
  const own = shown;
  if (!own?.page.load) return;
  own.isOutdated = true;
  if (own.isLoading) return;
  [own.isLoading, own.isOutdated] = [true, false];
  own.data = await own.page.load(own.query, own.data);
  [own.isLoading, own.loadedAt] = [false, Date.now()];
  if (own === shown) render();
}

async function navigate() {
  if (location.hash.startsWith("#login=")) return start();
  if (!state.caller) return;
  const [, name, parameters] = location.hash.match(/^#?\/?([^?]*)\??(.*)$/s);
  const query = Object.fromEntries(new URLSearchParams(parameters));
  const [before, focused] = [shown, document.activeElement];
  const own = (shown = { name, query, page: PAGES.get(name) ?? missing, key: location.hash });
  // Within a page, the old rows stay until the new ones are there, unless that takes long.
  const isSamePage = before?.name === name;
  const timer = setTimeout(render, isSamePage ? 300 : 0);
  await load();
  clearTimeout(timer);
  if (own !== shown) return;
  render();
  if (!before || focused.isConnected && isSamePage) return;
  // The control that changed the query was replaced by its like.
  const isLike = (it) => it.tagName === focused.tagName && it.name === focused.name && it.textContent === focused.textContent;
  const like = isSamePage && [...main.querySelectorAll("a, input, button")].find(isLike);
  if (document.activeElement === focused || document.activeElement === document.body) (like || main).focus({ preventScroll: true });
  scrollTo(0, 0);
}

function onMessage(name, value) {
  const summary = () => JSON.stringify([state.events, state.overview?.pins, state.overview?.alerts, state.overview?.stale]);
  const before = summary();
  if (name === "overview") Object.assign(state, { overview: value, receivedAt: Date.now(), outage: null });
  else if (name === "events") state.events = { items: state.events?.items, ...value };
  else state.outage = value;
  if (!shown) return;
  const { page, data, loadedAt, isOutdated } = shown;
  const isDue = isOutdated || summary() !== before || Date.now() - loadedAt > REFRESH_MS || (data !== undefined && page.isMoving?.(data));
  if (isDue && !page.isStatic && !state.outage) load();
  render();
}

// A hidden tab has no connection, so it costs the node nothing.
function connect() {
  connection?.abort();
  connection = null;
  if (!state.caller || document.hidden) return;
  const own = (connection = new AbortController());
  listen(own, onMessage).catch((error) => {
    if (own !== connection) return;
    state.outage = error;
    render();
    setTimeout(() => own === connection && connect(), RECONNECT_MS);
  });
}

function showLogin(error) {
  Object.assign(state, { caller: null, overview: null, events: null, outage: null });
  shown = null;
  connect();
  for (const dialog of document.querySelectorAll("dialog")) dialog.close();
  const onsubmit = (event) => {
    event.preventDefault();
    login(event.target.elements.token.value.trim()).then(enter, showLogin);
  };
  const token = h("input", { name: "token", type: "password", required: true, autocomplete: "off" });
  document.title = "Log in · ipfs-kit";
  bar.replaceChildren();
  main.replaceChildren(h("form.panel.login", { key: "login", onsubmit },
    h("img", { src: "icon.svg", alt: "" }), h("h1", "Log in to ipfs-kit"), error && failure({ message: error.message }),
    h("label", "API token", token), h("button.primary", "Log in"),
    h("p", muted("Or get a login link on the node with "), h("code", "ipfs-kit dashboard"))));
  token.focus();
}

async function enter() {
  const { value, error } = await attempt(Promise.all([call("whoami"), call("status")]));
  if (error?.code === "E_UNAUTHORISED") return showLogin();
  if (error) {
    patch(main, h("div.page", { key: "failed" }, heading("ipfs-kit"), failure(error)));
    return void setTimeout(enter, RECONNECT_MS);
  }
  [state.caller, state.node] = value;
  connect();
  navigate();
}

function start() {
  const code = location.hash.match(/^#login=(.*)/)?.[1];
  if (code === undefined) return hasSession() ? enter() : showLogin();
  history.replaceState(null, "", href(""));
  // A link that was used before is no obstacle while its session lasts.
  const recover = (error) => call("whoami").then(enter, () => showLogin(error));
  login(code).then(enter, recover);
}

state.reload = load;
state.onLoggedOut = (error) => state.caller && showLogin(error);
addEventListener("hashchange", navigate);
document.addEventListener("visibilitychange", connect);
addEventListener("keydown", (event) => {
  if (event.key !== "/" || event.ctrlKey || event.metaKey || event.target.closest("input, select, dialog")) return;
  event.preventDefault();
  bar.querySelector(".jump input")?.focus();
});
setTheme(THEMES.find((theme) => theme === localStorage.getItem("theme")) ?? THEMES[0]);
start();
