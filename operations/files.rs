//! Mutable files. Each change is an edit in one queue, from which the `files` task commits batches.
//!
//! `writer` is that task, `leader` the steps that it asks of the leader, and `tree` runs the pure tree code over this
//! node's blocks.

use std::collections::BTreeMap;

use ipfs_kit_actors::shared::Shared;
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::files::turns::Turns;
use tokio::sync::{Mutex, Notify, mpsc};

mod change;
mod edit;
mod import;
mod leader;
mod read;
mod replicate;
mod tree;
mod write;
pub(super) mod writer;

/// Edits that wait for the writer. Further callers wait for room.
const QUEUED_MAX: usize = 256;

/// What the operations on mutable files share.
pub(super) struct Files {
    edits: mpsc::Sender<edit::Queued>,
    /// Locked by the writer, and so kept across its restarts.
    queue: Mutex<mpsc::Receiver<edit::Queued>>,
    /// On the leader: whose turn it is to commit to each namespace.
    turns: Shared<BTreeMap<Owner, Turns>>,
    turn_released: Notify,
}

impl Default for Files {
    fn default() -> Self {
        let (edits, queue) = mpsc::channel(QUEUED_MAX);
        let (turns, turn_released) = (Shared::default(), Notify::new());
        Self { edits, queue: Mutex::new(queue), turns, turn_released }
    }
}
