//! What the operations on mutable files share.

use std::collections::BTreeMap;
use std::sync::Arc;

use ipfs_kit_actors::service::ServiceRef;
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::files::turns::Turns;
use ipfs_kit_handlers::Context;
use tokio::sync::{Mutex, Notify, mpsc};

use crate::edit::Queued;

/// Edits that wait for the writer. Further callers wait for room.
const QUEUED_MAX: usize = 256;

/// This node's edits, and on the leader the members that wait to commit theirs.
pub struct Files {
    pub(crate) ctx: Arc<Context>,
    pub(crate) edits: mpsc::Sender<Queued>,
    /// Locked by the writer. Like a mailbox, it outlives a restart.
    pub(crate) queue: Arc<Mutex<mpsc::Receiver<Queued>>>,
    pub(crate) turns: Shared<BTreeMap<Owner, Turns>>,
    pub(crate) turn_released: Notify,
}

impl Files {
    pub fn service(ctx: Arc<Context>) -> ServiceRef<Self> {
        let (edits, queue) = mpsc::channel(QUEUED_MAX);
        let queue = Arc::new(Mutex::new(queue));
        ServiceRef::new(move || Self {
            ctx: Arc::clone(&ctx),
            edits: edits.clone(),
            queue: Arc::clone(&queue),
            turns: Shared::default(),
            turn_released: Notify::new(),
        })
    }
}
