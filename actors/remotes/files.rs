//! Carries out the steps of [`ipfs_kit_core::remote::files`], and keeps the markers in the bucket.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::ports::remote::{ListedObject, RemoteClient};
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::ops::DamagedPack;
use ipfs_kit_core::records::TableId;
use ipfs_kit_core::remote::encryption::Encryption;
use ipfs_kit_core::remote::files::{Progress, covers};
use ipfs_kit_core::remote::objects::{MARKERS, Marker, RemoteObject};
use ipfs_kit_core::remote::op::{FilesStep, RemoteOp};
use ipfs_kit_core::remote::{Remote, RemoteError, RemoteKind};
use ipfs_kit_handlers::{Caller, Context};
use tokio::time::Instant;

use crate::Remotes;
use crate::backup::store_backup;
use crate::catalogs::{
    PAGE_TIME, POLL, Stopped, commit_remote, encryption_of, list_all, read_back, remote_client,
};

/// The shortest time between two copies of a namespace.
const COPY_EVERY: Duration = Duration::from_secs(20);

const STEPS_AT_ONCE: usize = 8;

/// Far more than a namespace, two numbers and a CID take.
const MARKER_BYTES_MAX: u64 = 4096;

/// A marker's object and its content. On a plain remote the name is the record, and on an encrypted one the content.
fn marker_object(encryption: Option<Encryption>, marker: &Marker) -> (RemoteObject, Bytes) {
    let (name, body) = match encryption {
        Some(encryption) => (encryption.marker_name(marker), marker.name()),
        None => (marker.name(), marker.root.to_string()),
    };
    (RemoteObject::named(name), body.into())
}

/// The content of a marker.
pub(crate) async fn read_marker(
    client: &dyn RemoteClient,
    listed: &ListedObject,
) -> Result<Bytes, RemoteError> {
    let range = 0..listed.bytes.clamp(1, MARKER_BYTES_MAX);
    client.get(&RemoteObject::named(listed.name.clone()), range).await
}

/// All markers in the bucket, oldest first for each namespace, and those that are damaged.
pub(crate) async fn list_markers(
    remote: &Remote,
    client: &dyn RemoteClient,
) -> Result<(BTreeSet<Marker>, Vec<DamagedPack>), RemoteError> {
    let read = |listed: ListedObject| async move {
        let record = match remote.is_encrypted() {
            true => read_marker(client, &listed).await,
            false => Ok(listed.name.clone().into()),
        };
        (listed.name, record)
    };
    let mut records =
        stream::iter(list_all(client, MARKERS).await?).map(read).buffered(STEPS_AT_ONCE);
    let (mut markers, mut damaged) = (BTreeSet::new(), Vec::new());
    while let Some((name, record)) = records.next().await {
        match record {
            Ok(record) => markers.extend(Marker::from_name(&String::from_utf8_lossy(&record))),
            Err(error) if error.is_damage() => {
                damaged.push(DamagedPack { name, reason: error.reason })
            }
            Err(error) => return Err(error),
        }
    }
    Ok((markers, damaged))
}

/// Deletes a namespace's markers, or those that are older than `kept`.
async fn delete_markers(
    client: &dyn RemoteClient,
    encryption: Option<Encryption>,
    namespace: &str,
    kept: Option<&Marker>,
) -> Result<(), RemoteError> {
    let from = encryption
        .map_or_else(|| format!("{MARKERS}/{namespace}."), |it| it.marker_prefix(namespace));
    let is_obsolete = |name: &str| match encryption {
        Some(it) => {
            name.starts_with(&from) && kept.is_none_or(|kept| *name < *it.marker_name(kept))
        }
        None => Marker::from_name(name)
            .is_some_and(|it| it.namespace == namespace && kept.is_none_or(|kept| it < *kept)),
    };
    for object in client.list(MARKERS, &from).await? {
        if is_obsolete(&object.name) {
            client.delete(&RemoteObject::named(object.name)).await?;
        }
    }
    Ok(())
}

/// Has a remote that was chosen as a default cover the mutable files, if it and the cluster can.
pub(crate) async fn cover_files(
    ctx: &Context,
    remote: &Remote,
    caller: Caller,
) -> Result<(), Failure> {
    let level = ctx.consensus().state.read(|state| state.level());
    if remote.kind == RemoteKind::S3 && level.has(Feature::RemoteFiles) {
        commit_remote(ctx, RemoteOp::Files(remote.prefix.clone(), FilesStep::Cover), caller)
            .await?;
    }
    Ok(())
}

pub(crate) async fn commit_files(
    ctx: &Context,
    remote: &Remote,
    step: FilesStep,
) -> Result<(), Failure> {
    commit_remote(ctx, RemoteOp::Files(remote.prefix.clone(), step), ctx.leader_caller()).await
}

/// One round.
pub(crate) async fn copy_files(service: &Remotes, remote: &Remote) -> Result<(), Stopped> {
    let consensus = service.ctx.consensus();
    let memory = service.of(remote);
    memory.files_begun.write(|all| all.retain(|_, at| at.elapsed() < COPY_EVERY));
    let (steps, has_first) = consensus.state.read(|state| {
        let revision = Some(state.records().head(TableId::FILES).revision);
        if memory.files_copied_at.read(|at| *at == revision) {
            return (Vec::new(), false);
        }
        let steps =
            state.files_steps(remote, |root| memory.retries.read(|all| all.contains_key(root)));
        if steps.is_empty() && covers(state.records(), remote) && state.has_current_files(remote) {
            memory.files_copied_at.write(|at| *at = revision);
        }
        let is_first = |it: &Marker| {
            Progress::read(state.records(), &remote.prefix, &it.namespace).stored.is_none()
        };
        let has_first = steps.iter().any(|it| matches!(it, FilesStep::Finish(it) if is_first(it)));
        (steps, has_first)
    });
    if has_first && remote.policy.backup_every_ms.is_some() {
        // A namespace returns to its owner only if a backup has both.
        store_backup(service, remote).await?;
    }
    stream::iter(steps)
        .map(|step| take_files_step(service, remote, step))
        .buffered(STEPS_AT_ONCE)
        .try_collect()
        .await
}

async fn take_files_step(
    service: &Remotes,
    remote: &Remote,
    step: FilesStep,
) -> Result<(), Stopped> {
    let (namespace, kept) = match &step {
        FilesStep::Begin(namespace) => {
            let begun = &service.of(remote).files_begun;
            if !begun.read(|all| all.contains_key(namespace)) {
                commit_files(&service.ctx, remote, step.clone()).await?;
                begun.write(|all| all.insert(namespace.clone(), Instant::now()));
            }
            return Ok(());
        }
        FilesStep::Finish(marker) => (&marker.namespace, Some(marker)),
        FilesStep::Forget(namespace) => (namespace, None),
        FilesStep::Cover | FilesStep::Adopt(_) => {
            return Ok(commit_files(&service.ctx, remote, step).await?);
        }
    };
    let client = remote_client(&service.ctx, remote).await?;
    let encryption = encryption_of(&service.ctx, remote)?;
    if let Some(marker) = kept {
        let (object, body) = marker_object(encryption, marker);
        client.put(&object, body.clone()).await?;
        read_back(&*client, &object, &body).await?;
    }
    // First, so that a bucket that refuses deletions still gets newer copies.
    commit_files(&service.ctx, remote, step.clone()).await?;
    Ok(delete_markers(&*client, encryption, namespace, kept).await?)
}

/// Has the current roots copied now, and waits a few seconds for that.
pub(crate) async fn flush_files(service: &Remotes, remote: &Remote) {
    let (consensus, began) = (service.ctx.consensus(), Instant::now());
    while began.elapsed() < PAGE_TIME && !consensus.state.read(|it| it.has_current_files(remote)) {
        service.of(remote).files_begun.write(|all| all.clear());
        tokio::time::sleep(POLL).await;
    }
}
