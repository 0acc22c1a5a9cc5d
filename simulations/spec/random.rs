//! Random faults: what each kind looks like, and how long it lasts.
//!
//! Every seed has its own mix of kinds (swarm testing: Groce et al., ISSTA 2012), since a run with all kinds
//! at once hides what two of them do together.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use super::event::{Direction, Event, FaultKind, Offset, RandomKind};
use super::members::Members;
use crate::input::units::{Percent, Text, Time};
use crate::layout::Layout;
use crate::rng::Rng;

type Fault = Event<FaultKind>;

/// Pause between two faults, in milliseconds.
const GAP_MIN_MS: u64 = 300;
const GAP_MAX_MS: u64 = 9_000;
pub(super) const GAP_MEAN_MS: u64 = (GAP_MIN_MS + GAP_MAX_MS) / 2;
/// How long a fault lasts, in milliseconds: from a blink to well beyond every lease.
const LAST_MIN_MS: u64 = 200;
const LAST_MAX_MS: u64 = 40_000;
/// Largest error of a wall clock, in milliseconds.
const CLOCK_OFFSET_MAX_MS: u64 = 120_000;
/// Largest drift of a wall clock, in parts per million; a bad crystal has 100.
const CLOCK_DRIFT_MAX_PPM: u64 = 2_000;

/// The child that writes the Raft log.
const RAFT: &str = "/node/consensus/raft";
/// Children that rely on what they have written.
pub const WRITERS: [&str; 3] = [RAFT, "/node/role/follow", "/node/store"];

/// Each kind, and how often a mix has it, in a thousand.
const LIKELIHOODS: [(RandomKind, u32); 18] = [
    (RandomKind::Crash, 700),
    (RandomKind::CrashMany, 250),
    (RandomKind::Partition, 700),
    (RandomKind::PacketLoss, 500),
    (RandomKind::Latency, 500),
    (RandomKind::GossipLoss, 500),
    (RandomKind::Disconnect, 500),
    (RandomKind::NetworkFailure, 300),
    (RandomKind::Component, 300),
    (RandomKind::SyncFailure, 250),
    (RandomKind::SlowNetwork, 300),
    (RandomKind::SlowLog, 300),
    (RandomKind::Clock, 300),
    (RandomKind::Restarts, 400),
    (RandomKind::Gc, 400),
    (RandomKind::Freeze, 400),
    (RandomKind::CutLink, 400),
    (RandomKind::Task, 400),
];

fn draw_mix(rng: &mut Rng) -> Vec<RandomKind> {
    LIKELIHOODS.into_iter().filter(|(_, it)| rng.chance(*it)).map(|(kind, _)| kind).collect()
}

/// Faults that begin and end between two moments. Without `kinds`, the generator draws some.
pub(super) fn draw(
    mut rng: Rng,
    layout: &Layout,
    kinds: &BTreeSet<RandomKind>,
    from_ms: u64,
    until_ms: u64,
) -> Vec<Fault> {
    let mix = if kinds.is_empty() { draw_mix(&mut rng) } else { kinds.iter().copied().collect() };
    let all: Vec<String> = layout.machines().into_iter().map(|(name, _)| name).collect();
    let (masters, down_until_ms) = (all[..layout.masters].to_vec(), BTreeMap::new());
    let mut drawing =
        Drawing { rng, all, masters, at_ms: from_ms, until_ms, down_until_ms, faults: Vec::new() };
    loop {
        drawing.at_ms += drawing.rng.within(GAP_MIN_MS..=GAP_MAX_MS);
        match drawing.rng.pick(&mix) {
            Some(kind) if drawing.at_ms < until_ms => drawing.draw(*kind),
            _ => return drawing.faults,
        }
    }
}

struct Drawing {
    rng: Rng,
    all: Vec<String>,
    masters: Vec<String>,
    /// When the next fault begins.
    at_ms: u64,
    until_ms: u64,
    /// A machine that is down is not crashed again.
    down_until_ms: BTreeMap<String, u64>,
    faults: Vec<Fault>,
}

impl Drawing {
    fn draw(&mut self, kind: RandomKind) {
        let (any, master) = (self.some(&self.all.clone(), 1), self.some(&self.masters.clone(), 1));
        let fault = match kind {
            RandomKind::Crash => return self.crash_one(),
            RandomKind::CrashMany => return self.crash_many(),
            RandomKind::Restarts => return self.restarts(any, master),
            RandomKind::Gc => return self.collect(&any),
            RandomKind::CutLink if self.masters.len() < 2 => return,
            RandomKind::CutLink => {
                let pair = self.some(&self.masters.clone(), 2);
                self.fault(FaultKind::CutLink, pair)
            }
            RandomKind::Partition => self.partition(),
            RandomKind::PacketLoss | RandomKind::Latency | RandomKind::GossipLoss => {
                self.of_network(kind)
            }
            RandomKind::Disconnect => self.fault(FaultKind::Disconnect, any),
            RandomKind::NetworkFailure => self.fault(FaultKind::NetworkFailure, any),
            RandomKind::SyncFailure => self.fault(FaultKind::SyncFailure, any),
            RandomKind::Freeze => self.fault(FaultKind::Freeze, any),
            RandomKind::Component => Fault { nth: self.nth(), ..self.component_failure(any) },
            RandomKind::Task if self.rng.chance(500) => {
                Fault { nth: self.nth(), ..self.fault(FaultKind::TaskPanic, any) }
            }
            // No longer than any task may take, and than there are faults.
            RandomKind::Task => {
                let latency = Some(self.lasts());
                Fault { nth: self.nth(), latency, ..self.fault(FaultKind::TaskStall, any) }
            }
            RandomKind::SlowNetwork => {
                let factor = Some(self.rng.within(5..=100) as u16);
                Fault { factor, ..self.fault(FaultKind::SlowNetwork, any) }
            }
            RandomKind::SlowLog => {
                Fault { latency: self.time(20, 400), ..self.fault(FaultKind::SlowLog, master) }
            }
            RandomKind::Clock => self.clock(any),
        };
        self.faults.push(fault);
    }

    /// One that begins now and, if its kind lasts, has an end.
    fn fault(&mut self, kind: FaultKind, members: Members) -> Fault {
        let lasts = kind.lasts().then(|| self.lasts());
        Fault { members, lasts, ..Fault::new(kind, self.at_ms) }
    }

    /// Short ones are more likely than long ones.
    fn lasts(&mut self) -> Time {
        let longest_ms = self.rng.within(LAST_MIN_MS..=LAST_MAX_MS);
        Time(self.rng.within(LAST_MIN_MS..=longest_ms).min(self.until_ms - self.at_ms))
    }

    fn time(&mut self, min_ms: u64, max_ms: u64) -> Option<Time> {
        Some(Time(self.rng.within(min_ms..=max_ms)))
    }

    fn share(&mut self, min_per_mille: u64, max_per_mille: u64) -> Option<Percent> {
        Some(Percent(self.rng.within(min_per_mille..=max_per_mille) as u32))
    }

    fn nth(&mut self) -> Option<u16> {
        Some(self.rng.within(0..=99) as u16)
    }

    fn some(&mut self, names: &[String], count: usize) -> Members {
        let mut names = names.to_vec();
        self.rng.shuffle(&mut names);
        names.truncate(count);
        names.sort_unstable();
        Members::named(names)
    }

    fn component_failure(&mut self, members: Members) -> Fault {
        let panics = self.rng.chance(500);
        self.fault(
            if panics { FaultKind::ComponentPanic } else { FaultKind::ComponentKill },
            members,
        )
    }

    /// A child that writes fails a few times, no oftener than its supervisor bears, while its disk is slow.
    fn restarts(&mut self, any: Members, master: Members) {
        let path = self.rng.pick(&WRITERS).copied().unwrap_or(RAFT);
        let members = if path == RAFT { master } else { any };
        let mut fails_ms = self.at_ms;
        for _ in 0..self.rng.within(1..=3) {
            fails_ms = (fails_ms + self.rng.within(GAP_MIN_MS..=2_000)).min(self.until_ms);
            let (at, component) = (Time(fails_ms), Some(Text(path.to_owned())));
            let failure = Fault { at, component, ..self.component_failure(members.clone()) };
            self.faults.push(failure);
        }
        let end_ms = (fails_ms + self.rng.within(0..=2_000)).min(self.until_ms);
        let (latency, lasts) = (self.time(50, 800), Some(Time(end_ms - self.at_ms)));
        let slow = Fault { latency, lasts, ..self.fault(FaultKind::SlowDisk, members) };
        self.faults.push(slow);
    }

    fn collect(&mut self, members: &Members) {
        if self.rng.chance(500) {
            let latency = self.time(50, 2_000);
            let slow = Fault { latency, ..self.fault(FaultKind::SlowDisk, members.clone()) };
            self.faults.push(slow);
        }
        for _ in 0..self.rng.within(1..=4) {
            let at = Time((self.at_ms + self.rng.within(0..=GAP_MAX_MS)).min(self.until_ms));
            let collection = Fault { at, ..self.fault(FaultKind::Gc, members.clone()) };
            self.faults.push(collection);
        }
    }

    fn is_up(&self, name: &str) -> bool {
        self.down_until_ms.get(name).is_none_or(|until_ms| *until_ms < self.at_ms)
    }

    fn crash(&mut self, name: String) {
        let kind = if self.rng.chance(500) { FaultKind::PowerLoss } else { FaultKind::Crash };
        let crash = self.fault(kind, Members::named([name.clone()]));
        self.down_until_ms.insert(name, self.at_ms + crash.lasts.unwrap_or_default().0);
        self.faults.push(crash);
    }

    fn crash_one(&mut self) {
        let masters_down = self.masters.iter().filter(|name| !self.is_up(name)).count();
        let has_spare = masters_down < self.masters.len().saturating_sub(1) / 2;
        let may = |name: &&String| self.is_up(name) && (has_spare || !self.masters.contains(name));
        let candidates: Vec<String> = self.all.iter().filter(may).cloned().collect();
        if let Some(name) = self.rng.pick(&candidates) {
            self.crash(name.clone());
        }
    }

    /// Any number of nodes at once, back one after the other.
    fn crash_many(&mut self) {
        let mut names = self.all.clone();
        self.rng.shuffle(&mut names);
        names.truncate(self.rng.within(2..=names.len().max(2) as u64) as usize);
        names.retain(|name| self.is_up(name));
        names.into_iter().for_each(|name| self.crash(name));
    }

    fn partition(&mut self) -> Fault {
        let count = self.rng.within(1..=(self.all.len() as u64 / 2).max(1)) as usize;
        let side = self.some(&self.all.clone(), count);
        let directions = [None, None, Some(Direction::Outbound), Some(Direction::Inbound)];
        let direction = self.rng.pick(&directions).copied().flatten();
        Fault { direction, ..self.fault(FaultKind::Partition, side) }
    }

    fn of_network(&mut self, kind: RandomKind) -> Fault {
        let nobody = Members::default();
        match kind {
            RandomKind::PacketLoss => Fault {
                rate: self.share(1, 300),
                resets: self.share(0, 5),
                ..self.fault(FaultKind::PacketLoss, nobody)
            },
            RandomKind::Latency => Fault {
                latency: self.time(5, 200),
                rate: self.share(0, 100),
                spike: self.time(100, 3_000),
                ..self.fault(FaultKind::Latency, nobody)
            },
            _ => Fault {
                rate: if self.rng.chance(300) { Some(Percent(1_000)) } else { self.share(50, 900) },
                duplicates: self.share(0, 500),
                ..self.fault(FaultKind::GossipLoss, nobody)
            },
        }
    }

    fn clock(&mut self, members: Members) -> Fault {
        let sign: i16 = if self.rng.chance(500) { -1 } else { 1 };
        if self.rng.chance(500) {
            let by_ms = self.rng.within(1..=CLOCK_OFFSET_MAX_MS).cast_signed() * i64::from(sign);
            Fault { by: Some(Offset(by_ms)), ..self.fault(FaultKind::ClockSkew, members) }
        } else {
            let ppm = Some(self.rng.within(1..=CLOCK_DRIFT_MAX_PPM) as i16 * sign);
            Fault { ppm, ..self.fault(FaultKind::ClockDrift, members) }
        }
    }
}
