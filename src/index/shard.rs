//! A shard at one moment: its layers, and which of their rows still count.

use std::sync::{Arc, LazyLock};

use arrow_array::cast::AsArray;
use arrow_array::{ArrayRef, RecordBatch};
use arrow_buffer::{BooleanBuffer, BooleanBufferBuilder};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::index::facts::Question;
use ipfs_kit_core::index::{Head, ShardId};
use ipfs_kit_core::ops::ShardInfo;
use ipfs_kit_core::state::Tail;

use crate::error::{Error, damaged};
use crate::filter::{self, Filter};
use crate::group::{Group, rows_of};
use crate::record::{self, Described, RECALLED, ROOT, Root, SCHEMA};
use crate::scan::{Selection, merged};
use crate::segment::Segment;
use crate::tail;

static DELETED: LazyLock<Filter> = LazyLock::new(|| known("deleted == true"));
static UNDESCRIBED: LazyLock<Filter> = LazyLock::new(|| known("indexed_at is-null"));
static COPIED: LazyLock<Filter> = LazyLock::new(|| known("replication > 0"));

fn known(text: &str) -> Filter {
    filter::parse(text, SCHEMA.fields()).expect("it names columns of the schema")
}

/// A group, and what newer layers have left of it.
#[derive(Clone, Debug)]
struct Part {
    group: Arc<Group>,
    /// Rows that no newer layer hides.
    current: BooleanBuffer,
    /// Those of them that are no tombstones.
    records: BooleanBuffer,
    /// Those of them that lack a description.
    undescribed: BooleanBuffer,
}

impl Part {
    fn of(group: &Arc<Group>) -> Result<Self, Error> {
        let current = BooleanBuffer::new_set(group.rows());
        let records = !&DELETED.passing(group, current.clone())?;
        let undescribed = UNDESCRIBED.passing(group, records.clone())?;
        Ok(Self { group: Arc::clone(group), current, records, undescribed })
    }

    fn hide(&mut self, sorted_roots: &[&str]) -> Result<(), Error> {
        let (first, last) = self.group.roots();
        let hidden = &sorted_roots[sorted_roots.partition_point(|root| *root < first)..];
        let hidden = &hidden[..hidden.partition_point(|root| *root <= last)];
        if hidden.is_empty() {
            return Ok(());
        }
        let (roots, mut left) = (self.group.column(ROOT)?, BooleanBufferBuilder::new(0));
        left.append_buffer(&self.current);
        hidden
            .iter()
            .flat_map(|root| rows_of(&*roots, root))
            .for_each(|row| left.set_bit(row, false));
        self.current = left.finish();
        self.records = &self.records & &self.current;
        self.undescribed = &self.undescribed & &self.current;
        Ok(())
    }
}

#[derive(Clone, Debug)]
struct Layer {
    parts: Vec<Part>,
    /// `None` in the tail.
    segment: Option<Segment>,
}

/// Segments and tail. It never changes; newer ones share its rows.
#[derive(Clone, Debug, Default)]
pub struct Shard {
    /// It has every change up to this log index.
    pub version: u64,
    /// The oldest first.
    layers: Arc<Vec<Layer>>,
}

impl Shard {
    /// What segments, the oldest first, come to.
    ///
    /// # Errors
    /// One of them is damaged, as with all methods here.
    pub fn open(segments: impl IntoIterator<Item = Segment>, version: u64) -> Result<Self, Error> {
        let mut shard = Self { version, ..Self::default() };
        for segment in segments {
            shard.push(&segment.groups.clone(), Some(segment))?;
        }
        Ok(shard)
    }

    /// With what has changed since its version. Descriptions come from the segments in `stored` alone, so that all
    /// masters answer alike, however often each has looked.
    pub fn follow(&self, tail: &Tail, stored: &Self) -> Result<Self, Error> {
        let mut shard = self.with(tail, |key, root| stored.described(key, &root.question))?;
        let from = shard.merge_from().max(shard.segments().count());
        if shard.layers.len() > from + 1 {
            let part = |batch: Result<_, Error>| Part::of(&Arc::new(Group::Batch(batch?)));
            let parts = shard.merge(from).map(part).collect::<Result<_, _>>()?;
            let layers = Arc::make_mut(&mut shard.layers);
            layers.truncate(from);
            layers.push(Layer { parts, segment: None });
        }
        Ok(shard)
    }

    /// With the records of a tail as a new layer.
    pub(crate) fn with(
        &self,
        tail: &Tail,
        describe: impl FnMut(&str, &Root) -> Result<Option<Described>, Error>,
    ) -> Result<Self, Error> {
        let groups = tail::groups(tail, describe)?;
        let layers = if tail.is_whole { Arc::default() } else { Arc::clone(&self.layers) };
        let mut shard = Self { version: tail.version, layers };
        shard.push(&groups, None)?;
        Ok(shard)
    }

    fn push(&mut self, groups: &[Arc<Group>], segment: Option<Segment>) -> Result<(), Error> {
        if groups.is_empty() {
            return Ok(());
        }
        let layers = Arc::make_mut(&mut self.layers);
        let hiding = if layers.is_empty() { &[] } else { groups };
        for group in hiding {
            let roots = group.column(ROOT)?;
            let mut roots: Vec<&str> = roots.as_string::<i32>().iter().flatten().collect();
            roots.dedup();
            layers
                .iter_mut()
                .flat_map(|layer| &mut layer.parts)
                .try_for_each(|it| it.hide(&roots))?;
        }
        layers
            .push(Layer { parts: groups.iter().map(Part::of).collect::<Result<_, _>>()?, segment });
        Ok(())
    }

    /// The first of the layers that should become one. Each layer below them has more than twice their rows, so there
    /// are only logarithmically many, and a row is rewritten as seldom.
    pub(crate) fn merge_from(&self) -> usize {
        let mut newer = 0;
        let stays = |layer: &Layer| {
            let rows: usize = layer.parts.iter().map(|part| part.current.count_set_bits()).sum();
            let stays = newer > 0 && rows > 2 * newer;
            newer += rows;
            stays
        };
        self.layers.iter().rposition(stays).map_or(0, |at| at + 1)
    }

    /// The rows that count in the layers from one on. Tombstones stay as long as there is a layer below.
    pub(crate) fn merge(
        &self,
        from: usize,
    ) -> Box<dyn Iterator<Item = Result<RecordBatch, Error>> + '_> {
        let parts = self.layers[from..].iter().flat_map(|layer| &layer.parts);
        let among: Vec<Selection<'_>> = parts
            .map(|it| (&*it.group, if from == 0 { &it.records } else { &it.current }))
            .collect();
        let untouched = among.iter().map(|(group, rows)| match group {
            Group::Batch(batch) if rows.count_set_bits() == rows.len() => Some(Ok(batch.clone())),
            _ => None,
        });
        match untouched.collect::<Option<Vec<_>>>() {
            Some(batches) if from + 1 == self.layers.len() => Box::new(batches.into_iter()),
            _ => Box::new(merged(among)),
        }
    }

    pub(crate) fn described(
        &self,
        root: &str,
        question: &Question,
    ) -> Result<Option<Described>, Error> {
        Ok(record::recall(question, &self.get(root, &*RECALLED)?))
    }

    /// Columns of the records of a root, by their places in the schema: a slice of each, for every row group with some.
    pub fn get(&self, root: &str, columns: &[usize]) -> Result<Vec<Vec<ArrayRef>>, Error> {
        let mut found = Vec::new();
        for Layer { parts, .. } in self.layers.iter() {
            let parts = &parts[parts.partition_point(|part| part.group.roots().1 < root)..];
            for Part { group, records, .. } in
                parts.iter().take_while(|it| it.group.roots().0 <= root)
            {
                let rows = rows_of(&*group.column(ROOT)?, root);
                if !rows.is_empty() && records.value(rows.start) {
                    let mut slices = Vec::with_capacity(columns.len());
                    for column in columns {
                        slices.push(group.slice(*column, rows.clone())?);
                    }
                    found.push(slices);
                }
            }
        }
        Ok(found)
    }

    fn parts(&self) -> impl Iterator<Item = &Part> {
        self.layers.iter().flat_map(|layer| &layer.parts)
    }

    pub(crate) fn records(&self) -> impl Iterator<Item = Selection<'_>> {
        self.parts().map(|part| (&*part.group, &part.records))
    }

    /// Its segments, the oldest first.
    pub fn segments(&self) -> impl Iterator<Item = &Segment> {
        self.layers.iter().flat_map(|layer| &layer.segment)
    }

    fn stored_bytes(&self) -> usize {
        self.segments().map(|segment| segment.bytes.len()).sum()
    }

    pub(crate) fn undescribed(&self) -> u64 {
        self.parts().map(|part| part.undescribed.count_set_bits() as u64).sum()
    }

    /// The roots that have a copy and no description.
    pub fn pending(&self) -> Result<Vec<Cid>, Error> {
        let mut pending = Vec::new();
        for Part { group, undescribed, .. } in self.parts() {
            let rows = COPIED.passing(group, undescribed.clone())?;
            if rows.count_set_bits() > 0 {
                let roots = group.column(ROOT)?;
                for row in rows.set_indices() {
                    pending.push(roots.as_string::<i32>().value(row).parse().map_err(damaged)?);
                }
            }
        }
        pending.dedup();
        Ok(pending)
    }

    /// In figures.
    pub fn info(&self, shard: ShardId, head: Head) -> ShardInfo {
        let tail = self.parts().filter(|part| matches!(*part.group, Group::Batch(_)));
        let decoded: usize = self.parts().map(|part| part.group.memory_bytes()).sum();
        ShardInfo {
            shard,
            head,
            records: self.records().map(|(_, rows)| rows.count_set_bits() as u64).sum(),
            undescribed: self.undescribed(),
            tail: tail.map(|part| part.current.count_set_bits() as u64).sum(),
            segments: self.segments().count() as u64,
            stored_bytes: self.stored_bytes() as u64,
            memory_bytes: (self.stored_bytes() + decoded) as u64,
            problem: None,
        }
    }

    /// Checks that these segments and `tail` come to the same records as `whole`, all roots at the same moment.
    pub fn verify(&self, tail: &Tail, whole: &Tail) -> Result<(), Error> {
        let (found, claimed) = (self.follow(tail, self)?, Self::default().follow(whole, self)?);
        let [mut found, mut claimed] = [&found, &claimed].map(|it| merged(it.records().collect()));
        loop {
            match (found.next().transpose()?, claimed.next().transpose()?) {
                (None, None) => return Ok(()),
                (found, claimed) if found == claimed => {}
                _ => return Err(damaged("its records differ from the claims")),
            }
        }
    }
}
