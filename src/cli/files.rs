//! `files` and `refs`.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::PathBuf;

use futures_util::StreamExt;
use ipfs_kit_client::Client;
use ipfs_kit_client::pipe::BlockingWriter;
use ipfs_kit_client::walk::{Hidden, Skipped, Walk};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{
    self, AddOptions, ByteRange, FilesChanged, FilesCpRequest, FilesMkdirRequest, FilesMvRequest,
    FilesPathRequest, FilesRmRequest, FilesWriteOptions, LsRequest, Nothing, PathRequest,
    RefsOptions,
};
use ipfs_kit_core::pin::ContentKind;

use super::args::{FilesCommand, FilesWriteArgs, LsArgs, RefsArgs};
use super::error::{CliError, Done, Halt, VerbResult};
use super::output::{Column, Show};
use super::session::{Session, apart, to_value};
use super::source::Source;
use super::{download, read};

static CHANGED: &[Column] = &[Column::text("ROOT", "/root"), Column::text("REVISION", "/revision")];

static FLUSHED: &[Column] = &[Column::text("CID", "/cid")];

static STAT: &[Column] = &[
    Column::text("CID", "/cid"),
    Column::text("TYPE", "/kind"),
    Column::shown("SIZE", "/size_bytes", Show::Size),
    Column::shown("DAG SIZE", "/dag_size_bytes", Show::Size),
    Column::text("LINKS", "/links"),
];

static HISTORY: &[Column] = &[
    Column::text("REVISION", "/revision"),
    Column::text("ROOT", "/root"),
    Column::shown("COMMITTED", "/at_ms", Show::Time),
    Column::text("RETAINED", "/retained"),
];

static REFS: &[Column] = &[Column::text("CID", "/cid"), Column::text("NAME", "/name")];

/// Runs `files …`.
pub async fn run<W: Write>(session: &mut Session<W>, command: FilesCommand) -> VerbResult {
    let client = session.client.clone();
    let changed = match command {
        FilesCommand::Ls { path, names_only } => return ls(session, path, names_only).await,
        FilesCommand::Stat { path } => {
            let stat = client.run::<ops::FilesStat>(&FilesPathRequest { path }).await?;
            session.print(&stat, STAT, "/cid")?;
            return Ok(Done::Fully);
        }
        FilesCommand::Read { path, offset, length } => {
            let bytes = client.read_file(&path, ByteRange { offset, length }).await?;
            return download::print(session, bytes).await;
        }
        FilesCommand::Flush { path } => {
            let flushed = client.run::<ops::FilesFlush>(&FilesPathRequest { path }).await?;
            session.print(&flushed, FLUSHED, "/cid")?;
            return Ok(Done::Fully);
        }
        FilesCommand::History => {
            let history = client.run::<ops::FilesHistory>(&Nothing {}).await?;
            session.print_all(&history.items, HISTORY)?;
            return Ok(Done::Fully);
        }
        FilesCommand::Reset { force } => {
            let what = "If the mutable files are lost, they will be replaced with their newest remote copy, or with \
                        an empty directory.";
            session.confirm(what, "reset").await?;
            client.run::<ops::FilesReset>(&ops::FilesResetRequest { force }).await?
        }
        FilesCommand::Private { private } => {
            let changed =
                client.run::<ops::FilesPrivate>(&ops::FilesPrivateRequest { private }).await?;
            if private {
                session.say(
                    "what was public stays readable for 10 minutes or more; after files sync, also run ipfs-kit store gc on that node",
                );
            }
            changed
        }
        FilesCommand::Write(args) => write(session, args).await?,
        FilesCommand::Mkdir { path, parents, cid_version } => {
            let request = FilesMkdirRequest { path, parents, cid_version, hash: None };
            client.run::<ops::FilesMkdir>(&request).await?
        }
        FilesCommand::Cp { from, to, parents, force } => {
            let request = FilesCpRequest { from, to, parents, force, ..FilesCpRequest::default() };
            client.run::<ops::FilesCp>(&request).await?
        }
        FilesCommand::Mv { from, to } => {
            client.run::<ops::FilesMv>(&FilesMvRequest { from, to }).await?
        }
        FilesCommand::Rm { path, recursive, force } => {
            let request = FilesRmRequest { path, recursive, force, expected: None };
            client.run::<ops::FilesRm>(&request).await?
        }
        FilesCommand::Sync { dir, path, hidden } => sync(session, dir, path, hidden).await?,
    };
    session.print(&changed, CHANGED, "/root")?;
    Ok(Done::Fully)
}

async fn ls<W: Write>(session: &mut Session<W>, path: String, names_only: bool) -> VerbResult {
    let request = FilesPathRequest { path: path.clone() };
    let stat = session.client.run::<ops::FilesStat>(&request).await?;
    if stat.kind == ContentKind::Directory {
        // By CID, so that concurrent changes do not shift a long listing.
        return read::ls(session, LsArgs { path: stat.cid.to_string(), names_only }).await;
    }
    let request = LsRequest { path, skip: None, limit: None, names_only };
    let page = session.client.run::<ops::FilesLs>(&request).await?;
    session.print_all(&page.items, read::columns(names_only))?;
    Ok(Done::Fully)
}

async fn write<W: Write>(
    session: &mut Session<W>,
    args: FilesWriteArgs,
) -> Result<FilesChanged, Halt> {
    let FilesWriteArgs { path, file, create, parents, truncate, offset, cid_version } = args;
    let defaults = FilesWriteOptions::default();
    let options =
        FilesWriteOptions { path, offset, create, parents, truncate, cid_version, ..defaults };
    let source = apart(move || Source::open(&file)).await??;
    let produce = move |writer: &mut BlockingWriter| source.copy(writer, &mut |_| {});
    Ok(session.client.write_file(&options, produce).await?)
}

/// Adds the directory without a pin and links it. Blocks that a node has are neither stored nor transferred again.
async fn sync<W: Write>(
    session: &mut Session<W>,
    dir: PathBuf,
    path: String,
    hidden: bool,
) -> Result<FilesChanged, Halt> {
    if !path.starts_with('/') {
        return Err(CliError::new(Code::Usage, format!("{path:?} is not an absolute path"))
            .hint("give the local directory first, then a path such as /site")
            .into());
    }
    let hidden = if hidden { Hidden::Take } else { Hidden::Skip };
    let surveyed = apart(move || {
        let walk = Walk::new(&[dir], hidden)?;
        let survey = walk.survey()?;
        Ok::<_, CliError>((walk, survey))
    });
    let (walk, survey) = surveyed.await??;
    let skipped =
        [survey.hidden.describe("hidden"), survey.special.describe("sockets, pipes or devices")];
    for skipped in skipped.into_iter().flatten() {
        session.say(&format!("skipped {skipped}"));
    }
    let top = session.client.run::<ops::FilesStat>(&FilesPathRequest { path: "/".into() }).await?;
    let options =
        AddOptions { pin: Some(false), private: Some(top.private), ..AddOptions::default() };
    let mut progress = session.progress("syncing", Some(survey.bytes));
    let on_event = |event| {
        if let ops::AddEvent::Progress { bytes, .. } = event {
            progress.set(bytes);
        }
    };
    let added = session.client.add_walk(&options, walk, |_| {}, on_event).await;
    progress.finish();
    let root = added?.0.root;
    let from = format!("/ipfs/{root}");
    let removed = removed_by(&session.client, &path, root).await;
    let request = FilesCpRequest {
        from,
        to: path,
        parents: true,
        replace: true,
        ..FilesCpRequest::default()
    };
    let changed = session.client.run::<ops::FilesCp>(&request).await?;
    match removed.map(|removed| removed.describe("from the destination")) {
        Ok(None) => {}
        Ok(Some(removed)) => session.say(&format!("removed {removed}")),
        // Content that can't be read can still be replaced.
        Err(error) => {
            session.say(&format!("cannot list the entries that were removed: {}", error.summary()))
        }
    }
    Ok(changed)
}

/// The entries that disappear if `root` replaces `path`; a directory counts as one. Only what differs is read.
async fn removed_by(client: &Client, path: &str, root: Cid) -> Result<Skipped, CliError> {
    let mut removed = Skipped::default();
    let old = client.run::<ops::FilesStat>(&FilesPathRequest { path: path.to_owned() }).await;
    let old = match old.map_err(CliError::from) {
        Err(error) if error.code() == Code::NotFound => return Ok(removed),
        old => old?,
    };
    let new = client.run::<ops::ContentStat>(&PathRequest { path: root.to_string() }).await?;
    let mut pending = Vec::new();
    if old.kind == ContentKind::Directory && old.cid != root {
        pending.push((PathBuf::from(path), old.cid, new));
    }
    while let Some((path, old, new)) = pending.pop() {
        let mut kept = BTreeMap::new();
        if let Some(new) = new.cid.filter(|_| new.kind == ContentKind::Directory) {
            let new = new.to_string();
            let mut entries = std::pin::pin!(client.ls(&new, false).await?);
            while let Some(entry) = entries.next().await.transpose()? {
                kept.insert(entry.name.clone(), entry);
            }
        }
        let old = old.to_string();
        let mut entries = std::pin::pin!(client.ls(&old, false).await?);
        while let Some(entry) = entries.next().await.transpose()? {
            let path = path.join(&entry.name);
            // A listing leaves the kind unknown if the entry takes long to fetch.
            let is_directory = |new: &ops::ContentInfo| match entry.kind {
                ContentKind::Unknown => new.kind == ContentKind::Directory,
                kind => kind == ContentKind::Directory,
            };
            match kept.remove(&entry.name) {
                None => removed.add(&path),
                Some(new) if is_directory(&new) && new.cid != entry.cid => {
                    pending.extend(entry.cid.map(|old| (path, old, new)));
                }
                Some(_) => {}
            }
        }
    }
    Ok(removed)
}

/// Runs `refs`.
pub async fn refs<W: Write>(session: &mut Session<W>, args: RefsArgs) -> VerbResult {
    let RefsArgs { path, recursive, unique, max_depth } = args;
    let options = RefsOptions { path, recursive, unique, max_depth };
    let mut links = std::pin::pin!(session.client.refs(&options).await?);
    let mut rows = session.out.rows(REFS);
    while let Some(link) = links.next().await {
        rows.push(&to_value(&link?)?)?;
    }
    rows.finish()?;
    Ok(Done::Fully)
}
