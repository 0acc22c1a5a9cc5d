//! Reading and changing the catalogs, and what else the handlers and the driver share.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::ports::remote::{LISTED_MAX, ListedObject, RemoteClient};
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_core::command::Op;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::remote::catalog::{Catalog, CatalogStep, PackState, STEP_ITEMS_MAX};
use ipfs_kit_core::remote::catalogs::Catalogs;
use ipfs_kit_core::remote::encryption::Encryption;
use ipfs_kit_core::remote::objects::{PackId, RemoteObject};
use ipfs_kit_core::remote::op::RemoteOp;
use ipfs_kit_core::remote::ranges::RANGE_BYTES_MAX;
use ipfs_kit_core::remote::{self, Remote, RemoteError, RemoteFault};
use ipfs_kit_core::rights::Right;
use ipfs_kit_handlers::refusals::stopping;
use ipfs_kit_handlers::remote_claims::no_remote;
use ipfs_kit_handlers::{Caller, Context, failure};

/// How often the leader looks for work in a catalog.
pub(crate) const POLL: Duration = Duration::from_millis(500);

/// A page begins no pack after this time, so that it ends before its request does.
pub(crate) const PAGE_TIME: Duration = Duration::from_secs(5);

/// Pages of a listing of markers or backups; far more than there can be namespaces.
const PAGES_MAX: usize = 1000;

/// Why work on a remote has stopped.
#[derive(Debug)]
pub(crate) enum Stopped {
    /// The remote has failed, which the operator has to know.
    Remote(RemoteError),
    /// This node cannot commit, or is stopping.
    Node(Failure),
}

impl From<RemoteError> for Stopped {
    fn from(error: RemoteError) -> Self {
        Self::Remote(error)
    }
}

impl From<Failure> for Stopped {
    fn from(failure: Failure) -> Self {
        Self::Node(failure)
    }
}

impl Stopped {
    pub(crate) fn failure(self, remote: &Remote) -> Failure {
        match self {
            Self::Remote(error) => error.failure(&remote.name),
            Self::Node(failure) => failure,
        }
    }
}

/// On a master: looks at the catalogs as they are applied here.
pub(crate) fn read_catalogs<R>(ctx: &Context, look: impl FnOnce(&Catalogs) -> R) -> R {
    ctx.consensus().state.read(|state| look(state.remotes()))
}

/// The same for one remote; `None` once it is removed.
pub(crate) fn read_catalog<R>(
    ctx: &Context,
    remote: &Remote,
    look: impl FnOnce(&Catalog) -> R,
) -> Option<R> {
    read_catalogs(ctx, |catalogs| catalogs.with_prefix(&remote.prefix).ok().map(look))
}

/// [`read_catalogs`] with everything that was acknowledged.
pub(crate) async fn current_catalogs<R>(
    ctx: &Context,
    look: impl FnOnce(&Catalogs) -> R,
) -> Result<R, Failure> {
    ctx.linearizable(|state| look(state.remotes())).await
}

pub(crate) async fn remote_named(ctx: &Context, name: &str) -> Result<Remote, Failure> {
    let found = current_catalogs(ctx, |all| all.get(name).map(|it| it.remote().clone())).await?;
    found.ok_or_else(|| no_remote(name))
}

/// On any node: the remotes that it has heard of.
pub(crate) fn known_remotes(ctx: &Context) -> Vec<Remote> {
    ctx.view().read(|view| remote::rows::in_records(view.records()).collect())
}

pub(crate) async fn commit_remote(
    ctx: &Context,
    op: RemoteOp,
    caller: Caller,
) -> Result<(), Failure> {
    ctx.submit_to_see(Op::Remote(Box::new(op)), caller).await
}

pub(crate) async fn commit_step(
    ctx: &Context,
    remote: &Remote,
    step: CatalogStep,
) -> Result<(), Failure> {
    commit_remote(ctx, RemoteOp::Step(remote.prefix.clone(), step), ctx.leader_caller()).await
}

/// The masters that this node has heard of, with their names.
pub(crate) fn masters(ctx: &Context) -> Vec<(NodeId, String)> {
    ctx.view().read(|view| {
        let masters = view.members().values().filter(|it| it.spec.role == Role::Master);
        masters.map(|master| (master.id, master.spec.name.clone())).collect()
    })
}

/// On any node: the latest that it knows of a remote's encryption; `None` only if the remote is plain.
pub(crate) fn encryption_of(
    ctx: &Context,
    remote: &Remote,
) -> Result<Option<Encryption>, RemoteError> {
    if !remote.is_encrypted() {
        return Ok(None);
    }
    // A master's view may lag behind its state, and a former master's state behind its view.
    let in_state = ctx.consensus().state.read(|it| Encryption::find(it.records(), &remote.prefix));
    let in_view = ctx.view().read(|it| Encryption::find(it.records(), &remote.prefix));
    match in_state.into_iter().chain(in_view).max_by_key(|(_, revision)| *revision) {
        Some((encryption, _)) => Ok(Some(encryption)),
        None => Err(RemoteError::new(
            RemoteFault::Credentials,
            "this node has not heard of its key yet",
        )),
    }
}

/// `None` if this node has no credentials.
pub(crate) async fn open_client(
    ctx: &Context,
    remote: &Remote,
) -> Result<Option<Arc<dyn RemoteClient>>, RemoteError> {
    ctx.remote_clients.open(remote, encryption_of(ctx, remote)?.map(|it| it.key())).await
}

pub(crate) async fn remote_client(
    ctx: &Context,
    remote: &Remote,
) -> Result<Arc<dyn RemoteClient>, RemoteError> {
    open_client(ctx, remote).await?.ok_or_else(|| {
        let name = ctx.spec.read(|spec| spec.name.clone());
        RemoteError::new(
            RemoteFault::Credentials,
            format!("the node {name} has no credentials for it"),
        )
    })
}

/// Hashes and decodes away from the actors' thread.
pub(crate) async fn on_bulk_lane<R: Send + 'static>(
    ctx: &Context,
    job: impl FnOnce() -> R + Send + 'static,
) -> Result<R, Failure> {
    work(&*ctx.executor, WorkLane::Bulk, job).await.map_err(|_| stopping())
}

pub(crate) fn random_bytes(ctx: &Context) -> [u8; 8] {
    let mut random = [0; 8];
    ctx.entropy.fill(&mut random);
    random
}

/// In a cluster, only a master's clients may. The `admin` scope was checked with the operation.
pub(crate) fn check_may_manage_remotes(ctx: &Context, caller: Caller) -> Result<(), Failure> {
    ctx.check_right(Right::ManageRemotes, caller)
}

pub(crate) async fn mark_packs(
    ctx: &Context,
    remote: &Remote,
    packs: &[PackId],
    state: PackState,
) -> Result<(), Stopped> {
    for some in packs.chunks(STEP_ITEMS_MAX) {
        commit_step(ctx, remote, CatalogStep::Mark(some.to_vec(), state)).await?;
    }
    Ok(())
}

/// All objects in a directory, by name.
pub(crate) async fn list_all(
    client: &dyn RemoteClient,
    directory: &str,
) -> Result<Vec<ListedObject>, RemoteError> {
    let mut all: Vec<ListedObject> = Vec::new();
    for _ in 0..PAGES_MAX {
        let page = client.list(directory, all.last().map_or("", |it| &it.name)).await?;
        let is_last = page.len() < LISTED_MAX;
        all.extend(page);
        if is_last {
            return Ok(all);
        }
    }
    Err(RemoteError::new(
        RemoteFault::Refused,
        format!("{directory}/ below its prefix has too many objects"),
    ))
}

/// Fails unless the remote returns exactly these bytes.
pub(crate) async fn read_back(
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

pub(crate) fn bad_cursor() -> Failure {
    failure(Code::Usage, "the cursor is not valid".into())
        .hint("pass the `next` of the previous page")
}

pub(crate) fn applied_index(ctx: &Context) -> u64 {
    ctx.consensus().state.read(|state| state.index())
}
