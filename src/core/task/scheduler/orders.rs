//! The answer to a check-in, which follows from the state alone.

use std::collections::BTreeMap;

use crate::codec;
use crate::limits;
use crate::task::LeaseId;
use crate::task::batch::BatchAction;
use crate::task::messages::{Batch, Orders, Progress, Reports, Work};
use crate::task::table::{Entry, Tasks};

/// Bytes of work after which the rest waits for the next check-in.
const WORK_BYTES: usize = limits::RESPONSE_BYTES_MAX / 16;

/// What a runner is told once the round with its reports is over.
pub fn orders(tasks: &Tasks, reports: &Reports) -> Orders {
    let (mut orders, mut bytes) = (Orders::default(), 0);
    let mut batches = BTreeMap::<LeaseId, Batch>::new();
    for (id, progress) in &reports.leases {
        let valid = tasks.lease(*id).filter(|(entry, lease)| {
            lease.runner == Some(reports.runner) && entry.task.end.is_none()
        });
        match (valid, progress) {
            _ if progress.is_final() => {}
            (None, _) => orders.notice.cancels.push(*id),
            (Some((entry, lease)), Progress::Accepted) => {
                if let Some(batch) = batches.get_mut(&lease.batch(id.item)) {
                    batch.leases.push(*id);
                } else if bytes < WORK_BYTES {
                    let (work, action) = (work(tasks, *id, entry), batch_action(entry));
                    bytes += codec::encoded_len(&(&work, &action));
                    match action {
                        None => orders.work.push(work),
                        Some(action) => {
                            let batch = Batch { work, leases: vec![*id], action };
                            batches.insert(lease.batch(id.item), batch);
                        }
                    }
                }
            }
            (Some(_), _) => {}
        }
    }
    orders.batches = batches.into_values().collect();
    let own = tasks.leases_of(reports.runner.node);
    let offered =
        own.filter(|(_, entry, lease)| lease.runner.is_none() && entry.task.end.is_none());
    orders.notice.offers = offered.map(|(id, ..)| id).collect();
    orders
}

fn batch_action(entry: &Entry) -> Option<BatchAction> {
    let batching = entry.task.batching.as_ref()?;
    match entry.task.merge() {
        Some(_) => Some(entry.task.merge_action()),
        None => (!entry.is_reducing()).then(|| BatchAction::Run(batching.manifest.clone())),
    }
}

fn work(tasks: &Tasks, lease: LeaseId, entry: &Entry) -> Work {
    let results = if entry.task.merge().is_some() {
        Vec::new()
    } else if entry.is_reducing() {
        vec![(lease.item.task, entry.task.item_results())]
    } else {
        let earlier = entry.references.iter();
        earlier.filter_map(|task| Some((*task, tasks.get(*task).ok()?.task.results()))).collect()
    };
    let attempt = tasks.item(lease.item).map_or(1, |(_, item)| item.attempts);
    Work { lease, attempt, spec: entry.task.spec.clone(), results }
}
