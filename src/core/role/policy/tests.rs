//! Roles that the cluster decides by itself.

use super::*;
use crate::command::{Command, Op, RequestId};
use crate::fixture::{World, member};
use crate::id::Incarnation;
use crate::level::Level;
use crate::role::decision::Decided;
use crate::setting::Setting;
use crate::setting::config::{Edit, Values};

const MINUTE_MS: u64 = 60_000;

struct Cluster {
    members: Rows<Member>,
    config: Config,
    decisions: Decisions,
}

impl Cluster {
    fn of(masters: u64, workers: u64) -> Self {
        let mut members = Rows::new();
        for id in 1..=masters + workers {
            let role = if id <= masters { Role::Master } else { Role::Worker };
            let mut member = member(id, role);
            member.raft = if id <= masters { RaftStanding::Voter } else { RaftStanding::None };
            members.insert(member.id, member);
        }
        Self { members, config: Config::default(), decisions: Decisions::default() }
    }

    fn with(mut self, values: Values) -> Self {
        self.config = self.config.edited(&Edit::Begin(values), NodeId(1), 0).unwrap();
        self
    }

    fn edit(&mut self, node: u64, edit: impl FnOnce(&mut Member)) {
        edit(self.members.get_mut(&NodeId(node)).unwrap());
    }

    fn lose(&mut self, node: u64, at_ms: u64) {
        self.edit(node, |member| (member.liveness, member.since_ms) = (Liveness::Lost, at_ms));
    }

    fn plan(&self, now_ms: u64) -> Plan {
        let Self { members, config, decisions } = self;
        Facts { members, config, decisions, now_ms }.plan(|_| Some(1))
    }

    fn next(&self, now_ms: u64) -> (u64, Decision) {
        match self.plan(now_ms) {
            Plan::Next(Planned { due_ms, decision }) => (due_ms, decision),
            other => panic!("{other:?}"),
        }
    }

    /// Does what was planned, and lets Raft follow.
    fn carry_out(&mut self, at_ms: u64) {
        let (due_ms, decision) = self.next(at_ms);
        assert!(due_ms <= at_ms, "not before {due_ms}");
        if let Why::Replaces { lost, .. } = decision.why {
            self.edit(lost.0, |m| (m.spec.role, m.raft) = (Role::Worker, RaftStanding::None));
        }
        let master = (Role::Master, RaftStanding::Voter);
        self.edit(decision.node.0, |m| (m.spec.role, m.raft) = master);
        let decided = Decided { at_ms, index: at_ms, from: Role::Worker, decision };
        self.decisions = self.decisions.with(decided);
    }
}

#[test]
fn nothing_happens_while_nothing_is_missing() {
    assert_eq!(Cluster::of(3, 3).plan(MINUTE_MS), Plan::Settled);
    assert_eq!(Cluster::of(1, 1).plan(MINUTE_MS), Plan::Settled);
    let five = Cluster::of(5, 1).with([(Key::MastersWanted, Some(3))].into());
    assert_eq!(five.plan(MINUTE_MS), Plan::Settled, "nobody loses a role by itself");
}

#[test]
fn a_master_is_replaced_once_it_was_lost_for_long() {
    let mut cluster = Cluster::of(3, 2);
    cluster.lose(2, MINUTE_MS);
    let (due_ms, decision) = cluster.next(2 * MINUTE_MS);
    assert_eq!((due_ms, decision.node), (11 * MINUTE_MS, NodeId(4)));
    assert_eq!(decision.why, Why::Replaces { lost: NodeId(2), lost_ms: 10 * MINUTE_MS });
    cluster.carry_out(due_ms);
    assert_eq!(cluster.plan(due_ms), Plan::Settled);
    cluster.edit(2, |member| member.liveness = Liveness::Alive);
    assert_eq!(cluster.plan(due_ms), Plan::Settled, "the lost one returns as a worker");
}

#[test]
fn the_best_worker_is_taken_first_of_all_one_in_a_zone_without_a_master() {
    let mut cluster = Cluster::of(3, 4);
    for (node, zone) in [(1, "a"), (2, "b"), (3, "c"), (4, "a"), (5, "a"), (6, "c"), (7, "b")] {
        cluster.edit(node, |member| member.spec.zone = zone.into());
    }
    cluster.lose(3, 0);
    let Cluster { members, config, decisions } = &cluster;
    let facts = Facts { members, config, decisions, now_ms: 20 * MINUTE_MS };
    let best = |suitability: fn(&Member) -> Option<u32>| match facts.plan(suitability) {
        Plan::Next(planned) => Some(planned.decision.node),
        _ => None,
    };
    assert_eq!(best(|_| Some(1)), Some(NodeId(6)), "c has no master any more");
    assert_eq!(best(|m| (m.id != NodeId(6)).then_some(m.id.0 as u32)), Some(NodeId(7)));
    assert_eq!(best(|_| None), None);
}

#[test]
fn one_master_is_exchanged_at_a_time_with_a_pause() {
    let mut cluster = Cluster::of(5, 3);
    cluster.lose(1, 0);
    cluster.lose(2, 1);
    cluster.carry_out(10 * MINUTE_MS);
    cluster.edit(6, |member| member.raft = RaftStanding::Learner);
    let moving = Plan::Stuck { lost: Some(NodeId(2)), obstacle: Obstacle::Moving(NodeId(6)) };
    assert_eq!(cluster.plan(20 * MINUTE_MS), moving);
    cluster.edit(6, |member| member.raft = RaftStanding::Voter);
    assert_eq!(cluster.next(10 * MINUTE_MS).0, 11 * MINUTE_MS);
}

#[test]
fn a_worker_that_comes_and_goes_is_not_taken_while_others_are_there() {
    let mut cluster = Cluster::of(3, 2);
    cluster.lose(1, 0);
    cluster.edit(4, |member| member.since_ms = 10 * MINUTE_MS - 1);
    let (due_ms, decision) = cluster.next(10 * MINUTE_MS);
    assert_eq!((due_ms, decision.node), (10 * MINUTE_MS, NodeId(5)));
    cluster.lose(5, 0);
    assert_eq!(cluster.next(10 * MINUTE_MS).0, 10 * MINUTE_MS - 1 + SETTLED_MS);
}

#[test]
fn free_places_are_filled_up_to_an_odd_number() {
    let wanted = |masters: u64| Values::from([(Key::MastersWanted, Some(masters))]);
    let stuck = Plan::Stuck { lost: None, obstacle: Obstacle::NoCandidate };
    assert_eq!(Cluster::of(1, 1).with(wanted(3)).plan(MINUTE_MS), stuck, "two are no better");
    let mut cluster = Cluster::of(1, 2).with(wanted(3));
    cluster.carry_out(MINUTE_MS);
    // Two masters are not left standing.
    cluster.carry_out(MINUTE_MS);
    assert_eq!(cluster.plan(MINUTE_MS), Plan::Settled);
}

#[test]
fn people_can_switch_it_off() {
    let mut cluster = Cluster::of(3, 2).with([(Key::ReplaceAfter, None)].into());
    cluster.lose(1, 0);
    let off = Plan::Stuck { lost: Some(NodeId(1)), obstacle: Obstacle::Off };
    assert_eq!(cluster.plan(u64::MAX), off);
}

#[test]
fn a_newcomer_is_a_master_where_one_is_missing_and_it_can_be_one() {
    let (floors, strong) = (Floors::default(), Probe { uptime_ms: u64::MAX, ..Probe::default() });
    let slow = Probe { sync_us: Some(500_000), ..strong.clone() };
    let full = Probe { disk_free_bytes: Some(1), ..strong.clone() };
    let advise = |masters, wanted, probe: &Probe| {
        let cluster = Cluster::of(masters, 2);
        advise(&cluster.members, wanted, &floors, probe).0
    };
    assert_eq!(advise(1, None, &strong), Role::Master);
    assert_eq!(advise(1, None, &slow), Role::Worker);
    assert_eq!(advise(3, None, &strong), Role::Worker);
    assert_eq!(advise(3, Some(5), &strong), Role::Master);
    assert_eq!(advise(1, None, &full), Role::Leecher);
    let mut cluster = Cluster::of(3, 1);
    cluster.lose(3, 0);
    assert_eq!(super::advise(&cluster.members, None, &floors, &strong).0, Role::Master);
}

#[test]
fn a_master_that_waits_to_leave_does_not_keep_a_lost_one_from_being_replaced() {
    let mut cluster = Cluster::of(3, 1);
    cluster.lose(3, 0);
    cluster.edit(2, |member| member.liveness = Liveness::Draining);
    assert_eq!(cluster.next(10 * MINUTE_MS).1.node, NodeId(4));
}

/// The advice for three masters and some workers, each with its zone and its suitability.
fn advice(machines: &[(&str, u32)]) -> Option<String> {
    let mut cluster = Cluster::of(3, machines.len() as u64 - 3);
    for (node, (zone, _)) in (1..).zip(machines) {
        cluster.edit(node, |member| member.spec.zone = (*zone).into());
    }
    let Cluster { members, config, decisions } = &cluster;
    let facts = Facts { members, config, decisions, now_ms: MINUTE_MS };
    let exchange = facts.exchange(|member| Some(machines[member.id.0 as usize - 1].1));
    exchange.map(|exchange| exchange.to_string())
}

#[test]
fn a_zone_with_most_masters_is_named_if_a_worker_elsewhere_would_help() {
    assert_eq!(
        advice(&[("a", 700), ("a", 800), ("b", 800), ("b", 900), ("c", 600)]).unwrap(),
        "if zone \"a\" fails, the masters lose their majority: promote n5, then demote n1"
    );
    assert_eq!(advice(&[("a", 700), ("a", 800), ("b", 800), ("b", 900)]), None, "then b is full");
    assert_eq!(advice(&[("", 700), ("", 800), ("", 800), ("b", 900)]), None, "nobody knows where");
}

#[test]
fn a_much_better_worker_is_named_unless_it_would_crowd_a_zone() {
    assert_eq!(
        advice(&[("", 800), ("", 200), ("", 800), ("", 900)]).unwrap(),
        "n4 (900) would be a much better master than n2 (200): promote n4, then demote n2"
    );
    assert_eq!(advice(&[("", 800), ("", 400), ("", 0), ("", 900)]), None);
    assert_eq!(advice(&[("a", 800), ("b", 200), ("c", 800), ("a", 900)]), None);
}

#[test]
fn a_decision_has_no_effect_if_its_stamp_is_earlier_than_it_is_due() {
    let mut world = World::with_workers(5);
    world.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
    world.run(Op::Configure { by: NodeId(1), edit: Edit::Begin(Values::new()) });
    let is_accepted = |world: &mut World, at_ms, node, why| {
        let decision =
            Decision { node: NodeId(node), role: Role::Master, why, candidates: Vec::new() };
        let request = RequestId { node: NodeId(6), incarnation: Incarnation(1), seq: 1 };
        let command = Command { request, op: Op::Decide { decision } };
        assert_eq!(world.state.foresee(&command), None, "an idle cluster's time lags");
        world.run_at(at_ms, command.op);
        world.state.members()[&NodeId(node)].spec.role == Role::Master
    };
    let (fills, begin_ms) = (|masters| Why::Fills { masters, wanted: 5 }, world.state.clock_ms());
    assert!(is_accepted(&mut world, begin_ms, 2, fills(1)));
    assert!(is_accepted(&mut world, begin_ms, 3, fills(2)));
    assert!(!is_accepted(&mut world, begin_ms + MINUTE_MS - 1, 4, fills(3)));
    assert!(is_accepted(&mut world, begin_ms + MINUTE_MS, 4, fills(3)));

    world.set_liveness(2, Liveness::Lost);
    let due_ms = world.state.members()[&NodeId(2)].since_ms + 10 * MINUTE_MS;
    let replaces = Why::Replaces { lost: NodeId(2), lost_ms: 10 * MINUTE_MS };
    assert!(!is_accepted(&mut world, due_ms - 1, 5, replaces));
    assert!(is_accepted(&mut world, due_ms, 5, replaces));
}
