//! An index of claims by owner and creation time, and the measured sizes that count against users' quotas.

use std::ops::Bound;

use super::{Claimed, Claims};
use crate::claim::{self, Claim, ClaimId, Owner};
use crate::command::Measured;
use crate::id::Cid;
use crate::level::Feature;
use crate::pin::{Pin, SharedPin, direct};
use crate::state::ClusterState;
use crate::state::apply::Executed;
use crate::state::pins::Slot;

impl Claims {
    /// Adds a root's claims to the ledgers, or removes them. Its size must not change in between.
    pub(super) fn note(&mut self, slot: Slot, claims: &[Claim], is_in: bool) {
        let is_noted = |claim: &&Claim| {
            claim.id != ClaimId::FIRST && claim::is_indexed(claim.owner, &claim.name)
        };
        for claim in claims.iter().filter(is_noted) {
            let size = self.sizes.get(&slot).map_or(0, |size| u128::from(*size));
            let is_measured = self.sizes.contains_key(&slot);
            let ledger = self.ledgers.entry(claim.owner).or_default();
            if is_in {
                ledger.by_time.insert((claim.created_ms, claim.id), slot);
                ledger.unmeasured.extend((!is_measured).then_some((claim.id, slot)));
                ledger.bytes += size;
            } else {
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

    /// An owner's indexed claims with their pins, newest first. Both limits of the time are exclusive.
    pub fn indexed_claims(
        &self,
        owner: Owner,
        after_ms: Option<u64>,
        before_ms: Option<u64>,
    ) -> impl Iterator<Item = (Pin, Claim)> {
        let end = before_ms.map_or(Bound::Unbounded, |at| Bound::Excluded((at, ClaimId::FIRST)));
        let ledger = self.claims.ledgers.get(&owner).into_iter();
        let newest_first =
            ledger.flat_map(move |it| it.by_time.range((Bound::Unbounded, end)).rev());
        newest_first
            .take_while(move |((at_ms, _), _)| after_ms.is_none_or(|after| *at_ms > after))
            .filter_map(move |((_, id), slot)| self.numbered_claim(*slot, *id))
    }

    fn numbered_claim(&self, slot: Slot, id: ClaimId) -> Option<(Pin, Claim)> {
        let pin = self.pins.at(slot)?.read();
        let claim = match self.claims.roots.get(&slot)? {
            Claimed::Once { id, owner, constraint } => {
                Claim::only(&pin, *owner, *id, constraint.as_deref())
            }
            Claimed::Often(claims) => {
                claims.get(claims.binary_search_by_key(&id, |claim| claim.id).ok()?)?.clone()
            }
        };
        Some((pin, claim))
    }

    /// The claims on a pin of this state that are `wanted`, oldest first.
    pub fn claims_where(&self, pin: &Pin, wanted: impl Fn(&Claim) -> bool) -> Vec<Claim> {
        self.with_claims(&pin.spec.cid, |claims| {
            claims.iter().filter(|claim| wanted(claim)).cloned().collect()
        })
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
