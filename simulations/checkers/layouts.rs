//! Layouts, compared with what the members' stores have.
//!
//! PART-4: in the end every block of a DAG is in the parts, and every data shard can be decoded from the others.

use std::collections::BTreeMap;

use bytes::Bytes;
use ipfs_kit_content::cid::Block;
use ipfs_kit_core::claim::Claim;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::invariant::Violation;
use ipfs_kit_core::layout::{Layout, Phase};
use ipfs_kit_core::replicas::groups::check_scheme;
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_parts::{Group, Rebuild};
use ipfs_kit_store::blocks::Key;

use super::last::{keys_below, keys_from};
use crate::cluster::Cluster;
use crate::world::releases::complete_layouts;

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
