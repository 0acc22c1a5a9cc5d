//! The final scan of a cluster at rest: byte by byte, block by block.

use std::collections::BTreeSet;
use std::collections::btree_map::{BTreeMap, Entry};

use bytes::Bytes;
use ipfs_kit_actors::content::leases::leased_import;
use ipfs_kit_content::cid::Cid as ParsedCid;
use ipfs_kit_content::links::links;
use ipfs_kit_content::walk::{DagWalk, LeafMemory};
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::invariant::{self, Violation};
use ipfs_kit_core::pin::direct::is_shallow;
use ipfs_kit_core::pin::{ReplicaState, SharedPin};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_store::blocks::{BlockStore, Key};

use super::violation;
use crate::cluster::Cluster;
use crate::cluster::node::Handle;
use crate::ledger::Ledger;

/// Blocks asked for at once while walking.
const WALK_STEP: usize = 64;

/// Everything that can be said of a cluster at rest. The masters are at one index.
#[must_use]
pub fn last(cluster: &Cluster, ledger: &Ledger) -> Vec<Violation> {
    let running = cluster.running();
    let named: Vec<(String, Handle)> = running
        .into_iter()
        .map(|(host, handle)| (cluster.world.host(host).name.clone(), handle))
        .collect();
    let states: Vec<(String, ClusterState)> = named
        .iter()
        .filter_map(|(name, handle)| Some((name.clone(), handle.state(Clone::clone)?)))
        .collect();
    let borrowed: Vec<(String, &ClusterState)> =
        states.iter().map(|(name, state)| (name.clone(), state)).collect();
    let mut found = invariant::check_masters_bytewise(&borrowed);
    let Some((name, state)) = states.iter().max_by_key(|(_, state)| state.index()) else {
        found.push(violation("LOG-1", "no master shows a state".to_owned()));
        return found;
    };
    found.extend(invariant::check_state(state));
    found.extend(invariant::check_rest(state));
    found.extend(ledger.check(name, state));
    found.extend(admissions(cluster, state));
    found.extend(super::layouts::last(cluster, state));
    for (name, handle) in &named {
        handle.view(|view| found.extend(invariant::check_view(name, view, state)));
        let Some(node) = handle.node() else { continue };
        let complete: BTreeSet<Cid> = handle.held().into_iter().collect();
        found.extend(invariant::check_holder(state, node, &complete));
        found.extend(copies(name, node, handle.blocks(), state));
    }
    found
}

/// MEMBER-4: as many members were admitted as nodes have joined: no request took effect twice.
fn admissions(cluster: &Cluster, state: &ClusterState) -> Vec<Violation> {
    let joined: BTreeMap<NodeId, _> = cluster
        .machines()
        .iter()
        .filter_map(|machine| Some((machine.node()?, cluster.world.host(machine.host).key)))
        .collect();
    let members: BTreeMap<NodeId, _> =
        state.members().iter().map(|(node, member)| (*node, member.spec.key)).collect();
    let is_gone = |node: &NodeId| !members.contains_key(node) && cluster.may_be_gone(*node);
    let stay = joined.iter().filter(|(node, _)| !is_gone(node));
    if stay.eq(members.iter()) {
        Vec::new()
    } else {
        vec![violation("MEMBER-4", format!("{joined:?} have joined, {members:?} are members"))]
    }
}

/// PIN-5 on the disk itself: every block of a copy that is committed as durable can be read there.
fn copies(name: &str, node: NodeId, blocks: &BlockStore, state: &ClusterState) -> Vec<Violation> {
    let mut found = Vec::new();
    for pin in state.holdings(node).map(SharedPin::read) {
        let (cid, replica) = (&pin.spec.cid, pin.replicas.get(&node));
        if replica.is_none_or(|replica| replica.state != ReplicaState::Pinned) {
            continue;
        }
        let read = match is_shallow(&pin.spec.metadata) {
            true => blocks
                .get(cid.to_cid())
                .ok()
                .flatten()
                .map(drop)
                .ok_or_else(|| "its block".to_owned()),
            false => keys_below(blocks, cid).map(drop),
        };
        if let Err(missing) = read {
            found.push(violation("PIN-5", format!("{name} holds {cid} without {missing}")));
        }
    }
    found
}

/// Every block at and below a root; an error names what is missing or damaged.
pub fn keys_below(blocks: &BlockStore, root: &Cid) -> Result<BTreeSet<Key>, String> {
    keys_from(root, |cid| blocks.get(cid).map_err(|error| error.to_string()))
}

/// As [`keys_below`], with blocks from any source.
pub(super) fn keys_from(
    root: &Cid,
    get: impl Fn(ParsedCid) -> Result<Option<Bytes>, String>,
) -> Result<BTreeSet<Key>, String> {
    let mut keys = BTreeSet::new();
    let mut walk = DagWalk::new([root.to_cid()], LeafMemory::All).map_err(|e| e.to_string())?;
    loop {
        let wanted = walk.next(WALK_STEP);
        if wanted.is_empty() {
            return Ok(keys);
        }
        for cid in wanted {
            let block = get(cid)?.ok_or_else(|| cid.to_string())?;
            keys.insert(Key::from(cid));
            walk.visited(&cid, Some(&block)).map_err(|error| error.to_string())?;
        }
    }
}

/// What is below roots, for whoever asks again and again: to walk them is to read and hash every block.
pub type Below = BTreeMap<Cid, BTreeSet<Key>>;

/// GC-1: after enough rest a node keeps nothing but what it holds, and what it has added for a pin that is `short` of its
/// minimum. `Ok` when that is so.
pub fn collected(
    handle: &Handle,
    short: &BTreeSet<Cid>,
    unplaced: &[Cid],
    below: &mut Below,
) -> Result<(), String> {
    let blocks = handle.blocks();
    let leases = blocks.leases();
    let added = leases.iter().filter_map(leased_import).map(|root| Cid::from(&root));
    let (shallow, whole): (Vec<_>, Vec<_>) = handle.scopes().into_iter().partition(|it| it.1);
    let mut kept = BTreeSet::from_iter(shallow.iter().map(|(root, _)| Key::from(root.to_cid())));
    for root in added.filter(|root| short.contains(root)).chain(whole.into_iter().map(|it| it.0)) {
        let keys = match below.entry(root) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(unknown) => {
                let keys = keys_below(blocks, unknown.key())?;
                unknown.insert(keys)
            }
        };
        kept.extend(keys.iter().copied());
    }
    let missing = kept.iter().filter(|key| !blocks.has(**key)).count();
    if missing > 0 {
        return Err(format!("{missing} blocks below what is held are missing"));
    }
    // A shard that has no failure domain to go to has no holder, so whoever has some of it keeps that.
    for list in unplaced.iter().map(Cid::to_cid) {
        let block = blocks.get(list).ok().flatten();
        let listed = block.and_then(|it| links(&list, &it).ok()).unwrap_or_default();
        kept.extend(listed.into_iter().chain([list]).map(Key::from));
    }
    let mut after = None;
    let mut surplus = Vec::new();
    loop {
        let page = blocks.page(after, 1_000).map_err(|error| error.to_string())?;
        let Some((last, _)) = page.last() else { break };
        after = Some(*last);
        surplus.extend(page.iter().map(|it| it.0).filter(|key| !kept.contains(key)));
    }
    let Some(first) = surplus.first() else { return Ok(()) };
    let leases: Vec<String> = leases.into_iter().map(|lease| lease.reason).collect();
    Err(format!(
        "{} blocks that nobody needs are kept, such as {first:?}; leases: {leases:?}",
        surplus.len()
    ))
}
