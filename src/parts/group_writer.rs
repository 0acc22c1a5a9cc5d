//! Fills one group after another. Each block goes to the shortest data shard, so the shards differ by at most one block,
//! and parity can be computed while the blocks arrive.

use std::collections::BTreeSet;

use bytes::Bytes;
use ipfs_kit_content::cid::{Block, Cid};
use ipfs_kit_content::private::{self, Audience};
use reed_solomon_simd::ReedSolomonEncoder;

use crate::code::PARITY_BLOCK_BYTES;
use crate::group::shard_len;
use crate::part::{BLOCKS_MAX, raw};
use crate::{Code, Error, Group, Part};

/// So that a parity part, which can be twice as long, stays below [`BLOCKS_MAX`].
const PART_BYTES_MAX: u64 = 1 << 30;
/// The average size of the first parts. Small ones are replicated sooner, and repaired by more members at once.
pub const FIRST_PART_BYTES: u64 = 16 << 20;
const GROUPS_PER_SIZE: u64 = 256;

/// About how many groups so much content is cut into.
pub fn group_count(code: Code, mut bytes: u64, part_bytes_max: u64) -> u64 {
    let (mut count, mut part_bytes) = (0, FIRST_PART_BYTES.min(part_bytes_max));
    loop {
        let needed = bytes.div_ceil(part_bytes * code.data() as u64).max(1);
        if needed <= GROUPS_PER_SIZE || 2 * part_bytes > part_bytes_max.min(PART_BYTES_MAX) {
            return count + needed;
        }
        bytes -= GROUPS_PER_SIZE * part_bytes * code.data() as u64;
        (count, part_bytes) = (count + GROUPS_PER_SIZE, 2 * part_bytes);
    }
}

pub(crate) struct GroupWriter {
    code: Code,
    audience: Option<Audience>,
    part_bytes: u64,
    parts: Vec<Part>,
    /// For each data shard, the bytes that have no parity yet.
    pending: Vec<Vec<u8>>,
    /// It keeps its working memory from one block and group to the next.
    encoder: Option<ReedSolomonEncoder>,
    listed: BTreeSet<Cid>,
    /// The sum of the blocks' sizes, with a minimum for each.
    weight: u64,
    /// The part size doubles after every [`GROUPS_PER_SIZE`] groups, up to this.
    pub(crate) part_bytes_max: u64,
    groups: u64,
    pub(crate) has_nodes: bool,
}

impl GroupWriter {
    pub(crate) fn new(code: Code, audience: Option<Audience>, part_bytes: u64) -> Self {
        let part = |shard| Part {
            code,
            group: Vec::new(),
            shard,
            audience,
            entries: Vec::new(),
            has_nodes: false,
        };
        Self {
            code,
            audience,
            part_bytes: part_bytes.clamp(2, PART_BYTES_MAX),
            parts: (0..).take(code.shards()).map(part).collect(),
            pending: vec![Vec::new(); code.data()],
            encoder: None,
            listed: BTreeSet::new(),
            weight: 0,
            part_bytes_max: 0,
            groups: 0,
            has_nodes: false,
        }
    }

    /// Appends the parity blocks that are complete to `parity`, and returns the group if it ends here.
    pub(crate) fn push(
        &mut self,
        block: &Block,
        parity: &mut Vec<Block>,
    ) -> Result<Option<Group>, Error> {
        if !self.listed.insert(raw(None, &block.cid)) {
            return Ok(None);
        }
        let shortest = (0..self.code.data()).min_by_key(|shard| self.parts[*shard].len_bytes());
        let shard = shortest.unwrap_or(0);
        self.parts[shard].push(&block.cid, block.data.len());
        if self.code.parity() > 0 {
            self.pending[shard].extend_from_slice(&block.data);
        }
        while self.pending.iter().all(|it| it.len() >= PARITY_BLOCK_BYTES) {
            self.encode(PARITY_BLOCK_BYTES, parity)?;
        }
        let weight = (block.data.len() as u64).max(2 * self.part_bytes / BLOCKS_MAX as u64);
        self.weight += weight;
        let is_last =
            self.parts[shard].entries.len() == BLOCKS_MAX || self.is_boundary(&block.cid, weight);
        if is_last { self.finish(parity) } else { Ok(None) }
    }

    /// Ends the group unless it is empty, and begins the next.
    pub(crate) fn finish(&mut self, parity: &mut Vec<Block>) -> Result<Option<Group>, Error> {
        if self.listed.is_empty() {
            return Ok(None);
        }
        let len = shard_len(&self.parts[..self.code.data()]);
        while let Some(left @ 1..) = self.parts.get(self.code.data()).map(|it| len - it.len_bytes())
        {
            self.encode(PARITY_BLOCK_BYTES.min(left as usize), parity)?;
        }
        let Self { code, audience, mut part_bytes, part_bytes_max, groups, has_nodes, .. } = *self;
        if (groups + 1).is_multiple_of(GROUPS_PER_SIZE) && 2 * part_bytes <= part_bytes_max {
            part_bytes *= 2;
        }
        let next = Self {
            part_bytes_max,
            groups: groups + 1,
            has_nodes,
            encoder: self.encoder.take(),
            ..Self::new(code, audience, part_bytes)
        };
        let mut full = std::mem::replace(self, next);
        full.parts[0].has_nodes = has_nodes;
        Ok(Some(Group::new(self.code, full.parts)))
    }

    /// A group has between half and twice its target size. In between the last block's hash decides, so that versions of
    /// a data set are cut at the same blocks.
    fn is_boundary(&self, last: &Cid, weight: u64) -> bool {
        let half = self.part_bytes * self.code.data() as u64 / 2;
        let draw = last.hash().digest().first_chunk().map_or(0, |it| u64::from_be_bytes(*it));
        (self.weight >= 4 * half || self.weight > half && draw % half < weight) && self.is_even()
    }

    /// Parity is as long as the longest shard. So a group of few blocks goes on until that is near the average.
    fn is_even(&self) -> bool {
        let lens = || self.parts[..self.code.data()].iter().map(Part::len_bytes);
        8 * lens().max().unwrap_or(0) * self.code.data() as u64 <= 9 * lens().sum::<u64>()
    }

    /// Makes the next block of each parity shard.
    fn encode(&mut self, len: usize, parity: &mut Vec<Block>) -> Result<(), Error> {
        let (data, shards) = (self.code.data(), self.code.parity());
        let encoder = match &mut self.encoder {
            Some(encoder) => encoder,
            none => none.insert(ReedSolomonEncoder::new(data, shards, len)?),
        };
        encoder.reset(data, shards, len)?;
        for pending in &mut self.pending {
            pending.resize(pending.len().max(len), 0);
            encoder.add_original_shard(&pending[..len])?;
            pending.drain(..len);
        }
        let encoded = encoder.encode()?;
        for (part, bytes) in self.parts[data..].iter_mut().zip(encoded.recovery_iter()) {
            let Block { cid, data } = Block::raw(Bytes::copy_from_slice(bytes));
            part.push(&cid, len);
            parity.push(Block { cid: private::key(self.audience, &cid), data });
        }
        Ok(())
    }
}
