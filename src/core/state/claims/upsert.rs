//! Making, updating, renaming and replacing claims, each in one step.

use std::collections::BTreeSet;

use crate::claim::options::{Options, Predecessor};
use crate::claim::{self, Claim, ClaimId, Key, Owner, REPLACED_PREFIX, REPLACED_TTL_MS, Source};
use crate::cluster::delta::Change;
use crate::command::{Outcome, Placed, PlacedClaim, Refusal, Upsert};
use crate::id::{Cid, NodeId};
use crate::layout::{self, Code};
use crate::level::Feature;
use crate::limits;
use crate::member::Member;
use crate::pin::{Pin, PinSpec, Replicas, SharedPin, direct};
use crate::state::ClusterState;
use crate::state::apply::Executed;
use crate::state::sites::check_not_published;

#[cfg(test)]
mod tests;

impl ClusterState {
    pub(in crate::state) fn key<'a>(&self, owner: Owner, source: Source, name: &'a str) -> Key<'a> {
        Key {
            owner,
            source: self.level().has(Feature::TypedClaims).then_some(source),
            name,
            is_shared: self.is_standalone && claim::is_shared(owner, source),
        }
    }

    /// The key of a claim whose command has no field for the source.
    pub(in crate::state) fn implied_key<'a>(&self, owner: Owner, spec: &'a PinSpec) -> Key<'a> {
        self.key(owner, Source::implied(&spec.name, spec.expires_ms.is_some()), &spec.name)
    }

    /// Describes the options of the owner's present claim that an upsert would remove.
    pub fn dropped_by(&self, owner: Owner, upsert: &Upsert) -> Vec<String> {
        let PlacedClaim { placed: Placed { spec, .. }, constraint } = &upsert.claim;
        let key = self.key(owner, upsert.source, &spec.name);
        let replaced =
            upsert.replaces.as_deref().filter(|old| changes_privacy(&old.cid, &spec.cid));
        let replaced = replaced.and_then(|old| self.predecessor(owner, old));
        self.with_claims(&spec.cid, |claims| {
            let old = claims.iter().filter(|claim| key.supersedes(claim)).chain(&replaced);
            old.flat_map(|old| Options::from(old).dropped_by(&Options::of(spec, constraint)))
                .collect()
        })
    }

    pub(in crate::state) fn judge_upsert(
        &self,
        owner: Owner,
        upsert: &Upsert,
    ) -> Result<(), Refusal> {
        let Upsert { source, claim, replaces } = upsert;
        let (cid, key) =
            (&claim.placed.spec.cid, self.key(owner, *source, &claim.placed.spec.name));
        if let Some(old) = replaces {
            let found = self.predecessor(owner, old);
            let found = found.ok_or_else(|| Refusal::NotPinned { cid: old.cid.clone() })?;
            check_not_published(&old.cid, &found)?;
            if old.expected.as_ref().is_some_and(|it| *it != Options::from(&found)) {
                return Err(Refusal::StaleRevision);
            }
            if old.has_successor {
                let exists =
                    self.with_claims(cid, |claims| claims.iter().any(|it| key.supersedes(it)));
                return if exists { Ok(()) } else { Err(Refusal::NotPinned { cid: cid.clone() }) };
            }
        }
        self.judge_keyed(key, claim)
    }

    fn predecessor(&self, owner: Owner, old: &Predecessor) -> Option<Claim> {
        let key = self.key(owner, old.source, &old.name);
        self.with_claims(&old.cid, |claims| claims.iter().find(|it| key.is(it)).cloned())
    }

    pub(in crate::state) fn claim_many(
        &mut self,
        owner: Owner,
        claims: &[PlacedClaim],
        out: &mut Vec<Change>,
    ) -> Executed {
        let upsert = |claim: &PlacedClaim| {
            let source = self.implied_key(owner, &claim.placed.spec).source.unwrap_or_default();
            Upsert { source, claim: claim.clone(), replaces: None }
        };
        let upserts: Vec<Upsert> = claims.iter().map(upsert).collect();
        self.upsert_many(owner, &upserts, out)
    }

    /// Each takes effect or is refused by itself.
    pub(in crate::state) fn upsert_many(
        &mut self,
        owner: Owner,
        upserts: &[Upsert],
        out: &mut Vec<Change>,
    ) -> Executed {
        let mut refused = Vec::new();
        for (at, upsert) in (0..).zip(upserts) {
            if let Err(refusal) = self.judge_upsert(owner, upsert) {
                refused.push((at, refusal));
                continue;
            }
            let spec = &upsert.claim.placed.spec;
            let key = self.key(owner, upsert.source, &spec.name);
            if upsert.replaces.is_none() && self.is_lesser_offer(key, spec) {
                continue;
            }
            if !upsert.replaces.as_ref().is_some_and(|old| old.has_successor) {
                self.put_claim(key, &upsert.claim, out);
                self.track_batch(key, &spec.cid);
            }
            if let Some(old) = &upsert.replaces {
                self.replace(old, key, spec, out);
            } else if upsert.source.is_one_per_root() && self.claim_count(&spec.cid) > 1 {
                self.end_claims(&spec.cid, |old| key.supersedes(old) && !key.is(old), out);
            }
        }
        Ok(Outcome::Each { index: self.index, refused })
    }

    /// Members offer what they have of a root concurrently, under one name. The root block does not stand in for the
    /// content, nor parts for whole replicas.
    fn is_lesser_offer(&self, key: Key<'_>, new: &PinSpec) -> bool {
        let keeps_more = |old: &Claim| match direct::is_direct(&new.metadata) {
            true => !old.is_direct(),
            false => old.wants_whole() && Code::of(&new.metadata).is_some(),
        };
        key.source == Some(Source::Recovered)
            && self.level().has(Feature::Layouts)
            && self.with_claims(&new.cid, |all| all.iter().any(|it| key.is(it) && keeps_more(it)))
    }

    /// The new root may need blocks of the old one, so these stay until it has its replicas.
    fn replace(&mut self, old: &Predecessor, key: Key<'_>, new: &PinSpec, out: &mut Vec<Change>) {
        let Some(claim) = self.predecessor(key.owner, old) else { return };
        let id = claim.id;
        if old.cid == new.cid {
            return self.end_claims(&old.cid, |it| it.id == id && !key.is(it), out);
        }
        if !self.lacks_replicas(&new.cid, new.replicas_min) {
            return self.end_claims(&old.cid, |it| it.id == id, out);
        }
        self.mark_replaced(&old.cid, &claim, &new.cid, out);
    }

    pub(super) fn mark_replaced(
        &mut self,
        root: &Cid,
        old: &Claim,
        new: &Cid,
        out: &mut Vec<Change>,
    ) {
        let name = format!("{REPLACED_PREFIX}{}", old.id.0);
        let latest_ms = self.clock_ms.saturating_add(REPLACED_TTL_MS);
        // After a change of privacy, these may be the only blocks of content that the owner still wants.
        let expires_ms = (!changes_privacy(root, new))
            .then(|| old.expires_ms.map_or(latest_ms, |it| it.min(latest_ms)));
        self.emit_claim("added", root, old.owner, &name);
        self.emit_claim("removed", root, old.owner, &old.name);
        self.edit_claims(root, out, |claim| {
            if claim.id == old.id {
                (claim.source, claim.name) = (Source::Replaced, name.clone());
                claim.expires_ms = expires_ms;
            }
        });
        self.claims.replaced.entry(new.clone()).or_default().insert((root.clone(), old.id));
    }

    /// Whether a root is pinned, and has fewer replicas than both its minimum and `enough`.
    pub(in crate::state) fn lacks_replicas(&self, root: &Cid, enough: u16) -> bool {
        let is_present = |node: &NodeId| self.members.get(node).is_some_and(Member::is_present);
        self.pins.get(root).map(SharedPin::read).is_some_and(|pin| {
            pin.pinned_on().filter(is_present).count() < enough.min(pin.spec.replicas_min).into()
        })
    }

    /// Removes the replaced claims whose successors the changes from `next` on have completed or unpinned.
    pub(in crate::state) fn release_replaced(&mut self, mut next: usize, out: &mut Vec<Change>) {
        while let Some(change) = out.get(next).filter(|_| !self.claims.replaced.is_empty()) {
            next += 1;
            let successors = match change {
                Change::Pin(edit) if self.claims.replaced.contains_key(&edit.key) => {
                    vec![edit.key.clone()]
                }
                // A holder may have returned, and these claims do not expire.
                Change::Member(_) => {
                    let waiting = self.claims.replaced.iter();
                    let changed = waiting
                        .filter(|(new, old)| old.iter().any(|it| changes_privacy(&it.0, new)));
                    changed.map(|(new, _)| new.clone()).collect()
                }
                _ => continue,
            };
            for new in successors {
                if !self.lacks_replicas(&new, u16::MAX) {
                    for (root, id) in self.claims.replaced.remove(&new).unwrap_or_default() {
                        self.end_claims(&root, |claim| is_replaced(claim, id), out);
                    }
                }
            }
        }
    }

    /// Forgets the replaced claims that have expired or were removed.
    pub(in crate::state) fn forget_replaced(&mut self) {
        let mut replaced = std::mem::take(&mut self.claims.replaced);
        replaced.retain(|_, waiting: &mut BTreeSet<(Cid, ClaimId)>| {
            waiting.retain(|(root, id)| {
                self.with_claims(root, |claims| claims.iter().any(|it| is_replaced(it, *id)))
            });
            !waiting.is_empty()
        });
        self.claims.replaced = replaced;
    }

    /// Makes or updates a claim whose name the state itself has chosen.
    pub(in crate::state) fn claim(
        &mut self,
        owner: Owner,
        wanted: &PlacedClaim,
        out: &mut Vec<Change>,
    ) {
        self.put_claim(self.implied_key(owner, &wanted.placed.spec), wanted, out);
    }

    fn put_claim(&mut self, key: Key<'_>, wanted: &PlacedClaim, out: &mut Vec<Change>) {
        let archived = self.as_archived(wanted);
        let wanted = archived.as_ref().unwrap_or(wanted);
        let (Placed { spec, holders }, owner) = (&wanted.placed, key.owner);
        // Before the root is opened, which takes its claims out of the ledgers.
        let created_ms = self.creation_ms(owner, &spec.name);
        let Some((root, mut claims)) = self.open(&spec.cid) else {
            return self.claim_first(key, wanted, out);
        };
        let was_one = claims.len() == 1;
        let place = claims.iter().position(|old| key.is(old));
        if let Some(place) = place {
            let old = &claims[place];
            let new = Claim {
                expires_ms: self.renewed_expiry(old, spec.expires_ms),
                ..new_claim(key, wanted, old.id, old.created_ms)
            };
            if !was_one {
                self.claims.unindex(&root.pin.spec.cid, old);
                self.claims.index(&root.pin.spec.cid, &new);
            }
            claims[place] = new;
        } else {
            claims.push(new_claim(key, wanted, self.claims.next_id(), created_ms));
            self.claims.count(owner, root.pin.spec.size_bytes);
            self.emit_claim("added", &spec.cid, owner, &spec.name);
            let news = if was_one { &claims[..] } else { &claims[claims.len() - 1..] };
            for claim in news {
                self.claims.index(&root.pin.spec.cid, claim);
            }
        }
        let mut known = root.pin.spec.clone();
        known.keep_what_is_known(spec);
        let is_widened = direct::is_direct(&known.metadata) && !direct::is_direct(&spec.metadata);
        if is_widened && self.claims.sizes.verified(root.slot).is_some() {
            // The verified size is that of the root block.
            known.size_bytes = spec.size_bytes;
        }
        if (known.size_bytes, known.kind) != (root.pin.spec.size_bytes, root.pin.spec.kind) {
            self.claims.sizes.unverified.insert(root.slot.0);
        }
        if root.pin.pinned_on().next().is_none() {
            // Where it came from has not helped so far.
            known.origin = spec.origin.or(known.origin);
        }
        self.settle(root, claims, &known, holders, out);
    }

    /// Makes the claim by which a root begins to be kept.
    fn claim_first(&mut self, key: Key<'_>, wanted: &PlacedClaim, out: &mut Vec<Change>) {
        let (Placed { spec, holders }, owner) = (&wanted.placed, key.owner);
        let created_ms = self.creation_ms(owner, &spec.name);
        let is_plain = owner == Owner::Cluster && !self.is_timed(owner, &spec.name);
        let id = if is_plain { ClaimId::FIRST } else { self.claims.next_id() };
        let replicas = self.joined(Replicas::default(), holders, limits::ALLOCATIONS_MAX);
        let mut pin = Pin { spec: spec.clone(), created_ms, revision: self.index, replicas };
        let only = Code::of(&spec.metadata).map(|_| [new_claim(key, wanted, id, created_ms)]);
        if let Some(only) = only.filter(|it| self.splits_at_once(None, it)) {
            layout::set_split(&mut pin.spec.metadata, true);
            if !self.has_layout_for(&spec.cid, &only) {
                pin.replicas.clear();
            }
            self.touch_layouts(&spec.cid, &only);
        }
        self.put_pin(&spec.cid, Some(pin), out);
        self.emit_claim("added", &spec.cid, owner, &spec.name);
        let is_implied = key.source == self.implied_key(owner, spec).source;
        if is_plain && is_implied && wanted.constraint.is_anywhere() {
            // Its pin says all of it.
            return;
        }
        if let Some(slot) = self.pins.slot(&spec.cid) {
            self.claims.put(slot, vec![new_claim(key, wanted, id, created_ms)]);
        }
        self.claims.count(owner, spec.size_bytes);
    }
}

fn changes_privacy(old: &Cid, new: &Cid) -> bool {
    old != new && old.public() == new.public()
}

fn is_replaced(claim: &Claim, id: ClaimId) -> bool {
    claim.id == id && claim.source == Source::Replaced
}

fn new_claim(key: Key<'_>, wanted: &PlacedClaim, id: ClaimId, created_ms: u64) -> Claim {
    let claim = Claim::of(&wanted.placed.spec, &wanted.constraint, key.owner, id, created_ms);
    Claim { source: key.source.unwrap_or(claim.source), ..claim }
}
