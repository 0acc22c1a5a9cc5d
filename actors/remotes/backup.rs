//! Backups of the cluster state on a remote.

use bytes::Bytes;
use ipfs_kit_core::cluster::backup;
use ipfs_kit_core::ops::RemoteBackedUp;
use ipfs_kit_core::remote::catalog::{CatalogStep, LatestBackup};
use ipfs_kit_core::remote::objects::{BACKUPS, RemoteObject, backup_name, backup_time_ms};
use ipfs_kit_core::remote::{Remote, upkeep};
use ipfs_kit_core::state::ClusterState;

use crate::Remotes;
use crate::catalogs::{Stopped, commit_step, on_bulk_lane, read_back, read_catalog, remote_client};

pub(crate) async fn back_up_if_due(service: &Remotes, remote: &Remote) -> Result<(), Stopped> {
    let (consensus, now_ms) = (service.ctx.consensus(), service.ctx.now_committed_ms());
    let is_due = consensus.state.read(|state| {
        let catalog = state.remotes().with_prefix(&remote.prefix);
        catalog.is_ok_and(|catalog| upkeep::needs_backup(catalog, state.fingerprint(), now_ms))
    });
    if is_due { back_up(service, remote).await.map(drop) } else { Ok(()) }
}

pub(crate) async fn back_up(service: &Remotes, remote: &Remote) -> Result<RemoteBackedUp, Stopped> {
    let (stored, client) =
        (store_backup(service, remote).await?, remote_client(&service.ctx, remote).await?);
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
pub(crate) async fn store_backup(
    service: &Remotes,
    remote: &Remote,
) -> Result<RemoteBackedUp, Stopped> {
    let (memory, client) = (service.of(remote), remote_client(&service.ctx, remote).await?);
    let _exclusive = memory.backing_up.lock().await;
    let latest = read_catalog(&service.ctx, remote, |catalog| catalog.backup()).flatten();
    // Before the state is read, so that the backup has everything from before this time.
    let at_ms = service.ctx.now_committed_ms().max(latest.map_or(0, |it| it.at_ms + 1));
    let take = |state: &ClusterState| (state.snapshot(), state.index(), state.fingerprint());
    let (state, index, fingerprint) = service.ctx.linearizable(take).await?;
    let write = if remote.is_encrypted() { backup::write_with_site_keys } else { backup::write };
    let bytes = on_bulk_lane(&service.ctx, move || Bytes::from(write(state))).await?;
    let object = RemoteObject::named(backup_name(at_ms));
    client.put(&object, bytes.clone()).await?;
    if let Err(error) = read_back(&*client, &object, &bytes).await {
        // A restore would otherwise take it for the newest.
        client.delete(&object).await?;
        return Err(error.into());
    }
    commit_step(&service.ctx, remote, CatalogStep::BackUp(LatestBackup { at_ms, fingerprint }))
        .await?;
    Ok(RemoteBackedUp { name: object.name, bytes: bytes.len() as u64, index })
}
