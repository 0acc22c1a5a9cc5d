// The run's data, its times as text, and the names of its members.

const { outcome, timeline, seed, yaml } = JSON.parse(document.getElementById("data").textContent);
const { lanes, samples, marks } = timeline;

const hasBegun = outcome.began_ms != null;
const zeroMs = outcome.began_ms ?? 0;
const isViolated = outcome.violations.length > 0;
const unmet = outcome.expectations.filter((it) => !it.held);
const phases = marks.filter((mark) => mark.kind === "phase");

const clamp = (value, min, max) => Math.min(max, Math.max(min, value));

// A length of time as scenario files write it, such as 1m23.4s.
function elapsed(ms, decimals = 1) {
  const seconds = Number((Math.abs(ms) / 1000).toFixed(decimals));
  const parts = { h: Math.floor(seconds / 3600), m: Math.floor(seconds / 60) % 60, s: Number((seconds % 60).toFixed(decimals)) };
  const text = Object.entries(parts).map(([unit, value]) => (value ? value + unit : "")).join("");
  return text ? (ms < 0 ? "−" : "") + text : "0s";
}

// A moment in the scenario's time. Those during setup are negative, unless the scenario never began.
const moment = (ms, decimals) => elapsed(ms - zeroMs, decimals);
const period = (from, until) => (until == null ? moment(from) : `${moment(from)} to ${moment(until)}`);

const STEPS_MS = [1, 2, 5, 10, 20, 50, 100, 200, 500, ...[1, 2, 5, 10, 15, 30].flatMap((n) => [n * 1000, n * 60_000])].sort((a, b) => a - b);
const HOUR_MS = 3_600_000;

// The shortest round length of time that is at least `ms`.
const roundStep = (ms) => STEPS_MS.find((step) => step >= ms) ?? Math.ceil(ms / HOUR_MS) * HOUR_MS;

// A view is the range of time that is drawn: { from, until }.
const share = (view, ms) => clamp((ms - view.from) / (view.until - view.from), 0, 1);
const percent = (fraction) => `${(fraction * 100).toFixed(3)}%`;
const extent = (view, from, until) => ({ left: percent(share(view, from)), width: percent(share(view, until) - share(view, from)) });

function isInView(view, from, until) {
  if (until == null || until === from) return from >= view.from && from <= view.until;
  return from <= view.until && until > view.from;
}

// What lasted until the run ended still holds at its last moment.
const holdsAt = (ms, from, until) => from <= ms && (ms < until || until >= outcome.ended_ms);

const laneNames = new Map([
  ...lanes.flatMap((lane) => [[lane.host, lane.name], [lane.node, lane.name]]),
  ...lanes.map((lane) => [lane.name, lane.name]),
]);

// Replaces machines and nodes, such as h3, n4 or HostId(3), with the names of their members.
function withNames(text) {
  const short = (id) => id.replace("HostId(", "h").replace("NodeId(", "n").replace(")", "");
  return text.replace(/\b(?:[hn]\d+\b|(?:Host|Node)Id\(\d+\))/g, (id) => laneNames.get(short(id)) ?? id);
}

// Members, CIDs, and numbered things such as "task 7". The group makes `split` keep them.
const IDENTIFIER = /\b((?:task|job|term|index) \d+|[a-z]+\d[a-z\d]*|[a-z\d]{20,})\b/gi;
const identifiers = (text) => text.match(IDENTIFIER) ?? [];
const implicated = new Set(outcome.violations.flatMap((it) => identifiers(withNames(it.detail))));

function listOf(names, max = 6) {
  return names.length > max ? `${names.slice(0, max - 1).join(", ")} and ${names.length - max + 1} more` : names.join(", ");
}

// One row of the timeline: a label, and a track on the time axis.
const row = (classes, label, track) => h(`div.row.${classes}`, h("div.label", label), track);
