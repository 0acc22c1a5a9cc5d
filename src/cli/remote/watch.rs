//! Ends a command's wait when the remotes that it depends on keep failing. The cluster itself retries without a limit.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::Duration;

use ipfs_kit_client::Client;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{AddEvent, Nothing, PinInfo, RemoteCopyState, RemoteStatus, RemoteUsage};
use ipfs_kit_core::remote::marks;
use tokio::time::Instant;

use crate::error::CliError;

const POLL_EVERY: Duration = Duration::from_secs(1);
/// How long a failure must last to end the wait. Shorter ones are overcome by retries.
const FAILING_MAX: Duration = Duration::from_secs(20);

/// The remotes that a wait depends on. One that works is enough.
pub(crate) struct Watch {
    /// `None` stands for the default remote.
    names: Option<Vec<String>>,
    /// The pin that is uploaded, once it is known.
    root: Cell<Option<Cid>>,
    /// Whether the command waits for a remote yet.
    is_waiting: Cell<bool>,
}

impl Watch {
    /// For a pin that is being archived.
    pub(crate) fn archiving(pin: &PinInfo) -> Self {
        let (names, root) = (named(&pin.metadata), Cell::new(Some(pin.cid.clone())));
        Self { names, root, is_waiting: Cell::new(true) }
    }

    /// For a pin that is read back from its copies.
    pub(crate) fn restoring(pin: &PinInfo) -> Self {
        let copies = pin.remotes.iter().filter(|copy| copy.state != RemoteCopyState::Pending);
        let names = Some(copies.map(|copy| copy.remote.clone()).collect());
        Self { names, root: Cell::new(None), is_waiting: Cell::new(true) }
    }

    /// For an add, which waits for a remote only if it asks for no replicas, and only after its commit.
    pub(crate) fn adding(metadata: &BTreeMap<String, String>, replicas_max: Option<u16>) -> Self {
        let names = if replicas_max == Some(0) { named(metadata) } else { Some(Vec::new()) };
        Self { names, root: Cell::new(None), is_waiting: Cell::new(false) }
    }

    /// Takes note of an add's progress.
    pub(crate) fn follow(&self, event: &AddEvent) {
        match event {
            AddEvent::Imported { root, .. } => self.root.set(Some(root.clone())),
            // A node drops events rather than wait, so a later one counts too.
            AddEvent::Committed { .. } | AddEvent::Replicated { .. } => self.is_waiting.set(true),
            _ => {}
        }
    }

    /// Runs `work` until it is done, or until the remotes have failed for too long.
    pub(crate) async fn during<T>(
        &self,
        client: &Client,
        work: impl Future<Output = Result<T, CliError>>,
    ) -> Result<T, CliError> {
        tokio::select! {
            biased;
            done = work => done,
            error = self.lasting_failure(client) => Err(error),
        }
    }

    async fn lasting_failure(&self, client: &Client) -> CliError {
        let (mut streak, mut root) = (Streak::default(), None);
        loop {
            tokio::time::sleep(POLL_EVERY).await;
            if !self.is_waiting.get() || self.names.as_ref().is_some_and(Vec::is_empty) {
                continue;
            }
            root = self.root.take().or(root);
            // Without a leader or the admin scope nothing is known, and the wait goes on.
            let Ok(list) = client.run::<RemoteStatus>(&Nothing {}).await else { continue };
            let failure = self.failure(&list.items, root.as_ref());
            if let Some(error) = streak.lasting(failure, Instant::now()) {
                return error;
            }
        }
    }

    /// Why the first of the watched remotes fails, if all of them do.
    fn failure(&self, usages: &[RemoteUsage], root: Option<&Cid>) -> Option<CliError> {
        let is_watched = |usage: &&RemoteUsage| {
            let (remote, names) = (&usage.remote, self.names.as_ref());
            remote.kind.has_packs()
                && names.map_or(remote.policy.is_default, |names| names.contains(&remote.name))
        };
        let each = usages.iter().filter(is_watched).map(|usage| failure_of(usage, root));
        each.collect::<Option<Vec<CliError>>>()?.into_iter().next()
    }
}

fn named(metadata: &BTreeMap<String, String>) -> Option<Vec<String>> {
    let names: Vec<String> = marks::remotes(metadata).map(str::to_owned).collect();
    (!names.is_empty()).then_some(names)
}

fn failure_of(usage: &RemoteUsage, root: Option<&Cid>) -> Option<CliError> {
    let name = &usage.remote.name;
    let what = match &usage.error {
        Some(error) => format!("remote {name} keeps failing: {error}"),
        None => {
            let pin = usage.failing_pins.iter().find(|pin| Some(&pin.cid) == root)?;
            format!("copying {} to {name} keeps failing: {}", pin.cid, pin.reason)
        }
    };
    Some(CliError::new(Code::Remote, what).hint(format!(
        "the pin is kept and the cluster keeps trying; ipfs-kit remote status {name} shows what to do"
    )))
}

/// Consecutive polls that found a failure.
#[derive(Default)]
struct Streak {
    since: Option<Instant>,
}

impl Streak {
    /// The failure, once every poll for [`FAILING_MAX`] has found one.
    fn lasting(&mut self, failure: Option<CliError>, now: Instant) -> Option<CliError> {
        self.since = failure.is_some().then_some(self.since.unwrap_or(now));
        failure.filter(|_| self.since.is_some_and(|since| now - since >= FAILING_MAX))
    }
}

#[cfg(test)]
mod tests;
