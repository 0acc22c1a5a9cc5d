//! Layouts, compared with what the members' stores have.
//!
//! PART-2: a root gives up replicas or a layout only when every block of what remains, parity included, is on its holders.
//! PART-4: in the end every block of a DAG is in the parts, and every data shard can be decoded from the others.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use ipfs_kit_content::cid::Block;
use ipfs_kit_core::claim::Claim;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::invariant::{self, Violation};
use ipfs_kit_core::layout::{Layout, LayoutId, Phase, is_split};
use ipfs_kit_core::pin::{Pin, ReplicaState};
use ipfs_kit_core::replicas::groups::check_scheme;
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_parts::{Group, Rebuild};
use ipfs_kit_store::blocks::{BlockStore, Key};

use super::last::{keys_below, keys_from};
use crate::cluster::Cluster;

/// What keeps the content of a root.
#[derive(Debug)]
struct Keepers {
    created_ms: u64,
    has_whole_replica: bool,
    layouts: BTreeSet<LayoutId>,
    /// Of the root and its parts.
    holders: Holders,
}

type Holders = BTreeMap<Cid, Vec<NodeId>>;

/// The roots that have layouts in the newest state so far.
#[derive(Debug, Default)]
pub(super) struct Conversions(BTreeMap<Cid, Keepers>);

fn complete_layouts<'a>(
    state: &'a ClusterState,
    root: &Cid,
) -> impl Iterator<Item = (LayoutId, &'a Layout)> {
    state.layouts().of(root).filter(|(_, it)| it.is_complete())
}

impl Conversions {
    /// Takes the next state.
    pub(super) fn observe(&mut self, cluster: &Cluster, state: &ClusterState) -> Vec<Violation> {
        let mut found = invariant::check_shards(state);
        for (root, before) in std::mem::take(&mut self.0) {
            let pin = state.pins().get(&root).map(|it| it.read());
            let Some(pin) = pin.filter(|it| it.created_ms == before.created_ms) else { continue };
            let has_released = before.has_whole_replica && is_split(&pin.spec.metadata)
                || before
                    .layouts
                    .iter()
                    .any(|id| !state.layout(*id).is_ok_and(|it| it.roots.contains_key(&root)));
            if has_released && let Err(missing) = is_kept(cluster, state, &pin, &before.holders) {
                found.push(Violation {
                    id: "PART-2",
                    detail: format!("{root} was released, but {missing}"),
                });
            }
        }
        for pin in
            state.layouts().roots().filter_map(|root| state.pins().get(root)).map(|it| it.read())
        {
            let parts = state.layouts().of(&pin.spec.cid).flat_map(|(_, it)| it.parts());
            let holders = parts.chain([&pin.spec.cid]).filter_map(|cid| {
                Some((cid.clone(), state.pins().get(cid)?.read().pinned_on().collect()))
            });
            let keepers = Keepers {
                holders: holders.collect(),
                created_ms: pin.created_ms,
                has_whole_replica: !is_split(&pin.spec.metadata)
                    && pin.pinned_on().next().is_some(),
                layouts: complete_layouts(state, &pin.spec.cid).map(|(id, _)| id).collect(),
            };
            self.0.insert(pin.spec.cid, keepers);
        }
        found
    }
}

/// Claims may have changed since the release, so it is enough that one of the remaining forms is durable.
fn is_kept(
    cluster: &Cluster,
    state: &ClusterState,
    pin: &Pin,
    before: &Holders,
) -> Result<(), String> {
    let root = &pin.spec.cid;
    let of_layout = |(_, layout): (_, &Layout)| {
        layout.parts().try_for_each(|part| is_durable(cluster, state, part, before))
    };
    let mut forms = Vec::from_iter(complete_layouts(state, root).map(of_layout));
    match pin.spec.replicas_max {
        0 => return Ok(()),
        _ if is_split(&pin.spec.metadata) => {}
        _ => forms.push(is_durable(cluster, state, root, before)),
    }
    forms.into_iter().min().unwrap_or_else(|| Err("nothing keeps it".to_owned()))
}

/// A holder that is down or has a damaged disk is given the benefit of the doubt. Its report of that damage may be applied
/// between the release and this look at the state, so the holders of the state `before` count too, if they are damaged.
fn is_durable(
    cluster: &Cluster,
    state: &ClusterState,
    root: &Cid,
    before: &Holders,
) -> Result<(), String> {
    let store =
        |node: &NodeId| Some(cluster.machine(cluster.host_of(*node)?).handle()?.blocks().clone());
    let is_damaged =
        |it: &BlockStore| !it.is_intact() || !it.damaged().is_empty() || it.dir_failure().is_some();
    let replicas = state.pins().get(root).map(|it| it.read().replicas).unwrap_or_default();
    let has_it =
        replicas.iter().filter(|(_, it)| it.state != ReplicaState::Assigned).any(|(node, _)| {
            store(node).is_none_or(|it| keys_below(&it, root).is_ok() || is_damaged(&it))
        });
    let had_it =
        || before.get(root).into_iter().flatten().filter_map(store).any(|it| is_damaged(&it));
    (has_it || had_it()).then_some(()).ok_or_else(|| format!("no holder has all of {root}"))
}

/// Checks PART-4.
pub(super) fn last(cluster: &Cluster, state: &ClusterState) -> Vec<Violation> {
    let layouts = state
        .layouts()
        .roots()
        .flat_map(|root| complete_layouts(state, root).map(move |(_, it)| (root, it)));
    let check = |(root, layout)| {
        let detail = format!("{root}: {}", has_content(cluster, state, root, layout).err()?);
        Some(Violation { id: "PART-4", detail })
    };
    layouts.filter_map(check).collect()
}

fn has_content(
    cluster: &Cluster,
    state: &ClusterState,
    root: &Cid,
    layout: &Layout,
) -> Result<(), String> {
    let mut blocks = BTreeMap::<Key, Bytes>::new();
    for part in layout.parts() {
        let holders = state
            .pins()
            .get(part)
            .map(|it| Vec::from_iter(it.read().pinned_on()))
            .unwrap_or_default();
        for holder in
            holders.iter().filter_map(|node| cluster.machine(cluster.host_of(*node)?).handle())
        {
            let read = |key| Some((key, holder.blocks().get(key).ok()??));
            blocks.extend(keys_below(holder.blocks(), part)?.into_iter().filter_map(read));
        }
    }
    // A shard that has no domain to go to stays lost.
    let (mut decoded, get) = (BTreeMap::new(), |cid| blocks.get(&Key::from(cid)).cloned());
    for lists in layout.groups.iter().filter(|it| it.len() > 1) {
        let list = |it: &Cid| {
            get(it.to_cid())
                .map(|data| Block { cid: it.to_cid(), data })
                .ok_or(format!("the list {it} is lost"))
        };
        let group = Group::read(&lists.iter().map(list).collect::<Result<Vec<_>, _>>()?)
            .map_err(|it| it.to_string())?;
        let has_all =
            group.parts().iter().flat_map(|it| it.entries()).all(|it| get(it.cid).is_some());
        for (shard, part) in group.parts()[..group.code().data()].iter().enumerate() {
            for entry in part.entries().iter().filter(|it| has_all || get(it.cid).is_none()) {
                let plan = Rebuild::plan(&group, &entry.cid, &[entry.cid], |other, cid| {
                    other != shard && get(*cid).is_some()
                });
                let rebuilt = plan
                    .and_then(|it| it.run(|cid| get(*cid)))
                    .map_err(|error| format!("{} is not decoded: {error}", entry.cid))?;
                decoded.extend(rebuilt.into_iter().map(|it| (Key::from(it.cid), it.data)));
            }
        }
    }
    keys_from(root, |cid| Ok(get(cid).or_else(|| decoded.get(&Key::from(cid)).cloned()))).map(drop)
}

/// What keeps layouts from being at rest. A build may fail only for want of members.
pub(super) fn unfinished(state: &ClusterState) -> Option<String> {
    state.layouts().iter().find_map(|(id, layout)| {
        let is_wanted = |root: &Cid| {
            state.claims(root).iter().filter_map(Claim::scheme).any(|it| it == layout.scheme)
        };
        let is_at_rest = |root: &Cid| match layout.phase {
            Phase::Complete => state.releasable_layouts(root).is_none(),
            Phase::Building(Some(_)) => {
                is_wanted(root) && check_scheme(state, &layout.scheme).is_err()
            }
            Phase::Building(None) | Phase::Ended => false,
        };
        (layout.until_ms.is_some() || !layout.roots.keys().all(is_at_rest)).then(|| {
            format!(
                "layout {} of {:?} is {:?} until {:?}",
                id.0,
                layout.roots.keys(),
                layout.phase,
                layout.until_ms
            )
        })
    })
}
