//! Members that take on another role, get nothing new, or give away what they hold.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::command::Op;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::member::{Cordon, Role};
use ipfs_kit_core::ops::{
    self, Handles, Moving, NodeInfo, NodeRequest, NodeRoleRequest, RoleForecast,
};
use ipfs_kit_core::replicas::drain;
use ipfs_kit_core::rights::Right;
use ipfs_kit_core::role::forecast::{Unsafe, forecast};
use ipfs_kit_core::state::ClusterState;

use crate::members::leaving::ask_drain_blocker;
use crate::members::{find_member_for, find_named, gone, is_in_raft, node_info, out_of_raft};
use crate::settings::role_change;
use crate::{Caller, Context, failure};

/// Pins looked at before others have their turn.
const LOOK_PINS: usize = 4096;

fn forecast_moves(ctx: &Context, node: NodeId, to: Role) -> Result<RoleForecast, Failure> {
    let consensus = ctx.consensus();
    let (away, leader) = (ctx.away(), consensus.leader());
    consensus.state.read(|state| {
        let member = state.members().get(&node).ok_or_else(|| gone(node))?;
        forecast(state.members(), &away, leader, member, to).map_err(|why| refused(&why))
    })
}

/// Whom a word means, where a user may cordon that member.
fn find_to_cordon(ctx: &Context, text: &str, caller: Caller) -> Result<NodeId, Failure> {
    let node = find_member_for(ctx, text, caller)?;
    if caller.member != node {
        ctx.check_right(Right::CordonOthers, caller)?;
    }
    Ok(node)
}

async fn cordon(
    ctx: &Context,
    request: &NodeRequest,
    cordon: Option<Cordon>,
    caller: Caller,
) -> Result<NodeInfo, Failure> {
    let node = find_to_cordon(ctx, &request.node, caller)?;
    let consensus = ctx.consensus();
    if !consensus.state.read(ClusterState::level).has(Feature::Cordons) {
        let message = "not all members support cordoning yet".to_owned();
        return Err(failure(Code::Conflict, message)
            .hint("upgrade the other members first; `cluster.programs` shows their versions"));
    }
    ctx.submit_to_see(Op::Cordon { node, cordon }, caller).await?;
    node_info(ctx, node).ok_or_else(|| gone(node))
}

fn refused(why: &Unsafe) -> Failure {
    failure(Code::Conflict, why.to_string()).hint(match why {
        Unsafe::LastMaster { .. } => "add another master first: `cluster.token.create role=master`",
        Unsafe::NoQuorum { .. } => {
            "restart the masters that are down, or remove permanently lost ones: `node.rm`"
        }
        Unsafe::NotThere { .. } => "`node.ls` shows which members are up",
        Unsafe::TooMany => "demote one of them to worker first; `node.ls` shows them",
    })
}

impl Handles<ops::NodeForecast, Caller> for Context {
    async fn handle(&self, request: NodeRoleRequest, _: Caller) -> Result<RoleForecast, Failure> {
        let node = find_named(self, &request.node)?;
        self.linearizable(|_| ()).await?;
        forecast_moves(self, node, request.role)
    }
}

impl Handles<ops::NodeRole, Caller> for Context {
    async fn handle(&self, request: NodeRoleRequest, caller: Caller) -> Result<NodeInfo, Failure> {
        let node = find_named(self, &request.node)?;
        forecast_moves(self, node, request.role)?;
        let consensus = self.consensus();
        let must_step_down =
            || Ok::<_, Failure>(is_in_raft(self, node)? && request.role != Role::Master);
        let mut caller = caller;
        loop {
            let steps_down = must_step_down()?;
            // Not drained, as one that leaves: that moves what it holds, and ends its membership. It is kept
            // out of Raft until the role is committed, or Raft would take it back.
            let _stepping_down = steps_down.then(|| consensus.step_down(node));
            if steps_down {
                out_of_raft(self, node).await?;
            }
            let change = role_change(self, node, request.role, caller)?;
            match self.submit_to_see(change, caller).await {
                // It had just been promoted, and has become a learner since. The refusal has used up the request's ID.
                Err(error) if error.code == Code::Conflict && !steps_down && must_step_down()? => {
                    caller.request = None
                }
                submitted => {
                    return submitted
                        .and_then(|()| node_info(self, node).ok_or_else(|| gone(node)));
                }
            }
        }
    }
}

impl Handles<ops::NodeCordon, Caller> for Context {
    async fn handle(&self, request: NodeRequest, caller: Caller) -> Result<NodeInfo, Failure> {
        cordon(self, &request, Some(Cordon::Closed), caller).await
    }
}

impl Handles<ops::NodeDrain, Caller> for Context {
    async fn handle(&self, request: NodeRequest, caller: Caller) -> Result<NodeInfo, Failure> {
        cordon(self, &request, Some(Cordon::Drained), caller).await
    }
}

impl Handles<ops::NodeUncordon, Caller> for Context {
    async fn handle(&self, request: NodeRequest, caller: Caller) -> Result<NodeInfo, Failure> {
        cordon(self, &request, None, caller).await
    }
}

impl Handles<ops::NodeMoving, Caller> for Context {
    async fn handle(&self, request: NodeRequest, caller: Caller) -> Result<Moving, Failure> {
        let node = find_member_for(self, &request.node, caller)?;
        self.linearizable(|_| ()).await?;
        let consensus = self.consensus();
        let is_paused = self.cluster.planner.read(|it| it.is_some_and(|it| it.paused.is_some()));
        let (mut moving, mut after) = (Moving::of(node), None);
        loop {
            after = consensus
                .state
                .read(|state| drain::look(state, node, after, LOOK_PINS, is_paused, &mut moving));
            if after.is_none() {
                moving.jobs = consensus.state.read(|state| drain::jobs(state, node));
                if moving.pins == 0 {
                    while let Some(last) = consensus.state.read(|state| {
                        drain::look_at_uploads(state, node, after, LOOK_PINS, &mut moving)
                    }) {
                        after = Some(last);
                        tokio::task::yield_now().await;
                    }
                    moving.unassigned =
                        ask_drain_blocker(self, node).await.map(|it| it.to_string());
                }
                return Ok(moving);
            }
            tokio::task::yield_now().await;
        }
    }
}
