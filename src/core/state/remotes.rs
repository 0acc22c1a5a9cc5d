//! Remotes in the state: their catalogs follow the pins, and archived claims follow the catalogs.

use std::collections::BTreeMap;
use std::ops::Bound;

use super::ClusterState;
use super::apply::Executed;
use super::release::is_archiving;
use crate::claim::{Claim, Owner, Source};
use crate::cluster::delta::Change;
use crate::command::{PlacedClaim, Refusal};
use crate::constraint::Constraint;
use crate::following::row::naming_remote;
use crate::id::{Cid, NodeId};
use crate::level::Feature;
use crate::limits;
use crate::member::Member;
use crate::pin::{Pin, PinSpec, SharedPin};
use crate::records::{TableId, Write};
use crate::remote::catalog::{Catalog, CatalogStep, PackState};
use crate::remote::catalogs::{Catalogs, PinFacts};
use crate::remote::encryption::{Encryption, reencryption_row};
use crate::remote::evidence::Evidence;
use crate::remote::op::RemoteOp;
use crate::remote::{Remote, marks, upkeep};
use crate::replicas::placement::capacity;
use crate::setting::config::Config;

fn conflict(reason: String) -> Refusal {
    Refusal::Config { reason }
}

/// Other owners have quotas, which are counted from what holders measure.
fn may_archive(claim: &Claim) -> bool {
    claim.owner == Owner::Cluster && !claim.is_direct()
}

fn facts<'a>(state: &ClusterState, pin: &'a Pin) -> PinFacts<'a> {
    let is_present = |node: &NodeId| state.members.get(node).is_some_and(Member::is_present);
    let PinSpec { metadata, size_bytes, replicas_min, replicas_max, .. } = &pin.spec;
    let live = pin.pinned_on().filter(is_present).count();
    let has_claim = |is_meant: fn(&Claim) -> bool| {
        marks::remotes(metadata).next().is_some()
            && state.with_claims(&pin.spec.cid, |claims| claims.iter().any(is_meant))
    };
    PinFacts {
        metadata,
        size_bytes: *size_bytes,
        // The blocks of an adopted root are on the remote already.
        has_source: *replicas_max == 0
            || pin.pinned_on().next().is_some()
            || has_claim(|it| it.source == Source::Recovered && it.remotes().next().is_some()),
        has_replica: pin.pinned_on().next().is_some(),
        is_replicated: *replicas_max > 0
            && live >= usize::from(*replicas_min)
            && state.is_backed(pin),
        awaits_check: (*replicas_max == 0 && state.has_stored(pin)) || has_claim(is_archiving),
        is_files: has_claim(|it| it.owner == Owner::Files && it.remotes().next().is_some()),
    }
}

/// The row by which members that are no masters know a remote.
pub(super) fn row(name: &str, remote: Option<&Remote>) -> [Write; 1] {
    let value = remote.and_then(|remote| serde_json::to_vec(remote).ok()).map(Into::into);
    [Write { key: name.to_owned(), value, expected: None }]
}

impl ClusterState {
    /// The remotes, and what they hold.
    pub fn remotes(&self) -> &Catalogs {
        &self.remotes
    }

    /// Changes with pins, claims, members, settings and remote copies, but not with a backup.
    pub fn fingerprint(&self) -> u64 {
        let revisions: Vec<u64> = self.remotes.all().map(|catalog| catalog.revision()).collect();
        let parts = (self.hash, self.last_claim_change(), self.tasks.last, revisions);
        let mut first = [0; 8];
        let sealed = crate::codec::seal(crate::codec::Kind::Item, &parts);
        first.copy_from_slice(&blake3::hash(&sealed).as_bytes()[..8]);
        u64::from_le_bytes(first)
    }

    /// Of a page of a remote's copies: the roots that its policy archives now, and the root to continue from.
    pub fn unread_page(
        &self,
        remote: &Remote,
        after: Option<&Cid>,
        now_ms: u64,
    ) -> (Vec<Cid>, Option<Cid>) {
        let catalog = self.remotes.with_prefix(&remote.prefix).ok();
        let Some(catalog) = catalog.filter(|it| !it.needs_reconcile()) else {
            return (Vec::new(), None);
        };
        let is_meant = |claim: &Claim| {
            may_archive(claim) && claim.has_remote(&remote.name) && !claim.is_archived()
        };
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let page = catalog.copies().range((from, Bound::Unbounded)).take(limits::PAGE_MAX);
        let unread = page.clone().filter(|(root, copy)| {
            upkeep::is_unread(&remote.policy, copy, now_ms)
                && self.with_claims(root, |claims| claims.iter().any(is_meant))
        });
        (unread.map(|(root, _)| root.clone()).collect(), page.last().map(|(root, _)| root.clone()))
    }

    /// The remotes of a new claim must exist.
    pub(super) fn check_remotes(&self, metadata: &BTreeMap<String, String>) -> Result<(), Refusal> {
        match marks::requested(metadata).find(|name| self.remotes.get(name).is_none()) {
            Some(name) if self.level().has(Feature::Remotes) => {
                Err(conflict(format!("there is no remote named {name:?}")))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn judge_remote(&self, op: &RemoteOp) -> Result<(), Refusal> {
        if !self.level().has(Feature::Remotes) {
            return Err(conflict("not all members support remotes yet; upgrade them first".into()));
        }
        self.remotes.judge(op)?;
        match op {
            RemoteOp::Files(..) if !self.level().has(Feature::RemoteFiles) => Err(conflict(
                "not all members can copy mutable files yet; upgrade them first".into(),
            )),
            RemoteOp::Release(..)
            | RemoteOp::DetachChecked(..)
            | RemoteOp::Step(_, CatalogStep::Lose(_) | CatalogStep::StoreExtended(..))
                if !self.level().has(Feature::CheckedCopies) =>
            {
                Err(conflict(
                    "not all members support checked copies yet; upgrade them first".into(),
                ))
            }
            RemoteOp::AddEncrypted(..) if !self.level().has(Feature::EncryptedRemotes) => {
                Err(conflict(
                    "not all members support encrypted remotes yet; upgrade them first".into(),
                ))
            }
            RemoteOp::Add(remote) | RemoteOp::AddEncrypted(remote, _) | RemoteOp::Set(remote) => {
                self.plan_records(TableId::REMOTES, &row(&remote.name, Some(remote))).map(drop)
            }
            RemoteOp::Detach(prefix, roots) | RemoteOp::DetachChecked(prefix, roots, _) => {
                let name = &self.remotes.with_prefix(prefix)?.remote().name;
                let evidence = |root: &Cid| match op {
                    RemoteOp::DetachChecked(.., check) => self.evidence(root, check),
                    _ => self.default_evidence(),
                };
                let only = roots
                    .iter()
                    .find(|root| self.depends_on_remote(root, name, evidence(root), &[].into()));
                only.map_or(Ok(()), |root| {
                    Err(conflict(format!("{name} has the only copy of {root}")))
                })
            }
            RemoteOp::Remove(prefix)
                if self.remotes.with_prefix(prefix)?.roots().next().is_some() =>
            {
                Err(conflict("a pin has named the remote meanwhile; remove it again".into()))
            }
            RemoteOp::Remove(prefix) if self.level().has(Feature::CheckedCopies) => {
                let name = &self.remotes.with_prefix(prefix)?.remote().name;
                let path = naming_remote(self.records(), name);
                path.map_or(Ok(()), |path| {
                    Err(conflict(format!("the follow of {path} names {name}")))
                })
            }
            RemoteOp::Archive(_, root) | RemoteOp::Restore(root)
                if !self.pins.contains_key(root) =>
            {
                Err(Refusal::NotPinned { cid: root.clone() })
            }
            RemoteOp::Archive(_, root) if !self.claims(root).iter().any(may_archive) => {
                Err(conflict(format!(
                    "{root} has only direct claims, or claims of named users or leechers; these cannot be archived"
                )))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn execute_remote(&mut self, op: &RemoteOp, out: &mut Vec<Change>) -> Executed {
        let remote = |state: &Self, prefix: &str| {
            state.remotes.with_prefix(prefix).map(|catalog| catalog.remote().clone())
        };
        // Before the copies go, so that no claim is ever without replicas and without a copy.
        match op {
            RemoteOp::Add(remote) | RemoteOp::Set(remote) => {
                self.write_records(TableId::REMOTES, &row(&remote.name, Some(remote)), out)?;
            }
            RemoteOp::AddEncrypted(remote, encryption) => {
                let write = Encryption::write(Some(encryption), &remote.prefix, None);
                self.write_records(TableId::REMOTE_ENCRYPTION, &[write], out)?;
                self.write_records(TableId::REMOTES, &row(&remote.name, Some(remote)), out)?;
            }
            RemoteOp::Files(prefix, step) => {
                self.step_files(&remote(self, prefix)?, step, out)?;
            }
            RemoteOp::Remove(prefix) => {
                self.uncover_files(&remote(self, prefix)?, out)?;
                for key in [prefix.clone(), reencryption_row(prefix)] {
                    self.remove_record(TableId::REMOTE_ENCRYPTION, key, out)?;
                }
                self.write_records(TableId::REMOTES, &row(&remote(self, prefix)?.name, None), out)?;
            }
            RemoteOp::Detach(prefix, roots) | RemoteOp::DetachChecked(prefix, roots, _) => {
                let name = remote(self, prefix)?.name;
                roots.iter().for_each(|root| self.detach(root, &name, out));
            }
            RemoteOp::Archive(prefix, root) => {
                self.archive(root, &remote(self, prefix)?.name, |_| true, out);
            }
            RemoteOp::ArchiveUnread(prefix, roots) => {
                let remote = remote(self, prefix)?;
                roots.iter().for_each(|root| self.archive_unread(root, &remote, out));
            }
            RemoteOp::Restore(root) => self.unarchive(root, |_| true, out),
            RemoteOp::Release(roots, check) => {
                roots.iter().for_each(|root| self.release_checked(root, check, out));
            }
            RemoteOp::Step(..) => {}
        }
        self.remotes.apply(op, self.clock_ms);
        if matches!(op, RemoteOp::Add(_) | RemoteOp::AddEncrypted(..)) {
            // Older metadata may name it already, and a master that loads this state must derive the same.
            self.derive_remotes();
        }
        if let RemoteOp::Detach(_, roots)
        | RemoteOp::DetachChecked(_, roots, _)
        | RemoteOp::Step(_, CatalogStep::Lose(roots)) = op
        {
            roots.iter().for_each(|root| self.derive_copies(root));
        }
        if let RemoteOp::Step(prefix, CatalogStep::Mark(packs, PackState::Damaged)) = op {
            let damaged = self.remotes.with_prefix(prefix)?.roots_in(packs);
            damaged.iter().for_each(|root| self.keep_replica(root, out));
        }
        let stored: Vec<Cid> = match op {
            RemoteOp::Step(prefix, CatalogStep::Mark(packs, PackState::Stored)) => {
                self.remotes.with_prefix(prefix)?.roots_in(packs)
            }
            RemoteOp::Step(_, step) => step.stored_roots().cloned().collect(),
            _ => Vec::new(),
        };
        for root in &stored {
            self.release_archived(root, self.default_evidence(), out);
            let pin = self.pins.get(root).map(SharedPin::read);
            self.note_remotes(root, pin.as_ref());
        }
        self.done()
    }

    /// A root's pin has changed.
    pub(super) fn note_remotes(&mut self, root: &Cid, pin: Option<&Pin>) {
        self.note_copies(root, pin, self.default_evidence());
    }

    /// Also drops the copies that the pin neither names nor needs.
    pub(super) fn note_copies(&mut self, root: &Cid, pin: Option<&Pin>, evidence: Evidence<'_>) {
        if !self.remotes.is_empty() {
            let facts = pin.map(|pin| facts(self, pin));
            self.remotes.note(root, facts, evidence, self.clock_ms);
        }
    }

    /// A root's claims or copies have changed, but not its pin.
    pub(super) fn derive_copies(&mut self, root: &Cid) {
        if !self.remotes.is_empty()
            && let Some(pin) = self.pins.get(root).map(SharedPin::read)
        {
            let facts = facts(self, &pin);
            self.remotes.derive(root, Some(facts));
        }
    }

    /// After loading, and for a new remote.
    pub(super) fn derive_remotes(&mut self) {
        if self.remotes.is_empty() {
            return;
        }
        for pin in self
            .naming_remotes
            .iter()
            .filter_map(|slot| self.pins.at(super::Slot(slot)))
            .map(SharedPin::read)
        {
            let facts = facts(self, &pin);
            self.remotes.derive(&pin.spec.cid, Some(facts));
        }
    }

    /// A new claim without replicas, if it is archived and has its copy already.
    pub(super) fn as_archived(&self, wanted: &PlacedClaim) -> Option<PlacedClaim> {
        let PinSpec { cid, metadata, origin, .. } = &wanted.placed.spec;
        if !marks::is_archived(metadata) {
            return None;
        }
        // No check is needed if the pin is archived already and the request brings no content: nothing is released.
        let is_archived = self.pins.get(cid).is_some_and(|pin| pin.read().spec.replicas_max == 0);
        let evidence = if is_archived && origin.is_none() {
            Evidence::Recorded
        } else {
            self.default_evidence()
        };
        self.remotes.can_replace_replicas(cid, metadata, evidence).then(|| {
            let mut archived = wanted.clone();
            archived.placed.holders.clear();
            (archived.placed.spec.replicas_min, archived.placed.spec.replicas_max) = (0, 0);
            archived
        })
    }

    /// Keeps a replica that still exists for the archived claims whose copies are damaged, until one is stored again.
    fn keep_replica(&mut self, root: &Cid, out: &mut Vec<Change>) {
        if self.pins.get(root).is_none_or(|pin| !self.has_stored(&pin.read())) {
            return;
        }
        let is_exposed = |claim: &Claim| {
            claim.replicas_max == 0 && !self.remotes.can_serve(root, &claim.metadata, None)
        };
        let exposed: Vec<_> =
            self.claims(root).into_iter().filter(is_exposed).map(|it| it.id).collect();
        if !exposed.is_empty() {
            self.edit_claims(root, out, |claim| {
                if exposed.contains(&claim.id) {
                    (claim.replicas_min, claim.replicas_max) = (1, 1);
                }
            });
        }
    }

    fn archive(
        &mut self,
        root: &Cid,
        name: &str,
        is_meant: impl Fn(&Claim) -> bool,
        out: &mut Vec<Change>,
    ) {
        let is_standalone = self.is_standalone;
        self.edit_claims(root, out, |claim| {
            if may_archive(claim) && is_meant(claim) {
                if is_standalone {
                    marks::toggle(&mut claim.metadata, marks::NO_REMOTE, false);
                }
                marks::toggle(&mut claim.metadata, name, true);
                marks::archive(&mut claim.metadata, (claim.replicas_min, claim.replicas_max));
            }
        });
        self.release_archived(root, self.default_evidence(), out);
    }

    fn archive_unread(&mut self, root: &Cid, remote: &Remote, out: &mut Vec<Change>) {
        let copy = self.remotes.get(&remote.name).and_then(|catalog| catalog.copies().get(root));
        if copy.is_some_and(|copy| upkeep::is_unread(&remote.policy, copy, self.clock_ms)) {
            self.archive(root, &remote.name, |it| it.has_remote(&remote.name), out);
        }
    }

    pub(super) fn default_replicas(&self, constraint: &Constraint) -> (u16, u16) {
        let (min, max) =
            self.config().map_or_else(|| Config::default().replicas(), Config::replicas);
        (min.min(capacity(&self.members, constraint).max(1)), max)
    }

    fn unarchive(&mut self, root: &Cid, is_meant: impl Fn(&Claim) -> bool, out: &mut Vec<Change>) {
        let replicas = |claim: &Claim| {
            let default = || self.default_replicas(&claim.constraint);
            (claim.id, marks::former_replicas(&claim.metadata).unwrap_or_else(default))
        };
        let claims = self.claims(root);
        let archived = claims.iter().filter(|it| it.is_archived() && is_meant(it));
        let restored: BTreeMap<_, _> = archived.map(replicas).collect();
        self.edit_claims(root, out, |claim| {
            if let Some(replicas) = restored.get(&claim.id) {
                claim.metadata.remove(marks::ARCHIVE_KEY);
                (claim.replicas_min, claim.replicas_max) = *replicas;
            }
        });
    }

    fn detach(&mut self, root: &Cid, name: &str, out: &mut Vec<Change>) {
        self.edit_claims(root, out, |claim| marks::toggle(&mut claim.metadata, name, false));
        let readable = self.remotes.all().map(Catalog::remote).filter(|it| it.kind.has_packs());
        let readable: Vec<String> = readable.map(|it| it.name.clone()).collect();
        let names_readable = |claim: &Claim| readable.iter().any(|it| claim.has_remote(it));
        // These were waiting for a copy that will not come.
        self.unarchive(root, |claim| !names_readable(claim), out);
        // Others were waiting only for this remote.
        self.release_archived(root, self.default_evidence(), out);
    }

    /// The roots with a claim that has neither replicas nor a copy that was stored.
    pub(crate) fn unkept_archives(&self) -> Vec<Cid> {
        let is_unkept = |root: &Cid, claim: &Claim| {
            let has_copy =
                |name| self.remotes.get(name).is_some_and(|it| it.copies().contains_key(root));
            claim.replicas_max == 0 && !claim.remotes().any(has_copy)
        };
        let has_unkept = |root: &Cid| self.claims(root).iter().any(|claim| is_unkept(root, claim));
        // Without a remote, `check_pin` finds them.
        self.remotes.all().flat_map(|it| it.roots()).filter(|it| has_unkept(it)).cloned().collect()
    }
}
