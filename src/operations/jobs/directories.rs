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

use super::claimed;
use crate::adding::import_failure;
use crate::refusals::stopping;
use crate::small_files::unwatched;
use crate::{Operations, failure};

/// Links by path, in any order.
pub(super) type Entries = Vec<(String, Link)>;

/// A directory whose own blocks are in memory.
pub(super) struct Directory {
    pub tree: ImportedTree,
    pub blocks: Vec<Block>,
}

/// The names include the task, so that equal outputs of many tasks do not add claims to one root.
pub(super) fn numbered<'a>(work: &Work, outputs: impl Iterator<Item = &'a ItemOutput>) -> Entries {
    let mut entries = Vec::new();
    for ItemOutput { number, result, log } in outputs {
        let name = format!("{}-{number:06}", work.lease.item.task);
        entries.extend(log.clone().map(|log| (format!("{name}.log"), log)));
        entries.extend(result.clone().map(|result| (name, result)));
    }
    entries
}

pub(super) fn batch_claim(work: &Work) -> AddOptions {
    AddOptions {
        name: work.lease.item.task.batch_claim_name(),
        source: Source::TaskBatch,
        expires_in_ms: Some(work.spec.batch_keep_ms()),
        ..claimed(work, "result")
    }
}

impl Operations {
    pub(super) async fn link(&self, of: &Work, mut entries: Entries) -> Result<Directory, Failure> {
        let params = self.plan(&batch_claim(of))?.params;
        let build = move || {
            entries.sort_by(|(one, _), (next, _)| one.split('/').cmp(next.split('/')));
            let links = entries.iter().map(|(path, (cid, size))| (&path[..], cid.to_cid(), *size));
            link_tree(params, links)
        };
        let built =
            work(&*self.parts.executor, WorkLane::Bulk, build).await.map_err(|_| stopping())?;
        let (tree, blocks) =
            built.map_err(|error| failure(Code::InvalidTree, error.to_string()))?;
        Ok(Directory { tree, blocks })
    }

    /// Returns once the directory has its replicas, whose holders fetch what it links to from wherever that is.
    pub(super) async fn pin_directory(
        &self,
        Directory { tree, blocks }: Directory,
        claim: AddOptions,
    ) -> Result<Cid, Failure> {
        let (flight, store) = (self.parts.flights.begin(), self.parts.blocks.clone());
        let write = move || store_tree(&tree, blocks, &store);
        let stored =
            work(&*self.parts.executor, WorkLane::Bulk, write).await.map_err(|_| stopping())?;
        let imported = stored.map_err(|error| import_failure(&error))?;
        let keep = |events| async move {
            self.keep_imported(&imported, flight, &claim, &events, self.local_caller()).await
        };
        Ok(unwatched(keep).await?.root)
    }

    pub(super) async fn pin_batch(&self, of: &Work, entries: Entries) -> Result<Cid, Failure> {
        self.pin_directory(self.link(of, entries).await?, batch_claim(of)).await
    }
}
