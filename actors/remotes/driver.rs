//! Drives the remotes on the leader. Remotes, and the activities on each, run
//! concurrently and back off separately, so a failing one delays no other.

use std::time::Duration;

use futures_util::future::{join_all, join4};
use ipfs_kit_actors::service::{Runner, Service, backoff};
use ipfs_kit_core::remote::catalog::SizeClass;
use ipfs_kit_core::remote::{Remote, upkeep};
use ipfs_kit_handlers::Context;

use crate::Remotes;
use crate::catalogs::{POLL, Stopped, read_catalog, read_catalogs};
use crate::files::copy_files;
use crate::keys::watch_keys;
use crate::locate::load_stalled_indexes;
use crate::memory::{Activity, RETRY_FIRST};
use crate::origins::make_offers;
use crate::reads::track_reads;
use crate::release::release_due;
use crate::upkeep::{follow_up, keep_up};
use crate::upload::upload_due;

const PAUSE_MAX: Duration = Duration::from_secs(30);

impl Service for Remotes {
    const NAME: &'static str = "remotes";

    async fn run(&self, runner: &Runner) {
        let names = || driven_remotes(&self.ctx).into_iter().map(|it| it.name).collect();
        let driving = runner
            .drive_each(&self.added, names, async |name| drive_remote(self, runner, &name).await);
        join4(driving, track_reads(self, runner), load_stalled_indexes(self), make_offers(self))
            .await;
    }
}

fn driven_remotes(ctx: &Context) -> Vec<Remote> {
    if !ctx.is_leader() {
        return Vec::new();
    }
    read_catalogs(ctx, |all| all.all().map(|catalog| catalog.remote().clone()).collect())
}

/// Returns when the remote is changed or removed, or this node no longer leads.
async fn drive_remote(service: &Remotes, runner: &Runner, name: &str) {
    let Some(remote) = driven_remotes(&service.ctx).into_iter().find(|it| it.name == name) else {
        return;
    };
    let is_current = async {
        while driven_remotes(&service.ctx).contains(&remote) {
            tokio::time::sleep(POLL).await;
        }
    };
    let every = Duration::from_millis(upkeep::interval_ms(&remote.policy));
    let polled = [SizeClass::Small, SizeClass::Large, SizeClass::Files]
        .into_iter()
        .flat_map(|class| [Activity::Upload(class), Activity::Release(class)])
        .chain([Activity::Followup, Activity::Files]);
    let polled = join_all(polled.map(|activity| repeat(service, runner, &remote, activity, POLL)));
    let periodic =
        [Activity::Upkeep].into_iter().chain(remote.is_encrypted().then_some(Activity::Keys));
    let periodic =
        join_all(periodic.map(|activity| repeat(service, runner, &remote, activity, every)));
    tokio::select! {
        biased;
        () = is_current => {}
        _ = polled => {}
        _ = periodic => {}
    }
    service.of(&remote).stop_driving();
}

async fn repeat(
    service: &Remotes,
    runner: &Runner,
    remote: &Remote,
    activity: Activity,
    every: Duration,
) {
    let memory = service.of(remote);
    let work = async |failures| {
        let result = match activity {
            Activity::Upload(class) => upload_due(service, remote, class, failures > 0).await,
            Activity::Release(class) => release_due(service, remote, class).await,
            Activity::Files => copy_files(service, remote).await,
            Activity::Upkeep => keep_up(service, remote).await,
            Activity::Followup => follow_up(service, remote).await,
            Activity::Keys => watch_keys(&service.ctx, remote).await,
        };
        let is_ok = result.is_ok();
        match result {
            Ok(()) => drop(memory.errors.write(|errors| errors.remove(&activity))),
            Err(Stopped::Remote(error)) => {
                if memory.errors.write(|all| all.insert(activity, error.clone())).is_none() {
                    tracing::warn!(remote = %remote.name, ?activity, %error, "a remote has failed; retrying");
                }
            }
            Err(Stopped::Node(error)) => {
                tracing::debug!(remote = %remote.name, reason = %error.message, "a remote's catalog was not updated");
            }
        }
        is_ok
    };
    let pause =
        |failures| if failures == 0 { every } else { backoff(failures, RETRY_FIRST, PAUSE_MAX) };
    runner.repeat(activity.name(), pause, work).await;
}

/// On the leader: the remotes that need an operator, each with what is wrong.
pub fn failing_remotes(service: &Remotes) -> Vec<(String, String)> {
    let problem = |remote: Remote| {
        let memory = service.of(&remote);
        let (damaged, needs_reconcile) =
            read_catalog(&service.ctx, &remote, |it| (it.damaged_packs(), it.needs_reconcile()))?;
        let problem = match (memory.error(), memory.failing_pins(1).pop()) {
            (Some(error), _) => error.reason,
            _ if damaged > 0 => format!("{damaged} packs are missing or corrupt"),
            (None, Some(pin)) => format!("{} cannot be copied: {}", pin.cid.public(), pin.reason),
            _ if needs_reconcile => {
                "the cluster was restored, so copies of mutable files, backups and deletions wait until it is reconciled"
                    .to_owned()
            }
            (None, None) => return None,
        };
        Some((remote.name, problem))
    };
    driven_remotes(&service.ctx).into_iter().filter_map(problem).collect()
}
