//! Recovers lost blocks from the same range of other shards.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use bytes::Bytes;
use ipfs_kit_content::cid::{Block, Cid};

use crate::code::ALIGNMENT_BYTES;
use crate::{Entry, Error, Group};

/// Bytes of each shard that are decoded together. Decoding has a fixed cost of 0.2 ms, and takes about four
/// times K of these in memory.
const RANGE_BYTES_MAX: u64 = 1 << 20;

/// A block to rebuild: the CID that was asked for, its shard and its entry.
type Target = (Cid, usize, Entry);

/// A plan: fetch its [inputs](Self::inputs), and then [run](Self::run) it.
#[derive(Debug)]
pub struct Rebuild {
    group: Group,
    targets: Vec<Target>,
    range: Range<u64>,
    /// As many shards as the code has data shards.
    sources: Vec<usize>,
}

impl Rebuild {
    /// Plans for the `needed` block, and for those of the `other` lost ones that lie next to it. `is_available` says
    /// whether a block of a shard can be read.
    pub fn plan(
        group: &Group,
        needed: &Cid,
        other: &[Cid],
        is_available: impl Fn(usize, &Cid) -> bool,
    ) -> Result<Self, Error> {
        let target = |cid: &Cid| {
            let lost =
                group.find(cid).min_by_key(|(shard, entry)| is_available(*shard, &entry.cid));
            lost.map(|(shard, entry)| (*cid, shard, *entry))
        };
        let first = target(needed).ok_or_else(|| Error::NotInGroup(Box::new(*needed)))?;
        let (mut targets, mut range) = (vec![first], first.2.range());
        for next in other.iter().filter(|cid| *cid != needed).filter_map(target) {
            let Range { start, end } = next.2.range();
            let joined = range.start.min(start)..range.end.max(end);
            if start <= range.end
                && range.start <= end
                && joined.end - joined.start <= RANGE_BYTES_MAX
            {
                targets.push(next);
                range = joined;
            }
        }
        // A longer range can touch more damaged shards.
        Self::of(group, targets, range, &is_available)
            .or_else(|_| Self::of(group, vec![first], first.2.range(), &is_available))
    }

    fn of(
        group: &Group,
        targets: Vec<Target>,
        range: Range<u64>,
        is_available: impl Fn(usize, &Cid) -> bool,
    ) -> Result<Self, Error> {
        let range = range.start - range.start % ALIGNMENT_BYTES
            ..range.end.next_multiple_of(ALIGNMENT_BYTES);
        let lost = BTreeSet::from_iter(targets.iter().map(|it| it.1));
        // A shard that ends before the range is all zeros there, and needs no holder.
        let is_source = |shard: &usize| {
            !lost.contains(shard)
                && group.parts()[*shard].within(&range).all(|it| is_available(*shard, &it.cid))
        };
        let needed = if targets.iter().all(|it| it.2.len == 0) { 0 } else { group.code().data() };
        let sources = Vec::from_iter((0..group.code().shards()).filter(is_source).take(needed));
        if sources.len() < needed {
            let (cid, available) = (Box::new(targets[0].0), sources.len());
            return Err(Error::TooFewShards { cid, available, needed });
        }
        Ok(Self { group: group.clone(), targets, range, sources })
    }

    /// The blocks to fetch, each with its shard. Those at its end are also needed for the next range, so a repair keeps them.
    pub fn inputs(&self) -> impl Iterator<Item = (usize, &Entry)> {
        let of = |shard: &usize| {
            std::iter::repeat(*shard).zip(self.group.parts()[*shard].within(&self.range))
        };
        self.sources.iter().flat_map(of)
    }

    /// Returns the verified blocks, the needed one first. `get` gives the verified inputs.
    pub fn run(&self, get: impl Fn(&Cid) -> Option<Bytes>) -> Result<Vec<Block>, Error> {
        let shards = self.decode(get)?;
        let block = |(cid, shard, entry): &Target| {
            let shard = shards.get(shard).map_or(&[][..], |it| &it[self.within(entry)]);
            Block::verified(*cid, Bytes::copy_from_slice(shard)).map_err(Error::Rebuilt)
        };
        self.targets.iter().map(block).collect()
    }

    /// The range of all data shards, and of all parity shards if one of them is a target.
    fn decode(
        &self,
        get: impl Fn(&Cid) -> Option<Bytes>,
    ) -> Result<BTreeMap<usize, Vec<u8>>, Error> {
        let (data, parity) = (self.group.code().data(), self.group.code().parity());
        let zeros = |shard: &usize| (*shard, vec![0; (self.range.end - self.range.start) as usize]);
        let mut shards = BTreeMap::from_iter(self.sources.iter().map(zeros));
        if shards.is_empty() {
            return Ok(shards);
        }
        for (shard, entry) in self.inputs() {
            let bytes = get(&entry.cid).filter(|it| it.len() == entry.len as usize);
            let bytes = bytes.ok_or_else(|| Error::Input(Box::new(entry.cid)))?;
            let (to, from) = (self.within(entry), self.range.start.saturating_sub(entry.offset));
            let bytes = &bytes[from as usize..][..to.len()];
            shards.entry(shard).and_modify(|it| it[to].copy_from_slice(bytes));
        }
        let recovery = shards.split_off(&data).into_iter().map(|(shard, it)| (shard - data, it));
        let original = shards.iter().map(|(shard, it)| (*shard, it));
        shards.extend(reed_solomon_simd::decode(data, parity, original, recovery)?);
        if self.targets.iter().any(|it| it.1 >= data) {
            shards.extend((data..).zip(reed_solomon_simd::encode(data, parity, shards.values())?));
        }
        Ok(shards)
    }

    /// Where a block's bytes are in the decoded range.
    fn within(&self, entry: &Entry) -> Range<usize> {
        let at = |offset: u64| {
            (offset.clamp(self.range.start, self.range.end) - self.range.start) as usize
        };
        at(entry.offset)..at(entry.range().end)
    }
}
