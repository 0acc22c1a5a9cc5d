//! Reads whole packs and verifies every block. The pins in a damaged pack are uploaded again.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use ipfs_kit_actors::api::Failure;
use ipfs_kit_content::pack::Entry;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{self, DamagedPack, Handles, RemoteVerified, RemoteVerifyRequest};
use ipfs_kit_core::remote::catalog::{Catalog, PackState};
use ipfs_kit_core::remote::objects::PackId;
use ipfs_kit_core::remote::{Remote, RemoteError, RemoteFault};
use tokio::time::Instant;

use super::Stopped;
use crate::{Caller, Operations, failure};

/// A page begins no pack after this time, so that it ends before its request does.
pub(super) const PAGE_TIME: Duration = Duration::from_secs(5);

const PROBED_AT_ONCE: usize = 16;

/// Whether a failed read is the fault of one pack. That includes cold storage, but no other refusal, such as a quota.
fn is_unreadable(error: &RemoteError) -> bool {
    error.is_damage()
        || (error.fault == RemoteFault::Refused && error.reason.contains("InvalidObjectState"))
}

/// The pack behind which a page continues.
pub(super) fn cursor(after: Option<&str>) -> Result<Bound<PackId>, Failure> {
    let Some(after) = after else { return Ok(Bound::Unbounded) };
    PackId::from_name(after).map(Bound::Excluded).ok_or_else(bad_cursor)
}

pub(super) fn bad_cursor() -> Failure {
    failure(Code::Usage, "the cursor is not valid".into())
        .hint("pass the `next` of the previous page")
}

/// The packs that copies use, with their sizes.
fn used_packs(catalog: &Catalog, after: Bound<PackId>) -> impl Iterator<Item = (PackId, u64)> {
    let packs = catalog.packs().range((after, Bound::Unbounded));
    packs
        .filter(|(id, _)| catalog.used_bytes(**id).is_some())
        .map(|(id, pack)| (*id, pack.files.bytes))
}

impl Handles<ops::RemoteVerify, Caller> for Operations {
    async fn handle(
        &self,
        request: RemoteVerifyRequest,
        caller: Caller,
    ) -> Result<RemoteVerified, Failure> {
        self.check_may_manage_remotes(caller)?;
        let remote = self.remote_named(&request.name).await?;
        let percent = u64::from(request.percent.unwrap_or(100));
        if !(1..=100).contains(&percent) {
            return Err(failure(Code::Usage, "the percentage is between 1 and 100".into()));
        }
        if !remote.kind.has_packs() {
            return self.verify_at_service(&remote, request.after, percent).await;
        }
        let (mut after, began) = (cursor(request.after.as_deref())?, Instant::now());
        let mut page = RemoteVerified::default();
        while let Some((id, bytes)) =
            self.read_catalog(&remote, |it| used_packs(it, after).next()).flatten()
        {
            after = Bound::Excluded(id);
            // The first pack is always read, so that no sample is empty.
            let is_first = request.after.is_none() && page.packs == 0;
            if !is_first && u64::from_le_bytes(self.random_bytes()) % 100 >= percent {
                continue;
            }
            let damage = self.verify_pack(&remote, id).await.map_err(|it| it.failure(&remote))?;
            page.damaged.extend(
                damage.map(|error| DamagedPack { name: id.pack_name(), reason: error.reason }),
            );
            (page.packs, page.bytes) = (page.packs + 1, page.bytes + bytes);
            if began.elapsed() >= PAGE_TIME {
                let left = self.read_catalog(&remote, |catalog| used_packs(catalog, after).count());
                page.packs_left = left.unwrap_or_default() as u64;
                page.next = (page.packs_left > 0).then(|| id.pack_name());
                break;
            }
        }
        Ok(page)
    }
}

impl Operations {
    /// The log index that this node has applied; 0 on a standalone node.
    pub(super) fn applied_index(&self) -> u64 {
        self.parts.consensus().map_or(0, |consensus| consensus.state.read(|state| state.index()))
    }

    /// Reads the last byte of each pack. Returns those that have it, and marks the others as damaged.
    pub(super) async fn probe_packs(
        &self,
        remote: &Remote,
        packs: Vec<PackId>,
    ) -> Result<BTreeSet<PackId>, Stopped> {
        let client = &self.remote_client(remote).await?;
        let probe = |id: PackId| async move {
            let files =
                self.read_catalog(remote, |it| Some(it.packs().get(&id)?.files.clone()))??;
            Some((
                id,
                client.get(&files.pack(id), files.bytes.saturating_sub(1)..files.bytes).await,
            ))
        };
        let mut replies = stream::iter(packs).map(probe).buffered(PROBED_AT_ONCE);
        let (mut present, mut lost) = (BTreeSet::new(), Vec::new());
        while let Some(reply) = replies.next().await {
            match reply {
                Some((id, Ok(_))) => present.extend([id]),
                Some((id, Err(error))) if is_unreadable(&error) => {
                    tracing::error!(remote = %remote.name, %error, "a pack is damaged; its pins are uploaded again");
                    lost.push(id);
                }
                Some((_, Err(error))) => return Err(error.into()),
                None => {}
            }
        }
        self.mark_packs(remote, &lost, PackState::Damaged).await?;
        Ok(present)
    }

    /// Reads a pack and its index, and commits whether they are intact. Returns the damage, if any.
    pub(super) async fn verify_pack(
        &self,
        remote: &Remote,
        id: PackId,
    ) -> Result<Option<RemoteError>, Stopped> {
        let current = || {
            let pack = self.read_catalog(remote, |catalog| catalog.packs().get(&id).cloned());
            pack.flatten().filter(|pack| pack.state.is_readable())
        };
        let Some(pack) = current() else { return Ok(None) };
        let client = self.remote_client(remote).await?;
        let index = self.applied_index();
        let verified = async {
            let listed = self.read_index(&*client, id, &pack.files).await?;
            let found = self.scan_pack(&*client, id, &pack.files).await?;
            if listed.iter().map(|entry| Entry { is_root: false, ..*entry }).eq(found) {
                return Ok(());
            }
            let reason = format!("{} does not match its index", id.pack_name());
            Err(Stopped::Remote(RemoteError::new(RemoteFault::Corrupt, reason)))
        };
        let damage = match verified.await {
            Ok(()) => {
                self.remotes.of(remote).verified.write(|all| all.insert(id, index));
                None
            }
            Err(Stopped::Remote(error)) if is_unreadable(&error) => Some(error),
            Err(stopped) => return Err(stopped),
        };
        // It may have been deleted meanwhile.
        let Some(pack) = current() else { return Ok(None) };
        match (&damage, pack.state) {
            (Some(error), PackState::Stored | PackState::Sparse) => {
                tracing::error!(remote = %remote.name, %error, "a pack is damaged; its pins are uploaded again");
                self.mark_packs(remote, &[id], PackState::Damaged).await?;
            }
            (None, PackState::Damaged) => self.mark_packs(remote, &[id], PackState::Stored).await?,
            _ => {}
        }
        Ok(damage)
    }
}
