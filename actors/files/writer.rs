//! The task that commits this node's edits. Edits of one namespace that arrive during a commit share the next, and
//! namespaces do not wait for each other.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::guard::Guard;
use ipfs_kit_actors::service::{Runner, Service};
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::files::Verdict;
use ipfs_kit_core::id::{Audience, Cid};
use ipfs_kit_core::ops::{self, FilesChanged, FilesCommitRequest, FilesHead, Nothing};
use ipfs_kit_handlers::authentication::authenticate;
use ipfs_kit_handlers::{Caller, Context, failure};
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::Files;
use crate::edit::{Edit, Queued, files_caller};
use crate::replicate::{Built, build_root, push_root, replicate_root};
use crate::tree::{Snapshot, snapshot};

/// How long a batch may wait for its turn, and then for its replicas.
const WAIT_MAX: Duration = Duration::from_secs(60);

/// The namespace after a commit, and the result of each edit in it.
type Committed = (FilesChanged, Vec<Result<(), Failure>>);

impl Service for Files {
    const NAME: &'static str = "files";

    async fn run(&self, runner: &Runner) {
        commit_edits(self, runner).await;
    }
}

/// Queues an edit, and waits until it is durable and visible through every member.
pub(crate) async fn edit_files(
    service: &Files,
    edit: Arc<Edit>,
    content: Option<Guard>,
    caller: Caller,
) -> Result<FilesChanged, Failure> {
    let (reply, replied) = oneshot::channel();
    let queued = Queued {
        edit,
        shape: caller.options.shape,
        credential: files_caller(&service.ctx, caller).credential,
        offer: caller.offer(),
        content,
        reply,
    };
    service.queues.push(service.ctx.owner(caller)?, queued);
    // Covers the batch before this edit's, and a writer that is not running.
    let replied = tokio::time::timeout(4 * WAIT_MAX, replied).await.ok().and_then(Result::ok);
    replied.unwrap_or_else(|| Err(uncertain("the writer did not respond")))
}

async fn commit_edits(service: &Files, runner: &Runner) {
    let mut status = runner.register("commit");
    let (mut busy, mut commits) = (BTreeSet::new(), FuturesUnordered::new());
    loop {
        for owner in service.queues.owners().into_iter().filter(|owner| busy.insert(*owner)) {
            commits.push(async move { (owner, commit_next(service, owner).await) });
        }
        tokio::select! {
            biased;
            Some((owner, is_committed)) = commits.next() => {
                busy.remove(&owner);
                status.record(is_committed);
            }
            () = service.queues.added.notified() => {}
        }
    }
}

/// Commits one batch of a namespace, and replies to its edits.
async fn commit_next(service: &Files, owner: Owner) -> bool {
    let mut batch = Vec::new();
    let committed = commit_batch(service, owner, &mut batch).await;
    for (at, queued) in batch.into_iter().enumerate() {
        let result = match &committed {
            Ok((changed, results)) => results[at].clone().map(|()| changed.clone()),
            Err(error) => Err(error.clone()),
        };
        // The caller may have stopped waiting.
        let _ = queued.reply.send(result);
    }
    committed.is_ok()
}

async fn commit_batch(
    Files { ctx, queues, .. }: &Files,
    owner: Owner,
    batch: &mut Vec<Queued>,
) -> Result<Committed, Failure> {
    queues.fill(owner, batch, |batch, _| batch.is_empty());
    let (credential, offer) = batch.first().map_or((None, None), |it| (it.credential, it.offer));
    let node = ctx.local_caller();
    let caller = authenticate(ctx, credential.map_or(node, |it| node.presenting(it)))?;
    let until = Instant::now() + WAIT_MAX;
    while Instant::now() < until {
        // Before the root is read, so that it is current for every edit of the batch.
        queues.fill(owner, batch, |_, next| next.credential == credential && next.offer == offer);
        let Some(head) = ctx.ask_for::<ops::FilesTurn>(Nothing {}, caller).await?.head else {
            continue;
        };
        batch.retain(|queued| !queued.reply.is_closed());
        match attempt_commit(ctx, head, batch, Caller { request: offer, ..caller }).await {
            Ok(Some(committed)) => return Ok(committed),
            // Its ID is used up.
            Ok(None) if offer.is_some() => break,
            Ok(None) => {}
            Err(error) => {
                end_turn(ctx, caller).await;
                return Err(error);
            }
        }
    }
    Err(failure(Code::Busy, "other members kept the mutable files busy".into())
        .hint("nothing was changed; try again"))
}

async fn end_turn(ctx: &Context, caller: Caller) {
    if let Err(reason) = ctx.ask_for::<ops::FilesRelease>(Nothing {}, caller.anew()).await {
        tracing::debug!(?reason, "the turn to commit mutable files will time out");
    }
}

/// `None` if another commit came first, so that the edits have to be applied again.
async fn attempt_commit(
    ctx: &Context,
    head: FilesHead,
    batch: &[Queued],
    caller: Caller,
) -> Result<Option<Committed>, Failure> {
    let (snapshot, built) = match apply(ctx, head.clone(), batch, caller).await {
        // An old root may have been collected.
        Err(_) if matches!(is_current(ctx, &head, caller).await, Ok(false)) => return Ok(None),
        applied => applied?,
    };
    let (root, revision) = (Cid::from(built.root.root()), snapshot.head.namespace.revision());
    if built.root.root() == snapshot.root.root() {
        let is_current = is_current(ctx, &snapshot.head, caller).await?;
        end_turn(ctx, caller).await;
        return Ok(is_current.then_some((FilesChanged { root, revision }, built.results)));
    }
    if !commit_replicated(ctx, &snapshot.head, &built, caller).await? {
        return Ok(None);
    }
    Ok(Some((FilesChanged { root, revision: revision + 1 }, built.results)))
}

async fn apply(
    ctx: &Context,
    head: FilesHead,
    batch: &[Queued],
    caller: Caller,
) -> Result<(Snapshot, Built), Failure> {
    let snapshot = snapshot(ctx, head, caller).await?;
    let mut contents = batch.iter().filter_map(|queued| queued.content.as_ref());
    if contents.any(|content| Audience::of(content.root()) != snapshot.audience()) {
        return Err(failure(
            Code::Conflict,
            "the files were made private or public meanwhile".into(),
        )
        .hint("nothing was changed; try again"));
    }
    // From here on, the new root's proof notices a disk that fails.
    let mut contents = batch.iter().filter_map(|queued| queued.content.as_ref());
    contents.try_for_each(Guard::check).map_err(|error| failure(Code::Store, error.to_string()))?;
    let edits = batch.iter().map(|queued| (Arc::clone(&queued.edit), queued.shape)).collect();
    let mut built = build_root(ctx, &snapshot, edits).await?;
    built.blocks.take_if(|_| batch.iter().any(|queued| queued.content.is_some()));
    Ok((snapshot, built))
}

/// A turn may have come from a former leader.
async fn is_current(ctx: &Context, head: &FilesHead, caller: Caller) -> Result<bool, Failure> {
    let now = ctx.ask_for::<ops::FilesHeadShow>(Nothing {}, caller.anew()).await?;
    Ok(now.namespace.revision() == head.namespace.revision())
}

/// Whether the root was committed; `false` if it never can be.
pub(crate) async fn commit_replicated(
    ctx: &Context,
    head: &FilesHead,
    built: &Built,
    caller: Caller,
) -> Result<bool, Failure> {
    let (owner, from) = (head.owner, head.namespace.revision());
    let mut random = [0; 8];
    ctx.entropy.fill(&mut random);
    let (root, commit) = (Cid::from(built.root.root()), u64::from_le_bytes(random));
    let request = FilesCommitRequest { owner, from, root, commit };
    let committed = match push_root(ctx, head, built, request.clone(), caller).await {
        Ok(false) if !is_current(ctx, head, caller).await? => return Ok(false),
        Ok(false) => {
            let replicated =
                tokio::time::timeout(WAIT_MAX, replicate_root(ctx, owner, built, caller.anew()))
                    .await;
            replicated.map_err(|_| {
                failure(Code::Unavailable, "the change did not get its replicas in time".into())
                    .hint("nothing was changed; `node.ls` shows whether the holders are up")
            })??;
            ctx.ask_for::<ops::FilesCommit>(request, caller).await.map(drop)
        }
        pushed => pushed.map(drop),
    };
    let Err(error) = committed else { return Ok(true) };
    if [Code::Quota, Code::Usage, Code::Full].into_iter().any(|code| error.code == code) {
        // The revision is compared first, so this is not the answer to a repetition.
        return Err(error);
    }
    // Only the history can tell: even a refusal may answer the repetition of a commit that took effect.
    let now = ctx.ask_for::<ops::FilesHeadShow>(Nothing {}, caller).await;
    let now = now.ok().filter(|now| now.owner == owner);
    match now.map_or(Verdict::Unknown, |now| now.namespace.verdict(from, commit)) {
        Verdict::Applied => Ok(true),
        Verdict::Superseded => Ok(false),
        Verdict::Unknown => Err(uncertain(&error.message)),
    }
}

/// The only failure after which a change may have been applied.
fn uncertain(cause: &str) -> Failure {
    failure(
        Code::Timeout,
        format!("the change was not confirmed, and may still be applied: {cause}"),
    )
    .hint("check with `files.stat` before repeating it")
}
