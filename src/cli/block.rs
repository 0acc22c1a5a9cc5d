//! `block` and `store`: single blocks, and all of them.

use std::io::Write;
use std::path::Path;

use futures_util::StreamExt;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::limits::BLOCK_BYTES_MAX;
use ipfs_kit_core::ops::{
    BlockRm, BlockStat, CidRequest, Nothing, PutOptions, StoreGc, StoreStat, VerifyLine,
};

use super::args::{BlockCommand, StoreCommand};
use super::download::refuse_terminal;
use super::error::{CliError, Done, VerbResult};
use super::output::{Column, Format, Show};
use super::session::{Session, apart, to_value};
use super::source::Source;
use serde_json::Value;

static BLOCK: &[Column] =
    &[Column::text("CID", "/cid"), Column::shown("SIZE", "/size_bytes", Show::Size)];

static PUT: &[Column] = &[
    Column::text("CID", "/cid"),
    Column::shown("SIZE", "/size_bytes", Show::Size),
    Column::text("PINNED", "/pinned"),
];

static REMOVED: &[Column] = &[Column::text("REMOVED", "/cid")];

static STORE: &[Column] = &[
    Column::text("BLOCKS", "/blocks"),
    Column::shown("SIZE", "/block_bytes", Show::Size),
    Column::shown("USED", "/used_bytes", Show::Size),
    Column::shown("FREE", "/free_bytes", Show::Size),
    Column::shown("MAX", "/max_bytes", Show::Size),
    Column::text("SEGMENTS", "/segments"),
    Column::text("DAMAGED", "/damaged"),
    Column::text("ROOTS", "/roots"),
    Column::text("LEASES", "/leases"),
    Column::shown("CHECKED", "/scrub/percent", Show::Custom(checked)),
    Column::shown("ALL CHECKED", "/scrub/finished_ms", Show::Time),
];

static DIRS: &[Column] = &[
    Column::text("DIRECTORY", "/path"),
    Column::text("STATE", "/state"),
    Column::shown("USED", "/used_bytes", Show::Size),
    Column::shown("FREE", "/free_bytes", Show::Size),
    Column::shown("MAX", "/max_bytes", Show::Size),
    Column::text("ERROR", "/error"),
];

static COLLECTED: &[Column] = &[
    Column::text("REMOVED", "/removed_blocks"),
    Column::shown("SIZE", "/removed_bytes", Show::Size),
    Column::shown("FREED", "/freed_bytes", Show::Size),
    Column::text("SEGMENTS", "/removed_segments"),
    Column::text("MOVED", "/moved_blocks"),
    Column::text("DAMAGED", "/damaged_blocks"),
    Column::text("INCOMPLETE", "/incomplete_roots"),
    Column::text("POSTPONED", "/postponed_segments"),
];

static BAD: &[Column] = &[
    Column::text("BLOCK", "/cid"),
    Column::text("FOUND", "/event"),
    Column::text("SEGMENT", "/segment"),
    Column::text("OFFSET", "/offset"),
    Column::text("MISSING FROM", "/missing_from"),
];

/// How far the checks of everything stored are, and what they have found.
fn checked(row: &Value) -> String {
    let scrub = &row["scrub"];
    match (scrub["percent"].as_u64(), scrub["damaged"].as_u64().unwrap_or(0)) {
        (None, _) => "-".to_owned(),
        (Some(percent), 0) => format!("{percent} %"),
        (Some(percent), damaged) => format!("{percent} %, {damaged} corrupt"),
    }
}

/// Runs `block …`.
pub async fn run<W: Write>(session: &mut Session<W>, command: BlockCommand) -> VerbResult {
    match command {
        BlockCommand::Get { cid } => {
            refuse_terminal(&format!("ipfs-kit block get {cid} > FILE"))?;
            let bytes = session.client.block(&cid).await?;
            session.out.bytes(&bytes)?;
            session.out.flush()?;
        }
        BlockCommand::Put(args) => {
            let options = PutOptions {
                input_codec: None,
                codec: args.cid_codec,
                hash: args.put.hash,
                pin: args.put.pin,
                lease: false,
            };
            return put(session, &args.put.path, options).await;
        }
        BlockCommand::Stat { cid } => {
            let info = session.client.run::<BlockStat>(&CidRequest { cid }).await?;
            session.print(&info, BLOCK, "/size_bytes")?;
        }
        BlockCommand::Rm { cids } => {
            let mut removed = Vec::new();
            for cid in cids {
                removed.push(session.client.run::<BlockRm>(&CidRequest { cid }).await?);
            }
            session.print_all(&removed, REMOVED)?;
        }
    }
    Ok(Done::Fully)
}

/// Stores what a file or standard input has as one block.
pub(super) async fn put<W: Write>(
    session: &mut Session<W>,
    path: &Path,
    options: PutOptions,
) -> VerbResult {
    let path = path.to_owned();
    let read = move || Source::open(&path)?.read_whole(BLOCK_BYTES_MAX as u64);
    let data = apart(read).await??;
    let put = session.client.put(data, &options).await?;
    session.print(&put, PUT, "/cid")?;
    if !put.pinned {
        session.say(super::add::NOT_PINNED);
    }
    Ok(Done::Fully)
}

/// Runs `store …`.
pub async fn store<W: Write>(session: &mut Session<W>, command: StoreCommand) -> VerbResult {
    match command {
        StoreCommand::Stat => {
            let figures = session.client.run::<StoreStat>(&Nothing {}).await?;
            session.print(&figures, STORE, "/used_bytes")?;
            if figures.damaged > 0 {
                session.say(
                    "corrupt blocks are treated as missing: cluster members fetch them again; on a standalone \
                     node, `ipfs-kit store gc` lists the incomplete pins, and adding their files again repairs \
                     them",
                );
            }
            Ok(Done::Fully)
        }
        StoreCommand::Dirs => {
            let dirs = session.client.run::<StoreStat>(&Nothing {}).await?.dirs;
            if dirs.is_empty() {
                return Err(CliError::new(
                    Code::Protocol,
                    "the node runs a version without storage.dirs",
                )
                .into());
            }
            session.print_all(&dirs, DIRS)?;
            Ok(if dirs.iter().any(|dir| dir.error.is_some()) {
                Done::Degraded
            } else {
                Done::Fully
            })
        }
        StoreCommand::Gc => {
            let report = session.client.run::<StoreGc>(&Nothing {}).await?;
            session.print(&report, COLLECTED, "/freed_bytes")?;
            if report.held_up {
                session.say(
                    "nothing was deleted: the links of a corrupt block cannot be read, or those of one on a failed disk; \
                     add the files of these pins again, remove the pins, or see `ipfs-kit store dirs`",
                );
            }
            if report.postponed_segments > 0 {
                session.say("some garbage stays, because its directory is draining or lacks free space; keep storage.reserve above 300 MiB");
            }
            let incomplete = report.held_up || !report.incomplete_roots.is_empty();
            Ok(if incomplete { Done::Degraded } else { Done::Fully })
        }
        StoreCommand::Verify => verify(session).await,
    }
}

/// Lists what is bad; degraded if anything is.
async fn verify<W: Write>(session: &mut Session<W>) -> VerbResult {
    let mut found = std::pin::pin!(session.client.verify().await?);
    let mut progress = session.progress("checking", None);
    let mut totals = None;
    let all_lines = session.out.format() == Format::Ndjson;
    let mut rows = session.out.rows(BAD);
    while let Some(line) = found.next().await {
        let line = line?;
        let shown = match &line {
            VerifyLine::Progress { bytes, .. } => {
                progress.set(*bytes);
                all_lines
            }
            VerifyLine::Done { blocks, bad, incomplete, .. } => {
                totals = Some((*blocks, *bad, *incomplete));
                all_lines
            }
            VerifyLine::Damaged { .. } | VerifyLine::Failed { .. } => true,
        };
        if shown {
            rows.push(&to_value(&line)?)?;
        }
    }
    rows.finish()?;
    progress.finish();
    let Some((blocks, bad, incomplete)) = totals else {
        return Err(
            CliError::new(Code::Protocol, "the node's response ended without a result").into()
        );
    };
    let corrupt = bad.saturating_sub(incomplete);
    session.say(&format!("{blocks} blocks are intact, {corrupt} are corrupt"));
    if incomplete > 0 {
        session.say(&format!(
            "pins with missing blocks: {incomplete}; add the content again, or in a cluster run ipfs-kit store gc to fetch it"
        ));
    }
    Ok(if bad > 0 { Done::Degraded } else { Done::Fully })
}
