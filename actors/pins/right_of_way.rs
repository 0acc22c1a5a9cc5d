//! The shell around [`ipfs_kit_core::replicas::right_of_way`]: one for each node, shared by all that do bulk work.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::replicas::right_of_way;
use tokio::sync::{Mutex, OwnedMutexGuard};
use tokio::time::{Instant, sleep, timeout};

use crate::shared::Shared;

#[cfg(test)]
mod tests;

const QUEUED_MAX: Duration = Duration::from_millis(right_of_way::QUEUED_MS_MAX);

/// See the module; clones are handles to the same one.
#[derive(Clone)]
pub struct RightOfWay {
    machine: Shared<right_of_way::RightOfWay>,
    /// Of the members that have batches waiting or under way.
    queues: Shared<BTreeMap<NodeId, Arc<Mutex<()>>>>,
    since: Instant,
}

/// A batch's place on the way into the log; to be kept until the batch is committed.
#[must_use]
pub struct Place {
    _alone: Option<OwnedMutexGuard<()>>,
}

impl Default for RightOfWay {
    fn default() -> Self {
        Self { machine: Shared::default(), queues: Shared::default(), since: Instant::now() }
    }
}

impl RightOfWay {
    /// Somebody waits for something that this node has a part in.
    pub fn note_waiter(&self) {
        self.machine.write(|machine| machine.note_waiter(self.now_ms()));
    }

    /// Bytes that a leader may have proposed and not committed.
    pub fn uncommitted_bytes_max(&self) -> usize {
        self.machine.read(|machine| machine.uncommitted_bytes_max(self.now_ms()))
    }

    /// How long work on so many pins has to wait, unless more waiters come.
    pub fn wait(&self, pins: usize) -> Duration {
        Duration::from_millis(self.machine.read(|machine| machine.wait_ms(self.now_ms(), pins)))
    }

    /// Ends when work on so many pins may begin.
    pub async fn turn(&self, pins: usize) {
        while let wait = self.wait(pins)
            && !wait.is_zero()
        {
            sleep(wait).await;
        }
    }

    /// Ends when a member's batch of so many pins may be proposed. Its batches keep their order, except that one
    /// which has waited [`right_of_way::QUEUED_MS_MAX`] may overtake those in front of it.
    pub async fn queue(&self, member: NodeId, pins: usize) -> Place {
        let queue = self.queues.write(|queues| {
            queues.retain(|node, queue| *node == member || Arc::strong_count(queue) > 1);
            Arc::clone(queues.entry(member).or_default())
        });
        let first = timeout(QUEUED_MAX, queue.lock_owned()).await.ok();
        self.turn(pins).await;
        let goes_alone = self.machine.read(|machine| machine.goes_alone(self.now_ms(), pins));
        Place { _alone: first.filter(|_| goes_alone) }
    }

    fn now_ms(&self) -> u64 {
        self.since.elapsed().as_millis() as u64
    }
}
