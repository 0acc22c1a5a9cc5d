// The sections of the page.

const plot = new Timeline();

const panel = (name, title, controls, ...body) => h(`section.panel.${name}`, h("div.panel-head", h("h2", title), controls), body);
const scrolling = (label, content) => h("div.scroll", { tabindex: 0, role: "group", "aria-label": label }, content);
const timeButton = (ms) => h("button.time", { title: "Show on the timeline", onclick: () => plot.reveal(ms) }, moment(ms));
const table = (titles, rows) => h("table", h("thead", h("tr", titles.map((title) => h("th", title)))), h("tbody", rows));

// Text with member names, in which what the violation names is marked.
const emphasised = (text) => withNames(text).split(IDENTIFIER).map((part) => (implicated.has(part) ? h("mark", part) : part));

function verdict() {
  const total = outcome.expectations.length;
  if (isViolated) {
    const ids = [...new Set(outcome.violations.map((it) => it.id))];
    const when = hasBegun ? `${moment(outcome.ended_ms)} after the scenario began` : "during setup, before the scenario began";
    return `${ids.length === 1 ? `Invariant ${ids[0]} was` : `Invariants ${listOf(ids)} were`} violated ${when}.`;
  }
  if (unmet.length === 1) return `The expectation ${unmet[0].name} was not met: expected ${unmet[0].expected}, measured ${unmet[0].measured}.`;
  if (unmet.length) return `${unmet.length} of ${total} expectations were not met: ${listOf(unmet.map((it) => it.name))}.`;
  if (!outcome.passed) return "The run recorded neither a violation nor an unmet expectation; see the simulator's output.";
  if (!total) return "No invariant was violated; the scenario has no expectations.";
  return `No invariant was violated, and ${["the expectation was", "both expectations were"][total - 1] ?? `all ${total} expectations were`} met.`;
}

function summary() {
  const { members, faults } = outcome.statistics;
  const figures = { Seed: seed, Members: count(members), Faults: count(faults), Simulated: elapsed(outcome.ended_ms, 0) };
  return h(`section.panel.summary.${outcome.passed ? "good" : "bad"}`,
    h("span.emblem", { "aria-hidden": "true" }, h("svg.icon", { viewBox: "0 0 24 24" }, h("path", { d: outcome.passed ? "m7 12.5 3.5 3.5 6.5-7.5" : "m8 8 8 8m0-8-8 8" }))),
    h("p.verdict", h("strong", outcome.passed ? "Passed" : "Failed"), " ", verdict()),
    h("dl.figures", Object.entries(figures).map(([name, value]) => h("div", h("dt", name), h("dd", value)))));
}

function violations() {
  return panel("violations", outcome.violations.length === 1 ? "Violation" : "Violations", h("span.muted", "The run ended at ", timeButton(outcome.ended_ms)),
    scrolling("Violations", h("ul", outcome.violations.map((it) => h("li", h("strong.status.bad", it.id), h("span", { title: visible(it.detail) }, emphasised(it.detail)))))));
}

function expectations() {
  const rows = outcome.expectations.map((it) => h("tr",
    h("td", h(`span.status.${it.held ? "good" : "bad"}`, it.held ? "met" : "not met")),
    h("td", h("code", it.name)),
    h("td", { "data-title": "Expected" }, it.expected),
    h("td", { "data-title": "Measured" }, h("strong", it.measured)),
    h("td", { "data-title": "At" }, it.at_ms == null ? UNKNOWN : timeButton(it.at_ms)),
    h("td.text", withNames(it.detail))));
  return panel("expectations", "Expectations", null, table(["Result", "Expectation", "Expected", "Measured", "At", "Detail"], rows));
}

// Always with milliseconds, so that the column lines up.
function eventTime(ms) {
  const [minutes, seconds] = [Math.floor(Math.abs(ms) / 60_000), ((Math.abs(ms) % 60_000) / 1000).toFixed(3)];
  return `${ms < 0 ? "−" : ""}${minutes ? `${minutes}m${seconds.padStart(6, "0")}` : seconds}s`;
}

function lastEvents() {
  const events = outcome.last_events.map(({ at_ms, text }) => {
    const isRelated = identifiers(withNames(text)).some((it) => implicated.has(it));
    const time = eventTime(at_ms - zeroMs);
    const element = h(isRelated ? "li.related" : "li", h("span.muted", time), h("span", { title: visible(text) }, emphasised(text)));
    return { element, isRelated, searched: `${withNames(text)}\n${text}`.toLowerCase() };
  });
  const list = scrolling("Events", h("ol", events.map((it) => it.element)));
  const status = h("span.muted", { role: "status" });
  const filter = h("input", { type: "search", placeholder: "Filter events", "aria-label": "Filter events", oninput: apply });
  const onlyRelated = h("input", { type: "checkbox", onchange: apply });

  function apply() {
    const wanted = filter.value.toLowerCase().split(/\s+/);
    for (const it of events) it.element.hidden = (onlyRelated.checked && !it.isRelated) || !wanted.every((word) => it.searched.includes(word));
    status.textContent = `${count(events.filter((it) => !it.element.hidden).length)} of ${plural(events.length, "event")}`;
    list.scrollTop = list.scrollHeight;
  }

  const choice = events.some((it) => it.isRelated) && h("label.choice", onlyRelated, "Only what the violation names");
  const element = panel("events", "Events before the violation", h("div.actions", status, choice, filter), events.length ? list : h("p.empty", "No event was recorded."));
  return { element, apply };
}

function markList() {
  const rows = marks.filter((mark) => mark.kind !== "phase").map((mark) => h("tr",
    h("td", timeButton(mark.at_ms)),
    h("td", h(`span.status.${MARK_KINDS[mark.kind].tone}`, mark.kind)),
    h("td.text", withNames(mark.text), mark.until_ms != null && h("span.muted", ` for ${elapsed(mark.until_ms - mark.at_ms)}`))));
  const title = "Faults, actions and alerts";
  return panel("history", title, null, rows.length ? scrolling(title, table(["At", "Kind", "What"], rows)) : h("p.empty", "The run had none."));
}

function statistics() {
  const it = outcome.statistics;
  const facts = {
    Requests: `${count(it.requests)}, ${count(it.failed_requests)} failed`,
    Pins: count(it.pins),
    "Data verified": bytes(it.verified_bytes),
    Raft: `${plural(it.terms, "term")} with a leader, log index ${count(it.log_index)}`,
    Nodes: `${plural(it.starts, "start")}, ${count(it.exits)} exited on their own`,
    Trace: [`${plural(outcome.events, "event")}, hash `, h("code", outcome.trace_hash)],
  };
  return panel("statistics", "Totals", null, h("dl.facts", Object.entries(facts).map(([name, value]) => h("div", h("dt", name), h("dd", value)))));
}

function scenario() {
  const file = URL.createObjectURL(new Blob([yaml], { type: "application/yaml" }));
  return panel("scenario", "Scenario", h("a", { href: file, download: "scenario.yaml" }, "Download"),
    h("p.command", h("span", "To replay this run, save the scenario as FILE and use the same version of the simulator:"), h("code", `ipfs-kit-sim run FILE --seed ${seed}`)),
    scrolling("Scenario file", h("pre", yaml.replaceAll("\r\n", "\n"))));
}

const events = isViolated && lastEvents();
document.title = `${outcome.passed ? "Passed" : "Failed"}: ${visible(outcome.scenario)} · ipfs-kit-sim`;
document.querySelector("main").replaceChildren(...nodes([
  h("div.heading", h("h1", outcome.scenario), outcome.description && h("p.muted", outcome.description)),
  summary(),
  isViolated && violations(),
  outcome.expectations.length > 0 && expectations(),
  plot.element,
  events && events.element,
  h("div.halves", h("div.stack", markList(), statistics()), scenario()),
]));
// Both measure the page.
plot.draw();
if (events) events.apply();
