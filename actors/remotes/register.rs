//! Remotes that list roots: pinning services, and Storacha's uploads. The intent is committed first, so that a root is
//! removed there even if the leader fails in between.

use std::ops::Bound;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::{StreamExt, stream};
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::ports::remote::{ROOTS_PER_REQUEST, Registered, Registration, RemoteClient};
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::ops::RemoteVerified;
use ipfs_kit_core::pin::network::Announce;
use ipfs_kit_core::remote::catalog::{CatalogStep, STEP_ITEMS_MAX, StoredCopy};
use ipfs_kit_core::remote::{Remote, RemoteFault};
use ipfs_kit_handlers::Context;
use tokio::time::Instant;

use crate::Remotes;
use crate::catalogs::{
    PAGE_TIME, Stopped, bad_cursor, commit_step, random_bytes, read_catalog, remote_client,
};
use crate::copies::{copy_of, store_copies};
use crate::origins::Origins;
use crate::packer::PackedPin;

const REQUESTS_AT_ONCE: usize = 4;

/// Roots between two commits.
const ROOTS_AT_ONCE: usize = 12 * ROOTS_PER_REQUEST;

async fn intend_to_register(ctx: &Context, remote: &Remote, roots: &[Cid]) -> Result<(), Stopped> {
    let new = read_catalog(ctx, remote, |catalog| {
        roots.iter().filter(|root| catalog.handle(root).is_none()).cloned().collect::<Vec<_>>()
    });
    for some in new.unwrap_or_default().chunks(STEP_ITEMS_MAX) {
        commit_step(ctx, remote, CatalogStep::Register(some.to_vec())).await?;
    }
    Ok(())
}

fn holders(ctx: &Context, root: &Cid) -> Vec<NodeId> {
    let holders =
        ctx.consensus().state.read(|it| Some(it.pins().get(root)?.read().pinned_on().collect()));
    holders.unwrap_or_default()
}

/// The service will announce the root too, but a pin that is marked as not public must not lead to its holders.
fn may_announce(ctx: &Context, root: &Cid) -> bool {
    ctx.consensus()
        .state
        .read(|it| it.claims(root).iter().any(|claim| Announce::All.covers_claim(claim)))
}

/// Asks a pinning service to pin roots, or how far it is with them.
pub(crate) async fn pin_at_service(
    service: &Remotes,
    remote: &Remote,
    client: &dyn RemoteClient,
    mut roots: Vec<Cid>,
) -> Result<(), Stopped> {
    let (memory, mut origins) = (service.of(remote), Origins::default());
    // Services limit their requests. New roots come first, and then those that have waited longest.
    memory
        .retries
        .read(|retries| roots.sort_by_cached_key(|root| retries.get(root).map(|it| it.due)));
    for some in roots.chunks(ROOTS_AT_ONCE) {
        let mut requests = Vec::new();
        for root in some {
            match origins.of(&service.ctx, root, holders(&service.ctx, root)).await {
                Ok(origins) => {
                    requests.push(Registration { root: root.to_cid(), origins, shards: Vec::new() })
                }
                Err(reason) => memory.retry_later(root, Some(reason.to_owned())),
            }
        }
        let _exclusive = memory.registering.lock().await;
        intend_to_register(&service.ctx, remote, some).await?;
        let register = |batch: Vec<Registration>| async move {
            let roots = Vec::from_iter(batch.iter().map(|it| Cid::from(it.root)));
            let replies = client
                .register_all(batch)
                .await
                .unwrap_or_else(|error| vec![Err(error); roots.len()]);
            stream::iter(replies.into_iter().zip(roots))
        };
        let has_failed = AtomicBool::new(false);
        let requests = requests.into_iter().take_while(|_| !has_failed.load(Ordering::Relaxed));
        let mut replies = stream::iter(requests)
            .chunks(ROOTS_PER_REQUEST)
            .map(register)
            .buffered(REQUESTS_AT_ONCE)
            .flatten();
        let (mut copies, mut waiting, mut failed) = (Vec::new(), Vec::new(), Ok(()));
        while let Some((reply, root)) = replies.next().await {
            match reply {
                Ok(Registered::Done { handle }) => {
                    copies.push((StoredCopy { root, packs: Vec::new(), handle }, None))
                }
                Ok(Registered::Pending { delegates }) => {
                    waiting.extend(memory.is_offer_due(&root).then(|| (root.clone(), delegates)));
                    memory.retry_later(&root, None);
                }
                Err(error) if error.fault == RemoteFault::Refused => {
                    memory.retry_later(&root, Some(error.reason));
                }
                Err(error) => {
                    // Otherwise it would come first again, and keep the others from being polled.
                    if error.fault != RemoteFault::Throttled {
                        memory.retry_later(&root, None);
                    }
                    has_failed.store(true, Ordering::Relaxed);
                    failed = Err(error);
                }
            }
        }
        origins.offer(service, waiting, |root| may_announce(&service.ctx, root)).await;
        store_copies(service, remote, copies).await?;
        failed?;
    }
    Ok(())
}

/// One page of `remote.verify`: looks up the stored roots at a pinning service, and renews those that it lacks.
pub(crate) async fn verify_at_service(
    service: &Remotes,
    remote: &Remote,
    after: Option<String>,
    percent: u64,
) -> Result<RemoteVerified, Failure> {
    let mut after = after.map(|it| it.parse::<Cid>()).transpose().map_err(|_| bad_cursor())?;
    let client =
        remote_client(&service.ctx, remote).await.map_err(|it| it.failure(&remote.name))?;
    let (mut page, began) = (RemoteVerified::default(), Instant::now());
    while began.elapsed() < PAGE_TIME {
        let range = (after.as_ref().map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded);
        let is_drawn = |(nth, _): &(usize, Cid)| {
            (*nth == 0 && after.is_none())
                || u64::from_le_bytes(random_bytes(&service.ctx)) % 100 < percent
        };
        let roots = read_catalog(&service.ctx, remote, |it| {
            let drawn =
                it.copies().range(range).map(|it| it.0.clone()).enumerate().filter(is_drawn);
            Vec::from_iter(drawn.map(|it| it.1).take(ROOTS_PER_REQUEST))
        });
        let Some(roots) = roots.filter(|it| !it.is_empty()) else { return Ok(page) };
        let pinned = match client.are_pinned(roots.iter().map(Cid::to_cid).collect()).await {
            // The client sends nothing until the service's pause has ended.
            Err(error) if error.fault == RemoteFault::Throttled && after.is_some() => {
                tokio::time::sleep_until(began + PAGE_TIME).await;
                break;
            }
            pinned => pinned.map_err(|it| it.failure(&remote.name))?,
        };
        for (root, is_pinned) in roots.into_iter().zip(pinned) {
            (page.pins, after) = (page.pins + 1, Some(root.clone()));
            if !is_pinned {
                renew(service, remote, &*client, root.clone())
                    .await
                    .map_err(|it| it.failure(remote))?;
                page.missing.push(root);
            }
        }
    }
    Ok(RemoteVerified { next: after.map(|root| root.to_string()), ..page })
}

async fn renew(
    service: &Remotes,
    remote: &Remote,
    client: &dyn RemoteClient,
    root: Cid,
) -> Result<(), Stopped> {
    let level = service.ctx.consensus().state.read(|state| state.level());
    if level.has(Feature::CheckedCopies) {
        return Ok(commit_step(&service.ctx, remote, CatalogStep::Lose(vec![root])).await?);
    }
    // Earlier cluster versions cannot make a stored copy pending.
    pin_at_service(service, remote, client, vec![root]).await
}

/// Lists pins whose packs are stored as uploads, and commits their copies.
pub(crate) async fn register_uploads(
    service: &Remotes,
    remote: &Remote,
    client: &dyn RemoteClient,
    pins: Vec<PackedPin>,
) -> Result<(), Stopped> {
    let memory = service.of(remote);
    for mut pin in pins {
        let _exclusive = memory.registering.lock().await;
        let entries = std::mem::take(&mut pin.entries);
        let known = read_catalog(&service.ctx, remote, |catalog| {
            let shard = |(id, blocks)| Some((catalog.packs().get(&id)?.files.pack(id), blocks));
            let shards: Option<Vec<_>> = entries.into_iter().map(shard).collect();
            Some((shards?, catalog.handle(&pin.root).map(str::to_owned)))
        });
        let Some((shards, old)) = known.flatten() else { continue };
        let root = pin.root.to_cid();
        match old {
            // The service would otherwise keep the former shards in the upload.
            Some(handle) => client.unregister(root, &handle).await?,
            None => {
                intend_to_register(&service.ctx, remote, std::slice::from_ref(&pin.root)).await?
            }
        }
        match client.register(Registration { root, origins: Vec::new(), shards }).await {
            Ok(Registered::Done { handle }) => {
                store_copies(service, remote, vec![copy_of(pin, handle)]).await?
            }
            Ok(Registered::Pending { .. }) => memory.retry_later(&pin.root, None),
            Err(error) if error.fault == RemoteFault::Refused => {
                memory.retry_later(&pin.root, Some(error.reason));
            }
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

/// Removes the entries of roots that no pin needs there.
pub(crate) async fn unregister_obsolete(service: &Remotes, remote: &Remote) -> Result<(), Stopped> {
    let memory = service.of(remote);
    let next = || {
        read_catalog(&service.ctx, remote, |catalog| {
            let root = catalog.obsolete().first().filter(|_| !catalog.needs_reconcile())?;
            Some((root.clone(), catalog.handle(root)?.to_owned()))
        })?
    };
    while next().is_some() {
        let _exclusive = memory.registering.lock().await;
        let Some((root, handle)) = next() else { break };
        remote_client(&service.ctx, remote).await?.unregister(root.to_cid(), &handle).await?;
        commit_step(&service.ctx, remote, CatalogStep::Unregister(root)).await?;
    }
    Ok(())
}
