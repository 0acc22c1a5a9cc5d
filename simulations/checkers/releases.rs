//! PART-2: a root gives up replicas or a layout only when every block of what remains, parity included, is on its holders.

use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::invariant::Violation;
use ipfs_kit_store::blocks::BlockStore;

use super::last::keys_below;
use crate::cluster::Cluster;
use crate::world::releases::Form;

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
