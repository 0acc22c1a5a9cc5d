//! What members offer, and which roles they could have.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::cluster::masters;
use ipfs_kit_actors::cluster::monitoring::HeardOf;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::member::Member;
use ipfs_kit_core::ops::{
    self, Handles, NodeSketch, RoleAdvice, RoleFit, RoleInfo, RoleList, RolePlan, RoleShowRequest,
};
use ipfs_kit_core::role::floors::Floors;
use ipfs_kit_core::role::probe::Probe;
use ipfs_kit_core::role::{advice, policy};
use ipfs_kit_core::setting::config::Key;

use crate::members::find_named;
use crate::{Caller, Context};

/// What roles need at least.
fn floors(ctx: &Context) -> Floors {
    let consensus = ctx.consensus();
    let config = consensus.state.read(|state| state.config().map(Floors::of));
    config.unwrap_or_default()
}

/// What this node knows of a member: its own measurements, and on the leader those of all.
fn probe_of(ctx: &Context, node: NodeId) -> Option<Probe> {
    let cluster = &ctx.cluster;
    if cluster.node == node {
        let level = cluster.view.read(|view| view.level());
        return cluster.measured.read(Clone::clone).map(|probe| probe.at(level));
    }
    cluster.heard.read(|heard| heard.get(&node).and_then(HeardOf::probe))
}

/// Members that are below the floor of the role that they have, as far as this node knows.
fn weak_members(ctx: &Context) -> Vec<String> {
    let cluster = &ctx.cluster;
    let floors = floors(ctx);
    let members: Vec<_> = cluster
        .view
        .read(|view| view.members().values().map(|member| (member.id, member.spec.role)).collect());
    let note = |(node, role): (NodeId, _)| {
        let concern = floors.concern(&probe_of(ctx, node)?, role)?;
        Some(format!("{node} is below the requirements for a {role}: {concern}"))
    };
    members.into_iter().filter_map(note).collect()
}

/// What people could do about roles; only the leader knows all of it.
pub fn role_notes(ctx: &Context) -> Vec<String> {
    let leads = ctx.consensus().leading();
    let plan = leads.then(|| role_plan(ctx)).flatten();
    plan.map_or_else(|| weak_members(ctx), |plan| plan.advice)
}

impl Handles<ops::RoleShow, Caller> for Context {
    async fn handle(&self, request: RoleShowRequest, _: Caller) -> Result<RoleList, Failure> {
        let members: Vec<Member> =
            self.linearizable(|state| state.members().values().cloned().collect()).await?;
        let one = request.node.as_deref().map(|node| find_named(self, node)).transpose()?;
        let floors = floors(self);
        let items = members.into_iter().filter(|member| one.is_none_or(|one| one == member.id));
        let items = items.map(|Member { id, spec, .. }| {
            RoleInfo::judge(&floors, (id, spec.name, spec.role), probe_of(self, id))
        });
        Ok(RoleList { floors, items: items.collect() })
    }
}

impl Handles<ops::RoleAdvised, Caller> for Context {
    async fn handle(&self, newcomer: NodeSketch, _: Caller) -> Result<RoleAdvice, Failure> {
        let consensus = self.consensus();
        let (floors, probe) = (floors(self), newcomer.probe());
        let (role, reason) = consensus.state.read(|state| {
            let wanted = state.config().and_then(|config| config.get(Key::MastersWanted));
            policy::advise(state.members(), wanted, &floors, &probe)
        });
        Ok(RoleAdvice { role, reason, suits: RoleFit::of(&floors, &probe) })
    }
}

/// What the cluster will do about roles by itself, as this leader sees it.
pub(crate) fn role_plan(ctx: &Context) -> Option<RolePlan> {
    let cluster = &ctx.cluster;
    let now_ms = cluster.consensus.time(cluster.node, ctx.clock.wall_ms()).stamp_ms;
    let interval = cluster.outlook.interval;
    let mut plan =
        masters::consult(&cluster.consensus, &cluster.heard, interval, now_ms, |facts, fit| {
            advice::describe(&facts.plan(fit), facts.exchange(fit), now_ms)
        });
    plan.advice.extend(weak_members(ctx));
    Some(plan)
}
