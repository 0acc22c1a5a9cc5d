//! Finding an owner's indexed claims by name, metadata and status, without reading the pins that cannot match.

use std::collections::BTreeSet;
use std::ops::Bound;

use roaring::RoaringBitmap;

use super::ledger::Ledger;
use crate::claim::{Claim, ClaimId, Owner, Source};
use crate::id::NodeId;
use crate::member::Member;
use crate::pin::Pin;
use crate::pin::network::ORIGINS_KEY;
use crate::state::ClusterState;
use crate::state::pins::Slot;

/// A hash of something that claims are looked up by. Texts are hashed in lower case, so whoever finds a claim by one
/// must still compare them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Term(u64);

impl Term {
    /// The requests of the Pinning Service API. No text has this term.
    pub(crate) const REQUEST: Self = Self(0);

    /// The term of a metadata entry or, without a key, of a name. `None` if such entries are not indexed.
    pub(crate) fn of(key: Option<&str>, text: &str) -> Option<Self> {
        // A pin normalizes the origins of its only claim, and a missing value compares as the empty text.
        if key == Some(ORIGINS_KEY) || text.is_empty() {
            return None;
        }
        let mut hasher = blake3::Hasher::new();
        hasher.update(key.unwrap_or_default().as_bytes()).update(&[0]);
        let mut start = [0; 8];
        hasher.update(text.to_lowercase().as_bytes()).finalize_xof().fill(&mut start);
        Some(Self(u64::from_le_bytes(start).max(1)))
    }

    pub(super) fn all_of(claim: &Claim) -> impl Iterator<Item = Self> {
        let entries = claim.metadata.iter().filter_map(|(key, text)| Self::of(Some(key), text));
        let request = (claim.source == Source::PinningService).then_some(Self::REQUEST);
        entries.chain(Self::of(None, &claim.name)).chain(request)
    }
}

/// An entry of the index.
#[derive(Clone, Copy)]
pub(crate) struct Hit {
    id: ClaimId,
    slot: Slot,
}

/// One owner's index.
pub(crate) struct Search<'a> {
    state: &'a ClusterState,
    ledger: &'a Ledger,
    owner: Owner,
    /// The roots on which a claim may lack its minimum number of replicas. All other claims have it.
    uncertain: RoaringBitmap,
}

impl ClusterState {
    /// `None` if the owner has no indexed claim. The replicas of members that are `away` do not count.
    pub(crate) fn search(&self, owner: Owner, away: &BTreeSet<NodeId>) -> Option<Search<'_>> {
        let ledger = self.claims.ledgers.get(&owner)?;
        let mut uncertain = ledger.constrained.clone();
        uncertain |= &ledger.roots & self.without_any_copy(away);
        for pins in self.counters.below_minimum() {
            uncertain |= &ledger.roots & pins;
        }
        for (node, holdings) in &self.holdings {
            if away.contains(node) || !self.members.get(node).is_some_and(Member::is_present) {
                uncertain |= &ledger.roots & holdings.slots();
            }
        }
        Some(Search { state: self, ledger, owner, uncertain })
    }
}

impl<'a> Search<'a> {
    /// The claims that have the rarest of these terms, or all if there is no term, newest first. Both limits of the time
    /// are exclusive.
    pub(crate) fn hits(
        &self,
        terms: &[Term],
        after_ms: Option<u64>,
        before_ms: Option<u64>,
    ) -> Box<dyn Iterator<Item = Hit> + 'a> {
        let ledger = self.ledger;
        let end = (before_ms.unwrap_or(u64::MAX), ClaimId::FIRST);
        let hit = move |at_ms: u64, id: ClaimId, slot: Slot| {
            after_ms.is_none_or(|after| at_ms > after).then_some(Hit { id, slot })
        };
        let with = |term: Term| {
            let start = Bound::Included((term, 0, ClaimId::FIRST));
            let entries = ledger.by_term.range((start, Bound::Excluded((term, end.0, end.1))));
            entries.rev().map_while(move |((_, at_ms, id), slot)| hit(*at_ms, *id, *slot))
        };
        let rarest = match terms {
            [] => {
                let entries = ledger.by_time.range(..end).rev();
                return Box::new(entries.map_while(move |((at, id), slot)| hit(*at, *id, *slot)));
            }
            [only] => *only,
            // Advancing all in turn takes no longer for a term that every claim has.
            [first, ..] => {
                let mut lists: Vec<_> = terms.iter().map(|term| (*term, with(*term))).collect();
                let ended = std::iter::repeat_with(|| {
                    lists.iter_mut().find_map(|(term, list)| list.next().is_none().then_some(*term))
                });
                ended.flatten().next().unwrap_or(*first)
            }
        };
        Box::new(with(rarest))
    }

    /// Whether the index alone shows that the claim has its minimum number of replicas.
    pub(crate) fn has_minimum(&self, hit: Hit) -> bool {
        !self.uncertain.contains(hit.slot.0)
    }

    /// The owner's claims that may lack their minimum number of replicas, in no order.
    pub(crate) fn uncertain(&self) -> impl Iterator<Item = (Pin, Claim)> {
        let pins = self.uncertain.iter().filter_map(|slot| self.state.pins.at(Slot(slot)));
        pins.flat_map(|pin| {
            let pin = pin.read();
            let claims = self.state.claims_where(&pin, |claim| claim.owner == self.owner);
            claims.into_iter().map(move |claim| (pin.clone(), claim))
        })
    }

    pub(crate) fn read(&self, Hit { id, slot }: Hit) -> Option<(Pin, Claim)> {
        let pin = self.state.pins.at(slot)?.read();
        let claims = self.state.claims.roots.get(&slot)?.read(&pin);
        let claim = claims.get(claims.binary_search_by_key(&id, |claim| claim.id).ok()?)?.clone();
        Some((pin, claim))
    }
}

#[cfg(test)]
mod tests;
