//! Injects a scenario's faults and ends them. Overlapping faults are independent: ending one leaves the others in force.

use std::time::Duration;

use ipfs_kit_store::disk::DirFault;
use ipfs_kit_supervision::TaskInjection;

use super::schedule::{Due, Missed};
use crate::cluster::Cluster;
use crate::faults::{Child, ChildFailure, Cut, Fault};
use crate::input::units::{Lined, Percent, Time};
use crate::outcome::{MarkKind, SpanKind};
use crate::spec::event::{Direction, Event, FaultKind};
use crate::spec::random::WRITERS;
use crate::stage::Stage;
use crate::world::HostId;
use crate::world::net::{Conditions, Outage};
use crate::world::remote::RemoteFailure;

/// A fault that lasts.
struct Active {
    event: Event<FaultKind>,
    hosts: Vec<HostId>,
    until_ms: u64,
    /// Its place in the timeline.
    mark: Option<usize>,
}

#[derive(Default)]
pub(super) struct ActiveFaults {
    active: Vec<Active>,
    injected: usize,
}

/// Faults of one group set the same thing, so that the end of one undoes the others too.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Group {
    Down,
    Links,
    Network,
    DiskLatency,
    Other(FaultKind),
}

fn group(kind: FaultKind) -> Group {
    match kind {
        FaultKind::Crash | FaultKind::PowerLoss => Group::Down,
        FaultKind::Partition | FaultKind::CutLink => Group::Links,
        FaultKind::PacketLoss | FaultKind::Latency | FaultKind::GossipLoss => Group::Network,
        FaultKind::SlowDisk | FaultKind::SlowLog => Group::DiskLatency,
        FaultKind::Unmount => Group::Other(FaultKind::DiskFailure),
        other => Group::Other(other),
    }
}

impl ActiveFaults {
    pub fn injected(&self) -> usize {
        self.injected
    }

    pub fn begin(&mut self, stage: &mut Stage, due: &Due<FaultKind>) {
        let Due { event, at_ms, hosts, text } = due;
        self.injected += 1;
        let lasts = event.kind.lasts();
        let mark = stage.recorder.as_mut().map(|it| it.mark(MarkKind::Fault, *at_ms, text, lasts));
        if lasts {
            let until_ms = event.lasts.map_or(u64::MAX, |lasts| at_ms + lasts.0);
            self.active.push(Active {
                event: event.value.clone(),
                hosts: hosts.clone(),
                until_ms,
                mark,
            });
        }
        beginning(event, hosts).iter().for_each(|fault| stage.apply(fault));
        self.changed(stage, event.kind);
    }

    /// Ends the faults that last until `now_ms` at the most.
    pub fn end_due(&mut self, stage: &mut Stage, now_ms: u64) {
        while let Some(nth) = self.active.iter().position(|active| active.until_ms <= now_ms) {
            let Active { event, mut hosts, mark, .. } = self.active.remove(nth);
            let ended_ms = stage.now_ms();
            if let Some((recorder, mark)) = stage.recorder.as_mut().zip(mark) {
                recorder.end_mark(mark, ended_ms);
            }
            let group = group(event.kind);
            let alike = || self.of_group(group);
            let stops_process = matches!(group, Group::Down | Group::Other(FaultKind::Freeze));
            if stops_process {
                hosts.retain(|host| !alike().any(|other| other.hosts.contains(host)));
            }
            let normal_ms = stage.cluster.borrow().world.disk_latency_ms;
            ending(event.kind, &hosts, normal_ms).iter().for_each(|fault| stage.apply(fault));
            let again = alike().filter(|_| !stops_process);
            again.flat_map(|it| beginning(&it.event, &it.hosts)).for_each(|it| stage.apply(&it));
            self.changed(stage, event.kind);
        }
    }

    fn of_group(&self, wanted: Group) -> impl Iterator<Item = &Active> {
        self.active.iter().filter(move |active| group(active.event.kind) == wanted)
    }

    /// Updates what follows from all active faults together.
    fn changed(&self, stage: &mut Stage, kind: FaultKind) {
        if group(kind) == Group::Network {
            let mut conditions = stage.cluster.borrow().world.normal.clone();
            self.of_group(Group::Network).for_each(|it| worsen(&mut conditions, &it.event));
            stage.apply(&Fault::Conditions(conditions));
        }
        if kind == FaultKind::RemoteFailure {
            let failures = self.of_group(group(kind)).map(|it| remote_failure(&it.event));
            stage.apply(&Fault::Remote(failures.collect()));
        }
        let Some(recorder) = &mut stage.recorder else { return };
        let shown = self.active.iter().filter_map(|active| match group(active.event.kind) {
            Group::Down | Group::Other(FaultKind::Freeze) => None,
            Group::Links => Some((active, SpanKind::Partitioned)),
            _ => Some((active, SpanKind::Degraded)),
        });
        recorder.faulty =
            shown.flat_map(|(it, kind)| it.hosts.iter().map(move |host| (*host, kind))).collect();
    }
}

fn worsen(conditions: &mut Conditions, event: &Event<FaultKind>) {
    let raise =
        |value: &mut u32, to: Option<Percent>| *value = to.map_or(*value, |to| to.0.max(*value));
    let delay =
        |value: &mut u64, to: Option<Time>| *value = to.map_or(*value, |to| to.0.max(*value));
    let rate = match event.kind {
        FaultKind::PacketLoss => &mut conditions.loss_per_mille,
        FaultKind::Latency => &mut conditions.spike_per_mille,
        _ => &mut conditions.gossip_loss_per_mille,
    };
    raise(rate, event.rate);
    raise(&mut conditions.cut_per_mille, event.resets);
    raise(&mut conditions.gossip_duplicate_per_mille, event.duplicates);
    delay(&mut conditions.delay_max_ms, event.latency);
    delay(&mut conditions.spike_max_ms, event.spike);
}

fn remote_failure(event: &Event<FaultKind>) -> RemoteFailure {
    RemoteFailure {
        mode: event.mode.unwrap_or_default(),
        per_mille: event.rate.map_or(1_000, |rate| rate.0),
        latency_ms: event.latency.unwrap_or_default().0,
    }
}

/// What begins a fault. Those of the whole network and of the remote are combined in [`ActiveFaults::changed`].
fn beginning(event: &Event<FaultKind>, hosts: &[HostId]) -> Vec<Fault> {
    let each = |fault: &dyn Fn(HostId) -> Fault| hosts.iter().copied().map(fault).collect();
    let (longest_ms, by_ms) = (event.latency.unwrap_or_default().0, event.by.unwrap_or_default().0);
    let nth = usize::from(event.nth.unwrap_or_default());
    let which = || event.component.clone().map_or(Child::Nth(nth), |path| Child::At(path.0));
    let child = |how| each(&|host| Fault::ChildFails { host, which: which(), how });
    let task = |how| each(&|host| Fault::TaskFails { host, nth, how });
    match event.kind {
        FaultKind::Crash => each(&|host| Fault::Crash { host, outage: Outage::Process }),
        FaultKind::PowerLoss => each(&|host| Fault::Crash { host, outage: Outage::Power }),
        FaultKind::Freeze => each(&|host| Fault::Freeze { host }),
        FaultKind::Partition => {
            let cut = match event.direction.unwrap_or_default() {
                Direction::Both => Cut::Both,
                Direction::Outbound => Cut::FromSide,
                Direction::Inbound => Cut::ToSide,
            };
            vec![Fault::Partition { side: hosts.to_vec(), cut }]
        }
        FaultKind::CutLink => {
            let pairs = hosts.iter().flat_map(|one| hosts.iter().map(move |other| (*one, *other)));
            pairs
                .filter(|(one, other)| one < other)
                .map(|(one, other)| Fault::Sever { one, other })
                .collect()
        }
        FaultKind::Disconnect => each(&|host| Fault::Disconnect { host }),
        FaultKind::NetworkFailure => each(&|host| Fault::NetworkFails { host }),
        FaultKind::SlowNetwork => {
            each(&|host| Fault::SlowHost { host, factor: event.factor.unwrap_or(1).into() })
        }
        FaultKind::SlowDisk => each(&|host| Fault::SlowDisk { host, longest_ms }),
        FaultKind::SlowLog => each(&|host| Fault::SlowLog { host, longest_ms }),
        FaultKind::FullDisk => each(&|host| Fault::FullDisk { host, is_full: true }),
        FaultKind::SyncFailure => each(&|host| Fault::SyncFails { host }),
        FaultKind::DiskFailure => {
            each(&|host| Fault::DiskFails { host, fault: Some(DirFault::Dead) })
        }
        FaultKind::Unmount => {
            each(&|host| Fault::DiskFails { host, fault: Some(DirFault::Unmounted) })
        }
        FaultKind::Gc => each(&|host| Fault::Collect { host }),
        FaultKind::ClockSkew => each(&|host| Fault::ClockOffset { host, offset_ms: by_ms }),
        FaultKind::ClockJump => each(&|host| Fault::ClockJump { host, jump_ms: by_ms }),
        FaultKind::ClockDrift => {
            each(&|host| Fault::ClockDrift { host, drift_ppm: event.ppm.unwrap_or(0).into() })
        }
        FaultKind::SkipTime => vec![Fault::TimePasses { skipped_ms: by_ms }],
        FaultKind::ComponentPanic => child(ChildFailure::Panic),
        FaultKind::ComponentKill => child(ChildFailure::Kill),
        FaultKind::TaskPanic => task(TaskInjection::Panic),
        FaultKind::TaskStall => task(TaskInjection::Stall(Duration::from_millis(longest_ms))),
        FaultKind::PacketLoss
        | FaultKind::Latency
        | FaultKind::GossipLoss
        | FaultKind::RemoteFailure
        | FaultKind::Random => Vec::new(),
    }
}

/// What ends a fault.
fn ending(kind: FaultKind, hosts: &[HostId], longest_ms: u64) -> Vec<Fault> {
    let each = |fault: &dyn Fn(HostId) -> Fault| hosts.iter().copied().map(fault).collect();
    match kind {
        FaultKind::Crash | FaultKind::PowerLoss => each(&|host| Fault::Restart { host }),
        FaultKind::Freeze => each(&|host| Fault::Thaw { host }),
        FaultKind::Partition | FaultKind::CutLink => vec![Fault::Heal],
        FaultKind::SlowNetwork => each(&|host| Fault::SlowHost { host, factor: 1 }),
        FaultKind::SlowDisk => each(&|host| Fault::SlowDisk { host, longest_ms }),
        FaultKind::SlowLog => each(&|host| Fault::SlowLog { host, longest_ms }),
        FaultKind::FullDisk => each(&|host| Fault::FullDisk { host, is_full: false }),
        FaultKind::DiskFailure | FaultKind::Unmount => {
            each(&|host| Fault::DiskFails { host, fault: None })
        }
        FaultKind::ClockSkew => each(&|host| Fault::ClockOffset { host, offset_ms: 0 }),
        FaultKind::ClockJump => each(&|host| Fault::ClockJump { host, jump_ms: 0 }),
        FaultKind::ClockDrift => each(&|host| Fault::ClockDrift { host, drift_ppm: 0 }),
        _ => Vec::new(),
    }
}

/// Faults that name a component which no member has, and would silently do nothing.
pub(super) fn unknown_components(
    cluster: &Cluster,
    faults: &[Lined<Event<FaultKind>>],
) -> Vec<Missed> {
    let exists = |path: &str| {
        let alive = cluster.running().into_iter().flat_map(|(_, handle)| handle.tree().alive());
        WRITERS.contains(&path) || alive.into_iter().any(|alive| alive.as_str() == path)
    };
    let unknown = faults.iter().filter(|it| it.component.as_ref().is_some_and(|it| !exists(&it.0)));
    let why = "names a component that no member runs; `ipfs-kit actors` lists them";
    unknown.map(|fault| Missed::of(fault, None, why)).collect()
}
