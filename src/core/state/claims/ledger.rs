//! An index of claims by owner and creation time, and the measured sizes that count against users' quotas.

use std::collections::{BTreeMap, BTreeSet};

use roaring::RoaringBitmap;

use super::search::Term;
use super::{Claimed, Claims};
use crate::claim::{self, Claim, ClaimId, Owner};
use crate::cluster::delta::Change;
use crate::command::{Measured, Verified};
use crate::id::Cid;
use crate::level::Feature;
use crate::ops::PinnedRoot;
use crate::pin::{ContentKind, Pin, PinSpec, SharedPin, direct};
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
    /// Follows a change of the size in a root's pin, which counts against the limits of leechers.
    pub(super) fn recount(&mut self, claims: &[Claim], old: Option<u64>, new: Option<u64>) {
        for claim in claims.iter().filter(|_| old != new) {
            self.discount(claim.owner, old);
            self.count(claim.owner, new);
        }
    }

    /// Adds all claims of a root to the ledgers, or removes them. Its size must not change in between.
    pub(super) fn note(&mut self, slot: Slot, claims: &[Claim], is_in: bool) {
        self.counters.note(slot, claims, is_in);
        let is_noted = |claim: &&Claim| {
            claim.id != ClaimId::FIRST && claim::is_indexed(claim.owner, &claim.name)
        };
        for claim in claims.iter().filter(is_noted) {
            let size = self.sizes.get(slot).map_or(0, u128::from);
            let is_measured = self.sizes.get(slot).is_some();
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
        self.claims.sizes.get(self.pins.slot(cid)?)
    }

    /// The measured size of a pin, or else the stated one.
    pub fn known_bytes(&self, spec: &PinSpec) -> Option<u64> {
        self.measured_bytes(&spec.cid).or(spec.size_bytes)
    }

    /// See [`PinSpec::replica_bytes`].
    pub fn replica_bytes(&self, spec: &PinSpec) -> Option<u64> {
        spec.replica_bytes(self.measured_bytes(&spec.cid))
    }

    pub(crate) fn root_at(&self, slot: u32) -> Option<PinnedRoot> {
        let spec = self.pins.at(Slot(slot))?.read().spec;
        Some(PinnedRoot { is_direct: direct::is_direct(&spec.metadata), cid: spec.cid })
    }

    /// The root's claims must not be in the ledgers meanwhile.
    pub(in crate::state) fn set_size(&mut self, slot: Slot, size_bytes: Option<u64>) {
        if let Some(pin) = self.pins.at(slot) {
            self.counters.resize(slot, &pin.read(), self.claims.sizes.get(slot), size_bytes);
            self.claims.sizes.set(slot, size_bytes);
        }
    }

    /// Whether a user or leecher who may have stated a pin's unverified size has removed its last claim.
    pub(super) fn takes_stated_size(&self, slot: Slot, ended: &[Claim], left: &[Claim]) -> bool {
        let has_left = |claim: &Claim| {
            matches!(claim.owner, Owner::User(_) | Owner::Node(_))
                && left.iter().all(|other| other.owner != claim.owner)
        };
        self.level().has(Feature::VerifiedSizes)
            && !self.is_standalone
            && self.claims.sizes.verified(slot).is_none()
            && ended.iter().any(has_left)
    }

    pub(in crate::state) fn verify_sizes(
        &mut self,
        sizes: &[Verified],
        out: &mut Vec<Change>,
    ) -> Executed {
        for Verified { root, size } in sizes {
            let Some((slot, mut pin)) = self.pin_at(&root.cid) else { continue };
            if direct::is_direct(&pin.spec.metadata) != root.is_direct {
                continue;
            }
            let stated = pin.spec.size_bytes;
            let content =
                stated.map(|it| it.min(size.content_bytes_max).max(size.content_bytes_min));
            let claims = self.claims.take(slot, &pin);
            self.set_size(slot, Some(size.block_bytes));
            self.claims.sizes.unverified.remove(slot.0);
            self.claims.recount(&claims, stated, content);
            self.claims.put(slot, claims);
            pin.spec.size_bytes = content;
            if pin.spec.kind != ContentKind::Unknown && !root.is_direct {
                pin.spec.kind = size.kind;
            }
            self.put_pin(&root.cid, Some(pin), out);
        }
        self.done()
    }

    pub(in crate::state) fn record_sizes(&mut self, sizes: &[Measured]) -> Executed {
        for Measured { cid, is_direct, size_bytes } in sizes {
            let Some((slot, pin)) = self.pin_at(cid) else { continue };
            // The pin may keep other blocks by now than those that were measured.
            if direct::is_direct(&pin.spec.metadata) == *is_direct {
                let claims = self.claims.take(slot, &pin);
                self.set_size(slot, Some(*size_bytes));
                self.claims.put(slot, claims);
            }
        }
        self.done()
    }
}
