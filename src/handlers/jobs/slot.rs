//! The items of one batch, which share a working directory, a program and the reading of their inputs.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt;
use ipfs_kit_actors::ports::jobs::{JobControl, Launch};
use ipfs_kit_actors::tasks::runner::{BatchJob, Job};
use ipfs_kit_core::id::{Cid, ParsedCid};
use ipfs_kit_core::task::LeaseId;
use ipfs_kit_core::task::job::JobFailure;

use crate::Context;
use crate::content::{blocks_of, read_failure};
use crate::jobs::in_node::run_in_node;
use crate::jobs::inputs::{Filling, OwnInput, fill_folder, users};
use crate::jobs::outputs::{Finished, import_result};
use crate::jobs::{Output, classed, job_caller, launch, runs_in_child, stage, stopped};
use crate::small_files::cached_list;

/// Items whose root blocks are requested together.
const READ_AHEAD: usize = 16;

pub(crate) struct Slot<'a> {
    ctx: &'a Context,
    batch: &'a BatchJob,
    manifest: &'a Cid,
    /// The running item and those after it.
    rest: &'a [(LeaseId, JobControl)],
    launch: Option<Launch>,
    /// That of the previous item, if it succeeded.
    folder: Option<Filling<'a>>,
    blocks: BTreeMap<ParsedCid, Bytes>,
}

impl<'a> Slot<'a> {
    pub fn new(ctx: &'a Context, batch: &'a BatchJob, manifest: &'a Cid) -> Self {
        let (launch, folder, blocks) = Default::default();
        Self { ctx, batch, manifest, rest: &batch.items, launch, folder, blocks }
    }

    /// Runs the batch's next item, and returns its result unless that is imported already.
    pub async fn run(&mut self, job: Job) -> (Finished, Output) {
        let mut done = Finished::new(job.work.lease, job.control.clone());
        let output = self.attempt(&job, &mut done).await.unwrap_or_else(|failure| {
            (done.ending.failure, self.folder) = (Some(failure), None);
            None
        });
        self.rest = &self.rest[1..];
        (done, output)
    }

    async fn attempt(&mut self, job: &Job, done: &mut Finished) -> Result<Output, JobFailure> {
        let (ctx, spec) = (self.ctx, &job.work.spec);
        if !runs_in_child(&spec.run) {
            let run = async { run_in_node(ctx, job, Some(self.input().await?)).await };
            return stage(job, ("running the job", spec.limits.wall_ms), run.boxed()).await;
        }
        let fetch = async {
            let launch = match self.launch.take() {
                Some(launch) => launch,
                None => launch(ctx, &job.work, &spec.run).boxed().await.map_err(classed)?,
            };
            let input = self.input().await?;
            Ok((launch, fill_folder(ctx, job, Some(input), self.folder.take()).await?))
        };
        let (launch, (filled, input)) =
            stage(job, ("fetching the inputs", spec.timeouts.start_ms), fetch).await?;
        if !job.control.may_run() {
            return Err(stopped());
        }
        let folder = Arc::clone(&filled.folder);
        (self.launch, self.folder) = (Some(launch.clone()), Some(filled));
        let launch =
            Launch { lease: job.work.lease, input, has_next: self.rest.len() > 1, ..launch };
        let ran = folder.run(launch, job.control.clone()).await?;
        done.ending.confinement = Some(ran.confinement);
        let on_disk = match ran.output {
            Some(output) if !ran.is_in_memory => output,
            in_memory => return Ok(in_memory),
        };
        let import = import_result(ctx, self.batch, on_disk, done).boxed();
        stage(job, ("storing the result", spec.timeouts.publish_ms), import).await.map(|()| None)
    }

    async fn input(&mut self) -> Result<OwnInput, JobFailure> {
        let caller = job_caller(self.ctx, &self.batch.work);
        let lines = cached_list(self.ctx, self.manifest, caller).await.map_err(classed)?;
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
            let found = blocks_of(self.ctx, above.clone(), caller).boxed().await.find(wanted).await;
            self.blocks =
                found.map_err(|error| classed(read_failure(&error)))?.into_iter().collect();
        }
        Ok(OwnInput { name: name.to_owned(), block: self.blocks.get(&root).cloned(), cid })
    }
}
