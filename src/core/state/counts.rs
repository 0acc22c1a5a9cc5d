//! Pins by state and bytes by member, kept up to date with each change so that a summary reads no pin. The
//! overview, the alerts and the search of claims all read these counters.
//!
//! A pin's state also depends on who is up, which changes without a commit. So pins are grouped by their numbers of
//! replicas, as bitmaps of slots, and a count subtracts the replicas on members that are down.

use std::collections::{BTreeMap, BTreeSet};

use roaring::RoaringBitmap;

use super::ClusterState;
use super::pins::Slot;
use crate::access::Visibility;
use crate::claim::{self, Claim, Owner};
use crate::constraint::Constraint;
use crate::id::NodeId;
use crate::member::Member;
use crate::metrics::PinTally;
use crate::ops::PinSummary;
use crate::pin::{Pin, ReplicaState, direct};

mod archives;
mod down;
#[cfg(test)]
mod tests;

use down::DownReplicas;

/// A number of replicas and their size. The sum cannot overflow, whatever sizes callers state.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Volume {
    /// All of them.
    pub replicas: u64,
    /// Those whose pin has no size.
    pub without_size: u64,
    /// The sum of the others' sizes.
    pub bytes: u128,
}

impl Volume {
    fn note(&mut self, size_bytes: Option<u64>, is_in: bool) {
        let (without_size, bytes) = size_bytes.map_or((1, 0), |size| (0, u128::from(size)));
        if is_in {
            self.replicas += 1;
            self.without_size += without_size;
            self.bytes += bytes;
        } else {
            self.replicas = self.replicas.saturating_sub(1);
            self.without_size = self.without_size.saturating_sub(without_size);
            self.bytes = self.bytes.saturating_sub(bytes);
        }
    }
}

/// The replicas of one member.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Load {
    /// Those that are complete or being fetched.
    pub placed: Volume,
    /// Those that are being fetched.
    pub pending: Volume,
    /// Those that were completed since this state was loaded. Only its growth has a meaning, and it may restart at 0.
    pub completed: Volume,
}

/// All that the status of a pin without placement constraints depends on.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct Shape {
    min: usize,
    max: usize,
    /// Complete replicas on members that are up.
    live: usize,
    /// Assigned replicas on members that are up.
    coming: usize,
    /// Whether replicas that are coming do not make it available; see [`PinCounters::stranded`].
    needs_live: bool,
    has_failed: bool,
    /// Whether a complete or assigned replica is on a member that is down.
    has_down: bool,
}

impl Shape {
    /// As if all members were up.
    fn of(pin: &Pin, is_stranded: bool) -> Self {
        let live = pin.pinned_on().count();
        let coming = pin.replicas.values().filter(|it| it.state == ReplicaState::Assigned).count();
        Self {
            min: pin.spec.replicas_min.into(),
            max: pin.spec.replicas_max.into(),
            live,
            coming,
            needs_live: live > 0 || is_stranded,
            has_failed: live + coming < pin.replicas.len(),
            has_down: false,
        }
    }

    /// Counts pins of this shape that have no placement constraints.
    fn count(self, pins: u64, into: &mut PinSummary) {
        let is_waiting = self.coming > 0 || self.has_down;
        let status = match self.live {
            live if live > self.max => &mut into.by_status.surplus,
            live if live == self.max => &mut into.by_status.pinned,
            live if live >= self.min => &mut into.by_status.partial,
            live if !is_waiting && (live > 0 || self.has_failed) => &mut into.by_status.failed,
            _ => &mut into.by_status.pinning,
        };
        *status += pins;
        if (self.live, self.max) == (0, 0) {
            into.archived += pins;
        }
        if self.live < self.min.min(self.max) {
            self.count_below_minimum(pins, into);
        }
    }

    fn count_below_minimum(self, pins: u64, into: &mut PinSummary) {
        if self.live == 0 && (self.coming == 0 || self.needs_live) {
            into.unavailable += pins;
        } else if self.coming == 0 || self.live + self.coming < self.min {
            into.under_replicated += pins;
        }
    }
}

fn mark(slots: &mut RoaringBitmap, slot: Slot, is_in: bool) {
    if is_in {
        slots.insert(slot.0);
    } else {
        slots.remove(slot.0);
    }
}

/// [`mark`] in one of many bitmaps; an empty one is dropped.
fn mark_in<K: Ord + Clone>(all: &mut BTreeMap<K, RoaringBitmap>, key: &K, slot: Slot, is_in: bool) {
    let slots = all.entry(key.clone()).or_default();
    mark(slots, slot, is_in);
    if slots.is_empty() {
        all.remove(key);
    }
}

/// One member's counters. Its complete replicas are the rest of its holdings.
#[derive(Clone, Default, Debug)]
struct Holder {
    assigned: RoaringBitmap,
    failed: RoaringBitmap,
    load: Load,
}

/// The state of a replica, and the size of its pin.
type Held<'a> = (&'a ReplicaState, Option<u64>);

fn held_by<'a>(pin: Option<&'a Pin>, node: &NodeId, measured: Option<u64>) -> Option<Held<'a>> {
    let pin = pin?;
    Some((&pin.replicas.get(node)?.state, pin.spec.replica_bytes(measured)))
}

impl Holder {
    fn change(&mut self, slot: Slot, old: Option<Held<'_>>, new: Option<Held<'_>>) {
        if let Some(old) = old {
            self.note(slot, old, false);
        }
        let Some((state, size_bytes)) = new else { return };
        self.note(slot, (state, size_bytes), true);
        let was_incomplete = old.is_some_and(|(old, _)| *old != ReplicaState::Pinned);
        if was_incomplete && *state == ReplicaState::Pinned {
            self.load.completed.note(size_bytes, true);
        }
    }

    /// Adds a replica, or removes it as it was added.
    fn note(&mut self, slot: Slot, (state, size_bytes): Held<'_>, is_in: bool) {
        match state {
            ReplicaState::Pinned => self.load.placed.note(size_bytes, is_in),
            ReplicaState::Assigned => {
                mark(&mut self.assigned, slot, is_in);
                self.load.placed.note(size_bytes, is_in);
                self.load.pending.note(size_bytes, is_in);
            }
            ReplicaState::Failed { .. } => mark(&mut self.failed, slot, is_in),
        }
    }
}

/// What is derived from the pins.
#[derive(Clone, Default, Debug)]
pub(crate) struct PinCounters {
    groups: BTreeMap<Shape, RoaringBitmap>,
    holders: BTreeMap<NodeId, Holder>,
    /// Pins that have lost their last complete replica or failed on every holder, and have not been complete since.
    /// Once the planner assigns other holders, nothing else tells them from new pins. Older cluster versions do
    /// not save this, so masters may differ, and `apply` must not read it.
    pub(super) stranded: RoaringBitmap,
}

impl PinCounters {
    /// Follows a change of a pin; `None` means that it does not exist. Only what differs is touched, which for a
    /// holder's report is the pin's group and that holder.
    pub(super) fn change(
        &mut self,
        slot: Slot,
        before: Option<&Pin>,
        after: Option<&Pin>,
        measured: Option<u64>,
    ) {
        let old_shape = before.map(|pin| Shape::of(pin, self.stranded.contains(slot.0)));
        let is_stranded = after.is_some_and(|pin| {
            let now = Shape::of(pin, false);
            // A direct pin that becomes recursive is fetched like a new one.
            let is_direct = |pin: &Pin| direct::is_shallow(&pin.spec.metadata);
            let was_needed = || match before.zip(old_shape) {
                Some((before, old)) => old.needs_live && is_direct(before) == is_direct(pin),
                // It is being loaded.
                None => self.stranded.contains(slot.0),
            };
            now.live == 0 && now.max > 0 && ((now.has_failed && now.coming == 0) || was_needed())
        });
        mark(&mut self.stranded, slot, is_stranded);
        let new_shape = after.map(|pin| Shape::of(pin, is_stranded));
        if old_shape != new_shape {
            if let Some(shape) = &old_shape {
                mark_in(&mut self.groups, shape, slot, false);
            }
            if let Some(shape) = &new_shape {
                mark_in(&mut self.groups, shape, slot, true);
            }
        }
        let is_new = |node: &&NodeId| held_by(before, node, measured).is_none();
        let kept = before.into_iter().flat_map(|pin| pin.replicas.keys());
        let added = after.into_iter().flat_map(|pin| pin.replicas.keys()).filter(is_new);
        for node in kept.chain(added) {
            let (old, new) = (held_by(before, node, measured), held_by(after, node, measured));
            if old != new {
                self.holders.entry(*node).or_default().change(slot, old, new);
            }
        }
    }

    /// Follows a change of a pin's measured size.
    pub(super) fn resize(&mut self, slot: Slot, pin: &Pin, old: Option<u64>, new: Option<u64>) {
        for node in pin.replicas.keys() {
            let (old, new) = (held_by(Some(pin), node, old), held_by(Some(pin), node, new));
            self.holders.entry(*node).or_default().change(slot, old, new);
        }
    }

    /// The pins that have fewer complete replicas than their minimum, even if all members are up.
    pub(super) fn below_minimum(&self) -> impl Iterator<Item = &RoaringBitmap> {
        self.groups.iter().filter(|(shape, _)| shape.live < shape.min).map(|(_, pins)| pins)
    }

    /// The same for their target.
    pub(super) fn below_target(&self) -> impl Iterator<Item = &RoaringBitmap> {
        self.groups.iter().filter(|(shape, _)| shape.live < shape.max).map(|(_, pins)| pins)
    }

    /// A member has no replica any more.
    pub(super) fn forget(&mut self, node: NodeId) {
        self.holders.remove(&node);
    }
}

/// A constraint, with the minimum and the target of the replicas that satisfy it.
type Place = (Constraint, u16, u16);

/// What is derived from the claims.
#[derive(Clone, Default, Debug)]
pub(super) struct ClaimCounters {
    /// Roots that only the index, only mutable files or only layouts claim.
    pub(super) internal: RoaringBitmap,
    /// Roots that [`Visibility::Shared`] does not show.
    private: RoaringBitmap,
    /// Roots with placement constraints, once for each of their placements.
    places: BTreeMap<Place, RoaringBitmap>,
}

impl ClaimCounters {
    /// Adds all claims of a root, or removes them as they were added.
    pub(super) fn note(&mut self, slot: Slot, claims: &[Claim], is_in: bool) {
        let is_index = matches!(claims, [only] if only.owner == Owner::Index);
        if is_index
            || [Owner::Files, Owner::Parts]
                .iter()
                .any(|owner| claims.iter().all(|it| it.owner == *owner))
        {
            mark(&mut self.internal, slot, is_in);
        }
        if !claims.iter().any(|claim| Visibility::Shared.shows(claim.owner)) {
            mark(&mut self.private, slot, is_in);
        }
        for place in claim::placements(claims.iter()) {
            let place = (place.constraint, place.replicas_min, place.replicas_max);
            mark_in(&mut self.places, &place, slot, is_in);
        }
    }
}

/// Pins with placement constraints, by the states of their placements.
#[derive(Default)]
struct Constrained {
    all: RoaringBitmap,
    /// With a placement below its target.
    below_target: RoaringBitmap,
    /// With a placement below its minimum.
    below_minimum: RoaringBitmap,
    /// With a placement that has not failed.
    not_failed: RoaringBitmap,
}

impl ClusterState {
    /// The pins that need a replica and have no complete one, in the order of their slots.
    pub(crate) fn pins_without_replica(
        &self,
        after: Option<Slot>,
    ) -> impl Iterator<Item = (Slot, Pin)> {
        let groups = self.counters.groups.iter().filter(|(it, _)| it.live == 0 && it.max > 0);
        let mut slots = groups.fold(RoaringBitmap::new(), |all, (_, pins)| all | pins);
        if let Some(after) = after {
            slots.remove_range(..=after.0);
        }
        slots.into_iter().map(Slot).filter_map(|slot| Some((slot, self.pins.at(slot)?.read())))
    }

    /// The pins that have never been complete, and have a failed replica.
    pub fn new_failed_pins(&self) -> impl Iterator<Item = Pin> {
        let failed = self.counters.holders.values().filter(|it| !it.failed.is_empty());
        let slots =
            failed.fold(RoaringBitmap::new(), |all, it| all | (&it.failed & &self.never_complete));
        slots.into_iter().filter_map(|slot| Some(self.pins.at(Slot(slot))?.read()))
    }

    /// The replicas that are placed on a member.
    pub fn load_of(&self, node: NodeId) -> Load {
        self.counters.holders.get(&node).map(|holder| holder.load).unwrap_or_default()
    }

    /// The slots of the unverified pins that are complete on a member. Internal roots are left out, because each small
    /// change of them would walk a whole tree.
    pub(crate) fn unverified_on(&self, node: NodeId) -> RoaringBitmap {
        let Some((all, holder)) = self.holdings.get(&node).zip(self.counters.holders.get(&node))
        else {
            return RoaringBitmap::new();
        };
        let unverified = &self.claims.sizes.unverified & all.slots();
        unverified - &holder.assigned - &holder.failed - &self.claims.counters.internal
    }

    /// See [`PinCounters::stranded`].
    pub(crate) fn is_stranded(&self, pin: &Pin) -> bool {
        self.pins.slot(&pin.spec.cid).is_some_and(|slot| self.counters.stranded.contains(slot.0))
    }

    /// The pins that a caller can list, by state. The replicas of members that are `away` do not count.
    pub(crate) fn count_pins(&self, away: &BTreeSet<NodeId>, visibility: Visibility) -> PinSummary {
        let (mut lost, laid_out) = (self.lost_archives(away), self.slots_with_layouts());
        self.keep_visible(&mut lost, visibility);
        let apart = &lost | laid_out;
        let mut constrained = Constrained::default();
        for (place, pins) in &self.claims.counters.places {
            let mut pins = pins - &apart;
            self.keep_visible(&mut pins, visibility);
            self.judge_place(place, &pins, away, &mut constrained);
        }
        let Constrained { all, below_target, below_minimum, not_failed } = constrained;
        let failed = all.len() - not_failed.len();
        let by_status = PinTally {
            pinned: all.len() - below_target.len(),
            partial: below_target.len() - below_minimum.len(),
            pinning: below_minimum.len() - failed,
            failed: failed + lost.len(),
            surplus: 0,
        };
        let mut counts = PinSummary { by_status, unavailable: lost.len(), ..PinSummary::default() };
        let down = self.down_replicas(away);
        for (shape, pins) in &self.counters.groups {
            let mut pins = pins - &apart;
            self.keep_visible(&mut pins, visibility);
            for (shape, number) in down.split(*shape, &(&pins & &below_minimum)) {
                shape.count_below_minimum(number, &mut counts);
            }
            if shape.max == 0 {
                counts.archived += pins.intersection_len(&all);
            }
            pins -= &all;
            for (shape, number) in down.split(*shape, &pins) {
                shape.count(number, &mut counts);
            }
        }
        counts
    }

    fn slots_with_layouts(&self) -> RoaringBitmap {
        let pins = self.layouts.roots().filter_map(|root| self.pin_at(root));
        pins.filter(|(_, pin)| pin.spec.replicas_max > 0).map(|(slot, _)| slot.0).collect()
    }

    /// The pins that a caller can list and [`ClusterState::count_pins`] leaves out, because their parts decide.
    pub(crate) fn pins_with_layouts(&self, visibility: Visibility) -> impl Iterator<Item = Pin> {
        let mut slots = self.slots_with_layouts();
        self.keep_visible(&mut slots, visibility);
        slots.into_iter().filter_map(|slot| Some(self.pins.at(Slot(slot))?.read()))
    }

    fn down_replicas(&self, away: &BTreeSet<NodeId>) -> DownReplicas {
        let mut members = Vec::new();
        for (node, holdings) in self.holdings.iter().filter(|(node, _)| !self.is_up(**node, away)) {
            members.extend(self.counters.holders.get(node).map(|it| (holdings.slots(), it)));
        }
        DownReplicas::of(&members)
    }

    pub fn is_up(&self, node: NodeId, away: &BTreeSet<NodeId>) -> bool {
        !away.contains(&node) && self.members.get(&node).is_some_and(Member::is_present)
    }

    fn keep_visible(&self, pins: &mut RoaringBitmap, visibility: Visibility) {
        match visibility {
            Visibility::All => *pins -= &self.claims.counters.internal,
            Visibility::Shared => *pins -= &self.claims.counters.private,
            Visibility::Only(user) => match self.claims.ledgers.get(&Owner::User(user)) {
                Some(ledger) => *pins &= ledger.slots(),
                None => pins.clear(),
            },
        }
    }

    /// Adds the states of one placement of these pins.
    fn judge_place(
        &self,
        (constraint, min, max): &Place,
        pins: &RoaringBitmap,
        away: &BTreeSet<NodeId>,
        into: &mut Constrained,
    ) {
        let (min, max) = (usize::from(*min.min(max)), usize::from(*max));
        // Element N has the pins with at least N live replicas.
        let mut at_least = vec![RoaringBitmap::new(); max + 1];
        at_least[0] = pins.clone();
        let (mut waiting, mut tried) = (RoaringBitmap::new(), RoaringBitmap::new());
        for (node, holdings) in &self.holdings {
            if self.members.get(node).is_some_and(|member| !constraint.admits(member)) {
                continue;
            }
            let Some(holder) = self.counters.holders.get(node) else { continue };
            let held = pins & holdings.slots();
            tried |= &held;
            let placed = held - &holder.failed;
            if !self.is_up(*node, away) {
                waiting |= &placed;
                continue;
            }
            waiting |= &placed & &holder.assigned;
            let live = placed - &holder.assigned;
            for count in (1..=max).rev() {
                let reached = &at_least[count - 1] & &live;
                at_least[count] |= &reached;
            }
        }
        let below_minimum = pins - &at_least[min];
        let failed = (&below_minimum - &waiting) & &tried;
        into.all |= pins;
        into.below_target |= pins - &at_least[max];
        into.below_minimum |= &below_minimum;
        into.not_failed |= pins - &failed;
    }
}
