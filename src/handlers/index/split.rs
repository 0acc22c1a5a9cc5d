//! Describes a split pin, of which this node has only the root block. Each round finds out which blocks the next needs.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_content::cid::{Cid, Codec};
use ipfs_kit_core::cache::figures::Tier;
use ipfs_kit_core::index::facts::{Description, Question};
use ipfs_kit_core::limits::BLOCKS_PER_REQUEST_MAX;
use ipfs_kit_index::describe::{self, Blocks};
use tokio::time::Instant;

use crate::Context;
use crate::layouts::blocks_for;

/// Content that needs more has fewer facts.
pub(super) const GATHER_WITHIN: Duration = Duration::from_secs(3);
const GATHERED_BYTES_MAX: usize = 64 << 20;

#[derive(Default)]
struct Gathered {
    blocks: BTreeMap<Cid, Bytes>,
    /// Those of raw blocks, which a master knows.
    sizes: BTreeMap<Cid, u64>,
    missed_blocks: RefCell<BTreeSet<Cid>>,
    missed_sizes: RefCell<BTreeSet<Cid>>,
    is_last_round: bool,
}

impl Blocks for Gathered {
    fn get(&self, cid: &Cid) -> Option<Bytes> {
        let block = self.blocks.get(cid).cloned();
        self.missed_blocks.borrow_mut().extend(block.is_none().then_some(*cid));
        block
    }

    fn size(&self, cid: &Cid) -> Option<u64> {
        if Codec::of(cid) != Some(Codec::Raw) {
            return self.get(cid).map(|block| block.len() as u64);
        }
        let size = self.sizes.get(cid).copied();
        self.missed_sizes.borrow_mut().extend(size.is_none().then_some(*cid));
        // A round that is repeated anyway goes on, and so finds the other sizes that it lacks.
        size.or((!self.is_last_round).then_some(0))
    }

    fn is_partial(&self) -> bool {
        true
    }
}

/// `None` if a block cannot be read now.
pub(super) async fn describe_split(ctx: &Context, question: &Question) -> Option<Description> {
    let (mut gathered, until) = (Gathered::default(), Instant::now() + GATHER_WITHIN);
    let (source, mut bytes) = (blocks_for(ctx, &question.root, Tier::Members), 0);
    loop {
        let is_spent = |bytes| bytes > GATHERED_BYTES_MAX || Instant::now() >= until;
        gathered.is_last_round = is_spent(bytes);
        let questions = [question.clone()];
        let mut answers;
        let round = move || (describe::answer(&gathered, &questions), gathered);
        (answers, gathered) = work(&*ctx.executor, WorkLane::Bulk, round).await.ok()?;
        let (mut blocks, mut sizes) = (gathered.missed_blocks.take(), gathered.missed_sizes.take());
        if gathered.is_last_round || blocks.is_empty() && sizes.is_empty() {
            return answers.pop()?;
        }
        let batch = |cids: &BTreeSet<Cid>| {
            Vec::from_iter(cids.iter().copied().take(BLOCKS_PER_REQUEST_MAX))
        };
        while !sizes.is_empty() && !is_spent(bytes) {
            let asked = batch(&sizes);
            gathered.sizes.extend(ctx.outside.remotes.part_sizes(&asked).await);
            sizes = sizes.split_off(asked.last()?);
            sizes.pop_first();
            blocks.extend(asked.into_iter().filter(|cid| !gathered.sizes.contains_key(cid)));
        }
        while !blocks.is_empty() && !is_spent(bytes) {
            for (cid, block) in source.find(batch(&blocks)).await.ok()? {
                bytes += block.len();
                blocks.remove(&cid);
                gathered.sizes.insert(cid, block.len() as u64);
                gathered.blocks.insert(cid, block);
            }
        }
    }
}
