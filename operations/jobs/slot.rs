//! The items of one batch, which share a working directory, a program and the reading of their inputs.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use ipfs_kit_actors::api::{Failure, ImportSource};
use ipfs_kit_actors::content::guard::Guard;
use ipfs_kit_actors::content::ipfs::{ImportedBlocks, import_blocking};
use ipfs_kit_actors::ports::jobs::{JobControl, JobFolder, Launch};
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_actors::tasks::runner::{BatchJob, Job};
use ipfs_kit_core::id::{Cid, ParsedCid};
use ipfs_kit_core::task::LeaseId;
use ipfs_kit_core::task::batch::{ItemOutput, Link};
use ipfs_kit_core::task::job::JobFailure;
use ipfs_kit_core::task::messages::Ending;
use tokio::sync::mpsc;

use super::inputs::{OwnInput, users};
use super::{Output, claimed, classed, lose_log, runs_in_child, stage, stopped};
use crate::Operations;
use crate::adding::import_failure;
use crate::content::read_failure;
use crate::refusals::stopping;
use crate::small_files::OneFile;

/// Items whose root blocks are requested together.
const READ_AHEAD: usize = 16;

/// An item that has run. Its outputs are in the store, but not yet durable.
pub(super) struct Finished {
    pub lease: LeaseId,
    pub control: JobControl,
    pub ending: Ending,
    pub output: ItemOutput,
    /// Protect the outputs from garbage collection until they are pinned.
    guards: Vec<Guard>,
}

impl Finished {
    pub fn has_output(&self) -> bool {
        self.output.result.is_some() || self.output.log.is_some()
    }
}

pub(super) struct Slot<'a> {
    node: &'a Operations,
    batch: &'a BatchJob,
    manifest: &'a Cid,
    /// The running item and those after it.
    rest: &'a [(LeaseId, JobControl)],
    launch: Option<Launch>,
    /// That of the previous item, if it succeeded.
    folder: Option<Arc<dyn JobFolder>>,
    blocks: BTreeMap<ParsedCid, Bytes>,
}

impl<'a> Slot<'a> {
    pub fn new(node: &'a Operations, batch: &'a BatchJob, manifest: &'a Cid) -> Self {
        let (launch, folder, blocks) = Default::default();
        Self { node, batch, manifest, rest: &batch.items, launch, folder, blocks }
    }

    /// Runs the batch's next item.
    pub async fn run(&mut self, job: Job) -> Finished {
        let (lease, control) = (job.work.lease, job.control.clone());
        let output = ItemOutput { number: lease.item.number, result: None, log: None };
        let mut done =
            Finished { lease, control, ending: Ending::default(), output, guards: Vec::new() };
        if let Err(failure) = self.attempt(&job, &mut done).await {
            (done.ending.failure, self.folder) = (Some(failure), None);
        }
        let bytes = job.control.log(0, usize::MAX);
        if !bytes.is_empty() {
            match self.import(Box::new(OneFile { name: "", bytes }), &mut done.guards).await {
                Ok(log) => done.output.log = Some(log),
                Err(failure) => lose_log(&mut done.ending, &classed(failure)),
            }
        }
        self.rest = &self.rest[1..];
        done
    }

    async fn attempt(&mut self, job: &Job, done: &mut Finished) -> Result<(), JobFailure> {
        let Some(output) = self.execute(job, &mut done.ending).await? else { return Ok(()) };
        let import = async { self.import(output, &mut done.guards).await.map_err(classed) };
        let within_ms = job.work.spec.timeouts.publish_ms;
        done.output.result = Some(stage(job, ("storing the result", within_ms), import).await?);
        Ok(())
    }

    async fn execute(&mut self, job: &Job, ending: &mut Ending) -> Result<Output, JobFailure> {
        let (node, spec) = (self.node, &job.work.spec);
        if !runs_in_child(&spec.run) {
            let run = async { node.run_in_node(job, Some(self.input().await?)).await };
            return stage(job, ("running the job", spec.limits.wall_ms), run).await;
        }
        let fetch = async {
            let launch = match self.launch.take() {
                Some(launch) => launch,
                None => node.launch(&job.work, &spec.run).await.map_err(classed)?,
            };
            let input = self.input().await?;
            Ok((launch, node.fill_folder(job, Some(input), self.folder.take()).await?))
        };
        let (launch, folder) =
            stage(job, ("fetching the inputs", spec.timeouts.start_ms), fetch).await?;
        if !job.control.may_run() {
            return Err(stopped());
        }
        (self.launch, self.folder) = (Some(launch.clone()), Some(Arc::clone(&folder)));
        let launch = Launch { has_next: self.rest.len() > 1, ..launch };
        let ran = folder.run(launch, job.control.clone()).await?;
        ending.confinement = Some(ran.confinement);
        Ok(ran.output)
    }

    async fn input(&mut self) -> Result<OwnInput, JobFailure> {
        let lines = self.node.cached_list(self.manifest).await.map_err(classed)?;
        let mut inputs = self.rest.iter().take(READ_AHEAD).map(|(lease, _)| {
            let (cid, name) = lines.get(lease.item.number as usize)?.split_once(' ')?;
            Some((cid.parse::<Cid>().ok()?, name))
        });
        let missing = || users(format!("{} has no input for this item", self.manifest));
        let (cid, name) = inputs.next().flatten().ok_or_else(missing)?;
        let root = cid.to_cid();
        if !self.blocks.contains_key(&root) {
            let mut wanted = vec![root];
            for (next, _) in inputs.flatten() {
                wanted.extend(Some(next.to_cid()).filter(|next| !wanted.contains(next)));
            }
            let roots = self.batch.work.spec.fan_out.as_ref().map(|fan_out| &fan_out.roots[..]);
            let above = if let Some([only]) = roots { only } else { &cid };
            let found = self.node.blocks_of(above.clone()).await.find(wanted).await;
            self.blocks =
                found.map_err(|error| classed(read_failure(&error)))?.into_iter().collect();
        }
        Ok(OwnInput { name: name.to_owned(), block: self.blocks.get(&root).cloned(), cid })
    }

    /// Each output is imported by itself, so that an invalid one fails only its item.
    async fn import(
        &self,
        source: Box<dyn ImportSource>,
        guards: &mut Vec<Guard>,
    ) -> Result<Link, Failure> {
        let parts = &self.node.parts;
        let mut plan = self.node.plan(&claimed(&self.batch.work, "result"))?;
        plan.blocks = ImportedBlocks::Unsynced;
        if self.batch.items.len() > 1 {
            // Short items have small outputs, which are hashed sooner than a thread starts.
            plan.hash_threads = 0;
        }
        // The import is cancelled when the receiver is dropped.
        let (events, _receiver) = mpsc::channel(1);
        let (_flight, blocks) = (parts.flights.begin(), parts.blocks.clone());
        let import = move || import_blocking(source, &plan, &blocks, &events);
        let imported =
            work(&*parts.executor, WorkLane::Bulk, import).await.map_err(|_| stopping())?;
        let imported = imported.map_err(|error| import_failure(&error))?;
        guards.push(parts.guards.guard(imported.root.to_cid()));
        Ok((imported.root, imported.dag_size_bytes))
    }
}
