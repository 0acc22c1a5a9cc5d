//! How many items of a task go into one batch: as many as its latest batch would have finished in [`BATCH_MS`].

use std::collections::BTreeMap;

use crate::limits::BATCH_ITEMS_MAX;
use crate::task::batch::BATCH_MS;
use crate::task::messages::{Progress, Reports};
use crate::task::table::{Entry, Tasks};
use crate::task::{LeaseId, TaskId};

#[derive(Default)]
pub(super) struct BatchSizes(BTreeMap<TaskId, usize>);

impl BatchSizes {
    /// It is 1 until an item has finished, so that long items are spread over all workers.
    pub fn of(&self, task: TaskId, entry: &Entry) -> usize {
        // A lost worker would fail the at-most-once items that it had not even started.
        let size = self.0.get(&task).filter(|_| !entry.task.spec.schedule.at_most_once);
        size.copied().unwrap_or(1)
    }

    /// Learns from reports that are not applied yet. `age_ms` gives the time since the grant with a token.
    pub fn measure(
        &mut self,
        tasks: &Tasks,
        reports: &[Reports],
        age_ms: impl Fn(u64) -> Option<u64>,
    ) {
        let mut finished = BTreeMap::<LeaseId, u64>::new();
        for (id, progress) in reports.iter().flat_map(|reports| &reports.leases) {
            if *progress != Progress::Accepted
                && let Some((entry, lease)) = tasks.lease(*id)
                && entry.task.batching.is_some()
                && !lease.is_publishing
            {
                let count = finished.entry(lease.batch(id.item)).or_default();
                *count += u64::from(*progress != Progress::Returned);
            }
        }
        for (batch, count) in finished {
            if let Some(age_ms) = age_ms(batch.token) {
                let size = (count * BATCH_MS).div_ceil(age_ms.max(1)) as usize;
                self.0.insert(batch.item.task, size.clamp(1, BATCH_ITEMS_MAX));
            }
        }
        self.0.retain(|task, _| tasks.get(*task).is_ok_and(|entry| entry.task.end.is_none()));
    }
}
