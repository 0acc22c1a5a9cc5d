//! Uploads the pins that are due: the intent is committed, the pack and its index are written and read back, and only
//! then are the pack and the copies committed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::ports::remote::RemoteClient;
use ipfs_kit_content::cid::cid_v1_raw;
use ipfs_kit_content::pack::{Packed, index_hash};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::remote::catalog::{
    COPY_PACKS_MAX, CatalogStep, PackFiles, PackState, STEP_ITEMS_MAX, SizeClass, StoredCopy,
};
use ipfs_kit_core::remote::objects::{Blob, PackId, RemoteObject};
use ipfs_kit_core::remote::ranges::RANGE_BYTES_MAX;
use ipfs_kit_core::remote::{Remote, RemoteError, RemoteFault, RemoteKind};
use tokio::time::Instant;

use super::Stopped;
use super::driver::POLL;
use super::packer::{Batch, PACKS_AT_ONCE, PackedPin, Packer};
use crate::{Operations, not_leader};

/// Pins of one round. Its last pack is not full.
const ROOTS_MAX: usize = 32_768;
/// How long a round waits while more pins become due, so that they share packs.
const LINGER_MAX: Duration = Duration::from_secs(5);

fn blob(bytes: &[u8]) -> Blob {
    let mut digest = [0; 32];
    digest.copy_from_slice(cid_v1_raw(bytes).hash().digest());
    Blob { digest, url: String::new() }
}

/// Fails unless the remote returns exactly these bytes.
pub(super) async fn read_back(
    client: &dyn RemoteClient,
    object: &RemoteObject,
    written: &Bytes,
) -> Result<(), RemoteError> {
    let mut offset = 0;
    for part in written.chunks(RANGE_BYTES_MAX as usize) {
        let end = offset + part.len() as u64;
        if client.get(object, offset..end).await? != part {
            let reason =
                format!("{} was read back with other bytes than were written", object.name);
            return Err(RemoteError::new(RemoteFault::Corrupt, reason));
        }
        offset = end;
    }
    Ok(())
}

impl Operations {
    /// The pins that are due and not waiting for a retry.
    fn ready_roots(&self, remote: &Remote, class: SizeClass) -> Vec<Cid> {
        let (memory, now) = (self.remotes.of(remote), Instant::now());
        let ready = self.read_catalog(remote, |catalog| {
            memory.retries.write(|retries| {
                retries.retain(|root, _| catalog.is_due(root));
                let is_ready = |root: &&Cid| retries.get(root).is_none_or(|retry| retry.due <= now);
                catalog.due(class).filter(is_ready).take(ROOTS_MAX).cloned().collect()
            })
        });
        ready.unwrap_or_default()
    }

    /// One round.
    pub(super) async fn upload_due(
        &self,
        remote: &Remote,
        class: SizeClass,
        has_failed: bool,
    ) -> Result<(), Stopped> {
        let (mut roots, began, mut before) = (self.ready_roots(remote, class), Instant::now(), 0);
        while (before + 1..ROOTS_MAX).contains(&roots.len()) && began.elapsed() < LINGER_MAX {
            tokio::time::sleep(POLL).await;
            (before, roots) = (roots.len(), self.ready_roots(remote, class));
        }
        if roots.is_empty() {
            return Ok(());
        }
        let client = self.remote_client(remote).await?;
        if !remote.kind.has_packs() {
            return self.pin_at_service(remote, &*client, roots).await;
        }
        if has_failed {
            // Each failed round leaves packs until the grace period ends.
            client.check_uploads().await?;
        }
        self.load_indexes(remote, None).await?;
        let result = self.upload(remote, &*client, Packer::new(self, remote, class, roots)).await;
        self.remotes.of(remote).in_use.write(|in_use| in_use.remove(&class));
        result
    }

    async fn upload(
        &self,
        remote: &Remote,
        client: &dyn RemoteClient,
        packer: Packer<'_>,
    ) -> Result<(), Stopped> {
        let began = self.applied_index();
        let batches = stream::unfold(packer, |mut packer| async move {
            packer.next().await.map(|batch| (batch, packer))
        });
        let store = |Batch { pack, pins, reused }| async move {
            if let Some((id, packed)) = pack {
                self.store_pack(remote, client, id, packed).await?;
            }
            // A copy with a pack that turns out damaged is not stored, and its next attempt uploads those blocks.
            self.probe_packs(remote, reused).await?;
            self.verify_replacements(remote, &pins, began).await?;
            Ok::<_, Stopped>(pins)
        };
        // In order, so that a pin's earlier packs are stored when its last one is.
        let mut stored = Box::pin(batches.map(store).buffered(PACKS_AT_ONCE));
        while let Some(pins) = stored.next().await {
            match remote.kind {
                RemoteKind::Storacha => self.register_uploads(remote, client, pins?).await?,
                _ => {
                    let copies = pins?.into_iter().map(|it| copy_of(it, String::new()));
                    self.store_copies(remote, copies.collect()).await?
                }
            }
        }
        Ok(())
    }

    /// A rewritten copy releases its former packs, so the older packs that replace them are read in full.
    async fn verify_replacements(
        &self,
        remote: &Remote,
        pins: &[PackedPin],
        since: u64,
    ) -> Result<(), Stopped> {
        let mut added = BTreeMap::new();
        self.read_catalog(remote, |catalog| {
            for pin in pins.iter().filter(|pin| catalog.copies().contains_key(&pin.root)) {
                let former: BTreeSet<PackId> = catalog.packs_of(&pin.root).collect();
                added.extend(
                    pin.packs.keys().filter(|id| !former.contains(id)).map(|id| (*id, since)),
                );
            }
        });
        self.verify_packs(remote, &added, None).await
    }

    async fn store_pack(
        &self,
        remote: &Remote,
        client: &dyn RemoteClient,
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
            files.blobs = self.on_bulk_lane(move || vec![blob(&pack), blob(&index)]).await?;
        }
        let began = Instant::now();
        self.commit_step(remote, CatalogStep::Begin(id, files.clone())).await?;
        self.check_still_uploading(remote, id, began).await?;
        let pack_url = client.put(&files.pack(id), pack.clone()).await?;
        self.check_still_uploading(remote, id, began).await?;
        let index_url = client.put(&files.index(id), index.clone()).await?;
        for (blob, url) in files.blobs.iter_mut().zip([pack_url, index_url]) {
            blob.url = url.unwrap_or_default();
        }
        let applied = self.applied_index();
        read_back(client, &files.pack(id), &pack).await?;
        read_back(client, &files.index(id), &index).await?;
        self.remotes.of(remote).verified.write(|all| all.insert(id, applied));
        self.remotes.of(remote).locate(id, &entries);
        Ok(self.commit_step(remote, CatalogStep::Finish(id, files)).await?)
    }

    /// A node that was paused for the grace period must not write objects that its successor has deleted and forgotten.
    async fn check_still_uploading(
        &self,
        remote: &Remote,
        id: PackId,
        began: Instant,
    ) -> Result<(), Failure> {
        if began.elapsed() < Duration::from_millis(remote.policy.grace_ms / 4) {
            return Ok(());
        }
        let state = self
            .current_catalogs(|all| Some(all.get(&remote.name)?.packs().get(&id)?.state))
            .await?;
        if state == Some(PackState::Uploading) { Ok(()) } else { Err(not_leader()) }
    }

    /// Commits copies, in as many commands as they need.
    pub(super) async fn store_copies(
        &self,
        remote: &Remote,
        copies: Vec<(StoredCopy, Option<u64>)>,
    ) -> Result<(), Stopped> {
        let (memory, mut copies) = (self.remotes.of(remote), copies.into_iter().peekable());
        while copies.peek().is_some() {
            let (mut some, mut packs) = (Vec::new(), 0);
            while let Some(copy) = copies.next_if(|(next, _)| {
                packs += next.packs.len();
                some.is_empty() || (some.len() < STEP_ITEMS_MAX && packs <= COPY_PACKS_MAX)
            }) {
                some.push(copy);
            }
            let (some, extensions): (_, Vec<_>) = some.into_iter().unzip();
            let step = match extensions.iter().any(Option::is_some) {
                true => CatalogStep::StoreExtended(some, extensions.clone()),
                false => CatalogStep::Store(some),
            };
            self.commit_step(remote, step.clone()).await?;
            for (root, extension) in step.stored_roots().zip(extensions) {
                // A pin that was extended during its upload is due again, without a failure.
                let is_extended = |now: Option<u64>| now > extension;
                if self
                    .read_catalog(remote, |it| it.is_due(root) && !is_extended(it.extension(root)))
                    == Some(true)
                {
                    memory.retry_later(
                        root,
                        Some("one of its packs was deleted or damaged meanwhile".into()),
                    );
                }
            }
            self.own_pins_changed();
        }
        Ok(())
    }
}

pub(super) fn copy_of(pin: PackedPin, handle: String) -> (StoredCopy, Option<u64>) {
    (StoredCopy { root: pin.root, packs: pin.packs.into_iter().collect(), handle }, pin.extension)
}
