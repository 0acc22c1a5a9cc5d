// The timeline: its rows, the zoom, and the cursor with the state of the cluster at its time.

const VIEW_MS_MIN = 100;
const DRAG_PX_MIN = 6;
const CURSOR_KEYS = { ArrowLeft: -0.01, ArrowDown: -0.01, ArrowRight: 0.01, ArrowUp: 0.01, PageDown: -0.1, PageUp: 0.1, Home: -1, End: 1 };

// The margin keeps a failure at the last moment off the edge.
const viewOf = (from, until) => ({ from, until: Math.max(until + (until - from) / 100, from + VIEW_MS_MIN) });
const wholeRun = viewOf(0, outcome.ended_ms);
const scenarioEndMs = phases.find((phase) => phase.text === "scenario")?.until_ms ?? outcome.ended_ms;
const scenarioTime = hasBegun ? viewOf(zeroMs, Math.max(scenarioEndMs, ...failures.map((it) => it.at))) : null;

// The facts about one moment, as pairs of a name and lines of text.
function factsAt(ms) {
  const sample = sampleAt(ms);
  const active = (kind) => marks.filter((it) => it.kind === kind && it.until_ms != null && holdsAt(ms, it.at_ms, it.until_ms)).map((it) => withNames(it.text));
  const few = (lines) => (lines.length > 4 ? [...lines.slice(0, 3), `and ${lines.length - 3} more`] : lines);
  return [
    ["Phase", active("phase").slice(-1)],
    ["Leader", [listOf(namesIn("leader", ms)) || "none"]],
    ["Pins", sample ? [count(sample.pins)] : []],
    ["Requests", sample ? [`${count(sample.succeeded_requests)} succeeded`, `${count(sample.failed_requests)} failed`] : []],
    ["Tasks", sample ? [`${count(sample.succeeded_tasks)} succeeded`] : []],
    ...FAULT_STATES.map((kind) => [sentence(kind), [listOf(namesIn(kind, ms))].filter(Boolean)]),
    ...Object.entries(MARK_KINDS).map(([kind, { title }]) => [title, few(active(kind))]),
  ].filter(([, lines]) => lines.length);
}

class Timeline {
  view = scenarioTime ?? wholeRun;
  cursorMs = failures.at(-1)?.at ?? marks.find((mark) => mark.kind === "fault")?.at_ms ?? zeroMs;
  opened = new Set();
  charts = [];

  constructor() {
    this.axis = h("div.track", { role: "slider", tabindex: 0, "aria-label": "Time cursor" });
    this.now = h("strong.figure");
    this.rows = h("div.rows");
    this.grid = h("div.grid");
    this.overlay = h("div.overlay");
    this.plot = h("div.plot", this.grid, row("axis", [h("span", "Time"), this.now], this.axis), this.rows, this.overlay);
    this.readout = h("div.readout");
    this.presets = [["Scenario", scenarioTime], ["Whole run", wholeRun]].filter(([, view]) => view)
      .map(([label, view]) => ({ view, button: h("button.small", { onclick: () => this.show(view) }, label) }));
    const zoom = (sign, label, factor) => h("button.small", { "aria-label": label, title: label, onclick: () => this.zoom(factor) }, sign);
    const controls = h("div.actions", h("span.muted.hint", "Drag to zoom"), this.presets.map((it) => it.button), zoom("−", "Zoom out", 2), zoom("+", "Zoom in", 0.5));
    this.element = h("section.panel.timeline", h("div.panel-head", h("h2", "Timeline"), controls), h("div.split", this.plot, h("div.side", this.readout)));
    this.listen();
  }

  listen() {
    const timeOf = (x) => {
      const box = this.axis.getBoundingClientRect();
      return this.view.from + clamp((x - box.left) / box.width, 0, 1) * (this.view.until - this.view.from);
    };
    let startX = null;
    const dragged = (event) => startX != null && Math.abs(event.clientX - startX) >= DRAG_PX_MIN && [startX, event.clientX].map(timeOf).sort((a, b) => a - b);
    this.plot.onpointerdown = (event) => {
      if (event.button !== 0 || !event.target.closest(".track")) return;
      this.moveCursor(timeOf(event.clientX));
      // A finger moves the cursor; it zooms with the buttons.
      if (event.pointerType === "touch") return;
      startX = event.clientX;
      this.plot.setPointerCapture(event.pointerId);
    };
    this.plot.onpointermove = (event) => {
      if (startX != null || event.target.closest(".track")) this.moveCursor(timeOf(event.clientX), dragged(event));
    };
    this.plot.onpointerup = this.plot.onpointercancel = (event) => {
      const range = event.type === "pointerup" && dragged(event);
      startX = null;
      if (range) this.showRange(range[0], range[1] - range[0]);
    };
    this.axis.onkeydown = (event) => {
      if (!Object.hasOwn(CURSOR_KEYS, event.key)) return;
      event.preventDefault();
      this.moveCursor(this.cursorMs + CURSOR_KEYS[event.key] * (this.view.until - this.view.from));
    };
    // Ticks and labels are laid out in pixels.
    addEventListener("resize", () => this.axis.clientWidth !== this.widthPx && this.draw());
  }

  show(view) {
    this.view = view;
    this.draw();
  }

  showRange(from, length) {
    const kept = Math.max(length, VIEW_MS_MIN);
    if (kept >= wholeRun.until) return this.show(wholeRun);
    const start = clamp(from, 0, wholeRun.until - kept);
    this.show({ from: start, until: start + kept });
  }

  zoom(factor) {
    const length = (this.view.until - this.view.from) * factor;
    this.showRange(this.cursorMs - length / 2, length);
  }

  // Puts the cursor on a moment, and scrolls to it.
  reveal(ms) {
    const view = [this.view, scenarioTime].find((it) => it && isInView(it, ms)) ?? wholeRun;
    this.cursorMs = ms;
    this.show(view);
    this.element.scrollIntoView();
    this.axis.focus({ preventScroll: true });
  }

  toggle(key) {
    if (!this.opened.delete(key)) this.opened.add(key);
    this.draw();
    [...this.rows.querySelectorAll("button")].find((button) => button.dataset.group === key).focus();
  }

  draw() {
    const { view } = this;
    this.widthPx = this.axis.clientWidth;
    const ticks = ticksOf(view, this.widthPx).map((ms) => ({ ms, vars: { left: percent(share(view, ms)) } }));
    const fits = ({ ms }) => (1 - share(view, ms)) * this.widthPx > measurer.measureText(moment(ms, 3)).width + 4;
    patch(this.axis, ticks.filter(fits).map(({ ms, vars }) => h("span.tick", { vars }, moment(ms, 3))));
    patch(this.grid, ticks.map(({ vars }) => h("div.rule", { vars })));
    this.charts = SERIES.map((series) => chart(series, view));
    this.rows.replaceChildren(
      h("div.block",
        phaseRow(view),
        failures.filter((it) => isInView(view, it.at)).map((it) => failureRow(it, view)),
        Object.keys(MARK_KINDS).map((kind) => markRow(kind, view, this.widthPx))),
      h("div.block", lanes.length ? laneRows(view, this.opened, (key) => this.toggle(key)) : h("p.empty", "No machine was started."), legend()),
      h("div.block", this.charts.map((it) => it.element)),
    );
    for (const preset of this.presets) preset.button.setAttribute("aria-pressed", preset.view === view);
    this.moveCursor(this.cursorMs);
  }

  // `selection` is the range that is being dragged, if any.
  moveCursor(wantedMs, selection) {
    const { view } = this;
    const endMs = Math.min(view.until, outcome.ended_ms);
    const ms = (this.cursorMs = Math.round(clamp(wantedMs, view.from, endMs)));
    const time = moment(ms, view.until - view.from < 10_000 ? 3 : 1);
    const facts = factsAt(ms);
    const line = (kind, at) => h(`div.${kind}`, { vars: { left: percent(share(view, at)) } });
    patch(this.overlay, [
      failures.filter((it) => isInView(view, it.at)).map((it) => line("limit", it.at)),
      line("cursor", ms),
      selection && h("div.selection", { vars: extent(view, ...selection) }),
    ]);
    this.now.textContent = time;
    for (const { show } of this.charts) show(ms);
    patch(this.readout, [h("h3", `At ${time}`), h("dl", facts.map(([name, lines]) => h("div", h("dt", name), lines.map((text) => h("dd", text)))))]);
    const valuetext = visible([time, ...facts.map(([name, lines]) => `${name}: ${lines.join(", ")}`)].join(". "));
    const aria = { valuemin: Math.floor(Math.min(view.from, endMs)), valuemax: Math.ceil(endMs), valuenow: ms, valuetext };
    for (const [name, value] of Object.entries(aria)) this.axis.setAttribute(`aria-${name}`, value);
  }
}
