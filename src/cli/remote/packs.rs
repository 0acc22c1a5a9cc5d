//! `remote verify` and `remote reconcile`, which go through a remote's packs page by page.
//!
//! The node works only while a page is requested, so an interrupted command stops within one page.

use std::collections::BTreeMap;
use std::io::Write;
use std::time::Duration;

use ipfs_kit_client::Client;
use ipfs_kit_config::quantity::display_size;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{
    DamagedPack, Operation, ReconcileAction, RemoteReconcile, RemoteReconcileRequest, RemoteVerify,
    RemoteVerifyRequest, UnknownPack,
};
use serde::Serialize;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::args::RemoteReconcileArgs;
use crate::error::{CliError, Done, VerbResult};
use crate::output::{Column, Show};
use crate::progress::Progress;
use crate::session::Session;

/// How long a later page is retried, so that an election does not end a long run.
const PATIENCE: Duration = Duration::from_secs(30);
const RETRY_AFTER: Duration = Duration::from_millis(500);

static DAMAGED: &[Column] =
    &[Column::text("DAMAGED PACK", "/name"), Column::text("REASON", "/reason")];

static MISSING: &[Column] = &[Column::text("MISSING PIN", "/cid")];

static FOUND: &[Column] = &[
    Column::text("PACK", "/name"),
    Column::shown("SIZE", "/bytes", Show::Size),
    Column::text("FOUND", "/found"),
];

/// The sum of all pages of `remote.verify`.
#[derive(Default, Serialize)]
struct Verified {
    packs: u64,
    bytes: u64,
    damaged: Vec<DamagedPack>,
}

/// The sum of all pages of `remote.reconcile`.
#[derive(Default, Serialize)]
struct Reconciled {
    unknown: Vec<UnknownPack>,
    damaged: Vec<DamagedPack>,
    pinned: u64,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    files: Vec<String>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    files_pinned: BTreeMap<String, Cid>,
}

impl Reconciled {
    /// `2 (64.0 MiB)`.
    fn unknown_total(&self) -> String {
        let bytes = self.unknown.iter().fold(0, |sum: u64, pack| sum.saturating_add(pack.bytes));
        format!("{} ({})", self.unknown.len(), display_size(bytes))
    }

    fn rows(&self) -> Vec<Value> {
        let unknown = self
            .unknown
            .iter()
            .map(|pack| json!({"name": pack.name, "bytes": pack.bytes, "found": "unknown"}));
        let damaged = self
            .damaged
            .iter()
            .map(|pack| json!({"name": pack.name, "found": format!("damaged: {}", pack.reason)}));
        unknown.chain(damaged).collect()
    }
}

/// Requests a page. The first is not retried, because no work is lost if it fails.
async fn page<O: Operation>(
    client: &Client,
    request: &O::Request,
    is_first: bool,
) -> Result<O::Response, CliError> {
    let mut until = None;
    loop {
        match client.run::<O>(request).await {
            Err(error) if !is_first && error.is_retryable() => {
                let now = Instant::now();
                if now >= *until.get_or_insert(now + PATIENCE) {
                    return Err(error.into());
                }
                tokio::time::sleep(RETRY_AFTER).await;
            }
            result => return Ok(result?),
        }
    }
}

/// Runs `remote verify`.
pub(super) async fn verify<W: Write>(
    session: &mut Session<W>,
    name: String,
    percent: Option<u8>,
) -> VerbResult {
    let mut request = RemoteVerifyRequest { name, percent, after: None };
    let mut total = Verified::default();
    let (mut pins, mut missing) = (0, Vec::new());
    let mut progress = session.progress("verifying", None);
    loop {
        let read = page::<RemoteVerify>(&session.client, &request, request.after.is_none()).await?;
        total.packs += read.packs;
        total.bytes += read.bytes;
        total.damaged.extend(read.damaged);
        pins += read.pins;
        missing.extend(read.missing);
        let Some(next) = read.next else { break };
        request.after = Some(next);
        let (packs, damaged, left) = (total.packs, total.damaged.len(), read.packs_left);
        progress.stage(match pins {
            0 => format!("verifying: {packs} packs read, {damaged} damaged, {left} left"),
            _ => format!("verifying: {pins} pins looked up, {} missing", missing.len()),
        });
        progress.set(total.bytes);
    }
    progress.finish();
    if pins > 0 {
        return report_pins(session, &request.name, pins, &missing);
    }
    session.print_rows_of(&total, &total.damaged, DAMAGED)?;
    let (name, packs, damaged) = (&request.name, total.packs, total.damaged.len());
    session
        .say(&format!("packs read: {packs} ({}); damaged: {damaged}", display_size(total.bytes)));
    if damaged == 0 {
        return Ok(Done::Fully);
    }
    Err(CliError::new(Code::Corrupt, format!("{name} has missing or corrupt packs"))
        .hint(format!(
            "their pins are uploaded again if the blocks exist elsewhere; ipfs-kit remote status {name} shows the progress"
        ))
        .into())
}

/// The result of `remote verify` on a pinning service.
fn report_pins<W: Write>(
    session: &mut Session<W>,
    name: &str,
    pins: u64,
    missing: &[Cid],
) -> VerbResult {
    let rows: Vec<Value> = missing.iter().map(|cid| json!({"cid": cid})).collect();
    session.print_rows_of(&json!({"pins": pins, "missing": missing}), &rows, MISSING)?;
    session.say(&format!("pins looked up: {pins}; missing: {}", missing.len()));
    if missing.is_empty() {
        return Ok(Done::Fully);
    }
    let hint =
        format!("they are requested again; ipfs-kit remote status {name} shows the progress");
    Err(CliError::new(Code::Corrupt, format!("{name} has dropped pins")).hint(hint).into())
}

/// Runs `remote reconcile`. The result is degraded if packs are missing or corrupt.
pub(super) async fn reconcile<W: Write>(
    session: &mut Session<W>,
    args: RemoteReconcileArgs,
) -> VerbResult {
    let (name, action) = (&args.name, args.action());
    if action == ReconcileAction::Delete && !session.globals().yes {
        confirm_deletion(session, name).await?;
    }
    let total = compare(session, name, action).await?;
    session.print_rows_of(&total, &total.rows(), FOUND)?;
    let found =
        format!("unknown packs: {}; damaged: {}", total.unknown_total(), total.damaged.len());
    session.say(&found);
    session.say(&match action {
        ReconcileAction::Report => {
            "nothing was changed; --adopt keeps unknown packs and --delete deletes them, and either \
             resumes deletions and backups after a restore"
                .to_owned()
        }
        ReconcileAction::Adopt => {
            format!("the intact ones were adopted; roots pinned as recovered: {}", total.pinned)
        }
        ReconcileAction::Delete => "the unknown ones were deleted".to_owned(),
    });
    for namespace in &total.files {
        session.say(&format!("the mutable files of {namespace} were set to their newest copy"));
    }
    for (namespace, root) in &total.files_pinned {
        session.say(&format!(
            "not restored: the mutable files of {namespace}, which have changed since or are not in the backup; \
             their newest copy is pinned as {root}"
        ));
    }
    Ok(if total.damaged.is_empty() { Done::Fully } else { Done::Degraded })
}

async fn confirm_deletion<W: Write>(session: &Session<W>, name: &str) -> Result<(), CliError> {
    let what = format!(
        "The packs on {name} that the cluster state does not know will be deleted. They may have the only \
         copy of content that was pinned after the state was backed up."
    );
    session.refuse_unasked(&what)?;
    let found = compare(session, name, ReconcileAction::Report).await?;
    session.confirm(&format!("{what} Unknown packs: {}.", found.unknown_total()), name).await
}

async fn compare<W: Write>(
    session: &Session<W>,
    name: &str,
    action: ReconcileAction,
) -> Result<Reconciled, CliError> {
    let mut request = RemoteReconcileRequest { name: name.to_owned(), action, after: None };
    let mut total = Reconciled::default();
    let mut progress = Progress::items(1, session.verbosity());
    loop {
        let (unknown, damaged) = (total.unknown.len(), total.damaged.len());
        progress.stage(format!("reconciling: {unknown} unknown packs, {damaged} damaged"));
        let is_first = request.after.is_none();
        let found = page::<RemoteReconcile>(&session.client, &request, is_first).await?;
        total.unknown.extend(found.unknown);
        total.damaged.extend(found.damaged);
        total.pinned += found.pinned;
        total.files.extend(found.files);
        total.files_pinned.extend(found.files_pinned);
        let Some(next) = found.next else { return Ok(total) };
        request.after = Some(next);
    }
}
