//! `remote status` and `remote check`: whether the remotes work.

use std::io::Write;

use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{
    Nothing, RemoteCheck, RemoteProbeResult, RemoteRequest, RemoteStatus, RemoteUsage,
};
use serde_json::Value;

use crate::error::{CliError, Done, VerbResult, ended};
use crate::hint::with_commands;
use crate::output::{Column, Format, Show, text};
use crate::session::Session;

static LIST: &[Column] = &[
    Column::text("NAME", "/remote/name"),
    Column::shown("STATE", "/error", Show::Custom(state)),
    Column::text("STORED", "/stored_pins"),
    Column::text("PENDING", "/pending_pins"),
    Column::text("DAMAGED", "/damaged_pins"),
    Column::text("PACKS", "/packs"),
    Column::shown("SIZE", "/bytes", Show::Size),
    Column::shown("LAST BACKUP", "/backup_ms", Show::Time),
];

static FIELDS: &[Column] = &[
    Column::text("NAME", "/remote/name"),
    Column::text("URL", "/remote/url"),
    Column::text("PREFIX", "/remote/prefix"),
    Column::shown("STATE", "/error", Show::Custom(state)),
    Column::text("STORED PINS", "/stored_pins"),
    Column::text("PENDING PINS", "/pending_pins"),
    Column::text("DAMAGED PINS", "/damaged_pins"),
    Column::text("PACKS", "/packs"),
    Column::shown("SIZE", "/bytes", Show::Size),
    Column::text("UNUSED PACKS", "/unused_packs"),
    Column::shown("UNUSED SIZE", "/unused_bytes", Show::Size),
    Column::shown("LAST BACKUP", "/backup_ms", Show::Time),
];

static CHECKS: &[Column] =
    &[Column::text("NODE", "/name"), Column::shown("RESULT", "/error", Show::Custom(result))];

/// The most serious of a remote's problems.
fn state(usage: &Value) -> String {
    let has_failing_pins = usage["failing_pins"].as_array().is_some_and(|pins| !pins.is_empty());
    if let Some(fault) = usage["error"].get("fault") {
        format!("failing ({})", text(fault))
    } else if usage["damaged_pins"].as_u64().is_some_and(|count| count > 0) {
        "damaged".to_owned()
    } else if has_failing_pins {
        "pins failing".to_owned()
    } else if usage["needs_reconcile"] == true {
        "needs reconcile".to_owned()
    } else {
        "ok".to_owned()
    }
}

fn result(probe: &Value) -> String {
    match (&probe["error"], &probe["unreachable"]) {
        (Value::Null, Value::Null) => "ok".to_owned(),
        (Value::Null, reason) => format!("not checked: {}", text(reason)),
        (error, _) => format!("{}: {}", text(&error["fault"]), text(&error["reason"])),
    }
}

/// Runs `remote status`. It succeeds whatever state it reports.
pub(super) async fn status<W: Write>(session: &mut Session<W>, name: Option<String>) -> VerbResult {
    let mut list = session.client.run::<RemoteStatus>(&Nothing {}).await?;
    list.items.retain(|usage| name.as_ref().is_none_or(|name| *name == usage.remote.name));
    match (name, list.items.first()) {
        (Some(name), None) => {
            return Err(CliError::new(Code::NotFound, format!("no remote is named {name:?}"))
                .hint("ipfs-kit remote ls lists the remotes")
                .into());
        }
        (Some(_), Some(usage)) if session.out.format() == Format::Table => {
            session.print(usage, FIELDS, "/pending_pins")?;
        }
        _ => session.print_all(&list.items, LIST)?,
    }
    for problem in list.items.iter().flat_map(problems) {
        session.say(&problem);
    }
    Ok(Done::Fully)
}

/// One line for each problem, with the next step.
fn problems(usage: &RemoteUsage) -> Vec<String> {
    let name = &usage.remote.name;
    let mut lines = Vec::new();
    if let Some(error) = &usage.error {
        lines.push(format!("{name}: {error}; {}", with_commands(error.fault.hint())));
    }
    if usage.damaged_pins > 0 {
        lines.push(format!(
            "{name}: damaged copies are uploaded again, provided that their blocks exist elsewhere"
        ));
    }
    for pin in &usage.failing_pins {
        lines.push(format!("{name}: copying {} failed and is retried: {}", pin.cid, pin.reason));
    }
    if usage.needs_reconcile {
        lines.push(format!(
            "{name}: copies of mutable files, deletions and backups are paused since the cluster was restored or recovered; \
             run ipfs-kit remote reconcile {name}"
        ));
    }
    lines
}

/// Runs `remote check`: prints every node's result, and fails unless all have passed.
pub(super) async fn check<W: Write>(session: &mut Session<W>, name: String) -> VerbResult {
    let request = RemoteRequest { name };
    let checked = session.client.run::<RemoteCheck>(&request).await?;
    session.print_rows_of(&checked, &checked.items, CHECKS)?;
    ended((!checked.ok).then(|| check_failure(&request.name, &checked.items)))
}

fn check_failure(remote: &str, probes: &[RemoteProbeResult]) -> CliError {
    let failed = probes.iter().find_map(|probe| Some((&probe.name, probe.error.as_ref()?)));
    if let Some((node, error)) = failed {
        return CliError::new(Code::Remote, format!("the check of {remote} failed on {node}"))
            .because(error)
            .hint(with_commands(error.fault.hint()));
    }
    CliError::new(Code::Remote, format!("{remote} could not be checked from every master"))
        .hint("ipfs-kit node ls shows which masters are up")
}
