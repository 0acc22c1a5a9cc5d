//! Rebalancing, and the explanation of a pin's placement. The leader's `cluster-ctl` carries out the moves.

use std::time::Duration;

use futures_util::future::join_all;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::pins::free_space;
use ipfs_kit_core::command::Op;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::ops::{
    self, CidRequest, Handles, Nothing, PinExplanation, PlacementReason, RebalancePlan,
    RebalanceStatus,
};
use ipfs_kit_core::query;
use ipfs_kit_core::rebalance::report::{self, Preview};
use ipfs_kit_core::rebalance::rows::RebalanceStep;
use ipfs_kit_core::replicas::explain::{explain, note_fetch};
use ipfs_kit_core::state::ClusterState;
use tokio::time::Instant;

use crate::pin_progress::fetch_of;
use crate::pins::passed_over;
use crate::refusals::not_pinned;
use crate::{Caller, Context, failure};

/// How long a plan may take, which leaves time to forward the response.
const PLAN_WITHIN: Duration = Duration::from_secs(12);

fn rebalance_status(ctx: &Context, caller: Caller) -> Result<RebalanceStatus, Failure> {
    let cluster = &ctx.cluster;
    let progress = cluster.rebalancing.read(|progress| *progress);
    let (now_ms, visibility) = (ctx.now_committed_ms(), caller.principal.visibility());
    Ok(cluster.consensus.state.read(|state| report::status(state, progress, now_ms, visibility)))
}

async fn control_rebalancing(
    ctx: &Context,
    step: RebalanceStep,
    caller: Caller,
) -> Result<RebalanceStatus, Failure> {
    let consensus = ctx.consensus();
    if !consensus.state.read(ClusterState::level).has(Feature::Rebalancing) {
        let message = "not all members support rebalancing yet".to_owned();
        return Err(failure(Code::Conflict, message)
            .hint("upgrade the other members first; `cluster.programs` shows their versions"));
    }
    ctx.submit_to_see(Op::Rebalance(step), caller).await?;
    rebalance_status(ctx, caller)
}

impl Handles<ops::ClusterRebalancePlan, Caller> for Context {
    async fn handle(&self, _: Nothing, caller: Caller) -> Result<RebalancePlan, Failure> {
        let cluster = &self.cluster;
        let until = Instant::now() + PLAN_WITHIN;
        // A dry run remembers its moves, so concurrent ones would add up in memory.
        let _exclusive = self.rebalance_plan_lock.lock().await;
        let free = free_space::of(&cluster.heard, &cluster.auditor);
        let visibility = caller.principal.visibility();
        let mut preview = self.linearizable(|state| Preview::new(state, &free, visibility)).await?;
        while !cluster.consensus.state.read(|state| preview.step(state)) && Instant::now() < until {
            tokio::task::yield_now().await;
        }
        cluster.consensus.state.read(|state| preview.plan(state)).ok_or_else(|| {
            failure(Code::Busy, "the leader could not count all pins in time".into())
                .hint("try again when it is less busy; `cluster.rebalance.start` needs no plan")
        })
    }
}

impl Handles<ops::ClusterRebalanceStart, Caller> for Context {
    async fn handle(&self, _: Nothing, caller: Caller) -> Result<RebalanceStatus, Failure> {
        control_rebalancing(self, RebalanceStep::Start { automatic: false }, caller).await
    }
}

impl Handles<ops::ClusterRebalanceStop, Caller> for Context {
    async fn handle(&self, _: Nothing, caller: Caller) -> Result<RebalanceStatus, Failure> {
        control_rebalancing(self, RebalanceStep::Stop, caller).await
    }
}

impl Handles<ops::ClusterRebalanceStatus, Caller> for Context {
    async fn handle(&self, _: Nothing, caller: Caller) -> Result<RebalanceStatus, Failure> {
        self.linearizable(|_| ()).await?;
        rebalance_status(self, caller)
    }
}

impl Handles<ops::PinExplain, Caller> for Context {
    async fn handle(&self, request: CidRequest, caller: Caller) -> Result<PinExplanation, Failure> {
        let (away, visibility) = (self.away(), caller.principal.visibility());
        let avoid = passed_over(self);
        let look = |state: &ClusterState| {
            let pin = state.pins().get(&request.cid)?.read();
            query::visible_pin(state, &away, &pin, visibility)
                .map(|_| explain(state, avoid.fleet(state), &away, &pin))
        };
        let mut found = self.linearizable(look).await?.ok_or_else(|| not_pinned(&request.cid))?;
        let (request, mut asked) = (&request, Vec::new());
        for member in found.members.iter_mut().filter(|it| it.reason == PlacementReason::Fetching) {
            asked.push(async move {
                if let Some(fetch) = fetch_of(self, member.node, request).await {
                    note_fetch(member, fetch);
                }
            });
        }
        join_all(asked).await;
        Ok(found)
    }
}
