//! The last step of a batched fan-out: one directory, and one pin, for the outputs of all items.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use futures_util::TryFutureExt;
use futures_util::future::{BoxFuture, try_join};
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_actors::tasks::runner::{BatchJob, Updates};
use ipfs_kit_content::limits::MAX_NAME_LEN_BYTES;
use ipfs_kit_content::name;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::limits;
use ipfs_kit_core::pin::direct;
use ipfs_kit_core::task::batch::{ItemOutput, Storage};
use ipfs_kit_core::task::job::JobFailure;
use ipfs_kit_core::task::messages::{Ending, Progress, Work};

use crate::jobs::directories::{
    Directory, Entries, batch_claim, link, numbered, pin_batch, pin_directory,
};
use crate::jobs::{claimed, job_caller, result_claim, unless_given_up};
use crate::refusals::stopping;
use crate::small_files::load_list;
use crate::{Context, failure};

/// Bytes of outputs that a merge moves under one pin.
const COPY_BYTES_MAX: u64 = 1 << 30;

/// Attempts after which it leaves them where they are.
const COPY_ATTEMPTS_MAX: u32 = 2;

pub(crate) async fn merge(
    batch: &BatchJob,
    merging: BoxFuture<'_, Result<Progress, Failure>>,
) -> Updates {
    let Some((lease, control)) = batch.items.first() else { return Vec::new() };
    let failed = |JobFailure { class, reason }| {
        let reason = format!("the results of the items were not merged: {reason}");
        let failure = Some(JobFailure { class, reason });
        Progress::Ended(Box::new(Ending { failure, ..Ending::default() }))
    };
    // One pin counts the outputs twice against a quota until the batches are released. A later attempt does without.
    let merging = merging.map_err(|error| match error.code == Code::Quota {
        true => failure(Code::Unavailable, error.message),
        false => error,
    });
    let merged = unless_given_up(control, &batch.work.spec, merging).await;
    vec![(*lease, merged.unwrap_or_else(failed))]
}

pub(crate) async fn compact(
    ctx: &Context,
    of: &Work,
    outputs: &[ItemOutput],
) -> Result<Progress, Failure> {
    if !uses_one_pin(of, outputs) {
        return Ok(Progress::Ended(Box::default()));
    }
    Ok(stored(None, pin_batch(ctx, of, numbered(of, outputs.iter())).await?))
}

pub(crate) async fn build_directory(
    ctx: &Context,
    of: &Work,
    outputs: &[ItemOutput],
) -> Result<Progress, Failure> {
    let directory = link(ctx, of, results_by_path(ctx, of, outputs).await?).await?;
    let root = directory.root();
    if !uses_one_pin(of, outputs) {
        return Ok(stored(Some(root), pin_own_blocks(ctx, of, directory).await?));
    }
    let results =
        async { pin_directory(ctx, directory, result_claim(ctx, of, &root).await?).await };
    let (result, log) = try_join(results, pin_logs(ctx, of, outputs)).await?;
    Ok(Progress::Ended(Box::new(Ending { result: Some(result), log, ..Ending::default() })))
}

async fn results_by_path(
    ctx: &Context,
    of: &Work,
    outputs: &[ItemOutput],
) -> Result<Entries, Failure> {
    let mut paths = Vec::new();
    if let Some(fan_out) = &of.spec.fan_out {
        let list =
            load_list(ctx, &fan_out.list, limits::TASK_LIST_BYTES_MAX, job_caller(ctx, of)).await?;
        let naming = work(&*ctx.executor, WorkLane::Bulk, move || result_paths(&list));
        paths = naming.await.map_err(|_| stopping())?.unwrap_or_default();
    }
    let entry = |ItemOutput { number, result, .. }: &ItemOutput| {
        let path = paths.get_mut(*number as usize).map(std::mem::take);
        Some((path.unwrap_or_else(|| format!("{number:06}")), result.clone()?))
    };
    Ok(outputs.iter().filter_map(entry).collect())
}

async fn pin_logs(
    ctx: &Context,
    of: &Work,
    outputs: &[ItemOutput],
) -> Result<Option<Cid>, Failure> {
    let entry = |it: &ItemOutput| it.log.clone().map(|log| (format!("{:06}", it.number), log));
    let logs: Entries = outputs.iter().filter_map(entry).collect();
    if logs.is_empty() {
        return Ok(None);
    }
    pin_directory(ctx, link(ctx, of, logs).await?, claimed(of, "log")).await.map(Some)
}

/// Pins a directory without what it links to, through raw links to its blocks.
async fn pin_own_blocks(ctx: &Context, of: &Work, directory: Directory) -> Result<Cid, Failure> {
    let raw = directory.blocks.iter().enumerate().map(|(at, block)| {
        let cid = Cid::from(direct::scope(&block.cid.into(), true));
        let cid = cid.for_audience(directory.caller.audience());
        (format!("{}-{at:06}.block", of.lease.item.task), (cid, block.data.len() as u64))
    });
    let entries = raw.collect();
    let mut outer = link(ctx, of, entries).await?;
    outer.blocks.splice(..0, directory.blocks);
    pin_directory(ctx, outer, batch_claim(of)).await
}

fn stored(result: Option<Cid>, pin: Cid) -> Progress {
    let storage = Storage { pin, result_bytes: 0, log_bytes: 0 };
    Progress::Stored(Box::new(Ending { result, ..Ending::default() }), Box::new(storage))
}

/// Each replica of a pin is on one worker, so large outputs stay spread over the cluster. So do those that could not be
/// copied in earlier attempts: that must not fail a task whose items have succeeded.
fn uses_one_pin(of: &Work, outputs: &[ItemOutput]) -> bool {
    let links = outputs.iter().flat_map(|it| it.result.iter().chain(&it.log));
    let bytes = links.map(|(_, bytes)| *bytes).fold(0, u64::saturating_add);
    of.attempt <= COPY_ATTEMPTS_MAX && bytes <= of.spec.limits.disk_bytes.min(COPY_BYTES_MAX)
}

/// The path of each item's result: that of its input, with the root if there are several. `None` if two conflict.
fn result_paths(list: &[String]) -> Option<Vec<String>> {
    let mut inputs: Vec<&str> = list
        .iter()
        .map(|path| path.trim_start_matches("/ipfs/").trim_start_matches("ipfs://"))
        .collect();
    let root = format!("{}/", inputs.first()?.split('/').next()?);
    if let Some(below) = inputs.iter().map(|path| path.strip_prefix(&root)).collect() {
        inputs = below;
    }
    let path =
        |input: &str| Some(input.split('/').map(entry_name).collect::<Option<Vec<_>>>()?.join("/"));
    let paths: Vec<String> = inputs.into_iter().map(path).collect::<Option<_>>()?;
    let distinct: BTreeSet<&str> = paths.iter().map(String::as_str).collect();
    let is_nested =
        |path: &&str| path.match_indices('/').any(|(at, _)| distinct.contains(&path[..at]));
    let is_tree = distinct.len() == paths.len() && !distinct.iter().any(is_nested);
    is_tree.then_some(paths)
}

/// A name that is not UTF-8 stays escaped, because the directories that we write have no such names.
fn entry_name(text: &str) -> Option<String> {
    let name = String::from_utf8(name::parse(text)).unwrap_or_else(|_| text.to_owned());
    (name.len() <= MAX_NAME_LEN_BYTES && name::impossible(name.as_bytes()).is_none())
        .then_some(name)
}
