//! Pins whose remote copies are known to be lost. Copies are read only while a pack that they use is damaged.

use std::collections::BTreeSet;

use roaring::RoaringBitmap;

use crate::id::{Cid, NodeId};
use crate::ops::RemoteCopyState;
use crate::remote::catalog::PackState;
use crate::state::ClusterState;

impl ClusterState {
    /// Whether a remote has a copy that can be read back, as far as is known.
    pub fn has_intact_copy(&self, root: &Cid) -> bool {
        self.remotes.all().any(|catalog| catalog.can_serve(root))
    }

    /// Whether a root has a damaged remote copy, and no intact one.
    pub(crate) fn has_only_damaged_copies(&self, root: &Cid) -> bool {
        self.remotes.all().any(|catalog| catalog.state_of(root) == RemoteCopyState::Damaged)
            && !self.has_intact_copy(root)
    }

    /// The pins with only damaged remote copies, and no complete replica on a member that is up.
    pub(in crate::state) fn without_any_copy(&self, away: &BTreeSet<NodeId>) -> RoaringBitmap {
        let mut pins = RoaringBitmap::new();
        for catalog in self.remotes.all() {
            let damaged = catalog.packs().iter().filter(|(_, it)| it.state == PackState::Damaged);
            let roots = catalog.roots_in(&damaged.map(|(id, _)| *id).collect::<Vec<_>>());
            let lost = roots.iter().filter(|root| !self.has_intact_copy(root));
            pins.extend(lost.filter_map(|root| self.pins.slot(root)).map(|slot| slot.0));
        }
        for (node, holdings) in self.holdings.iter().filter(|(node, _)| self.is_up(**node, away)) {
            if let Some(holder) = self.counters.holders.get(node) {
                pins -= (&pins & holdings.slots()) - &holder.assigned - &holder.failed;
            }
        }
        pins
    }

    /// Those of [`Self::without_any_copy`] that want no replicas.
    pub(super) fn lost_archives(&self, away: &BTreeSet<NodeId>) -> RoaringBitmap {
        let lost = self.without_any_copy(away);
        let archived = self.counters.groups.iter().filter(|(shape, _)| shape.max == 0);
        archived.fold(RoaringBitmap::new(), |all, (_, pins)| all | (pins & &lost))
    }
}
