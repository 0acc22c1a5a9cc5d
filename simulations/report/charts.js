// The charts of the samples. A gauge is drawn as it is, and a counter as its rate.

const SERIES = [
  { key: "missing_replicas", title: "Replica deficit", tone: "warn" },
  { key: "unavailable_pins", title: "Unavailable pins", tone: "bad" },
  { key: "failed_requests", title: "Failed requests", tone: "bad", isCounter: true },
  { key: "succeeded_requests", title: "Successful requests", tone: "accent", isCounter: true },
  { key: "succeeded_tasks", title: "Task throughput", tone: "busy", isCounter: true },
];
const GAUGE_INTERVALS = 1000;
const RATE_INTERVALS = 50;

// The index of the sample that holds at a moment; -1 before the first.
function sampleIndex(ms) {
  let [low, high] = [0, samples.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (samples[middle].at_ms <= ms) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

const sampleAt = (ms) => samples[sampleIndex(ms)];

function intervalMs(series, view) {
  const length = view.until - view.from;
  return series.isCounter ? roundStep(Math.max(1000, length / RATE_INTERVALS)) : length / GAUGE_INTERVALS;
}

// A counter's increase per second, or a gauge's maximum, so that no short peak is lost.
function valueOver(series, from, until) {
  const [first, last] = [Math.max(0, sampleIndex(from)), sampleIndex(until)];
  if (series.isCounter) return ((samples[last][series.key] - samples[first][series.key]) * 1000) / (until - from);
  let max = 0;
  for (let index = first; index <= last; index++) max = Math.max(max, samples[index][series.key]);
  return max;
}

// The part of a view that has samples, as { from, until, value }. The intervals count from the scenario's time 0.
function intervalsOf(series, view) {
  if (!samples.length) return [];
  const step = intervalMs(series, view);
  const [start, end] = [Math.max(view.from, samples[0].at_ms), Math.min(view.until, outcome.ended_ms)];
  const intervals = [];
  for (let from = zeroMs + Math.floor((start - zeroMs) / step) * step; start <= end && from <= end; from += step) {
    if (from === end && intervals.length) break;
    intervals.push({ from: Math.max(from, start), until: Math.min(from + step, end), value: valueOver(series, from, from + step) });
  }
  return intervals;
}

function amount(series, value) {
  if (value == null) return UNKNOWN;
  return series.isCounter ? `${count(Number(value.toPrecision(3)))}/s` : count(value);
}

function area(intervals, max, view) {
  const x = (ms) => (share(view, ms) * 1000).toFixed(1);
  const y = (value) => (100 - (value / (max || 1)) * 100).toFixed(1);
  const changes = intervals.filter((it, index) => it.value !== intervals[index - 1]?.value);
  const [left, right] = [x(intervals[0].from), x(intervals.at(-1).until)];
  const line = `M${left} ${y(intervals[0].value)}${changes.map((it) => `H${x(it.from)}V${y(it.value)}`).join("")}H${right}`;
  return h("svg", { viewBox: "0 0 1000 100", preserveAspectRatio: "none" }, h("path.fill", { d: `${line}V100H${left}Z` }), h("path.line", { d: line }));
}

// Returns the row, and a function that shows the value at a moment in its label.
function chart(series, view) {
  const intervals = intervalsOf(series, view);
  const max = Math.max(0, ...intervals.map((it) => it.value));
  const summary = !intervals.length ? "no samples" : max ? `max ${amount(series, max)}` : "0 throughout";
  const value = h("strong.figure");
  const track = h("div.track", { role: "img", "aria-label": `${series.title}: ${summary}` }, intervals.length > 0 && area(intervals, max, view), h("span.scale", summary));
  const valueAt = (ms) => (series.isCounter ? intervals.findLast((it) => it.from <= ms)?.value : sampleAt(ms)?.[series.key]);
  return {
    element: row(`chart.${max ? series.tone : "idle.flat"}`, [h("span", series.title), value], track),
    show: (ms) => (value.textContent = amount(series, valueAt(ms))),
  };
}
