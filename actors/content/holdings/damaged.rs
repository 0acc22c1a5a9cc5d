//! Replicas that have lost blocks. The rest may exist nowhere else, and a failed disk may come back, so it is kept until
//! the replica is complete again, or until the cluster no longer needs it. The end of the assignment does not show that.

use ipfs_kit_core::cluster::follow::View;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::replicas::pin_tracker::Held;

use super::records::Entry;
use super::{Holdings, lock};

impl Holdings {
    /// [`Holdings::release`], after which garbage collection still keeps what is left.
    pub fn mark_damaged(&self, cid: &Cid) -> impl Future<Output = Result<(), String>> + use<> {
        // The table knows the assignment.
        self.write(Entry::Damaged(Held { cid: cid.clone(), granted: 0 }), None)
    }

    /// Ends that protection; durable when the future is done.
    pub fn discard_damaged(&self, cid: &Cid) -> impl Future<Output = Result<(), String>> + use<> {
        self.write(Entry::Discarded(cid.clone()), None)
    }

    /// Each with the assignment under which it was complete.
    pub fn damaged(&self) -> Vec<Held> {
        lock(&self.inner).table.damaged().collect()
    }

    /// [`Holdings::damaged`] for a thread that must not wait; `None` while records are being written.
    pub fn try_damaged(&self) -> Option<Vec<Held>> {
        Some(self.inner.try_lock().ok()?.table.damaged().collect())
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
