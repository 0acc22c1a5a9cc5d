//! Skipping what a DAG shares with an earlier version that is complete here.
//!
//! Each changed node is paired with the node at the same path of the earlier version. Everything that one links to is
//! below the earlier root, and so needs no visit. The cost follows the size of the change, not that of the DAG.

use std::collections::{BTreeMap, BTreeSet};

use ipfs_kit_content::cid::{Cid, Codec};
use ipfs_kit_content::{dag_pb, private};
use ipfs_kit_store::blocks::BlockStore;

#[cfg(test)]
mod tests;

/// CIDs that are remembered. Beyond that, shared parts are walked like new ones.
const REMEMBERED_MAX: usize = 100_000;

/// What is known to be below the earlier root. The default knows nothing.
#[derive(Default)]
pub struct Base {
    shared: BTreeSet<Cid>,
    /// For nodes that are not visited yet, their earlier versions.
    earlier: BTreeMap<Cid, Cid>,
}

impl Base {
    /// For a walk of `root`. The caller guards `earlier`, which must be complete, until the walk ends.
    pub fn new(root: Cid, earlier: Cid) -> Self {
        Self { shared: [earlier].into(), earlier: [(root, earlier)].into() }
    }

    /// Whether a block is here with everything below it.
    pub fn covers(&self, cid: &Cid) -> bool {
        self.shared.contains(cid)
    }

    /// The earlier version of a node, if it is worth comparing.
    pub fn take_earlier(&mut self, cid: &Cid) -> Option<Cid> {
        self.earlier.remove(cid).filter(|it| Codec::of(it) == Some(Codec::DagPb))
    }

    /// Learns from a node that the walk visits. It may read one block.
    pub(crate) fn visit(&mut self, blocks: &BlockStore, cid: &Cid, block: &[u8]) {
        let Some(earlier) = self.take_earlier(cid) else { return };
        // What cannot be read only makes the walk longer.
        if let Ok(Some(before)) = blocks.get(earlier) {
            self.compare((&earlier, &before), (cid, block));
        }
    }

    /// Learns from a node and its earlier version.
    pub fn compare(&mut self, before: (&Cid, &[u8]), now: (&Cid, &[u8])) {
        let (Some(before), Some(now)) = (decode(before), decode(now)) else { return };
        if self.shared.len() + self.earlier.len() >= REMEMBERED_MAX {
            return;
        }
        self.shared.extend(before.links.iter().map(|link| link.cid));
        let by_name: BTreeMap<_, _> = before.links.iter().map(|it| (it.name, it.cid)).collect();
        for (at, link) in now.links.iter().enumerate() {
            // The links of a file have positions instead of names.
            let earlier = match link.name {
                None | Some([]) => before.links.get(at).map(|link| link.cid),
                name => by_name.get(&name).copied(),
            };
            if let Some(earlier) = earlier.filter(|_| !self.shared.contains(&link.cid)) {
                self.earlier.insert(link.cid, earlier);
            }
        }
    }
}

/// With its links as a walk names them.
fn decode<'a>((cid, block): (&Cid, &'a [u8])) -> Option<dag_pb::PbNode<'a>> {
    let mut node = dag_pb::decode(block).ok()?;
    node.links.iter_mut().for_each(|link| link.cid = private::below(cid, &link.cid));
    Some(node)
}
