//! What conversions give up, recorded after each log entry, because the next one may already report a loss.

use std::collections::{BTreeMap, BTreeSet};

use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::layout::{Layout, LayoutId, is_split};
use ipfs_kit_core::pin::{Pin, ReplicaState};
use ipfs_kit_core::state::ClusterState;

/// What keeps the content of a root.
#[derive(Debug)]
struct Keepers {
    created_ms: u64,
    has_whole_replica: bool,
    layouts: BTreeSet<LayoutId>,
}

/// The pins that hold a root's content together, with their holders: the root itself, or the parts of a layout.
pub(crate) type Form = Vec<(Cid, Vec<NodeId>)>;

/// Follows the log entry by entry.
#[derive(Debug, Default)]
pub struct Releases {
    index: u64,
    /// The roots that have layouts at that index.
    roots: BTreeMap<Cid, Keepers>,
    /// Releases that were not checked yet, with the forms that remained.
    pub(crate) unchecked: Vec<(Cid, Vec<Form>)>,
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

pub(crate) fn complete_layouts<'a>(
    state: &'a ClusterState,
    root: &Cid,
) -> impl Iterator<Item = (LayoutId, &'a Layout)> {
    state.layouts().of(root).filter(|(_, it)| it.is_complete())
}
