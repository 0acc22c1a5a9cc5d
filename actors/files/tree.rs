//! Running the pure tree code off the actors' thread, and fetching the blocks that it lacks.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_actors::content::guard::Guard;
use ipfs_kit_actors::content::ipfs::read::{Access, Blocks, Error};
use ipfs_kit_actors::content::ipfs::{FindError, verified};
use ipfs_kit_actors::content::members::DagPath;
use ipfs_kit_actors::content::tiers::Purpose;
use ipfs_kit_actors::ports::{Executor, WorkLane, work};
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_content::cid::{Block, Cid};
use ipfs_kit_content::import::{BlockSink, SinkError};
use ipfs_kit_content::mfs::{BadPath, MfsError, MfsPath, Tree};
use ipfs_kit_content::private::{self, Audience};
use ipfs_kit_content::profile::DagShape;
use ipfs_kit_content::read::{BlockSource, SourceError};
use ipfs_kit_core::cache::figures::Tier;
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::error_code::{Code, Reason};
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::ops::{self, FilesHead, Nothing, PushedBlocks};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_handlers::content::read_failure;
use ipfs_kit_handlers::private::{grant, is_default, writable};
use ipfs_kit_handlers::refusals::put_failure;
use ipfs_kit_handlers::refusals::stopping;
use ipfs_kit_handlers::{Caller, Context, failure};
use ipfs_kit_store::blocks::{BlockStore, GetError, PutError};

use crate::edit::PARAMS;

/// The blocks that were written, until they are too many to push.
type Written = Shared<Option<PushedBlocks>>;

/// This node's store, and the blocks that were fetched for one step.
pub(crate) struct Local {
    store: BlockStore,
    access: Access,
    fetched: BTreeMap<Cid, Bytes>,
    written: Written,
}

impl Local {
    /// See [`BlockStore::for_removal`].
    pub(crate) fn for_removal(&self) -> Self {
        Self {
            store: self.store.for_removal(),
            access: self.access.clone(),
            fetched: self.fetched.clone(),
            written: self.written.clone(),
        }
    }
}

impl BlockSource for Local {
    fn get(&self, cid: &Cid) -> Result<Option<Bytes>, SourceError> {
        if let Some(block) = self.fetched.get(cid) {
            return Ok(Some(block.clone()));
        }
        match self.store.get(self.access.key(cid)) {
            // Another member may have an intact copy.
            Err(GetError::Corrupt { .. }) => Ok(None),
            read => read.map_err(SourceError::new),
        }
    }
}

impl BlockSink for Local {
    fn put(&self, block: Block) -> Result<(), SinkError> {
        self.put_many(vec![block])
    }

    fn put_many(&self, blocks: Vec<Block>) -> Result<(), SinkError> {
        self.written.write(|written| {
            written.take_if(|written| {
                written.0.extend(
                    blocks.iter().map(|it| (self.access.key(&it.cid).into(), it.data.clone())),
                );
                !written.is_small()
            })
        });
        let blocks = verified(self.access.audience(), blocks);
        self.store.put_verified(&blocks).map(drop).map_err(SinkError::new)
    }
}

/// Where the blocks of a tree come from and go to. New blocks are safe from garbage collection while it lives.
pub(crate) struct Workspace {
    pub(crate) store: BlockStore,
    pub(crate) written: Written,
    remote: Blocks,
    /// Its blocks are fetched in one request.
    path: Option<DagPath>,
    executor: Arc<dyn Executor>,
}

impl Workspace {
    /// The CID under which it stores a block.
    pub(crate) fn key(&self, cid: &Cid) -> Cid {
        self.remote.access.key(cid)
    }

    /// Repeats `step` until it has all its blocks. The state is returned even if the step fails; the outer error means
    /// that the node is stopping.
    pub(crate) async fn run<S, R, F>(
        &self,
        state: S,
        step: F,
    ) -> Result<(S, Result<R, Failure>), Failure>
    where
        S: Send + 'static,
        R: Send + 'static,
        F: Fn(&mut S, &Local) -> Result<R, MfsError> + Send + 'static,
    {
        let mut moved = (
            state,
            step,
            Local {
                store: self.store.clone(),
                access: self.remote.access.clone(),
                fetched: BTreeMap::new(),
                written: self.written.clone(),
            },
        );
        loop {
            let (mut state, step, local) = moved;
            let job = move || {
                let result = step(&mut state, &local);
                (state, step, local, result)
            };
            let done = work(&*self.executor, WorkLane::Bulk, job).await;
            let (state, step, mut local, result) = done.map_err(|_| stopping())?;
            let cid = match result {
                Err(MfsError::Missing { cid }) if !local.fetched.contains_key(&cid) => cid,
                result => return Ok((state, result.map_err(tree_failure))),
            };
            match self.remote.find_on(vec![cid], self.path.clone(), None).await {
                Ok(found) => local.fetched.extend(found),
                Err(error) => return Ok((state, Err(read_failure(&error)))),
            }
            if !local.fetched.contains_key(&cid) {
                return Ok((state, Err(missing(cid))));
            }
            moved = (state, step, local);
        }
    }
}

/// A namespace at one revision.
pub(crate) struct Snapshot {
    pub(crate) head: FilesHead,
    pub(crate) root: Guard,
    pub(crate) workspace: Workspace,
}

impl Snapshot {
    /// Whose the files are, if they are private.
    pub(crate) fn audience(&self) -> Option<Audience> {
        Audience::of(self.root.root())
    }

    /// For a reader of this path alone.
    pub(crate) fn along(mut self, path: &MfsPath) -> Self {
        let names = path.names().iter().map(|name| name.clone().into_bytes());
        self.workspace.path = Some((self.root.root().into(), names.collect()));
        self
    }

    pub(crate) fn tree(&self, shape: DagShape) -> Result<Tree, Failure> {
        shape
            .apply(PARAMS)
            .map_err(MfsError::from)
            .and_then(|params| Tree::open(private::public(self.root.root()), params))
            .map_err(tree_failure)
    }
}

pub(crate) fn workspace(
    ctx: &Context,
    sources: Vec<NodeId>,
    farthest: Tier,
    access: Access,
) -> Workspace {
    let (ipfs, tiers) = (ctx.ipfs.clone(), ctx.tiers.clone());
    let purpose = Purpose::Read(Shared::default());
    let remote = Blocks { ipfs, sources: Shared::new(sources), tiers, purpose, farthest, access };
    let (store, executor) = (ctx.blocks.for_upload(), ctx.executor.clone());
    Workspace {
        store,
        written: Shared::new(Some(PushedBlocks::default())),
        remote,
        path: None,
        executor,
    }
}

/// The caller's namespace, with every acknowledged change.
pub(crate) async fn latest_files(ctx: &Context, caller: Caller) -> Result<Snapshot, Failure> {
    let head = ctx.ask_for::<ops::FilesHeadShow>(Nothing {}, caller).await?;
    let mut snapshot = snapshot(ctx, head, caller).await?;
    snapshot.workspace.remote.farthest = caller.farthest();
    Ok(snapshot)
}

/// Whether this node has created the cluster, and has yet to hand over the private root that it had for an owner.
pub(crate) fn awaits_private_root(ctx: &Context, owner: Owner) -> bool {
    let is_private = |state: &ClusterState| {
        state.namespace(owner).is_ok_and(|it| it.root().is_some_and(|root| root.is_private()))
    };
    owner == Owner::Cluster
        && ctx.cluster.node == NodeId::FIRST
        && ctx.former_state(is_private) == Some(true)
}

/// The audience of a namespace. One that was never written to has its owner's default.
pub(crate) fn audience_of(
    ctx: &Context,
    head: &FilesHead,
    caller: Caller,
) -> Result<Option<Audience>, Failure> {
    if head.namespace.root().is_none() && awaits_private_root(ctx, head.owner) {
        return Err(failure(
            Code::Busy,
            "this node's private files are moving into its new cluster".into(),
        )
        .hint("try again in a moment"));
    }
    let is_private =
        head.namespace.root().map_or_else(|| is_default(ctx, caller), |it| it.is_private());
    is_private.then(|| writable(ctx, caller)).transpose()
}

/// Only a holder keeps what it has below the root. Otherwise a node that is always writing would never free its old
/// writes. New blocks are kept by their workspace.
pub(crate) fn guard_root(ctx: &Context, head: &FilesHead, root: Cid) -> Guard {
    match ctx.standalone.is_some() || head.holders.contains(&ctx.cluster.node) {
        true => ctx.guards.guard(root),
        false => ctx.guards.guard_block(root),
    }
}

pub(crate) async fn snapshot(
    ctx: &Context,
    head: FilesHead,
    caller: Caller,
) -> Result<Snapshot, Failure> {
    let audience = audience_of(ctx, &head, caller)?;
    grant(ctx, audience, caller);
    let workspace = workspace(ctx, head.holders.clone(), Tier::Remote, Access::within(audience));
    let committed = head.namespace.root().map(|root| root.to_cid());
    let root = match committed {
        Some(root) => guard_root(ctx, &head, root),
        None => {
            // Before the first write, no member stores the empty directory. A full one must still list it.
            let empty = Tree::empty(PARAMS).map_err(tree_failure)?;
            let (_, root) =
                workspace.run(empty, |tree, local| tree.flush(&local.for_removal())).await?;
            ctx.guards.guard(workspace.key(&root?))
        }
    };
    Ok(Snapshot { head, root, workspace })
}

pub(crate) fn parse_path(path: &str) -> Result<MfsPath, Failure> {
    path.parse().map_err(bad_path)
}

pub(crate) fn bad_path(error: BadPath) -> Failure {
    failure(Code::Usage, error.to_string()).hint("use an absolute path, such as /docs/a.txt")
}

fn missing(cid: Cid) -> Failure {
    read_failure(&Error::Find(FindError::not_here(cid)))
}

/// Like `put_failure`, whose hint for a full store is about pins.
pub(crate) fn store_failure(error: &PutError) -> Failure {
    let failure = put_failure(error);
    if failure.code != Code::Full {
        return failure;
    }
    failure.hint(
        "the files were not changed; run `store.gc`, free disk space, or change storage.max or \
         storage.reserve",
    )
}

fn tree_failure(error: MfsError) -> Failure {
    let message = with_causes(&error);
    match error {
        MfsError::Missing { cid } => missing(cid),
        MfsError::Read(error) => read_failure(&Error::Content(*error)),
        MfsError::Sink(error) => match error.source.downcast_ref::<PutError>() {
            Some(error) => store_failure(error),
            None => failure(Code::Store, message),
        },
        MfsError::NotFound { .. } | MfsError::NotADirectory { .. } => {
            failure(Code::NotFound, message)
                .reason(Reason::NoSuchPath)
                .hint("`files.ls` lists the entries")
        }
        MfsError::Exists { .. } => {
            failure(Code::Destination, message).hint("remove it first, or use another path")
        }
        MfsError::IsADirectory { .. } | MfsError::IsASymlink { .. } => {
            failure(Code::NotAFile, message).hint("`files.stat` shows its type")
        }
        MfsError::NotUnixfs { .. } => failure(Code::NotUnixfs, message),
        MfsError::Conflict { .. } => {
            failure(Code::Conflict, message).hint("nothing was written; repeat the write")
        }
        MfsError::NodeTooLarge { .. } | MfsError::GapTooLarge { .. } => {
            failure(Code::TooLarge, message)
        }
        _ => failure(Code::Usage, message),
    }
}
