// The time axis, and the rows of phases, faults, actions and alerts.

const MARK_KINDS = {
  fault: { title: "Faults", tone: "bad" },
  action: { title: "Actions", tone: "busy" },
  alert: { title: "Alerts", tone: "warn" },
};
const MARK_LINES_MAX = 6;
const MARK_LABEL_PX_MAX = 260;
const TICK_PX_MIN = 64;

const measurer = document.createElement("canvas").getContext("2d");
measurer.font = `${parseFloat(getComputedStyle(document.documentElement).fontSize) * 0.75}px ${getComputedStyle(document.body).fontFamily}`;

function ticksOf(view, widthPx) {
  const step = roundStep(((view.until - view.from) * TICK_PX_MIN) / Math.max(widthPx, 3 * TICK_PX_MIN));
  const first = zeroMs + Math.ceil((view.from - zeroMs) / step) * step;
  return Array.from({ length: Math.floor((view.until - first) / step) + 1 }, (_, index) => first + index * step);
}

function phaseRow(view) {
  const bars = phases.filter((it) => isInView(view, it.at_ms, it.until_ms)).map((it) =>
    h("div.phase", { title: `${it.text} ${period(it.at_ms, it.until_ms)}`, vars: extent(view, it.at_ms, it.until_ms ?? it.at_ms) }, h("span", it.text)));
  return row("phases", "Phase", h("div.track", bars));
}

// Puts each mark on the first line that has free space for it.
function pack(shown, view, widthPx, hasLabels) {
  const ends = [];
  return shown.map((mark) => {
    const text = withNames(mark.text);
    const [left, right] = [mark.at_ms, mark.until_ms ?? mark.at_ms].map((ms) => share(view, ms) * widthPx);
    const wantedPx = hasLabels ? Math.min(measurer.measureText(visible(text)).width + 12, Math.max(MARK_LABEL_PX_MAX, right - left)) : 0;
    // A label that would leave the track goes before its mark, if there is more space.
    const isBefore = left + wantedPx > widthPx && left > widthPx / 2;
    const labelPx = Math.min(wantedPx, isBefore ? left : widthPx - left);
    const labelLeft = isBefore ? left - labelPx : left;
    const free = ends.findIndex((end) => end <= labelLeft);
    const line = free < 0 ? ends.length : free;
    ends[line] = Math.max(right, labelLeft + labelPx) + 4;
    return { mark, text, line, labelPx, labelLeft };
  });
}

const linesOf = (packed) => packed.reduce((lines, it) => Math.max(lines, it.line + 1), 1);

function markRow(kind, view, widthPx) {
  const { title, tone } = MARK_KINDS[kind];
  const all = marks.filter((mark) => mark.kind === kind);
  const shown = all.filter((mark) => isInView(view, mark.at_ms, mark.until_ms));
  const labelled = pack(shown, view, widthPx, true);
  const hasLabels = linesOf(labelled) <= MARK_LINES_MAX;
  const packed = hasLabels ? labelled : pack(shown, view, widthPx, false);
  const bars = packed.map(({ mark, text, line, labelPx, labelLeft }) => {
    const tooltip = visible(`${text} (${period(mark.at_ms, mark.until_ms)})`);
    const vars = { ...extent(view, mark.at_ms, mark.until_ms ?? mark.at_ms), "line-number": line % MARK_LINES_MAX };
    return [h("div.mark", { title: tooltip, vars }), hasLabels && h("span.caption", { title: tooltip, vars: { ...vars, left: `${labelLeft}px`, width: `${labelPx}px` } }, text)];
  });
  const none = !shown.length && h("span.scale", all.length ? "none in this range" : "none");
  const track = h("div.track", { vars: { lines: Math.min(linesOf(packed), MARK_LINES_MAX) } }, bars, none);
  return row(`marks.${tone}${hasLabels ? "" : ".dense"}`, [title, shown.length > 0 && h("span.muted", count(shown.length))], track);
}

// The moments at which the run failed, as { at, text }.
const failures = [
  ...unmet.filter((it) => it.at_ms != null).map((it) => ({ at: it.at_ms, text: `${it.name} not met` })),
  ...(isViolated ? [{ at: outcome.ended_ms, text: `${listOf([...new Set(outcome.violations.map((it) => it.id))], 3)} violated` }] : []),
];

function failureRow(failure, view) {
  const at = share(view, failure.at);
  return row("failed", "Failure", h("div.track", h(`span.flag${at > 0.5 ? ".before" : ""}`, { vars: { left: percent(at) } }, failure.text)));
}
