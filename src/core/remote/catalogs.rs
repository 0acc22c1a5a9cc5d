//! The catalogs of all remotes of a cluster or a standalone node.

use std::collections::BTreeMap;

use super::catalog::{Catalog, CatalogPart, CatalogStep, PackState, SizeClass, Wanted};
use super::evidence::Evidence;
use super::objects::PackId;
use super::op::RemoteOp;
use super::{REMOTES_MAX, Remote, marks};
use crate::command::Refusal;
use crate::id::Cid;
use crate::ops::{RemoteCopyInfo, RemoteCopyState};

/// Pins from this size on are uploaded separately from the others.
const LARGE_BYTES: u64 = 256 << 20;

type Metadata = BTreeMap<String, String>;

/// What the remotes have to know of a pin.
#[derive(Clone, Copy, Debug)]
pub struct PinFacts<'a> {
    /// Its metadata, with the remotes of all its claims.
    pub metadata: &'a Metadata,
    /// The size of its content, if known.
    pub size_bytes: Option<u64>,
    /// Whether it has a complete replica, or is archived.
    pub has_source: bool,
    /// Whether a member has had a complete replica.
    pub has_replica: bool,
    /// Whether it wants replicas and has its minimum, so that it can do without a remote.
    pub is_replicated: bool,
    /// Whether it has replicas that a checked copy would replace.
    pub awaits_check: bool,
    /// Whether it is copied as a root of mutable files.
    pub is_files: bool,
}

/// See the module.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Catalogs {
    by_name: BTreeMap<String, Catalog>,
}

fn conflict(reason: impl Into<String>) -> Refusal {
    Refusal::Config { reason: reason.into() }
}

impl Catalogs {
    /// Whether there is no remote.
    pub fn is_empty(&self) -> bool {
        self.by_name.is_empty()
    }

    /// All, by name.
    pub fn all(&self) -> impl Iterator<Item = &Catalog> {
        self.by_name.values()
    }

    /// The catalog of the remote with this name.
    pub fn get(&self, name: &str) -> Option<&Catalog> {
        self.by_name.get(name)
    }

    /// The catalog of the remote with this prefix.
    ///
    /// # Errors
    /// It was removed.
    pub fn with_prefix(&self, prefix: &str) -> Result<&Catalog, Refusal> {
        let found = self.all().find(|catalog| catalog.remote.prefix == prefix);
        found.ok_or_else(|| conflict(format!("the remote {prefix} was removed")))
    }

    fn with_prefix_mut(&mut self, prefix: &str) -> Option<&mut Catalog> {
        self.by_name.values_mut().find(|catalog| catalog.remote.prefix == prefix)
    }

    /// The remotes that pins get a copy on unless they name others.
    pub fn defaults(&self) -> impl Iterator<Item = &Remote> {
        self.all().map(Catalog::remote).filter(|remote| remote.policy.is_default)
    }

    /// Whether a remote that this metadata names, other than `except`, has a copy of the root that can be read back.
    pub fn can_serve(&self, root: &Cid, metadata: &Metadata, except: Option<&str>) -> bool {
        self.has_copy(root, metadata, except, Evidence::Recorded)
    }

    /// [`Catalogs::can_serve`], for the copies that count with this evidence.
    pub(crate) fn has_copy(
        &self,
        root: &Cid,
        metadata: &Metadata,
        except: Option<&str>,
        evidence: Evidence<'_>,
    ) -> bool {
        let mut named = marks::remotes(metadata).filter(|name| Some(*name) != except);
        named.any(|name| self.get(name).is_some_and(|catalog| catalog.counts(root, evidence)))
    }

    /// Whether a root has a copy on a remote that this metadata does not name.
    pub(crate) fn has_unwanted_copy(&self, root: &Cid, metadata: &Metadata) -> bool {
        self.all()
            .any(|it| it.copies().contains_key(root) && !marks::names(metadata, &it.remote.name))
    }

    /// Whether an archived claim with this metadata can do without replicas. A pinning service fetches from a replica,
    /// so it has to have its copy first.
    pub fn can_replace_replicas(
        &self,
        root: &Cid,
        metadata: &Metadata,
        evidence: Evidence<'_>,
    ) -> bool {
        let is_fetching =
            |it: &Catalog| !it.remote.kind.has_packs() && !it.copies().contains_key(root);
        self.has_copy(root, metadata, None, evidence)
            && !marks::remotes(metadata).filter_map(|name| self.get(name)).any(is_fetching)
    }

    /// A root's copies on the remotes that this metadata names.
    pub fn copies_of(&self, root: &Cid, metadata: &Metadata) -> Vec<RemoteCopyInfo> {
        let state = RemoteCopyState::Pending;
        let info = |name: &str| match self.get(name) {
            Some(catalog) => catalog.copy_info(root),
            None => RemoteCopyInfo { remote: name.to_owned(), state, stored_ms: None },
        };
        marks::remotes(metadata).filter(|name| super::is_name(name)).map(info).collect()
    }

    /// Whether a command may take effect, as far as that does not depend on claims.
    ///
    /// # Errors
    /// Why not.
    pub fn judge(&self, op: &RemoteOp) -> Result<(), Refusal> {
        match op {
            RemoteOp::Add(remote) | RemoteOp::AddEncrypted(remote, _)
                if self.by_name.contains_key(&remote.name) =>
            {
                Err(conflict(format!("there is already a remote named {}", remote.name)))
            }
            RemoteOp::Add(_) | RemoteOp::AddEncrypted(..) if self.by_name.len() >= REMOTES_MAX => {
                Err(conflict(format!("there can be at most {REMOTES_MAX} remotes")))
            }
            RemoteOp::Add(remote) | RemoteOp::AddEncrypted(remote, _)
                if remote.is_encrypted() != matches!(op, RemoteOp::AddEncrypted(..)) =>
            {
                Err(conflict("a remote has a key if and only if it is encrypted"))
            }
            RemoteOp::Add(remote) | RemoteOp::AddEncrypted(remote, _) => {
                remote.check().map_err(conflict)
            }
            RemoteOp::Set(remote) => {
                self.with_prefix(&remote.prefix)?;
                remote.check().map_err(conflict)
            }
            RemoteOp::Remove(prefix) if !self.with_prefix(prefix)?.copies().is_empty() => {
                Err(conflict("the remote got another copy meanwhile"))
            }
            RemoteOp::Archive(prefix, root)
                if !self.with_prefix(prefix)?.remote.kind.may_hold(root) =>
            {
                Err(conflict("private content can be archived only on an S3 remote"))
            }
            RemoteOp::Archive(prefix, _) if !self.with_prefix(prefix)?.remote.kind.has_packs() => {
                Err(conflict(
                    "content cannot be archived on a pinning service, because it cannot be read back",
                ))
            }
            // Packs that the restored state counts on may have been deleted since its backup.
            RemoteOp::Archive(prefix, _) | RemoteOp::ArchiveUnread(prefix, _)
                if self.with_prefix(prefix)?.needs_reconcile() =>
            {
                Err(conflict(
                    "the cluster was restored; reconcile the remote before archiving on it",
                ))
            }
            RemoteOp::Detach(prefix, _)
            | RemoteOp::DetachChecked(prefix, ..)
            | RemoteOp::Remove(prefix)
            | RemoteOp::Step(prefix, _)
            | RemoteOp::Files(prefix, _)
            | RemoteOp::Archive(prefix, _)
            | RemoteOp::ArchiveUnread(prefix, _) => self.with_prefix(prefix).map(drop),
            RemoteOp::Restore(_) | RemoteOp::Release(..) => Ok(()),
        }
    }

    /// Applies a command that was judged, but changes no claim. The caller then notes the pins that it concerns.
    pub fn apply(&mut self, op: &RemoteOp, now_ms: u64) {
        match op {
            RemoteOp::Add(remote) | RemoteOp::AddEncrypted(remote, _) => {
                self.by_name.insert(remote.name.clone(), Catalog::new(remote.clone()));
            }
            RemoteOp::Set(remote) => {
                if let Some(catalog) = self.with_prefix_mut(&remote.prefix) {
                    catalog.configure(remote.clone(), now_ms);
                }
            }
            RemoteOp::Detach(prefix, roots) | RemoteOp::DetachChecked(prefix, roots, _) => {
                if let Some(catalog) = self.with_prefix_mut(prefix) {
                    roots.iter().for_each(|root| catalog.drop_copy(root, now_ms));
                }
            }
            RemoteOp::Remove(prefix) => self.by_name.retain(|_, it| it.remote.prefix != *prefix),
            RemoteOp::Step(prefix, step) => {
                if let Some(catalog) = self.with_prefix_mut(prefix) {
                    catalog.step(step, now_ms);
                }
            }
            // Or the policy would archive it again at once.
            RemoteOp::Restore(root) => {
                self.by_name.values_mut().for_each(|catalog| catalog.note_read(root, now_ms));
            }
            RemoteOp::Archive(..)
            | RemoteOp::ArchiveUnread(..)
            | RemoteOp::Files(..)
            | RemoteOp::Release(..) => {}
        }
    }

    /// Notes a root's pin, or that it has none. A copy that the pin does not ask for goes once the pin is safe without
    /// it, because its replicas may have to be made from that copy.
    pub fn note(
        &mut self,
        root: &Cid,
        pin: Option<PinFacts<'_>>,
        evidence: Evidence<'_>,
        now_ms: u64,
    ) {
        let is_safe = pin
            .is_none_or(|it| it.is_replicated || self.has_copy(root, it.metadata, None, evidence));
        for (name, catalog) in &mut self.by_name {
            if is_safe && !pin.is_some_and(|pin| marks::names(pin.metadata, name)) {
                catalog.drop_copy(root, now_ms);
            }
        }
        self.derive(root, pin);
    }

    /// The packs of a root's copies that are not being replaced, by remote.
    pub(crate) fn stored_packs(&self, root: &Cid) -> Vec<(String, Vec<PackId>)> {
        let stored = |catalog: &Catalog| {
            let is_stored = |id: &PackId| {
                catalog.packs().get(id).is_some_and(|it| it.state == PackState::Stored)
            };
            (catalog.remote.name.clone(), catalog.packs_of(root).filter(is_stored).collect())
        };
        self.all().filter(|it| it.copies().contains_key(root)).map(stored).collect()
    }

    /// Has a root's former packs rewritten where its copy has ended, so that they get [superseded](Catalog::is_superseded).
    pub(crate) fn repack_without(
        &mut self,
        root: &Cid,
        packs: Vec<(String, Vec<PackId>)>,
        now_ms: u64,
    ) {
        for (name, ids) in packs.into_iter().filter(|(_, ids)| !ids.is_empty()) {
            if let Some(catalog) = self.by_name.get_mut(&name)
                && !catalog.copies().contains_key(root)
            {
                catalog.step(&CatalogStep::Mark(ids, PackState::Sparse), now_ms);
            }
        }
    }

    /// A root is now wanted on a remote for longer than before.
    pub(crate) fn extend(&mut self, name: &str, root: &Cid, index: u64) {
        if let Some(catalog) = self.by_name.get_mut(name) {
            catalog.extend(root, index);
        }
    }

    /// The part of [`Catalogs::note`] that changes nothing that is saved.
    pub fn derive(&mut self, root: &Cid, pin: Option<PinFacts<'_>>) {
        let awaits_check =
            pin.is_some_and(|it| it.awaits_check || self.has_unwanted_copy(root, it.metadata));
        for (name, catalog) in &mut self.by_name {
            let wanted = pin.filter(|pin| marks::names(pin.metadata, name)).map(|pin| {
                let is_small = pin.size_bytes.map_or(root.is_raw(), |bytes| bytes < LARGE_BYTES);
                let class = match (pin.is_files, is_small) {
                    (true, _) => SizeClass::Files,
                    (false, true) => SizeClass::Small,
                    (false, false) => SizeClass::Large,
                };
                let is_ready = pin.has_source || pin.is_files;
                Wanted { class, is_ready, needs_packs: is_ready && !pin.has_replica, awaits_check }
            });
            catalog.want(root, wanted);
        }
    }

    /// The state was restored or recovered, so the remotes may be ahead of it.
    pub(crate) fn doubt(&mut self) {
        self.by_name.values_mut().for_each(Catalog::doubt);
    }

    /// What is saved.
    pub fn parts(&self) -> impl Iterator<Item = CatalogPart> {
        self.all().flat_map(Catalog::parts)
    }

    /// A cheap copy that is good only for [`Catalogs::parts`].
    pub(crate) fn without_derived(&self) -> Self {
        Self {
            by_name: self
                .by_name
                .iter()
                .map(|(name, it)| (name.clone(), it.without_derived()))
                .collect(),
        }
    }

    /// Takes the next of the saved parts. After the last one, [`Catalogs::derive`] has to see every pin.
    pub fn load(&mut self, part: CatalogPart) {
        if let CatalogPart::Head { remote, .. } = &part {
            self.by_name.insert(remote.name.clone(), Catalog::new((**remote).clone()));
        }
        // They are saved in the order of their names.
        if let Some(catalog) = self.by_name.values_mut().next_back() {
            catalog.load(part);
        }
    }
}
