//! The monitor against a real state: raised once, cleared once, and delivered in order.

use std::collections::{BTreeMap, BTreeSet};

use super::monitor::{CLEAR_AFTER_MS, Monitor, Now};
use super::rules::{Facts, Measured};
use super::table::{AlertTable, HISTORY_MAX};
use super::vitals::Restarts;
use super::*;
use crate::access::Visibility;
use crate::command::{Op, Outcome};
use crate::fixture::World;
use crate::id::NodeId;
use crate::level::Level;
use crate::member::Liveness;
use crate::pin::ReplicaState;
use crate::query;
use crate::records::{TableId, Write};
use crate::replicas::replication::{Input, Planner};
use crate::setting::Setting;
use crate::setting::config::{Config, Edit, Key};

const GIB: u64 = 1 << 30;
const WORKER: NodeId = NodeId(2);
const WARM_UP_MS: u64 = 16_000;

/// A leader with one master and two workers.
struct Leader {
    world: World,
    level: Level,
    monitor: Monitor,
    planner: Planner,
    measured: BTreeMap<NodeId, Measured>,
    leading_ms: u64,
    cluster_ms: u64,
}

fn healthy() -> Measured {
    Measured { used_bytes: GIB, free_bytes: 99 * GIB, sync_us: Some(1_000), ..Measured::default() }
}

impl Leader {
    fn new() -> Self {
        let mut world = World::with_workers(2);
        world.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
        let measured = (1..=3).map(|node| (NodeId(node), healthy())).collect();
        let (monitor, planner) = (Monitor::new(WARM_UP_MS), Planner::default());
        Self {
            world,
            level: Level::KNOWN,
            monitor,
            planner,
            measured,
            leading_ms: 0,
            cluster_ms: 0,
        }
    }

    fn worker(&mut self) -> &mut Measured {
        self.measured.entry(WORKER).or_insert_with(healthy)
    }

    fn table(&self) -> AlertTable {
        AlertTable::read(self.world.state.records()).unwrap()
    }

    fn active(&self) -> Vec<AlertKind> {
        self.table().active.keys().map(|key| key.kind).collect()
    }

    fn decide(&mut self) -> Vec<Write> {
        let (table, state) = (self.table(), &self.world.state);
        self.planner.step(self.cluster_ms, state, Input::BecameLeader, &mut Vec::new());
        let facts = Facts {
            config: &Config::default(),
            members: state.members(),
            away: &BTreeSet::new(),
            measured: &self.measured,
            pins: query::pin_summary(state, &BTreeSet::new(), Visibility::All),
            planner: Some(self.planner.status()),
            jump: None,
            failing_webhooks: 0,
            failing_remotes: &[],
            overdue_names: &[],
            records: state.records(),
            level: self.level,
        };
        let now = Now { leading_ms: self.leading_ms, cluster_ms: self.cluster_ms };
        self.monitor.step(now, &facts, &table, None)
    }

    fn commit(&mut self, writes: Vec<Write>) -> bool {
        let op = Op::WriteRecords { table: TableId::ALERTS, writes };
        !matches!(self.world.run(op), Outcome::Refused(_))
    }

    /// Evaluates once a second.
    fn pass(&mut self, ms: u64) {
        for _ in 0..ms / 1_000 {
            (self.leading_ms, self.cluster_ms) = (self.leading_ms + 1_000, self.cluster_ms + 1_000);
            let writes = self.decide();
            assert!(writes.is_empty() || self.commit(writes));
        }
    }

    fn set_worker(&mut self, liveness: Liveness) {
        self.world.set_liveness(WORKER.0, liveness);
        self.pass(1_000);
    }

    /// Everything that is due for a webhook.
    fn deliver(&mut self) -> Vec<(u64, &'static str)> {
        let mut sent = Vec::new();
        while let Some(delivery) = webhook::next(&self.table(), "hook", self.cluster_ms) {
            sent.extend(delivery.alert.map(|alert| (alert.id, alert.status())));
            assert!(self.commit(self.table().set_progress("hook", &delivery.progress)));
        }
        sent
    }
}

#[test]
fn a_short_fault_raises_nothing_and_a_short_recovery_clears_nothing() {
    let mut leader = Leader::new();
    for (ahead_ms, for_ms) in [(9_000, 20_000), (0, 1_000), (9_000, 20_000)] {
        leader.worker().clock_ahead_ms = ahead_ms;
        leader.pass(for_ms);
    }
    assert_eq!(leader.table().sequence, 0);
    for (ahead_ms, for_ms) in [(9_000, 20_000), (0, 5_000), (9_000, 60_000), (0, 20_000)] {
        leader.worker().clock_ahead_ms = ahead_ms;
        leader.pass(for_ms);
    }
    let table = leader.table();
    assert_eq!((table.sequence, table.active.len()), (2, 0));
    assert_eq!(
        table.cleared[&2].key(),
        AlertKey { kind: AlertKind::ClockSkew, node: Some(WORKER) }
    );
}

#[test]
fn a_new_leader_keeps_an_alert_until_it_knows_better() {
    let mut leader = Leader::new();
    leader.worker().vitals.damaged_blocks = 3;
    leader.pass(1_000);
    (leader.monitor, leader.leading_ms) = (Monitor::new(WARM_UP_MS), 0);
    *leader.worker() = healthy();
    leader.pass(WARM_UP_MS - 1_000);
    leader.measured.remove(&WORKER);
    leader.pass(60_000);
    assert_eq!(leader.active(), [AlertKind::CorruptBlocks], "nothing is known of a silent member");
    *leader.worker() = healthy();
    leader.pass(CLEAR_AFTER_MS + 1_000);
    assert_eq!((leader.active(), leader.table().sequence), (vec![], 2));
}

#[test]
fn a_decision_that_is_committed_late_is_refused() {
    let mut leader = Leader::new();
    leader.world.set_liveness(WORKER.0, Liveness::Lost);
    let late = leader.decide();
    leader.pass(1_000);
    leader.set_worker(Liveness::Alive);
    assert!(!late.is_empty() && !leader.commit(late));
    assert_eq!(leader.active(), []);
}

#[test]
fn pins_are_counted_as_they_lose_and_regain_their_holders() {
    let mut leader = Leader::new();
    for (pin, wanted, holders) in [(1, (1, 1), &[2][..]), (2, (2, 2), &[2, 3][..])] {
        leader.world.pin(pin, wanted, holders);
        for holder in holders {
            leader.world.report(pin, *holder, ReplicaState::Pinned);
        }
    }
    leader.set_worker(Liveness::Lost);
    leader.pass(30_000);
    let kinds = [AlertKind::PinsUnavailable, AlertKind::PinsUnderReplicated, AlertKind::MemberLost];
    assert_eq!(leader.active(), kinds);
    leader.set_worker(Liveness::Alive);
    leader.pass(CLEAR_AFTER_MS);
    assert_eq!(leader.active(), []);
}

#[test]
fn a_disk_that_fills_steadily_is_reported_with_the_time_left() {
    let mut leader = Leader::new();
    for minute in 0..8 {
        let used_bytes = (600 + minute) * GIB;
        *leader.worker() =
            Measured { used_bytes, free_bytes: 1_000 * GIB - used_bytes, ..healthy() };
        leader.pass(60_000);
    }
    let alert = leader.table().active.into_values().next().unwrap();
    assert_eq!(alert.kind, AlertKind::DiskFilling);
    assert!(alert.cause.contains("60 % full") && alert.cause.contains("is full in"), "{alert:?}");
}

#[test]
fn a_wrong_clock_of_the_leader_is_not_blamed_on_the_others() {
    let mut leader = Leader::new();
    for node in [2, 3] {
        let mut member = leader.world.state.members()[&NodeId(node)].clone();
        member.raft = crate::member::RaftStanding::Voter;
        leader.world.state.members.insert(member.id, member);
        leader.measured.insert(NodeId(node), Measured { clock_ahead_ms: -60_000, ..healthy() });
    }
    leader.pass(31_000);
    let keys: Vec<AlertKey> = leader.table().active.into_keys().collect();
    assert_eq!(keys, [AlertKey { kind: AlertKind::ClockSkew, node: Some(NodeId(1)) }]);
}

#[test]
fn a_wrong_clock_keeps_its_alert_while_another_master_is_silent() {
    let mut leader = Leader::new();
    for node in [2, 3] {
        let mut member = leader.world.state.members()[&NodeId(node)].clone();
        member.raft = crate::member::RaftStanding::Voter;
        leader.world.state.members.insert(member.id, member);
    }
    let alerts = |leader: &Leader| -> Vec<(Option<NodeId>, u64)> {
        leader.table().active.values().map(|alert| (alert.node, alert.id)).collect()
    };
    leader.worker().clock_ahead_ms = -60_000;
    leader.pass(31_000);
    assert_eq!(alerts(&leader), [(Some(WORKER), 1)]);
    leader.measured.remove(&NodeId(3));
    leader.pass(60_000);
    assert_eq!(alerts(&leader), [(None, 2), (Some(WORKER), 1)]);
    leader.measured.insert(NodeId(3), healthy());
    leader.pass(60_000);
    assert_eq!(alerts(&leader), [(Some(WORKER), 1)]);
}

#[test]
fn a_webhook_that_was_down_receives_everything_in_order() {
    let mut leader = Leader::new();
    assert_eq!(leader.deliver(), []);
    for liveness in [Liveness::Lost, Liveness::Alive, Liveness::Lost] {
        leader.set_worker(liveness);
    }
    assert_eq!(leader.deliver(), [(1, "raised"), (1, "cleared"), (3, "raised")]);
    assert_eq!(leader.deliver(), []);
}

#[test]
fn a_silence_holds_back_a_notification_until_it_expires() {
    let mut leader = Leader::new();
    leader.deliver();
    let silence = Silence {
        kind: AlertKind::MemberLost,
        node: None,
        until_ms: 10_000,
        comment: String::new(),
    };
    assert!(leader.commit(leader.table().set_silence(&silence, 0)));
    for liveness in [Liveness::Lost, Liveness::Alive, Liveness::Lost] {
        leader.set_worker(liveness);
    }
    assert_eq!(leader.deliver(), []);
    leader.pass(10_000);
    assert_eq!(leader.deliver(), [(3, "raised")]);
}

#[test]
fn the_history_keeps_the_latest_alerts() {
    let mut leader = Leader::new();
    for _ in 0..HISTORY_MAX + 2 {
        leader.set_worker(Liveness::Lost);
        leader.set_worker(Liveness::Alive);
    }
    let cleared = leader.table().cleared;
    assert_eq!((cleared.len(), cleared.values().next().unwrap().id), (HISTORY_MAX, 5));
}

#[test]
fn a_threshold_stays_out_of_the_log_until_all_members_can_decode_it() {
    let mut world = World::with_workers(1);
    let edit = Edit::Set { values: [(Key::AlertAfter, Some(Some(1_000)))].into(), base: None };
    let op = Op::Configure { by: NodeId(1), edit };
    world.run(Op::Set { setting: Setting::Level(serde_json::from_str("9").unwrap()) });
    assert!(matches!(world.run(op.clone()), Outcome::Refused(_)));
    world.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
    assert!(!matches!(world.run(op), Outcome::Refused(_)));
}

#[test]
fn restarts_count_within_their_window() {
    let mut restarts = Restarts::default();
    let mut observe = |now_ms, counts: [u64; 2]| {
        restarts.observe(now_ms, 10_000, ["/a".to_owned(), "/b".to_owned()].into_iter().zip(counts))
    };
    assert_eq!(observe(0, [0, 0]), None);
    assert_eq!(observe(1_000, [2, 2]), Some(("/a".to_owned(), 2)));
    assert_eq!(observe(5_000, [2, 3]), Some(("/b".to_owned(), 3)));
    assert_eq!(observe(12_000, [2, 3]), Some(("/b".to_owned(), 1)));
    assert_eq!(observe(20_000, [2, 3]), None);
}

#[test]
fn a_kind_has_the_same_name_everywhere() {
    assert!(AlertKind::ALL.is_sorted());
    for kind in AlertKind::ALL {
        assert_eq!(serde_json::to_value(kind).unwrap(), kind.name());
        assert_eq!(kind.name().parse(), Ok(kind));
    }
}

#[test]
fn an_empty_store_without_room_is_full_and_an_unmeasured_one_is_not() {
    for (free_bytes, raised) in [(1, vec![AlertKind::DiskFilling]), (0, Vec::new())] {
        let mut leader = Leader::new();
        *leader.worker() = Measured { used_bytes: 0, free_bytes, ..healthy() };
        leader.pass(61_000);
        assert_eq!(leader.table().active.keys().map(|key| key.kind).collect::<Vec<_>>(), raised);
    }
}

fn write_row(world: &mut World, table: TableId, key: &str, value: Vec<u8>) {
    let writes = vec![Write { key: key.into(), value: Some(value.into()), expected: None }];
    assert!(world.run(Op::WriteRecords { table, writes }).index().is_some());
}

#[test]
fn an_older_cluster_gets_only_the_kinds_that_it_can_decode() {
    let mut leader = Leader::new();
    leader.level = Level::FIRST;
    leader.worker().vitals.gc_error = Some("a read failed".into());
    write_row(&mut leader.world, TableId::FOLLOWS, "/ipns/a", br#"{"pin_error":"no"}"#.into());
    write_row(&mut leader.world, TableId::FILES, "u3", b"not a namespace".into());
    leader.pass(40_000);
    assert_eq!(leader.active(), [AlertKind::PinsUnavailable]);
    leader.level = Level::KNOWN;
    leader.pass(40_000);
    assert_eq!(
        leader.active(),
        [AlertKind::FilesUnavailable, AlertKind::GcFailing, AlertKind::FollowFailing]
    );
    assert!(leader.table().active.values().any(|it| it.cause.contains("files of user u3")));
}

#[test]
fn a_name_is_overdue_only_once_its_renewal_is_missed_and_stays_so_after_a_restart() {
    let (mut world, mut renewals) = (Leader::new().world, names::Renewals::default());
    let expiry = |value: &[u8]| u64::from(value[0]) * 1_000;
    for now_s in [0, 40, 80] {
        let now_ms = u64::from(now_s) * 1_000;
        assert_eq!(renewals.overdue(now_ms), []);
        write_row(&mut world, TableId::NAMES, "k51", vec![now_s + 80u8]);
        renewals.observe(now_ms, world.state.records(), "", expiry);
    }
    assert_eq!(renewals.overdue(139_999), []);
    assert_eq!(renewals.overdue(140_000), [(20_000, "k51")]);
    let mut restarted = names::Renewals::default();
    restarted.observe(141_000, world.state.records(), "the record of k51", expiry);
    assert_eq!(restarted.overdue(141_000), [(19_000, "k51")]);
    assert_eq!(restarted.overdue(170_000), [(0, "k51")]);
    write_row(&mut world, TableId::NAMES, "k51", vec![250]);
    restarted.observe(170_000, world.state.records(), "the record of k51", expiry);
    assert_eq!(restarted.overdue(170_000), []);
}
