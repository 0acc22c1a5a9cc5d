//! What owners may claim, and which of their claims they may end.

use std::collections::BTreeSet;

use super::{Claimed, is_meant};
use crate::claim::{self, Claim, ClaimId, Filter, Key, Owner, Placement, Source, Which};
use crate::command::{PlacedClaim, Refusal};
use crate::id::{Cid, NodeId};
use crate::level::Feature;
use crate::limits;
use crate::member::Liveness;
use crate::pin::direct::is_direct;
use crate::pin::{PinSpec, direct};
use crate::setting::LeecherLimits;
use crate::state::ClusterState;
use crate::state::judge::out_of_bounds;
use crate::state::sites::check_not_published;
use crate::state::{check_constraint, check_pin};

impl ClusterState {
    /// Whether an owner may claim this.
    pub(in crate::state) fn judge_claim(
        &self,
        owner: Owner,
        wanted: &PlacedClaim,
    ) -> Result<(), Refusal> {
        self.judge_keyed(self.implied_key(owner, &wanted.placed.spec), wanted)
    }

    pub(super) fn judge_keyed(&self, key: Key<'_>, wanted: &PlacedClaim) -> Result<(), Refusal> {
        let (PlacedClaim { placed, constraint }, owner) = (wanted, key.owner);
        check_pin(&placed.spec, &placed.holders)?;
        self.check_origin(&placed.spec)?;
        self.check_direct(key, &placed.spec)?;
        self.check_shared(key, &placed.spec)?;
        self.check_remotes(&placed.spec.metadata)?;
        if let Owner::Node(node) = owner {
            self.check_limits(node, &placed.spec)?;
        }
        if let Owner::User(user) = owner {
            self.check_quota(user, key, &placed.spec)?;
        }
        if !constraint.is_anywhere() {
            self.check_constraint(key, wanted)?;
        }
        if self.claims.roots.is_empty() {
            return Ok(());
        }
        let slot = self.pins.slot(&placed.spec.cid);
        let Some(Claimed::Often(claims)) = slot.and_then(|slot| self.claims.roots.get(&slot))
        else {
            return Ok(());
        };
        let own = claims.iter().filter(|claim| claim.owner == owner);
        let same = own.clone().find(|claim| key.supersedes(claim));
        if same.is_none() && own.count() >= limits::CLAIMS_MAX {
            let rule = "at most 16384 of one owner on one root; end some";
            return Err(out_of_bounds("claims", rule));
        }
        let grows = || {
            let new = Claim::of(&placed.spec, constraint, owner, ClaimId::FIRST, 0);
            same.is_none_or(|same| same.text_len() < new.text_len())
        };
        if self.claims.text_bytes >= limits::CLAIM_TEXTS_BYTES_MAX && grows() {
            let rule = "at most 128 MiB of names and metadata in all; end some";
            return Err(out_of_bounds("claims", rule));
        }
        Ok(())
    }

    /// A direct claim must not replace a recursive one, whose children would then be collected.
    fn check_direct(&self, key: Key<'_>, spec: &PinSpec) -> Result<(), Refusal> {
        let is_recursive = |old: &Claim| key.supersedes(old) && !old.is_direct();
        if direct::is_direct(&spec.metadata)
            && self.with_claims(&spec.cid, |claims| claims.iter().any(is_recursive))
        {
            let remedy = match key.is_shared || key.source.is_some_and(Source::is_one_per_root) {
                true => "; unpin it first",
                false => " with this name; remove that claim first, or use another name",
            };
            let reason = format!("{} is already pinned recursively{remedy}", spec.cid);
            return Err(Refusal::Config { reason });
        }
        Ok(())
    }

    /// A member that leaves is let go as soon as nobody copies from it, which may be decided before this claim is seen.
    /// So it must not become the only source of anything.
    fn check_origin(&self, spec: &PinSpec) -> Result<(), Refusal> {
        let leaves = |node: &NodeId| {
            self.members.get(node).is_none_or(|member| member.liveness == Liveness::Draining)
        };
        let Some(node) = spec.origin.filter(leaves) else { return Ok(()) };
        let has_copy =
            self.pins.get(&spec.cid).is_some_and(|pin| pin.read().pinned_on().count() > 0);
        if has_copy || !self.level().has(Feature::StayingOrigins) {
            return Ok(());
        }
        Err(Refusal::OriginLeaves { node })
    }

    /// Whether there may be copies in particular places for one more claim, so that all of them find room in the pin,
    /// and no leecher has more of them than it may.
    fn check_constraint(&self, key: Key<'_>, wanted: &PlacedClaim) -> Result<(), Refusal> {
        let (spec, owner) = (&wanted.placed.spec, key.owner);
        check_constraint(&wanted.constraint)?;
        let new = Claim::of(spec, &wanted.constraint, owner, ClaimId::FIRST, 0);
        self.with_claims(&spec.cid, |claims| {
            let others = claims.iter().filter(|old| !key.supersedes(old));
            let all = others.chain([&new]);
            let copies = |placements: Vec<Placement>| -> usize {
                let particular = placements.iter().filter(|one| !one.constraint.is_anywhere());
                particular.map(|one| usize::from(one.replicas_max)).sum()
            };
            if copies(claim::placements(all.clone())) > limits::REPLICAS_MAX.into() {
                let rule = "at most 64 of one root in all particular places; end some claims";
                return Err(out_of_bounds("copies", rule));
            }
            let own = copies(claim::placements(all.filter(|claim| claim.owner == owner)));
            match (owner, self.leecher_limits().replicas_max) {
                (Owner::Node(_), Some(max)) if own > max.into() => Err(Refusal::OverLimit {
                    what: format!("{own} copies in all places"),
                    max: format!("{max} of each root"),
                }),
                _ => Ok(()),
            }
        })
    }

    /// Looks at a root's claims, of which there may be very many.
    pub(in crate::state) fn with_claims<T>(
        &self,
        cid: &Cid,
        look: impl FnOnce(&[Claim]) -> T,
    ) -> T {
        let slot = self.pins.slot(cid);
        match slot.and_then(|slot| self.claims.roots.get(&slot)) {
            Some(Claimed::Often(claims)) => look(claims),
            None | Some(Claimed::Once { .. }) => look(&self.claims(cid)),
        }
    }

    /// Whether the users of a leecher may have this kept.
    pub(in crate::state) fn check_limits(
        &self,
        node: NodeId,
        spec: &PinSpec,
    ) -> Result<(), Refusal> {
        let LeecherLimits { replicas_max, bytes_max, life_ms_max } = self.leecher_limits();
        let over = |what: String, max: String| Err(Refusal::OverLimit { what, max });
        if let Some(max) = replicas_max.filter(|max| spec.replicas_max > *max) {
            return over(format!("{} copies", spec.replicas_max), format!("{max} of each root"));
        }
        if let Some(max_ms) = life_ms_max
            && spec.expires_ms.is_none_or(|at_ms| at_ms > self.clock_ms.saturating_add(max_ms))
        {
            return over(
                "this life of a claim".into(),
                format!("{} s, and say when it ends", max_ms / 1000),
            );
        }
        let Some(max) = bytes_max else { return Ok(()) };
        let old = self.pins.get(&spec.cid).map(|pin| pin.read().spec);
        // The size of a direct pin says nothing about the blocks below its root.
        let is_widened = self.level().has(Feature::VerifiedSizes)
            && !is_direct(&spec.metadata)
            && old.as_ref().is_some_and(|old| is_direct(&old.metadata));
        let known = old.and_then(|old| old.size_bytes).filter(|_| !is_widened);
        let Some(size_bytes) = known.or(spec.size_bytes) else {
            return over(
                "content of unknown size".into(),
                format!("{max} bytes, and add it themselves"),
            );
        };
        let key = self.implied_key(Owner::Node(node), spec);
        let is_own = |claim: &Claim| key.supersedes(claim) || Key { source: None, ..key }.is(claim);
        let is_changed = self.with_claims(&spec.cid, |claims| claims.iter().any(is_own));
        let used = self.claims.usage.get(&node).map_or(0, |usage| usage.bytes);
        if (is_widened || !is_changed) && used + u128::from(size_bytes) > max.into() {
            return over(format!("{size_bytes} bytes beside {used}"), format!("{max} in all"));
        }
        Ok(())
    }

    /// Whether an owner has the claims that it wants to end.
    pub(in crate::state) fn judge_release(
        &self,
        cid: &Cid,
        owner: Owner,
        which: &Which,
    ) -> Result<(), Refusal> {
        let claims = self.claims(cid);
        if claims.is_empty() {
            return Err(Refusal::NotPinned { cid: cid.clone() });
        }
        let meant = claims.iter().filter(|claim| is_meant(claim, owner, which)).count();
        // Only a change of privacy leaves a replaced claim without an expiry.
        let is_source = |it: &&Claim| {
            it.owner == owner && it.source == Source::Replaced && it.expires_ms.is_none()
        };
        match which {
            Which::Matching(Filter { source: Some(_), .. }) if meant == 0 => {
                Err(Refusal::NotPinned { cid: cid.clone() })
            }
            _ if meant == 0 => {
                if *which == Which::All {
                    claims.iter().try_for_each(|it| check_not_published(cid, it))?;
                }
                let owners: BTreeSet<Owner> = claims.iter().map(|claim| claim.owner).collect();
                let owners = owners.into_iter().take(limits::CLAIMS_SHOWN_MAX).collect();
                Err(Refusal::NotClaimed { cid: cid.clone(), owner, owners })
            }
            Which::Only if meant > 1 => {
                let own = claims.into_iter().filter(|claim| claim.owner == owner);
                let names = own.take(limits::CLAIMS_SHOWN_MAX).map(|claim| claim.name).collect();
                Err(Refusal::SeveralClaims { cid: cid.clone(), names })
            }
            Which::Only if let Some(source) = claims.iter().find(is_source) => {
                let reason = format!(
                    "{} is being copied to change its privacy; to give that up, remove all its claims or the one named {}",
                    cid.public(),
                    source.name
                );
                Err(Refusal::Config { reason })
            }
            _ => {
                let mut meant = claims.iter().filter(|claim| is_meant(claim, owner, which));
                meant.try_for_each(|claim| check_not_published(cid, claim))
            }
        }
    }
}
