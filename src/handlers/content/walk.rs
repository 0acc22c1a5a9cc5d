//! Every entry at and below a path, depth first.
//!
//! A walk goes on in one job for as long as the blocks are here, up to a batch of entries. From the first block
//! that is not, the later ones are fetched ahead.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use bytes::Bytes;
use futures_util::stream::{self, BoxStream, StreamExt};
use ipfs_kit_actors::api::{Attributes, Failure, WalkEntry, WalkKind, Walked};
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_actors::content::ipfs::FindError;
use ipfs_kit_actors::content::ipfs::read::Stored;
use ipfs_kit_actors::content::ipfs::read::{Blocks, Error, Fetcher};
use ipfs_kit_actors::ports::{Executor, WorkLane, work};
use ipfs_kit_content::cid::{self, Cid, Codec};
use ipfs_kit_content::import::EntryKind;
use ipfs_kit_content::name;
use ipfs_kit_content::read::{
    Cursor, DirectoryCursor, DirectoryEntry, Extent, FileCursor, Lookahead, ReadError, Resolved,
    Step,
};
use ipfs_kit_core::limits;

use crate::content::read_failure;

/// Entries of one batch.
const BATCH: usize = 1024;

/// Bytes of names and files after which a batch is full.
const BATCH_BYTES: usize = 1 << 20;

/// Names of a path that is too long to be shown whole.
const SHOWN_NAMES: usize = 8;

/// A walk and what it needs to go on.
pub(crate) struct Walking {
    walk: Walk,
    fetcher: Fetcher,
    executor: Arc<dyn Executor>,
    lacking: Option<Cid>,
    is_fetching: bool,
}

impl Walking {
    /// With [`Extent::EntryNodes`], the entries of raw blocks have no bytes and a size of 0.
    pub(super) fn new(
        root: Resolved,
        extent: Extent,
        here: Stored,
        blocks: Blocks,
        executor: Arc<dyn Executor>,
    ) -> Self {
        Self {
            walk: Walk::new(root, extent, here),
            fetcher: Fetcher::new(blocks),
            executor,
            lacking: None,
            is_fetching: false,
        }
    }

    /// The entries; an error is the last item.
    pub(super) fn entries(self) -> BoxStream<'static, Result<Walked, Failure>> {
        let batches = stream::unfold(Some(self), |walking: Option<Self>| async {
            let mut batch = Batch::default();
            let (walking, error) = match walking?.next(&mut batch).await {
                Ok(walking) => (walking, None),
                Err(error) => (None, Some(Err(read_failure(&error)))),
            };
            let entries = batch.entries.into_iter().map(Ok).chain(error);
            Some((stream::iter(entries), walking))
        });
        batches.flatten().boxed()
    }

    /// Fills a batch; gives nothing back at the end.
    async fn next(mut self, batch: &mut Batch) -> Result<Option<Self>, Error> {
        loop {
            let mut walk = self.walk;
            if let Some(cid) = self.lacking {
                self.is_fetching = true;
                walk.supply.last =
                    Some((cid, self.fetcher.block(&mut walk.supply.ahead, cid).await?));
            } else if self.is_fetching {
                self.fetcher.advance(&mut walk.supply.ahead);
            }
            let job = move || {
                let mut batch = Batch::default();
                let pause = walk.go_on(&mut batch);
                (walk, batch, pause)
            };
            let went = work(&*self.executor, WorkLane::Bulk, job).await;
            let (walk, went, pause) = went.map_err(|_| FindError::Stopping)?;
            *batch = went;
            self.lacking = match pause? {
                Pause::Ended => return Ok(None),
                Pause::Full => None,
                Pause::Lacks(cid) => Some(cid),
            };
            self.walk = walk;
            // What there is goes out before anybody is asked.
            if !batch.entries.is_empty() {
                return Ok(Some(self));
            }
        }
    }
}

/// What one job found.
#[derive(Default)]
struct Batch {
    entries: Vec<Walked>,
    bytes: usize,
}

impl Batch {
    fn push(&mut self, walked: Walked) {
        let (path, content) = match &walked {
            Walked::Entry(WalkEntry { path, kind, .. }) => match kind {
                WalkKind::File { bytes, .. } => (path, bytes.as_ref().map_or(0, Bytes::len)),
                WalkKind::Symlink { target } => (path, target.len()),
                WalkKind::Directory => (path, 0),
            },
            Walked::LeftOut { path, reason } => (path, reason.len()),
        };
        self.bytes += content + path.iter().map(Vec::len).sum::<usize>();
        self.entries.push(walked);
    }

    fn is_full(&self) -> bool {
        self.entries.len() >= BATCH || self.bytes >= BATCH_BYTES
    }
}

/// Why a walk pauses.
enum Pause {
    /// There is nothing more.
    Ended,
    /// The batch is full.
    Full,
    /// This block is not here.
    Lacks(Cid),
}

struct Walk {
    supply: Supply,
    root: Option<Resolved>,
    open: Vec<OpenDirectory>,
    skips_raw: bool,
}

/// The blocks that a walk can have without waiting.
struct Supply {
    here: Stored,
    ahead: Lookahead,
    /// One that `ahead` has given out already.
    last: Option<(Cid, Bytes)>,
}

impl Supply {
    fn block(&mut self, cid: Cid) -> Result<Option<Bytes>, FindError> {
        let last = self.last.take().filter(|it| it.0 == cid).map(|it| it.1);
        match last.or_else(|| self.ahead.take(cid)) {
            None => Ok(self.here.get(cid)?.inspect(|block| self.ahead.pass(cid, block))),
            block => Ok(block),
        }
    }
}

/// The root of an entry, or why the entry is left out.
type Root = Result<Cid, String>;

struct OpenDirectory {
    name: Box<[u8]>,
    cursor: DirectoryCursor,
    next: Option<DirectoryEntry>,
}

impl OpenDirectory {
    fn new(name: Box<[u8]>, root: Cid) -> Self {
        Self { name, cursor: DirectoryCursor::new(root), next: None }
    }

    /// Finds the next entry if there is one, or returns the block that is lacking for that.
    fn advance(&mut self, supply: &mut Supply) -> Result<Option<Cid>, Error> {
        while self.next.is_none() {
            match self.cursor.step()? {
                Step::Data(entry) => self.next = Some(entry),
                Step::Done => break,
                Step::Need(cids) => match supply.block(cids[0])? {
                    Some(block) => self.cursor.provide(cids[0], block)?,
                    None => return Ok(Some(cids[0])),
                },
            }
        }
        Ok(None)
    }
}

impl Walk {
    fn new(root: Resolved, extent: Extent, here: Stored) -> Self {
        let supply = Supply { here, ahead: Lookahead::new(root.cid, extent), last: None };
        Self { supply, root: Some(root), open: Vec::new(), skips_raw: extent == Extent::EntryNodes }
    }

    /// Goes on until the batch is full or a block is lacking.
    fn go_on(&mut self, batch: &mut Batch) -> Result<Pause, Error> {
        if let Some(root) = self.root.take() {
            batch.push(Walked::Entry(self.enter(Box::default(), &root, None)));
        }
        while !batch.is_full() {
            let Some(directory) = self.open.last_mut() else { return Ok(Pause::Ended) };
            match directory.advance(&mut self.supply) {
                Ok(Some(cid)) => return Ok(Pause::Lacks(cid)),
                Ok(None) => check_depth(&self.open)?,
                // What is beside the folder is none the worse for it.
                Err(Error::Content(error)) if self.open.len() > 1 => {
                    let path = self.open.iter().skip(1).map(|open| open.name.to_vec()).collect();
                    batch.push(Walked::LeftOut { path, reason: with_causes(&error) });
                }
                Err(error) => return Err(error),
            }
            let Some(directory) = self.open.last_mut() else { return Ok(Pause::Ended) };
            let looked = match directory.next.as_ref().map(root_of) {
                None => {
                    self.open.pop();
                    continue;
                }
                Some(Ok(cid)) if self.skips_raw && is_raw(&cid) => {
                    look_at(cid, &Bytes::new()).map(|resolved| (resolved, None))
                }
                Some(Ok(cid)) => {
                    let Some(block) = self.supply.block(cid)? else { return Ok(Pause::Lacks(cid)) };
                    look_at(cid, &block).map(|resolved| (resolved, Some(block)))
                }
                Some(Err(reason)) => Err(reason),
            };
            let Some(DirectoryEntry { name, .. }) = directory.next.take() else { continue };
            batch.push(match looked {
                Ok((resolved, block)) => Walked::Entry(self.enter(name, &resolved, block)),
                Err(reason) => Walked::LeftOut { path: self.path_of(&name), reason },
            });
        }
        Ok(Pause::Full)
    }

    /// Names from the root to an entry of the innermost directory; the root has none.
    fn path_of(&self, name: &[u8]) -> Vec<Vec<u8>> {
        let above = self.open.iter().skip(1).map(|open| open.name.to_vec());
        above.chain((!self.open.is_empty()).then(|| name.to_vec())).collect()
    }

    /// The entry, whose root block may be at hand. A directory is what the walk goes on with.
    fn enter(&mut self, name: Box<[u8]>, resolved: &Resolved, block: Option<Bytes>) -> WalkEntry {
        let path = self.path_of(&name);
        let kind = match resolved.kind {
            EntryKind::File => {
                let size_bytes = resolved.size_bytes;
                let bytes = block.and_then(|block| whole_file(resolved.cid, size_bytes, block));
                WalkKind::File { size_bytes, bytes }
            }
            EntryKind::Directory => {
                self.supply.last = block.map(|block| (resolved.cid, block));
                self.open.push(OpenDirectory::new(name, resolved.cid));
                WalkKind::Directory
            }
            EntryKind::Symlink => {
                let target = resolved.symlink_target.as_deref().unwrap_or_default();
                WalkKind::Symlink { target: target.to_vec() }
            }
        };
        let attributes = resolved.attributes();
        WalkEntry { path, kind, cid: ipfs_kit_core::id::Cid::from(&resolved.cid), attributes }
    }
}

fn is_raw(cid: &Cid) -> bool {
    Codec::of(cid) == Some(Codec::Raw)
}

/// What an entry is, or why nobody can say: what is wrong with its block is so for everybody and says nothing about
/// the others.
fn look_at(cid: Cid, block: &Bytes) -> Result<Resolved, String> {
    let resolved = Resolved::of_block(cid, block).map_err(|error| with_causes(&error))?;
    match &resolved.symlink_target {
        Some(target) if target.contains(&0) => Err("its target contains a NUL byte".to_owned()),
        _ => Ok(resolved),
    }
}

/// The root of an entry, unless there is nothing to look for or no place for it in any tree of files.
fn root_of(entry: &DirectoryEntry) -> Root {
    if let Some(reason) = name::impossible(&entry.name) {
        return Err(reason.to_owned());
    }
    let cid = entry.cid.as_ref().map_err(ToString::to_string)?;
    cid::verifiable(cid).map_err(|error| with_causes(&error))?;
    match Codec::of(cid) {
        Some(Codec::Raw | Codec::DagPb) => Ok(*cid),
        _ => Err(with_causes(&ReadError::Codec { cid: *cid, codec: cid.codec() })),
    }
}

/// The bytes and attributes of a file that has no other block than this.
pub(crate) fn single_block_file(root: Cid, block: Bytes) -> Option<(Bytes, Attributes)> {
    let file = Resolved::of_block(root, &block).ok().filter(|it| it.kind == EntryKind::File)?;
    Some((whole_file(root, file.size_bytes, block)?, file.attributes()))
}

/// The bytes of a file that is all in its root block.
fn whole_file(root: Cid, size_bytes: u64, block: Bytes) -> Option<Bytes> {
    if is_raw(&root) {
        return Some(block);
    }
    let mut cursor = FileCursor::with_look_ahead(root, 0..size_bytes, 1);
    if let Step::Need(wanted) = cursor.step().ok()?
        && wanted == [root]
    {
        cursor.provide(root, block).ok()?;
    }
    match cursor.step().ok()? {
        Step::Data(bytes) if bytes.len() as u64 == size_bytes => Some(bytes),
        Step::Done if size_bytes == 0 => Some(Bytes::new()),
        _ => None,
    }
}

/// What lies too deep is an error: a tree that is left out in part would look whole.
fn check_depth(open: &[OpenDirectory]) -> Result<(), Error> {
    let has_more = open.last().is_some_and(|directory| directory.next.is_some());
    if open.len() <= limits::TREE_DEPTH_MAX || !has_more {
        return Ok(());
    }
    let shown = open.iter().skip(1).take(SHOWN_NAMES - 1);
    let names: Vec<String> = shown.map(|open| name::text(&open.name)).collect();
    Err(Error::TooDeep { path: format!("{}/…", names.join("/")) })
}
