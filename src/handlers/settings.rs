//! The cluster's configuration, and what is decided about roles.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::command::Op;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{
    self, ConfigHistory, ConfigInfo, ConfigRollbackRequest, ConfigSetRequest, Handles, Nothing,
    RoleHistory, RolePlan,
};
use ipfs_kit_core::role::decision::{Decision, Why};
use ipfs_kit_core::setting::config::{Config, Edit};
use ipfs_kit_core::state::ClusterState;

use crate::refusals::no_cluster;
use crate::roles::role_plan;
use crate::{Caller, Context, failure};

/// A change of a role that a user asks for, remembered as soon as every member knows how.
pub(crate) fn role_change(
    ctx: &Context,
    node: NodeId,
    role: Role,
    caller: Caller,
) -> Result<Op, Failure> {
    let consensus = ctx.consensus();
    if !consensus.state.read(ClusterState::level).has(Feature::Config) {
        return Ok(Op::SetRole { node, role });
    }
    let why = Why::Asked { by: caller.member };
    Ok(Op::Decide { decision: Decision { node, role, why, candidates: Vec::new() } })
}

async fn configure(ctx: &Context, edit: Edit, caller: Caller) -> Result<ConfigInfo, Failure> {
    let consensus = ctx.consensus();
    if !consensus.state.read(|state| state.config().is_some()) {
        let message = "the cluster has no configuration yet".to_owned();
        return Err(failure(Code::Conflict, message).hint(
            "it is created once all members support it; `cluster.programs` shows \
             their versions",
        ));
    }
    let op = Op::Configure { by: caller.member, edit };
    let is_its_own = |code| code == Code::Usage || code == Code::Conflict;
    ctx.submit_to_see(op, caller).await.map_err(|failure| {
        match is_its_own(failure.code.clone()) {
            true => failure.hint(
                "`cluster.config` shows the current configuration, \
                     `cluster.config.history` earlier ones",
            ),
            false => failure,
        }
    })?;
    Ok(consensus.state.read(config_info))
}

fn config_info(state: &ClusterState) -> ConfigInfo {
    state.config().map_or_else(|| ConfigInfo::of(&Config::default()), ConfigInfo::of)
}

impl Handles<ops::ClusterConfig, Caller> for Context {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<ConfigInfo, Failure> {
        self.linearizable(config_info).await
    }
}

impl Handles<ops::ClusterConfigSet, Caller> for Context {
    async fn handle(
        &self,
        request: ConfigSetRequest,
        caller: Caller,
    ) -> Result<ConfigInfo, Failure> {
        let edit = request.edit().map_err(|reason| {
            failure(Code::Usage, reason).hint("`cluster.config` shows what can be set")
        })?;
        configure(self, edit, caller).await
    }
}

impl Handles<ops::ClusterConfigHistory, Caller> for Context {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<ConfigHistory, Failure> {
        let history = |state: &ClusterState| state.config().map(ConfigHistory::of);
        Ok(self.linearizable(history).await?.unwrap_or(ConfigHistory { items: Vec::new() }))
    }
}

impl Handles<ops::ClusterConfigRollback, Caller> for Context {
    async fn handle(
        &self,
        request: ConfigRollbackRequest,
        caller: Caller,
    ) -> Result<ConfigInfo, Failure> {
        configure(self, Edit::RollBack(request.revision), caller).await
    }
}

impl Handles<ops::RolesDecided, Caller> for Context {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<RoleHistory, Failure> {
        let history = |state: &ClusterState| {
            RoleHistory::of(state.decisions().map_or(&[], |decisions| decisions.all()))
        };
        self.linearizable(history).await
    }
}

impl Handles<ops::RolesPlanned, Caller> for Context {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<RolePlan, Failure> {
        self.linearizable(|_| ()).await?;
        role_plan(self).ok_or_else(no_cluster)
    }
}
