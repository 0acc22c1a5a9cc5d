//! Backups of the cluster state on a remote.

use bytes::Bytes;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::backup;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{self, Handles, RemoteBackedUp, RemoteRequest};
use ipfs_kit_core::remote::catalog::{CatalogStep, LatestBackup};
use ipfs_kit_core::remote::objects::{BACKUPS, RemoteObject, backup_name, backup_time_ms};
use ipfs_kit_core::remote::{Remote, RemoteKind, upkeep};
use ipfs_kit_core::state::ClusterState;

use super::Stopped;
use super::upload::read_back;
use crate::{Caller, Operations, failure};

impl Handles<ops::RemoteBackup, Caller> for Operations {
    async fn handle(&self, request: RemoteRequest, _: Caller) -> Result<RemoteBackedUp, Failure> {
        let remote = self.remote_named(&request.name).await?;
        if remote.kind != RemoteKind::S3 {
            return Err(failure(Code::Usage, "only an S3 remote can store backups".into())
                .hint("`cluster.backup` writes one to a file"));
        }
        if self.read_catalog(&remote, |catalog| catalog.needs_reconcile()) == Some(true) {
            let message =
                "the cluster was restored, and its backups could hide those of the original";
            return Err(failure(Code::Conflict, message.into()).hint(
                "once the original is gone, decide about its packs with `remote.reconcile`",
            ));
        }
        self.flush_files(&remote).await;
        self.back_up(&remote).await.map_err(|stopped| stopped.failure(&remote))
    }
}

impl Operations {
    pub(super) async fn back_up_if_due(&self, remote: &Remote) -> Result<(), Stopped> {
        let (Some(consensus), now_ms) = (self.parts.consensus(), self.parts.now_committed_ms())
        else {
            return Ok(());
        };
        let is_due = consensus.state.read(|state| {
            let catalog = state.remotes().with_prefix(&remote.prefix);
            catalog.is_ok_and(|catalog| upkeep::needs_backup(catalog, state.fingerprint(), now_ms))
        });
        if is_due { self.back_up(remote).await.map(drop) } else { Ok(()) }
    }

    async fn back_up(&self, remote: &Remote) -> Result<RemoteBackedUp, Stopped> {
        let (stored, client) =
            (self.store_backup(remote).await?, self.remote_client(remote).await?);
        let at_ms = backup_time_ms(&stored.name).unwrap_or_default();
        let mut older = client.list(BACKUPS, "").await?;
        older.retain(|it| backup_time_ms(&it.name).is_some_and(|older_ms| older_ms < at_ms));
        older.truncate(older.len().saturating_sub(upkeep::BACKUPS_KEPT - 1));
        for old in older {
            client.delete(&RemoteObject::named(old.name)).await?;
        }
        Ok(stored)
    }

    /// It deletes no older backup, so it also works on a bucket that refuses deletions.
    pub(super) async fn store_backup(&self, remote: &Remote) -> Result<RemoteBackedUp, Stopped> {
        let (memory, client) = (self.remotes.of(remote), self.remote_client(remote).await?);
        let _exclusive = memory.backing_up.lock().await;
        let latest = self.read_catalog(remote, |catalog| catalog.backup()).flatten();
        // Before the state is read, so that the backup has everything from before this time.
        let at_ms = self.parts.now_committed_ms().max(latest.map_or(0, |it| it.at_ms + 1));
        let state = self.linearizable(ClusterState::clone).await?;
        let (index, fingerprint) = (state.index(), state.fingerprint());
        let bytes = self.on_bulk_lane(move || Bytes::from(backup::write(&state))).await?;
        let object = RemoteObject::named(backup_name(at_ms));
        client.put(&object, bytes.clone()).await?;
        if let Err(error) = read_back(&*client, &object, &bytes).await {
            // A restore would otherwise take it for the newest.
            client.delete(&object).await?;
            return Err(error.into());
        }
        self.commit_step(remote, CatalogStep::BackUp(LatestBackup { at_ms, fingerprint })).await?;
        Ok(RemoteBackedUp { name: object.name, bytes: bytes.len() as u64, index })
    }
}
