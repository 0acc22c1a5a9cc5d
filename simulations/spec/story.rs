//! The built-in story: the scenario that a seed draws when no file is given.

use std::collections::BTreeSet;

use ipfs_kit_core::setting::config::Key;

use super::event::{Event, FaultKind, Offset};
use super::members::Members;
use super::workload::{Workload, WorkloadKind};
use super::{Check, ClusterSpec, Expectations, Scenario};
use crate::input::units::{Percent, Text, Time};
use crate::layout::{Layout, Wishes};
use crate::rng::Rng;
use crate::scenarios::conversion::ZONES_MIN;
use crate::world::remote::FailureMode;

type Fault = Event<FaultKind>;

const HOUR_MS: i64 = 3_600_000;
const MONTH_MS: i64 = 30 * 24 * HOUR_MS;
/// Each is longer than the TTL of the pin that [`Check::Ttl`] watches.
const JUMPS_MS: [i64; 3] = [14 * HOUR_MS, MONTH_MS, 12 * MONTH_MS];

/// Of a thousand seeds, so many have bulk pinning, jumping clocks, an operator and rebalancing.
const BULK_PINNING: u32 = 300;
const CLOCK_JUMPS: u32 = 400;
const OPERATOR: u32 = 700;
const REBALANCING: u32 = 500;
/// Likewise the users whose histories are checked for linearizability, who make most of a seed's requests.
const SHARED_PINS: u32 = 400;
const SHARED_FILES: u32 = 400;
/// Of a thousand seeds without jumping clocks, so many have a remote.
const REMOTE: u32 = 500;
/// Of a thousand seeds, so many have several disks in each machine.
const DISKS: u32 = 400;
const UNATTENDED: u32 = 400;
/// Of a thousand seeds with enough zones, so many delay the parity of a conversion.
const CONVERSION: u32 = 500;

const FAILURE_MODES: [FailureMode; 5] = [
    FailureMode::Unreachable,
    FailureMode::Throttled,
    FailureMode::Slow,
    FailureMode::Corrupt,
    FailureMode::LostResponse,
];

/// What the seed does not decide.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Story {
    /// How long faults and users are at work.
    pub duration: Time,
    /// Which machines there are; the seed draws what is not said.
    pub wishes: Wishes,
    /// Whether the masters' clocks jump in every seed, and not only in those that draw it.
    pub clock_jumps: bool,
}

impl Default for Story {
    fn default() -> Self {
        Self { duration: Time(90_000), wishes: Wishes::default(), clock_jumps: false }
    }
}

impl Story {
    /// The demo, then users of all kinds under random faults, then the final checks.
    #[must_use]
    pub fn draw(&self, seed: u64) -> Scenario {
        let layout = Layout::draw(seed, &self.wishes);
        let Layout { masters, workers, leechers, spares, zones } = layout;
        let zones = Some(zones);
        // Shorter than some faults, so that members are lost.
        let settings = [(Key::RepairGrace.info().name.into(), Text("15s".into()).into())].into();
        let cluster = ClusterSpec {
            masters,
            workers,
            leechers,
            spares,
            zones,
            settings,
            ..Default::default()
        };
        let mut rng = Rng::new(seed, "built-in story");
        let has_jump = rng.chance(CLOCK_JUMPS) || self.clock_jumps;
        // A generator of its own, so that the remote shifts no other draw.
        let mut remote_rng = Rng::new(seed, "remote of the story");
        let has_remote = !has_jump && remote_rng.chance(REMOTE);
        let of_disks = disk_failures(&mut Rng::new(seed, "disks"), &layout, self.duration.0);
        let checks = [
            (Check::Demo, true),
            (
                Check::Unattended,
                of_disks.is_empty() && Rng::new(seed, "unattended").chance(UNATTENDED),
            ),
            (Check::Disks, !of_disks.is_empty()),
            (Check::BulkPinning, rng.chance(BULK_PINNING)),
            (Check::Ttl, has_jump),
            (
                Check::Conversion,
                layout.zones >= ZONES_MIN && Rng::new(seed, "conversion").chance(CONVERSION),
            ),
        ];
        let users = [
            (WorkloadKind::RandomPins, 3),
            (WorkloadKind::RandomTasks, 1),
            (WorkloadKind::RandomIndex, 1),
            (WorkloadKind::SharedPins, if rng.chance(SHARED_PINS) { 2 } else { 0 }),
            // An abandoned write is cleaned up by expiry, which waits after a clock jump.
            (WorkloadKind::RandomFiles, if has_jump { 0 } else { 3 }),
            (WorkloadKind::SharedFiles, if !has_jump && rng.chance(SHARED_FILES) { 2 } else { 0 }),
            (WorkloadKind::RandomOperator, rng.chance(OPERATOR).into()),
            (WorkloadKind::RandomRebalancing, rng.chance(REBALANCING).into()),
            (WorkloadKind::RandomRemote, has_remote.into()),
        ];
        let workload = users.into_iter().flat_map(|(kind, count): (_, u8)| {
            let user = move |nth| Workload { kind, stream: nth, ..Workload::default() };
            (0..count).map(move |nth| user((count > 1).then_some(nth)).into())
        });
        let mut faults = vec![Fault::new(FaultKind::Random, 0)];
        faults.extend(of_disks);
        if has_jump {
            faults.extend(jump(&mut rng, &layout, self.duration.0));
        }
        if has_remote {
            faults.extend(remote_failures(&mut remote_rng, self.duration.0));
        }
        Scenario {
            name: "story".to_owned(),
            description: String::new(),
            seed: Some(seed),
            cluster: cluster.into(),
            disable: BTreeSet::new(),
            checks: checks.into_iter().filter_map(|(it, is_on)| is_on.then_some(it)).collect(),
            duration: self.duration.into(),
            workload: workload.collect(),
            faults: faults.into_iter().map(Into::into).collect(),
            actions: Vec::new(),
            expect: Expectations::default(),
            final_checks: true,
        }
    }
}

/// A few failures of single disks, which end within the duration; none if the machines have only one.
fn disk_failures(rng: &mut Rng, layout: &Layout, duration_ms: u64) -> Vec<Fault> {
    let count = if rng.chance(DISKS) { rng.within(1..=4) } else { 0 };
    let failure = |_| {
        let at_ms = rng.within(0..=duration_ms);
        let kind = if rng.chance(500) { FaultKind::DiskFailure } else { FaultKind::Unmount };
        Fault {
            members: Members::named(rng.pick(&layout.members()).map(|(name, _)| name.clone())),
            lasts: Some(Time(rng.within(500..=40_000).min(duration_ms - at_ms))),
            ..Fault::new(kind, at_ms)
        }
    };
    (0..count).map(failure).collect()
}

/// A few failures of the remote, which may overlap and which end within the duration.
fn remote_failures(rng: &mut Rng, duration_ms: u64) -> Vec<Fault> {
    let count = rng.within(2..=6);
    let failure = |_| {
        let at_ms = rng.within(0..=duration_ms);
        let mode = rng.pick(&FAILURE_MODES).copied();
        Fault {
            mode,
            rate: rng.chance(500).then(|| Percent(rng.within(100..=900) as u32)),
            latency: (mode == Some(FailureMode::Slow)).then(|| Time(rng.within(200..=10_000))),
            lasts: Some(Time(rng.within(500..=25_000).min(duration_ms - at_ms))),
            ..Fault::new(FaultKind::RemoteFailure, at_ms)
        }
    };
    (0..count).map(failure).collect()
}

/// The clocks of some masters are wrong for a while, or all masters are off for a month.
fn jump(rng: &mut Rng, layout: &Layout, duration_ms: u64) -> Vec<Fault> {
    let at_ms = rng.within(0..=duration_ms / 4);
    let mut masters: Vec<String> =
        layout.members().into_iter().take(layout.masters).map(|(name, _)| name).collect();
    if rng.chance(400) {
        let off = |name| Fault {
            members: Members::named([name]),
            lasts: Some(Time(rng.within(100..=2_000))),
            ..Fault::new(FaultKind::Crash, at_ms)
        };
        let skip = Fault { by: Some(Offset(MONTH_MS)), ..Fault::new(FaultKind::SkipTime, at_ms) };
        return masters.into_iter().map(off).chain([skip]).collect();
    }
    rng.shuffle(&mut masters);
    masters.truncate(rng.within(1..=masters.len() as u64) as usize);
    let size_ms = rng.pick(&JUMPS_MS).copied().unwrap_or(MONTH_MS);
    vec![Fault {
        members: Members::named(masters),
        by: Some(Offset(if rng.chance(700) { size_ms } else { -size_ms })),
        lasts: Some(Time(rng.within(duration_ms / 16..=duration_ms / 2))),
        ..Fault::new(FaultKind::ClockJump, at_ms)
    }]
}
