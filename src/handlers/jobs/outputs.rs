//! The results and logs of a batch on their way into the store. Each is imported by itself, so that an invalid one
//! fails only its item.

use ipfs_kit_actors::api::ImportSource;
use ipfs_kit_actors::content::guard::Guard;
use ipfs_kit_actors::content::ipfs::{ImportedBlocks, import_blocking};
use ipfs_kit_actors::ports::jobs::JobControl;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_actors::tasks::runner::BatchJob;
use ipfs_kit_core::task::LeaseId;
use ipfs_kit_core::task::batch::{ItemOutput, Link};
use ipfs_kit_core::task::job::JobFailure;
use ipfs_kit_core::task::messages::Ending;
use tokio::sync::mpsc;

use crate::Context;
use crate::adding::options::plan;
use crate::importing::import_failure;
use crate::jobs::{Output, claimed, classed, job_caller, lose_log, stopped};
use crate::quotas::upload_store;
use crate::small_files::OneFile;

/// An item that has run.
pub(crate) struct Finished {
    pub lease: LeaseId,
    pub control: JobControl,
    pub ending: Ending,
    /// What is in the store, but not yet durable.
    pub output: ItemOutput,
    /// Protect that from garbage collection until it is pinned.
    guards: Vec<Guard>,
}

impl Finished {
    pub fn new(lease: LeaseId, control: JobControl) -> Self {
        let output = ItemOutput { number: lease.item.number, result: None, log: None };
        Self { lease, control, ending: Ending::default(), output, guards: Vec::new() }
    }

    pub fn has_output(&self) -> bool {
        self.output.result.is_some() || self.output.log.is_some()
    }

    fn hold(&mut self, (link, guard): (Link, Guard)) -> Link {
        self.guards.push(guard);
        link
    }
}

type Imported = Result<(Link, Guard), JobFailure>;

pub(crate) async fn import_result(
    ctx: &Context,
    batch: &BatchJob,
    result: Box<dyn ImportSource>,
    item: &mut Finished,
) -> Result<(), JobFailure> {
    let imported = import_each(ctx, batch, vec![result]).await?.pop().ok_or_else(stopped)??;
    item.output.result = Some(item.hold(imported));
    Ok(())
}

/// Imports the logs, and the results that are in memory.
pub(crate) async fn import_rest(
    ctx: &Context,
    batch: &BatchJob,
    items: Vec<(Finished, Output)>,
) -> Vec<Finished> {
    let (mut finished, mut sources, mut owners) = (Vec::new(), Vec::new(), Vec::new());
    for (at, (item, result)) in items.into_iter().enumerate() {
        let log = Some(item.control.log(0, usize::MAX)).filter(|bytes| !bytes.is_empty());
        let log: Output = log.map(|bytes| Box::new(OneFile { name: "", bytes }) as _);
        for (source, is_log) in [(result, false), (log, true)] {
            owners.extend(source.is_some().then_some((at, is_log)));
            sources.extend(source);
        }
        finished.push(item);
    }
    let all_fail = |failure: JobFailure| owners.iter().map(|_| Err(failure.clone())).collect();
    let imported = import_each(ctx, batch, sources).await.unwrap_or_else(all_fail);
    for ((at, is_log), imported) in owners.into_iter().zip(imported) {
        let item = &mut finished[at];
        match imported.map(|imported| item.hold(imported)) {
            Ok(link) if is_log => item.output.log = Some(link),
            Ok(link) => item.output.result = Some(link),
            Err(failure) if is_log => lose_log(&mut item.ending, &failure),
            Err(failure) => item.ending.failure = Some(failure),
        }
    }
    finished
}

async fn import_each(
    ctx: &Context,
    batch: &BatchJob,
    sources: Vec<Box<dyn ImportSource>>,
) -> Result<Vec<Imported>, JobFailure> {
    let mut plan = plan(ctx, &claimed(&batch.work, "result")).map_err(classed)?;
    let caller = job_caller(ctx, &batch.work);
    (plan.blocks, plan.audience) = (ImportedBlocks::Unsynced, caller.audience());
    if batch.items.len() > 1 {
        // Short items have small outputs, which are hashed sooner than a thread starts.
        plan.hash_threads = 0;
    }
    // The imports are cancelled when the receiver is dropped.
    let (events, _receiver) = mpsc::channel(1);
    let (blocks, guards) = (upload_store(ctx, caller), ctx.guards.clone());
    let import = move |source| {
        let imported = import_blocking(source, &plan, &blocks, &events);
        let imported = imported.map_err(|error| classed(import_failure(&error)))?;
        let guard = guards.guard(imported.root.to_cid());
        Ok(((imported.root, imported.dag_size_bytes), guard))
    };
    let import_all = move || sources.into_iter().map(import).collect();
    work(&*ctx.executor, WorkLane::Bulk, import_all).await.map_err(|_| stopped())
}
