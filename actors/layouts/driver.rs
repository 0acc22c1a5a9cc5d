//! On the leader: has layouts built, and releases what they replace. It depends only on the state, so a new leader goes on.

use std::cmp::Reverse;
use std::time::Duration;

use futures_util::future::{join3, join5};
use ipfs_kit_actors::pins::free_space;
use ipfs_kit_actors::service::{Runner, Service, backoff};
use ipfs_kit_core::accounts::Accounts;
use ipfs_kit_core::claim::{Claim, Owner};
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::layout::{self, Layout, LayoutId, LayoutOp, Phase};
use ipfs_kit_core::member::{Liveness, Role};
use ipfs_kit_core::ops::{self, LayoutBuildRequest, LayoutBuilt};
use ipfs_kit_core::pin::{Pin, network};
use ipfs_kit_core::replicas::groups::check_scheme;
use ipfs_kit_core::rights;
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_handlers::Context;
use ipfs_kit_handlers::layouts::plan_for;
use ipfs_kit_handlers::reach::ask_member;
use tokio::sync::{Notify, Semaphore};
use tokio::time::Instant;

use crate::Layouts;
use crate::builder::{ANSWER_AFTER, run_builds};
use crate::check::check_release;
use crate::inputs::locate_inputs;
use crate::locate::read_lists;
use crate::memory::Retry;
use crate::policy::{convert_settled_pins, spread_large_pins};

/// Builds and checks that run concurrently in the cluster.
const RUNNING_MAX: usize = 8;
/// Those that one scan queues.
const QUEUED_MAX: usize = 256;
/// Failed attempts after which a layout shows the reason.
const ATTEMPTS_NOTABLE: u32 = 3;
const RETRY_FIRST: Duration = Duration::from_secs(1);
const RETRY_MAX: Duration = Duration::from_secs(60);
/// Between two scans that changes of the layouts cause.
const SCAN_PAUSE: Duration = Duration::from_millis(100);

#[derive(Clone, Copy)]
enum Work {
    Build,
    Rebuild,
    Release,
}

/// Why an attempt has ended.
#[derive(Debug)]
enum Stopped {
    Failed(String),
    /// For lack of space or quota.
    Full(String),
}

impl Service for Layouts {
    const NAME: &'static str = "layouts";

    async fn run(&self, runner: &Runner) {
        let (changed, running) = (Notify::new(), Semaphore::new(RUNNING_MAX));
        let drive = async |key: String| {
            if let (Ok(id), Ok(_permit)) = (key.parse(), running.acquire().await) {
                attempt(self, LayoutId(id)).await;
            }
        };
        join5(
            runner.drive_each(&changed, || due(self), drive),
            watch(&self.ctx, &changed),
            run_builds(self),
            read_lists(self),
            join3(
                spread_large_pins(&self.ctx),
                convert_settled_pins(&self.ctx),
                locate_inputs(self),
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

fn work_on(state: &ClusterState, id: LayoutId, layout: &Layout) -> Option<Work> {
    let root = layout.root.as_ref().filter(|_| layout.until_ms.is_none())?;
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

fn due(service: &Layouts) -> Vec<String> {
    let mut retries = service.retries.read(Clone::clone);
    let due = service.ctx.consensus().state.read(|state| {
        retries.retain(|(root, scheme), _| state.layouts().target(root, scheme).is_some());
        let waits = |layout: &Layout| {
            // A user has asked for another attempt, if the reason is gone.
            let is_reset =
                |failures| failures >= ATTEMPTS_NOTABLE && layout.phase == Phase::Building(None);
            let key = layout.root.clone().map(|root| (root, layout.scheme.clone()));
            key.and_then(|key| retries.get(&key))
                .is_some_and(|it| it.at > Instant::now() && !is_reset(it.failures))
        };
        let due = state
            .layouts()
            .iter()
            .filter(|(id, it)| work_on(state, *id, it).is_some() && !waits(it));
        due.take(QUEUED_MAX).map(|(id, _)| id.0.to_string()).collect()
    });
    service.retries.write(|all| *all = retries);
    due
}

async fn attempt(service: &Layouts, id: LayoutId) {
    let (ctx, begun) = (&*service.ctx, Instant::now());
    let work = ctx.consensus().state.read(|state| {
        let layout = state.layouts().get(id)?;
        Some((work_on(state, id, layout)?, (layout.root.clone()?, layout.scheme.clone())))
    });
    let Some((work, key)) = work.filter(|_| ctx.is_leader()) else { return };
    let (root, retry) = (&key.0, service.retries.read(|all| all.get(&key).copied()));
    let (failures, was_full) = retry.map_or((0, false), |it| (it.failures, it.was_full));
    let result = match work {
        Work::Build => have_built(ctx, id, root, failures).await,
        Work::Rebuild => commit(ctx, LayoutOp::Retry(id)).await,
        Work::Release => match check_release(ctx, root).await {
            Ok(Some(check)) => commit(ctx, LayoutOp::Release(root.clone(), check)).await,
            checked => checked.map(drop).map_err(Stopped::Failed),
        },
    };
    let Err(stopped) = result else {
        service.retries.write(|all| all.remove(&key));
        return;
    };
    tracing::warn!(%root, ?stopped, "the layout of a pin was not changed; retrying");
    // An attempt reads all the content up to the point where it fails, and one that does not fit fills the members.
    let is_full = matches!(stopped, Stopped::Full(_));
    let (failures, factor, op) = match stopped {
        Stopped::Full(reason) if was_full => (
            ATTEMPTS_NOTABLE.max(failures + 1),
            failures.min(10).pow(2),
            LayoutOp::Discard(id, reason),
        ),
        Stopped::Failed(reason) | Stopped::Full(reason) => {
            (failures + 1, failures.min(2), LayoutOp::Fail(id, reason))
        }
    };
    let pause = backoff(failures, RETRY_FIRST, RETRY_MAX).max(begun.elapsed() * factor);
    service.retries.write(|all| {
        all.insert(
            key,
            Retry { failures, was_full: was_full || is_full, at: Instant::now() + pause },
        )
    });
    if failures >= ATTEMPTS_NOTABLE && matches!(work, Work::Build) && commit(ctx, op).await.is_err()
    {
        tokio::time::sleep(RETRY_FIRST).await;
    }
}

async fn commit(ctx: &Context, op: LayoutOp) -> Result<(), Stopped> {
    ctx.submit_to_see(op.into(), ctx.leader_caller())
        .await
        .map_err(|error| Stopped::Failed(error.message))
}

/// Members that have the content come first, and then workers with much free space. Each failure tries the next one.
fn choose_builder(ctx: &Context, state: &ClusterState, pin: &Pin, failures: u32) -> Option<NodeId> {
    let (away, usage) = (ctx.away(), free_space::usage(&ctx.cluster.heard));
    let is_whole =
        |node| !layout::is_split(&pin.spec.metadata) && pin.pinned_on().any(|it| it == node);
    let is_fit = |it: &&ipfs_kit_core::member::Member| {
        rights::is_trusted(it.spec.role) && it.liveness == Liveness::Alive && !away.contains(&it.id)
    };
    let mut members = Vec::from_iter(state.members().values().filter(is_fit));
    members.sort_by_key(|it| {
        let free_bytes = usage.get(&it.id).map(|it| it.max_bytes.saturating_sub(it.used_bytes));
        Reverse((
            is_whole(it.id),
            pin.spec.origin == Some(it.id),
            it.spec.role == Role::Worker,
            free_bytes,
        ))
    });
    members.get(failures as usize % members.len().max(1)).map(|it| it.id)
}

/// `None` if one of the owners has none.
fn largest_quota(state: &ClusterState, root: &Cid) -> Option<u64> {
    let quota = |claim: Claim| match claim.owner {
        Owner::User(user) => Accounts(state.records()).user(user)?.quota.bytes,
        _ => None,
    };
    let wanting = state.claims(root).into_iter().filter(|it| it.scheme().is_some());
    wanting.map(quota).try_fold(0, |largest, quota| Some(quota?.max(largest)))
}

async fn have_built(ctx: &Context, id: LayoutId, root: &Cid, failures: u32) -> Result<(), Stopped> {
    let state = &ctx.consensus().state;
    let planned = state.read(|state| {
        let (pin, scheme) =
            (state.pins().get(root)?.read(), state.layouts().get(id)?.scheme.clone());
        let builder = choose_builder(ctx, state, &pin, failures)?;
        let (plan, origins) =
            (plan_for(ctx, state, id, scheme, builder), network::origins(&pin.spec.metadata));
        Some((
            builder,
            LayoutBuildRequest {
                plan,
                root: root.clone(),
                origins,
                max_bytes: largest_quota(state, root),
            },
        ))
    });
    let (builder, request) =
        planned.ok_or_else(|| Stopped::Failed("no member can build it".to_owned()))?;
    state
        .read(|state| check_scheme(state, &request.plan.scheme))
        .map_err(|it| Stopped::Failed(it.to_string()))?;
    let is_wanted = || {
        ctx.is_leader() && state.read(|state| state.layout(id).is_ok_and(|it| !it.is_complete()))
    };
    while is_wanted() {
        let built = match builder == ctx.cluster.node {
            true => {
                ctx.ask::<ops::LayoutBuild>(request.clone()).await.map_err(|error| error.message)
            }
            false => {
                ask_member::<ops::LayoutBuild>(&ctx.cluster, builder, &request, 5 * ANSWER_AFTER)
                    .await
            }
        };
        match built {
            Err(reason) | Ok(LayoutBuilt::Failed(reason)) if is_wanted() => {
                return Err(Stopped::Failed(format!("{builder}: {reason}")));
            }
            Ok(LayoutBuilt::Full(reason)) if is_wanted() => {
                return Err(Stopped::Full(format!("{builder}: {reason}")));
            }
            _ => {}
        }
    }
    Ok(())
}
