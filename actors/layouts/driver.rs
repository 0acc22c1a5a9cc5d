//! On the leader: has layouts built, and releases what they replace. It depends only on the state, so a new leader goes on.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::{join4, join5};
use ipfs_kit_actors::service::{Runner, Service, backoff};
use ipfs_kit_core::accounts::Accounts;
use ipfs_kit_core::claim::{Claim, Owner};
use ipfs_kit_core::files;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::layout::builders::Attempts;
use ipfs_kit_core::layout::{self, Layout, LayoutId, LayoutOp, Phase, Scheme};
use ipfs_kit_core::ops::{LayoutBase, LayoutReuse};
use ipfs_kit_core::pin::Pin;
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_handlers::Context;
use tokio::sync::{Notify, Semaphore};
use tokio::time::Instant;

use crate::Layouts;
use crate::builder::run_builds;
use crate::check::check_release;
use crate::delegate::{Method, NEEDED_PERCENT, commit, have_built};
use crate::inputs::locate_inputs;
use crate::locate::read_lists;
use crate::memory::Retry;
use crate::policy::{convert_settled_pins, spread_large_pins};
use crate::upkeep::run_upkeep;

/// Builds and checks that run concurrently in the cluster. As many commits of mutable files run besides.
const RUNNING_MAX: usize = 8;
/// Those that one scan queues.
const QUEUED_MAX: usize = 256;
/// Failed attempts after which a layout shows the reason.
const ATTEMPTS_NOTABLE: u32 = 3;
const RETRY_FIRST: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_secs(60);
/// A staged root that nobody waits for expires soon.
const COMMIT_RETRY_MAX: Duration = Duration::from_secs(4);
/// What a removal may store whatever its stated size, for the directories that it changes.
const REMOVAL_BYTES: u64 = 16 << 20;
/// Between two scans that changes of the layouts cause.
const SCAN_PAUSE: Duration = Duration::from_millis(100);

#[derive(Clone, Copy)]
enum Work {
    Build,
    Rebuild,
    Release,
}

impl Service for Layouts {
    const NAME: &'static str = "layouts";

    async fn run(&self, runner: &Runner) {
        let (changed, running) = (Notify::new(), [(); 2].map(|()| Semaphore::new(RUNNING_MAX)));
        let drive = async |key: String| {
            let Ok(id) = key.parse().map(LayoutId) else { return };
            let is_commit = self
                .ctx
                .consensus()
                .state
                .read(|state| state.layouts().get(id).is_some_and(|it| is_commit(state, it)));
            if let Ok(_permit) = running[usize::from(is_commit)].acquire().await {
                attempt(self, id).await;
            }
        };
        join5(
            runner.drive_each(&changed, || due(self), drive),
            watch(&self.ctx, &changed),
            run_builds(self),
            read_lists(self),
            join4(
                spread_large_pins(&self.ctx),
                convert_settled_pins(&self.ctx),
                locate_inputs(self),
                run_upkeep(self),
            ),
        )
        .await;
    }
}

async fn watch(ctx: &Context, changed: &Notify) {
    let revision = || ctx.consensus().state.read(|state| state.layouts().revision());
    loop {
        let seen = revision();
        changed.notify_one();
        ctx.consensus().until(|| (revision() != seen).then_some(())).await;
        tokio::time::sleep(SCAN_PAUSE).await;
    }
}

fn is_commit(state: &ClusterState, layout: &Layout) -> bool {
    !layout.is_complete() && layout.roots.keys().any(|root| state.is_files_only(root))
}

fn work_on(state: &ClusterState, (id, layout): (LayoutId, &Layout), root: &Cid) -> Option<Work> {
    // Without another source, only a user knows whether the content can be had.
    let has_source = || {
        let is_whole =
            |pin: Pin| !layout::is_split(&pin.spec.metadata) && pin.pinned_on().next().is_some();
        state.has_intact_copy(root)
            || state.has_readable_layout(root, &[].into())
            || state.pins().get(root).is_some_and(|it| is_whole(it.read()))
    };
    if !layout.is_complete() {
        Some(Work::Build)
    } else if state.needs_rebuild(id) && has_source() {
        Some(Work::Rebuild)
    } else {
        let is_first = state.layouts().of(root).next().is_some_and(|(first, _)| first == id);
        (is_first && state.releasable_layouts(root).is_some()).then_some(Work::Release)
    }
}

type Retries = BTreeMap<(Cid, Scheme), Retry>;

/// What is due for a layout, and for which of its roots.
fn next_work<'a>(
    state: &ClusterState,
    (id, layout): (LayoutId, &'a Layout),
    retries: &Retries,
) -> Option<(Work, &'a Cid)> {
    // A user has asked for another attempt, if the reason is gone.
    let is_reset = |failures| failures >= ATTEMPTS_NOTABLE && layout.phase == Phase::Building(None);
    let waits = |root: &Cid| {
        let retry = retries.get(&(root.clone(), layout.scheme.clone()));
        retry.is_some_and(|it| it.at > Instant::now() && !is_reset(it.attempts.failures))
    };
    layout
        .pinned_roots()
        .filter(|root| !waits(root))
        .find_map(|root| Some((work_on(state, (id, layout), root)?, root)))
}

fn due(service: &Layouts) -> Vec<String> {
    let mut retries = service.retries.read(Clone::clone);
    let due = service.ctx.consensus().state.read(|state| {
        retries.retain(|(root, scheme), _| state.layouts().target(root, scheme).is_some());
        let all = |commits: bool| {
            state.layouts().iter().filter(move |it| is_commit(state, it.1) == commits)
        };
        let due =
            all(true).chain(all(false)).filter(|it| next_work(state, *it, &retries).is_some());
        due.take(QUEUED_MAX).map(|(id, _)| id.0.to_string()).collect()
    });
    service.retries.write(|all| *all = retries);
    due
}

/// `None` if one of the owners has none.
fn largest_quota(state: &ClusterState, root: &Cid) -> Option<u64> {
    let quota = |claim: Claim| {
        let user = match claim.owner {
            Owner::User(user) => user,
            Owner::Files => files::user_of(claim.metadata.get(files::NAMESPACE_KEY)?)?,
            _ => return None,
        };
        Accounts(state.records()).user(user)?.quota.bytes
    };
    let wanting = state.claims(root).into_iter().filter(|it| it.scheme().is_some());
    wanting.map(quota).try_fold(0, |largest, quota| Some(quota?.max(largest)))
}

/// `None` unless it is a root of mutable files.
fn reuse_for(
    service: &Layouts,
    state: &ClusterState,
    root: &Cid,
    scheme: &Scheme,
) -> Option<LayoutReuse> {
    let key =
        state.namespace_of(root).filter(|_| state.files_scheme(root).as_ref() == Some(scheme))?;
    let mut walks_all = files::user_of(&key)
        .is_some_and(|it| Accounts(state.records()).measures_files(Owner::User(it)));
    let prepared = service.prepared.read(|all| all.get(&key).cloned());
    let base = state.base_for(root, scheme, &key, prepared.as_ref()).and_then(|(id, root)| {
        let layout = state.layouts().get(id)?;
        walks_all |= state.is_damaged((id, layout));
        Some(LayoutBase { id, block_bytes: layout.version(&root)?.size.block_bytes, root })
    });
    Some(LayoutReuse { base, needed_percent: NEEDED_PERCENT, merges: false, walks_all })
}

async fn attempt(service: &Layouts, id: LayoutId) {
    let (ctx, begun, retries) = (&*service.ctx, Instant::now(), service.retries.read(Clone::clone));
    let work = ctx.consensus().state.read(|state| {
        let layout = state.layouts().get(id)?;
        let (work, root) = next_work(state, (id, layout), &retries)?;
        Some((work, (root.clone(), layout.scheme.clone()), is_commit(state, layout)))
    });
    let Some((work, key, is_commit)) = work.filter(|_| ctx.is_leader()) else { return };
    let (root, scheme) = &key;
    let mut attempts = retries.get(&key).map(|it| it.attempts).unwrap_or_default();
    let Attempts { failures, was_full, .. } = attempts;
    let result = match work {
        Work::Build => {
            let is_wanted =
                |state: &ClusterState| state.layout(id).is_ok_and(|it| !it.is_complete());
            let how = ctx.consensus().state.read(|state| {
                let (reuse, is_removal) =
                    (reuse_for(service, state, root, scheme), state.is_removal(root));
                // A user above the quota can still remove files.
                let least = REMOVAL_BYTES.max(state.dag_bytes(root).unwrap_or(0));
                let max_bytes = largest_quota(state, root)
                    .map(|it| if is_removal { it.max(least) } else { it });
                Method { reuse, max_bytes, is_removal }
            });
            have_built(ctx, (id, scheme), root, how, &mut attempts, is_wanted).await
        }
        Work::Rebuild => commit(ctx, LayoutOp::Retry(id)).await,
        Work::Release => match check_release(ctx, root).await {
            Ok(Some(check)) => commit(ctx, LayoutOp::Release(root.clone(), check)).await,
            checked => checked.map(drop).map_err(Into::into),
        },
    };
    let Err(stopped) = result else {
        service.retries.write(|all| all.remove(&key));
        return;
    };
    tracing::warn!(%root, ?stopped, "the layout of a pin was not changed; retrying");
    // An attempt reads all the content up to the point where it fails, and one that does not fit fills the members.
    let is_full = stopped.limit.is_some();
    let at_once = ATTEMPTS_NOTABLE.max(failures + 1);
    let (failures, factor, op) = match is_full {
        // A writer is waiting, and the builder has already tried for a while.
        true if is_commit => (at_once, 0, LayoutOp::Fail(id, stopped)),
        true if was_full => (at_once, failures.min(10).pow(2), LayoutOp::Discard(id, stopped)),
        _ => (failures + 1, failures.min(2), LayoutOp::Fail(id, stopped)),
    };
    let pause = backoff(failures, RETRY_FIRST, RETRY_MAX).max(begun.elapsed() * factor);
    let pause = match (is_commit, is_full) {
        // It would fill the members again for nobody. A writer that returns resets it.
        (true, true) => RETRY_MAX,
        (true, false) => pause.min(COMMIT_RETRY_MAX),
        (false, _) => pause,
    };
    let attempts = Attempts { failures, was_full: was_full || is_full, ..attempts };
    service.retries.write(|all| all.insert(key, Retry { attempts, at: Instant::now() + pause }));
    if failures >= ATTEMPTS_NOTABLE && matches!(work, Work::Build) && commit(ctx, op).await.is_err()
    {
        tokio::time::sleep(RETRY_FIRST).await;
    }
}
