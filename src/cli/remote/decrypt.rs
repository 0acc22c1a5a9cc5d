//! `remote decrypt`: downloads the objects of an encrypted remote as plain files, without a node.

use std::fs::DirBuilder;
use std::io::Write;
use std::os::unix::fs::DirBuilderExt;
use std::path::Path;

use bytes::Bytes;
use ipfs_kit_client::left_out::LeftOut;
use ipfs_kit_client::staging::Staging;
use ipfs_kit_config as config;
use ipfs_kit_content::pack::{self, Entry, PACK_BYTES_MAX, PackWriter};
use ipfs_kit_content::private;
use ipfs_kit_core::cluster::backup::BACKUP_BYTES_MAX;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::remote::objects::{BACKUPS, MARKERS, Marker, PACKS, PackId};
use serde::Serialize;

use super::bucket::with_left_out;
use super::stored::{StoredRemote, Unreadable};
use crate::args::{Globals, RemoteDecryptArgs};
use crate::error::{CliError, Done, VerbResult};
use crate::output::{Column, Output, Show};
use crate::progress::Progress;
use crate::session::{to_value, warn};

static FIELDS: &[Column] = &[
    Column::text("DIRECTORY", "/directory"),
    Column::text("WRITTEN", "/written"),
    Column::shown("SIZE", "/bytes", Show::Size),
    Column::text("EXISTING", "/existing"),
];

/// The directories, each with the limit of its objects. Indexes are of no use without a cluster.
const DIRECTORIES: [(&str, u64); 3] =
    [(PACKS, PACK_BYTES_MAX as u64), (BACKUPS, BACKUP_BYTES_MAX), (MARKERS, 1 << 20)];

/// Where packs of private content go, so that nobody publishes them along with the others.
const PRIVATE: &str = "private";

#[derive(Default, Serialize)]
struct Report {
    directory: String,
    written: u64,
    bytes: u64,
    /// Files that an earlier run had written.
    existing: u64,
    left_out: Vec<String>,
}

/// Runs `remote decrypt`.
pub(crate) async fn run<W: Write>(
    globals: &Globals,
    output: &mut Output<W>,
    args: RemoteDecryptArgs,
) -> VerbResult {
    let loaded = config::load(&globals.sources(Vec::new())).map_err(CliError::from)?;
    warn(globals, &loaded);
    let remote =
        StoredRemote::find(&loaded.settings, &args.url, &args.bucket, args.prefix.as_deref())
            .await?;
    if !remote.is_encrypted() {
        return Err(CliError::new(
            Code::Usage,
            format!("the remote {} is not encrypted", remote.name),
        )
        .hint("its packs are plain CARs; download them with any S3 client")
        .into());
    }
    let mut report = Report { directory: args.to.to_string_lossy().into(), ..Report::default() };
    let (mut left_out, mut first_error) = (LeftOut::default(), None);
    let mut progress = Progress::items(1, globals.verbosity());
    for (directory, bytes_max) in DIRECTORIES {
        for file in remote.list(directory).await? {
            let name = format!("{directory}/{file}");
            if [directory, PRIVATE].iter().any(|it| args.to.join(it).join(&file).exists()) {
                report.existing += 1;
                continue;
            }
            progress.stage(format!("decrypting: {} files written", report.written));
            match remote.read(&name, bytes_max).await {
                Ok(bytes) => {
                    let (directory, bytes) = with_public_cids(directory, &name, bytes);
                    let directory = args.to.join(directory);
                    write(&directory, &directory.join(&file), &bytes)?;
                    report.written += 1;
                    report.bytes += bytes.len() as u64;
                }
                Err(Unreadable::Object(error)) => {
                    left_out.push(&name, &error.summary());
                    first_error.get_or_insert(error);
                }
                Err(Unreadable::Bucket(error)) => return Err(error.into()),
            }
        }
    }
    progress.finish();
    if report.written + report.existing == 0 {
        let empty = || {
            CliError::new(Code::NotFound, format!("{} has no objects", remote.url_of("")))
                .hint("check the URL and --prefix")
        };
        return Err(first_error.unwrap_or_else(empty).into());
    }
    report.left_out = left_out.lines();
    output.record(&to_value(&report)?, FIELDS)?;
    with_left_out(Done::Fully, &left_out, "decrypted")
}

/// An object as other programs can read it, and its directory.
fn with_public_cids<'a>(directory: &'a str, name: &str, bytes: Bytes) -> (&'a str, Bytes) {
    if directory == MARKERS
        && let Some(marker) = Marker::from_name(&String::from_utf8_lossy(&bytes))
    {
        return (directory, Marker { root: marker.root.public(), ..marker }.name().into());
    }
    let Some(PackId(id)) = PackId::from_name(name) else { return (directory, bytes) };
    let entries = pack::scan(id, &bytes).unwrap_or_default();
    if entries.iter().all(|it| private::public(&it.cid) == it.cid) {
        return (directory, bytes);
    }
    let mut writer = PackWriter::new(id, PACK_BYTES_MAX);
    for Entry { cid, offset, len, .. } in entries {
        writer.push(private::public(&cid), &bytes[offset as usize..][..len as usize], false);
    }
    (PRIVATE, writer.finish().pack)
}

/// The file appears only when it is complete. Its directory is private, because backups have the keys of sites.
fn write(directory: &Path, path: &Path, bytes: &[u8]) -> Result<(), CliError> {
    DirBuilder::new().recursive(true).mode(0o700).create(directory).map_err(|error| {
        CliError::new(Code::Destination, format!("cannot create {}", directory.display()))
            .because(&error)
            .hint("name another directory with --to")
    })?;
    let mut staging = Staging::file(path)?;
    staging.write(bytes)?;
    Ok(staging.place()?)
}
