//! Faults or actions that are still to come, and whom they concern when their time has come.

use std::collections::VecDeque;

use super::select;
use crate::cluster::{Cluster, Part};
use crate::input::units::{Lined, Time};
use crate::rng::Rng;
use crate::spec::event::{Event, Keys};
use crate::stage::Stage;
use crate::world::HostId;

/// An event whose time has come.
pub(super) struct Due<K> {
    pub event: Lined<Event<K>>,
    /// When it was to happen, on the run's clock; or now, if it had to wait for its members.
    pub at_ms: u64,
    pub hosts: Vec<HostId>,
    /// Such as `crash: w1, w2`.
    pub text: String,
}

/// An event that did not take place, and why.
#[derive(Clone)]
pub(super) struct Missed {
    pub at_ms: Option<u64>,
    pub detail: String,
}

impl Missed {
    pub fn of<K: Keys>(event: &Lined<Event<K>>, at_ms: Option<u64>, why: &str) -> Self {
        let line = if event.line > 0 { format!(" (line {})", event.line) } else { String::new() };
        Self { at_ms, detail: format!("{} at {}{line} {why}", event.kind.name(), event.at) }
    }
}

pub(super) struct Schedule<K> {
    began_ms: u64,
    /// In order of time, each with whether it has had to wait.
    events: VecDeque<(Lined<Event<K>>, bool)>,
}

impl<K: Keys> Schedule<K> {
    pub fn new(events: &[Lined<Event<K>>], began_ms: u64) -> Self {
        Self { began_ms, events: events.iter().map(|event| (event.clone(), false)).collect() }
    }

    /// The first event that is due and has members. Of a staggered one, the other members are scheduled for later.
    pub fn next_due(&mut self, stage: &Stage, now_ms: u64) -> Option<Due<K>> {
        let (cluster, now) = (stage.cluster.borrow(), Time(now_ms - self.began_ms));
        let due = self.events.iter_mut().take_while(|(event, _)| event.at <= now);
        let (nth, mut hosts) = due.enumerate().find_map(|(nth, (event, has_waited))| {
            let hosts = choose(&cluster, event);
            *has_waited |= hosts.is_none();
            Some((nth, hosts?))
        })?;
        let (event, has_waited) = self.events.remove(nth)?;
        let at = if has_waited { now } else { event.at };
        if let Some(stagger) = event.stagger.filter(|_| hosts.len() > 1) {
            let mut rest = event.clone();
            (rest.members, rest.count) = (select::names(&cluster, &hosts.split_off(1)), None);
            rest.at = Time(at.0 + stagger.0);
            let place = self.events.partition_point(|(other, _)| other.at <= rest.at);
            self.events.insert(place, (rest, false));
        }
        let text = match hosts.is_empty() {
            true => event.kind.name(),
            false => format!("{}: {}", event.kind.name(), select::names(&cluster, &hosts)),
        };
        Some(Due { event, at_ms: self.began_ms + at.0, hosts, text })
    }

    /// What was left when the duration ended.
    pub fn missed(&self) -> Vec<Missed> {
        let missed = self.events.iter().map(|(event, has_waited)| {
            let why = match has_waited {
                true => format!("never happened: no machine matched {}", event.members),
                false => format!("never happened to {}: the duration is too short", event.members),
            };
            Missed::of(event, None, &why)
        });
        missed.collect()
    }
}

/// The event's machines; `None` if it needs some and there are none.
fn choose<K: Keys>(cluster: &Cluster, event: &Event<K>) -> Option<Vec<HostId>> {
    if event.members.is_empty() {
        return Some(Vec::new());
    }
    let mut hosts = select::hosts(cluster, &event.members)?;
    if let Some(count) = event.count {
        let count = count.of(hosts.len());
        let machine = |host: &HostId| cluster.machine(*host);
        hosts.retain(|host| machine(host).run().is_some() || machine(host).part == Part::Spare);
        // Independent of other events, so that removing one of them does not change this choice.
        let purpose = format!("members of {} at {}", event.kind.name(), event.at);
        Rng::new(cluster.world.seed, &purpose).shuffle(&mut hosts);
        hosts.truncate(count);
    }
    (!hosts.is_empty()).then_some(hosts)
}
