//! What members offer, and which roles they could have.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::cluster::monitoring::HeardOf;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::member::Member;
use ipfs_kit_core::ops::{
    self, Handles, NodeSketch, RoleAdvice, RoleFit, RoleInfo, RoleList, RoleShowRequest,
};
use ipfs_kit_core::role::floors::Floors;
use ipfs_kit_core::role::policy;
use ipfs_kit_core::role::probe::Probe;
use ipfs_kit_core::setting::config::Key;

use super::{Caller, Operations, no_cluster};

impl Operations {
    /// What roles need at least.
    fn floors(&self) -> Floors {
        let consensus = self.parts.consensus();
        let config = consensus.and_then(|c| c.state.read(|state| state.config().map(Floors::of)));
        config.unwrap_or_default()
    }

    /// What this node knows of a member: its own measurements, and on the leader those of all.
    fn probe_of(&self, node: NodeId) -> Option<Probe> {
        let cluster = self.parts.cluster.as_ref()?;
        if cluster.node == node {
            let level = cluster.view.read(|view| view.level());
            return cluster.measured.read(Clone::clone).map(|probe| probe.at(level));
        }
        cluster.heard.read(|heard| heard.get(&node).and_then(HeardOf::probe))
    }

    /// Members that are below the floor of the role that they have, as far as this node knows.
    pub(super) fn weak_members(&self) -> Vec<String> {
        let Some(cluster) = &self.parts.cluster else { return Vec::new() };
        let floors = self.floors();
        let members: Vec<_> = cluster.view.read(|view| {
            view.members().values().map(|member| (member.id, member.spec.role)).collect()
        });
        let note = |(node, role): (NodeId, _)| {
            let concern = floors.concern(&self.probe_of(node)?, role)?;
            Some(format!("{node} is below the requirements for a {role}: {concern}"))
        };
        members.into_iter().filter_map(note).collect()
    }

    /// What people could do about roles; only the leader knows all of it.
    pub(super) fn role_notes(&self) -> Vec<String> {
        let leads = self.parts.consensus().is_some_and(|consensus| consensus.leading());
        let plan = leads.then(|| self.role_plan()).flatten();
        plan.map_or_else(|| self.weak_members(), |plan| plan.advice)
    }
}

impl Handles<ops::RoleShow, Caller> for Operations {
    async fn handle(&self, request: RoleShowRequest, _: Caller) -> Result<RoleList, Failure> {
        let members: Vec<Member> =
            self.linearizable(|state| state.members().values().cloned().collect()).await?;
        let one = request.node.as_deref().map(|node| self.find_named(node)).transpose()?;
        let floors = self.floors();
        let items = members.into_iter().filter(|member| one.is_none_or(|one| one == member.id));
        let items = items.map(|Member { id, spec, .. }| {
            RoleInfo::judge(&floors, (id, spec.name, spec.role), self.probe_of(id))
        });
        Ok(RoleList { floors, items: items.collect() })
    }
}

impl Handles<ops::RoleAdvised, Caller> for Operations {
    async fn handle(&self, newcomer: NodeSketch, _: Caller) -> Result<RoleAdvice, Failure> {
        let consensus = self.parts.consensus().ok_or_else(no_cluster)?;
        let (floors, probe) = (self.floors(), newcomer.probe());
        let (role, reason) = consensus.state.read(|state| {
            let wanted = state.config().and_then(|config| config.get(Key::MastersWanted));
            policy::advise(state.members(), wanted, &floors, &probe)
        });
        Ok(RoleAdvice { role, reason, suits: RoleFit::of(&floors, &probe) })
    }
}
