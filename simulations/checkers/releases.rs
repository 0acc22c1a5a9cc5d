//! PART-2: a root gives up replicas or a layout only when every block of what remains, parity included, is on its holders.
//!
//! The holders are taken from the state right after the entry that releases, because the next entry may already report a
//! loss. Their stores are looked at in the same step.

use std::collections::{BTreeMap, BTreeSet};

use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::invariant::Violation;
use ipfs_kit_core::layout::{Layout, LayoutId, is_split};
use ipfs_kit_core::pin::{Pin, ReplicaState};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_store::blocks::BlockStore;

use super::last::keys_below;
use super::layouts::complete_layouts;
use crate::cluster::Cluster;

/// What keeps the content of a root.
#[derive(Debug)]
struct Keepers {
    created_ms: u64,
    has_whole_replica: bool,
    layouts: BTreeSet<LayoutId>,
}

/// The pins that hold a root's content together, with their holders: the root itself, or the parts of a layout.
type Form = Vec<(Cid, Vec<NodeId>)>;

/// Follows the log entry by entry.
#[derive(Debug, Default)]
pub struct Releases {
    index: u64,
    /// The roots that have layouts at that index.
    roots: BTreeMap<Cid, Keepers>,
    /// Releases that were not checked yet, with the forms that remained.
    unchecked: Vec<(Cid, Vec<Form>)>,
}

impl Releases {
    /// Takes the state after an entry, from whichever master applies it first.
    pub(crate) fn note(&mut self, state: &ClusterState) {
        if state.index() <= self.index {
            return;
        }
        self.index = state.index();
        for (root, before) in std::mem::take(&mut self.roots) {
            let pin = state.pins().get(&root).map(|it| it.read());
            let Some(pin) = pin.filter(|it| it.created_ms == before.created_ms) else { continue };
            let has_released = before.has_whole_replica && is_split(&pin.spec.metadata)
                || before
                    .layouts
                    .iter()
                    .any(|id| !state.layout(*id).is_ok_and(|it| it.roots.contains_key(&root)));
            if has_released && pin.spec.replicas_max > 0 {
                self.unchecked.push((root, forms(state, &pin)));
            }
        }
        for pin in
            state.layouts().roots().filter_map(|root| state.pins().get(root)).map(|it| it.read())
        {
            let keepers = Keepers {
                created_ms: pin.created_ms,
                has_whole_replica: !is_split(&pin.spec.metadata)
                    && pin.pinned_on().next().is_some(),
                layouts: complete_layouts(state, &pin.spec.cid).map(|(id, _)| id).collect(),
            };
            self.roots.insert(pin.spec.cid, keepers);
        }
    }
}

fn forms(state: &ClusterState, pin: &Pin) -> Vec<Form> {
    let with_holders = |cid: &Cid| {
        let replicas = state.pins().get(cid).map(|it| it.read().replicas).unwrap_or_default();
        let reported = replicas.iter().filter(|(_, it)| it.state != ReplicaState::Assigned);
        (cid.clone(), reported.map(|(node, _)| *node).collect())
    };
    let of_layout = |(_, layout): (_, &Layout)| layout.parts().map(with_holders).collect();
    let whole = (!is_split(&pin.spec.metadata)).then(|| vec![with_holders(&pin.spec.cid)]);
    complete_layouts(state, &pin.spec.cid).map(of_layout).chain(whole).collect()
}

/// Checks the releases since the last step. One durable form is enough.
pub(super) fn check(cluster: &Cluster) -> Vec<Violation> {
    let unchecked = cluster.world.releases.write(|it| std::mem::take(&mut it.unchecked));
    let check = |(root, forms): (Cid, Vec<Form>)| {
        let best = forms.iter().map(|form| is_durable(cluster, form)).min();
        let missing = best.unwrap_or_else(|| Err("nothing keeps it".to_owned())).err()?;
        Some(Violation { id: "PART-2", detail: format!("{root} was released, but {missing}") })
    };
    unchecked.into_iter().filter_map(check).collect()
}

/// A holder that is down or has a damaged disk is given the benefit of the doubt.
fn is_durable(cluster: &Cluster, form: &Form) -> Result<(), String> {
    let store =
        |node: &NodeId| Some(cluster.machine(cluster.host_of(*node)?).handle()?.blocks().clone());
    let is_damaged =
        |it: &BlockStore| !it.is_intact() || !it.damaged().is_empty() || it.dir_failure().is_some();
    form.iter().try_for_each(|(cid, holders)| {
        let has_it =
            |node| store(node).is_none_or(|it| keys_below(&it, cid).is_ok() || is_damaged(&it));
        holders
            .iter()
            .any(has_it)
            .then_some(())
            .ok_or_else(|| format!("no holder has all of {cid}"))
    })
}
