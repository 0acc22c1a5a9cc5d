//! The release rule: a replica or a remote copy is deleted only if what remains satisfies the pin's claims.
//!
//! What remains is either complete replicas on live members, or a remote copy that is undamaged and whose packs were
//! all checked just now. A pack is deleted only when no copy uses it, so the rule covers packs too. The leader follows
//! it at every cluster version, and `apply` checks it again.
//!
//! A pin's revision changes neither with its holders' reports nor with their liveness or cordons. So a reassignment that
//! was safe when the leader planned it may not be when it is applied.

use std::collections::BTreeSet;

use super::ClusterState;
use crate::claim::Claim;
use crate::cluster::delta::Change;
use crate::command::Op;
use crate::id::{Cid, NodeId};
use crate::layout;
use crate::level::Feature;
use crate::member::{Liveness, Member};
use crate::pin::{Pin, ReplicaState, SharedPin};
use crate::remote::evidence::{CHECK_TTL_MS, Evidence, PackCheck};
use crate::remote::op::RemoteOp;

fn stays(member: &Member) -> bool {
    member.liveness == Liveness::Alive && member.may_hold()
}

/// Whether a claim keeps its replicas only until it has a checked copy.
pub(super) fn is_archiving(claim: &Claim) -> bool {
    claim.replicas_max > 0 && claim.is_archived()
}

impl ClusterState {
    /// Whether no claim wants a pin's complete replicas, so that only a remote copy would remain without them.
    pub(crate) fn has_last_replicas(&self, pin: &Pin) -> bool {
        pin.spec.replicas_max == 0
            && (pin.pinned_on().any(|node| self.members.contains_key(&node))
                || self.has_complete_layout(&pin.spec.cid))
    }

    /// Whether a pin has a complete replica or layout.
    pub(super) fn has_stored(&self, pin: &Pin) -> bool {
        pin.pinned_on().next().is_some() || self.has_complete_layout(&pin.spec.cid)
    }

    /// Whether a root has a pin whose content is or has been on a member or a remote.
    pub fn was_stored(&self, root: &Cid) -> bool {
        let Some((slot, pin)) = self.pins.slot(root).zip(self.pins.get(root)) else { return false };
        !self.never_complete.contains(slot.0)
            || pin.read().spec.origin.is_some()
            || self.has_complete_layout(root)
            || self.has_intact_copy(root)
            || self.has_only_damaged_copies(root)
    }

    /// What to commit for a holder's report. A partial replica that does not fit is released, unless it may have the last
    /// copy of a block of a pin that was complete once.
    pub(super) fn judge_report(
        &self,
        pin: &Pin,
        node: NodeId,
        state: &ReplicaState,
    ) -> ReplicaState {
        // A whole replica adds nothing to what a layout keeps.
        let is_new = || {
            self.pins.slot(&pin.spec.cid).is_some_and(|it| self.never_complete.contains(it.0))
                || self.has_readable_layout(&pin.spec.cid, &BTreeSet::new())
        };
        let remains = |other| other != node && self.members.get(&other).is_some_and(stays);
        match state.reason_after(ReplicaState::NO_SPACE) {
            Some(reason)
                if self.level().has(Feature::DiscardedPartials)
                    && (is_new() || pin.pinned_on().any(remains)) =>
            {
                let prefix =
                    if is_new() { ReplicaState::DISCARDED_NEW } else { ReplicaState::DISCARDED };
                ReplicaState::failed(&format!("{prefix}{reason}"))
            }
            _ => state.clone().bounded(),
        }
    }

    /// The evidence of a command that carries no check.
    pub(super) fn default_evidence(&self) -> Evidence<'static> {
        if self.level().has(Feature::CheckedCopies) { Evidence::Absent } else { Evidence::Recorded }
    }

    /// What a check shows for a root now.
    pub fn evidence<'a>(&self, root: &Cid, check: &'a PackCheck) -> Evidence<'a> {
        let is_fresh = self.clock_ms <= check.at_ms.saturating_add(CHECK_TTL_MS)
            && self.pins.get(root).is_some_and(|pin| pin.read().revision <= check.index);
        if is_fresh { Evidence::Checked(&check.packs) } else { Evidence::Absent }
    }

    /// Whether a pin would be lost, now or with the end of another claim, without its copy on this remote. Replicas on
    /// members that are `away` do not count.
    pub fn depends_on_remote(
        &self,
        root: &Cid,
        name: &str,
        evidence: Evidence<'_>,
        away: &BTreeSet<NodeId>,
    ) -> bool {
        let catalog = self.remotes.get(name).filter(|it| it.remote().kind.has_packs());
        let has_copy = catalog.is_some_and(|it| it.copies().contains_key(root));
        let Some(pin) = self.pins.get(root).filter(|_| has_copy).map(SharedPin::read) else {
            return false;
        };
        let has_other = |metadata| self.remotes.has_copy(root, metadata, Some(name), evidence);
        let is_present =
            |node| !away.contains(&node) && self.members.get(&node).is_some_and(Member::is_present);
        let claims = self.claims(root);
        let has_content = match layout::is_split(&pin.spec.metadata) {
            true => self.has_readable_layout(root, away),
            false => pin.pinned_on().any(is_present),
        };
        (!has_content && !has_other(&pin.spec.metadata))
            || claims.iter().any(|claim| claim.replicas_max == 0 && !has_other(&claim.metadata))
    }

    /// Whether this evidence lets the leader release something of a root.
    pub fn may_release(&self, root: &Cid, evidence: Evidence<'_>) -> bool {
        let Some(pin) = self.pins.get(root).map(SharedPin::read) else { return false };
        let is_ready = |claim: &Claim| self.is_replaced(root, claim, evidence);
        // At earlier cluster versions, `apply` releases these without a command.
        let has_more = || {
            self.level().has(Feature::CheckedCopies)
                && (self.remotes.has_unwanted_copy(root, &pin.spec.metadata)
                    || self.with_claims(root, |claims| claims.iter().any(is_ready)))
        };
        self.remotes.has_copy(root, &pin.spec.metadata, None, evidence)
            && (self.has_last_replicas(&pin) || has_more())
    }

    /// The commands that release what a check allows.
    pub fn release_commands(&self, mut roots: Vec<Cid>, check: PackCheck) -> Vec<Op> {
        roots.retain(|root| self.may_release(root, self.evidence(root, &check)));
        if self.level().has(Feature::CheckedCopies) && !roots.is_empty() {
            return vec![Op::Remote(Box::new(RemoteOp::Release(roots, check)))];
        }
        let reassign = |cid: Cid| {
            let pin = self.pins.get(&cid)?.read();
            let remove = pin.replicas.keys().copied().collect();
            Some(Op::Reassign { cid, revision: pin.revision, add: Vec::new(), remove })
        };
        roots.into_iter().filter_map(reassign).collect()
    }

    fn is_replaced(&self, root: &Cid, claim: &Claim, evidence: Evidence<'_>) -> bool {
        is_archiving(claim) && self.remotes.can_replace_replicas(root, &claim.metadata, evidence)
    }

    /// Takes the replicas from the archived claims on a root that have a copy.
    pub(super) fn release_archived(
        &mut self,
        root: &Cid,
        evidence: Evidence<'_>,
        out: &mut Vec<Change>,
    ) {
        let is_ready = |claim: &Claim| self.is_replaced(root, claim, evidence);
        let ready: Vec<_> =
            self.claims(root).into_iter().filter(is_ready).map(|it| it.id).collect();
        if !ready.is_empty() {
            self.edit_claims(root, out, |claim| {
                if ready.contains(&claim.id) {
                    (claim.replicas_min, claim.replicas_max) = (0, 0);
                }
            });
        }
    }

    /// Applies [`RemoteOp::Release`] to one root.
    pub(super) fn release_checked(&mut self, root: &Cid, check: &PackCheck, out: &mut Vec<Change>) {
        let evidence = self.evidence(root, check);
        if !self.may_release(root, evidence) {
            return;
        }
        self.release_archived(root, evidence, out);
        let Some(mut pin) = self.pins.get(root).map(SharedPin::read) else { return };
        self.note_copies(root, Some(&pin), evidence);
        if pin.spec.replicas_max == 0 {
            self.end_layouts_of(root, out);
            for node in std::mem::take(&mut pin.replicas).keys() {
                self.emit_replica(&pin, *node);
            }
            pin.revision = self.index;
            self.put_pin(root, Some(pin), out);
        }
    }

    /// The holders in `remove` whose replicas the pin can spare now. That is all of them for a plan that was made from
    /// this state.
    pub(super) fn releasable(&self, pin: &Pin, remove: &[NodeId]) -> Vec<NodeId> {
        if remove.is_empty() || !self.level().has(Feature::GuardedReleases) {
            return remove.to_vec();
        }
        if self.level().has(Feature::CheckedCopies) && self.has_last_replicas(pin) {
            return Vec::new();
        }
        let complete = pin.pinned_on().filter_map(|node| self.members.get(&node));
        let (released, mut kept): (Vec<&Member>, Vec<&Member>) = complete
            .filter(|it| it.is_present() || self.is_retired(it.id))
            .partition(|it| remove.contains(&it.id));
        kept.retain(|member| stays(member));
        let places = self.placements(pin);
        let is_needed = |holder: &Member| {
            // A holder that leaves may go at the minimum; any other only has a surplus above the maximum.
            let wanted = |min: u16, max: u16| usize::from(if stays(holder) { max } else { min });
            if places.is_empty() {
                return kept.len() < wanted(pin.spec.replicas_min, pin.spec.replicas_max);
            }
            kept.is_empty()
                || places.iter().filter(|place| place.constraint.admits(holder)).any(|place| {
                    let count = kept.iter().filter(|it| place.constraint.admits(it)).count();
                    count < wanted(place.replicas_min, place.replicas_max)
                })
        };
        let mut releasable = remove.to_vec();
        for holder in released {
            if is_needed(holder) {
                releasable.retain(|node| *node != holder.id);
            }
        }
        releasable
    }
}
