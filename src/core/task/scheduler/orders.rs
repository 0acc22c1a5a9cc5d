//! The answer to a check-in, which follows from the state alone.

use crate::codec;
use crate::limits;
use crate::task::LeaseId;
use crate::task::messages::{Orders, Progress, Reports, Work};
use crate::task::table::{Entry, Tasks};

/// Bytes of work after which the rest waits for the next check-in.
const WORK_BYTES: usize = limits::RESPONSE_BYTES_MAX / 16;

/// What a runner is told once the round with its reports is over.
pub fn orders(tasks: &Tasks, reports: &Reports) -> Orders {
    let (mut orders, mut bytes) = (Orders::default(), 0);
    for (id, progress) in &reports.leases {
        let valid = tasks.lease(*id).filter(|(entry, lease)| {
            lease.runner == Some(reports.runner) && entry.task.end.is_none()
        });
        match (valid, progress) {
            (_, Progress::Ended(_)) => {}
            (None, _) => orders.notice.cancels.push(*id),
            (Some((entry, _)), Progress::Accepted) if bytes < WORK_BYTES => {
                let work = work(tasks, *id, entry);
                bytes += codec::encoded_len(&work);
                orders.work.push(work);
            }
            (Some(_), _) => {}
        }
    }
    let own = tasks.leases_of(reports.runner.node);
    let offered =
        own.filter(|(_, entry, lease)| lease.runner.is_none() && entry.task.end.is_none());
    orders.notice.offers = offered.map(|(id, ..)| id).collect();
    orders
}

fn work(tasks: &Tasks, lease: LeaseId, entry: &Entry) -> Work {
    let results = if entry.is_reducing() {
        vec![(lease.item.task, entry.task.item_results())]
    } else {
        let earlier = entry.references.iter();
        earlier.filter_map(|task| Some((*task, tasks.get(*task).ok()?.task.results()))).collect()
    };
    let attempt = tasks.item(lease.item).map_or(1, |(_, item)| item.attempts);
    Work { lease, attempt, spec: entry.task.spec.clone(), results }
}
