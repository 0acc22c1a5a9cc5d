//! On the leader: has a member build a layout, and waits for it.

use ipfs_kit_actors::pins::free_space;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::layout::builders::{self, Attempts, Candidate};
use ipfs_kit_core::layout::{self, LayoutId, LayoutOp, Scheme};
use ipfs_kit_core::member::{Liveness, Member, Role};
use ipfs_kit_core::ops::{
    self, BuildFailure, BuildLimit, LayoutBuildRequest, LayoutBuilt, LayoutPlan, LayoutReuse,
};
use ipfs_kit_core::pin::{Pin, SharedPin, network};
use ipfs_kit_core::replicas::groups::check_scheme;
use ipfs_kit_core::rights;
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_handlers::Context;
use ipfs_kit_handlers::layouts::plan_for;
use ipfs_kit_handlers::reach::ask_member;

use crate::builder::ANSWER_AFTER;

/// How much of an existing part a DAG must need to keep it.
pub(crate) const NEEDED_PERCENT: u8 = 75;

pub(crate) async fn commit(ctx: &Context, op: LayoutOp) -> Result<(), BuildFailure> {
    ctx.submit_to_see(op.into(), ctx.leader_caller()).await.map_err(|error| error.message.into())
}

fn choose_builder(
    ctx: &Context,
    state: &ClusterState,
    pin: Option<&Pin>,
    attempts: Attempts,
) -> Option<NodeId> {
    let (away, usage) = (ctx.judged_away(), free_space::usage(&ctx.cluster.heard));
    let is_whole = |node| {
        pin.is_some_and(|pin| {
            !layout::is_split(&pin.spec.metadata) && pin.pinned_on().any(|it| it == node)
        })
    };
    let is_fit = |it: &&Member| {
        rights::is_trusted(it.spec.role) && it.liveness == Liveness::Alive && !away.contains(&it.id)
    };
    let candidate = |member: &Member| Candidate {
        node: member.id,
        is_whole: is_whole(member.id),
        is_origin: pin.is_some_and(|pin| pin.spec.origin == Some(member.id)),
        is_worker: member.spec.role == Role::Worker,
        free_bytes: usage.get(&member.id).map(|it| it.max_bytes.saturating_sub(it.used_bytes)),
    };
    builders::choose(state.members().values().filter(is_fit).map(candidate).collect(), attempts)
}

/// What differs between builds.
pub(crate) struct Method {
    pub(crate) reuse: Option<LayoutReuse>,
    /// The most that it may store.
    pub(crate) max_bytes: Option<u64>,
    pub(crate) is_removal: bool,
}

/// Returns when the build is complete, or no longer wanted. It notes the builder in `attempts`.
pub(crate) async fn have_built(
    ctx: &Context,
    (id, scheme): (LayoutId, &Scheme),
    root: &Cid,
    how: Method,
    attempts: &mut Attempts,
    is_wanted: impl Fn(&ClusterState) -> bool,
) -> Result<(), BuildFailure> {
    let state = &ctx.consensus().state;
    let (builder, request) = state.read(|state| {
        check_scheme(state, scheme).map_err(|it| it.to_string())?;
        let pin = state.pins().get(root).map(SharedPin::read);
        let builder = choose_builder(ctx, state, pin.as_ref(), *attempts);
        let builder = builder.ok_or_else(|| "no member can build it".to_owned())?;
        let request = LayoutBuildRequest {
            plan: LayoutPlan {
                is_removal: how.is_removal,
                ..plan_for(ctx, state, id, scheme.clone(), builder)
            },
            root: root.clone(),
            origins: pin.map(|it| network::origins(&it.spec.metadata)).unwrap_or_default(),
            max_bytes: how.max_bytes,
            reuse: how.reuse,
        };
        Ok::<_, String>((builder, request))
    })?;
    attempts.builder = Some(builder);
    let is_wanted = || ctx.is_leader() && state.read(&is_wanted);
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
        let (limit, reason) = match built {
            Ok(LayoutBuilt::Running) => continue,
            Ok(LayoutBuilt::Complete) => break,
            Ok(LayoutBuilt::Failed(reason)) | Err(reason) => (None, reason),
            Ok(LayoutBuilt::Full(reason)) => (Some(BuildLimit::Space), reason),
            Ok(LayoutBuilt::OverQuota(reason)) => (Some(BuildLimit::Quota), reason),
        };
        if is_wanted() {
            return Err(BuildFailure { limit, reason: format!("{builder}: {reason}") });
        }
    }
    Ok(())
}
