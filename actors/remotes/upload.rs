//! Uploads the pins that are due: the intent is committed, the pack and its index are written and read back, and only
//! then are the pack and the copies committed.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::ports::remote::RemoteClient;
use ipfs_kit_content::cid::cid_v1_raw;
use ipfs_kit_content::pack::{Packed, index_hash};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::remote::catalog::{CatalogStep, PackFiles, PackState, SizeClass};
use ipfs_kit_core::remote::objects::{Blob, PackId};
use ipfs_kit_core::remote::{Remote, RemoteKind};
use ipfs_kit_handlers::Context;
use ipfs_kit_handlers::refusals::not_leader;
use tokio::time::Instant;

use crate::Remotes;
use crate::catalogs::{
    POLL, Stopped, applied_index, commit_step, current_catalogs, encryption_of, mark_packs,
    on_bulk_lane, read_back, read_catalog, remote_client,
};
use crate::copies::{copy_of, store_copies, verify_replacements};
use crate::integrity::probe_packs;
use crate::locate::load_indexes;
use crate::packer::{Batch, PACKS_AT_ONCE, Packer};
use crate::register::{pin_at_service, register_uploads};

/// Pins of one round. Its last pack is not full.
const ROOTS_MAX: usize = 32_768;

/// How long a round waits while more pins become due, so that they share packs.
const LINGER_MAX: Duration = Duration::from_secs(5);

fn blob(bytes: &[u8]) -> Blob {
    let mut digest = [0; 32];
    digest.copy_from_slice(cid_v1_raw(bytes).hash().digest());
    Blob { digest, url: String::new() }
}

/// The pins that are due and not waiting for a retry.
fn ready_roots(service: &Remotes, remote: &Remote, class: SizeClass) -> Vec<Cid> {
    let (memory, now) = (service.of(remote), Instant::now());
    let ready = read_catalog(&service.ctx, remote, |catalog| {
        memory.retries.write(|retries| {
            retries.retain(|root, _| catalog.is_due(root));
            let is_ready = |root: &&Cid| retries.get(root).is_none_or(|retry| retry.due <= now);
            catalog.due(class).filter(is_ready).take(ROOTS_MAX).cloned().collect()
        })
    });
    ready.unwrap_or_default()
}

/// One round.
pub(crate) async fn upload_due(
    service: &Remotes,
    remote: &Remote,
    class: SizeClass,
    has_failed: bool,
) -> Result<(), Stopped> {
    let (mut roots, began, mut before) = (ready_roots(service, remote, class), Instant::now(), 0);
    while (before + 1..ROOTS_MAX).contains(&roots.len()) && began.elapsed() < LINGER_MAX {
        tokio::time::sleep(POLL).await;
        (before, roots) = (roots.len(), ready_roots(service, remote, class));
    }
    // No claim asks for it, but nothing could take back what such a remote has published.
    roots.retain(|root| remote.kind.may_hold(root));
    if roots.is_empty() {
        return Ok(());
    }
    let client = remote_client(&service.ctx, remote).await?;
    if !remote.kind.has_packs() {
        return pin_at_service(service, remote, &*client, roots).await;
    }
    if has_failed {
        // Each failed round leaves packs until the grace period ends.
        client.check_uploads().await?;
    }
    load_indexes(service, remote, None).await?;
    let result =
        upload(service, remote, &*client, Packer::new(service, remote, class, roots)).await;
    service.of(remote).in_use.write(|in_use| in_use.remove(&class));
    result
}

async fn upload(
    service: &Remotes,
    remote: &Remote,
    client: &dyn RemoteClient,
    packer: Packer<'_>,
) -> Result<(), Stopped> {
    let began = applied_index(&service.ctx);
    let batches = stream::unfold(packer, |mut packer| async move {
        packer.next().await.map(|batch| (batch, packer))
    });
    let store = |Batch { pack, pins, reused, abandoned, public_packs }| async move {
        // First, because a later attempt would skip the blocks that are stored.
        mark_packs(&service.ctx, remote, &public_packs, PackState::Sparse).await?;
        let written = pack.as_ref().map(|(id, _)| *id);
        if let Some((id, packed)) = pack {
            store_pack(service, remote, id, packed).await?;
        }
        // A copy with a pack that turns out damaged is not stored, and its next attempt uploads those blocks.
        probe_packs(&service.ctx, remote, reused).await?;
        verify_replacements(service, remote, &pins, began).await?;
        Ok::<_, Stopped>((written, pins, abandoned))
    };
    // In order, so that a pin's earlier packs are stored when its last one is.
    let mut stored = Box::pin(batches.map(store).buffered(PACKS_AT_ONCE));
    let mut written = BTreeSet::new();
    while let Some(batch) = stored.next().await {
        let (pack, pins, abandoned) = batch?;
        written.extend(pack);
        let public = pins.iter().chain(&abandoned).filter(|pin| !pin.root.is_private());
        let new_packs = Vec::from_iter(public.map(|pin| {
            (
                pin.root.clone(),
                pin.packs.keys().copied().filter(|id| written.contains(id)).collect(),
            )
        }));
        match remote.kind {
            RemoteKind::Storacha => register_uploads(service, remote, client, pins).await?,
            _ => {
                let copies = pins.into_iter().map(|it| copy_of(it, String::new()));
                store_copies(service, remote, copies.collect()).await?
            }
        }
        repack_made_private(&service.ctx, remote, new_packs).await?;
    }
    Ok(())
}

/// The state does not know the packs of a pin that was made private during its upload.
async fn repack_made_private(
    ctx: &Context,
    remote: &Remote,
    mut pins: Vec<(Cid, Vec<PackId>)>,
) -> Result<(), Stopped> {
    let audiences = ctx.privacy(|privacy| Vec::from_iter(privacy.audiences()));
    ctx.consensus().state.read(|state| {
        let is_pinned = |root: &Cid| state.pins().contains_key(root);
        pins.retain(|(root, _)| {
            !is_pinned(root) && audiences.iter().any(|it| is_pinned(&root.for_audience(Some(*it))))
        });
    });
    let packs = Vec::from_iter(BTreeSet::from_iter(pins.into_iter().flat_map(|(_, packs)| packs)));
    mark_packs(ctx, remote, &packs, PackState::Sparse).await
}

async fn store_pack(
    service: &Remotes,
    remote: &Remote,
    id: PackId,
    Packed { pack, index, entries }: Packed,
) -> Result<(), Stopped> {
    let mut files = PackFiles {
        bytes: pack.len() as u64,
        index_bytes: index.len() as u64,
        index_hash: index_hash(&index),
        blobs: Vec::new(),
    };
    if remote.kind == RemoteKind::Storacha {
        let (pack, index) = (pack.clone(), index.clone());
        files.blobs = on_bulk_lane(&service.ctx, move || vec![blob(&pack), blob(&index)]).await?;
    }
    if let Some(encryption) = encryption_of(&service.ctx, remote)? {
        files.blobs = vec![Blob::encrypted(encryption.key()); 2];
    }
    // The round's client may be from before a rotation.
    let (client, began) = (&*remote_client(&service.ctx, remote).await?, Instant::now());
    commit_step(&service.ctx, remote, CatalogStep::Begin(id, files.clone())).await?;
    check_still_uploading(&service.ctx, remote, id, began).await?;
    let pack_url = client.put(&files.pack(id), pack.clone()).await?;
    check_still_uploading(&service.ctx, remote, id, began).await?;
    let index_url = client.put(&files.index(id), index.clone()).await?;
    for (blob, url) in files.blobs.iter_mut().zip([pack_url, index_url]) {
        if let Some(url) = url {
            blob.url = url;
        }
    }
    let applied = applied_index(&service.ctx);
    read_back(client, &files.pack(id), &pack).await?;
    read_back(client, &files.index(id), &index).await?;
    service.of(remote).verified.write(|all| all.insert(id, applied));
    service.of(remote).locate(id, &entries);
    Ok(commit_step(&service.ctx, remote, CatalogStep::Finish(id, files)).await?)
}

/// A node that was paused for the grace period must not write objects that its successor has deleted and forgotten.
async fn check_still_uploading(
    ctx: &Context,
    remote: &Remote,
    id: PackId,
    began: Instant,
) -> Result<(), Failure> {
    if began.elapsed() < Duration::from_millis(remote.policy.grace_ms / 4) {
        return Ok(());
    }
    let state =
        current_catalogs(ctx, |all| Some(all.get(&remote.name)?.packs().get(&id)?.state)).await?;
    if state == Some(PackState::Uploading) { Ok(()) } else { Err(not_leader()) }
}
