//! Ending claims, and what follows from it if their owner keeps the content privately.

use super::is_meant;
use crate::accounts::Accounts;
use crate::claim::{Claim, Owner, Source, Which};
use crate::cluster::delta::Change;
use crate::files::NAMESPACE_KEY;
use crate::id::{Audience, Cid};
use crate::private::Privacy;
use crate::state::ClusterState;
use crate::state::apply::Executed;

impl ClusterState {
    /// Ends claims that [`ClusterState::judge`] has found to be there and the owner's. If the owner's private pin has
    /// yet to copy the content, one of them counts as replaced instead.
    pub(in crate::state) fn release(
        &mut self,
        cid: &Cid,
        owner: Owner,
        which: &Which,
        out: &mut Vec<Change>,
    ) -> Executed {
        // Sources can share a name, and one request removes one claim.
        let first = self.with_claims(cid, |claims| {
            claims.iter().filter(|it| is_meant(it, owner, which)).map(|it| it.source).min()
        });
        let is_first = |it: &Claim| !matches!(which, Which::Named(_)) || Some(it.source) == first;
        let meant = |claim: &Claim| is_meant(claim, owner, which) && is_first(claim);
        let private = self.private_pin(cid, owner).filter(|root| self.lacks_replicas(root, 1));
        let kept = private.and_then(|private| {
            let is_own = |it: &Claim| it.owner == owner && it.source != Source::Replaced;
            let claim = self.claims(cid).into_iter().find(|it| is_own(it) && meant(it))?;
            self.mark_replaced(cid, &claim, &private, out);
            Some(claim.id)
        });
        self.end_claims(cid, |claim| meant(claim) && Some(claim.id) != kept, out);
        self.done()
    }

    /// Ends those of a root's claims that are `meant`, and its pin with the last one.
    pub(in crate::state) fn end_claims(
        &mut self,
        cid: &Cid,
        meant: impl Fn(&Claim) -> bool,
        out: &mut Vec<Change>,
    ) {
        let Some((root, claims)) = self.open(cid) else { return };
        let was_one = claims.len() == 1;
        let (ended, left): (Vec<_>, Vec<_>) = claims.into_iter().partition(meant);
        if !was_one {
            // What the pin of a root with one claim tells of is noted there.
            let gone = if left.len() == 1 { &left[..] } else { &[] };
            for claim in ended.iter().chain(gone) {
                self.claims.unindex(&root.pin.spec.cid, claim);
            }
        }
        for claim in &ended {
            self.emit_claim("removed", cid, claim.owner, &claim.name);
            self.claims.discount(claim.owner, root.pin.spec.size_bytes);
        }
        let mut packs = self.remotes.stored_packs(cid);
        if !packs.is_empty() && !self.is_kept_privately(cid, &ended) {
            packs.clear();
        }
        if left.is_empty() {
            self.put_pin(cid, None, out);
        } else {
            let mut known = root.pin.spec.clone();
            known.size_bytes.take_if(|_| self.takes_stated_size(root.slot, &ended, &left));
            self.settle(root, left, &known, &[], out);
        }
        self.remotes.repack_without(cid, packs, self.clock_ms);
    }

    /// The root of the pin by which an owner keeps a public CID privately.
    fn private_pin(&self, cid: &Cid, owner: Owner) -> Option<Cid> {
        if Privacy(self.records()).is_unused() || cid.is_private() {
            return None;
        }
        let audience = match owner {
            Owner::User(user) => Accounts(self.records()).user(user)?.audience(),
            Owner::Cluster => Audience::CLUSTER,
            _ => return None,
        };
        Some(cid.for_audience(Some(audience))).filter(|root| self.pins.contains_key(root))
    }

    fn is_kept_privately(&self, cid: &Cid, ended: &[Claim]) -> bool {
        let is_pinned = |audience| self.pins.contains_key(&cid.for_audience(Some(audience)));
        !cid.is_private()
            && (Privacy(self.records()).audiences().any(is_pinned)
                || ended.iter().any(|claim| self.is_of_private_files(claim)))
    }

    fn is_of_private_files(&self, claim: &Claim) -> bool {
        let namespace = claim.metadata.get(NAMESPACE_KEY).filter(|_| claim.owner == Owner::Files);
        let namespace = namespace.filter(|_| !Privacy(self.records()).is_unused());
        namespace.and_then(|it| self.current_marker(it)).is_some_and(|it| it.root.is_private())
    }
}
