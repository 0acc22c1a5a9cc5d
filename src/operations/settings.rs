//! The cluster's configuration, and what is decided about roles.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::cluster::masters;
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

use super::{Caller, Operations, failure, no_cluster};

impl Operations {
    /// The member whose user asks.
    pub(super) fn by(&self, caller: Caller) -> Result<NodeId, Failure> {
        let cluster = self.parts.cluster.as_ref().ok_or_else(no_cluster)?;
        Ok(caller.member.unwrap_or(cluster.node))
    }

    /// A change of a role that a user asks for, remembered as soon as every member knows how.
    pub(super) fn role_change(
        &self,
        node: NodeId,
        role: Role,
        caller: Caller,
    ) -> Result<Op, Failure> {
        let consensus = self.parts.consensus().ok_or_else(no_cluster)?;
        if !consensus.state.read(ClusterState::level).has(Feature::Config) {
            return Ok(Op::SetRole { node, role });
        }
        let why = Why::Asked { by: self.by(caller)? };
        Ok(Op::Decide { decision: Decision { node, role, why, candidates: Vec::new() } })
    }

    /// What the cluster will do about roles by itself, as this leader sees it.
    pub(super) fn role_plan(&self) -> Option<RolePlan> {
        let cluster = self.parts.cluster.as_ref()?;
        let now_ms = cluster.consensus.time(cluster.node, self.parts.clock.wall_ms()).stamp_ms;
        let interval = cluster.outlook.interval;
        let mut plan =
            masters::consult(&cluster.consensus, &cluster.heard, interval, now_ms, |facts, fit| {
                RolePlan::of(&facts.plan(fit), facts.exchange(fit), now_ms)
            });
        plan.advice.extend(self.weak_members());
        Some(plan)
    }

    async fn configure(&self, edit: Edit, caller: Caller) -> Result<ConfigInfo, Failure> {
        let consensus = self.parts.consensus().ok_or_else(no_cluster)?;
        if !consensus.state.read(|state| state.config().is_some()) {
            let message = "the cluster has no configuration yet".to_owned();
            return Err(failure(Code::Conflict, message).hint(
                "it is created once all members support it; `cluster.programs` shows \
                 their versions",
            ));
        }
        let op = Op::Configure { by: self.by(caller)?, edit };
        let is_its_own = |code| code == Code::Usage || code == Code::Conflict;
        self.submit_to_see(op, caller).await.map_err(|failure| {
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
}

fn config_info(state: &ClusterState) -> ConfigInfo {
    state.config().map_or_else(|| ConfigInfo::of(&Config::default()), ConfigInfo::of)
}

impl Handles<ops::ClusterConfig, Caller> for Operations {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<ConfigInfo, Failure> {
        self.linearizable(config_info).await
    }
}

impl Handles<ops::ClusterConfigSet, Caller> for Operations {
    async fn handle(
        &self,
        request: ConfigSetRequest,
        caller: Caller,
    ) -> Result<ConfigInfo, Failure> {
        let edit = request.edit().map_err(|reason| {
            failure(Code::Usage, reason).hint("`cluster.config` shows what can be set")
        })?;
        self.configure(edit, caller).await
    }
}

impl Handles<ops::ClusterConfigHistory, Caller> for Operations {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<ConfigHistory, Failure> {
        let history = |state: &ClusterState| state.config().map(ConfigHistory::of);
        Ok(self.linearizable(history).await?.unwrap_or(ConfigHistory { items: Vec::new() }))
    }
}

impl Handles<ops::ClusterConfigRollback, Caller> for Operations {
    async fn handle(
        &self,
        request: ConfigRollbackRequest,
        caller: Caller,
    ) -> Result<ConfigInfo, Failure> {
        self.configure(Edit::RollBack(request.revision), caller).await
    }
}

impl Handles<ops::RolesDecided, Caller> for Operations {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<RoleHistory, Failure> {
        let history = |state: &ClusterState| {
            RoleHistory::of(state.decisions().map_or(&[], |decisions| decisions.all()))
        };
        self.linearizable(history).await
    }
}

impl Handles<ops::RolesPlanned, Caller> for Operations {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<RolePlan, Failure> {
        self.linearizable(|_| ()).await?;
        self.role_plan().ok_or_else(no_cluster)
    }
}
