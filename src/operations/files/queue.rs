//! What the operations on mutable files share.

use std::collections::BTreeMap;

use ipfs_kit_actors::shared::Shared;
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::files::turns::Turns;
use tokio::sync::{Mutex, Notify, mpsc};

use super::edit::Queued;

/// Edits that wait for the writer. Further callers wait for room.
const QUEUED_MAX: usize = 256;

/// This node's edits, and on the leader the members that wait to commit theirs.
pub(crate) struct Files {
    pub(super) edits: mpsc::Sender<Queued>,
    /// Locked by the writer, and so kept across its restarts.
    pub(super) queue: Mutex<mpsc::Receiver<Queued>>,
    pub(super) turns: Shared<BTreeMap<Owner, Turns>>,
    pub(super) turn_released: Notify,
}

impl Default for Files {
    fn default() -> Self {
        let (edits, queue) = mpsc::channel(QUEUED_MAX);
        let (turns, turn_released) = (Shared::default(), Notify::new());
        Self { edits, queue: Mutex::new(queue), turns, turn_released }
    }
}
