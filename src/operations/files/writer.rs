//! The task that commits this node's edits. Edits of one namespace that arrive during a commit share the next.

use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::guard::Guard;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_core::access::Credential;
use ipfs_kit_core::accounts::activity::Change;
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::files::{self, Verdict};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{self, FilesChanged, FilesCommitRequest, FilesHead, Nothing};
use ipfs_kit_core::records::TableId;
use ipfs_kit_supervision::ChildSpec;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::edit::{Edit, Queued};
use super::replicate::Built;
use super::tree::store_failure;
use crate::background::optional_task;
use crate::refusals::stopping;
use crate::{Caller, Operations, failure};

/// Edits in one commit.
const BATCH_MAX: usize = 256;
/// How long a batch may wait for its turn, and then for its replicas.
const WAIT_MAX: Duration = Duration::from_secs(60);

/// The namespace after a commit, and the result of each edit in it.
type Committed = (FilesChanged, Vec<Result<(), Failure>>);

/// The child that commits edits.
pub(crate) fn task(operations: Arc<Operations>) -> ChildSpec {
    optional_task("files", operations, |it| async move { it.commit_edits().await })
}

impl Operations {
    /// Who commits a caller's edits. The leader verifies and records a named token; everybody else acts as this node.
    pub(super) fn files_caller(&self, caller: Caller) -> Caller {
        match caller.credential {
            Some(Credential::Token(_)) => caller,
            Some(Credential::Anonymous) | None => self.local_caller(),
        }
    }

    /// Queues an edit, and waits until it is durable and visible through every member.
    pub(super) async fn edit_files(
        &self,
        edit: Arc<Edit>,
        content: Option<Guard>,
        caller: Caller,
    ) -> Result<FilesChanged, Failure> {
        let (reply, replied) = oneshot::channel();
        let queued = Queued {
            edit,
            credential: self.files_caller(caller).credential,
            _content: content,
            reply,
        };
        // Covers the batch before this edit's, and a writer that is not running.
        let waiting = tokio::time::timeout(4 * WAIT_MAX, async {
            self.files.edits.send(queued).await.ok()?;
            replied.await.ok()
        });
        let replied = waiting.await.ok().flatten();
        replied.unwrap_or_else(|| Err(uncertain("the writer did not respond")))
    }

    async fn commit_edits(&self) {
        let mut queue = self.files.queue.lock().await;
        // An edit that was taken from the queue, and belongs to the next batch.
        let mut next: Option<Queued> = None;
        loop {
            let first = match next.take() {
                Some(first) => Some(first),
                None => queue.recv().await,
            };
            let Some(first) = first else { return };
            let credential = first.credential;
            let mut batch = vec![first];
            let committed = self.commit_batch(credential, &mut batch, &mut next, &mut queue).await;
            for (at, queued) in batch.into_iter().enumerate() {
                let result = match &committed {
                    Ok((changed, results)) => results[at].clone().map(|()| changed.clone()),
                    Err(error) => Err(error.clone()),
                };
                // The caller may have stopped waiting.
                let _ = queued.reply.send(result);
            }
        }
    }

    async fn commit_batch(
        &self,
        credential: Option<Credential>,
        batch: &mut Vec<Queued>,
        next: &mut Option<Queued>,
        queue: &mut mpsc::Receiver<Queued>,
    ) -> Result<Committed, Failure> {
        let node = self.local_caller();
        let caller = self.authenticate(credential.map_or(node, |it| node.presenting(it)))?;
        let until = Instant::now() + WAIT_MAX;
        while Instant::now() < until {
            // Before the root is read, so that it is current for every edit of the batch.
            while batch.len() < BATCH_MAX
                && next.is_none()
                && let Ok(queued) = queue.try_recv()
            {
                if queued.credential == credential {
                    batch.push(queued);
                } else {
                    *next = Some(queued);
                }
            }
            let Some(head) = self.take_turn(caller).await? else { continue };
            batch.retain(|queued| !queued.reply.is_closed());
            let edits = batch.iter().map(|queued| Arc::clone(&queued.edit)).collect();
            match self.attempt_commit(head, edits, caller).await {
                Ok(Some(committed)) => return Ok(committed),
                Ok(None) => {}
                Err(error) => {
                    self.end_turn().await;
                    return Err(error);
                }
            }
        }
        Err(failure(Code::Busy, "other members kept the mutable files busy".into())
            .hint("nothing was changed; try again"))
    }

    async fn take_turn(&self, caller: Caller) -> Result<Option<FilesHead>, Failure> {
        if self.parts.cluster.is_none() {
            return self.ask_for::<ops::FilesHeadShow>(Nothing {}, caller).await.map(Some);
        }
        Ok(self.ask_for::<ops::FilesTurn>(Nothing {}, caller).await?.head)
    }

    async fn end_turn(&self) {
        if self.parts.cluster.is_some()
            && let Err(reason) = self.ask::<ops::FilesRelease>(Nothing {}).await
        {
            tracing::debug!(?reason, "the turn to commit mutable files will time out");
        }
    }

    /// `None` if another commit came first, so that the edits have to be applied again.
    async fn attempt_commit(
        &self,
        head: FilesHead,
        edits: Vec<Arc<Edit>>,
        caller: Caller,
    ) -> Result<Option<Committed>, Failure> {
        let snapshot = self.snapshot(head).await?;
        let built = self.build_root(&snapshot, edits).await?;
        let (root, revision) = (Cid::from(built.root.root()), snapshot.head.namespace.revision());
        if built.root.root() == snapshot.root.root() {
            self.end_turn().await;
            return Ok(Some((FilesChanged { root, revision }, built.results)));
        }
        if self.parts.cluster.is_none() {
            self.commit_standalone(&snapshot.head, root.clone()).await?;
            self.note_change(caller, Change::committed(&root));
        } else if !self.commit_replicated(&snapshot.head, &built, caller).await? {
            return Ok(None);
        }
        Ok(Some((FilesChanged { root, revision: revision + 1 }, built.results)))
    }

    async fn commit_standalone(&self, head: &FilesHead, root: Cid) -> Result<(), Failure> {
        // So that a user is not removed, and gets no further pin, between the check and the write.
        let _exclusive = match head.owner {
            Owner::User(_) => Some(self.accounts_lock.lock().await),
            _ => None,
        };
        self.check_standalone_files(head.owner, &root).await?;
        let blocks = self.parts.blocks.clone();
        let synced = work(&*self.parts.executor, WorkLane::Bulk, move || blocks.sync()).await;
        synced.map_err(|_| stopping())?.map_err(|error| store_failure(&error))?;
        let namespace = head.namespace.with(root, self.parts.clock.wall_ms(), 0);
        self.write_own_records(TableId::FILES, vec![namespace.write(files::key(head.owner))]).await
    }

    /// Whether the root was committed; `false` if it never can be.
    pub(super) async fn commit_replicated(
        &self,
        head: &FilesHead,
        built: &Built,
        caller: Caller,
    ) -> Result<bool, Failure> {
        let (owner, from) = (head.owner, head.namespace.revision());
        let replicated =
            tokio::time::timeout(WAIT_MAX, self.replicate_root(owner, built, caller)).await;
        replicated.map_err(|_| {
            failure(Code::Unavailable, "the change did not get its replicas in time".into())
                .hint("nothing was changed; `node.ls` shows whether the holders are up")
        })??;
        let mut random = [0; 8];
        self.parts.entropy.fill(&mut random);
        let (root, commit) = (Cid::from(built.root.root()), u64::from_le_bytes(random));
        let request = FilesCommitRequest { owner, from, root, commit };
        let Err(error) = self.ask_for::<ops::FilesCommit>(request, caller).await else {
            return Ok(true);
        };
        if error.code == Code::Quota {
            // The revision is compared first, so this is not the answer to a repetition.
            return Err(error);
        }
        // Only the history can tell: even a refusal may answer the repetition of a commit that took effect.
        let now = self.ask_for::<ops::FilesHeadShow>(Nothing {}, caller).await;
        let now = now.ok().filter(|now| now.owner == owner);
        match now.map_or(Verdict::Unknown, |now| now.namespace.verdict(from, commit)) {
            Verdict::Applied => Ok(true),
            Verdict::Superseded => Ok(false),
            Verdict::Unknown => Err(uncertain(&error.message)),
        }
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
