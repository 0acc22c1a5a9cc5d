//! A pin's copies as its claims see them: what is wanted in particular places is planned for each of those, and
//! the pin has the union.

use std::collections::BTreeSet;

use super::plan::{Census, Plan, Urgency, When, plan};
use crate::constraint::Constraint;
use crate::id::NodeId;
use crate::limits;
use crate::pin::Pin;
use crate::replicas::placement::Fleet;
use crate::state::ClusterState;

/// A pin's copies.
pub(super) struct Copies {
    /// By the places where they are wanted; a single part if that does not matter.
    parts: Vec<Part>,
    /// Those that are wanted nowhere.
    surplus: BTreeSet<NodeId>,
    /// Since when every counted member has been there.
    settled_since_ms: u64,
}

struct Part {
    constraint: Constraint,
    census: Census,
}

impl Copies {
    pub(super) fn of(pin: &Pin, state: &ClusterState, away: &BTreeSet<NodeId>) -> Self {
        let mut whole = Census::of(pin, state.members(), away);
        // A lost holder of a shard keeps the other shards out of its failure domain for as long as it is listed.
        let is_lost = |node: &NodeId| state.members().get(node).is_some_and(|it| !it.is_present());
        let goes = |node: &NodeId| {
            state.is_retired(*node) || is_lost(node) && state.is_shard(&pin.spec.cid)
        };
        whole.retired = pin.replicas.keys().copied().filter(goes).collect();
        let settled_since_ms = whole.settled_since_ms;
        let placements = state.placements(pin);
        if placements.is_empty() {
            let part = Part { constraint: Constraint::default(), census: whole };
            return Self { parts: vec![part], surplus: BTreeSet::new(), settled_since_ms };
        }
        let (mut parts, mut counted) = (Vec::new(), BTreeSet::new());
        let (fleet, mut gone) = (Fleet::of(state), std::mem::take(&mut whole.gone));
        for place in placements {
            let mut census = whole.in_place(&pin.spec.cid, &fleet, &place, &counted);
            census.gone = std::mem::take(&mut gone);
            counted.extend(census.listed());
            parts.push(Part { constraint: place.constraint, census });
        }
        let surplus = whole.listed().filter(|node| !counted.contains(node)).collect();
        Self { parts, surplus, settled_since_ms }
    }

    fn all(&self, holds: impl Fn(&Census) -> bool) -> bool {
        self.parts.iter().all(|part| holds(&part.census))
    }

    /// Whether no copy is on its way.
    pub(super) fn are_still(&self) -> bool {
        self.all(|census| census.waiting.is_empty())
    }

    /// Whether a replacement for a lost or leaving replica is being copied.
    pub(super) fn are_being_replaced(&self) -> bool {
        self.parts.iter().any(|part| part.census.is_replacing())
    }

    /// Whether there are as many durable ones as aimed at.
    pub(super) fn are_complete(&self) -> bool {
        self.all(|census| census.pinned.len() >= census.max)
    }

    /// Whether the minimum is there, on members that stay.
    pub(super) fn are_safe(&self) -> bool {
        self.all(|census| census.live() >= census.min && census.leaving.is_empty())
    }

    pub(super) fn has_live(&self) -> bool {
        !self.all(|census| census.live() == 0)
    }

    /// Whether there were durable copies and all of them are out of reach.
    pub(super) fn are_lost(&self) -> bool {
        !self.has_live() && self.parts.iter().any(|part| part.census.lost_every_copy())
    }

    /// How soon holders have to be found; `None` if there are enough.
    pub(super) fn urgency(&self, pin: &Pin) -> Option<Urgency> {
        let missing = self.parts.iter().filter(|part| part.census.missing() > 0);
        missing.map(|part| part.census.urgency(pin)).min()
    }

    /// When surplus copies may be released, if there are some.
    pub(super) fn surplus_settles_ms(&self, settle_ms: u64) -> Option<u64> {
        let own = !self.surplus.is_empty() && self.are_complete();
        let own = own.then(|| self.settled_since_ms.saturating_add(settle_ms));
        let parts = self.parts.iter().filter_map(|part| part.census.surplus_settles_ms(settle_ms));
        parts.chain(own).min()
    }

    /// Whether there is something to release.
    pub(super) fn are_untidy(&self, now_ms: u64, settle_ms: u64) -> bool {
        self.surplus_settles_ms(settle_ms).is_some_and(|at_ms| at_ms <= now_ms)
            || self.parts.iter().any(|part| part.census.is_untidy(now_ms, settle_ms))
    }

    /// What to propose. A copy goes when nobody wants it any more.
    pub(super) fn plan(self, pin: &Pin, fleet: &Fleet<'_>, when: When<'_>) -> Plan {
        let mut whole = Plan::default();
        let (mut kept, mut is_done, mut is_safe) = (BTreeSet::new(), true, false);
        for Part { constraint, mut census } in self.parts {
            // Who was found for one place may be in another one as well.
            let found = whole.add.iter().filter(|node| fleet.admits(&constraint, **node));
            census.waiting.extend(found.take(census.missing()).copied().collect::<Vec<_>>());
            let part = plan(pin, &census, &constraint, fleet, when);
            // Nobody waits for a place in which there is nobody.
            let can_get = census.waiting.len() + part.add.len();
            is_done &= census.pinned.len() >= census.max || can_get == 0;
            is_safe |= census.pinned.len() >= census.min;
            kept.extend(census.listed().filter(|node| !part.remove.contains(node)));
            whole.remove.extend(part.remove);
            let news = part.add.into_iter().filter(|node| !whole.add.contains(node));
            whole.add.extend(news.collect::<Vec<_>>());
            whole.exhausted |= part.exhausted;
            whole.concern = whole.concern.or(part.concern);
        }
        let is_settled =
            is_done && self.settled_since_ms.saturating_add(when.settle_ms) <= when.now_ms;
        if is_safe && (is_settled || pin.replicas.len() >= limits::ALLOCATIONS_MAX) {
            whole.remove.extend(&self.surplus);
        }
        whole.remove.retain(|node| !kept.contains(node));
        // What finds no room in the pin would be proposed again at once.
        let stay = pin.replicas.keys().filter(|node| !whole.remove.contains(node));
        let mut room = limits::ALLOCATIONS_MAX.saturating_sub(stay.count());
        whole.add.retain(|node| {
            let has_place = pin.replicas.contains_key(node);
            let left = if has_place { Some(room) } else { room.checked_sub(1) };
            room = left.unwrap_or(0);
            left.is_some()
        });
        whole
    }
}
