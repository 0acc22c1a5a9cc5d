//! Recurring work of a service: when it runs, on which member, and what `actors` shows of it.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use tokio::sync::Notify;

use crate::consensus::ConsensusHandle;
use crate::supervision::{JobStatus, Jobs};

#[cfg(test)]
mod tests;

/// Nobody announces the rows that a new leader applies from earlier terms.
const RESCAN_EVERY: Duration = Duration::from_secs(2);

/// The pause after consecutive failures: `first` after one, then doubling up to `max`.
pub fn backoff(failures: u32, first: Duration, max: Duration) -> Duration {
    first.saturating_mul(2u32.saturating_pow(failures.saturating_sub(1))).min(max)
}

pub struct Runner {
    jobs: Jobs,
    consensus: ConsensusHandle,
}

impl Runner {
    pub(super) fn new(jobs: Jobs, consensus: ConsensusHandle) -> Self {
        Self { jobs, consensus }
    }

    /// For a job whose schedule depends on its data.
    pub fn register(&self, name: &'static str) -> JobStatus {
        self.jobs.register(name)
    }

    /// Runs `work` now, and after each `pause`, until the future is dropped. Both get the number of consecutive
    /// failures, and `work` returns whether it succeeded.
    pub async fn repeat(
        &self,
        name: &'static str,
        pause: impl Fn(u32) -> Duration,
        mut work: impl AsyncFnMut(u32) -> bool,
    ) {
        let (mut status, mut failures) = (self.register(name), 0);
        loop {
            failures = status.record(work(failures).await);
            tokio::time::sleep(pause(failures)).await;
        }
    }

    /// While this node leads, keeps one `drive` running for each of `keys`. A `drive` returns by itself when its key or
    /// the leadership is gone, so that it can finish a step.
    pub async fn drive_each(
        &self,
        added: &Notify,
        keys: impl Fn() -> Vec<String>,
        drive: impl AsyncFn(String),
    ) {
        let (mut driven, mut running) = (BTreeSet::new(), FuturesUnordered::new());
        loop {
            if self.consensus.leading() {
                for key in keys().into_iter().filter(|key| driven.insert(key.clone())) {
                    running.push(drive(key.clone()).map(|()| key));
                }
            }
            tokio::select! {
                biased;
                Some(key) = running.next() => drop(driven.take(&key)),
                () = added.notified() => {}
                () = self.next_scan() => {}
            }
        }
    }

    async fn next_scan(&self) {
        if self.consensus.status.read(|status| status.leading) {
            tokio::time::sleep(RESCAN_EVERY).await
        } else {
            self.consensus.until_elected().await
        }
    }
}
