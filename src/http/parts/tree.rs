//! Imports one top-level entry of an upload with everything below it, and reports the entries in Kubo's order.

use std::sync::atomic::{AtomicU64, Ordering};

use futures_util::future::try_join;
use ipfs_kit_content::limits::MAX_SYMLINK_TARGET_LEN_BYTES;
use ipfs_kit_interface::{AddEvent, AddOptions, Added, Attributes, Failure, Node};
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::id::Cid;
use serde_json::Value;
use tokio::sync::{mpsc, oneshot};

use super::Upload;
use super::source::{Piece, source};
use crate::chunked::Lines;
use crate::multipart::{Part, PartKind};

/// Bytes of a file between two progress reports.
const PROGRESS_BYTES: u64 = 1 << 20;
const EVENTS_MAX: usize = 256;

/// The root of one import.
pub struct Top {
    /// Its path has one name or none.
    pub part: Part,
    /// Whether it is a directory without a part of its own.
    is_implied: bool,
    /// Empty for a wrapping directory or an unnamed file.
    pub name: String,
}

/// An entry that has its CID.
pub struct Entry {
    /// Names from the root down; empty for the root.
    pub path: String,
    /// The root of the entry's DAG.
    pub cid: Cid,
    /// Cumulative size of that DAG.
    pub dag_size_bytes: u64,
}

/// The result of an import.
pub struct Imported {
    /// The node's response.
    pub added: Added,
    /// It is pinned by now, unless the options ask for no pin.
    pub root: Entry,
}

/// What differs between the APIs.
pub trait Observer: Sync {
    /// The mode and time to store for a part.
    fn attributes(&self, part: &Part) -> Attributes;
    /// The line, if any, which says that this many bytes of the file at `path` have been read.
    fn progress(&self, path: &str, read_bytes: u64) -> Option<Value>;
    /// The line, if any, for a file or link below the root.
    fn file(&self, entry: &Entry) -> Option<Value>;
    /// The line for a directory below the root.
    fn directory(&self, entry: &Entry) -> Value;
}

impl Top {
    /// The root that `first` belongs to. With `wraps`, that is a new directory for all remaining parts.
    pub fn of(first: Part, wraps: bool) -> Self {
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
        // An unnamed part below an unnamed root is taken in: a file is named by its CID, and others are refused.
        let is_below = self.part.path.is_empty() || part.path.len() > 1;
        self.part.kind == PartKind::Directory && is_below && part.path.starts_with(&self.part.path)
    }

    /// The name under which an entry is reported.
    pub fn name_of(&self, path: &str) -> String {
        let separator = if self.name.is_empty() || path.is_empty() { "" } else { "/" };
        format!("{}{separator}{path}", self.name)
    }

    /// Imports the parts that belong to this root. The first must have been peeked at, but not begun.
    pub async fn import(
        &self,
        node: &dyn Node,
        upload: &mut Upload,
        options: AddOptions,
        observer: &dyn Observer,
        out: &Lines,
    ) -> Result<Imported, Failure> {
        let import = Import { top: self, observer, out, pending_files: AtomicU64::new(0) };
        let (source, pieces, has_started) = source();
        let (events, mut received) = mpsc::channel(EVENTS_MAX);
        let options = AddOptions { entries: true, ..options };
        let mut importing = node.add(Box::new(source), options, events);
        let mut root: Option<Entry> = None;
        let reporting = async {
            let result = loop {
                let event = tokio::select! {
                    biased;
                    Some(event) = received.recv() => event,
                    result = &mut importing => break result,
                };
                import.report(event, &mut root).await;
            };
            while let Ok(event) = received.try_recv() {
                import.report(event, &mut root).await;
            }
            result
        };
        let ((), added): ((), Added) =
            try_join(import.feed(upload, pieces, has_started), reporting).await?;
        let dag_size_bytes = root.map_or(added.bytes, |root| root.dag_size_bytes);
        let root = Entry { path: String::new(), cid: added.root.clone(), dag_size_bytes };
        Ok(Imported { added, root })
    }
}

struct Import<'a> {
    top: &'a Top,
    observer: &'a dyn Observer,
    out: &'a Lines,
    /// Files and links that are not reported yet. The node's events do not say what an entry is, but these come first.
    pending_files: AtomicU64,
}

impl Import<'_> {
    async fn send(&self, line: Option<Value>) {
        if let Some(line) = line {
            self.out.send(line).await;
        }
    }

    /// Reports an entry, but keeps the root until it is pinned.
    async fn report(&self, event: AddEvent, root: &mut Option<Entry>) {
        let AddEvent::Entry { path, cid, dag_size_bytes } = event else { return };
        let entry = Entry { path, cid, dag_size_bytes };
        if entry.path.is_empty() {
            *root = Some(entry);
        } else if self.pending_files.load(Ordering::Relaxed) == 0 {
            self.out.send(self.observer.directory(&entry)).await;
        } else {
            self.pending_files.fetch_sub(1, Ordering::Relaxed);
            self.send(self.observer.file(&entry)).await;
        }
    }

    /// Passes on the parts of this import. If the importer stops reading, its own error says why.
    async fn feed(
        &self,
        upload: &mut Upload,
        pieces: mpsc::Sender<Piece>,
        has_started: oneshot::Receiver<()>,
    ) -> Result<(), Failure> {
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
            if part.path.is_empty() && part.kind != PartKind::File {
                let message = "this node cannot put an unnamed directory or link into a directory";
                let hint = "give its part a file name";
                return Err(Failure::new(Code::Usage, message).hint(hint));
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
    ) -> Result<bool, Failure> {
        let path = part.path[self.top.part.path.len()..].join(&b'/');
        let text = String::from_utf8_lossy(&path).into_owned();
        self.pending_files.fetch_add((part.kind != PartKind::Directory).into(), Ordering::Relaxed);
        let attributes = self.observer.attributes(part);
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
                self.send(self.observer.progress(&text, read_bytes)).await;
                reported_bytes = read_bytes;
            }
        }
        self.send(self.observer.progress(&text, read_bytes)).await;
        Ok(pieces.send(Piece::EndOfFile).await.is_ok())
    }
}
