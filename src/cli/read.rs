//! `cat`, `get`, `ls`: reading content back.

use std::ffi::OsString;
use std::io::Write;
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};

use futures_util::StreamExt;
use ipfs_kit_client::staging::refuse_existing;
use ipfs_kit_client::unpack::Unpacked;
use ipfs_kit_content::name;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::ByteRange;
use ipfs_kit_core::quantity::display_size;
use serde_json::json;

use super::args::{CatArgs, GetArgs, LsArgs};
use super::download::{self, refuse_terminal, say_left_out};
use super::error::{CliError, Done, VerbResult};
use super::output::{Column, Output, Show, text};
use super::session::{Session, to_value};

static LS: &[Column] = &[
    Column::text("TYPE", "/kind"),
    Column::shown("SIZE", "/size_bytes", Show::Size),
    Column::text("CID", "/cid"),
    Column::shown("NAME", "/name", Show::Custom(name_and_target)),
];

static NAMES: &[Column] =
    &[Column::text("CID", "/cid"), Column::shown("NAME", "/name", Show::Custom(name_and_target))];

static UNPACKED: &[Column] = &[
    Column::text("PATH", "/path"),
    Column::text("FILES", "/files"),
    Column::text("FOLDERS", "/directories"),
    Column::text("LINKS", "/symlinks"),
    Column::shown("SIZE", "/bytes", Show::Size),
];

static ARCHIVED: &[Column] =
    &[Column::text("PATH", "/path"), Column::shown("SIZE", "/bytes", Show::Size)];

static TOUCHED: &[Column] = &[
    Column::shown("STORE", "/store", Show::Custom(|row| amount(&row["store"]))),
    Column::shown("MEMORY", "/memory", Show::Custom(|row| amount(&row["memory"]))),
    Column::shown("DISK", "/disk", Show::Custom(|row| amount(&row["disk"]))),
    Column::shown("MEMBERS", "/members", Show::Custom(|row| amount(&row["members"]))),
    Column::shown("REMOTE", "/remote", Show::Custom(|row| amount(&row["remote"]))),
    Column::shown("WAITED", "/stall_us", Show::Custom(waited)),
];

fn amount(amount: &serde_json::Value) -> String {
    let size = display_size(amount["bytes"].as_u64().unwrap_or_default());
    match amount["blocks"].as_u64().unwrap_or_default() {
        0 => "-".to_owned(),
        1 => format!("1 block, {size}"),
        blocks => format!("{blocks} blocks, {size}"),
    }
}

fn waited(row: &serde_json::Value) -> String {
    format!("{:.1}ms", row["stall_us"].as_f64().unwrap_or_default() / 1000.0)
}

fn name_and_target(row: &serde_json::Value) -> String {
    let name = text(&row["name"]);
    match (row.get("target"), row.get("problem")) {
        (Some(target), _) => format!("{name} -> {}", text(target)),
        (None, Some(problem)) => format!("{name} ({})", text(problem)),
        (None, None) => name,
    }
}

/// Runs `cat`.
pub async fn cat<W: Write>(session: &mut Session<W>, args: CatArgs) -> VerbResult {
    let range = ByteRange { offset: args.offset, length: args.length };
    if args.stats {
        return cat_with_stats(session, &args.path, range).await;
    }
    let bytes = match session.out.file()? {
        Some(output) => session.client.cat_into(&args.path, range, output).await?,
        None => Some(session.client.cat(&args.path, range).await?),
    };
    match bytes {
        Some(bytes) => download::print(session, bytes).await,
        None => Ok(Done::Fully),
    }
}

async fn cat_with_stats<W: Write>(
    session: &mut Session<W>,
    path: &str,
    range: ByteRange,
) -> VerbResult {
    let mut download = session.client.cat_counted(path, range).await?;
    while let Some(chunk) = download.next().await? {
        session.out.bytes(&chunk)?;
    }
    session.out.flush()?;
    let figures = to_value(&download.figures().await?)?;
    Output::new(std::io::stderr(), session.out.format()).record(&figures, TOUCHED)?;
    Ok(Done::Fully)
}

/// The columns of a listing.
pub fn columns(names_only: bool) -> &'static [Column] {
    if names_only { NAMES } else { LS }
}

/// Runs `ls`.
pub async fn ls<W: Write>(session: &mut Session<W>, args: LsArgs) -> VerbResult {
    let mut entries = std::pin::pin!(session.client.ls(&args.path, args.names_only).await?);
    let mut rows = session.out.rows(columns(args.names_only));
    while let Some(entry) = entries.next().await {
        rows.push(&to_value(&entry?)?)?;
    }
    rows.finish()?;
    Ok(Done::Fully)
}

/// Runs `get`.
pub async fn get<W: Write>(session: &mut Session<W>, args: GetArgs) -> VerbResult {
    if args.archive {
        return archive(session, args).await;
    }
    let dest = match args.dest {
        Some(dest) => dest,
        None => PathBuf::from(OsString::from_vec(name::parse(last_name(&args.path)?))),
    };
    let mut progress = session.progress(format!("getting {}", args.path), None);
    let got = session.client.get_to(&args.path, &dest, |bytes| progress.set(bytes)).await;
    progress.finish();
    let (unpacked, left_out) = got?;
    report(session, &dest, &unpacked, left_out)
}

/// `get --archive`: all of it below one name, as other programs expect it.
async fn archive<W: Write>(session: &mut Session<W>, args: GetArgs) -> VerbResult {
    let name = last_name(&args.path)?;
    let dest = args.dest.unwrap_or_else(|| {
        let file = [&name::parse(name)[..], b".tar"].concat();
        PathBuf::from(OsString::from_vec(file))
    });
    if dest == Path::new("-") {
        refuse_terminal(&format!("ipfs-kit get --archive {} -o - > FILE.tar", args.path))?;
        let archive = session.client.get(&args.path, Some(name)).await?;
        return download::print_archive(session, archive).await;
    }
    refuse_existing(&dest)?;
    let mut archive = session.client.get(&args.path, Some(name)).await?;
    let label = format!("getting {}", args.path);
    let bytes = download::keep(session, &mut archive, &dest, label).await?;
    let left_out = archive.left_out().await?;
    let report = json!({ "path": dest.to_string_lossy(), "bytes": bytes, "left_out": left_out });
    session.print(&report, ARCHIVED, "/path")?;
    Ok(say_left_out(session, &left_out))
}

fn report<W: Write>(
    session: &mut Session<W>,
    dest: &Path,
    unpacked: &Unpacked,
    left_out: Vec<String>,
) -> VerbResult {
    let mut value = to_value(unpacked)?;
    value["path"] = dest.to_string_lossy().into();
    value["left_out"] = json!(left_out);
    session.print(&value, UNPACKED, "/path")?;
    Ok(say_left_out(session, &left_out))
}

/// The text of the last name of a path in IPFS.
fn last_name(path: &str) -> Result<&str, CliError> {
    let name = path.trim_end_matches('/').rsplit('/').next().unwrap_or_default();
    if name::impossible(&name::parse(name)).is_some() {
        return Err(CliError::new(Code::Usage, format!("cannot derive a file name from {path:?}"))
            .hint(format!("specify one: ipfs-kit get {path} -o DEST")));
    }
    Ok(name)
}
