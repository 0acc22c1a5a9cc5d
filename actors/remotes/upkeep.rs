//! Carries out what [`ipfs_kit_core::remote::upkeep`] finds due.

use futures_util::{StreamExt, TryStreamExt, stream};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::remote::catalog::{CatalogStep, PackFiles, PackState};
use ipfs_kit_core::remote::encryption::next_to_reencrypt;
use ipfs_kit_core::remote::objects::PackId;
use ipfs_kit_core::remote::op::RemoteOp;
use ipfs_kit_core::remote::{Remote, RemoteError, upkeep};
use ipfs_kit_handlers::Context;

use crate::Remotes;
use crate::backup::back_up_if_due;
use crate::catalogs::{
    Stopped, commit_remote, commit_step, mark_packs, read_catalog, remote_client,
};
use crate::integrity::verify_pack;
use crate::register::unregister_obsolete;

const DELETED_AT_ONCE: usize = 8;

/// Deletions between two commits.
const DELETED_TOGETHER: usize = 128;

/// Sparse packs that one round has rewritten, so that new pins do not wait long.
const REWRITTEN_MAX: usize = 32;

/// One round.
pub(crate) async fn keep_up(service: &Remotes, remote: &Remote) -> Result<(), Stopped> {
    archive_unread(&service.ctx, remote).await?;
    // Its failure holds back only the packs that the previous backup still uses.
    let backed_up = back_up_if_due(service, remote).await;
    let (memory, now_ms) = (service.of(remote), service.ctx.now_committed_ms());
    let is_idle = |id: &PackId| memory.in_use.read(|all| !all.values().any(|it| it.contains(id)));
    let due = read_catalog(&service.ctx, remote, |catalog| {
        let expired = upkeep::expired(catalog, now_ms).filter(is_idle);
        let sparse = upkeep::sparse(catalog, now_ms).filter(is_idle).take(REWRITTEN_MAX);
        (expired.collect::<Vec<_>>(), sparse.collect::<Vec<_>>())
    });
    let (expired, sparse) = due.unwrap_or_default();
    mark_packs(&service.ctx, remote, &expired, PackState::Deleting).await?;
    mark_packs(&service.ctx, remote, &sparse, PackState::Sparse).await?;
    reencrypt_next(service, remote).await?;
    delete_packs(service, remote).await?;
    backed_up
}

/// Their pins are uploaded again, as for any sparse pack, and they are deleted once nothing uses them.
pub(crate) async fn reencrypt_next(service: &Remotes, remote: &Remote) -> Result<(), Stopped> {
    let (ctx, failing) = (&*service.ctx, service.of(remote).failing_pins(usize::MAX));
    let packs = ctx.consensus().state.read(|state| {
        let catalog = state.remotes().with_prefix(&remote.prefix).ok()?;
        // The packs of pins that cannot be copied must not hold up the others.
        let stuck: usize = failing.iter().map(|pin| catalog.packs_of(&pin.cid).count()).sum();
        Some(next_to_reencrypt(state.records(), catalog, REWRITTEN_MAX + stuck))
    });
    mark_packs(ctx, remote, &packs.unwrap_or_default(), PackState::Sparse).await?;
    Ok(())
}

async fn delete_packs(service: &Remotes, remote: &Remote) -> Result<(), Stopped> {
    loop {
        let deleting = read_catalog(&service.ctx, remote, |catalog| {
            let with_files = |id| Some((id, catalog.packs().get(&id)?.files.clone()));
            upkeep::deleting(catalog).take(DELETED_TOGETHER).filter_map(with_files).collect()
        });
        let deleting: Vec<(PackId, PackFiles)> = deleting.unwrap_or_default();
        if deleting.is_empty() {
            return Ok(());
        }
        let client = &remote_client(&service.ctx, remote).await?;
        let delete = |(id, files): (PackId, PackFiles)| async move {
            // The reverse of the upload, so that no index is ever without its pack.
            client.delete(&files.index(id)).await?;
            client.delete(&files.pack(id)).await?;
            Ok::<_, RemoteError>(id)
        };
        let deleted: Vec<PackId> =
            stream::iter(deleting).map(delete).buffered(DELETED_AT_ONCE).try_collect().await?;
        for id in &deleted {
            service.of(remote).verified.write(|all| all.remove(id));
        }
        commit_step(&service.ctx, remote, CatalogStep::Forget(deleted)).await?;
    }
}

async fn archive_unread(ctx: &Context, remote: &Remote) -> Result<(), Stopped> {
    if remote.policy.archive_after_ms.is_none() {
        return Ok(());
    }
    let (consensus, now_ms) = (ctx.consensus(), ctx.now_committed_ms());
    let mut after: Option<Cid> = None;
    loop {
        // In pages, so that commits do not wait for the whole scan.
        let (unread, last) =
            consensus.state.read(|state| state.unread_page(remote, after.as_ref(), now_ms));
        if !unread.is_empty() {
            let op = RemoteOp::ArchiveUnread(remote.prefix.clone(), unread);
            commit_remote(ctx, op, ctx.leader_caller()).await?;
        }
        after = last;
        if after.is_none() {
            return Ok(());
        }
        tokio::task::yield_now().await;
    }
}

/// One round of what should not wait for the upkeep.
pub(crate) async fn follow_up(service: &Remotes, remote: &Remote) -> Result<(), Stopped> {
    let memory = service.of(remote);
    while let Some(id) = memory.suspects.read(|suspects| suspects.first().copied()) {
        let state =
            read_catalog(&service.ctx, remote, |it| it.packs().get(&id).map(|pack| pack.state));
        if state.flatten().is_some_and(|state| state < PackState::Damaged) {
            verify_pack(service, remote, id).await?;
        }
        memory.suspects.write(|suspects| suspects.remove(&id));
    }
    unregister_obsolete(service, remote).await
}
