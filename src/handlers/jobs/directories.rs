//! Directories that link to the outputs of items, and their pins.

use ipfs_kit_actors::api::{AddOptions, Failure};
use ipfs_kit_actors::content::ipfs::store_tree;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_content::cid::Block;
use ipfs_kit_content::import::{ImportedTree, link_tree};
use ipfs_kit_core::claim::Source;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::task::batch::{ItemOutput, Link};
use ipfs_kit_core::task::messages::Work;

use crate::adding::keep_imported;
use crate::adding::options::plan;
use crate::importing::import_failure;
use crate::jobs::{caller_of, claimed, job_caller};
use crate::quotas::upload_store;
use crate::refusals::stopping;
use crate::small_files::unwatched;
use crate::{Caller, Context, failure};

/// Links by path, in any order.
pub(crate) type Entries = Vec<(String, Link)>;

/// A directory whose own blocks are in memory.
pub(crate) struct Directory {
    pub tree: ImportedTree,
    pub blocks: Vec<Block>,
    /// Who pins it. It is private if anything in it is.
    pub caller: Caller,
}

impl Directory {
    pub fn root(&self) -> Cid {
        Cid::from(&self.tree.cid).for_audience(self.caller.audience())
    }
}

/// The names include the task, so that equal outputs of many tasks do not add claims to one root.
pub(crate) fn numbered<'a>(work: &Work, outputs: impl Iterator<Item = &'a ItemOutput>) -> Entries {
    let mut entries = Vec::new();
    for ItemOutput { number, result, log } in outputs {
        let name = format!("{}-{number:06}", work.lease.item.task);
        entries.extend(log.clone().map(|log| (format!("{name}.log"), log)));
        entries.extend(result.clone().map(|result| (name, result)));
    }
    entries
}

pub(crate) fn batch_claim(work: &Work) -> AddOptions {
    AddOptions {
        name: work.lease.item.task.batch_claim_name(),
        source: Source::TaskBatch,
        expires_in_ms: Some(work.spec.batch_keep_ms()),
        ..claimed(work, "result")
    }
}

pub(crate) async fn link(
    ctx: &Context,
    of: &Work,
    mut entries: Entries,
) -> Result<Directory, Failure> {
    let params = plan(ctx, &batch_claim(of))?.params;
    let caller = match entries.iter().any(|(_, (cid, _))| cid.is_private()) {
        true => caller_of(ctx, &of.spec, true),
        false => job_caller(ctx, of),
    };
    let build = move || {
        entries.sort_by(|(one, _), (next, _)| one.split('/').cmp(next.split('/')));
        let links =
            entries.iter().map(|(path, (cid, size))| (&path[..], cid.public().to_cid(), *size));
        link_tree(params, links)
    };
    let built = work(&*ctx.executor, WorkLane::Bulk, build).await.map_err(|_| stopping())?;
    let (tree, blocks) = built.map_err(|error| failure(Code::InvalidTree, error.to_string()))?;
    Ok(Directory { tree, blocks, caller })
}

/// Returns once the directory has its replicas, whose holders fetch what it links to from wherever that is.
pub(crate) async fn pin_directory(
    ctx: &Context,
    Directory { tree, blocks, caller }: Directory,
    claim: AddOptions,
) -> Result<Cid, Failure> {
    let flight = ctx.flights.begin(upload_store(ctx, caller));
    let store = flight.blocks();
    let write = move || store_tree(&tree, blocks, caller.audience(), &store);
    let stored = work(&*ctx.executor, WorkLane::Bulk, write).await.map_err(|_| stopping())?;
    let imported = stored.map_err(|error| import_failure(&error))?;
    let keep = |events| async move {
        keep_imported(ctx, &imported, flight, &claim, &events, caller).await
    };
    Ok(unwatched(keep).await?.root)
}

pub(crate) async fn pin_batch(ctx: &Context, of: &Work, entries: Entries) -> Result<Cid, Failure> {
    pin_directory(ctx, link(ctx, of, entries).await?, batch_claim(of)).await
}
