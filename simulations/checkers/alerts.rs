//! Alerts, compared with faults that are found independently: by scanning the pins and looking into the machines.

use std::collections::{BTreeMap, BTreeSet};

use ipfs_kit_actors::ports::Clock;
use ipfs_kit_core::alert::table::AlertTable;
use ipfs_kit_core::alert::{AlertKey, AlertKind};
use ipfs_kit_core::constraint::Constraint;
use ipfs_kit_core::files::read_namespace;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::invariant::Violation;
use ipfs_kit_core::layout::{Layout, Phase, is_split};
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::member::{Liveness, Role};
use ipfs_kit_core::pin::{Pin, ReplicaState, SharedPin};
use ipfs_kit_core::records::TableId;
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

/// Whether content is unavailable, and whether it is under-replicated.
type Risk = (bool, bool);

fn risk_of_layout(state: &ClusterState, layout: &Layout) -> Risk {
    let count = |part: &Cid, wanted: ReplicaState| {
        let replicas = state.pins()[part].read().replicas;
        let holders = replicas
            .iter()
            .filter(|(_, it)| it.state == wanted)
            .filter_map(|(node, _)| state.members().get(node));
        holders.filter(|it| it.liveness != Liveness::Lost).count()
    };
    let is_lost = |group: &Vec<Cid>| {
        let live = group.iter().filter(|part| count(part, ReplicaState::Pinned) > 0).count();
        live < group.len().min(layout.scheme.code.data())
    };
    let is_short = |group: &Vec<Cid>| {
        let min = usize::from(layout.scheme.replicas_in(group.len()).0);
        group.iter().any(|part| {
            count(part, ReplicaState::Pinned) + count(part, ReplicaState::Assigned) < min
        })
    };
    // Only a restore needs a manifest.
    let is_manifest =
        |group: &Vec<Cid>| layout.roots.values().flatten().any(|it| it.manifest == group[0]);
    let is_lost = layout.groups.iter().any(|group| is_lost(group) && !is_manifest(group));
    (is_lost, !is_lost && layout.groups.iter().any(is_short))
}

/// That of the safest form of a pin that has layouts. `own` is that of its replicas, if they are whole.
fn least_risk(state: &ClusterState, pin: &Pin, own: Option<Risk>) -> Option<Risk> {
    let layouts = || state.layouts().of(&pin.spec.cid).map(|(_, it)| it);
    layouts().next().filter(|_| pin.spec.replicas_max > 0)?;
    let complete = layouts().filter(|it| it.is_complete()).map(|it| risk_of_layout(state, it));
    let is_failed = layouts().all(|it| matches!(it.phase, Phase::Building(Some(_))));
    Some(complete.chain(own).min().unwrap_or((is_failed, false)))
}

/// The alerts that the pins call for, recounted from claims, replicas and copies without the product's counters.
fn scan(state: &ClusterState) -> BTreeSet<AlertKind> {
    let mut kinds = BTreeSet::new();
    let rows = state.records().after(TableId::FILES, "");
    let roots: BTreeSet<_> = rows
        .filter_map(|row| read_namespace(state.records(), &row.key).ok()?.root().cloned())
        .collect();
    for pin in state.pins().values().map(SharedPin::read) {
        let claims = state.claims(&pin.spec.cid);
        let is_files = roots.contains(&pin.spec.cid);
        let is_pin = !state.is_internal(&pin.spec.cid);
        let count = |wanted: ReplicaState, place: &Constraint| {
            let replicas = pin.replicas.iter().filter(|(_, replica)| replica.state == wanted);
            let members = replicas.filter_map(|(node, _)| state.members().get(node));
            members.filter(|it| it.liveness != Liveness::Lost && place.admits(it)).count()
        };
        let live = count(ReplicaState::Pinned, Constraint::ANYWHERE);
        let coming = count(ReplicaState::Assigned, Constraint::ANYWHERE);
        let has_copy = state.remotes().all().any(|catalog| catalog.can_serve(&pin.spec.cid));
        let is_new = coming > 0 && pin.pinned_on().next().is_none();
        let is_unavailable =
            live == 0 && if pin.spec.replicas_max == 0 { !has_copy } else { !is_new };
        let is_short = !is_unavailable
            && claims
                .iter()
                .any(|it| count(ReplicaState::Pinned, &it.constraint) < it.replicas_min.into())
            && (coming == 0 || live + coming < pin.spec.replicas_min.into());
        let own = (!is_split(&pin.spec.metadata)).then_some((is_unavailable, is_short));
        let (is_unavailable, is_short) =
            least_risk(state, &pin, own).unwrap_or((is_unavailable, is_short));
        let has_lost_files = is_files && (is_unavailable || (live == 0 && !has_copy));
        let has_kind = state.level().has(Feature::FullHealth);
        let found = [
            (AlertKind::FilesUnavailable, has_lost_files && has_kind),
            (
                AlertKind::PinsUnavailable,
                (is_pin && is_unavailable) || (has_lost_files && !has_kind),
            ),
            (AlertKind::PinsUnderReplicated, is_short && (is_pin || (is_files && !has_lost_files))),
        ];
        kinds.extend(found.into_iter().filter(|(_, holds)| *holds).map(|(kind, _)| kind));
    }
    kinds
}

/// The faults that have no alert, each with the time for which that is allowed.
fn unreported(state: &ClusterState) -> BTreeMap<AlertKey, u64> {
    let Some(config) = state.config().filter(|_| state.level().has(Feature::Alerts)) else {
        return BTreeMap::new();
    };
    let mut faults: BTreeMap<_, _> =
        lost_members(state).into_iter().map(|key| (key, COMMIT_MS)).collect();
    if faults.is_empty() && state.remotes().all().all(|catalog| catalog.damaged_packs() == 0) {
        return faults;
    }
    for kind in scan(state).into_iter().filter(|kind| *kind != AlertKind::PinsUnderReplicated) {
        faults.insert(of_cluster(kind), config.number(Key::AlertAfter) + COMMIT_MS);
    }
    let active = active(state);
    faults.retain(|key, _| !active.contains(key));
    faults
}

impl Unreported {
    /// ALERT-1: a lost member, and content that it or a damaged pack makes unavailable, get an alert if they last.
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
        let mut faults = lost_members(state);
        let jump = state.time().jump.map(|_| AlertKind::ClockSkew);
        faults.extend(scan(state).into_iter().chain(jump).map(of_cluster));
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
            if handle.blocks().gc_failure().is_some() && state.level().has(Feature::FullHealth) {
                faults.insert(AlertKey { kind: AlertKind::GcFailing, node });
            }
            if handle.blocks().dir_failure().is_some() && state.level().has(Feature::DiskAlerts) {
                faults.insert(AlertKey { kind: AlertKind::DiskFailed, node });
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
