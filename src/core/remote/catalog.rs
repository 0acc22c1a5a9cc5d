//! What one remote holds, and what it lacks.
//!
//! A pack is in the catalog before its upload begins and until its deletion has ended, so a crash leaves no object that
//! the catalog does not know. A copy names the packs with its pin's blocks, which may be shared with other pins.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::evidence::Evidence;
use super::objects::{Blob, PackId, RemoteObject};
use super::{KeyId, Remote, RemoteKind};
use crate::cow::CowMap;
use crate::id::Cid;
use crate::ops::{RemoteCopyInfo, RemoteCopyState, RemoteUsage};

mod parts;
mod steps;

pub use parts::CatalogPart;
pub use steps::{CatalogStep, STEP_ITEMS_MAX, StoredCopy};

/// Packs that one copy may use; their list has to fit into a log entry.
pub const COPY_PACKS_MAX: usize = 50_000;

/// Where a pack is in its life.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Debug)]
pub enum PackState {
    /// It was read back intact. Only such packs take the place of an upload.
    Stored,
    /// Little of it is used, it has an earlier key, or some of it is now private, so its pins are uploaded again.
    Sparse,
    /// It is missing or corrupt, so the pins that use it are uploaded again. Some blocks may still be readable.
    Damaged,
    /// Its objects may exist.
    Uploading,
    /// No copy may use it any more, and its objects may be gone.
    Deleting,
}

impl PackState {
    /// Whether reading from it is worth a try.
    pub fn is_readable(self) -> bool {
        self <= Self::Damaged
    }
}

/// What does not change about a pack.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct PackFiles {
    /// The size of the pack.
    pub bytes: u64,
    /// The size of its index.
    pub index_bytes: u64,
    /// The BLAKE3 of its index, which decides what is not uploaded again.
    pub index_hash: [u8; 32],
    /// For Storacha and encrypted remotes, the pack and then the index; otherwise empty.
    pub blobs: Vec<Blob>,
}

impl PackFiles {
    /// The pack as an object.
    pub fn pack(&self, id: PackId) -> RemoteObject {
        RemoteObject { name: id.pack_name(), blob: self.blobs.first().cloned() }
    }

    /// Its index as an object.
    pub fn index(&self, id: PackId) -> RemoteObject {
        RemoteObject { name: id.index_name(), blob: self.blobs.get(1).cloned() }
    }

    /// The keys that encrypt it and its index, each once.
    pub fn keys(&self) -> impl Iterator<Item = KeyId> + use<> {
        let [pack, index] = [0, 1].map(|at| self.blobs.get(at).and_then(Blob::key));
        pack.into_iter().chain(index.filter(|_| index != pack))
    }
}

/// A pack and its index.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Pack {
    /// Its objects.
    pub files: PackFiles,
    /// Where it is in its life.
    pub state: PackState,
    /// Cluster time at which it got its state or lost its last copy, in milliseconds.
    pub since_ms: u64,
}

/// A pin's complete copy.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct PinCopy {
    /// The packs with its blocks, and the bytes that those take in each. None at a pinning service.
    pub packs: Vec<(PackId, u32)>,
    /// Cluster time at which it was first complete, in milliseconds.
    pub stored_ms: u64,
    /// When the pin was last known to be read or restored; at first, `stored_ms`.
    pub read_ms: u64,
}

/// The latest backup of the cluster state on a remote.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct LatestBackup {
    /// The time in its name, in milliseconds.
    pub at_ms: u64,
    /// See `ClusterState::fingerprint`.
    pub fingerprint: u64,
}

/// Large pins are uploaded separately, so that they do not delay the small ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum SizeClass {
    /// Known to be small.
    Small,
    /// Large, or of unknown size.
    Large,
    /// A root of mutable files, which must not wait for pins.
    Files,
}

/// Roots by [`SizeClass`].
type Queues = [BTreeSet<Cid>; 3];

fn set_member(set: &mut BTreeSet<Cid>, root: &Cid, is_member: bool) {
    match is_member {
        true => set.insert(root.clone()),
        false => set.remove(root),
    };
}

/// A pin that names the remote.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Wanted {
    pub(super) class: SizeClass,
    /// Whether its blocks can be had in the cluster or on a remote.
    pub(super) is_ready: bool,
    /// Whether they can be had only on a remote, like those of an adopted root.
    pub(super) needs_packs: bool,
    /// Whether it has replicas or another copy that a checked copy would replace.
    pub(super) awaits_check: bool,
}

/// See the module.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Catalog {
    pub(super) remote: Remote,
    packs: BTreeMap<PackId, Pack>,
    copies: CowMap<Cid, PinCopy>,
    /// Roots that the remote may list, each with the handle for removing it.
    registered: CowMap<Cid, String>,
    /// Roots that are wanted for longer than when a pack last recorded them, with the log index of that change. A backup
    /// from before it would let them expire.
    extended: CowMap<Cid, u64>,
    backup: Option<LatestBackup>,
    needs_reconcile: bool,
    /// Rises with every change that a backup should have.
    revision: u64,
    /// Derived: how many copies use each pack, and the sum of their bytes in it. Shared blocks count repeatedly.
    used: BTreeMap<PackId, (u64, u64)>,
    /// Derived from the pins, like those below. They are the same on every master, whether or not it has restarted.
    wanted: BTreeMap<Cid, Wanted>,
    /// Those without a copy.
    pending: BTreeSet<Cid>,
    /// Pins to upload.
    due: Queues,
    /// Pins whose stored copies have to be checked.
    unchecked: Queues,
    /// Registered roots that are neither wanted nor stored.
    obsolete: BTreeSet<Cid>,
}

impl Catalog {
    pub(super) fn new(remote: Remote) -> Self {
        Self {
            remote,
            packs: BTreeMap::new(),
            copies: CowMap::default(),
            registered: CowMap::default(),
            extended: CowMap::default(),
            backup: None,
            needs_reconcile: false,
            revision: 0,
            used: BTreeMap::new(),
            wanted: BTreeMap::new(),
            pending: BTreeSet::new(),
            due: Queues::default(),
            unchecked: Queues::default(),
            obsolete: BTreeSet::new(),
        }
    }

    /// The remote that it describes.
    pub fn remote(&self) -> &Remote {
        &self.remote
    }

    /// All packs, in any state.
    pub fn packs(&self) -> &BTreeMap<PackId, Pack> {
        &self.packs
    }

    /// All copies by root.
    pub fn copies(&self) -> &CowMap<Cid, PinCopy> {
        &self.copies
    }

    /// The latest backup that was stored there.
    pub fn backup(&self) -> Option<LatestBackup> {
        self.backup
    }

    /// Whether the state may be older than the remote, or shared with another cluster.
    pub fn needs_reconcile(&self) -> bool {
        self.needs_reconcile
    }

    /// Rises with every change but a backup.
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// The bytes that copies use of a pack, with shared blocks counted for each; `None` if no copy uses it.
    pub fn used_bytes(&self, pack: PackId) -> Option<u64> {
        self.used.get(&pack).map(|(_, bytes)| *bytes)
    }

    /// Whether a pack was to be rewritten, and all its copies have left it.
    pub fn is_superseded(&self, pack: PackId) -> bool {
        self.packs
            .get(&pack)
            .is_some_and(|it| matches!(it.state, PackState::Sparse | PackState::Damaged))
            && !self.used.contains_key(&pack)
    }

    /// Whether a pin may lack blocks that only superseded packs have. It reads all packs and pending pins.
    pub fn may_need_superseded(&self) -> bool {
        let needs_packs = |root| self.wanted.get(root).is_some_and(|it| it.needs_packs);
        self.pending.iter().any(|root| self.needs_reconcile || needs_packs(root))
            || self.damaged_packs() > 0
    }

    /// The handle of a root that the remote may list.
    pub fn handle(&self, root: &Cid) -> Option<&str> {
        self.registered.get(root).map(String::as_str)
    }

    /// The pins of a class that have to be uploaded, and can be.
    pub fn due(&self, class: SizeClass) -> impl Iterator<Item = &Cid> {
        self.due[class as usize].iter()
    }

    /// The pins of a class that have something to release once their stored copy is checked.
    pub fn unchecked(&self, class: SizeClass) -> impl Iterator<Item = &Cid> {
        self.unchecked[class as usize].iter()
    }

    /// Whether a pin has to be uploaded.
    pub fn is_due(&self, root: &Cid) -> bool {
        self.wanted.get(root).is_some_and(|it| self.due[it.class as usize].contains(root))
    }

    /// Roots whose entries at the remote have to be removed.
    pub fn obsolete(&self) -> &BTreeSet<Cid> {
        &self.obsolete
    }

    /// The roots that name the remote or have a copy there; some come twice.
    pub fn roots(&self) -> impl Iterator<Item = &Cid> {
        self.wanted.keys().chain(self.copies.keys())
    }

    fn has_pack_in(&self, copy: &PinCopy, is_meant: impl Fn(PackState) -> bool) -> bool {
        copy.packs.iter().any(|(id, _)| self.packs.get(id).is_none_or(|pack| is_meant(pack.state)))
    }

    /// The state of a root's copy.
    pub fn state_of(&self, root: &Cid) -> RemoteCopyState {
        match self.copies.get(root) {
            None => RemoteCopyState::Pending,
            Some(copy) if self.has_pack_in(copy, |state| state >= PackState::Damaged) => {
                RemoteCopyState::Damaged
            }
            Some(_) => RemoteCopyState::Stored,
        }
    }

    /// Whether a root has a copy that can be read back, as far as is known.
    pub fn can_serve(&self, root: &Cid) -> bool {
        self.remote.kind.has_packs() && self.state_of(root) == RemoteCopyState::Stored
    }

    /// Whether a root's next upload has to write its root block, even if a pack has it. After a restore, only the index
    /// of a pack that is newer than the backup shows that the root was wanted.
    pub fn needs_record(&self, root: &Cid) -> bool {
        self.remote.kind == RemoteKind::S3
            && (!self.can_serve(root) || self.extended.contains_key(root))
    }

    /// The log index at which a root's pin was extended, if no pack has recorded that yet.
    pub fn extension(&self, root: &Cid) -> Option<u64> {
        self.extended.get(root).copied()
    }

    /// The packs of a root's copy.
    pub fn packs_of(&self, root: &Cid) -> impl Iterator<Item = PackId> + use<'_> {
        self.copies.get(root).into_iter().flat_map(|copy| &copy.packs).map(|(id, _)| *id)
    }

    /// Whether a root's copy may replace its replicas or another copy.
    pub(super) fn counts(&self, root: &Cid, evidence: Evidence<'_>) -> bool {
        let is_shown = match evidence {
            Evidence::Absent => false,
            Evidence::Recorded => true,
            Evidence::Checked(packs) => self.packs_of(root).all(|id| packs.contains(&id)),
        };
        is_shown && self.can_serve(root)
    }

    pub(super) fn copy_info(&self, root: &Cid) -> RemoteCopyInfo {
        RemoteCopyInfo {
            remote: self.remote.name.clone(),
            state: self.state_of(root),
            stored_ms: self.copies.get(root).map(|copy| copy.stored_ms),
        }
    }

    /// Damaged packs that copies use.
    pub fn damaged_packs(&self) -> usize {
        let is_damaged =
            |id: &&PackId| self.packs.get(id).is_some_and(|it| it.state == PackState::Damaged);
        self.used.keys().filter(is_damaged).count()
    }

    /// The number of pins that ask for a copy, and have none yet.
    pub fn pending_pins(&self) -> u64 {
        self.pending.len() as u64
    }

    /// Its counts, without what only the leader's driver knows.
    pub fn usage(&self) -> RemoteUsage {
        let is_damaged = |root: &&Cid| self.state_of(root) == RemoteCopyState::Damaged;
        let damaged_pins = match self.damaged_packs() {
            0 => 0,
            _ => self.copies.keys().filter(is_damaged).count(),
        };
        let unused = self.packs.iter().filter(|(id, _)| !self.used.contains_key(id));
        RemoteUsage {
            remote: self.remote.clone(),
            stored_pins: (self.copies.len() - damaged_pins) as u64,
            pending_pins: self.pending_pins(),
            damaged_pins: damaged_pins as u64,
            packs: self.packs.len() as u64,
            bytes: self.packs.values().map(|pack| pack.files.bytes).sum(),
            unused_packs: unused.clone().count() as u64,
            unused_bytes: unused.map(|(_, pack)| pack.files.bytes).sum(),
            backup_ms: self.backup.map(|backup| backup.at_ms),
            needs_reconcile: self.needs_reconcile,
            error: None,
            error_is_warning: false,
            failing_pins: Vec::new(),
        }
    }

    /// Notes whether a root's pin names the remote.
    pub(super) fn want(&mut self, root: &Cid, wanted: Option<Wanted>) {
        let before = match wanted {
            Some(wanted) => self.wanted.insert(root.clone(), wanted),
            None => self.wanted.remove(root),
        };
        if let Some(before) = before {
            self.due[before.class as usize].remove(root);
            self.unchecked[before.class as usize].remove(root);
        }
        self.derive(root);
    }

    fn derive(&mut self, root: &Cid) {
        let (wanted, copy) = (self.wanted.get(root).copied(), self.copies.get(root));
        set_member(&mut self.pending, root, wanted.is_some() && copy.is_none());
        let is_obsolete = wanted.is_none() && copy.is_none() && self.registered.contains_key(root);
        if let Some(Wanted { class, is_ready, awaits_check, .. }) = wanted {
            let is_outdated = |copy| self.has_pack_in(copy, |state| state != PackState::Stored);
            let is_due =
                copy.map_or(is_ready, |it| is_outdated(it) || self.extended.contains_key(root));
            let is_unchecked = awaits_check && self.can_serve(root);
            set_member(&mut self.due[class as usize], root, is_due);
            set_member(&mut self.unchecked[class as usize], root, is_unchecked);
        }
        set_member(&mut self.obsolete, root, is_obsolete);
    }

    fn count(&mut self, copy: &PinCopy) {
        for (id, bytes) in &copy.packs {
            let used = self.used.entry(*id).or_default();
            *used = (used.0 + 1, used.1 + u64::from(*bytes));
        }
    }

    /// The grace period of a pack begins when its last copy goes.
    fn discount(&mut self, copy: &PinCopy, now_ms: u64) {
        for (id, bytes) in &copy.packs {
            let Some(used) = self.used.get_mut(id) else { continue };
            *used = (used.0 - 1, used.1 - u64::from(*bytes));
            if used.0 == 0 {
                self.used.remove(id);
                self.packs.entry(*id).and_modify(|pack| pack.since_ms = now_ms);
            }
        }
    }

    pub(super) fn drop_copy(&mut self, root: &Cid, now_ms: u64) {
        self.extended.remove(root);
        if let Some(copy) = self.copies.remove(root) {
            self.discount(&copy, now_ms);
            self.revision += 1;
            self.derive(root);
        }
    }

    /// An upload that is still running may have recorded the root already, so a pending one counts too.
    pub(super) fn extend(&mut self, root: &Cid, index: u64) {
        let is_known = self.copies.contains_key(root) || self.wanted.contains_key(root);
        if self.remote.kind == RemoteKind::S3 && is_known {
            self.extended.insert(root.clone(), index);
            self.derive(root);
        }
    }

    pub(super) fn note_read(&mut self, root: &Cid, now_ms: u64) {
        if let Some(copy) = self.copies.get_mut(root) {
            copy.read_ms = copy.read_ms.max(now_ms);
        }
    }

    /// Reads are not recorded while nothing is archived, so a new policy counts from now.
    pub(super) fn configure(&mut self, remote: Remote, now_ms: u64) {
        if self.remote.policy.archive_after_ms.is_none() {
            self.copies.values_mut().for_each(|copy| copy.read_ms = now_ms);
        }
        self.remote = remote;
    }

    /// The state was restored or recovered. Uploads that it knows as unfinished may have been finished and used since, so
    /// they become unknown packs.
    pub(super) fn doubt(&mut self) {
        self.needs_reconcile = true;
        self.packs.retain(|_, pack| pack.state != PackState::Uploading);
    }
}
