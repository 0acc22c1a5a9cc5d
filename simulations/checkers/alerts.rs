//! Alerts, compared with faults that are found independently: by scanning the pins and looking into the machines.

use std::collections::{BTreeMap, BTreeSet};

use ipfs_kit_actors::ports::Clock;
use ipfs_kit_core::alert::table::AlertTable;
use ipfs_kit_core::alert::{AlertKey, AlertKind};
use ipfs_kit_core::invariant::Violation;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::member::{Liveness, Role};
use ipfs_kit_core::ops::PinSummary;
use ipfs_kit_core::pin::SharedPin;
use ipfs_kit_core::query::count_pin;
use ipfs_kit_core::setting::config::Key;
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_supervision::State;

use crate::cluster::Cluster;
use crate::cluster::node::Run;
use crate::world::HostId;

/// Virtual time between two looks, in milliseconds.
const EVERY_MS: u64 = 1_000;
/// How long a leader may take to commit an alert that is due, in milliseconds. Disks and links may be slow.
const COMMIT_MS: u64 = 30_000;
/// The components whose restart begins the timers again.
const EVALUATORS: [&str; 2] = ["/node/cluster/alerts", "/node/role/cluster-ctl"];

/// For how long each fault has had no alert, while one leader was undisturbed.
#[derive(Debug, Default)]
pub(super) struct Unreported {
    next_ms: u64,
    /// The leader's machine, its term, and when its evaluators started.
    leader: Option<(HostId, u64, Vec<u64>)>,
    for_ms: BTreeMap<AlertKey, u64>,
}

fn of_cluster(kind: AlertKind) -> AlertKey {
    AlertKey { kind, node: None }
}

fn active(state: &ClusterState) -> BTreeSet<AlertKey> {
    let table = AlertTable::read(state.records()).unwrap_or_default();
    table.active.into_keys().collect()
}

fn lost_members(state: &ClusterState) -> BTreeSet<AlertKey> {
    let members = state.members().values();
    let lost = members.filter(|it| it.liveness == Liveness::Lost && it.spec.role != Role::Leecher);
    lost.map(|member| AlertKey { kind: AlertKind::MemberLost, node: Some(member.id) }).collect()
}

fn scan(state: &ClusterState) -> PinSummary {
    let mut summary = PinSummary::default();
    for pin in state.pins().values().map(SharedPin::read) {
        if !state.is_internal(&pin.spec.cid) {
            count_pin(state, &BTreeSet::new(), &pin, &mut summary);
        }
    }
    summary
}

/// The faults that have no alert, each with the time for which that is allowed.
fn unreported(state: &ClusterState) -> BTreeMap<AlertKey, u64> {
    let Some(config) = state.config().filter(|_| state.level().has(Feature::Alerts)) else {
        return BTreeMap::new();
    };
    let mut faults: BTreeMap<_, _> =
        lost_members(state).into_iter().map(|key| (key, COMMIT_MS)).collect();
    if faults.is_empty() {
        return faults;
    }
    if scan(state).unavailable > 0 {
        let allowed_ms = config.number(Key::AlertAfter) + COMMIT_MS;
        faults.insert(of_cluster(AlertKind::PinsUnavailable), allowed_ms);
    }
    let active = active(state);
    faults.retain(|key, _| !active.contains(key));
    faults
}

impl Unreported {
    /// ALERT-1: a lost member, and a pin that it makes unavailable, get an alert if they last.
    pub(super) fn observe(&mut self, cluster: &Cluster, now_ms: u64, found: &mut Vec<Violation>) {
        if now_ms < self.next_ms {
            return;
        }
        self.next_ms = now_ms + EVERY_MS;
        let works = |host| !cluster.machine(host).run().is_some_and(Run::is_frozen);
        let leader = cluster.leader().filter(|(host, handle)| works(*host) && handle.is_leading());
        let faults = leader.as_ref().and_then(|(_, it)| it.state(unreported)).unwrap_or_default();
        let Some((host, handle)) = leader.filter(|_| !faults.is_empty()) else {
            return self.for_ms.clear();
        };
        let tree = handle.tree().snapshot();
        let nodes = tree.nodes();
        let running = nodes.iter().filter(|it| it.state == State::Running);
        let evaluators = running.filter(|it| EVALUATORS.contains(&it.path.as_str()));
        let started: Vec<u64> = evaluators.map(|it| it.since_ms).collect();
        let is_whole = started.len() == EVALUATORS.len();
        let leader = Some((host, handle.raft().map_or(0, |raft| raft.term), started));
        if !is_whole || leader != self.leader {
            self.for_ms.clear();
        }
        self.leader = leader;
        self.for_ms.retain(|key, _| faults.contains_key(key));
        for (key, allowed_ms) in faults {
            let for_ms = self.for_ms.entry(key).or_default();
            *for_ms += EVERY_MS;
            if *for_ms > allowed_ms {
                let detail = format!("{key} has had no alert for {for_ms} ms");
                found.push(Violation { id: "ALERT-1", detail });
            }
        }
    }
}

/// ALERT-2: after healing, the active alerts are exactly the faults that remain. Restart loops are exempt, because
/// their window is longer than a run.
pub fn match_faults(cluster: &Cluster) -> Result<(), String> {
    let (leader_host, leader) = cluster.leader().ok_or("nobody leads")?;
    let clock_ms = |host| cluster.world.host(host).clock.wall_ms();
    let compared = leader.state(|state| {
        let (mut faults, pins) = (lost_members(state), scan(state));
        let of_all = [
            (AlertKind::PinsUnavailable, pins.unavailable > 0),
            (AlertKind::PinsUnderReplicated, pins.under_replicated > 0),
            (AlertKind::ClockSkew, state.time().jump.is_some()),
        ];
        faults.extend(of_all.into_iter().filter(|(_, holds)| *holds).map(|(it, _)| of_cluster(it)));
        let skew_ms = state.config().and_then(|config| config.get(Key::AlertClockSkew));
        for (host, handle) in cluster.running() {
            let node = handle.node();
            let member = node.and_then(|node| state.members().get(&node));
            if member.is_none_or(|member| member.spec.role == Role::Leecher) {
                continue;
            }
            if !handle.blocks().damaged().is_empty() {
                faults.insert(AlertKey { kind: AlertKind::CorruptBlocks, node });
            }
            if skew_ms
                .is_some_and(|skew_ms| clock_ms(host).abs_diff(clock_ms(leader_host)) > skew_ms)
            {
                faults.insert(AlertKey { kind: AlertKind::ClockSkew, node });
            }
        }
        let mut alerts = active(state);
        alerts.retain(|key| key.kind != AlertKind::RestartLoop);
        (faults, alerts)
    });
    match compared.ok_or("the leader shows no state")? {
        (faults, alerts) if faults == alerts => Ok(()),
        (faults, alerts) => {
            Err(format!("ALERT-2: the faults are {faults:?}, the alerts {alerts:?}"))
        }
    }
}
