//! Former replicas whose blocks may exist nowhere else: those that have lost some, and those whose assignment ended without
//! proof of other copies. They are kept until they are held again, or until a master shows that they are not needed.
//!
//! They have no expiry, because this node would not hear of an extension. After a restore they count as permanent.

use ipfs_kit_core::cluster::follow::View;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::replicas::pin_tracker::Held;

use super::records::Entry;
use super::{Holdings, lock};

/// A node's assignments, as far as its data directory shows them.
pub struct SavedAssignments {
    /// The log index up to which they are known.
    pub index: u64,
    /// Each with whether it is direct.
    pub roots: Vec<(Held, bool)>,
}

impl Holdings {
    /// [`Holdings::release`], after which garbage collection still keeps what is left.
    pub fn retain(&self, cid: &Cid) -> impl Future<Output = Result<(), String>> + use<> {
        // The table knows the assignment and its scope.
        self.write(Entry::Retained(Held { cid: cid.clone(), granted: 0 }, false), None)
    }

    /// Retains the unheld roots of `saved` and of later assignments. It blocks, and returns whether that is durable yet.
    pub(crate) fn retain_unheld(
        &self,
        saved: Option<SavedAssignments>,
        may_exist: impl Fn(&Cid) -> bool,
    ) -> bool {
        let mut inner = lock(&self.inner);
        inner.table.recover_former(&may_exist);
        let roots = inner.table.retain_unheld(saved, may_exist);
        inner.unwritten_retained.extend(roots);
        inner.write_retained()
    }

    /// Ends that protection, unless it is by now for another assignment; durable when the future is done.
    pub fn discard_retained(&self, held: Held) -> impl Future<Output = Result<(), String>> + use<> {
        self.write(Entry::Discarded(held), None)
    }

    /// Each with the assignment under which it was complete, and whether that was direct.
    pub fn retained(&self) -> Vec<(Held, bool)> {
        lock(&self.inner).table.retained().collect()
    }

    /// [`Holdings::retained`] for a thread that must not wait; `None` while records are being written.
    pub fn try_retained(&self) -> Option<Vec<Held>> {
        Some(self.inner.try_lock().ok()?.table.retained().map(|(held, _)| held).collect())
    }

    /// Whether a root is retained; false while records are being written.
    pub fn is_retained(&self, cid: &Cid) -> bool {
        self.inner.try_lock().is_ok_and(|inner| inner.table.retained_entry(cid).is_some())
    }

    /// Whether anything is held for the cluster, after all earlier records; true while the node stops.
    pub async fn has_replicas(&self) -> bool {
        self.look(|table| table.assigned().next().is_some()).await.unwrap_or(true)
    }

    /// Whether a record says that this root is a complete replica of the cluster's.
    pub fn is_assigned(&self, cid: &Cid) -> bool {
        lock(&self.inner).table.granted(cid).is_some_and(|granted| granted >= Held::FORMER)
    }
}

/// Whether a replica is still assigned to this node; `None` if the view is too old to tell.
pub fn is_in_view(view: &View, replica: &Held) -> Option<bool> {
    (view.index() >= replica.granted).then(|| view.pins().contains_key(&replica.cid))
}
