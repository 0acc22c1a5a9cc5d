//! Records the course of a run for expectations and the report. It only looks, so the trace is the same without it.
//!
//! What counts is what is so, not what the cluster believes: a replica on a crashed member is missing at once.

pub mod measures;
mod pins;

use std::collections::{BTreeMap, BTreeSet};

use ipfs_kit_core::alert::AlertKey;
use ipfs_kit_core::alert::table::AlertTable;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_core::task::TaskId;
use ipfs_kit_core::task::row::TaskState;

use self::measures::Measures;
use self::pins::Pins;
use crate::cluster::node::{Handle, Run};
use crate::cluster::{Cluster, Machine, Part};
use crate::ledger::Ledger;
use crate::outcome::{Lane, Mark, MarkKind, Sample, Span, SpanKind, Timeline};
use crate::world::HostId;

/// Time between two looks, which is the resolution of everything measured.
const LOOK_MS: u64 = 100;
/// Least time between two samples of the timeline.
const SAMPLE_MS: u64 = 250;
/// The end of a span or mark that has none yet.
const OPEN: u64 = u64::MAX;

/// See the module.
#[derive(Debug, Default)]
pub struct Recorder {
    /// The worst values since time 0.
    pub measures: Measures,
    /// The machines with lasting faults that can't be seen from outside.
    pub faulty: BTreeSet<(HostId, SpanKind)>,
    next_ms: u64,
    /// The newest log index that was read.
    index: u64,
    pins: Pins,
    bytes: BTreeMap<NodeId, u64>,
    succeeded_tasks: BTreeSet<TaskId>,
    /// Active alerts, with their marks.
    alerts: BTreeMap<AlertKey, usize>,
    /// Those of the newest leader, and their number at time 0.
    voters: (Vec<NodeId>, usize),
    latest: Sample,
    phase: Option<usize>,
    /// For each machine, its spans and those of them that are open.
    lanes: Vec<(Vec<Span>, Vec<usize>)>,
    samples: Vec<Sample>,
    marks: Vec<Mark>,
}

fn is_up(machine: &Machine) -> bool {
    machine.is_running() && !machine.run().is_some_and(Run::is_frozen)
}

impl Recorder {
    /// Forgets the worst values so far.
    pub fn begin_measuring(&mut self, cluster: &Cluster) {
        self.measures = Measures::default();
        self.pins.restart(cluster.world.trace.now_ms());
        // So that the last requests of the setup don't seem to be the scenario's first.
        let (at_ms, succeeded_requests) =
            (cluster.world.trace.now_ms(), cluster.requests.get().succeeded);
        self.samples.push(Sample { at_ms, succeeded_requests, ..self.latest });
        self.voters.1 = cluster.members().filter(|machine| machine.role == Role::Master).count();
    }

    /// Adds a mark, and returns what ends it if it `lasts`.
    pub fn mark(&mut self, kind: MarkKind, at_ms: u64, text: &str, lasts: bool) -> usize {
        self.marks.push(Mark { kind, at_ms, until_ms: lasts.then_some(OPEN), text: text.into() });
        self.marks.len() - 1
    }

    /// Ends a mark that lasts.
    pub fn end_mark(&mut self, mark: usize, at_ms: u64) {
        self.marks[mark].until_ms = Some(at_ms);
    }

    /// Ends the current phase and begins another.
    pub fn phase(&mut self, name: &str, at_ms: u64) {
        let next = self.mark(MarkKind::Phase, at_ms, name, true);
        if let Some(before) = self.phase.replace(next) {
            self.end_mark(before, at_ms);
        }
    }

    /// The cluster at the last look.
    #[must_use]
    pub fn latest(&self) -> Sample {
        self.latest
    }

    /// The name of each running worker, and the bytes that are placed on it.
    #[must_use]
    pub fn workers_bytes(&self, cluster: &Cluster) -> Vec<(String, u64)> {
        let workers = cluster.members().filter(|it| it.role == Role::Worker && is_up(it));
        let bytes = |it: &Machine| it.node().and_then(|node| self.bytes.get(&node).copied());
        workers
            .map(|it| (cluster.world.host(it.host).name.clone(), bytes(it).unwrap_or(0)))
            .collect()
    }

    /// Looks at the cluster if that is due.
    pub fn observe(&mut self, cluster: &Cluster, ledger: &Ledger) {
        let now_ms = cluster.world.trace.now_ms();
        if now_ms < self.next_ms {
            return;
        }
        self.next_ms = now_ms + LOOK_MS;
        let masters = cluster.running_masters().into_iter();
        let masters: Vec<(HostId, Handle)> =
            masters.filter_map(|host| Some((host, cluster.machine(host).handle()?))).collect();
        for (_, master) in &masters {
            master.state(|state| self.read(state, cluster, ledger, now_ms));
        }
        let up = cluster.machines().iter().filter(|it| is_up(it)).filter_map(Machine::node);
        let mut up: Vec<NodeId> = up.collect();
        up.sort_unstable();
        self.observe_masters(cluster, &masters, &up, now_ms);
        let counts = self.pins.count(up, now_ms);
        self.measures.note_pins(counts.unavailable, self.pins.longest_short(), now_ms);
        let requests = cluster.requests.get();
        self.latest = Sample {
            at_ms: now_ms,
            pins: counts.all,
            unavailable_pins: counts.unavailable,
            missing_replicas: counts.missing_replicas,
            succeeded_requests: requests.succeeded,
            failed_requests: requests.failed,
            succeeded_tasks: self.succeeded_tasks.len() as u64,
        };
        let is_news = |last: &Sample| {
            last.at_ms + SAMPLE_MS <= now_ms && Sample { at_ms: now_ms, ..*last } != self.latest
        };
        if self.samples.last().is_none_or(is_news) {
            self.samples.push(self.latest);
        }
        self.observe_lanes(cluster, &masters, now_ms);
    }

    /// Reads a state if it is the newest.
    fn read(&mut self, state: &ClusterState, cluster: &Cluster, ledger: &Ledger, now_ms: u64) {
        if state.index() <= self.index {
            return;
        }
        self.index = state.index();
        self.pins.read(state, ledger);
        let bytes = |node: &NodeId| (*node, state.load_of(*node).placed.bytes as u64);
        self.bytes = state.members().keys().map(bytes).collect();
        let tasks = state.tasks().after(TaskId::default());
        let succeeded = tasks.filter(|(_, entry)| entry.state() == TaskState::Succeeded);
        self.succeeded_tasks.extend(succeeded.map(|(id, _)| id));
        let active = AlertTable::read(state.records()).unwrap_or_default().active;
        for (key, mark) in std::mem::take(&mut self.alerts) {
            match active.contains_key(&key) {
                true => drop(self.alerts.insert(key, mark)),
                false => self.end_mark(mark, now_ms),
            }
        }
        for key in active.into_keys() {
            self.measures.alerts.entry(key.kind).or_insert(now_ms);
            if !self.alerts.contains_key(&key) {
                let host = key.node.and_then(|node| cluster.host_of(node));
                let about = host.map(|host| format!(": {}", cluster.world.host(host).name));
                let text = format!("{}{}", key.kind.name(), about.unwrap_or_default());
                let mark = self.mark(MarkKind::Alert, now_ms, &text, true);
                self.alerts.insert(key, mark);
            }
        }
    }

    fn observe_masters(
        &mut self,
        cluster: &Cluster,
        masters: &[(HostId, Handle)],
        up: &[NodeId],
        now_ms: u64,
    ) {
        let leader =
            cluster.leader().filter(|(host, it)| is_up(cluster.machine(*host)) && it.is_leading());
        let leader = leader.and_then(|(host, handle)| Some((host, handle.raft()?)));
        let is_followed = leader.is_some_and(|(leader, raft)| {
            let follows = |(host, master): &&(HostId, Handle)| {
                let votes = master.node().is_some_and(|node| raft.voters.contains(&node));
                let agrees = master
                    .raft()
                    .is_some_and(|it| (it.term, it.leader) == (raft.term, raft.leader));
                votes
                    && agrees
                    && is_up(cluster.machine(*host))
                    && cluster.world.net.reach(leader, *host)
            };
            let is_followed = masters.iter().filter(follows).count() > raft.voters.len() / 2;
            self.voters.0 = raft.voters;
            is_followed
        });
        self.measures.leader.note(!is_followed, now_ms, || "there was no working leader".into());
        let (voters, wanted) = &self.voters;
        let running = voters.iter().filter(|node| up.binary_search(node).is_ok()).count();
        self.measures.masters.note(running < *wanted, now_ms, || {
            format!("fewer than {wanted} voting masters were running")
        });
    }

    fn observe_lanes(&mut self, cluster: &Cluster, masters: &[(HostId, Handle)], now_ms: u64) {
        self.lanes.resize_with(cluster.machines().len(), Default::default);
        for (machine, (spans, open)) in cluster.machines().iter().zip(&mut self.lanes) {
            let is_member = machine.part == Part::Member && machine.node().is_some();
            let has = |kind| self.faulty.contains(&(machine.host, kind));
            let leads = |(host, it): &(HostId, Handle)| *host == machine.host && it.is_leading();
            let states = [
                (SpanKind::Master, is_member && machine.role == Role::Master),
                (SpanKind::Worker, is_member && machine.role == Role::Worker),
                (SpanKind::Leecher, is_member && machine.role == Role::Leecher),
                (SpanKind::Leader, masters.iter().any(leads)),
                (SpanKind::Down, is_member && machine.run().is_none()),
                (SpanKind::Frozen, machine.run().is_some_and(Run::is_frozen)),
                (SpanKind::Partitioned, has(SpanKind::Partitioned)),
                (SpanKind::Degraded, has(SpanKind::Degraded)),
            ];
            for (kind, holds) in states {
                match (open.iter().position(|span| spans[*span].kind == kind), holds) {
                    (Some(nth), false) => spans[open.remove(nth)].until_ms = now_ms,
                    (None, true) => {
                        open.push(spans.len());
                        spans.push(Span { kind, from_ms: now_ms, until_ms: OPEN });
                    }
                    _ => {}
                }
            }
        }
    }

    /// Ends everything that is open.
    #[must_use]
    pub fn finish(mut self, cluster: &Cluster) -> Timeline {
        let now_ms = cluster.world.trace.now_ms();
        self.lanes.resize_with(cluster.machines().len(), Default::default);
        let lanes = cluster.machines().iter().zip(self.lanes).map(|(machine, (mut spans, _))| {
            spans.iter_mut().for_each(|span| span.until_ms = span.until_ms.min(now_ms));
            Lane {
                name: cluster.world.host(machine.host).name.clone(),
                host: machine.host.to_string(),
                node: machine.node().map(|node| node.to_string()),
                zone: cluster.zone(machine.host).to_string(),
                spans,
            }
        });
        for mark in &mut self.marks {
            mark.until_ms = mark.until_ms.map(|until_ms| until_ms.min(now_ms));
        }
        self.marks.sort_by_key(|mark| mark.at_ms);
        Timeline { lanes: lanes.collect(), samples: self.samples, marks: self.marks }
    }
}
