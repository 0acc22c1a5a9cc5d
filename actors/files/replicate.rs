//! Building a new root, and waiting for its replicas.

use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::guard::Whole;
use ipfs_kit_content::mfs::Tree;
use ipfs_kit_content::profile::DagShape;
use ipfs_kit_core::claim::{Owner, Source};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::files::{STAGED_MS, staged_claim};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{
    self, FilesCommitRequest, FilesHead, FilesPushRequest, FilesStageRequest, PushedBlocks,
};
use ipfs_kit_handlers::pushes::may_push;
use ipfs_kit_handlers::replica_wait::{Awaited, wait_for_true_copies};
use ipfs_kit_handlers::{Caller, Context, failure};
use tokio::sync::mpsc;

use crate::edit::{Edit, files_caller};
use crate::tree::{Snapshot, guard_root, latest_files};

/// How often the claim on a staged root is renewed.
const RENEW_EVERY: Duration = Duration::from_millis(STAGED_MS / 3);

/// A root whose new blocks are in this node's store.
pub(crate) struct Built {
    /// Only a standalone node relies on the proof, and it has all that the new blocks link to.
    pub(crate) root: Whole,
    dag_size_bytes: u64,
    /// The new blocks, if they are few.
    pub(crate) blocks: Option<PushedBlocks>,
    /// The result of each edit, in order.
    pub(crate) results: Vec<Result<(), Failure>>,
}

impl Built {
    /// A root that no edit has made.
    pub(crate) fn of(root: Whole, dag_size_bytes: u64) -> Self {
        Self { root, dag_size_bytes, blocks: None, results: Vec::new() }
    }
}

/// Applies edits in order. One that fails leaves the tree as it was.
pub(crate) async fn build_root(
    ctx: &Context,
    snapshot: &Snapshot,
    edits: Vec<(Arc<Edit>, DagShape)>,
) -> Result<Built, Failure> {
    let workspace = &snapshot.workspace;
    let (mut tree, mut results) = (snapshot.tree(DagShape::default())?, Vec::new());
    let mut has_removed = false;
    for (edit, shape) in edits {
        let is_removal = matches!(*edit, Edit::Remove(..));
        let (edited, result) =
            workspace.run(tree, move |tree, local| edit.apply(tree, shape, local)).await?;
        tree = edited;
        has_removed |= is_removal && result.is_ok();
        results.push(result);
    }
    let flushed = workspace.run(tree, move |tree, local| {
        let root = if has_removed { tree.flush(&local.for_removal()) } else { tree.flush(local) };
        Tree::stat_cid(root?, local)
    });
    let stat = flushed.await?.1?;
    let root = guard_root(ctx, &snapshot.head, workspace.key(&stat.cid))
        .written_through(&workspace.store)
        .whole();
    let blocks = workspace.written.write(Option::take);
    Ok(Built { root, blocks, dag_size_bytes: stat.dag_size_bytes, results })
}

/// Replicates and commits a small change in one request. `false` if nothing was done.
pub(crate) async fn push_root(
    ctx: &Context,
    head: &FilesHead,
    built: &Built,
    commit: FilesCommitRequest,
    caller: Caller,
) -> Result<bool, Failure> {
    let may_push = may_push(ctx, caller)
        && head.namespace.retained().all(|root| *root != commit.root)
        && !ctx.known_accounts(|accounts| accounts.measures_files(head.owner));
    let Some(blocks) = built.blocks.clone().filter(|_| may_push) else { return Ok(false) };
    let request = FilesPushRequest { commit, dag_size_bytes: built.dag_size_bytes, blocks };
    Ok(ctx.ask_for::<ops::FilesPush>(request, caller).await?.is_committed)
}

/// Stages a root, and waits for as long as its holders keep fetching.
pub(crate) async fn replicate_root(
    ctx: &Context,
    owner: Owner,
    built: &Built,
    caller: Caller,
) -> Result<(), Failure> {
    let cluster = &ctx.cluster;
    let root = Cid::from(built.root.root());
    let news = cluster.pin_news.wait_for(&root);
    let claim =
        Awaited { owner: Owner::Files, source: Source::Native, name: staged_claim(owner), news };
    let request = FilesStageRequest { owner, root, dag_size_bytes: built.dag_size_bytes };
    let (events, _nobody_listens) = mpsc::channel(1);
    loop {
        let pin = ctx.ask_for::<ops::FilesStage>(request.clone(), caller).await?;
        claim.news.knows(pin.revision);
        let waiting = wait_for_true_copies(ctx, pin, &claim, &events);
        if let Ok(waited) = tokio::time::timeout(RENEW_EVERY, waiting).await {
            return waited.map(drop).map_err(|error| not_replicated(&request.root, error));
        }
    }
}

/// Replicates an edit with much new content before it is queued, so that other writers do not wait for the transfer.
pub(crate) async fn replicate_ahead(
    ctx: &Context,
    edit: Arc<Edit>,
    caller: Caller,
) -> Result<(), Failure> {
    if ctx.view().read(|view| view.members().len()) == 1 {
        return Ok(());
    }
    let snapshot = latest_files(ctx, caller).await?;
    let mut built = build_root(ctx, &snapshot, vec![(edit, caller.options.shape)]).await?;
    built.results.pop().unwrap_or(Ok(()))?;
    replicate_root(ctx, snapshot.head.owner, &built, files_caller(ctx, caller)).await
}

/// Pins report these failures as their own, which would be misleading here.
fn not_replicated(root: &Cid, error: Failure) -> Failure {
    if error.code != Code::Replication && error.code != Code::NotFound {
        return error;
    }
    failure(Code::Unavailable, format!("the new root {root} could not be replicated"))
        .hint(format!("nothing was changed; `pin.status {root}` shows the holders' reasons"))
}
