//! Every entry at and below a path, depth first.
//!
//! A walk goes on in one job for as long as the blocks are here, up to a batch of entries. What is not here it asks
//! for together with what comes soon after it.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use futures_util::stream::{self, BoxStream, StreamExt};
use ipfs_kit_actors::api::{Attributes, Failure, WalkEntry, WalkKind, Walked};
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_actors::content::ipfs::read::here::{Advance, advance};
use ipfs_kit_actors::content::ipfs::read::{Blocks, Error};
use ipfs_kit_actors::content::ipfs::{FindError, stored};
use ipfs_kit_actors::ports::{Executor, WorkLane, work};
use ipfs_kit_content::cid::{self, Cid, Codec};
use ipfs_kit_content::import::EntryKind;
use ipfs_kit_content::name;
use ipfs_kit_content::read::{
    Cursor, DirectoryCursor, DirectoryEntry, FileCursor, ReadError, Resolved, Step,
};
use ipfs_kit_core::limits;
use ipfs_kit_store::blocks::BlockStore;

use crate::content::read_failure;

/// Entries whose root blocks a walk asks for at once.
const AHEAD: usize = 128;

/// Bytes that it asks for at once, as the directory states them: what one answer holds.
const AHEAD_BYTES: u64 = limits::BLOCKS_ANSWER_BYTES_MAX as u64;

/// Bytes that it keeps of what others sent, over all open directories.
const KEPT_BYTES_MAX: usize = 4 * limits::BLOCKS_ANSWER_BYTES_MAX;

/// Entries of one batch.
const BATCH: usize = 1024;

/// Bytes of names and files after which a batch is full.
const BATCH_BYTES: usize = 1 << 20;

/// Names of a path that is too long to be shown whole.
const SHOWN_NAMES: usize = 8;

/// A walk and what it needs to go on.
pub(crate) struct Walking {
    walk: Walk,
    blocks: Blocks,
    executor: Arc<dyn Executor>,
    /// Blocks that are not here, the needed one first.
    lacking: Vec<Cid>,
}

impl Walking {
    pub(super) fn new(
        root: Resolved,
        here: BlockStore,
        blocks: Blocks,
        executor: Arc<dyn Executor>,
    ) -> Self {
        let walk = Walk { here, root: Some(root), open: Vec::new(), skips_raw: false };
        Self { walk, blocks, executor, lacking: Vec::new() }
    }

    /// Does not read raw blocks, which can only be files. Their entries have no bytes and a size of 0.
    pub(super) fn skipping_raw_blocks(mut self) -> Self {
        self.walk.skips_raw = true;
        self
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
            if let Some(needed) = self.lacking.first().copied() {
                let came = self.blocks.find(std::mem::take(&mut self.lacking)).await?;
                self.walk.take_in(needed, came);
            }
            let Self { mut walk, blocks, executor, .. } = self;
            let job = move || {
                let mut batch = Batch::default();
                let pause = walk.go_on(&mut batch);
                (walk, batch, pause)
            };
            let went = work(&*executor, WorkLane::Bulk, job).await;
            let (walk, went, pause) = went.map_err(|_| FindError::Stopping)?;
            *batch = went;
            let lacking = match pause? {
                Pause::Ended => return Ok(None),
                Pause::Full => Vec::new(),
                Pause::Lacks(cids) => cids,
            };
            self = Self { walk, blocks, executor, lacking };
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
    /// These blocks are not here, and nothing goes on without the first.
    Lacks(Vec<Cid>),
}

struct Walk {
    here: BlockStore,
    root: Option<Resolved>,
    open: Vec<OpenDirectory>,
    skips_raw: bool,
}

/// The root of an entry, or why the entry is left out.
type Root = Result<Cid, String>;

struct OpenDirectory {
    name: Box<[u8]>,
    cursor: DirectoryCursor,
    ahead: VecDeque<(Box<[u8]>, Root)>,
    /// Bytes of those ahead, as the directory states them.
    ahead_bytes: u64,
    /// Whether more of them are to be looked for before the next one is taken.
    looks_ahead: bool,
    /// What others sent for it.
    came: BTreeMap<Cid, Bytes>,
    ended: bool,
    /// Why nobody can say what else is in it.
    broken: Option<String>,
}

impl OpenDirectory {
    fn new(name: Box<[u8]>, root: Cid) -> Self {
        Self {
            name,
            cursor: DirectoryCursor::new(root),
            ahead: VecDeque::new(),
            ahead_bytes: 0,
            looks_ahead: true,
            came: BTreeMap::new(),
            ended: false,
            broken: None,
        }
    }

    fn came_bytes(&self) -> usize {
        self.came.values().map(Bytes::len).sum()
    }

    /// Sees to it that the next entries are known; gives the blocks that are lacking for it.
    fn look_ahead(&mut self, here: &BlockStore, is_root: bool) -> Result<Vec<Cid>, Error> {
        if self.ahead.is_empty() && !self.ended && !self.looks_ahead {
            (self.looks_ahead, self.ahead_bytes) = (true, 0);
            self.came.clear();
        }
        while self.looks_ahead {
            let came = &mut self.came;
            let at_hand =
                |cid| came.remove(&cid).map_or_else(|| stored(here, cid), |b| Ok(Some(b)));
            match advance(&mut self.cursor, at_hand) {
                Ok(Advance::Item(entry)) => {
                    self.ahead_bytes +=
                        entry.tsize.unwrap_or(0).min(limits::BLOCK_BYTES_MAX as u64);
                    let root = root_of(&entry);
                    self.ahead.push_back((entry.name, root));
                    self.looks_ahead = self.ahead.len() < AHEAD && self.ahead_bytes < AHEAD_BYTES;
                }
                Ok(Advance::Lacks(cids)) => return Ok(cids),
                Ok(Advance::Done) => (self.ended, self.looks_ahead) = (true, false),
                // What is beside the folder is none the worse for it.
                Err(Error::Content(error)) if !is_root => {
                    self.broken = Some(with_causes(&error));
                    (self.ended, self.looks_ahead) = (true, false);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(Vec::new())
    }

    /// Those of the root blocks ahead that are not here, each once.
    fn lacking(&self, here: &BlockStore, skips_raw: bool) -> Vec<Cid> {
        let mut lacking = Vec::new();
        let roots = self.ahead.iter().filter_map(|(_, root)| root.as_ref().ok());
        for cid in roots.filter(|cid| !(skips_raw && is_raw(cid))) {
            if !self.came.contains_key(cid) && !here.has(*cid) && !lacking.contains(cid) {
                lacking.push(*cid);
            }
        }
        lacking
    }
}

impl Walk {
    /// Goes on until the batch is full or a block is lacking.
    fn go_on(&mut self, batch: &mut Batch) -> Result<Pause, Error> {
        if let Some(root) = self.root.take() {
            batch.push(Walked::Entry(self.enter(Box::default(), &root, None)));
        }
        while !batch.is_full() {
            let is_root = self.open.len() == 1;
            let Some(directory) = self.open.last_mut() else { return Ok(Pause::Ended) };
            let lacking = directory.look_ahead(&self.here, is_root)?;
            if !lacking.is_empty() {
                return Ok(Pause::Lacks(lacking));
            }
            check_depth(&self.open)?;
            let Some(directory) = self.open.last_mut() else { return Ok(Pause::Ended) };
            let Some((_, root)) = directory.ahead.front() else {
                match directory.broken.take() {
                    Some(reason) => {
                        let path = self.open.iter().skip(1).map(|open| open.name.to_vec());
                        batch.push(Walked::LeftOut { path: path.collect(), reason });
                    }
                    None => drop(self.open.pop()),
                }
                continue;
            };
            let looked = match root {
                Ok(cid) if self.skips_raw && is_raw(cid) => {
                    look_at(*cid, &Bytes::new()).map(|resolved| (resolved, None))
                }
                Ok(cid) => {
                    // It stays there for the next entry with the same content.
                    let came = directory.came.get(cid).cloned();
                    let Some(block) =
                        came.map_or_else(|| stored(&self.here, *cid), |b| Ok(Some(b)))?
                    else {
                        return Ok(Pause::Lacks(directory.lacking(&self.here, self.skips_raw)));
                    };
                    look_at(*cid, &block).map(|resolved| (resolved, Some(block)))
                }
                Err(reason) => Err(reason.clone()),
            };
            let Some((name, _)) = directory.ahead.pop_front() else { continue };
            batch.push(match looked {
                Ok((resolved, block)) => Walked::Entry(self.enter(name, &resolved, block)),
                Err(reason) => Walked::LeftOut { path: self.path_of(&name), reason },
            });
        }
        Ok(Pause::Full)
    }

    /// Takes what others sent, the needed block in any case. What there is no room for is asked for again.
    fn take_in(&mut self, needed: Cid, came: Vec<(Cid, Bytes)>) {
        let mut kept_bytes: usize = self.open.iter().map(OpenDirectory::came_bytes).sum();
        let Some((innermost, outer)) = self.open.split_last_mut() else { return };
        let came_bytes: usize = came.iter().map(|(_, block)| block.len()).sum();
        for directory in outer {
            if kept_bytes + came_bytes <= KEPT_BYTES_MAX {
                break;
            }
            kept_bytes -= directory.came_bytes();
            directory.came.clear();
        }
        for (cid, block) in came {
            if cid == needed || kept_bytes + block.len() <= KEPT_BYTES_MAX {
                kept_bytes += block.len();
                innermost.came.insert(cid, block);
            }
        }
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
    let has_more = open.last().is_some_and(|directory| !directory.ahead.is_empty());
    if open.len() <= limits::TREE_DEPTH_MAX || !has_more {
        return Ok(());
    }
    let shown = open.iter().skip(1).take(SHOWN_NAMES - 1);
    let names: Vec<String> = shown.map(|open| name::text(&open.name)).collect();
    Err(Error::TooDeep { path: format!("{}/…", names.join("/")) })
}
