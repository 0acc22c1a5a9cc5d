//! Health, rates and history of a cluster with one master and two workers.

use super::*;
use crate::alert::{AlertKey, AlertKind};
use crate::command::Op;
use crate::fixture::{World, pin_spec};
use crate::level::Level;
use crate::pin::{PinSpec, ReplicaState};
use crate::rebalance::driver::Progress;
use crate::rebalance::report;
use crate::rebalance::rows::RebalanceStep;
use crate::setting::Setting;

const WALL_MS: u64 = 1_800_000_000_000;

fn contact(away: &[u64]) -> Contact {
    let away = away.iter().copied().map(NodeId).collect();
    Contact { leader: Some(NodeId(1)), term: 2, away, ..Contact::default() }
}

/// Each member may store 10,000 bytes, and member 2 has stored `used_bytes`.
fn facts(world: &World, contact: Contact, used_bytes: u64) -> Facts {
    let usage =
        |node, used_bytes| (NodeId(node), Usage { blocks: 1, used_bytes, max_bytes: 10_000 });
    let readings = LeaderReadings {
        usage: vec![usage(1, 0), usage(2, used_bytes), usage(3, 0)],
        raft_lag: vec![(NodeId(1), 0)],
        ..LeaderReadings::default()
    };
    Facts::of_master(&world.state, contact, &readings, Visibility::All)
}

fn overview(facts: &Facts) -> Overview {
    Recorder::default().overview(0, WALL_MS, facts, true)
}

/// With one pin of 100 bytes that needs both workers.
fn replicated() -> World {
    let mut world = World::with_workers(2);
    world.pin(100, (2, 2), &[2, 3]);
    world.report(100, 2, ReplicaState::Pinned);
    world.report(100, 3, ReplicaState::Pinned);
    world
}

#[test]
fn the_most_serious_problem_is_named_with_its_cause() {
    let world = replicated();
    let health = |away: &[u64], used_bytes| {
        let health = overview(&facts(&world, contact(away), used_bytes)).health;
        assert_eq!(health.remedy.is_none(), health.level == HealthLevel::Healthy);
        format!("{}: {}", health.level, health.summary)
    };
    assert!(health(&[], 100).starts_with("healthy: "));
    assert_eq!(health(&[], 9_900), "degraded: Free space is low: node-2 is nearly full");
    assert_eq!(health(&[3], 9_900), "degraded: 1 pin is under-replicated because node-3 is away");
    assert_eq!(
        health(&[2, 3], 0),
        "critical: 1 pin is unavailable because node-2, node-3 are away"
    );
}

#[test]
fn space_leaves_out_lost_members() {
    let mut world = replicated();
    let space = |world: &World| {
        let space = overview(&facts(world, contact(&[]), 400)).space.unwrap();
        (space.used_bytes, space.promised_bytes, space.free_bytes)
    };
    assert_eq!(space(&world), (400, Some(200), 29_600));
    world.set_liveness(3, Liveness::Lost);
    assert_eq!(space(&world), (400, Some(100), 19_600));
}

#[test]
fn the_time_left_falls_while_one_large_replica_is_fetched() {
    let mut world = World::with_workers(2);
    world.pin(6_000, (1, 1), &[2]);
    let mut recorder = Recorder::default();
    let mut sample = |world: &World, now_ms, used_bytes| {
        let facts = facts(world, contact(&[]), used_bytes);
        recorder.record(now_ms, &facts);
        let it = recorder.overview(now_ms, WALL_MS, &facts, true).transfers.unwrap();
        (it.bytes_left, it.bytes_per_s, it.time_left_ms)
    };
    assert_eq!(sample(&world, 0, 0), (6_000, 0, None));
    assert_eq!(sample(&world, 10_000, 1_000), (5_000, 100, Some(50_000)));
    assert_eq!(sample(&world, 20_000, 2_000), (4_000, 100, Some(40_000)));
    assert_eq!(sample(&world, 50_000, 2_000), (4_000, 0, None));
    world.report(6_000, 2, ReplicaState::Pinned);
    assert_eq!(sample(&world, 60_000, 6_000), (0, 100, None));
}

#[test]
fn there_is_no_time_left_for_a_replica_without_a_source() {
    let (mut world, mut recorder) = (World::with_workers(2), Recorder::default());
    world.pin(6_000, (1, 2), &[2, 3]);
    world.report(6_000, 3, ReplicaState::Pinned);
    recorder.record(0, &facts(&world, contact(&[]), 0));
    recorder.record(10_000, &facts(&world, contact(&[]), 1_000));
    let left =
        |away| recorder.transfers(&facts(&world, contact(away), 1_000)).unwrap().time_left_ms;
    assert_eq!((left(&[]), left(&[3])), (Some(50_000), None));
}

#[test]
fn without_sizes_the_time_left_goes_by_completed_replicas() {
    let mut world = World::with_workers(2);
    for n in 0..4 {
        let spec = PinSpec { size_bytes: None, ..pin_spec(n, 1, 1) };
        world.run(Op::Pin { spec, holders: vec![NodeId(2)] });
    }
    let mut recorder = Recorder::default();
    recorder.record(0, &facts(&world, contact(&[]), 0));
    world.report(0, 2, ReplicaState::Pinned);
    let facts = facts(&world, contact(&[]), 50);
    recorder.record(10_000, &facts);
    let overview = recorder.overview(10_000, WALL_MS, &facts, true);
    let transfers = overview.transfers.unwrap();
    assert_eq!((transfers.replicas_per_min, transfers.time_left_ms), (6, Some(30_000)));
    assert_eq!(overview.space.unwrap().replicas_without_size, 4);
}

#[test]
fn the_history_keeps_an_hour_and_its_short_outages() {
    let (world, mut recorder) = (replicated(), Recorder::default());
    let (well, degraded) = (facts(&world, contact(&[]), 0), facts(&world, contact(&[3]), 0));
    let end_ms = 2 * HISTORY_MS;
    for now_ms in (0..=end_ms).step_by(5_000) {
        recorder.record(now_ms, if now_ms == end_ms - 20_000 { &degraded } else { &well });
    }
    let history = recorder.overview(end_ms, WALL_MS, &well, true).history;
    assert_eq!((history.len(), history[119].at_ms), (120, WALL_MS));
    let risks: Vec<_> = history[117..].iter().map(|it| (it.members_up, it.pins_at_risk)).collect();
    assert_eq!(risks, [(3, Some(0)), (2, Some(1)), (3, Some(0))]);
    let restricted = recorder.overview(end_ms, WALL_MS, &well, false).history;
    assert!(restricted.iter().all(|it| it.pins.is_none() && it.pins_at_risk.is_none()));
}

#[test]
fn without_a_quorum_the_last_known_state_has_its_age() {
    let world = replicated();
    let why = NoQuorum { voters: 1, missing: vec![NodeId(1)], unled_ms: 7_000 };
    let cut_off = Contact { leader: None, no_quorum: Some(why), ..contact(&[1]) };
    let of_master = overview(&facts(&world, cut_off.clone(), 0));
    assert_eq!((of_master.stale, of_master.age_ms, of_master.transfers), (true, 7_000, None));
    assert_eq!(of_master.members[0].raft_lag, None);

    let (members, last) = (world.state.members(), overview(&facts(&world, contact(&[]), 400)));
    let of_worker = last_known(members, cut_off, Some((9_000, &last)), WALL_MS);
    assert_eq!((of_worker.age_ms, of_worker.pins, of_worker.space), (9_000, last.pins, last.space));
    assert_eq!(of_worker.health.level, HealthLevel::Critical);
    assert_eq!(of_worker.members[0].state, MemberState::Away);

    let unanswered = last_known(members, contact(&[]), None, WALL_MS);
    assert_eq!((unanswered.health.level, unanswered.pins), (HealthLevel::Unknown, None));
}

#[test]
fn a_master_that_has_not_dialled_the_members_yet_reports_no_damage() {
    let (world, dialled) = (replicated(), contact(&[2, 3]));
    let level = |contact| overview(&facts(&world, contact, 0)).health.level;
    assert_eq!(level(Contact { is_dialling: true, ..dialled.clone() }), HealthLevel::Unknown);
    assert_eq!(level(dialled), HealthLevel::Critical);
}

#[test]
fn an_alert_degrades_the_health_unless_it_is_silenced_or_the_counters_know_better() {
    let world = replicated();
    let level = |kind, silenced| {
        let alert = Alert::new(AlertKey { kind, node: None }, "cause".into(), "hint".into(), 0);
        let mut overview = overview(&facts(&world, contact(&[]), 0));
        add_alerts(&mut overview, vec![Alert { silenced, ..alert }]);
        assert_eq!(overview.alerts.map(|alerts| alerts.len()), Some(1));
        overview.health.level
    };
    assert_eq!(level(AlertKind::CorruptBlocks, false), HealthLevel::Degraded);
    assert_eq!(level(AlertKind::CorruptBlocks, true), HealthLevel::Healthy);
    assert_eq!(level(AlertKind::PinsUnavailable, false), HealthLevel::Healthy);
}

#[test]
fn rebalancing_is_shown_while_it_runs() {
    let mut world = replicated();
    world.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
    let mut remaining_after = |step| {
        world.run(Op::Rebalance(step));
        let progress = Progress { waiting: None, remaining_bytes: Some(700) };
        let rebalance = report::overview(&world.state, progress, 0);
        let readings = LeaderReadings { rebalance, ..LeaderReadings::default() };
        let facts = Facts::of_master(&world.state, contact(&[]), &readings, Visibility::All);
        overview(&facts).transfers.unwrap().rebalance.map(|run| run.remaining_bytes)
    };
    assert_eq!(remaining_after(RebalanceStep::Start { automatic: false }), Some(Some(700)));
    assert_eq!(remaining_after(RebalanceStep::Stop), None);
}
