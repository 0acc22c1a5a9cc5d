//! `remote export`: writes the files of a DAG as objects.
//!
//! [`walk`] finds the files and [`upload`] writes them. Each object records its file's CID in its metadata, so a
//! repeated export skips it.

use std::cell::{Cell, RefCell};
use std::io::Write;
use std::pin::pin;

use futures_util::{StreamExt, TryStreamExt, stream};
use ipfs_kit_client::Client;
use serde::Serialize;

use super::bucket::{Bucket, Location, read_file, with_left_out};
use crate::args::RemoteExportArgs;
use crate::error::{CliError, Done, VerbResult};
use crate::output::{Column, Show};
use crate::plain::say;
use crate::progress::Progress;
use crate::session::Session;
use upload::{Outcome, Uploader};
use walk::Walk;

mod upload;
mod walk;

/// Files that are exported at once. Each holds at most one part in memory, except the one multipart upload.
const FILES_MAX: usize = 16;

static FIELDS: &[Column] = &[
    Column::text("URL", "/url"),
    Column::text("WRITTEN", "/written"),
    Column::shown("SIZE", "/bytes", Show::Size),
    Column::text("UNCHANGED", "/unchanged"),
];

#[derive(Default, Serialize)]
struct Report {
    url: String,
    /// Objects that were written.
    written: u64,
    /// Their total size.
    bytes: u64,
    /// Objects that an earlier export had written.
    unchanged: u64,
    left_out: Vec<String>,
}

/// Runs `remote export`.
pub async fn run<W: Write>(session: &mut Session<W>, args: RemoteExportArgs) -> VerbResult {
    let location = Location::parse(&args.url)?;
    let bucket = Bucket::open(session.settings(), location, &args.bucket)?;
    if !bucket.keys.ids().is_empty() {
        say(
            "warning: exported objects are not encrypted, although the credentials have an encryption key",
        );
    }
    let is_directory = args.url.ends_with('/') || bucket.location.path.is_root();
    let prefix = bucket.location.path.clone();
    let mut walk = Walk::new(session.client.clone(), &args.path, prefix, is_directory).await?;
    let uploader = Uploader::new(&bucket, args.overwrite);
    let progress = session.progress(format!("exporting {}", args.path), None);
    let mut report = export(&session.client, &mut walk, &uploader, progress).await?;
    (report.url, report.left_out) = (bucket.location.url(), walk.left_out.lines());
    session.print(&report, FIELDS, "/url")?;
    if report.unchanged > 0 && !args.bucket.s3_options.is_empty() {
        session.say("unchanged objects keep their encryption and storage class; delete them to write them again");
    }
    with_left_out(Done::Fully, &walk.left_out, "exported")
}

async fn export(
    client: &Client,
    walk: &mut Walk,
    uploader: &Uploader<'_>,
    progress: Progress,
) -> Result<Report, CliError> {
    let (progress, read_bytes) = (&RefCell::new(progress), &Cell::new(0));
    let files = stream::try_unfold(walk, |walk| async move {
        let file = walk.next_file().await?;
        Ok::<_, CliError>(file.map(|file| (file, walk)))
    });
    let uploads = files.map_ok(|file| async move {
        let cid = &file.cid;
        let read = |range| async move {
            let bytes = read_file(client, cid, range).await?;
            read_bytes.set(read_bytes.get() + bytes.len() as u64);
            progress.borrow_mut().set(read_bytes.get());
            Ok::<_, CliError>(bytes)
        };
        let outcome = uploader.upload(&file, read).await?;
        Ok::<_, CliError>((outcome, file.size_bytes))
    });
    let mut uploads = pin!(uploads.try_buffer_unordered(FILES_MAX));
    let mut report = Report::default();
    while let Some(uploaded) = uploads.next().await {
        match uploaded? {
            (Outcome::Unchanged, _) => report.unchanged += 1,
            (Outcome::Written, size_bytes) => {
                report.written += 1;
                report.bytes += size_bytes;
            }
        }
    }
    Ok(report)
}
