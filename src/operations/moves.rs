//! Members that take on another role, get nothing new, or give away what they hold.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::command::Op;
use ipfs_kit_core::drain;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::member::{Cordon, Role};
use ipfs_kit_core::ops::{
    self, Handles, Moving, NodeInfo, NodeRequest, NodeRoleRequest, RoleForecast,
};
use ipfs_kit_core::rights::Right;
use ipfs_kit_core::role::forecast::{Unsafe, forecast};
use ipfs_kit_core::state::ClusterState;

use super::members::gone;
use super::{Caller, Operations, failure, no_cluster};

/// Pins looked at before others have their turn.
const LOOK_PINS: usize = 4096;

impl Operations {
    fn forecast(&self, node: NodeId, to: Role) -> Result<RoleForecast, Failure> {
        let consensus = self.parts.consensus().ok_or_else(no_cluster)?;
        let (away, leader) = (self.away(), consensus.leader());
        consensus.state.read(|state| {
            let member = state.members().get(&node).ok_or_else(|| gone(node))?;
            forecast(state.members(), &away, leader, member, to).map_err(|why| refused(&why))
        })
    }

    /// Whom a word means, where a user may cordon that member.
    fn find_to_cordon(&self, text: &str, caller: Caller) -> Result<NodeId, Failure> {
        let node = self.find_member_for(text, caller)?;
        if caller.member != Some(node) {
            self.check_right(Right::CordonOthers, caller)?;
        }
        Ok(node)
    }

    async fn cordon(
        &self,
        request: &NodeRequest,
        cordon: Option<Cordon>,
        caller: Caller,
    ) -> Result<NodeInfo, Failure> {
        let node = self.find_to_cordon(&request.node, caller)?;
        let consensus = self.parts.consensus().ok_or_else(no_cluster)?;
        if !consensus.state.read(ClusterState::level).has(Feature::Cordons) {
            let message = "not all members support cordoning yet".to_owned();
            return Err(failure(Code::Conflict, message)
                .hint("upgrade the other members first; `cluster.programs` shows their versions"));
        }
        self.submit_to_see(Op::Cordon { node, cordon }, caller).await?;
        self.node_info(node).ok_or_else(|| gone(node))
    }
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

impl Handles<ops::NodeForecast, Caller> for Operations {
    async fn handle(&self, request: NodeRoleRequest, _: Caller) -> Result<RoleForecast, Failure> {
        let node = self.find_named(&request.node)?;
        self.linearizable(|_| ()).await?;
        self.forecast(node, request.role)
    }
}

impl Handles<ops::NodeRole, Caller> for Operations {
    async fn handle(&self, request: NodeRoleRequest, caller: Caller) -> Result<NodeInfo, Failure> {
        let node = self.find_named(&request.node)?;
        self.forecast(node, request.role)?;
        let consensus = self.parts.consensus().ok_or_else(no_cluster)?;
        let steps_down = self.is_in_raft(node)? && request.role != Role::Master;
        // Not drained, as one that leaves: that moves what it holds, and ends its membership. It is kept
        // out of Raft until the role is committed, or Raft would take it back.
        let _stepping_down = steps_down.then(|| consensus.step_down(node));
        if steps_down {
            self.out_of_raft(node).await?;
        }
        let change = self.role_change(node, request.role, caller)?;
        self.submit_to_see(change, caller).await?;
        self.node_info(node).ok_or_else(|| gone(node))
    }
}

impl Handles<ops::NodeCordon, Caller> for Operations {
    async fn handle(&self, request: NodeRequest, caller: Caller) -> Result<NodeInfo, Failure> {
        self.cordon(&request, Some(Cordon::Closed), caller).await
    }
}

impl Handles<ops::NodeDrain, Caller> for Operations {
    async fn handle(&self, request: NodeRequest, caller: Caller) -> Result<NodeInfo, Failure> {
        self.cordon(&request, Some(Cordon::Drained), caller).await
    }
}

impl Handles<ops::NodeUncordon, Caller> for Operations {
    async fn handle(&self, request: NodeRequest, caller: Caller) -> Result<NodeInfo, Failure> {
        self.cordon(&request, None, caller).await
    }
}

impl Handles<ops::NodeMoving, Caller> for Operations {
    async fn handle(&self, request: NodeRequest, caller: Caller) -> Result<Moving, Failure> {
        let node = self.find_member_for(&request.node, caller)?;
        self.linearizable(|_| ()).await?;
        let consensus = self.parts.consensus().ok_or_else(no_cluster)?;
        let (mut moving, mut after) = (Moving::of(node), None);
        loop {
            after = consensus
                .state
                .read(|state| drain::look(state, node, after, LOOK_PINS, &mut moving));
            if after.is_none() {
                moving.jobs = consensus.state.read(|state| drain::jobs(state, node));
                if moving.pins == 0 {
                    moving.unassigned = self.drain_blocker(node).await.map(|it| it.to_string());
                }
                return Ok(moving);
            }
            tokio::task::yield_now().await;
        }
    }
}
