//! Listings of directories that say what each entry is and how long.
//!
//! A directory names the CIDs of its entries and claims the size of the DAG below each. Only an entry's own root
//! block tells whether it is a file, a directory or a link, and how many bytes a file has. A raw block is a file
//! whatever is in it; others are looked at, all that are here and of the rest what others have soon. What could
//! not be looked at is said to be unknown.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_actors::content::ipfs::FindError;
use ipfs_kit_actors::content::ipfs::read::here::{Advance, advance};
use ipfs_kit_actors::content::ipfs::read::{Blocks, Error, Stored};
use ipfs_kit_actors::ports::{Executor, WorkLane, work};
use ipfs_kit_content::cid::{self, Codec, verifiable};
use ipfs_kit_content::import::EntryKind;
use ipfs_kit_content::name;
use ipfs_kit_content::read::{Cursor, DirectoryCursor, DirectoryEntry, Resolved};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::ContentInfo;
use ipfs_kit_core::pin::ContentKind;
use tokio::time::Instant;

use crate::content::{kind_of, target_of};

/// Entries that are looked at together: as many as one request may ask others for.
const TOGETHER: usize = limits::BLOCKS_PER_REQUEST_MAX;

/// Bytes of blocks here that one listing reads. A small file may be all in its root block, so this is what a folder
/// of very many of them costs at most.
const HERE_BYTES_MAX: u64 = 4 << 30;

/// Bytes of blocks that one listing has others send.
const ELSEWHERE_BYTES_MAX: u64 = 32 << 20;

/// How long one listing waits for others.
const ELSEWHERE_WITHIN: Duration = Duration::from_secs(10);

/// A directory being listed, or the one thing that a path leads to.
pub(crate) struct Listing {
    /// What is told without a look.
    single: Option<ContentInfo>,
    cursor: Option<DirectoryCursor>,
    /// Blocks of the directory that are not here and that the next entries need.
    lacking: Vec<cid::Cid>,
    /// Ends the listing once what came before it is told.
    broken: Option<Error>,
    look: Look,
}

/// Looks at root blocks, and what it may still cost.
struct Look {
    blocks: Blocks,
    here: Stored,
    executor: Arc<dyn Executor>,
    /// Whether it looks at nothing at all.
    names_only: bool,
    here_bytes: u64,
    elsewhere_bytes: u64,
    elsewhere: Duration,
}

/// An entry whose root block was not seen yet.
struct Unseen {
    at: usize,
    cid: cid::Cid,
}

impl Listing {
    /// Lists what was resolved.
    pub(super) fn new(
        resolved: &Resolved,
        blocks: Blocks,
        here: Stored,
        executor: Arc<dyn Executor>,
    ) -> Self {
        let is_directory = resolved.kind == EntryKind::Directory;
        Self {
            single: (!is_directory).then(|| info("", resolved)),
            cursor: is_directory.then(|| DirectoryCursor::new(resolved.cid)),
            lacking: Vec::new(),
            broken: None,
            look: Look {
                blocks,
                here,
                executor,
                names_only: false,
                here_bytes: HERE_BYTES_MAX,
                elsewhere_bytes: ELSEWHERE_BYTES_MAX,
                elsewhere: ELSEWHERE_WITHIN,
            },
        }
    }

    /// Looks at none of the entries.
    pub(super) fn names_only(mut self) -> Self {
        self.look.names_only = true;
        self
    }

    /// Passes over so many entries without a look at them; says how many there were.
    pub(super) async fn pass_over(&mut self, count: usize) -> Result<usize, Error> {
        let mut passed = usize::from(count > 0 && self.single.take().is_some());
        while passed < count {
            match self.entries(count - passed).await?.len() {
                0 => break,
                more => passed += more,
            }
        }
        Ok(passed)
    }

    /// The next entries, at most `max`; none at the end.
    pub(super) async fn next(&mut self, max: usize) -> Result<Vec<ContentInfo>, Error> {
        if let Some(single) = self.single.take() {
            return Ok(vec![single]);
        }
        let entries = self.entries(max).await?;
        Ok(self.look.at(entries).await)
    }

    /// The next entries as far as the directory's blocks are here, or else those after them; none at the end.
    async fn entries(&mut self, max: usize) -> Result<Vec<DirectoryEntry>, Error> {
        loop {
            let Some(mut cursor) = self.cursor.take() else { return Ok(Vec::new()) };
            if let Some(error) = self.broken.take() {
                return Err(error);
            }
            if !self.lacking.is_empty() {
                let lacking = std::mem::take(&mut self.lacking);
                for (cid, block) in self.look.blocks.find(lacking).await? {
                    cursor.provide(cid, block).map_err(Error::Content)?;
                }
            }
            let here = self.look.here.clone();
            let job = move || {
                let mut entries = Vec::new();
                let lacking = gather(&mut cursor, &here, max.min(TOGETHER), &mut entries);
                (cursor, entries, lacking)
            };
            let gathered = work(&*self.look.executor, WorkLane::Bulk, job).await;
            let (cursor, entries, lacking) = gathered.map_err(|_| FindError::Stopping)?;
            self.cursor = Some(cursor);
            match lacking {
                Ok(lacking) => self.lacking = lacking,
                Err(error) => self.broken = Some(error),
            }
            if !entries.is_empty() || (self.lacking.is_empty() && self.broken.is_none()) {
                return Ok(entries);
            }
        }
    }
}

/// Takes entries until there are `max`; gives the blocks that are lacking for more.
fn gather(
    cursor: &mut DirectoryCursor,
    here: &Stored,
    max: usize,
    entries: &mut Vec<DirectoryEntry>,
) -> Result<Vec<cid::Cid>, Error> {
    while entries.len() < max {
        match advance(cursor, |cid| here.get(cid))? {
            Advance::Item(entry) => entries.push(entry),
            Advance::Done => break,
            Advance::Lacks(cids) => return Ok(cids),
        }
    }
    Ok(Vec::new())
}

impl Look {
    async fn at(&mut self, entries: Vec<DirectoryEntry>) -> Vec<ContentInfo> {
        if self.names_only {
            return entries.into_iter().map(|entry| self.claimed(entry)).collect();
        }
        let mut unseen = Vec::new();
        for (at, entry) in entries.iter().enumerate() {
            match entry.cid {
                Ok(cid) if Codec::of(&cid) == Some(Codec::DagPb) && verifiable(&cid).is_ok() => {
                    unseen.push(Unseen { at, cid });
                }
                _ => {}
            }
        }
        let mut infos: Vec<_> = entries.into_iter().map(|entry| self.claimed(entry)).collect();
        let unseen = self.look_here(unseen, &mut infos).await;
        self.look_elsewhere(unseen, &mut infos).await;
        infos
    }

    /// What is known of an entry without a look.
    fn claimed(&self, entry: DirectoryEntry) -> ContentInfo {
        let is_raw = entry.kind == Some(EntryKind::File);
        let is_counted = is_raw && !self.names_only;
        let raw = entry.cid.as_ref().ok().copied().filter(|_| is_counted);
        let dag_size_bytes = raw.and_then(|cid| self.here.size(cid)).or(entry.tsize);
        let name = name::text(&entry.name);
        let has_escapes = name.as_bytes() != &*entry.name;
        let problem = match &entry.cid {
            Ok(cid) => verifiable(cid).err().map(|error| with_causes(&error)),
            Err(error) => Some(error.to_string()),
        };
        ContentInfo {
            name,
            name_hex: has_escapes.then(|| hex::encode(&entry.name)),
            cid: entry.cid.as_ref().ok().map(Cid::from),
            problem,
            kind: entry.kind.map_or(ContentKind::Unknown, kind_of),
            // A raw block is all of its DAG and all of the file.
            size_bytes: dag_size_bytes.filter(|_| is_counted),
            dag_size_bytes,
            mode: None,
            mtime_s: None,
            mtime_ns: None,
            target: None,
        }
    }

    /// Looks at what is stored here; gives back the rest.
    async fn look_here(&mut self, unseen: Vec<Unseen>, infos: &mut [ContentInfo]) -> Vec<Unseen> {
        if unseen.is_empty() {
            return unseen;
        }
        let (blocks, mut left_bytes) = (self.here.clone(), self.here_bytes);
        let job = move || {
            let (mut seen, mut rest) = (Vec::new(), Vec::new());
            for entry in unseen {
                let len_bytes = blocks.size(entry.cid).unwrap_or(0);
                if len_bytes > left_bytes {
                    continue;
                }
                match blocks.get(entry.cid) {
                    Ok(Some(block)) => {
                        left_bytes -= len_bytes;
                        seen.push((entry.at, Resolved::of_block(entry.cid, &block)));
                    }
                    Ok(None) => rest.push(entry),
                    Err(error) => {
                        tracing::error!(%error, "an entry's block can't be read here");
                        rest.push(entry);
                    }
                }
            }
            (seen, rest, left_bytes)
        };
        // A node that is stopping looks at nothing more.
        let looked = work(&*self.executor, WorkLane::Bulk, job).await;
        let Ok((seen, rest, left_bytes)) = looked else { return Vec::new() };
        self.here_bytes = left_bytes;
        for (at, resolved) in seen {
            describe(&mut infos[at], resolved);
        }
        rest
    }

    /// Asks others for what is not here, the smallest DAGs first: a root block is no larger than its DAG.
    async fn look_elsewhere(&mut self, mut unseen: Vec<Unseen>, infos: &mut [ContentInfo]) {
        unseen.sort_by_key(|entry| infos[entry.at].dag_size_bytes);
        while let Some(first) = unseen.first().map(|entry| entry.cid) {
            let mut bytes = 0;
            let fits = |entry: &&Unseen| {
                bytes += root_bytes(infos[entry.at].dag_size_bytes);
                bytes <= self.elsewhere_bytes
            };
            let mut asked_for = BTreeSet::new();
            let cids = unseen.iter().take_while(fits).map(|entry| entry.cid);
            let cids: Vec<_> = cids.filter(|cid| asked_for.insert(*cid)).collect();
            if cids.is_empty() || self.elsewhere.is_zero() {
                return;
            }
            let asked = Instant::now();
            let found = self.blocks.find_some(cids, self.elsewhere).await;
            self.elsewhere = self.elsewhere.saturating_sub(asked.elapsed());
            let found = match found {
                Ok(found) if !found.is_empty() => found,
                Ok(_) => return,
                Err(error) => {
                    tracing::debug!(%error, "entries of a directory stay unknown");
                    return;
                }
            };
            for (cid, block) in &found {
                self.elsewhere_bytes = self.elsewhere_bytes.saturating_sub(block.len() as u64);
                for entry in unseen.iter().filter(|entry| entry.cid == *cid) {
                    describe(&mut infos[entry.at], Resolved::of_block(*cid, block));
                }
            }
            // What was asked for first has come, or nobody has it.
            let is_open = |cid| cid != first && !found.iter().any(|(found, _)| *found == cid);
            unseen.retain(|entry| is_open(entry.cid));
        }
    }
}

/// What a root block takes at most, going by the size of its DAG: where that is more than a block, the root has
/// links and not content.
fn root_bytes(dag_size_bytes: Option<u64>) -> u64 {
    const OF_LINKS: u64 = 64 << 10;
    match dag_size_bytes {
        Some(bytes) if bytes <= limits::BLOCK_BYTES_MAX as u64 => bytes,
        _ => OF_LINKS,
    }
}

/// Says of an entry what its root block says. One that breaks the rules stays unknown, as nobody can read it.
fn describe(entry: &mut ContentInfo, seen: Result<Resolved, ipfs_kit_content::read::ReadError>) {
    match seen {
        Ok(resolved) => {
            let (name, name_hex) = (std::mem::take(&mut entry.name), entry.name_hex.take());
            *entry = ContentInfo { name, name_hex, ..info("", &resolved) };
        }
        Err(error) => entry.problem = Some(error.to_string()),
    }
}

/// What is known of something whose root block was read.
pub(crate) fn info(name: &str, resolved: &Resolved) -> ContentInfo {
    let attributes = resolved.attributes();
    ContentInfo {
        name: name.into(),
        name_hex: None,
        cid: Some(Cid::from(&resolved.cid)),
        problem: None,
        kind: kind_of(resolved.kind),
        size_bytes: (resolved.kind != EntryKind::Directory).then_some(resolved.size_bytes),
        dag_size_bytes: Some(resolved.dag_size_bytes),
        mode: attributes.mode.map(|mode| format!("{mode:04o}")),
        mtime_s: attributes.mtime.map(|mtime| mtime.seconds),
        mtime_ns: attributes.mtime.and_then(|mtime| mtime.nanoseconds),
        target: target_of(resolved),
    }
}
