//! What the operations on mutable files share.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use ipfs_kit_actors::service::ServiceRef;
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::files::turns::Turns;
use ipfs_kit_handlers::Context;
use tokio::sync::Notify;

use crate::edit::Queued;

/// Edits in one commit.
const BATCH_MAX: usize = 256;

/// The edits that wait for the writer, by namespace. Their number is limited by that of their callers.
#[derive(Default)]
pub(crate) struct Queues {
    edits: Shared<BTreeMap<Owner, VecDeque<Queued>>>,
    pub(crate) added: Notify,
}

impl Queues {
    pub(crate) fn push(&self, owner: Owner, queued: Queued) {
        self.edits.write(|edits| {
            let queue = edits.entry(owner).or_default();
            if queue.len().is_multiple_of(BATCH_MAX) {
                queue.retain(|queued| !queued.reply.is_closed());
            }
            queue.push_back(queued);
        });
        self.added.notify_one();
    }

    /// The namespaces that have edits.
    pub(crate) fn owners(&self) -> Vec<Owner> {
        self.edits.read(|edits| edits.keys().copied().collect())
    }

    /// Moves the next edits that `belong` to a batch.
    pub(crate) fn fill(
        &self,
        owner: Owner,
        batch: &mut Vec<Queued>,
        belongs: impl Fn(&[Queued], &Queued) -> bool,
    ) {
        self.edits.write(|edits| {
            let Some(queue) = edits.get_mut(&owner) else { return };
            while batch.len() < BATCH_MAX && queue.front().is_some_and(|it| belongs(batch, it)) {
                batch.extend(queue.pop_front());
            }
            if queue.is_empty() {
                edits.remove(&owner);
            }
        });
    }
}

/// This node's edits, and on the leader the members that wait to commit theirs.
pub struct Files {
    pub(crate) ctx: Arc<Context>,
    /// Like a mailbox, they outlive a restart.
    pub(crate) queues: Arc<Queues>,
    pub(crate) turns: Shared<BTreeMap<Owner, Turns>>,
    pub(crate) turn_released: Notify,
}

impl Files {
    pub fn service(ctx: Arc<Context>) -> ServiceRef<Self> {
        let queues = Arc::<Queues>::default();
        ServiceRef::new(move || Self {
            ctx: Arc::clone(&ctx),
            queues: Arc::clone(&queues),
            turns: Shared::default(),
            turn_released: Notify::new(),
        })
    }
}
