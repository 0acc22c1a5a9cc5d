//! The changes that a remote's driver commits.
//!
//! They were decided on an earlier state, possibly by a former leader. So each item is checked again when it is applied,
//! and skipped if it is no longer safe; the driver reads the result from the catalog.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{Catalog, LatestBackup, Pack, PackFiles, PackState, PinCopy};
use crate::id::Cid;
use crate::remote::RemoteKind;
use crate::remote::objects::PackId;

/// Roots or packs in one step.
pub const STEP_ITEMS_MAX: usize = 1024;

/// A change of a catalog.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum CatalogStep {
    /// A pack is about to be uploaded.
    Begin(PackId, PackFiles),
    /// A pack and its index were read back intact.
    Finish(PackId, PackFiles),
    /// Packs get another state.
    Mark(Vec<PackId>, PackState),
    /// The objects of these packs were deleted.
    Forget(Vec<PackId>),
    /// These roots are about to be registered with the remote.
    Register(Vec<Cid>),
    /// The entry of this root was removed from the remote.
    Unregister(Cid),
    /// These copies are complete.
    Store(Vec<StoredCopy>),
    /// These pins were read.
    Read(Vec<Cid>),
    /// A backup was stored.
    BackUp(LatestBackup),
    /// An operator has decided about the unknown packs.
    Reconcile,
    /// An unknown pack was verified, and is kept.
    Adopt(PackId, PackFiles),
    /// A pinning service no longer has these roots.
    Lose(Vec<Cid>),
    /// These copies are complete, and each records the [extension](Catalog::extension) that its upload began with.
    StoreExtended(Vec<StoredCopy>, Vec<Option<u64>>),
}

/// A copy that is complete.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct StoredCopy {
    /// The pin.
    pub root: Cid,
    /// See [`PinCopy::packs`].
    pub packs: Vec<(PackId, u32)>,
    /// What the registration returned; empty for S3.
    pub handle: String,
}

impl CatalogStep {
    /// The roots whose copies it stores.
    pub fn stored_roots(&self) -> impl Iterator<Item = &Cid> {
        let copies = if let Self::Store(copies) | Self::StoreExtended(copies, _) = self {
            &copies[..]
        } else {
            &[]
        };
        copies.iter().map(|copy| &copy.root)
    }

    /// What it does, in a few words.
    pub fn in_words(&self) -> String {
        match self {
            Self::Begin(id, _) => format!("begin to upload pack {id}"),
            Self::Finish(id, _) => format!("pack {id} is stored"),
            Self::Mark(ids, state) => format!("{} packs become {state:?}", ids.len()),
            Self::Forget(ids) => format!("{} packs are deleted", ids.len()),
            Self::Register(roots) => format!("register {} roots", roots.len()),
            Self::Unregister(root) => format!("{root} is unregistered"),
            Self::Store(copies) | Self::StoreExtended(copies, _) => {
                format!("{} copies are stored", copies.len())
            }
            Self::Read(roots) => format!("{} pins were read", roots.len()),
            Self::BackUp(_) => "a backup is stored".to_owned(),
            Self::Adopt(id, _) => format!("adopt pack {id}"),
            Self::Lose(roots) => format!("{} copies are lost", roots.len()),
            Self::Reconcile => "resume deletions and backups".to_owned(),
        }
    }
}

impl Catalog {
    pub(in crate::remote) fn step(&mut self, step: &CatalogStep, now_ms: u64) {
        match step {
            CatalogStep::Begin(id, files) => self.add(*id, files, PackState::Uploading, now_ms),
            CatalogStep::Adopt(id, files) => self.add(*id, files, PackState::Stored, now_ms),
            CatalogStep::Finish(id, files) => {
                if let Some(pack) =
                    self.packs.get_mut(id).filter(|it| it.state == PackState::Uploading)
                {
                    *pack =
                        Pack { files: files.clone(), state: PackState::Stored, since_ms: now_ms };
                }
            }
            CatalogStep::Mark(ids, state) => self.mark(ids, *state, now_ms),
            CatalogStep::Forget(ids) => {
                for id in ids {
                    if self.packs.get(id).is_some_and(|pack| pack.state == PackState::Deleting) {
                        self.packs.remove(id);
                    }
                }
            }
            CatalogStep::Register(roots) => {
                for root in roots {
                    if !self.registered.contains_key(root) {
                        self.registered.insert(root.clone(), String::new());
                    }
                    self.derive(root);
                }
            }
            CatalogStep::Unregister(root) => {
                if !self.copies.contains_key(root) {
                    self.registered.remove(root);
                    self.derive(root);
                }
            }
            CatalogStep::Store(copies) => {
                copies.iter().for_each(|copy| self.store(copy, None, now_ms))
            }
            CatalogStep::StoreExtended(copies, extensions) => {
                copies.iter().zip(extensions).for_each(|(copy, it)| self.store(copy, *it, now_ms));
            }
            CatalogStep::Read(roots) => roots.iter().for_each(|root| self.note_read(root, now_ms)),
            CatalogStep::BackUp(backup) => return self.backup = Some(*backup),
            CatalogStep::Lose(_) if self.remote.kind.has_packs() => {}
            CatalogStep::Lose(roots) => roots.iter().for_each(|root| self.drop_copy(root, now_ms)),
            CatalogStep::Reconcile => self.resume(now_ms),
        }
        self.revision += 1;
    }

    fn add(&mut self, id: PackId, files: &PackFiles, state: PackState, since_ms: u64) {
        self.packs.entry(id).or_insert_with(|| Pack { files: files.clone(), state, since_ms });
    }

    /// Whether a pack has been unused for the grace period.
    pub fn is_expired(&self, id: PackId, pack: &Pack, now_ms: u64) -> bool {
        let due_ms = pack.since_ms.saturating_add(self.remote.policy.grace_ms);
        !self.needs_reconcile && !self.used.contains_key(&id) && due_ms <= now_ms
    }

    /// Adopted packs may have waited for long, and their pins need time to get their copies.
    fn resume(&mut self, now_ms: u64) {
        if std::mem::take(&mut self.needs_reconcile) {
            self.packs.values_mut().for_each(|pack| pack.since_ms = now_ms);
        }
    }

    fn mark(&mut self, ids: &[PackId], to: PackState, now_ms: u64) {
        use PackState::{Damaged, Deleting, Sparse, Stored};
        for id in ids {
            let may = self.packs.get(id).is_some_and(|pack| match (pack.state, to) {
                (Stored, Sparse) | (Stored | Sparse, Damaged) | (Damaged, Stored) => true,
                (from, Deleting) => from != Deleting && self.is_expired(*id, pack, now_ms),
                _ => false,
            });
            if let Some(pack) = self.packs.get_mut(id).filter(|_| may) {
                (pack.state, pack.since_ms) = (to, now_ms);
            }
        }
        for root in self.roots_in(ids) {
            self.derive(&root);
        }
    }

    /// The roots whose copies use one of these packs. It reads all copies, unless the packs are unused.
    pub fn roots_in(&self, ids: &[PackId]) -> Vec<Cid> {
        let used: BTreeSet<&PackId> = ids.iter().filter(|id| self.used.contains_key(id)).collect();
        if used.is_empty() {
            return Vec::new();
        }
        let is_affected = |copy: &PinCopy| copy.packs.iter().any(|(id, _)| used.contains(id));
        self.copies
            .iter()
            .filter(|(_, copy)| is_affected(copy))
            .map(|(root, _)| root.clone())
            .collect()
    }

    fn store(
        &mut self,
        StoredCopy { root, packs, handle }: &StoredCopy,
        extension: Option<u64>,
        now_ms: u64,
    ) {
        let old = self.copies.get(root);
        let (stored_ms, read_ms) = old.map_or((now_ms, now_ms), |it| (it.stored_ms, it.read_ms));
        let copy = PinCopy { packs: packs.clone(), stored_ms, read_ms };
        if self.has_pack_in(&copy, |state| state > PackState::Sparse) {
            return;
        }
        if self.remote.kind != RemoteKind::S3 {
            // Otherwise its entry was removed meanwhile.
            let Some(registered) = self.registered.get_mut(root) else { return };
            registered.clone_from(handle);
        }
        if self.extension(root) == extension {
            self.extended.remove(root);
        }
        // First, so that the packs that both use are never unused.
        self.count(&copy);
        if let Some(old) = self.copies.insert(root.clone(), copy) {
            self.discount(&old, now_ms);
        }
        self.derive(root);
    }
}
