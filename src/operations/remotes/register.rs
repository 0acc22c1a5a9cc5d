//! Remotes that list roots: pinning services, and Storacha's uploads. The intent is committed first, so that a root is
//! removed there even if the leader fails in between.

use std::ops::Bound;

use futures_util::{StreamExt, stream};
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::ports::remote::{Registered, Registration, RemoteClient};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::ops::RemoteVerified;
use ipfs_kit_core::remote::catalog::{CatalogStep, STEP_ITEMS_MAX, StoredCopy};
use ipfs_kit_core::remote::{Remote, RemoteFault};
use tokio::time::Instant;

use super::Stopped;
use super::origins::Addresses;
use super::packer::PackedPin;
use super::upload::copy_of;
use super::verify::{PAGE_TIME, bad_cursor};
use crate::Operations;

const REQUESTS_AT_ONCE: usize = 4;
/// Roots between two commits.
const ROOTS_AT_ONCE: usize = 64;

impl Operations {
    async fn intend_to_register(&self, remote: &Remote, roots: &[Cid]) -> Result<(), Stopped> {
        let new = self.read_catalog(remote, |catalog| {
            roots.iter().filter(|root| catalog.handle(root).is_none()).cloned().collect::<Vec<_>>()
        });
        for some in new.unwrap_or_default().chunks(STEP_ITEMS_MAX) {
            self.commit_step(remote, CatalogStep::Register(some.to_vec())).await?;
        }
        Ok(())
    }

    /// Asks a pinning service to pin roots, or how far it is with them.
    pub(super) async fn pin_at_service(
        &self,
        remote: &Remote,
        client: &dyn RemoteClient,
        roots: Vec<Cid>,
    ) -> Result<(), Stopped> {
        let (memory, mut addresses) = (self.remotes.of(remote), Addresses::new());
        for some in roots.chunks(ROOTS_AT_ONCE) {
            let mut requests = Vec::new();
            for root in some {
                match self.origins(root, &mut addresses).await {
                    Ok(origins) => requests.push((root.clone(), origins)),
                    Err(reason) => memory.retry_later(root, Some(reason)),
                }
            }
            let _exclusive = memory.registering.lock().await;
            self.intend_to_register(remote, some).await?;
            let register = |(root, origins): (Cid, Vec<String>)| async move {
                let registration =
                    Registration { root: root.to_cid(), origins, shards: Vec::new() };
                (client.register(registration).await, root)
            };
            let mut replies = stream::iter(requests).map(register).buffered(REQUESTS_AT_ONCE);
            let (mut copies, mut failed) = (Vec::new(), Ok(()));
            while failed.is_ok()
                && let Some((reply, root)) = replies.next().await
            {
                match reply {
                    Ok(Registered::Done { handle }) => {
                        copies.push((StoredCopy { root, packs: Vec::new(), handle }, None))
                    }
                    Ok(Registered::Pending) => memory.retry_later(&root, None),
                    Err(error) if error.fault == RemoteFault::Refused => {
                        memory.retry_later(&root, Some(error.reason));
                    }
                    Err(error) => failed = Err(error),
                }
            }
            self.store_copies(remote, copies).await?;
            failed?;
        }
        Ok(())
    }

    /// One page of `remote.verify`: looks up the stored roots at a pinning service, and renews those that it lacks.
    pub(super) async fn verify_at_service(
        &self,
        remote: &Remote,
        after: Option<String>,
        percent: u64,
    ) -> Result<RemoteVerified, Failure> {
        let mut after = after.map(|it| it.parse::<Cid>()).transpose().map_err(|_| bad_cursor())?;
        let client = self.remote_client(remote).await.map_err(|it| it.failure(&remote.name))?;
        let (mut page, began) = (RemoteVerified::default(), Instant::now());
        while began.elapsed() < PAGE_TIME {
            let range =
                (after.as_ref().map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded);
            let next =
                self.read_catalog(remote, |it| Some(it.copies().range(range).next()?.0.clone()));
            let Some(root) = next.flatten() else { return Ok(page) };
            let is_first = after.replace(root.clone()).is_none();
            if !is_first && u64::from_le_bytes(self.random_bytes()) % 100 >= percent {
                continue;
            }
            page.pins += 1;
            if !client.is_pinned(root.to_cid()).await.map_err(|it| it.failure(&remote.name))? {
                self.renew(remote, &*client, root.clone())
                    .await
                    .map_err(|it| it.failure(remote))?;
                page.missing.push(root);
            }
        }
        Ok(RemoteVerified { next: after.map(|root| root.to_string()), ..page })
    }

    async fn renew(
        &self,
        remote: &Remote,
        client: &dyn RemoteClient,
        root: Cid,
    ) -> Result<(), Stopped> {
        let level = self.parts.consensus().map(|it| it.state.read(|state| state.level()));
        if level.is_none_or(|level| level.has(Feature::CheckedCopies)) {
            return Ok(self.commit_step(remote, CatalogStep::Lose(vec![root])).await?);
        }
        // Earlier cluster versions cannot make a stored copy pending.
        self.pin_at_service(remote, client, vec![root]).await
    }

    /// Lists pins whose packs are stored as uploads, and commits their copies.
    pub(super) async fn register_uploads(
        &self,
        remote: &Remote,
        client: &dyn RemoteClient,
        pins: Vec<PackedPin>,
    ) -> Result<(), Stopped> {
        let memory = self.remotes.of(remote);
        for mut pin in pins {
            let _exclusive = memory.registering.lock().await;
            let entries = std::mem::take(&mut pin.entries);
            let known = self.read_catalog(remote, |catalog| {
                let shard = |(id, blocks)| Some((catalog.packs().get(&id)?.files.pack(id), blocks));
                let shards: Option<Vec<_>> = entries.into_iter().map(shard).collect();
                Some((shards?, catalog.handle(&pin.root).map(str::to_owned)))
            });
            let Some((shards, old)) = known.flatten() else { continue };
            let root = pin.root.to_cid();
            match old {
                // The service would otherwise keep the former shards in the upload.
                Some(handle) => client.unregister(root, &handle).await?,
                None => self.intend_to_register(remote, std::slice::from_ref(&pin.root)).await?,
            }
            match client.register(Registration { root, origins: Vec::new(), shards }).await {
                Ok(Registered::Done { handle }) => {
                    self.store_copies(remote, vec![copy_of(pin, handle)]).await?
                }
                Ok(Registered::Pending) => memory.retry_later(&pin.root, None),
                Err(error) if error.fault == RemoteFault::Refused => {
                    memory.retry_later(&pin.root, Some(error.reason));
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    /// Removes the entries of roots that no pin needs there.
    pub(super) async fn unregister_obsolete(&self, remote: &Remote) -> Result<(), Stopped> {
        let memory = self.remotes.of(remote);
        let next = || {
            self.read_catalog(remote, |catalog| {
                let root = catalog.obsolete().first().filter(|_| !catalog.needs_reconcile())?;
                Some((root.clone(), catalog.handle(root)?.to_owned()))
            })?
        };
        while next().is_some() {
            let _exclusive = memory.registering.lock().await;
            let Some((root, handle)) = next() else { break };
            self.remote_client(remote).await?.unregister(root.to_cid(), &handle).await?;
            self.commit_step(remote, CatalogStep::Unregister(root)).await?;
        }
        Ok(())
    }
}
