//! Drives all follows, on the leader or a standalone node. Each follow resolves its path and takes its
//! steps concurrently, so a slow fetch delays neither a newer version nor another follow.

use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::service::{Runner, Service, backoff};
use ipfs_kit_core::following::row::{Follow, error_text};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::pin::ReplicaState;
use ipfs_kit_core::records::TableId;
use ipfs_kit_handlers::Context;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::Follows;
use crate::follows::resolve::{Target, names_revision, resolve_followed};
use crate::follows::steps::{POLL, advance_follow, applied_follow, applied_records, replication};
use crate::follows::{save_follow, stored_follow};

const RESOLVED_AT_ONCE: usize = 8;

const RETRY_FIRST: Duration = Duration::from_secs(5);

const RETRY_MAX: Duration = Duration::from_secs(600);

impl Service for Follows {
    const NAME: &'static str = "follows";

    async fn run(&self, runner: &Runner) {
        let resolutions = Semaphore::new(RESOLVED_AT_ONCE);
        let paths = || {
            applied_records(&self.ctx, |it| {
                it.after(TableId::FOLLOWS, "").map(|it| it.key.clone()).collect()
            })
        };
        let drive = async |path: String| {
            tokio::select! {
                biased;
                () = watch_claims(self, runner, &path) => {}
                () = watch_name(self, runner, &path, &resolutions) => {}
            }
            // A row that can't be read would otherwise be started again in a busy loop.
            tokio::time::sleep(POLL).await;
        };
        runner.drive_each(&self.follows_changed, paths, drive).await;
    }
}

/// The pause after some failures in a row; never longer than the follow's interval.
fn retry_pause(follow: &Follow, failures: u32) -> Duration {
    backoff(failures, RETRY_FIRST, RETRY_MAX).min(Duration::from_millis(follow.every_ms))
}

/// Takes the follow's steps as they become due, until its row is gone or this node no longer leads.
async fn watch_claims(service: &Follows, runner: &Runner, path: &str) {
    let mut status = runner.register("pin");
    let (mut known, mut failures, mut due) = (None, 0u32, Instant::now());
    while let Some(follow) = applied_follow(&service.ctx, path).filter(|_| service.ctx.is_leader())
    {
        if known.as_ref() != Some(&follow.versions) {
            (known, failures, due) = (Some(follow.versions.clone()), 0, Instant::now());
        }
        if Instant::now() >= due {
            let error = advance_follow(service, path).await.err();
            status.record(error.is_none());
            failures = if error.is_some() { failures.saturating_add(1) } else { 0 };
            if error.is_some() {
                due = Instant::now() + retry_pause(&follow, failures);
            }
            if let Err(error) = record_pin_error(service, path, error).await {
                tracing::debug!(%path, reason = %error.message, "a follow was not updated");
            }
        }
        tokio::time::sleep(POLL).await;
    }
}

/// What a follow's row should say about pinning, given the result of its steps.
fn pin_error_of(ctx: &Context, follow: &Follow, error: Option<&Failure>) -> Option<String> {
    if let Some(error) = error {
        return Some(error_text(&error.message));
    }
    let (cid, consensus) = (follow.versions.pending()?, ctx.consensus());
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

async fn record_pin_error(
    service: &Follows,
    path: &str,
    error: Option<Failure>,
) -> Result<(), Failure> {
    let applied = applied_follow(&service.ctx, path);
    if applied.is_none_or(|it| it.pin_error == pin_error_of(&service.ctx, &it, error.as_ref())) {
        return Ok(());
    }
    let _lock = service.follow_lock.lock().await;
    let Some((mut follow, revision)) = stored_follow(&service.ctx, path).await? else {
        return Ok(());
    };
    follow.pin_error = pin_error_of(&service.ctx, &follow, error.as_ref());
    if let Some(reason) = &follow.pin_error {
        tracing::warn!(%path, %reason, "the pins of a followed path were not updated; retrying");
    }
    save_follow(service, path, &follow, revision, service.ctx.leader_caller()).await
}

/// Resolves the path when that is due, when a stored record changes, and when a command has set another version.
/// It never returns.
async fn watch_name(service: &Follows, runner: &Runner, path: &str, resolutions: &Semaphore) {
    let mut status = runner.register("resolve");
    let (mut known, mut failures, mut last) = (None, 0u32, Instant::now());
    loop {
        if let Some(follow) =
            applied_follow(&service.ctx, path).filter(|it| !it.versions.is_ended())
        {
            let mut seen = (names_revision(&service.ctx), follow.versions.newest().cloned());
            let pause = match failures {
                0 => Duration::from_millis(follow.every_ms),
                _ => retry_pause(&follow, failures),
            };
            let is_due = last.elapsed() >= pause;
            if is_due || known.as_ref() != Some(&seen) {
                let permit = resolutions.acquire().await;
                let resolved = resolve_followed(&service.ctx, path, follow.resolver, is_due).await;
                drop(permit);
                let recorded = match known.is_none() && resolved.is_err() {
                    // A new leader may not be connected to the resolving member yet, so it reports only a second failure.
                    true => Ok(None),
                    false => record_resolution(service, path, &follow, resolved).await,
                };
                failures = status.record(matches!(recorded, Ok(Some(_))));
                match recorded {
                    Ok(Some(cid)) => seen.1 = Some(cid),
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
    service: &Follows,
    path: &str,
    before: &Follow,
    resolved: Result<Target, String>,
) -> Result<Option<Cid>, Failure> {
    let _lock = service.follow_lock.lock().await;
    let Some((old, revision)) = stored_follow(&service.ctx, path).await? else { return Ok(None) };
    if old.versions.newest() != before.versions.newest() {
        return Ok(None);
    }
    let mut follow = old.clone();
    let resolved = resolved.and_then(|(cid, record)| follow.take_record(record).map(|()| cid));
    follow.resolve_error = resolved.as_ref().err().map(|message| error_text(message));
    if let Ok(cid) = &resolved {
        let pending = replication(&service.ctx, &old, old.versions.pending());
        follow.versions.resolved(cid.clone(), pending);
    }
    if follow.versions != old.versions {
        follow.pin_error = None;
    }
    if follow != old {
        if let Some(reason) = &follow.resolve_error {
            tracing::warn!(%path, %reason, "a followed path was not resolved; retrying");
        }
        save_follow(service, path, &follow, revision, service.ctx.leader_caller()).await?;
    }
    Ok(resolved.ok())
}
