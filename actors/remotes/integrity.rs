//! Checking that packs exist and are intact.

use std::collections::BTreeSet;

use futures_util::{StreamExt, stream};
use ipfs_kit_content::pack::Entry;
use ipfs_kit_core::remote::catalog::PackState;
use ipfs_kit_core::remote::objects::PackId;
use ipfs_kit_core::remote::{Remote, RemoteError, RemoteFault};
use ipfs_kit_handlers::Context;

use crate::Remotes;
use crate::catalogs::{Stopped, applied_index, mark_packs, read_catalog, remote_client};
use crate::locate::{read_index, scan_pack};

const PROBED_AT_ONCE: usize = 16;

/// Whether a failed read is the fault of one pack. That includes cold storage, but no other refusal, such as a quota.
fn is_unreadable(error: &RemoteError) -> bool {
    error.is_damage()
        || (error.fault == RemoteFault::Refused && error.reason.contains("InvalidObjectState"))
}

/// Reads the last byte of each pack. Returns those that have it, and marks the others as damaged.
pub(crate) async fn probe_packs(
    ctx: &Context,
    remote: &Remote,
    packs: Vec<PackId>,
) -> Result<BTreeSet<PackId>, Stopped> {
    let client = &remote_client(ctx, remote).await?;
    let probe = |id: PackId| async move {
        let files = read_catalog(ctx, remote, |it| Some(it.packs().get(&id)?.files.clone()))??;
        Some((id, client.get(&files.pack(id), files.bytes.saturating_sub(1)..files.bytes).await))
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
    mark_packs(ctx, remote, &lost, PackState::Damaged).await?;
    Ok(present)
}

/// Reads a pack and its index, and commits whether they are intact. Returns the damage, if any.
pub(crate) async fn verify_pack(
    service: &Remotes,
    remote: &Remote,
    id: PackId,
) -> Result<Option<RemoteError>, Stopped> {
    let current = || {
        let pack = read_catalog(&service.ctx, remote, |catalog| catalog.packs().get(&id).cloned());
        pack.flatten().filter(|pack| pack.state.is_readable())
    };
    let Some(pack) = current() else { return Ok(None) };
    let client = remote_client(&service.ctx, remote).await?;
    let index = applied_index(&service.ctx);
    let verified = async {
        let listed = read_index(&service.ctx, &*client, id, &pack.files).await?;
        let found = scan_pack(&service.ctx, &*client, id, &pack.files).await?;
        if listed.iter().map(|entry| Entry { is_root: false, ..*entry }).eq(found) {
            return Ok(());
        }
        let reason = format!("{} does not match its index", id.pack_name());
        Err(Stopped::Remote(RemoteError::new(RemoteFault::Corrupt, reason)))
    };
    let damage = match verified.await {
        Ok(()) => {
            service.of(remote).verified.write(|all| all.insert(id, index));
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
            mark_packs(&service.ctx, remote, &[id], PackState::Damaged).await?;
        }
        (None, PackState::Damaged) => {
            mark_packs(&service.ctx, remote, &[id], PackState::Stored).await?
        }
        _ => {}
    }
    Ok(damage)
}
