//! When each root last changed, and the heads of the index's shards: what a master needs to find a shard's tail.

use std::collections::BTreeMap;
use std::mem::take;

use roaring::RoaringBitmap;
use serde::{Deserialize, Serialize};

use super::apply::Executed;
use super::judge::out_of_bounds;
use super::{Claimed, ClusterState, Slot};
use crate::claim::{Claim, ClaimId, Owner};
use crate::cluster::delta::Change;
use crate::command::{Refusal, Swap};
use crate::cow::CowVec;
use crate::id::{Cid, NodeId};
use crate::index::{self, Head, SHARDS, ShardId};
use crate::level::Feature;
use crate::limits;
use crate::member::Member;
use crate::pin::{Pin, ReplicaState, SharedPin};

/// Copies of a root whose times are remembered.
const TIMES_MAX: usize = 4;

/// The history of a root, in a fixed size: a master has a million of them.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, Default)]
pub struct Stamp {
    /// The log index at which its claims or copies last changed.
    pub version: u64,
    /// Committed seconds at which its durable copies were reported, in the order of their holders; 0: not known.
    reported_s: [u32; TIMES_MAX],
}

impl Stamp {
    fn at(version: u64) -> Self {
        Self { version, reported_s: [0; TIMES_MAX] }
    }

    /// When a holder of the root's pin reported that it had verified every block, in committed milliseconds.
    pub fn verified_ms(&self, pin: &Pin, holder: NodeId) -> Option<u64> {
        self.reported_s(pin, holder).filter(|at_s| *at_s > 0).map(|at_s| u64::from(at_s) * 1000)
    }

    fn reported_s(&self, pin: &Pin, holder: NodeId) -> Option<u32> {
        let place = pin.pinned_on().position(|node| node == holder)?;
        Some(self.reported_s.get(place).copied().unwrap_or(0))
    }
}

/// What the state knows of one shard.
#[derive(Clone, Serialize, Deserialize, Debug, Default)]
pub(crate) struct Shard {
    head: Head,
    /// The log index of its last change.
    changed: u64,
    /// Roots that have lost their last record since the head's version, and when.
    ended: BTreeMap<Cid, u64>,
    /// Up to this log index `ended` may have forgotten some.
    floor: u64,
    /// Derived: the roots that have records.
    #[serde(skip)]
    listed: RoaringBitmap,
    /// How often it has changed in this process.
    #[serde(skip)]
    edits: u64,
}

/// Below the level of the index these differ from master to master, and are not saved.
#[derive(Clone, Debug, Default)]
pub(crate) struct Versions {
    /// By the pins' numbers.
    stamps: CowVec<Stamp>,
    pub(super) shards: [Shard; SHARDS],
}

impl Versions {
    pub(super) fn stamp_mut(&mut self, slot: Slot) -> &mut Stamp {
        self.stamps.get_mut(slot.0)
    }

    pub(super) fn stamp(&self, slot: Slot) -> Stamp {
        self.stamps.get(slot.0).copied().unwrap_or_default()
    }

    /// Makes them the same on every master: everything counts as changed at this log index.
    pub(super) fn reset(&mut self, index: u64) {
        self.stamps.fill(&Stamp::at(index));
        for shard in &mut self.shards {
            shard.ended.clear();
            (shard.changed, shard.floor) = (index, index);
        }
    }

    /// Takes what was saved of a shard, whose pins have been loaded.
    pub(super) fn restore(&mut self, id: ShardId, saved: Shard) {
        let shard = &mut self.shards[id.number()];
        *shard = Shard { listed: take(&mut shard.listed), ..saved };
    }
}

/// A root as it was at one moment. Cheap to take from the state, and read elsewhere.
#[derive(Clone, Debug)]
pub struct Listed {
    /// Its pin.
    pub pin: SharedPin,
    /// Its history.
    pub stamp: Stamp,
    claimed: Option<Box<Claimed>>,
}

impl Listed {
    /// A pin whose claims are not known, as in a view.
    pub fn of(pin: SharedPin) -> Self {
        Self { stamp: Stamp::at(pin.read().revision), pin, claimed: None }
    }

    /// The pin without its name and metadata, and those of its claims that get records, the oldest first.
    pub fn read(&self) -> (Pin, Vec<Claim>) {
        let mut pin = self.pin.read();
        let (name, metadata) = (take(&mut pin.spec.name), take(&mut pin.spec.metadata));
        let only = |owner, id, place| {
            vec![Claim { name, metadata, ..Claim::only(&pin, owner, id, place) }]
        };
        let mut claims = match self.claimed.as_deref() {
            None => only(Owner::Cluster, ClaimId::FIRST, None),
            Some(Claimed::Once { id, owner, constraint, .. }) => {
                only(*owner, *id, constraint.as_deref())
            }
            Some(Claimed::Often(claims)) => claims.clone(),
        };
        // Segments are public content.
        claims
            .retain(|claim| index::depth(&claim.metadata).is_some() && !pin.spec.cid.is_private());
        (pin, claims)
    }
}

/// What has changed in a shard after some log index.
#[derive(Clone, Debug, Default)]
pub struct Tail {
    /// The log index up to which it reaches.
    pub version: u64,
    /// Whether `roots` are all roots of the shard, so that nothing older counts.
    pub is_whole: bool,
    /// Roots that are new or have changed.
    pub roots: Vec<Listed>,
    /// Roots that have no records any more, and since which log index.
    pub ended: Vec<(Cid, u64)>,
}

impl Tail {
    /// Whether nothing has changed.
    pub fn is_empty(&self) -> bool {
        !self.is_whole && self.roots.is_empty() && self.ended.is_empty()
    }
}

impl ClusterState {
    /// What is stored of a shard.
    pub fn shard_head(&self, shard: ShardId) -> &Head {
        &self.shard(shard).head
    }

    /// What has changed in a shard after a log index; all of it if the state does not remember that far back.
    pub fn tail(&self, shard: ShardId, after: u64) -> Tail {
        let shard = self.shard(shard);
        let is_whole = after < shard.floor.max(shard.head.version);
        let mut tail = Tail { version: self.index, is_whole, ..Tail::default() };
        if is_whole || shard.changed > after {
            let is_new = |slot: &Slot| is_whole || self.versions.stamp(*slot).version > after;
            let slots = shard.listed.iter().map(Slot).filter(is_new);
            tail.roots = slots.filter_map(|slot| self.listed_at(slot)).collect();
            let ended = shard.ended.iter().filter(|(_, at)| !is_whole && **at > after);
            tail.ended = ended.map(|(root, at)| (root.clone(), *at)).collect();
        }
        tail
    }

    /// A root as it is now.
    pub fn listed(&self, root: &Cid) -> Option<Listed> {
        self.listed_at(self.pins.slot(root)?)
    }

    /// A root's history.
    pub fn stamp(&self, root: &Cid) -> Stamp {
        self.pins.slot(root).map(|slot| self.versions.stamp(slot)).unwrap_or_default()
    }

    /// Whether flushing a shard would do any good.
    pub fn wants_flush(&self, id: ShardId) -> bool {
        let Shard { head, changed, listed, .. } = self.shard(id);
        let is_empty = listed.is_empty() && head.manifest.is_none();
        self.level().has(Feature::Index)
            && !is_empty
            && (*changed > head.version || head.pending > 0 || self.lacks_segments(id))
    }

    /// Whether a shard has segments, and no member that is there has a copy of them or is about to.
    pub fn lacks_segments(&self, shard: ShardId) -> bool {
        let is_there = |node: NodeId| self.members.get(&node).is_some_and(Member::is_present);
        let is_kept = |pin: Pin| {
            let is_awaited = pin.replicas.values().any(|copy| copy.state == ReplicaState::Assigned);
            pin.pinned_on().chain(pin.spec.origin.filter(|_| is_awaited)).any(is_there)
        };
        let manifest = self.shard_head(shard).manifest.as_ref();
        manifest.is_some_and(|root| !self.pins.get(root).map(SharedPin::read).is_some_and(is_kept))
    }

    /// Whether nobody but the index claims a root.
    pub fn is_index_only(&self, root: &Cid) -> bool {
        let claimed = || self.pins.slot(root).and_then(|slot| self.claims.roots.get(&slot));
        self.manifests().any(|manifest| manifest == root)
            && matches!(claimed(), Some(Claimed::Once { owner: Owner::Index, .. }))
    }

    /// Whether no user claims a pinned root. Listings and counts for users leave these out.
    pub fn is_internal(&self, root: &Cid) -> bool {
        self.is_index_only(root) || self.is_files_only(root) || self.is_part(root)
    }

    /// How many pins users have asked for.
    pub fn user_pin_count(&self) -> usize {
        self.pins.len() - self.claims.counters.internal.len() as usize
    }

    /// The log index of the last change to a claim that the index lists.
    pub(super) fn last_claim_change(&self) -> u64 {
        self.versions.shards.iter().map(|shard| shard.changed).max().unwrap_or_default()
    }

    pub(crate) fn shard_edits(&self, shard: ShardId) -> u64 {
        self.shard(shard).edits
    }

    fn manifests(&self) -> impl Iterator<Item = &Cid> {
        self.versions.shards.iter().flat_map(|shard| &shard.head.manifest)
    }

    fn shard(&self, shard: ShardId) -> &Shard {
        &self.versions.shards[shard.number()]
    }

    fn listed_at(&self, slot: Slot) -> Option<Listed> {
        let claimed = self.claims.roots.get(&slot).cloned().map(Box::new);
        Some(Listed { pin: self.pins.at(slot)?.clone(), stamp: self.versions.stamp(slot), claimed })
    }

    /// A root's pin or claims have changed.
    pub(super) fn touch(&mut self, slot: Slot, root: &Cid, old: Option<&Pin>, new: Option<&Pin>) {
        let now_s = u32::try_from(self.clock_ms / 1000).unwrap_or(0);
        let stamp = self.versions.stamp_mut(slot);
        let before = std::mem::replace(stamp, Stamp::at(self.index));
        for (at_s, node) in
            stamp.reported_s.iter_mut().zip(new.into_iter().flat_map(Pin::pinned_on))
        {
            *at_s = old.and_then(|old| before.reported_s(old, node)).unwrap_or(now_s);
        }
        let is_listed = new.is_some_and(|pin| match self.claims.roots.get(&slot) {
            _ if root.is_private() => false,
            Some(Claimed::Often(claims)) => {
                claims.iter().any(|claim| index::depth(&claim.metadata).is_some())
            }
            _ => index::depth(&pin.spec.metadata).is_some(),
        });
        let shard = &mut self.versions.shards[ShardId::of(root).number()];
        if is_listed {
            shard.listed.insert(slot.0);
            shard.ended.remove(root);
        } else if !shard.listed.remove(slot.0) {
            return;
        } else if shard.ended.len() < limits::INDEX_ENDED_MAX {
            shard.ended.insert(root.clone(), self.index);
        } else {
            shard.ended.clear();
            shard.floor = self.index;
        }
        shard.changed = self.index;
        shard.edits += 1;
    }

    pub(super) fn judge_swap(&self, swap: &Swap) -> Result<(), Refusal> {
        if *self.shard_head(swap.shard) != swap.from {
            return Err(Refusal::StaleShard);
        }
        if swap.version <= swap.from.version || swap.version > self.index {
            return Err(out_of_bounds("a shard's version", "it rises, but not beyond the log"));
        }
        swap.manifest.iter().try_for_each(|claim| self.judge_claim(Owner::Index, claim))
    }

    pub(super) fn swap(&mut self, swap: &Swap, out: &mut Vec<Change>) -> Executed {
        if let Some(old) = &swap.from.manifest {
            self.end_claims(old, |claim| claim.owner == Owner::Index, out);
        }
        if let Some(new) = &swap.manifest {
            self.claim(Owner::Index, new, out);
        }
        let shard = &mut self.versions.shards[swap.shard.number()];
        let manifest = swap.manifest.as_ref().map(|claim| claim.placed.spec.cid.clone());
        shard.head = Head { manifest, version: swap.version, pending: swap.pending };
        // Later ones are not in the new segments.
        shard.ended.retain(|_, at| *at > swap.version);
        self.done()
    }
}
