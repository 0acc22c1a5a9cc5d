//! An index of claims by owner and creation time, and the measured sizes that count against users' quotas.

use std::collections::{BTreeMap, BTreeSet};

use roaring::RoaringBitmap;

use super::search::Term;
use super::{Claimed, Claims};
use crate::claim::{self, Claim, ClaimId, Owner};
use crate::command::Measured;
use crate::id::Cid;
use crate::level::Feature;
use crate::pin::{Pin, SharedPin, direct};
use crate::state::ClusterState;
use crate::state::apply::Executed;
use crate::state::pins::Slot;

/// The indexed claims of one owner.
#[derive(Clone, PartialEq, Default, Debug)]
pub(in crate::state) struct Ledger {
    pub(in crate::state) by_time: BTreeMap<(u64, ClaimId), Slot>,
    pub(super) by_term: BTreeMap<(Term, u64, ClaimId), Slot>,
    pub(super) roots: RoaringBitmap,
    /// The roots on which one of them has a placement constraint.
    pub(super) constrained: RoaringBitmap,
    /// Those whose root has no measured size.
    pub(in crate::state) unmeasured: BTreeSet<(ClaimId, Slot)>,
    /// The sum of the others' sizes. It cannot overflow, whatever holders report.
    pub(in crate::state) bytes: u128,
}

impl Ledger {
    /// The slots of its roots.
    pub(in crate::state) fn slots(&self) -> &RoaringBitmap {
        &self.roots
    }
}

impl Claims {
    /// Adds all claims of a root to the ledgers, or removes them. Its size must not change in between.
    pub(super) fn note(&mut self, slot: Slot, claims: &[Claim], is_in: bool) {
        self.counters.note(slot, claims, is_in);
        let is_noted = |claim: &&Claim| {
            claim.id != ClaimId::FIRST && claim::is_indexed(claim.owner, &claim.name)
        };
        for claim in claims.iter().filter(is_noted) {
            let size = self.sizes.get(&slot).map_or(0, |size| u128::from(*size));
            let is_measured = self.sizes.contains_key(&slot);
            let ledger = self.ledgers.entry(claim.owner).or_default();
            let terms = Term::all_of(claim).map(|term| (term, claim.created_ms, claim.id));
            if is_in {
                ledger.by_term.extend(terms.map(|key| (key, slot)));
                ledger.roots.insert(slot.0);
                if !claim.constraint.is_anywhere() {
                    ledger.constrained.insert(slot.0);
                }
                ledger.by_time.insert((claim.created_ms, claim.id), slot);
                ledger.unmeasured.extend((!is_measured).then_some((claim.id, slot)));
                ledger.bytes += size;
            } else {
                for key in terms {
                    ledger.by_term.remove(&key);
                }
                ledger.roots.remove(slot.0);
                ledger.constrained.remove(slot.0);
                ledger.by_time.remove(&(claim.created_ms, claim.id));
                ledger.unmeasured.remove(&(claim.id, slot));
                ledger.bytes = ledger.bytes.saturating_sub(size);
            }
            if ledger.by_time.is_empty() {
                self.ledgers.remove(&claim.owner);
            }
        }
    }
}

impl ClusterState {
    /// Whether a new claim gets a unique creation time, and with it a number of its own.
    pub(super) fn is_timed(&self, owner: Owner, name: &str) -> bool {
        claim::is_indexed(owner, name) && self.level().has(Feature::Users)
    }

    /// The creation time of a new claim. In a burst it runs ahead of the clock, by a millisecond for each claim.
    pub(super) fn creation_ms(&self, owner: Owner, name: &str) -> u64 {
        if !self.is_timed(owner, name) {
            return self.clock_ms;
        }
        let latest = self.claims.ledgers.get(&owner).and_then(|it| it.by_time.last_key_value());
        latest.map_or(0, |((at_ms, _), _)| at_ms.saturating_add(1)).max(self.clock_ms)
    }

    /// The claims on a pin of this state that are `wanted`, oldest first.
    pub fn claims_where(&self, pin: &Pin, wanted: impl Fn(&Claim) -> bool) -> Vec<Claim> {
        self.with_claims(&pin.spec.cid, |claims| {
            claims.iter().filter(|claim| wanted(claim)).cloned().collect()
        })
    }

    /// Whether the owner of every claim on a pinned root passes a test.
    pub fn are_all_owners(&self, cid: &Cid, test: impl Fn(Owner) -> bool) -> bool {
        if self.claims.roots.is_empty() {
            return test(Owner::Cluster);
        }
        match self.pins.slot(cid).and_then(|slot| self.claims.roots.get(&slot)) {
            None => test(Owner::Cluster),
            Some(Claimed::Once { owner, .. }) => test(*owner),
            Some(Claimed::Often(claims)) => claims.iter().all(|claim| test(claim.owner)),
        }
    }

    /// The roots of an owner's indexed claims, once for each claim.
    pub fn roots_of(&self, owner: Owner) -> impl Iterator<Item = Cid> {
        let slots = self.claims.ledgers.get(&owner).into_iter().flat_map(|it| it.by_time.values());
        slots.filter_map(move |slot| self.pins.at(*slot)).map(SharedPin::cid)
    }

    /// The size of a pinned root, once a holder has measured it.
    pub fn measured_bytes(&self, cid: &Cid) -> Option<u64> {
        self.claims.sizes.get(&self.pins.slot(cid)?).copied()
    }

    pub(in crate::state) fn record_sizes(&mut self, sizes: &[Measured]) -> Executed {
        for Measured { cid, is_direct, size_bytes } in sizes {
            let Some((slot, pin)) = self.pin_at(cid) else { continue };
            // The pin may keep other blocks by now than those that were measured.
            if direct::is_direct(&pin.spec.metadata) == *is_direct {
                let claims = self.claims.take(slot, &pin);
                self.claims.sizes.insert(slot, *size_bytes);
                self.claims.put(slot, claims);
            }
        }
        self.done()
    }
}
