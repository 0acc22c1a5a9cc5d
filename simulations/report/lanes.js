// The members' lanes. In a large cluster, members that were in the same states share one.

const ROLES = ["master", "worker", "leecher"];
const FAULT_STATES = ["down", "frozen", "partitioned", "degraded"];
// In the order of drawing.
const STATES = [...ROLES, "leader", ...FAULT_STATES];
const LABELLED_STATES = ["leader", "down", "frozen"];
const UNGROUPED_LANES_MAX = 24;
const GROUP_SIZE_MIN = 4;

const spansIn = (lane, view) => lane.spans.filter((span) => isInView(view, span.from_ms, span.until_ms));
const namesIn = (kind, ms) => lanes.filter((lane) => lane.spans.some((it) => it.kind === kind && holdsAt(ms, it.from_ms, it.until_ms))).map((lane) => lane.name);

// "worker", or "worker → master" for one whose role changed.
function rolesOf(spans) {
  const roles = spans.map((span) => span.kind).filter((kind) => ROLES.includes(kind));
  return [...new Set([roles[0] ?? "no role", roles.at(-1) ?? "no role"])].join(" → ");
}

function laneRow(lane, view) {
  const spans = spansIn(lane, view);
  const describe = (span) => `${span.kind} ${period(span.from_ms, span.until_ms)}`;
  const bars = spans.toSorted((a, b) => STATES.indexOf(a.kind) - STATES.indexOf(b.kind)).map((span) =>
    h(`div.state.${span.kind}`, { title: describe(span), vars: extent(view, span.from_ms, span.until_ms) }, LABELLED_STATES.includes(span.kind) && h("span", span.kind)));
  const title = `${lane.name}: machine ${lane.host}, ${lane.node ? `node ${lane.node}` : "never joined"}, zone ${lane.zone}`;
  const label = [h(implicated.has(lane.name) ? "mark" : "strong", { title }, lane.name), h("span.muted.role", rolesOf(spans)), h("span.muted.zone", `zone ${lane.zone}`)];
  return row("lane", label, h("div.track", { role: "img", "aria-label": `${lane.name}: ${spans.map(describe).join(", ") || "no role"}` }, bars));
}

// The periods in which a constant number of these spans overlap, as { from, until, members }.
function overlaps(spans) {
  const changes = new Map();
  for (const span of spans) {
    changes.set(span.from_ms, (changes.get(span.from_ms) ?? 0) + 1);
    changes.set(span.until_ms, (changes.get(span.until_ms) ?? 0) - 1);
  }
  const times = [...changes.keys()].sort((a, b) => a - b);
  let members = 0;
  return times.map((from, index) => ({ from, until: times[index + 1], members: (members += changes.get(from)) })).filter((it) => it.members > 0);
}

// The height of a bar is the share of the group that is in its state.
function groupRow(group, view, isOpen, toggle) {
  const size = group.lanes.length;
  const spans = group.lanes.flatMap((lane) => spansIn(lane, view));
  const bars = STATES.flatMap((kind) => overlaps(spans.filter((span) => span.kind === kind)).map(({ from, until, members }) =>
    isInView(view, from, until) && h(`div.state.${kind}`, { title: `${members} of ${size} ${kind} ${period(from, until)}`, vars: { ...extent(view, from, until), share: members / size } })));
  const name = ROLES.includes(group.roles) ? plural(size, group.roles) : `${size} × ${group.roles}`;
  const summary = `${group.faults.join(", ") || "no faults"}: ${listOf(group.lanes.map((lane) => lane.name), 4)}`;
  const button = h("button.expand", { "aria-expanded": String(isOpen), "data-group": group.key, onclick: toggle }, name);
  return row("lane.group", button, h("div.track", { role: "img", "aria-label": `${name}, ${summary}` }, bars, h("span.scale", summary)));
}

// Masters have their own lanes, and so do the members that a violation names, unless it names many.
function groupsOf(view) {
  const groups = new Map();
  const areFewNamed = lanes.filter((lane) => implicated.has(lane.name)).length <= UNGROUPED_LANES_MAX;
  for (const lane of lanes) {
    const spans = spansIn(lane, view);
    const has = (kind) => spans.some((span) => span.kind === kind);
    const [roles, faults] = [rolesOf(spans), FAULT_STATES.filter(has)];
    const isSingle = lanes.length <= UNGROUPED_LANES_MAX || has("master") || has("leader") || (areFewNamed && implicated.has(lane.name));
    const key = isSingle ? lane.host : `${roles} ${faults}`;
    if (!groups.has(key)) groups.set(key, { key, roles, faults, lanes: [] });
    groups.get(key).lanes.push(lane);
  }
  return [...groups.values()];
}

// `opened` has the keys of the groups whose members are listed, and `toggle` is called with a key.
function laneRows(view, opened, toggle) {
  const groups = groupsOf(view);
  const single = new Set(groups.filter((group) => group.lanes.length < GROUP_SIZE_MIN).flatMap((group) => group.lanes));
  const shared = groups.filter((group) => group.lanes.length >= GROUP_SIZE_MIN).sort((a, b) => b.faults.length - a.faults.length);
  return [
    lanes.filter((lane) => single.has(lane)).map((lane) => laneRow(lane, view)),
    shared.map((group) => [
      groupRow(group, view, opened.has(group.key), () => toggle(group.key)),
      opened.has(group.key) && group.lanes.map((lane) => laneRow(lane, view)),
    ]),
  ];
}

function legend() {
  const present = STATES.filter((kind) => lanes.some((lane) => lane.spans.some((span) => span.kind === kind)));
  return h("ul.key", { "aria-label": "Legend" }, present.map((kind) => h("li", h("span.swatch", h(`span.state.${kind}`)), kind)));
}
