//! Which holder the leader asks for the sizes of which pins.
//!
//! It depends on committed state only, so it also covers pins from earlier releases and earlier leaders.

use std::collections::{BTreeMap, BTreeSet};

use roaring::RoaringBitmap;

use crate::command::{Op, Verified};
use crate::id::NodeId;
use crate::level::Feature;
use crate::ops::{PinSizeList, SIZES_MAX, SizesRequest};
use crate::state::ClusterState;

#[cfg(test)]
mod tests;

/// How long a holder that did not respond is not asked.
const PAUSE_MS: u64 = 10_000;
/// How long a holder is not asked again for a pin of which it lacks a block.
const SKIP_MS: u64 = 600_000;

#[derive(Default)]
struct Holder {
    /// The slots of the request in flight, in its order. Between requests, the one that it has begun.
    asked: Vec<u32>,
    is_busy: bool,
    has_backlog: bool,
    paused_until_ms: u64,
    skipped: RoaringBitmap,
    skipped_until_ms: u64,
}

/// The leader's requests, by holder.
#[derive(Default)]
pub struct Measuring(BTreeMap<NodeId, Holder>);

impl Measuring {
    /// The requests to send now. Each must be followed by [`Measuring::answered`].
    pub fn due(
        &mut self,
        now_ms: u64,
        state: &ClusterState,
        away: &BTreeSet<NodeId>,
    ) -> Vec<(NodeId, SizesRequest)> {
        self.0.retain(|node, holder| holder.is_busy || state.is_up(*node, away));
        if !state.level().has(Feature::VerifiedSizes) {
            return Vec::new();
        }
        let mut taken: RoaringBitmap = self.0.values().flat_map(|it| &it.asked).collect();
        let mut requests = Vec::new();
        for node in state.members().keys().filter(|node| state.is_up(**node, away)) {
            let holder = self.0.entry(*node).or_default();
            if holder.is_busy || now_ms < holder.paused_until_ms {
                continue;
            }
            if now_ms >= holder.skipped_until_ms {
                holder.skipped.clear();
                holder.skipped_until_ms = now_ms.saturating_add(SKIP_MS);
            }
            let open = state.unverified_on(*node) - &holder.skipped;
            holder.asked.retain(|begun| open.contains(*begun));
            let begun = holder.asked.len();
            holder.asked.extend((open - &taken).iter().take(SIZES_MAX - begun));
            holder.has_backlog = begun > 0 || holder.asked.len() == SIZES_MAX;
            holder.is_busy = !holder.asked.is_empty();
            taken.extend(&holder.asked);
            if holder.is_busy {
                let roots = holder.asked.iter().filter_map(|slot| state.root_at(*slot)).collect();
                requests.push((*node, SizesRequest { roots }));
            }
        }
        requests
    }

    /// A holder's response has been committed; `None` if either has failed.
    pub fn answered(&mut self, now_ms: u64, node: NodeId, response: Option<&PinSizeList>) {
        let Some(holder) = self.0.get_mut(&node) else { return };
        let mut asked = std::mem::take(&mut holder.asked).into_iter();
        holder.is_busy = false;
        let Some(PinSizeList { items }) = response else {
            (holder.paused_until_ms, holder.has_backlog) = (now_ms.saturating_add(PAUSE_MS), false);
            return;
        };
        let lacking = items.iter().zip(&mut asked).filter(|(size, _)| size.is_none());
        holder.skipped.extend(lacking.map(|(_, slot)| slot));
        holder.asked.extend(asked.next());
        holder.has_backlog |= !holder.asked.is_empty();
    }

    /// Whether a holder has more to measure than one request covers, and over a tenth of all replicas have no size.
    pub fn has_backlog(&self, state: &ClusterState) -> bool {
        let placed = self.0.keys().map(|node| state.load_of(*node).placed);
        let (all, unknown) = placed
            .fold((0, 0), |(all, unknown), it| (all + it.replicas, unknown + it.without_size));
        unknown > all / 10 && self.0.values().any(|holder| holder.has_backlog)
    }
}

/// The command that records a response, if it has any size.
pub fn command(request: SizesRequest, response: &PinSizeList) -> Option<Op> {
    let pairs = request.roots.into_iter().zip(&response.items);
    let sizes = pairs.filter_map(|(root, size)| Some(Verified { root, size: (*size)? }));
    Some(Vec::from_iter(sizes)).filter(|sizes| !sizes.is_empty()).map(Op::VerifySizes)
}
