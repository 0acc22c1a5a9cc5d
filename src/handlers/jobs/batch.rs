//! A batch on its worker: run the items one after the other, then store their outputs under one pin.

use std::collections::VecDeque;
use std::mem;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::join;
use ipfs_kit_actors::ports::jobs::JobControl;
use ipfs_kit_actors::tasks::runner::{BatchJob, Updates};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::task::LeaseId;
use ipfs_kit_core::task::batch::{BATCH_MS, BatchAction, Link, Storage};
use ipfs_kit_core::task::job::JobFailure;
use ipfs_kit_core::task::messages::{Ending, Progress};
use tokio::time::{Instant, timeout_at};

use crate::Context;
use crate::jobs::directories::{numbered, pin_batch};
use crate::jobs::merge::{build_directory, compact, merge};
use crate::jobs::outputs::{Finished, import_rest};
use crate::jobs::slot::Slot;
use crate::jobs::{Output, lose_log, unless_given_up};

/// How long finished items wait for the one that is running at the end of the batch's time.
const LAST_ITEM_WITHIN: Duration = Duration::from_millis(100);

type Waiting = VecDeque<(LeaseId, JobControl)>;

pub async fn do_batch(ctx: &Context, batch: &BatchJob) -> Updates {
    match &batch.action {
        BatchAction::Run(manifest) => run_items(ctx, batch, manifest).boxed().await,
        BatchAction::BuildDirectory(outputs) => {
            merge(batch, build_directory(ctx, &batch.work, outputs).boxed()).await
        }
        BatchAction::Compact(outputs) => {
            merge(batch, compact(ctx, &batch.work, outputs).boxed()).await
        }
    }
}

async fn run_items(ctx: &Context, batch: &BatchJob, manifest: &Cid) -> Updates {
    let deadline = Instant::now() + Duration::from_millis(BATCH_MS);
    let mut waiting: Waiting = batch.items.iter().cloned().collect();
    let mut slot = Slot::new(ctx, batch, manifest);
    let (mut finished, mut updates) = (Vec::new(), Vec::new());
    while let Some((lease, control)) = waiting.pop_front() {
        let mut running = slot.run(batch.job(lease, control.clone())).boxed();
        let one = match timeout_at(deadline + LAST_ITEM_WITHIN, &mut running).await {
            Ok(one) => one,
            // A long item holds up neither the results before it nor the items after it.
            Err(_) => {
                let (before, after) = (mem::take(&mut finished), mem::take(&mut waiting));
                let others = close(ctx, batch, before, after);
                let others = others.inspect(|ended| (batch.report)(ended.clone()));
                let (one, ended) = join(running, others).await;
                updates = ended;
                one
            }
        };
        finished.push(one);
        if Instant::now() >= deadline || !control.may_run() {
            break;
        }
    }
    drop(slot);
    updates.extend(close(ctx, batch, finished, waiting).await);
    updates
}

/// Stores the outputs of the finished items, and returns the waiting ones to the queue.
async fn close(
    ctx: &Context,
    batch: &BatchJob,
    ran: Vec<(Finished, Output)>,
    waiting: Waiting,
) -> Updates {
    let finished = import_rest(ctx, batch, ran).await;
    let (to_store, empty): (Vec<_>, Vec<_>) = finished.into_iter().partition(Finished::has_output);
    let ended = empty.into_iter().map(|it| (it.lease, Progress::Ended(Box::new(it.ending))));
    let returned = waiting.into_iter().map(|(lease, _)| (lease, Progress::Returned));
    let mut updates: Updates = ended.chain(returned).collect();
    let Some(first) = to_store.first() else { return updates };
    let publishing = to_store.iter().map(|it| (it.lease, Progress::Publishing));
    (batch.report)(updates.iter().cloned().chain(publishing).collect());

    let entries = numbered(&batch.work, to_store.iter().map(|it| &it.output));
    let pinning = pin_batch(ctx, &batch.work, entries).boxed();
    let pinned = unless_given_up(&first.control, &batch.work.spec, pinning).await;
    updates.extend(to_store.into_iter().map(|it| (it.lease, stored(it, &pinned))));
    updates
}

fn stored(
    Finished { mut ending, output, .. }: Finished,
    pinned: &Result<Cid, JobFailure>,
) -> Progress {
    let pin = match pinned {
        Ok(pin) => pin.clone(),
        Err(failure) => {
            if output.log.is_some() {
                lose_log(&mut ending, failure);
            } else {
                let reason = format!("the result was not stored: {}", failure.reason);
                ending.failure.get_or_insert(JobFailure::new(failure.class, reason));
            }
            return Progress::Ended(Box::new(ending));
        }
    };
    let split = |link: Option<Link>| link.map_or((None, 0), |(cid, bytes)| (Some(cid), bytes));
    let ((result, result_bytes), (log, log_bytes)) = (split(output.result), split(output.log));
    let storage = Storage { pin, result_bytes, log_bytes };
    Progress::Stored(Box::new(Ending { result, log, ..ending }), Box::new(storage))
}
