//! The operator: changes the cluster itself while users work in it and things go wrong.
//!
//! Whatever the product has for it is a line of `ACTS`. An act may be refused or get lost; it is the product's part
//! to refuse what would harm. Only what no product can know is left out here: nobody throws away the last copy,
//! or the last master that some member knows.

mod maintenance;
mod settings;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use ipfs_kit_actors::api;
use ipfs_kit_core::cluster::token::JoinToken;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::member::{Liveness, RaftStanding, Role};
use ipfs_kit_core::ops::{
    NodeLeave, NodeLs, NodeRequest, NodeRm, NodeRole, NodeRoleRequest, Nothing, TokenCreate,
    TokenCreateRequest,
};
use ipfs_kit_core::role::decision::{Decided, Why};
use tokio::task::JoinHandle;

use super::client::ask;
use crate::checkers::remotes;
use crate::cluster::{Cluster, JoinSite, Part, join};
use crate::rng::Rng;
use crate::stage::Stage;
use crate::world::HostId;
use crate::world::net::Outage;

/// Pause between two acts, in milliseconds.
const PAUSE_MIN_MS: u64 = 500;
const PAUSE_MAX_MS: u64 = 15_000;
/// How long the operator waits for a machine that is gone for good to count as lost, in looks and between two of them.
const LOOKS: usize = 60;
const LOOK: Duration = Duration::from_secs(1);

type Done<'a> = LocalBoxFuture<'a, Result<(), String>>;

/// Something that an operator does.
struct Act {
    /// How often, compared with the others.
    weight: u64,
    run: fn(&mut Operator) -> Done<'_>,
}

/// All of them. What the product learns to do to a cluster gets a line here.
static ACTS: [Act; 14] = [
    Act { weight: 4, run: |operator| operator.promote().boxed_local() },
    Act { weight: 4, run: |operator| operator.demote().boxed_local() },
    Act { weight: 1, run: |operator| operator.retire_to_leecher().boxed_local() },
    Act { weight: 2, run: |operator| operator.let_leave().boxed_local() },
    Act { weight: 3, run: |operator| operator.replace_wreck().boxed_local() },
    Act { weight: 3, run: |operator| operator.cordon().boxed_local() },
    Act { weight: 2, run: |operator| operator.hand_over().boxed_local() },
    Act { weight: 3, run: |operator| operator.service_masters().boxed_local() },
    Act { weight: 3, run: |operator| operator.configure().boxed_local() },
    Act { weight: 1, run: |operator| operator.roll_back().boxed_local() },
    Act { weight: 3, run: |operator| operator.welcome().boxed_local() },
    Act { weight: 1, run: |operator| operator.reweigh().boxed_local() },
    Act { weight: 1, run: |operator| operator.limit().boxed_local() },
    Act { weight: 3, run: |operator| operator.look().boxed_local() },
];

/// One operator, who does one thing after the other.
pub struct Operator {
    cluster: Rc<RefCell<Cluster>>,
    ledger: Rc<RefCell<crate::ledger::Ledger>>,
    rng: Rng,
    is_over: Rc<Cell<bool>>,
    /// Roles that were acknowledged last.
    roles: BTreeMap<NodeId, Role>,
    /// Members for whom some change was not answered: it may take effect at any time.
    unsure: BTreeSet<NodeId>,
    /// The one member that is ever cordoned, so that others remain to hold copies.
    cordoned: Option<NodeId>,
    /// The newest revision of the settings that was acknowledged.
    revision: u64,
}

/// An operator at work.
#[derive(Debug)]
pub struct AtWork {
    is_over: Rc<Cell<bool>>,
    task: JoinHandle<()>,
}

impl AtWork {
    /// Begins nothing new.
    pub fn stop(&self) {
        self.is_over.set(true);
    }

    /// Stops, and ends when what was begun is done.
    pub async fn finish(self) {
        self.stop();
        if let Err(error) = self.task.await
            && error.is_panic()
        {
            std::panic::resume_unwind(error.into_panic());
        }
    }
}

/// Sets an operator to work.
#[must_use]
pub fn begin(stage: &Stage) -> AtWork {
    let is_over = Rc::new(Cell::new(false));
    let operator = Operator {
        cluster: stage.cluster.clone(),
        ledger: stage.ledger.clone(),
        rng: Rng::new(stage.seed, "operator"),
        is_over: is_over.clone(),
        roles: BTreeMap::new(),
        unsure: BTreeSet::new(),
        cordoned: None,
        revision: 0,
    };
    AtWork { is_over, task: tokio::task::spawn_local(operator.live()) }
}

impl Operator {
    async fn live(mut self) {
        if self.rng.chance(500)
            && let Err(reason) = self.set_policy().await
        {
            self.tell(&format!("could not: {reason}"));
        }
        loop {
            let pause_ms = self.rng.within(PAUSE_MIN_MS..=PAUSE_MAX_MS);
            tokio::time::sleep(Duration::from_millis(pause_ms)).await;
            if self.is_over.get() {
                return;
            }
            let mut drawn = self.rng.within(1..=ACTS.iter().map(|act| act.weight).sum());
            let act = ACTS.iter().find(|act| {
                let is_it = drawn <= act.weight;
                drawn = drawn.saturating_sub(act.weight);
                is_it
            });
            if let Some(act) = act
                && let Err(reason) = (act.run)(&mut self).await
            {
                self.tell(&format!("could not: {reason}"));
            }
        }
    }

    fn tell(&self, what: &str) {
        self.cluster.borrow().world.trace.event(format_args!("operator: {what}"));
    }

    /// A member with this role, whether it is there or not.
    fn any(&mut self, role: Role) -> Result<(HostId, NodeId), String> {
        let of_role: Vec<_> = {
            let cluster = self.cluster.borrow();
            let members = cluster.members().filter(|m| m.role == role && !m.is_wrecked);
            members.filter_map(|machine| Some((machine.host, machine.node()?))).collect()
        };
        self.rng.pick(&of_role).copied().ok_or_else(|| format!("no {role} is there"))
    }

    /// Asks through any master: only their users may do most of this.
    async fn operate<O: ipfs_kit_core::ops::Operation>(
        &mut self,
        request: O::Request,
    ) -> Result<O::Response, String>
    where
        O::Request: std::fmt::Debug + 'static,
        O::Response: 'static,
    {
        let masters = self.cluster.borrow().running_masters();
        let at = *self.rng.pick(&masters).ok_or("no master runs")?;
        let what = format!("{} {request:?}", O::NAME);
        ask(&self.cluster, at, &what, |node| async move { api::run::<O>(&*node, request).await })
            .await
    }

    async fn set_role(&mut self, node: NodeId, role: Role) -> Result<(), String> {
        self.roles.remove(&node);
        let request = NodeRoleRequest { node: node.to_string(), role };
        let answer = self.operate::<NodeRole>(request).await;
        if answer.is_err() {
            self.unsure.insert(node);
        } else if !self.unsure.contains(&node) {
            self.roles.insert(node, role);
        }
        answer.map(drop)
    }

    async fn promote(&mut self) -> Result<(), String> {
        let (_, node) = self.any(Role::Worker)?;
        self.set_role(node, Role::Master).await
    }

    async fn demote(&mut self) -> Result<(), String> {
        let (_, node) = self.any(Role::Master)?;
        self.set_role(node, Role::Worker).await
    }

    async fn retire_to_leecher(&mut self) -> Result<(), String> {
        let (_, node) = self.any(Role::Worker)?;
        self.set_role(node, Role::Leecher).await?;
        self.set_role(node, Role::Worker).await
    }

    /// Enough holders stay for every pin, and somebody who may be lost.
    fn can_spare_a_holder(&self) -> Result<(), String> {
        let cluster = self.cluster.borrow();
        let holders =
            cluster.members().filter(|m| m.role != Role::Leecher).filter_map(|m| m.node());
        match holders.filter(|node| !cluster.may_be_gone(*node)).count() {
            holders @ ..=4 => Err(format!("only {holders} can hold copies")),
            _ => Ok(()),
        }
    }

    async fn let_leave(&mut self) -> Result<(), String> {
        let role = self.rng.pick(&[Role::Worker, Role::Worker, Role::Master, Role::Leecher]);
        let role = role.copied().unwrap_or_default();
        if role != Role::Leecher {
            self.can_spare_a_holder()?;
        }
        let (_, node) = self.any(role)?;
        self.send_off(node).await
    }

    async fn send_off(&mut self, node: NodeId) -> Result<(), String> {
        if self.cluster.borrow().is_last_contact(node) {
            return Err(format!("somebody knows no master but {node}"));
        }
        self.roles.remove(&node);
        self.cluster.borrow_mut().may_go(node);
        self.operate::<NodeLeave>(NodeRequest { node: node.to_string() }).await.map(drop)
    }

    /// A machine that burns down is taken out of the cluster, once everything that it had is elsewhere.
    async fn replace_wreck(&mut self) -> Result<(), String> {
        self.can_spare_a_holder()?;
        let role = if self.rng.chance(500) { Role::Master } else { Role::Worker };
        let (host, node) = self.any(role)?;
        self.switch_off(host, Outage::Power);
        for _ in 0..LOOKS {
            tokio::time::sleep(LOOK).await;
            if self.is_spare(node) == Some(true) && !self.cluster.borrow().is_last_contact(node) {
                self.roles.remove(&node);
                self.cluster.borrow_mut().may_go(node);
                return self.remove(node).await;
            }
        }
        self.switch_on(host);
        Ok(())
    }

    /// Nobody but the operator starts it again.
    fn switch_off(&self, host: HostId, outage: Outage) {
        self.tell(&format!("{host} is off"));
        let mut cluster = self.cluster.borrow_mut();
        cluster.crash(host, outage);
        cluster.machine_mut(host).is_wrecked = true;
    }

    fn switch_on(&self, host: HostId) {
        let mut cluster = self.cluster.borrow_mut();
        cluster.machine_mut(host).is_wrecked = false;
        cluster.start(host);
    }

    /// Nobody else can take a wreck out: it is asked for until it is so.
    async fn remove(&mut self, node: NodeId) -> Result<(), String> {
        loop {
            let request = NodeRequest { node: node.to_string() };
            match self.operate::<NodeRm>(request).await {
                Ok(_) => return Ok(()),
                Err(reason) if reason.starts_with(Code::NotFound.name()) => return Ok(()),
                Err(_) => tokio::time::sleep(LOOK).await,
            }
        }
    }

    /// Whether the cluster has given a member up, needs no vote of it, and every pin has a replica elsewhere or a
    /// copy on a remote.
    fn is_spare(&self, node: NodeId) -> Option<bool> {
        let lost = self.cluster.borrow().world.remote.lost();
        let (_, leader) = self.cluster.borrow().leader()?;
        leader.state(|state| {
            let is_there = |other: &NodeId| {
                *other != node && state.members().get(other).is_some_and(|m| m.is_present())
            };
            let is_lost = state
                .members()
                .get(&node)
                .is_none_or(|m| m.liveness == Liveness::Lost && m.raft == RaftStanding::None);
            is_lost
                && state.pins().iter().all(|(cid, pin)| {
                    pin.read().pinned_on().any(|on| is_there(&on))
                        || remotes::is_stored(state, &cid, &lost)
                })
        })
    }

    /// A fresh machine joins. It asks with its token until it is let in.
    async fn welcome(&mut self) -> Result<(), String> {
        let spare =
            self.cluster.borrow().machines().iter().find(|m| m.part == Part::Spare).map(|m| m.host);
        let host = spare.ok_or("no machine is free")?;
        let roles = [Role::Worker, Role::Worker, Role::Worker, Role::Master, Role::Leecher];
        let role = self.rng.pick(&roles).copied().unwrap_or_default();
        let token = self.operate::<TokenCreate>(TokenCreateRequest::of(role)).await?;
        let token = JoinToken::from_text(&token.token).map_err(|error| error.to_string())?;
        self.cluster.borrow_mut().machine_mut(host).role = role;
        loop {
            let (site, spec) = {
                let cluster = self.cluster.borrow();
                (JoinSite::of(cluster.world.host(host)), cluster.spec(host))
            };
            match join(&site, &spec, &token).await {
                Ok(membership) => {
                    let mut cluster = self.cluster.borrow_mut();
                    cluster.admit(host, membership);
                    cluster.start(host);
                    return Ok(());
                }
                Err(refused @ ipfs_kit_actors::node::membership::JoinFailure::Refused { .. }) => {
                    return Err(refused.to_string());
                }
                Err(error) => self.tell(&format!("{host} asks again: {error}")),
            }
        }
    }

    /// A node's file gives it another share of the placement, for which it is started again.
    async fn reweigh(&mut self) -> Result<(), String> {
        let (host, _) = self.any(Role::Worker)?;
        let weight = self.rng.within(1..=8) as u32;
        self.tell(&format!("{host} weighs {weight}"));
        let mut cluster = self.cluster.borrow_mut();
        cluster.machine_mut(host).weight = weight;
        cluster.crash(host, Outage::Process);
        cluster.start(host);
        Ok(())
    }

    /// Whoever answers a linearizable question shows what was acknowledged before, a former master too.
    async fn look(&mut self) -> Result<(), String> {
        let running = self.cluster.borrow().running();
        let at = self.rng.pick(&running).map(|(host, _)| *host).ok_or("no node runs")?;
        let listed = ask(&self.cluster, at, "list the members", |node| async move {
            api::run::<NodeLs>(&*node, Nothing {}).await
        });
        for info in listed.await?.items {
            if let Some(role) = self.roles.get(&info.node)
                && *role != info.role
                && !self.was_moved_by_policy(info.node)
            {
                let detail = format!("{} became a {role}, and {at} says {}", info.node, info.role);
                self.ledger.borrow_mut().accuse("ROLE-3", detail);
            }
        }
        self.look_at_settings(at).await
    }

    fn was_moved_by_policy(&self, node: NodeId) -> bool {
        let is_of = |Decided { decision, .. }: &Decided| match decision.why {
            Why::Asked { .. } => false,
            Why::Replaces { lost, .. } => lost == node || decision.node == node,
            Why::Fills { .. } => decision.node == node,
        };
        self.cluster.borrow().running().iter().any(|(_, handle)| {
            let knows = handle.state(|state| Some(state.decisions()?.all().iter().any(is_of)));
            knows.flatten() == Some(true)
        })
    }
}
