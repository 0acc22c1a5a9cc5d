//! Carries out the steps of [`ipfs_kit_core::remote::files`], and keeps the markers in the bucket.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::ports::remote::{LISTED_MAX, RemoteClient};
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::records::TableId;
use ipfs_kit_core::remote::files::{Progress, covers};
use ipfs_kit_core::remote::objects::{MARKERS, Marker, RemoteObject};
use ipfs_kit_core::remote::op::{FilesStep, RemoteOp};
use ipfs_kit_core::remote::{Remote, RemoteError, RemoteFault, RemoteKind};
use ipfs_kit_handlers::{Caller, Context};
use tokio::time::Instant;

use crate::Remotes;
use crate::backup::store_backup;
use crate::catalogs::{PAGE_TIME, POLL, Stopped, commit_remote, read_back, remote_client};

/// The shortest time between two copies of a namespace.
const COPY_EVERY: Duration = Duration::from_secs(20);

const STEPS_AT_ONCE: usize = 8;

/// Pages of the listing of markers; far more than there can be namespaces.
const PAGES_MAX: usize = 1000;

/// All markers in the bucket, oldest first for each namespace.
pub(crate) async fn list_markers(
    client: &dyn RemoteClient,
) -> Result<BTreeSet<Marker>, RemoteError> {
    let (mut markers, mut after) = (BTreeSet::new(), String::new());
    for _ in 0..PAGES_MAX {
        let page = client.list(MARKERS, &after).await?;
        markers.extend(page.iter().filter_map(|object| Marker::from_name(&object.name)));
        match page.get(LISTED_MAX - 1) {
            Some(last) => after.clone_from(&last.name),
            None => return Ok(markers),
        }
    }
    Err(RemoteError::new(
        RemoteFault::Refused,
        format!("{MARKERS}/ below its prefix has too many objects"),
    ))
}

/// Deletes a namespace's markers, or those that are older than `kept`.
async fn delete_markers(
    client: &dyn RemoteClient,
    namespace: &str,
    kept: Option<&Marker>,
) -> Result<(), RemoteError> {
    let is_obsolete = |it: Marker| it.namespace == namespace && kept.is_none_or(|kept| it < *kept);
    for object in client.list(MARKERS, &format!("{MARKERS}/{namespace}.")).await? {
        if Marker::from_name(&object.name).is_some_and(is_obsolete) {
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
    if let Some(marker) = kept {
        let (object, body) =
            (RemoteObject::named(marker.name()), Bytes::from(marker.root.to_string()));
        client.put(&object, body.clone()).await?;
        read_back(&*client, &object, &body).await?;
    }
    // First, so that a bucket that refuses deletions still gets newer copies.
    commit_files(&service.ctx, remote, step.clone()).await?;
    Ok(delete_markers(&*client, namespace, kept).await?)
}

/// Has the current roots copied now, and waits a few seconds for that.
pub(crate) async fn flush_files(service: &Remotes, remote: &Remote) {
    let (consensus, began) = (service.ctx.consensus(), Instant::now());
    while began.elapsed() < PAGE_TIME && !consensus.state.read(|it| it.has_current_files(remote)) {
        service.of(remote).files_begun.write(|all| all.clear());
        tokio::time::sleep(POLL).await;
    }
}
