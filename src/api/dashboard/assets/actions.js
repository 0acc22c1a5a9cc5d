// Everything that changes the cluster. Each action checks its scope, asks first, and shows the equivalent command.

import { attempt, call, isStandalone, member, state, upload } from "./api.js";
import { h, href, patch, queryOf } from "./dom.js";
import { bytes, command, duration, option, owner, plural, sum } from "./format.js";
import { facts, failure, progress, table } from "./widgets.js";

let toastTimer;

export function toast(content, isError = false) {
  const place = document.getElementById("toast");
  const dismiss = () => place.replaceChildren();
  clearTimeout(toastTimer);
  place.replaceChildren(h("div", isError ? failure(content) : h("p", content), isError && h("button", { onclick: dismiss }, "Dismiss")));
  if (!isError) toastTimer = setTimeout(dismiss, 6000);
}

export const reportFailure = (error) => toast(error, true);

// Why the caller cannot run an action; the node checks again.
function obstacle({ scope, roles }) {
  if (!state.caller.scopes.includes(scope)) return `This needs the ${scope} scope.`;
  const role = member(state.node.node)?.role ?? state.node.role;
  if (roles && !isStandalone() && !roles.includes(role)) return "Open the dashboard of a master for this.";
  return state.overview?.quorum?.has_quorum === false ? "This needs a quorum." : null;
}

// It stays focusable when it is unavailable, so that it can say why.
function button(label, needs, open, style = "button") {
  const reason = obstacle(needs);
  const onclick = () => (reason ? toast(reason) : open());
  return h(style, { type: "button", title: reason, "aria-disabled": reason && "true", onclick }, label);
}

// `line` and `run` get the values of the form's fields. `run` resolves to what the user is told.
function confirm({ title, text, fields, verb, isDangerous, line, run }) {
  const [code, result] = [h("code"), h("div.result")];
  const values = () => Object.fromEntries(new FormData(form));
  const oninput = () => patch(code, line(values(), form));
  const submit = h(isDangerous ? "button.danger" : "button.primary", verb);
  const cancel = h("button", { type: "button", autofocus: !fields, onclick: () => dialog.close() }, "Cancel");
  async function onsubmit(event) {
    event.preventDefault();
    submit.disabled = true;
    cancel.textContent = "Close";
    patch(result, []);
    const page = location.hash;
    const { value, error } = await attempt(run(values(), form, (view) => patch(result, view)));
    submit.disabled = false;
    if (location.hash === page) state.reload();
    if (!error) return dialog.close(), toast(value);
    if (dialog.open) patch(result, failure(error));
    else reportFailure(error);
  }
  const equivalent = h("div.command", h("span", "Equivalent command"), code);
  const form = h("form", { onsubmit, oninput }, h("h2", { id: "question" }, title), text, fields, equivalent, result, h("div.actions", cancel, submit));
  const dialog = h("dialog", { "aria-labelledby": "question" }, form);
  dialog.onclose = () => dialog.remove();
  oninput();
  document.getElementById("toast").replaceChildren();
  document.body.append(dialog);
  dialog.showModal();
}

const field = (label, attributes) => h("label", label, h("input", { autocomplete: "off", spellcheck: "false", ...attributes }));
const replicasField = () => field("Replicas", { name: "replicas", pattern: "[0-9]+(-[0-9]+)?", placeholder: "N or MIN-MAX; empty for the default" });

function replicasOf(text) {
  const [min, max = min] = text.split("-").map(Number);
  return text ? { replicas_min: min, replicas_max: max } : {};
}

export function pinButton(cid = "") {
  const open = () => confirm({
    title: "Pin a CID",
    text: h("p", "The content is fetched, and kept until you unpin it."),
    fields: [field("CID", { name: "cid", value: cid, required: true }), field("Name", { name: "name" }), replicasField()],
    verb: "Pin",
    line: (it) => command("pin", "add", it.cid.trim() || "CID", option("--name", it.name), option("--replicas", it.replicas)),
    async run({ cid, name, replicas }) {
      const pin = await call("pin.add", { cid: cid.trim(), name, ...replicasOf(replicas) });
      location.hash = href("pin", { cid: pin.cid });
      return "The pin is added.";
    },
  });
  return button(cid ? "Pin" : "Pin a CID", { scope: "pin" }, open);
}

export function uploadButton() {
  const filesOf = (form) => [...form.elements.files.files];
  const lineOf = (name, replicas) => command("add", name.startsWith("-") ? `./${name}` : name, option("--replicas", replicas));
  const open = () => confirm({
    title: "Upload files",
    text: h("p", "Each file is added and pinned under its name."),
    fields: [field("Files", { name: "files", type: "file", multiple: true, required: true }), replicasField()],
    verb: "Upload",
    line: (it, form) => filesOf(form).map((file) => lineOf(file.name, it.replicas)).join("\n") || lineOf("FILE", it.replicas),
    async run({ replicas }, form, show) {
      const files = filesOf(form);
      const total = sum(files.map((file) => file.size));
      let [sent, added] = [0, null];
      for (const file of files) {
        const onProgress = (loaded) => show([progress(sent + loaded, total), h("p.muted", loaded < file.size ? "Sending " : "Replicating ", file.name)]);
        const uploading = upload(file, queryOf({ name: file.name, ...replicasOf(replicas) }), onProgress);
        added = await uploading.catch((error) => Promise.reject({ ...error, message: `cannot add ${file.name}: ${error.message}` }));
        sent += file.size;
      }
      location.hash = files.length === 1 ? href("pin", { cid: added.root }) : href("pins");
      return `Added ${plural(files.length, "file")}, ${bytes(total)}.`;
    },
  });
  return button("Upload", { scope: "pin" }, open, "button.primary");
}

export function unpinButton({ cid, name, claims = [] }) {
  const own = claims.filter((claim) => owner(claim.owner) === owner(state.caller.owner));
  const choices = own.map((claim) => [`Your claim "${claim.name}"`, { name: claim.name }, claim.name ? option("--name", claim.name) : ["--name", ""]]);
  if (state.caller.scopes.includes("admin") && claims.length) choices.push(["The claims of all owners", { all: true }, ["--all"]]);
  if (claims.length <= 1 && own.length === claims.length || !choices.length) choices.splice(0, Infinity, ["Your claim", {}, []]);
  const open = () => confirm({
    title: `Unpin ${name || cid}?`,
    text: h("p", "Once no claim is left, its replicas are released and garbage collection deletes the content."),
    fields: choices.length > 1 && h("label", "Remove", h("select", { name: "choice" }, choices.map(([label], value) => h("option", { value }, label)))),
    verb: "Unpin",
    isDangerous: true,
    line: ({ choice = 0 }) => command("pin", "rm", cid, choices[choice][2]),
    async run({ choice = 0 }) {
      const { claims_left } = await call("pin.rm", { cid, ...choices[choice][1] });
      if (claims_left) return `The claim is removed. It stays pinned for ${plural(claims_left, "other claim")}.`;
      location.hash = href("pins");
      return "Unpinned.";
    },
  });
  return button("Unpin", { scope: "pin" }, open);
}

// An action without fields. `send` runs its operation.
function simple(verb, needs, { title, text, line, send, done, isDangerous }) {
  const run = () => send().then(() => done);
  return button(verb, needs, () => confirm({ title, text: h("p", text), verb, isDangerous, line: () => command(line), run }));
}

export const retryButton = ({ cid }) => simple("Retry", { scope: "pin" }, {
  title: "Retry the failed replicas?",
  text: "Their holders try again to fetch the content.",
  line: ["pin", "recover", cid],
  send: () => call("pin.recover", { cid }),
  done: "The replicas are retried.",
});

export const cancelButton = ({ id }) => simple("Cancel task", { scope: "tasks" }, {
  title: `Cancel task ${id}?`,
  text: "Its running jobs are stopped, and its remaining items do not start.",
  line: ["task", "cancel", id],
  send: () => call("task.cancel", { id }),
  done: `Task ${id} is cancelled.`,
  isDangerous: true,
});

export const backupButton = (name) => simple("Back up", { scope: "admin", roles: ["master"] }, {
  title: `Back up to ${name}?`,
  text: "The cluster state is stored there now. Only the newest backups are kept, so the oldest may be deleted.",
  line: ["remote", "backup", name],
  send: () => call("remote.backup", { name }),
  done: "The backup is stored.",
});

const CORDONS = {
  Cordon: ["node.cordon", "It keeps its replicas, and gets no new ones.", "is cordoned"],
  Drain: ["node.drain", "It gets no new replicas, and those that it has move to other members.", "is draining"],
  Uncordon: ["node.uncordon", "It takes new replicas again, and a drain stops.", "is back in service"],
};

export function cordonButton(verb, { node, name }) {
  const [operation, text, done] = CORDONS[verb];
  const send = () => call(operation, { node: `n${node}` });
  const line = ["node", verb.toLowerCase(), `n${node}`];
  return simple(verb, { scope: "nodes" }, { title: `${verb} ${name}?`, text, line, send, done: `${name} ${done}.` });
}

export function roleButton({ node, name, role }) {
  const [verb, to] = role === "master" ? ["Demote", "worker"] : ["Promote", "master"];
  const request = { node: `n${node}`, role: to };
  const ask = ({ before, after }) => confirm({
    title: `${verb} ${name} to ${to}?`,
    text: facts([["Masters", `${before.masters} → ${after.masters}`], ["Masters that may fail", `${before.may_fail} → ${after.may_fail}`]]),
    verb,
    isDangerous: after.may_fail < before.may_fail,
    line: () => command("node", verb.toLowerCase(), request.node),
    run: () => call("node.role", request).then(() => `${name} becomes a ${to}.`),
  });
  return button(verb, { scope: "admin", roles: ["master"] }, () => call("node.forecast", request).then(ask, reportFailure));
}

function planView({ total, duration_ms, members, complete }) {
  const moves = `${complete ? "" : "At least "}${plural(total.replicas, "replica")} would move, with ${bytes(total.bytes)}`;
  const columns = [
    ["Member", (it) => it.name],
    ["Now", (it) => bytes(it.bytes), "num"],
    ["Planned", (it) => bytes(it.planned_bytes), "num"],
    ["Share", (it) => bytes(it.share_bytes), "num"],
  ];
  const summary = complete && !total.replicas ? "No replica needs to move." : [moves, duration_ms ? `, in about ${duration(duration_ms)}.` : "."];
  return [h("p", summary), table("Plan", columns, members)];
}

export function rebalanceButton(isRunning) {
  const needs = { scope: "nodes", roles: ["master"] };
  if (isRunning) return simple("Stop rebalancing", needs, {
    title: "Stop rebalancing?",
    text: "Completed moves stay, and unfinished ones are cancelled.",
    line: ["cluster", "rebalance", "stop"],
    send: () => call("cluster.rebalance.stop"),
    done: "Rebalancing is stopped.",
  });
  const ask = (plan) => confirm({
    title: "Start rebalancing?",
    text: planView(plan),
    verb: "Rebalance",
    line: () => command("cluster", "rebalance", "start"),
    run: () => call("cluster.rebalance.start").then(() => "Rebalancing has started."),
  });
  return button("Rebalance", needs, () => {
    toast("Planning the moves…");
    call("cluster.rebalance.plan").then(ask, reportFailure);
  });
}
