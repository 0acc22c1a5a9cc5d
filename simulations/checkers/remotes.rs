//! The remotes' catalogs, compared with what the bucket holds.
//!
//! REMOTE-1: at any time, the packs of every copy are in the bucket and have all blocks of its pin. That a claim
//! without replicas has a copy is the state's own invariant PIN-8.
//! REMOTE-2: no read returns wrong bytes, and in the end every pin can be read. The readers check this.
//! REMOTE-3: in the end every wanted copy is stored, and the bucket holds exactly the packs that copies use.
//! REMOTE-4: the last replica is never released for a copy with a pack that the bucket has lost. It loses only packs
//! whose pins have replicas, and only those packs are exempt from REMOTE-1 and REMOTE-3.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use ipfs_kit_content::pack;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::invariant::Violation;
use ipfs_kit_core::remote::catalog::{Catalog, PackState, PinCopy};
use ipfs_kit_core::remote::encryption::next_to_reencrypt;
use ipfs_kit_core::remote::objects::{BACKUPS, PackId};
use ipfs_kit_core::remote::{Remote, marks};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_store::blocks::Key;

use super::last::keys_from;
use crate::cluster::Cluster;
use crate::world::remote::key;

/// The violation of remotes that do not [settle](settled).
pub const REMOTE_3: &str = "REMOTE-3";
/// Virtual time between two checks, in milliseconds. A deleted pack never comes back, so none is missed for long.
const EVERY_MS: u64 = 200;

type Objects = BTreeMap<String, Bytes>;

/// The copies whose blocks were found complete.
#[derive(Debug, Default)]
pub(super) struct Copies {
    next_ms: u64,
    /// Each with its packs, which never change.
    complete: BTreeMap<Cid, Vec<(PackId, u32)>>,
}

/// Whether a remote has a verified copy of a root that can be read back.
#[must_use]
pub fn is_stored(state: &ClusterState, root: &Cid, lost: &BTreeSet<String>) -> bool {
    state
        .remotes()
        .all()
        .any(|catalog| catalog.can_serve(root) && !has_lost_pack(catalog, root, lost))
}

fn has_lost_pack(catalog: &Catalog, root: &Cid, lost: &BTreeSet<String>) -> bool {
    catalog.packs_of(root).any(|id| lost.contains(&key(catalog.remote(), &id.pack_name())))
}

/// Checks REMOTE-4.
fn released_for_lost_pack(state: &ClusterState, lost: &BTreeSet<String>) -> Option<Violation> {
    let is_released = |root: &Cid| {
        let pin = state.pins().get(root).map(|pin| pin.read());
        pin.is_some_and(|pin| pin.spec.replicas_max == 0 && pin.pinned_on().next().is_none())
    };
    let root = state.remotes().all().find_map(|catalog| {
        catalog.copies().keys().find(|root| has_lost_pack(catalog, root, lost) && is_released(root))
    })?;
    let detail = format!("{root} has no replica, and its copy uses a lost pack");
    Some(Violation { id: "REMOTE-4", detail })
}

fn keys_of(remote: &Remote, id: PackId) -> [String; 2] {
    [key(remote, &id.pack_name()), key(remote, &id.index_name())]
}

impl Copies {
    /// Checks REMOTE-1 and REMOTE-4 when due, if a master is at the `newest` index. Older states name deleted packs.
    pub(super) fn observe(
        &mut self,
        cluster: &Cluster,
        newest: u64,
        now_ms: u64,
    ) -> Option<Violation> {
        if now_ms < self.next_ms {
            return None;
        }
        self.next_ms = now_ms + EVERY_MS;
        let is_newest = |state: &ClusterState| state.index() >= newest;
        let mut handles = cluster.machines().iter().filter_map(|machine| machine.handle());
        let master = handles.find(|handle| handle.state(is_newest) == Some(true))?;
        let lost = cluster.world.remote.lost();
        let checked = master
            .state(|state| cluster.world.remote.objects(|it| self.check(state, it, &lost)))?;
        let incomplete = checked.err().map(|detail| Violation { id: "REMOTE-1", detail });
        incomplete.or_else(|| master.state(|state| released_for_lost_pack(state, &lost))?)
    }

    /// Wrong responses get intact packs marked as damaged, so that mark exempts no copy.
    fn check(
        &mut self,
        state: &ClusterState,
        objects: &Objects,
        lost: &BTreeSet<String>,
    ) -> Result<(), String> {
        for catalog in state.remotes().all() {
            for (root, copy) in catalog.copies().iter() {
                let lacks = |what: String| format!("the copy of {root} lacks {what}");
                let mut keys = copy.packs.iter().flat_map(|(id, _)| keys_of(catalog.remote(), *id));
                if let Some(missing) =
                    keys.find(|key| !objects.contains_key(key) && !lost.contains(key))
                {
                    return Err(lacks(missing));
                }
                if self.complete.get(root) != Some(&copy.packs)
                    && !has_lost_pack(catalog, root, lost)
                {
                    let blocks = blocks_of(catalog.remote(), copy, objects)?;
                    keys_from(root, |cid| Ok(blocks.get(&Key::from(cid)).cloned()))
                        .map_err(lacks)?;
                    self.complete.insert(root.clone(), copy.packs.clone());
                }
            }
        }
        Ok(())
    }
}

/// The verified blocks of a copy's packs, which are in the bucket.
fn blocks_of(
    remote: &Remote,
    copy: &PinCopy,
    objects: &Objects,
) -> Result<BTreeMap<Key, Bytes>, String> {
    let mut blocks = BTreeMap::new();
    for (id, _) in &copy.packs {
        let bytes = &objects[&key(remote, &id.pack_name())];
        for entry in pack::scan(id.0, bytes).map_err(|error| format!("pack {id}: {error}"))? {
            let start = entry.offset as usize;
            blocks.insert(Key::from(entry.cid), bytes.slice(start..start + entry.len as usize));
        }
    }
    Ok(blocks)
}

/// What keeps REMOTE-3 from holding; `Ok` if nothing does.
pub fn settled(cluster: &Cluster) -> Result<(), String> {
    let (_, leader) = cluster.leader().ok_or("nobody leads")?;
    let settled = leader.state(|state| {
        state.pins().keys().try_for_each(|root| pin_is_settled(state, &root))?;
        state.remotes().all().try_for_each(|catalog| has_no_garbage(state, catalog))?;
        let lost = cluster.world.remote.lost();
        cluster.world.remote.objects(|objects| has_known_packs(state, objects, &lost))
    });
    settled.ok_or("the leader shows no state")?
}

fn pin_is_settled(state: &ClusterState, root: &Cid) -> Result<(), String> {
    let has_copy = |name: &str| state.remotes().get(name).is_some_and(|it| it.can_serve(root));
    for claim in state.claims(root) {
        if let Some(name) = marks::remotes(&claim.metadata).find(|name| !has_copy(name)) {
            return Err(format!("{root} has no intact copy on {name}"));
        }
        if marks::is_archived(&claim.metadata) && claim.replicas_max > 0 {
            return Err(format!("an archived claim on {root} still wants replicas"));
        }
    }
    Ok(())
}

fn has_no_garbage(state: &ClusterState, catalog: &Catalog) -> Result<(), String> {
    if catalog.needs_reconcile() {
        return Err("deletions wait for an operator, though no run restores or recovers".into());
    }
    if let Some(root) = catalog.copies().keys().find(|root| !state.pins().contains_key(root)) {
        return Err(format!("{root} is not pinned, and has a copy"));
    }
    if let Some(id) = next_to_reencrypt(state.records(), catalog, usize::MAX).first() {
        return Err(format!("pack {id} has not been re-encrypted"));
    }
    let copies = catalog.copies().values();
    let used: BTreeSet<PackId> = copies.flat_map(|it| &it.packs).map(|(id, _)| *id).collect();
    for (id, pack) in catalog.packs() {
        let (is_used, pack_state) = (used.contains(id), pack.state);
        if !is_used || pack_state != PackState::Stored {
            let usage = if is_used { "used" } else { "unused" };
            return Err(format!("pack {id} is {pack_state:?} and {usage}"));
        }
    }
    Ok(())
}

/// Whether the bucket holds the packs and indexes of the catalogs, and besides them only backups.
fn has_known_packs(
    state: &ClusterState,
    objects: &Objects,
    lost: &BTreeSet<String>,
) -> Result<(), String> {
    let mut known: BTreeSet<String> = BTreeSet::new();
    for catalog in state.remotes().all() {
        known.extend(catalog.packs().keys().flat_map(|id| keys_of(catalog.remote(), *id)));
    }
    let is_backup = |key: &str| key.split('/').nth(1) == Some(BACKUPS);
    let held: BTreeSet<String> = objects.keys().filter(|key| !is_backup(key)).cloned().collect();
    match known.symmetric_difference(&held).find(|key| !lost.contains(*key)) {
        Some(key) if known.contains(key) => Err(format!("the bucket lacks {key}")),
        Some(key) => Err(format!("the bucket holds {key}, which the state does not know")),
        None => Ok(()),
    }
}
