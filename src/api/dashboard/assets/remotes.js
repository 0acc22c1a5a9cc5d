// The remotes: what each holds, its upload backlog, and its backups of the cluster state.

import { backupButton } from "./actions.js";
import { attempt, call } from "./api.js";
import { h } from "./dom.js";
import { bytes, count, duration, plural } from "./format.js";
import { empty, facts, failure, heading, link, muted, outcome, paged, panel, prose, shortCid, status, table, when } from "./widgets.js";

const KINDS = { s3: "S3", pinning: "Pinning service", storacha: "Storacha" };
const PAGE_REMOTES = 10;

// The most serious of its problems.
function stateOf({ error, damaged_pins, failing_pins, needs_reconcile }) {
  if (error) return status("failed", `failing (${error.fault})`);
  if (damaged_pins) return status("damaged");
  if (failing_pins.length) return status("warning", "pins failing");
  return needs_reconcile ? status("warning", "needs reconcile") : status("healthy", "ok");
}

function problems({ remote: { name }, error, needs_reconcile }) {
  const paused = "copies of mutable files, deletions and backups are paused since the cluster was restored or recovered";
  return [
    error && failure({ message: "requests to this remote fail", quote: error.reason, hint: `\`remote.check name=${name}\` finds the cause` }),
    needs_reconcile && failure({ message: paused, hint: `run \`remote.reconcile name=${name}\`` }),
  ];
}

function remotePanel(it) {
  const { name, kind, url, endpoint, policy } = it.remote;
  const hasBackups = kind === "s3";
  const settings = facts([
    ["Kind", [KINDS[kind] ?? kind, policy.is_default && h("span.tag", "default")]],
    ["URL", h("code", url)],
    endpoint && ["Endpoint", h("code", endpoint)],
    policy.archive_after_ms && ["Archives", `pins that are not read for ${duration(policy.archive_after_ms)}`],
    hasBackups && ["Backups", policy.backup_every_ms ? `every ${duration(policy.backup_every_ms)}, if the state has changed` : "not scheduled"],
  ]);
  const usage = facts([
    ["Stored", plural(it.stored_pins, "pin")],
    ["Upload backlog", plural(it.pending_pins, "pin")],
    it.damaged_pins > 0 && ["Damaged", plural(it.damaged_pins, "pin")],
    kind !== "pinning" && ["Size", [`${bytes(it.bytes)} in ${plural(it.packs, "pack")}`, it.unused_packs > 0 && muted(` · ${count(it.unused_packs)} unused, ${bytes(it.unused_bytes)}`)]],
    hasBackups && ["Last backup", it.backup_ms == null ? "never" : when(it.backup_ms)],
  ]);
  const columns = [["Failing pin", ({ cid }) => link("pin", { cid }, shortCid(cid))], ["Reason", (pin) => pin.reason, "text"]];
  const failing = it.failing_pins.length > 0 && table(`Failing pins of ${name}`, columns, it.failing_pins, { key: (pin) => pin.cid });
  return panel(name, [problems(it), h("div.halves", settings, usage), failing], [stateOf(it), hasBackups && backupButton(name)]);
}

export const remotes = {
  title: "Remotes",
  isMoving: ({ value }) => value?.items.some((it) => it.pending_pins > 0),
  load: () => attempt(call("remote.status")),
  view(result, query) {
    const none = h("section.panel", empty(prose("there are no remotes, and thus no scheduled backups. Add one with `remote.add`")));
    const list = ({ items }) => (items.length ? paged("remotes", query, "from", items, (rows) => rows.map(remotePanel), PAGE_REMOTES) : none);
    return [heading("Remotes and backups"), outcome(result, list)];
  },
};
