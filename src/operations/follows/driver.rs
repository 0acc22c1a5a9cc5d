//! The task that drives all follows, on the leader or a standalone node. Each follow resolves its path and takes its
//! steps concurrently, so a slow fetch delays neither a newer version nor another follow.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::following::row::{Follow, error_text};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::pin::ReplicaState;
use ipfs_kit_core::records::TableId;
use ipfs_kit_supervision::ChildSpec;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::resolve::Target;
use super::steps::POLL;
use crate::Operations;
use crate::background::optional_task;

/// How often a member that drives no follow checks whether it has become the leader of some.
const IDLE_POLL: Duration = Duration::from_secs(5);
const RESOLVED_AT_ONCE: usize = 8;
const RETRY_FIRST: Duration = Duration::from_secs(5);
const RETRY_MAX: Duration = Duration::from_secs(600);

/// The child that keeps pins in step with their names.
pub(crate) fn following(operations: Arc<Operations>) -> ChildSpec {
    optional_task("follows", operations, |it| async move { it.follow_forever().await })
}

/// The pause after some failures in a row; never longer than the follow's interval.
fn retry_pause(follow: &Follow, failures: u32) -> Duration {
    let doubled = RETRY_FIRST.saturating_mul(2u32.saturating_pow(failures));
    doubled.min(RETRY_MAX).min(Duration::from_millis(follow.every_ms))
}

impl Operations {
    fn drives_follows(&self) -> bool {
        self.parts.consensus().is_none_or(|consensus| consensus.leading())
    }

    fn driven_paths(&self) -> Vec<String> {
        if !self.drives_follows() {
            return Vec::new();
        }
        self.applied_records(|it| it.after(TableId::FOLLOWS, "").map(|it| it.key.clone()).collect())
    }

    async fn follow_forever(&self) {
        let resolutions = Semaphore::new(RESOLVED_AT_ONCE);
        let (mut paths, mut running) = (BTreeSet::<String>::new(), FuturesUnordered::new());
        loop {
            for path in self.driven_paths() {
                if paths.insert(path.clone()) {
                    running.push(self.drive_follow(path, &resolutions));
                }
            }
            tokio::select! {
                biased;
                Some(path) = running.next() => {
                    paths.retain(|it| *it != path);
                }
                () = self.follows_changed.notified() => {}
                () = tokio::time::sleep(IDLE_POLL), if self.parts.cluster.is_some() => {}
            }
        }
    }

    /// Returns the path when its row is gone or this node no longer leads.
    async fn drive_follow(&self, path: String, resolutions: &Semaphore) -> String {
        tokio::select! {
            biased;
            () = self.watch_claims(&path) => {}
            () = self.watch_name(&path, resolutions) => {}
        }
        // A row that can't be read would otherwise be started again in a busy loop.
        tokio::time::sleep(POLL).await;
        path
    }

    /// Takes the follow's steps as they become due.
    async fn watch_claims(&self, path: &str) {
        let (mut known, mut failures, mut due) = (None, 0u32, Instant::now());
        while let Some(follow) = self.applied_follow(path).filter(|_| self.drives_follows()) {
            if known.as_ref() != Some(&follow.versions) {
                (known, failures, due) = (Some(follow.versions.clone()), 0, Instant::now());
            }
            if Instant::now() >= due {
                let error = self.advance_follow(path).await.err();
                if error.is_some() {
                    due = Instant::now() + retry_pause(&follow, failures);
                }
                failures = if error.is_some() { failures.saturating_add(1) } else { 0 };
                if let Err(error) = self.record_pin_error(path, error).await {
                    tracing::debug!(%path, reason = %error.message, "a follow was not updated");
                }
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// What a follow's row should say about pinning, given the result of its steps.
    fn pin_error_of(&self, follow: &Follow, error: Option<&Failure>) -> Option<String> {
        if let Some(error) = error {
            return Some(error_text(&error.message));
        }
        let (cid, consensus) = (follow.versions.pending()?, self.parts.consensus()?);
        // The first failure stays while holders retry, because each change would be a Raft entry.
        follow.pin_error.clone().or_else(|| {
            consensus.state.read(|state| {
                let pin = state.pins().get(cid)?.read();
                for (node, replica) in pin.replicas.iter() {
                    if let ReplicaState::Failed { reason, .. } = &replica.state {
                        return Some(error_text(&format!("{node} can't pin {cid}: {reason}")));
                    }
                }
                None
            })
        })
    }

    async fn record_pin_error(&self, path: &str, error: Option<Failure>) -> Result<(), Failure> {
        let applied = self.applied_follow(path);
        if applied.is_none_or(|it| it.pin_error == self.pin_error_of(&it, error.as_ref())) {
            return Ok(());
        }
        let _lock = self.follow_lock.lock().await;
        let Some((mut follow, revision)) = self.stored_follow(path).await? else { return Ok(()) };
        follow.pin_error = self.pin_error_of(&follow, error.as_ref());
        if let Some(reason) = &follow.pin_error {
            tracing::warn!(%path, %reason, "the pins of a followed path were not updated; retrying");
        }
        self.save_follow(path, &follow, revision, self.follow_caller()).await
    }

    /// Resolves the path when that is due, when a stored record changes, and when a command has set another version.
    /// It never returns.
    async fn watch_name(&self, path: &str, resolutions: &Semaphore) {
        let (mut known, mut failures, mut last) = (None, 0u32, Instant::now());
        loop {
            if let Some(follow) = self.applied_follow(path).filter(|it| !it.versions.is_ended()) {
                let mut seen = (self.names_revision(), follow.versions.newest().cloned());
                let pause = match failures.checked_sub(1) {
                    Some(failures) => retry_pause(&follow, failures),
                    None => Duration::from_millis(follow.every_ms),
                };
                let is_due = last.elapsed() >= pause;
                if is_due || known.as_ref() != Some(&seen) {
                    let permit = resolutions.acquire().await;
                    let resolved = self.resolve_followed(path, follow.resolver, is_due).await;
                    drop(permit);
                    let recorded = self.record_resolution(path, &follow, resolved).await;
                    failures = failures.saturating_add(1);
                    match recorded {
                        Ok(Some(cid)) => (seen.1, failures) = (Some(cid), 0),
                        Ok(None) => {}
                        Err(error) => {
                            tracing::debug!(%path, reason = %error.message, "a follow was not updated");
                        }
                    }
                    (known, last) = (Some(seen), Instant::now());
                }
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Returns the root; `None` if there is none, or a command has changed the follow since `before`.
    async fn record_resolution(
        &self,
        path: &str,
        before: &Follow,
        resolved: Result<Target, String>,
    ) -> Result<Option<Cid>, Failure> {
        let _lock = self.follow_lock.lock().await;
        let Some((old, revision)) = self.stored_follow(path).await? else { return Ok(None) };
        if old.versions.newest() != before.versions.newest() {
            return Ok(None);
        }
        let mut follow = old.clone();
        let resolved = resolved.and_then(|(cid, record)| follow.take_record(record).map(|()| cid));
        follow.resolve_error = resolved.as_ref().err().map(|message| error_text(message));
        if let Ok(cid) = &resolved {
            let pending = self.replication(&old, old.versions.pending()).await?;
            follow.versions.resolved(cid.clone(), pending);
        }
        if follow.versions != old.versions {
            follow.pin_error = None;
        }
        if follow != old {
            if let Some(reason) = &follow.resolve_error {
                tracing::warn!(%path, %reason, "a followed path was not resolved; retrying");
            }
            self.save_follow(path, &follow, revision, self.follow_caller()).await?;
        }
        Ok(resolved.ok())
    }
}
