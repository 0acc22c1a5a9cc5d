//! The task that drives the remotes on the leader or a standalone node. Remotes, and the activities on each, run
//! concurrently and back off separately, so a failing one delays no other.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use ipfs_kit_core::remote::catalog::SizeClass;
use ipfs_kit_core::remote::{Remote, upkeep};
use ipfs_kit_supervision::ChildSpec;

use super::Stopped;
use super::memory::{Activity, backoff};
use crate::Operations;
use crate::background::optional_task;

/// How often a member checks whether it has become the leader.
pub(super) const IDLE_POLL: Duration = Duration::from_secs(2);
/// How often the leader looks for work in a catalog.
pub(super) const POLL: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// The child that drives the remotes, and reports which pins were read.
pub(crate) fn task(operations: Arc<Operations>) -> ChildSpec {
    optional_task("remotes", operations, |it| async move {
        tokio::select! {
            biased;
            () = it.drive_remotes() => {}
            () = it.report_reads_forever() => {}
            () = it.load_stalled_forever() => {}
        }
    })
}

impl Operations {
    fn driven_remotes(&self) -> Vec<Remote> {
        if self.parts.consensus().is_some_and(|consensus| !consensus.leading()) {
            return Vec::new();
        }
        self.read_catalogs(|all| all.all().map(|catalog| catalog.remote().clone()).collect())
    }

    async fn drive_remotes(&self) {
        let (mut names, mut running) = (BTreeSet::<String>::new(), FuturesUnordered::new());
        loop {
            for remote in self.driven_remotes() {
                if names.insert(remote.name.clone()) {
                    running.push(self.drive_remote(remote));
                }
            }
            tokio::select! {
                biased;
                Some(name) = running.next() => {
                    names.retain(|it| *it != name);
                }
                () = self.remotes.added.notified() => {}
                () = tokio::time::sleep(IDLE_POLL), if self.parts.cluster.is_some() => {}
            }
        }
    }

    /// Returns the name when the remote is changed or removed, or this node no longer leads.
    async fn drive_remote(&self, remote: Remote) -> String {
        let is_current = async {
            while self.driven_remotes().contains(&remote) {
                self.note_own_pins().await;
                tokio::time::sleep(POLL).await;
            }
        };
        let every = Duration::from_millis(upkeep::interval_ms(&remote.policy));
        let polled = [SizeClass::Small, SizeClass::Large, SizeClass::Files]
            .into_iter()
            .flat_map(|class| [Activity::Upload(class), Activity::Release(class)])
            .chain([Activity::Followup, Activity::Files]);
        let polled = join_all(polled.map(|activity| self.repeat(&remote, activity, POLL)));
        tokio::select! {
            biased;
            () = is_current => {}
            _ = polled => {}
            () = Box::pin(self.repeat(&remote, Activity::Upkeep, every)) => {}
        }
        self.remotes.of(&remote).stop_driving();
        remote.name
    }

    async fn repeat(&self, remote: &Remote, activity: Activity, every: Duration) {
        let (memory, mut failures) = (self.remotes.of(remote), 0u32);
        loop {
            let result = match activity {
                Activity::Upload(class) => self.upload_due(remote, class, failures > 0).await,
                Activity::Release(class) => self.release_due(remote, class).await,
                Activity::Files => self.copy_files(remote).await,
                Activity::Upkeep => self.keep_up(remote).await,
                Activity::Followup => self.follow_up(remote).await,
            };
            failures = if result.is_ok() { 0 } else { failures.saturating_add(1) };
            match result {
                Ok(()) => drop(memory.errors.write(|errors| errors.remove(&activity))),
                Err(Stopped::Remote(error)) => {
                    if memory.errors.write(|all| all.insert(activity, error.clone())).is_none() {
                        tracing::warn!(remote = %remote.name, ?activity, %error, "a remote has failed; retrying");
                    }
                }
                Err(Stopped::Node(error)) if self.parts.cluster.is_none() => {
                    tracing::warn!(remote = %remote.name, reason = %error.message, "a remote's catalog was not updated");
                }
                Err(Stopped::Node(error)) => {
                    tracing::debug!(remote = %remote.name, reason = %error.message, "a remote's catalog was not updated");
                }
            }
            tokio::time::sleep(if failures == 0 { every } else { backoff(failures, PAUSE_MAX) })
                .await;
        }
    }

    /// On the leader: the remotes that need an operator, each with what is wrong.
    pub(crate) fn failing_remotes(&self) -> Vec<(String, String)> {
        let problem = |remote: Remote| {
            let memory = self.remotes.of(&remote);
            let (damaged, needs_reconcile) =
                self.read_catalog(&remote, |it| (it.damaged_packs(), it.needs_reconcile()))?;
            let problem = match (memory.error(), memory.failing_pins(1).pop()) {
                (Some(error), _) => error.reason,
                _ if damaged > 0 => format!("{damaged} packs are missing or corrupt"),
                (None, Some(pin)) => format!("{} cannot be copied: {}", pin.cid, pin.reason),
                _ if needs_reconcile => {
                    "the cluster was restored, so backups and deletions wait until it is reconciled"
                        .to_owned()
                }
                (None, None) => return None,
            };
            Some((remote.name, problem))
        };
        self.driven_remotes().into_iter().filter_map(problem).collect()
    }
}
