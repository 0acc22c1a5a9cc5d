//! Flushing a shard: its tail is described, merged with the small segments, and written as one segment.

use std::collections::BTreeMap;

use arrow_array::cast::AsArray;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::index::facts::Question;
use ipfs_kit_core::limits;
use ipfs_kit_core::state::{Listed, Tail};

use crate::error::Error;
use crate::record::{Described, Root, place};
use crate::resident::Resident;
use crate::scan::Selection;
use crate::segment::Segment;
use crate::shard::Shard;

/// What the record of an entry takes in memory, about. The end of its path is in two more columns.
fn entry_bytes(path: &str) -> usize {
    400 + 3 * path.len()
}

/// A flush under way. Nothing of it counts until the shard's head is swapped, so it can be dropped at any point.
#[derive(Debug)]
pub struct Flush {
    stored: Shard,
    tail: Tail,
    /// Roots of the segments that have not changed, and are written again if they get a description.
    pending: Vec<Listed>,
    described: BTreeMap<Cid, Described>,
    /// Bytes that further entries may take.
    room_bytes: usize,
}

impl Flush {
    /// Begins with a shard's segments, their tail and, read no earlier than that, their [`Shard::pending`] roots.
    pub fn new(stored: Shard, tail: Tail, mut pending: Vec<Listed>) -> Self {
        pending.retain(|root| !tail.is_whole && root.stamp.version <= stored.version);
        Self { stored, tail, pending, described: BTreeMap::new(), room_bytes: 0 }
    }

    /// What each holder could be asked; the same root stands with all who have it.
    ///
    /// # Errors
    /// A segment is damaged.
    pub fn questions(&mut self) -> Result<BTreeMap<NodeId, Vec<Question>>, Error> {
        let mut questions: BTreeMap<NodeId, Vec<Question>> = BTreeMap::new();
        let has_segments = self.stored.segments().next().is_some();
        for Root { pin, question, .. } in self.tail.roots.iter().chain(&self.pending).map(Root::of)
        {
            if has_segments
                && self
                    .stored
                    .described(&question.root.to_string(), &question)?
                    .is_some_and(|it| it.at_ms.is_some())
            {
                continue;
            }
            for holder in pin.pinned_on() {
                questions.entry(holder).or_default().push(question.clone());
            }
        }
        if questions.values().flatten().any(|question| question.depth > 0) {
            self.room_bytes =
                limits::INDEX_ENTRIES_BYTES_MAX.saturating_sub(self.stored_entry_bytes()?);
        }
        Ok(questions)
    }

    fn stored_entry_bytes(&self) -> Result<usize, Error> {
        let of_group = |(group, rows): Selection<'_>| {
            let paths = group.column(place("path"))?;
            let paths = rows.set_indices().map(|row| paths.as_string::<i32>().value(row));
            Ok(paths.filter(|path| !path.is_empty()).map(entry_bytes).sum::<usize>())
        };
        self.stored.records().map(of_group).sum()
    }

    /// Whether a question is still worth asking.
    pub fn wants(&self, question: &Question) -> bool {
        !self.described.contains_key(&question.root)
    }

    /// Takes an answer, unless it is out of bounds.
    pub fn learn(&mut self, question: Question, mut described: Described) {
        let description = &mut described.description;
        if !description.is_valid() || question.depth == 0 && !description.entries.is_empty() {
            return;
        }
        let bytes = description.entries.iter().map(|entry| entry_bytes(&entry.path)).sum();
        match self.room_bytes.checked_sub(bytes) {
            Some(left) => self.room_bytes = left,
            None => (description.entries, description.is_truncated) = (Vec::new(), true),
        }
        self.described.insert(question.root, described);
    }

    /// Whether the segments have all that it would write.
    pub fn is_empty(&self) -> bool {
        self.tail.is_empty() && self.described.is_empty()
    }

    /// The shard as it will be stored; with `compact`, in a single segment.
    ///
    /// # Errors
    /// A segment is damaged.
    pub fn finish(self, compact: bool, resident: &Resident) -> Result<Shard, Error> {
        let Self { stored, mut tail, pending, mut described, .. } = self;
        tail.roots.extend(pending.into_iter().filter(|it| described.contains_key(&it.pin.cid())));
        let shard =
            stored.with(&tail, |key, root| match described.remove(&root.question.root) {
                None => stored.described(key, &root.question),
                new => Ok(new),
            })?;
        drop(tail.roots);
        let from = if compact { 0 } else { shard.merge_from() };
        let new = Segment::write(format!("{}.parquet", tail.version), shard.merge(from), resident)?;
        let kept = Vec::from_iter(shard.segments().take(from).cloned());
        // Opening decodes columns, so the tail's are freed first.
        drop(shard);
        Shard::open(kept.into_iter().chain([new]), tail.version)
    }
}
