//! Estimates how much of a pin its holders have fetched, for the progress of an add.
//!
//! Holders report only complete replicas. The adding node has the content, so it picks evenly spaced blocks and asks
//! each holder which of them it has. Members of every version answer that request.

#[cfg(test)]
mod tests;

use std::convert::Infallible;
use std::time::Duration;

use futures_util::future::join_all;
use ipfs_kit_actors::api::AddEvent;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_content::cid::{Cid as ContentCid, Codec};
use ipfs_kit_content::walk::{DagWalk, LeafMemory};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{PinInfo, ReplicaInfo};
use ipfs_kit_core::pin::ReplicaState;
use ipfs_kit_core::proto::{Request, Response};
use ipfs_kit_store::blocks::BlockStore;
use tokio::sync::mpsc;

use crate::Context;

/// Smaller content is replicated too quickly to be worth the requests.
const SIZE_BYTES_MIN: u64 = 16 << 20;

/// Time between two estimates, and before the first.
const EVERY: Duration = Duration::from_millis(500);

/// How long a holder may take to answer.
const WITHIN: Duration = Duration::from_secs(2);

/// Most blocks in a sample; they fit one request.
const SAMPLES: u64 = 256;

/// A block of this size is taken for a leaf and not read: nodes with links are almost always smaller.
const LEAF_BYTES_MIN: u64 = 128 << 10;

/// Blocks that are read for a sample; a DAG that needs more gets no estimate.
const READS_MAX: u32 = 20_000;

/// Blocks that the walk names at once.
const WALK_BATCH: usize = 512;

/// Leaves that the walk remembers.
const LEAVES: LeafMemory = LeafMemory::First(100_000);

/// What is kept between the estimates for one pin.
#[derive(Default)]
pub(crate) struct Estimate {
    /// `None` until it is taken; empty if there is none to take.
    sample: Option<Vec<Cid>>,
    /// The last value that was reported. A holder that misses one request must not move the progress back.
    bytes: u64,
}

/// Sends estimates to `events` until it is dropped.
pub(crate) async fn report_transfer(
    ctx: &Context,
    pin: &PinInfo,
    (copies, needed): (u16, u16),
    estimate: &mut Estimate,
    events: &mpsc::Sender<AddEvent>,
) -> Infallible {
    let me = Some(ctx.cluster.node);
    let is_holder = pin.replicas.iter().any(|replica| Some(replica.node) == me);
    let remote = needed.saturating_sub(u16::from(is_holder));
    let size_bytes = pin.size_bytes.unwrap_or(0);
    if size_bytes < SIZE_BYTES_MIN || remote == 0 {
        std::future::pending().await
    }
    loop {
        tokio::time::sleep(EVERY).await;
        if estimate.sample.is_none() {
            let (blocks, root) = (ctx.blocks.clone(), pin.cid.to_cid());
            let job = move || sample(&blocks, root, size_bytes);
            let taken = work(&*ctx.executor, WorkLane::Bulk, job).await;
            estimate.sample = Some(taken.ok().flatten().unwrap_or_default());
        }
        let cids = estimate.sample.clone().unwrap_or_default();
        if cids.is_empty() {
            std::future::pending().await
        }
        let mut asked = Vec::new();
        for replica in &pin.replicas {
            if Some(replica.node) != me {
                asked.push(fetched_bytes(ctx, replica, &cids, size_bytes));
            }
        }
        estimate.bytes = estimate.bytes.max(sum_of_best(join_all(asked).await, remote));
        let total = size_bytes.saturating_mul(remote.into());
        let (bytes, total_bytes) = (Some(estimate.bytes.min(total)), Some(total));
        // A slow listener misses a step, not the result.
        let _ = events.try_send(AddEvent::Replicated { copies, needed, bytes, total_bytes });
    }
}

/// The share of `size_bytes` that corresponds to the sampled blocks a holder has; 0 if it does not answer.
async fn fetched_bytes(ctx: &Context, replica: &ReplicaInfo, cids: &[Cid], size_bytes: u64) -> u64 {
    let cluster = &ctx.cluster;
    match replica.state {
        ReplicaState::Pinned => return size_bytes,
        ReplicaState::Failed { .. } => return 0,
        ReplicaState::Assigned => {}
    }
    let request = cluster.members.with_token(replica.node, Request::Have { cids: cids.to_vec() });
    let Ok(Response::Have(has)) = cluster.rpc.call(replica.node, &request, WITHIN).await else {
        return 0;
    };
    let count = has.iter().take(cids.len()).filter(|has| **has).count();
    size_bytes / cids.len() as u64 * count as u64
}

/// The add ends when its fastest holders are done, so the others do not count.
fn sum_of_best(mut bytes: Vec<u64>, count: u16) -> u64 {
    bytes.sort_unstable();
    bytes.into_iter().rev().take(count.into()).fold(0, u64::saturating_add)
}

/// Blocks below `root` at even distances in bytes; `None` if the DAG cannot be walked, or only at a high cost.
fn sample(blocks: &BlockStore, root: ContentCid, size_bytes: u64) -> Option<Vec<Cid>> {
    let mut walk = DagWalk::new([root], LEAVES).ok()?;
    let stride = (size_bytes / SAMPLES).max(1);
    let (mut sample, mut passed, mut reads) = (Vec::new(), 0, 0);
    loop {
        let named = walk.next(WALK_BATCH);
        if named.is_empty() || sample.len() as u64 >= SAMPLES {
            sample.truncate(SAMPLES as usize);
            return Some(sample);
        }
        for cid in named {
            let len = blocks.size(cid)?;
            if Codec::of(&cid) == Some(Codec::Raw) {
                walk.visited(&cid, None).ok()?;
            } else if len >= LEAF_BYTES_MIN && cid != root {
                walk.skip(&cid).ok()?;
            } else if reads < READS_MAX {
                reads += 1;
                let bytes = blocks.get(cid).ok()??;
                walk.visited(&cid, Some(&bytes)).ok()?;
            } else {
                return None;
            }
            if (passed + len) / stride > passed / stride {
                sample.push(Cid::from(cid));
            }
            passed += len;
        }
    }
}
