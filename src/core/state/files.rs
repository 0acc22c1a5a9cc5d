//! Staging and committing the roots of mutable files, together with the claims that keep them.

use super::apply::Executed;
use super::judge::out_of_bounds;
use super::{Claimed, ClusterState};
use crate::claim::{Claim, Owner};
use crate::cluster::delta::Change;
use crate::command::{FilesSwap, Placed, PlacedClaim, Refusal};
use crate::files::read_namespace;
use crate::files::{self, Namespace, RETAINED_MS};
use crate::id::{Cid, NodeId};
use crate::level::Feature;
use crate::member::Member;
use crate::pin::{PinSpec, SharedPin};
use crate::records::{TableId, Write};

fn is_files_only(claimed: &Claimed) -> bool {
    match claimed {
        Claimed::Once { owner, .. } => *owner == Owner::Files,
        Claimed::Often(claims) => claims.iter().all(|claim| claim.owner == Owner::Files),
    }
}

pub(super) fn is_named(claim: &Claim, name: &str) -> bool {
    claim.owner == Owner::Files && claim.name == name
}

impl ClusterState {
    /// An owner's mutable files.
    ///
    /// # Errors
    /// The cluster version does not have them, or the row cannot be decoded.
    pub fn namespace(&self, owner: Owner) -> Result<Namespace, Refusal> {
        if !self.level().has(Feature::Files) {
            let reason = "not all members support mutable files yet; upgrade them first";
            return Err(Refusal::Config { reason: reason.to_owned() });
        }
        read_namespace(self.records(), &files::key(owner)).map_err(|error| Refusal::Config {
            reason: format!("the root of the mutable files cannot be decoded: {error}"),
        })
    }

    /// Whether only namespaces claim a root.
    pub fn is_files_only(&self, root: &Cid) -> bool {
        let claimed = self.pins.slot(root).and_then(|slot| self.claims.roots.get(&slot));
        claimed.is_some_and(is_files_only)
    }

    pub(super) fn judge_stage(&self, owner: Owner, claim: &PlacedClaim) -> Result<(), Refusal> {
        self.namespace(owner)?;
        let spec = &claim.placed.spec;
        if spec.name != files::staged_claim(owner) || spec.expires_ms.is_none() {
            return Err(out_of_bounds("a staged claim", "it names its namespace, and expires"));
        }
        if let Owner::Node(node) = owner {
            // As the claim will be once it is committed.
            self.check_limits(node, &PinSpec { expires_ms: None, ..spec.clone() })?;
        }
        if let Owner::User(user) = owner {
            self.check_files_quota(user, spec)?;
        }
        self.judge_claim(Owner::Files, claim)
    }

    pub(super) fn stage(&mut self, claim: &PlacedClaim, out: &mut Vec<Change>) -> Executed {
        self.claim(Owner::Files, claim, out);
        self.done()
    }

    /// The namespace before and after a swap, and the permanent claim on its new root.
    pub(super) fn plan_files_swap(
        &self,
        swap: &FilesSwap,
    ) -> Result<(Namespace, Namespace, PlacedClaim), Refusal> {
        let FilesSwap { owner, from, root, commit } = swap;
        let old = self.namespace(*owner)?;
        if old.revision() != *from {
            return Err(Refusal::StaleRecord);
        }
        let not_staged = || Refusal::NotPinned { cid: root.clone() };
        let pin = self.pins.get(root).map(SharedPin::read).ok_or_else(not_staged)?;
        let name = files::staged_claim(*owner);
        let staged = self.claims(root).into_iter().find(|claim| is_named(claim, &name));
        let staged = staged.ok_or_else(not_staged)?;
        let is_present = |node: &NodeId| self.members.get(node).is_some_and(Member::is_present);
        if pin.pinned_on().filter(is_present).count() < usize::from(staged.replicas_min) {
            let reason = format!("{root} has fewer than {} replicas", staged.replicas_min);
            return Err(Refusal::Config { reason });
        }
        if let Owner::User(user) = owner {
            self.check_measured_files(*user, root)?;
        }
        let new = old.with(root.clone(), self.clock_ms, *commit);
        self.plan_records(TableId::FILES, &[new.write(files::key(*owner))])?;
        let spec = PinSpec {
            name: files::root_claim(*owner),
            metadata: staged.metadata,
            replicas_min: staged.replicas_min,
            replicas_max: staged.replicas_max,
            expires_ms: None,
            ..pin.spec
        };
        let placed = Placed { spec, holders: Vec::new() };
        Ok((old, new, PlacedClaim { placed, constraint: staged.constraint }))
    }

    pub(super) fn swap_files(&mut self, swap: &FilesSwap, out: &mut Vec<Change>) -> Executed {
        let (old, new, claim) = self.plan_files_swap(swap)?;
        let (staged, committed) = (files::staged_claim(swap.owner), files::root_claim(swap.owner));
        self.write_records(TableId::FILES, &[new.write(files::key(swap.owner))], out)?;
        self.claim(Owner::Files, &claim, out);
        self.end_claims(&swap.root, |claim| is_named(claim, &staged), out);
        self.retire_roots(&old, &new, &committed, out);
        self.done()
    }

    /// Removes an owner's row, and the claims on its roots.
    pub(super) fn remove_namespace(&mut self, owner: Owner, out: &mut Vec<Change>) -> Executed {
        let name = files::root_claim(owner);
        for root in self.namespace(owner)?.retained() {
            self.end_claims(root, |claim| is_named(claim, &name), out);
        }
        let removal = Write { key: files::key(owner), value: None, expected: None };
        self.write_records(TableId::FILES, &[removal], out)
    }

    /// Whether a removed leecher has left a namespace, which nobody can change any more.
    pub(super) fn has_orphaned_files(&self, node: NodeId) -> bool {
        self.level().has(Feature::RemoteFiles)
            && !self.members.contains_key(&node)
            && self.namespace(Owner::Node(node)).is_ok_and(|it| it.root().is_some())
    }

    /// Lets the claim on the previous root expire, and removes those on roots that are no longer retained.
    pub(super) fn retire_roots(
        &mut self,
        old: &Namespace,
        new: &Namespace,
        name: &str,
        out: &mut Vec<Change>,
    ) {
        if let Some(previous) = old.root().filter(|previous| Some(*previous) != new.root()) {
            let expires_ms = self.clock_ms.saturating_add(RETAINED_MS);
            self.edit_claims(previous, out, |claim| {
                if is_named(claim, name) {
                    claim.expires_ms = Some(expires_ms);
                }
            });
        }
        let kept = if self.is_standalone { 1 } else { usize::MAX };
        for root in
            old.retained().filter(|root| new.retained().take(kept).all(|kept| kept != *root))
        {
            self.end_claims(root, |claim| is_named(claim, name), out);
        }
    }
}
