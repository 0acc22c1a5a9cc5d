//! `add`: each top-level entry of the upload is one import and one pin; with `wrap-with-directory`, all of them together.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

use futures_util::future::try_join;
use ipfs_kit_actors::api::{AddEvent, AddOptions, Added, Attributes, Mtime};
use ipfs_kit_content::limits::MAX_SYMLINK_TARGET_LEN_BYTES;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{self, FilesCpRequest, FilesPathRequest};
use ipfs_kit_core::pin::ContentKind;
use ipfs_kit_http::multipart::{Part, PartKind};
use serde_json::{Value, json};
use tokio::sync::{mpsc, oneshot};

use super::source::{Piece, source};
use super::{claims, files};
use crate::call::Call;
use crate::error::{Error, failed};
use crate::formats;
use crate::reply::{Lines, Outcome, Reply};
use crate::upload::Upload;

/// Kubo's defaults: CIDv0, 256 KiB chunks, no raw leaves.
const PROFILE: &str = "unixfs-v0-2015";
/// Bytes of a file between two progress lines.
const PROGRESS_BYTES: u64 = 1 << 20;
const EVENTS_MAX: usize = 256;

pub(crate) async fn add(call: Call) -> Outcome {
    let plan = Plan::of(&call)?;
    let mut upload = call.upload()?;
    Ok(Reply::lines(|out| async move {
        let mut count = 0;
        while let Some(first) = upload.peek().await?.cloned() {
            let top = Top::of(first, call.flag("wrap-with-directory"));
            let import =
                Import { call: &call, plan: &plan, out: &out, top, directories: Mutex::default() };
            import.run(&mut upload, count).await?;
            count += 1;
        }
        if count == 0 { Err(failed("expected a file argument")) } else { Ok(()) }
    }))
}

/// The options, checked.
struct Plan {
    options: AddOptions,
    /// The values of `mode` and `mtime`, for every entry.
    fixed: Attributes,
    preserves_mode: bool,
    preserves_mtime: bool,
}

impl Plan {
    fn of(call: &Call) -> Result<Self, Error> {
        let (preserves_mode, preserves_mtime) =
            (call.flag("preserve-mode"), call.flag("preserve-mtime"));
        let mode: Option<u32> = call.number("mode", "invalid mode")?;
        let nanoseconds = files::nanoseconds(call)?;
        let seconds = call.int("mtime").filter(|seconds| *seconds != 0);
        if seconds.is_none() && nanoseconds.is_some() {
            return Err(failed("option \"mtime-nsecs\" requires \"mtime\" to be provided as well"));
        }
        let fixed = Attributes {
            mode: mode.map(formats::unix_mode).filter(|mode| *mode != 0),
            mtime: seconds.map(|seconds| Mtime { seconds, nanoseconds }),
        };
        let has_metadata = preserves_mode || preserves_mtime || !fixed.is_empty();
        if has_metadata && call.flag("raw-leaves") {
            return Err(failed(
                "raw-leaves can't be used with UnixFS metadata like mode or modification time",
            ));
        }
        for other in ["only-hash", "wrap-with-directory"] {
            if call.flag(other) && call.text("to-files").is_some() {
                return Err(failed(format!("{other} and to-files options are not compatible")));
            }
        }
        if !call.flag("pin") && call.text("pin-name").is_some() {
            return Err(failed("pin-name option requires pin to be set"));
        }
        let inline_limit: Option<u32> =
            call.number("inline-limit", "inline-limit must not be negative")?;
        let options = AddOptions {
            name: claims::claim_name(call.text("pin-name").unwrap_or_default())?,
            profile: Some(PROFILE.to_owned()),
            chunker: call
                .text("chunker")
                .filter(|it| !matches!(*it, "" | "default"))
                .map(str::to_owned),
            preserve_mode: preserves_mode || fixed.mode.is_some(),
            preserve_mtime: preserves_mtime || fixed.mtime.is_some(),
            only_hash: call.flag("only-hash"),
            cid_version: files::cid_version(call)?,
            raw_leaves: if has_metadata { Some(false) } else { call.choice("raw-leaves") },
            trickle: call.flag("trickle"),
            hash: files::hash(call)?,
            inline_limit: inline_limit.filter(|_| call.flag("inline")),
            pin: call.choice("pin"),
            entries: true,
            ..AddOptions::default()
        };
        Ok(Self { options, fixed, preserves_mode, preserves_mtime })
    }

    fn attributes(&self, part: &Part) -> Attributes {
        let own_mode = Some(formats::unix_mode(part.mode)).filter(|mode| *mode != 0);
        Attributes {
            mode: if self.preserves_mode { own_mode } else { self.fixed.mode },
            mtime: if self.preserves_mtime { part.mtime } else { self.fixed.mtime },
        }
    }
}

/// The root of one import.
struct Top {
    /// Its path has one name or none.
    part: Part,
    /// Whether it is a directory without a part of its own.
    is_implied: bool,
    name: String,
}

impl Top {
    fn of(first: Part, wraps: bool) -> Self {
        let is_implied = wraps || first.path.len() > 1;
        let mut part = first;
        if is_implied {
            part.path.truncate(usize::from(!wraps));
            part = Part { path: part.path, kind: PartKind::Directory, mode: 0, mtime: None };
        }
        let name = String::from_utf8_lossy(&part.path.concat()).into_owned();
        Self { part, is_implied, name }
    }

    fn contains(&self, part: &Part) -> bool {
        // An unnamed part below an unnamed root is taken in, to be refused there.
        let is_below = self.part.path.is_empty() || part.path.len() > 1;
        self.part.kind == PartKind::Directory && is_below && part.path.starts_with(&self.part.path)
    }

    /// The name under which an entry is reported.
    fn name_of(&self, path: &str) -> String {
        let separator = if self.name.is_empty() || path.is_empty() { "" } else { "/" };
        format!("{}{separator}{path}", self.name)
    }
}

/// An entry that has its CID.
struct Entry {
    path: String,
    cid: Cid,
    dag_size_bytes: u64,
}

struct Import<'a> {
    call: &'a Call,
    plan: &'a Plan,
    out: &'a Lines,
    top: Top,
    /// The paths of the directories so far. The node's events do not say what an entry is.
    directories: Mutex<BTreeSet<String>>,
}

impl Import<'_> {
    /// `position` counts the imports of this request before it.
    async fn run(&self, upload: &mut Upload, position: usize) -> Result<(), Error> {
        let (source, pieces, has_started) = source();
        let (events, mut received) = mpsc::channel(EVENTS_MAX);
        let mut importing =
            self.call.node().add(Box::new(source), self.plan.options.clone(), events);
        let mut held: Vec<Entry> = Vec::new();
        let reporting = async {
            let result = loop {
                let event = tokio::select! {
                    biased;
                    Some(event) = received.recv() => event,
                    result = &mut importing => break result,
                };
                self.report(event, &mut held).await;
            };
            while let Ok(event) = received.try_recv() {
                self.report(event, &mut held).await;
            }
            result.map_err(Error::Node)
        };
        let ((), added): ((), Added) =
            try_join(self.feed(upload, pieces, has_started), reporting).await?;
        if added.claims_beside > 0 {
            claims::remove_others(self.call, &added.root, &self.plan.options.name).await?;
        }
        // Kubo's order: by name, each directory after those below it. The root is reported only now that it is pinned.
        let root = held.pop_if(|entry| entry.path.is_empty());
        held.sort_by_cached_key(|entry| post_order(&entry.path));
        let dag_size_bytes = root.map_or(added.bytes, |root| root.dag_size_bytes);
        let root = Entry { path: String::new(), cid: added.root, dag_size_bytes };
        for entry in &held {
            self.out.send(self.line(entry)).await;
        }
        if self.top.part.kind == PartKind::Directory || !self.call.flag("silent") {
            self.out.send(self.line(&root)).await;
        }
        match self.call.text("to-files") {
            Some(to) => {
                let linked = self.link(&root.cid, to, position).await;
                linked.map_err(|error| failed(format!("to-files: {error}")))
            }
            None => Ok(()),
        }
    }

    fn directories(&self) -> MutexGuard<'_, BTreeSet<String>> {
        self.directories.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reports a file at once, and keeps a directory and the root for later.
    async fn report(&self, event: AddEvent, held: &mut Vec<Entry>) {
        let AddEvent::Entry { path, cid, dag_size_bytes } = event else { return };
        let is_held = path.is_empty() || self.directories().remove(&path);
        let entry = Entry { path, cid, dag_size_bytes };
        if is_held {
            held.push(entry);
        } else if !self.call.flag("silent") {
            self.out.send(self.line(&entry)).await;
        }
    }

    fn line(&self, entry: &Entry) -> Value {
        let mut name = self.top.name_of(&entry.path);
        if name.is_empty() && self.top.part.kind != PartKind::Directory {
            name = entry.cid.to_string();
        }
        let (hash, size) = (self.call.cid_text(&entry.cid), entry.dag_size_bytes.to_string());
        let mut line = json!({ "Name": name, "Hash": hash, "Size": size });
        // Kubo repeats what the client said of the root in every line.
        if self.top.part.mode != 0 {
            line["Mode"] = json!(format!("0{:o}", self.top.part.mode));
        }
        if let Some(mtime) = self.top.part.mtime.filter(|mtime| mtime.seconds != 0) {
            line["Mtime"] = json!(mtime.seconds);
            if let Some(nanoseconds) = mtime.nanoseconds {
                line["MtimeNsecs"] = json!(nanoseconds);
            }
        }
        line
    }

    /// Passes on the parts of this import. If the importer stops reading, its own error says why.
    async fn feed(
        &self,
        upload: &mut Upload,
        pieces: mpsc::Sender<Piece>,
        has_started: oneshot::Receiver<()>,
    ) -> Result<(), Error> {
        // No progress line may turn a refusal of the options into a trailer, which some clients do not read.
        let mut is_open = has_started.await.is_ok();
        if is_open {
            if !self.top.is_implied {
                upload.part().await?;
            }
            is_open = self.feed_part(&self.top.part, upload, &pieces).await?;
        }
        while is_open {
            let has_next = upload.peek().await?.is_some_and(|part| self.top.contains(part));
            let next = if has_next { upload.part().await? } else { None };
            let Some(part) = next else {
                // The importer has failed if nobody receives this.
                let _ = pieces.send(Piece::End).await;
                break;
            };
            if part.path.is_empty() {
                return Err(failed(
                    "this node cannot put an unnamed file into a directory; pass --stdin-name",
                ));
            }
            is_open = self.feed_part(&part, upload, &pieces).await?;
        }
        Ok(())
    }

    /// Returns whether the importer still reads.
    async fn feed_part(
        &self,
        part: &Part,
        upload: &mut Upload,
        pieces: &mpsc::Sender<Piece>,
    ) -> Result<bool, Error> {
        let path = part.path[self.top.part.path.len()..].join(&b'/');
        let text = String::from_utf8_lossy(&path).into_owned();
        self.note_directories(&text, part.kind);
        let attributes = self.plan.attributes(part);
        let first = match part.kind {
            PartKind::File => Piece::File(path, attributes),
            PartKind::Directory => Piece::Directory(path, attributes),
            PartKind::Symlink => {
                let target = upload.whole("a link's target", MAX_SYMLINK_TARGET_LEN_BYTES).await?;
                Piece::Symlink(path, attributes, target)
            }
        };
        let is_open = pieces.send(first).await.is_ok();
        if !is_open || part.kind != PartKind::File {
            return Ok(is_open);
        }
        let (mut read_bytes, mut reported_bytes) = (0, 0);
        while let Some(data) = upload.data().await? {
            read_bytes += data.len() as u64;
            if pieces.send(Piece::Data(data)).await.is_err() {
                return Ok(false);
            }
            if read_bytes - reported_bytes >= PROGRESS_BYTES {
                self.progress(&text, read_bytes).await;
                reported_bytes = read_bytes;
            }
        }
        self.progress(&text, read_bytes).await;
        Ok(pieces.send(Piece::EndOfFile).await.is_ok())
    }

    fn note_directories(&self, path: &str, kind: PartKind) {
        let mut directories = self.directories();
        let own = (kind == PartKind::Directory).then_some(path);
        for directory in own.into_iter().chain(path.rmatch_indices('/').map(|(at, _)| &path[..at]))
        {
            if directories.contains(directory) {
                break;
            }
            directories.insert(directory.to_owned());
        }
    }

    async fn progress(&self, path: &str, read_bytes: u64) {
        if self.call.flag("progress") {
            let line = json!({ "Name": self.top.name_of(path), "Bytes": read_bytes });
            self.out.send(line).await;
        }
    }

    /// Links the root into the mutable files.
    async fn link(&self, root: &Cid, to: &str, position: usize) -> Result<(), Error> {
        if self.top.name.is_empty() {
            return Err(failed("cannot add unnamed files to MFS"));
        }
        let mut to = files::checked_path(if to.is_empty() { "/" } else { to })?;
        if to.ends_with('/') {
            let found =
                self.call.run::<ops::FilesStat>(FilesPathRequest { path: to.clone() }).await;
            let found = found.map_err(|error| {
                failed(format!(
                    "MFS destination directory {to:?} does not exist: {}",
                    files::in_kubo_words(error)
                ))
            })?;
            if found.kind != ContentKind::Directory {
                return Err(failed(format!("MFS destination {to:?} is not a directory")));
            }
            to.push_str(&self.top.name);
        } else if position > 0 {
            return Err(failed(format!(
                "MFS destination is a file: only one entry can be copied to {to:?}"
            )));
        }
        let request = FilesCpRequest {
            from: format!("/ipfs/{root}"),
            to: to.clone(),
            ..FilesCpRequest::default()
        };
        let copied = self.call.run::<ops::FilesCp>(request).await;
        copied.map(drop).map_err(|error| {
            failed(format!("cannot put node in path {to:?}: {}", files::in_kubo_words(error)))
        })
    }
}

/// A key by which paths sort by name, and a directory after everything below it.
fn post_order(path: &str) -> Vec<(bool, String)> {
    path.split('/').map(|name| (false, name.to_owned())).chain([(true, String::new())]).collect()
}
