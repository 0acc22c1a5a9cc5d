//! Remote copies in the output of commands that pin, and the wait until a pin is archived.

use std::collections::BTreeMap;
use std::io::Write;
use std::time::Duration;

use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{Ack, CidRequest, PinInfo, PinStatus, PinStatusKind, RemoteCopyState};
use ipfs_kit_core::remote::marks;
use serde_json::Value;

use crate::error::CliError;
use crate::output::{display_time, text};
use crate::progress::Progress;
use crate::remote::watch::Watch;
use crate::session::Session;

const POLL_EVERY: Duration = Duration::from_millis(250);

/// The status in a table. JSON keeps the replication status.
pub(super) fn status(pin: &Value) -> String {
    let is_marked = pin["metadata"].get(marks::ARCHIVE_KEY).is_some();
    if !is_marked || pin["status"] == "failed" {
        return text(&pin["status"]);
    }
    String::from(if pin["replicas_max"] == 0 { "archived" } else { "archiving" })
}

fn copies(pin: &Value) -> impl Iterator<Item = &Value> {
    pin["remotes"].as_array().into_iter().flatten()
}

/// `a` and `b (pending)`: only a stored copy goes without its state.
pub(super) fn short(pin: &Value) -> impl Iterator<Item = String> {
    copies(pin).map(|copy| match copy["state"].as_str() {
        Some("stored") => text(&copy["remote"]),
        _ => format!("{} ({})", text(&copy["remote"]), text(&copy["state"])),
    })
}

/// `a (stored 2026-11-22 18:59:14), b (pending)`.
pub(super) fn detailed(pin: &Value) -> String {
    let each = copies(pin).map(|copy| {
        let at = match copy["stored_ms"].as_u64() {
            Some(ms @ 1..) if copy["state"] == "stored" => format!(" {}", display_time(ms)),
            _ => String::new(),
        };
        format!("{} ({}{at})", text(&copy["remote"]), text(&copy["state"]))
    });
    let all = each.collect::<Vec<_>>().join(", ");
    if all.is_empty() { "-".to_owned() } else { all }
}

/// What to say about the pin's copies that are not stored yet.
pub(super) fn pending_note(pin: &PinInfo) -> Option<String> {
    let pending = pin.remotes.iter().filter(|copy| copy.state == RemoteCopyState::Pending);
    pending_on(&pin.cid, pending.map(|copy| copy.remote.as_str()))
}

/// The same after an add or an import, from its options, since its response lists no remotes.
pub(crate) fn upload_note(
    root: &Cid,
    metadata: &BTreeMap<String, String>,
    replicas_max: Option<u16>,
    ack: Ack,
) -> Option<String> {
    match (replicas_max, ack) {
        (Some(0), Ack::Replicated) => Some(format!(
            "{root} is archived: it has a verified remote copy, and needs no replicas"
        )),
        (Some(0), Ack::Local) => Some(format!(
            "the remote copy is pending; ipfs-kit pin status {root} --wait waits until the pin is archived"
        )),
        _ => pending_on(root, marks::requested(metadata)),
    }
}

fn pending_on<'a>(root: &Cid, remotes: impl Iterator<Item = &'a str>) -> Option<String> {
    let names = remotes.collect::<Vec<_>>().join(" and ");
    (!names.is_empty()).then(|| {
        format!(
            "the copy on {names} is pending; ipfs-kit pin status {root} shows when it is stored"
        )
    })
}

/// Whether the pin has the verified copy that archiving needs. Claims that are not archived may keep its replicas.
fn has_archive_copy(pin: &PinInfo) -> bool {
    let stored = pin.remotes.iter().filter(|copy| copy.state == RemoteCopyState::Stored).count();
    if marks::is_archived(&pin.metadata) {
        return stored > 0 && pin.replicas_max == 0;
    }
    // The archived claim may be among those that are not listed, hence the second condition.
    let has_archived_claim = pin.claims.iter().any(|claim| claim.replicas_max == 0);
    stored > 0 && (has_archived_claim || stored == pin.remotes.len())
}

/// The pin once it has the copy that archiving needs, or once it has failed on every holder.
pub(super) async fn until_archived<W: Write>(
    session: &Session<W>,
    mut pin: PinInfo,
) -> Result<PinInfo, CliError> {
    let (watch, request) = (Watch::archiving(&pin), CidRequest { cid: pin.cid.clone() });
    let mut progress = Progress::items(1, session.verbosity());
    progress.stage("waiting for a verified remote copy");
    let polling = async move {
        while !has_archive_copy(&pin) && pin.status != PinStatusKind::Failed {
            tokio::time::sleep(POLL_EVERY).await;
            match session.client.run::<PinStatus>(&request).await {
                Err(error) if error.is_retryable() && error.code() != Code::NoNode => {
                    session.detail(&format!("retrying: {}", error.code()));
                }
                Err(error) => return Err(CliError::from(error)),
                Ok(now) if now.remotes.is_empty() => {
                    let what = format!("{} no longer has a remote, so it is not archived", now.cid);
                    return Err(CliError::new(Code::Conflict, what)
                        .hint("ipfs-kit remote ls shows whether the remote was removed"));
                }
                Ok(now) => pin = now,
            }
        }
        Ok(pin)
    };
    watch.during(&session.client, polling).await
}
