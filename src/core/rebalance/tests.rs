//! The rebalancer beside the replication planner, on a real state, with holders that obey or don't.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::driver::{Facts, Rebalancer};
use super::report::Preview;
use super::rows::{RebalanceRun, RebalanceStep};
use crate::access::Visibility;
use crate::cluster::delta::Change;
use crate::command::{Op, Outcome};
use crate::constraint::Constraint;
use crate::fixture::{World, cid, pin_spec, spec};
use crate::id::{Cid, NodeId};
use crate::invariant;
use crate::level::Level;
use crate::member::{Liveness, MemberSpec, Role};
use crate::ops::RebalancePlan;
use crate::pin::{PinSpec, ReplicaReport, ReplicaState, SharedPin};
use crate::replicas::placement::{self, Wish};
use crate::replicas::replication::{Config, Effect, Input, Planner};
use crate::setting::Setting;
use crate::setting::config::{Edit, Key};
use crate::state::ClusterState;

mod properties;
mod runs;

const KIB: u64 = 1 << 10;
const MIB: u64 = 1 << 20;

/// A leader with its state. Time passes in seconds, and a replica takes one to fetch.
struct Cluster {
    world: World,
    planner: Planner,
    rebalancer: Rebalancer,
    now_ms: u64,
    wake_ms: u64,
    proposals: VecDeque<Op>,
    /// Pins that may have a replica to fetch.
    changed: BTreeSet<Cid>,
    away: BTreeSet<NodeId>,
    /// Holders that give up on everything.
    broken: BTreeSet<NodeId>,
    free: BTreeMap<NodeId, u64>,
    /// No holder completes a replica.
    is_stalled: bool,
    begun_bytes: u64,
    /// What the replication planner has proposed for pins.
    reassignments: u64,
}

impl Cluster {
    /// A master, n1, and this many workers of weight 1 without zones.
    fn with_workers(workers: u64) -> Self {
        let mut world = World::with_workers(workers);
        world.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
        let mut cluster = Self {
            world,
            planner: Planner::default(),
            rebalancer: Rebalancer::default(),
            now_ms: 1_000_000,
            wake_ms: 0,
            proposals: VecDeque::new(),
            changed: BTreeSet::new(),
            away: BTreeSet::new(),
            broken: BTreeSet::new(),
            free: BTreeMap::new(),
            is_stalled: false,
            begun_bytes: 0,
            reassignments: 0,
        };
        cluster.change_leader();
        cluster
    }

    /// Three workers with pins of 1 MiB and two replicas, and an empty fourth one.
    fn with_newcomer(pins: u64) -> (Self, NodeId) {
        let mut cluster = Self::with_workers(3);
        for n in 0..pins {
            cluster.pin(n, MIB, 2);
        }
        cluster.pass(1);
        let newcomer = cluster.join("", 1);
        (cluster, newcomer)
    }

    fn state(&self) -> &ClusterState {
        &self.world.state
    }

    /// Everything that is not committed is lost.
    fn change_leader(&mut self) {
        (self.planner, self.rebalancer) = (Planner::new(Config::default()), Rebalancer::default());
        self.proposals.clear();
        self.planner.tell_away(self.away.clone());
        self.plan_repairs(Input::BecameLeader);
    }

    fn join(&mut self, zone: &str, weight: u32) -> NodeId {
        let number = self.state().members().len() as u64 + 1;
        let spec = MemberSpec { zone: zone.into(), weight, ..spec(number, Role::Worker) };
        let node = self.world.join(spec);
        // The fixture keeps the changes to itself, so the planner has to scan.
        self.plan_repairs(Input::Configure(Config::default()));
        node
    }

    fn pin(&mut self, n: u64, size_bytes: u64, replicas: u16) {
        let (root, nobody) = (cid(n), BTreeSet::new());
        let wish = Wish {
            cid: &root,
            size_bytes: None,
            copies: replicas.into(),
            beside: &nobody,
            avoid: &nobody,
            constraint: Constraint::ANYWHERE,
        };
        let holders = placement::choose(self.state(), &wish).holders;
        let spec = PinSpec { size_bytes: Some(size_bytes), ..pin_spec(n, replicas, replicas) };
        self.commit(Op::Pin { spec, holders });
    }

    fn set(&mut self, key: Key, value: Option<u64>) {
        let edit = Edit::Set { values: [(key, Some(value))].into(), base: None };
        assert!(self.commit(Op::Configure { by: NodeId(1), edit }).index().is_some());
    }

    fn set_away(&mut self, away: BTreeSet<NodeId>) {
        self.planner.tell_away(away.clone());
        self.away = away;
    }

    fn plan_repairs(&mut self, input: Input<'_>) {
        let mut effects = Vec::new();
        self.planner.step(self.now_ms, &self.world.state, input, &mut effects);
        for effect in effects {
            match effect {
                Effect::Propose(op) => {
                    self.reassignments += u64::from(matches!(op, Op::Reassign { .. }));
                    self.proposals.push_back(op);
                }
                Effect::WakeAt(at_ms) => self.wake_ms = at_ms,
                Effect::Note(_) => {}
            }
        }
    }

    /// A pin's complete replicas on members that stay, but no more than it wants.
    fn needed_replicas(&self, root: &Cid) -> usize {
        let Some(pin) = self.state().pins().get(root).map(SharedPin::read) else { return 0 };
        let stays = |node: &NodeId| {
            let member = &self.state().members()[node];
            member.liveness == Liveness::Alive && member.may_hold()
        };
        pin.pinned_on().filter(stays).count().min(pin.spec.replicas_max.into())
    }

    /// Every test thereby checks that neither a move nor a trim takes a needed replica.
    fn commit(&mut self, op: Op) -> Outcome {
        let root = match &op {
            Op::Rebalance(
                RebalanceStep::Begin(moving)
                | RebalanceStep::Complete(moving)
                | RebalanceStep::Cancel(moving),
            ) => Some(moving.cid.clone()),
            Op::Reassign { cid, .. } => Some(cid.clone()),
            _ => None,
        };
        let before = root.as_ref().map(|root| self.needed_replicas(root));
        let mut applied = self.world.run_at(self.now_ms, op.clone());
        let after = root.as_ref().map(|root| self.needed_replicas(root));
        assert!(after >= before, "{op:?} leaves {after:?} of {before:?} replicas");
        for change in &applied.changes {
            if let Change::Pin(edit) = change {
                self.changed.insert(edit.key.clone());
            }
        }
        self.plan_repairs(Input::Changed(&applied.changes));
        applied.outcomes.remove(0).1
    }

    fn fetch(&mut self) {
        for root in std::mem::take(&mut self.changed) {
            let Some(pin) = self.state().pins().get(&root).map(SharedPin::read) else { continue };
            let assigned = pin.replicas.iter().filter(|(_, it)| it.state == ReplicaState::Assigned);
            for (node, replica) in assigned {
                let is_up = self.state().members()[node].is_present() && !self.away.contains(node);
                if self.is_stalled || !is_up {
                    self.changed.insert(root.clone());
                    continue;
                }
                let state = match self.broken.contains(node) {
                    true => ReplicaState::failed("broken"),
                    false => ReplicaState::Pinned,
                };
                let report = ReplicaReport { cid: root.clone(), granted: replica.granted, state };
                self.commit(Op::Report { node: *node, items: vec![report] });
            }
        }
    }

    /// One step of the rebalancer; whether it has done anything, or wants to.
    fn rebalance(&mut self) -> bool {
        let facts = Facts {
            now_ms: self.now_ms,
            cluster_ms: self.now_ms,
            away: &self.away,
            repair: self.planner.status(),
            free: &self.free,
            is_measuring: false,
        };
        let mut steps = Vec::new();
        let has_more = self.rebalancer.step(&self.world.state, &facts, &mut steps);
        for step in steps {
            if let RebalanceStep::Begin(planned) = &step {
                self.begun_bytes += planned.size_bytes;
            }
            self.proposals.push_back(Op::Rebalance(step));
        }
        has_more || !self.proposals.is_empty()
    }

    fn settle(&mut self) {
        for _ in 0..100_000 {
            if let Some(op) = self.proposals.pop_front() {
                self.commit(op);
            } else if self.wake_ms <= self.now_ms {
                self.plan_repairs(Input::Tick);
            } else if !self.rebalance() {
                return;
            }
        }
        panic!("it does not settle");
    }

    fn pass(&mut self, seconds: u64) {
        for _ in 0..seconds {
            self.now_ms += 1_000;
            self.fetch();
            self.plan_repairs(Input::Tick);
            self.settle();
        }
    }

    fn start(&mut self) {
        self.commit(Op::Rebalance(RebalanceStep::Start { automatic: false }));
    }

    fn run(&self) -> RebalanceRun {
        self.state().rebalance_run().unwrap()
    }

    /// Starts a run unless one is running, and returns it once it has ended and everything is at rest.
    fn run_to_end(&mut self) -> RebalanceRun {
        self.start();
        for _ in 0..1_000 {
            self.pass(1);
            if !self.run().is_running() {
                self.assert_at_rest();
                return self.run();
            }
        }
        panic!("it does not end: {:?}, {:?}", self.run(), self.rebalancer.progress());
    }

    fn assert_at_rest(&self) {
        assert_eq!(self.state().moves(), []);
        assert_eq!(invariant::check_state(self.state()), []);
        assert_eq!(invariant::check_rest(self.state()), []);
    }

    fn plan_for(&self, visibility: Visibility) -> RebalancePlan {
        let mut preview = Preview::new(self.state(), &self.free, visibility);
        while !preview.step(self.state()) {}
        preview.plan(self.state()).unwrap()
    }

    fn plan(&self) -> RebalancePlan {
        self.plan_for(Visibility::All)
    }
}
