//! Carries out what [`ipfs_kit_core::remote::upkeep`] finds due.

use futures_util::{StreamExt, TryStreamExt, stream};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::remote::catalog::{CatalogStep, PackFiles, PackState, STEP_ITEMS_MAX};
use ipfs_kit_core::remote::objects::PackId;
use ipfs_kit_core::remote::op::RemoteOp;
use ipfs_kit_core::remote::{Remote, RemoteError, upkeep};

use super::Stopped;
use crate::Operations;

const DELETED_AT_ONCE: usize = 8;
/// Deletions between two commits.
const DELETED_TOGETHER: usize = 128;
/// Sparse packs that one round has rewritten, so that new pins do not wait long.
const REWRITTEN_MAX: usize = 32;

impl Operations {
    /// One round.
    pub(super) async fn keep_up(&self, remote: &Remote) -> Result<(), Stopped> {
        self.archive_unread(remote).await?;
        // Its failure holds back only the packs that the previous backup still uses.
        let backed_up = self.back_up_if_due(remote).await;
        let (memory, now_ms) = (self.remotes.of(remote), self.parts.now_committed_ms());
        let is_idle =
            |id: &PackId| memory.in_use.read(|all| !all.values().any(|it| it.contains(id)));
        let due = self.read_catalog(remote, |catalog| {
            let expired = upkeep::expired(catalog, now_ms).filter(is_idle);
            let sparse = upkeep::sparse(catalog, now_ms).filter(is_idle).take(REWRITTEN_MAX);
            (expired.collect::<Vec<_>>(), sparse.collect::<Vec<_>>())
        });
        let (expired, sparse) = due.unwrap_or_default();
        self.mark_packs(remote, &expired, PackState::Deleting).await?;
        self.mark_packs(remote, &sparse, PackState::Sparse).await?;
        self.delete_packs(remote).await?;
        backed_up
    }

    pub(super) async fn mark_packs(
        &self,
        remote: &Remote,
        packs: &[PackId],
        state: PackState,
    ) -> Result<(), Stopped> {
        for some in packs.chunks(STEP_ITEMS_MAX) {
            self.commit_step(remote, CatalogStep::Mark(some.to_vec(), state)).await?;
        }
        Ok(())
    }

    async fn delete_packs(&self, remote: &Remote) -> Result<(), Stopped> {
        loop {
            let deleting = self.read_catalog(remote, |catalog| {
                let with_files = |id| Some((id, catalog.packs().get(&id)?.files.clone()));
                upkeep::deleting(catalog).take(DELETED_TOGETHER).filter_map(with_files).collect()
            });
            let deleting: Vec<(PackId, PackFiles)> = deleting.unwrap_or_default();
            if deleting.is_empty() {
                return Ok(());
            }
            let client = &self.remote_client(remote).await?;
            let delete = |(id, files): (PackId, PackFiles)| async move {
                // The reverse of the upload, so that no index is ever without its pack.
                client.delete(&files.index(id)).await?;
                client.delete(&files.pack(id)).await?;
                Ok::<_, RemoteError>(id)
            };
            let deleted: Vec<PackId> =
                stream::iter(deleting).map(delete).buffered(DELETED_AT_ONCE).try_collect().await?;
            for id in &deleted {
                self.remotes.of(remote).verified.write(|all| all.remove(id));
            }
            self.commit_step(remote, CatalogStep::Forget(deleted)).await?;
        }
    }

    async fn archive_unread(&self, remote: &Remote) -> Result<(), Stopped> {
        let consensus = self.parts.consensus().filter(|_| remote.policy.archive_after_ms.is_some());
        let (Some(consensus), now_ms) = (consensus, self.parts.now_committed_ms()) else {
            return Ok(());
        };
        let mut after: Option<Cid> = None;
        loop {
            // In pages, so that commits do not wait for the whole scan.
            let (unread, last) =
                consensus.state.read(|state| state.unread_page(remote, after.as_ref(), now_ms));
            if !unread.is_empty() {
                let op = RemoteOp::ArchiveUnread(remote.prefix.clone(), unread);
                self.commit_remote(op, self.driver_caller()).await?;
            }
            after = last;
            if after.is_none() {
                return Ok(());
            }
            tokio::task::yield_now().await;
        }
    }

    /// One round of what should not wait for the upkeep.
    pub(super) async fn follow_up(&self, remote: &Remote) -> Result<(), Stopped> {
        let memory = self.remotes.of(remote);
        while let Some(id) = memory.suspects.read(|suspects| suspects.first().copied()) {
            let state = self.read_catalog(remote, |it| it.packs().get(&id).map(|pack| pack.state));
            if state.flatten().is_some_and(|state| state < PackState::Damaged) {
                self.verify_pack(remote, id).await?;
            }
            memory.suspects.write(|suspects| suspects.remove(&id));
        }
        self.unregister_obsolete(remote).await
    }
}
