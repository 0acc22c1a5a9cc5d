//! What a holder finds in content: types, sizes, rows of tables and entries of folders, with bounded effort.

use std::cell::Cell;
use std::collections::VecDeque;

use bytes::Bytes;
use ipfs_kit_content::cid::{Cid, Codec, identity_data};
use ipfs_kit_content::import::EntryKind;
use ipfs_kit_content::links::links;
use ipfs_kit_content::name;
use ipfs_kit_content::read::{self, BlockSource, Resolved, SourceError};
use ipfs_kit_content::walk::{DagWalk, LeafMemory};
use ipfs_kit_core::index::facts::{Description, Entry, Facts, Question, TextTable};
use ipfs_kit_core::limits;
use ipfs_kit_core::pin::ContentKind;

mod footer;
mod types;

pub(crate) use types::mime_type;

/// Bytes that are read of one root to list it, and again to count its blocks, to find types and to count rows.
const PASS_BYTES_MAX: u64 = 256 << 20;
/// What a block counts as at least: many tiny ones take time too.
const BLOCK_COST_BYTES: u64 = 1 << 10;
/// What asking for a block's size counts as.
const SIZE_COST_BYTES: u64 = 128;
/// Largest text whose rows are counted.
const TABLE_BYTES_MAX: u64 = 64 << 20;
/// What an entry takes in an answer beside its path and its CID, generously.
const ENTRY_BYTES: usize = 160;
/// Bytes of entries in one answer.
const ANSWER_BYTES_MAX: usize = limits::RESPONSE_BYTES_MAX * 7 / 8;

/// The blocks of the node that describes.
pub trait Blocks {
    /// A verified block; `None` if it is missing or can't be read.
    fn get(&self, cid: &Cid) -> Option<Bytes>;
    /// Its length, without reading it.
    fn size(&self, cid: &Cid) -> Option<u64>;
    /// Whether the time is up. Bytes alone don't bound it: disks differ, and a block may be decoded again and again.
    fn is_late(&self) -> bool {
        false
    }

    /// Whether missing blocks only mean fewer facts, because no other holder has more.
    fn is_partial(&self) -> bool {
        false
    }
}

/// Answers the first questions, at least one; `None` where blocks are missing.
pub fn answer(blocks: &dyn Blocks, questions: &[Question]) -> Vec<Option<Description>> {
    let reader =
        Reader { blocks, spent: Cell::new(0), until: Cell::new(0), lacks: Cell::new(false) };
    let (mut answers, mut answer_bytes) = (Vec::new(), 0);
    for question in questions.iter().take(limits::INDEX_QUESTIONS_MAX) {
        let description = reader.describe(question);
        answer_bytes += description.entries.iter().map(weight).sum::<usize>();
        // Only a root that has had all the time makes do with fewer facts.
        if answer_bytes > ANSWER_BYTES_MAX || blocks.is_late() && !answers.is_empty() {
            break;
        }
        answers.push((!reader.lacks.take() || blocks.is_partial()).then_some(description));
        if reader.spent.get() > PASS_BYTES_MAX {
            break;
        }
    }
    answers
}

fn weight(entry: &Entry) -> usize {
    ENTRY_BYTES + entry.path.len() + entry.cid.as_bytes().len()
}

/// Reads within a budget. Content that is malformed or beyond the budget has fewer facts.
struct Reader<'a> {
    blocks: &'a dyn Blocks,
    spent: Cell<u64>,
    until: Cell<u64>,
    /// A block was missing, so another holder might find more.
    lacks: Cell<bool>,
}

impl BlockSource for Reader<'_> {
    fn get(&self, cid: &Cid) -> Result<Option<Bytes>, SourceError> {
        Ok(self.block(cid))
    }
}

impl Reader<'_> {
    fn describe(&self, question: &Question) -> Description {
        let root = question.root.to_cid();
        self.begin_pass();
        let mut description = Description { facts: self.look(root), ..Description::default() };
        if question.depth > 0 && description.facts.kind == ContentKind::Directory {
            let entries = &mut description.entries;
            let is_whole = self.list(root, question.depth, entries) == Some(true);
            let listed = entries.len();
            entries.sort_by(|one, next| one.path.cmp(&next.path));
            entries.dedup_by(|one, next| one.path == next.path);
            description.is_truncated = !is_whole || entries.len() < listed;
        }
        let below = description.entries.iter_mut();
        let below = below.map(|it| (it.cid.to_cid(), TextTable::of(&it.path), &mut it.facts));
        let mut all: Vec<_> =
            [(root, question.table, &mut description.facts)].into_iter().chain(below).collect();
        self.begin_pass();
        for (cid, _, facts) in &mut all {
            let (blocks, size_bytes) = self.weigh(*cid).unzip();
            (facts.blocks, facts.size_bytes) = (blocks, facts.size_bytes.or(size_bytes));
        }
        all.retain(|(.., facts)| facts.kind == ContentKind::File);
        self.begin_pass();
        for (cid, _, facts) in &mut all {
            let head = self.bytes(*cid, 0..types::HEAD_BYTES);
            facts.sniffed_type = head.map(|head| types::sniff(&head).to_owned());
        }
        self.begin_pass();
        for (cid, table, facts) in all {
            facts.rows = self.rows(cid, table, facts);
        }
        description
    }

    /// What its root block says.
    fn look(&self, cid: Cid) -> Facts {
        if Codec::of(&cid) == Some(Codec::Raw) {
            let size_bytes = self.size(&cid);
            return Facts {
                kind: ContentKind::File,
                size_bytes,
                links: Some(0),
                ..Facts::default()
            };
        }
        let Some(block) = self.block(&cid) else { return Facts::default() };
        let (kind, size_bytes) =
            match Resolved::of_block(cid, &block).map(|it| (it.kind, it.size_bytes)) {
                Ok((EntryKind::File, size_bytes)) => (ContentKind::File, Some(size_bytes)),
                Ok((EntryKind::Symlink, size_bytes)) => (ContentKind::Symlink, Some(size_bytes)),
                Ok((EntryKind::Directory, _)) => (ContentKind::Directory, None),
                Err(_) => (ContentKind::Unknown, None),
            };
        let links = links(&cid, &block).ok().map(|links| links.len() as u64);
        Facts { kind, size_bytes, links, ..Facts::default() }
    }

    /// Lists level by level, and says whether that was all; `None` if it had to stop.
    fn list(&self, root: Cid, depth: u8, entries: &mut Vec<Entry>) -> Option<bool> {
        let mut folders = VecDeque::from([(root, String::new(), depth)]);
        let (mut path_bytes, mut answer_bytes, mut is_whole) = (0, 0, true);
        while let Some((folder, prefix, depth)) = folders.pop_front() {
            for listed in read::directory(self, folder) {
                let listed = listed.ok()?;
                self.spend(SIZE_COST_BYTES)?;
                let path = format!("{prefix}{}", name::text(&listed.name));
                let fits =
                    (prefix.len() + 1..=limits::INDEX_PATH_LEN_BYTES_MAX).contains(&path.len());
                let Some(cid) = listed.cid.ok().filter(|_| fits) else {
                    is_whole = false;
                    continue;
                };
                let entry = Entry { path, cid: cid.into(), facts: self.look(cid) };
                path_bytes += entry.path.len();
                answer_bytes += weight(&entry);
                if entries.len() == limits::INDEX_ENTRIES_MAX
                    || path_bytes > limits::INDEX_PATHS_BYTES_MAX
                    || answer_bytes > ANSWER_BYTES_MAX
                {
                    return None;
                }
                if depth > 1 && entry.facts.kind == ContentKind::Directory {
                    folders.push_back((cid, format!("{}/", entry.path), depth - 1));
                }
                entries.push(entry);
            }
        }
        self.spend(0).map(|()| is_whole)
    }

    /// How many blocks a DAG has, and their bytes.
    fn weigh(&self, root: Cid) -> Option<(u64, u64)> {
        let mut walk = DagWalk::new([root], LeafMemory::All).ok()?;
        let (mut blocks, mut size_bytes) = (0, 0);
        while let Some(cid) = walk.next(1).pop() {
            let is_raw = Codec::of(&cid) == Some(Codec::Raw);
            let block = if is_raw { None } else { Some(self.block(&cid)?) };
            if !walk.is_repeat(&cid) {
                size_bytes += self.size(&cid)?;
                blocks += 1;
            }
            walk.visited(&cid, block.as_deref()).ok()?;
        }
        Some((blocks, size_bytes))
    }

    fn rows(&self, file: Cid, table: Option<TextTable>, facts: &Facts) -> Option<u64> {
        let size_bytes = facts.size_bytes?;
        if facts.sniffed_type.as_deref() == Some(types::PARQUET) {
            let last = |len_bytes| self.bytes(file, size_bytes.checked_sub(len_bytes)?..size_bytes);
            return types::parquet_rows(last);
        }
        let table = table.filter(|_| size_bytes <= TABLE_BYTES_MAX)?;
        types::text_rows(table, &self.bytes(file, 0..size_bytes)?)
    }

    fn bytes(&self, file: Cid, range: std::ops::Range<u64>) -> Option<Vec<u8>> {
        let mut bytes = Vec::new();
        for piece in read::file(self, file, range) {
            // Inline blocks are never asked for.
            self.spend(SIZE_COST_BYTES)?;
            bytes.extend_from_slice(&piece.ok()?);
        }
        Some(bytes)
    }

    fn block(&self, cid: &Cid) -> Option<Bytes> {
        self.spend(self.size(cid)?.max(BLOCK_COST_BYTES))?;
        self.needed(identity_data(cid).or_else(|| self.blocks.get(cid)))
    }

    fn size(&self, cid: &Cid) -> Option<u64> {
        self.spend(SIZE_COST_BYTES)?;
        self.needed(
            identity_data(cid).map(|data| data.len() as u64).or_else(|| self.blocks.size(cid)),
        )
    }

    fn needed<T>(&self, found: Option<T>) -> Option<T> {
        self.lacks.update(|lacks| lacks || found.is_none());
        found
    }

    fn begin_pass(&self) {
        self.until.set(self.spent.get() + PASS_BYTES_MAX);
    }

    fn spend(&self, bytes: u64) -> Option<()> {
        self.spent.update(|spent| spent + bytes);
        (self.spent.get() <= self.until.get() && !self.blocks.is_late()).then_some(())
    }
}
