//! On the leader: has layouts built, and releases what they replace. It depends only on the state, so a new leader goes on.

use std::cmp::Reverse;
use std::time::Duration;

use futures_util::future::join4;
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
use crate::locate::read_lists;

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

impl Service for Layouts {
    const NAME: &'static str = "layouts";

    async fn run(&self, runner: &Runner) {
        let (changed, running) = (Notify::new(), Semaphore::new(RUNNING_MAX));
        let drive = async |key: String| {
            if let (Ok(id), Ok(_permit)) = (key.parse(), running.acquire().await) {
                attempt(self, LayoutId(id)).await;
            }
        };
        join4(
            runner.drive_each(&changed, || due(self), drive),
            watch(&self.ctx, &changed),
            run_builds(self),
            read_lists(self),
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
        retries.retain(|id, _| state.layouts().get(*id).is_some());
        let waits = |id: LayoutId, layout: &Layout| {
            // A user has asked for another attempt, if the reason is gone.
            let is_reset =
                |failures| failures >= ATTEMPTS_NOTABLE && layout.phase == Phase::Building(None);
            retries
                .get(&id)
                .is_some_and(|(failures, at)| *at > Instant::now() && !is_reset(*failures))
        };
        let due = state
            .layouts()
            .iter()
            .filter(|(id, it)| !waits(*id, it) && work_on(state, *id, it).is_some());
        due.take(QUEUED_MAX).map(|(id, _)| id.0.to_string()).collect()
    });
    service.retries.write(|all| *all = retries);
    due
}

async fn attempt(service: &Layouts, id: LayoutId) {
    let (ctx, begun) = (&*service.ctx, Instant::now());
    let work = ctx.consensus().state.read(|state| {
        let layout = state.layouts().get(id)?;
        work_on(state, id, layout).zip(layout.root.clone())
    });
    let Some((work, root)) = work.filter(|_| ctx.is_leader()) else { return };
    let failures = service.retries.read(|all| all.get(&id).map_or(0, |it| it.0));
    let result = match work {
        Work::Build => have_built(ctx, id, &root, failures).await,
        Work::Rebuild => commit(ctx, LayoutOp::Retry(id)).await,
        Work::Release => match check_release(ctx, &root).await {
            Ok(Some(check)) => commit(ctx, LayoutOp::Release(root.clone(), check)).await,
            checked => checked.map(drop),
        },
    };
    let Err(reason) = result else {
        service.retries.write(|all| all.remove(&id));
        return;
    };
    tracing::warn!(%root, %reason, "the layout of a pin was not changed; retrying");
    // An attempt reads all the content up to the point where it fails.
    let pause =
        backoff(failures + 1, RETRY_FIRST, RETRY_MAX).max(begun.elapsed() * failures.min(2));
    service.retries.write(|all| all.insert(id, (failures + 1, Instant::now() + pause)));
    if failures + 1 >= ATTEMPTS_NOTABLE
        && matches!(work, Work::Build)
        && commit(ctx, LayoutOp::Fail(id, reason)).await.is_err()
    {
        tokio::time::sleep(RETRY_FIRST).await;
    }
}

async fn commit(ctx: &Context, op: LayoutOp) -> Result<(), String> {
    ctx.submit_to_see(op.into(), ctx.leader_caller()).await.map_err(|error| error.message)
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

async fn have_built(ctx: &Context, id: LayoutId, root: &Cid, failures: u32) -> Result<(), String> {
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
    let (builder, request) = planned.ok_or("no member can build it")?;
    state.read(|state| check_scheme(state, &request.plan.scheme)).map_err(|it| it.to_string())?;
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
        if let Err(reason) | Ok(LayoutBuilt::Failed(reason)) = built
            && is_wanted()
        {
            return Err(format!("{builder}: {reason}"));
        }
    }
    Ok(())
}
