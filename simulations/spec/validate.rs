//! What a well-formed scenario can still get wrong: keys that don't suit their kind, unknown members, and limits.

use ipfs_kit_core::limits::{MASTERS_MAX, REPLICAS_MAX};
use ipfs_kit_core::setting::config::KEYS;
use serde::Serialize;

use super::event::{ActionKind, Event, FaultKind, Keys};
use super::members::{Members, Selector};
use super::workload::{REPLICAS, SIZE, STREAMS, Workload, WorkloadKind};
use super::{Check, ClusterSpec, Scenario, Settings, random};
use crate::input::Mistake;
use crate::input::units::{Lined, Size, Time};
use crate::layout::{Layout, MACHINES_MIN};
use crate::scenarios::conversion::ZONES_MIN;
use crate::world::remote::FailureMode;

const MACHINES_MAX: usize = 500;
const DURATION_MAX: Time = Time(24 * 3_600_000);
/// Faults and actions, counting each repetition.
const EVENTS_MAX: u64 = 20_000;
const REQUESTS_MAX: u64 = 100_000;
/// All replicas are in memory.
const CONTENT_MAX: Size = Size(2 << 30);
const FILE_MAX: Size = Size(64 << 20);
/// Beyond it, requests outlast their own timeouts.
const LATENCY_MAX: Time = Time(60_000);
/// The keys that every fault and action takes.
const TIMING: [&str; 5] = ["kind", "at", "every", "until", "probability"];

fn require(holds: bool, otherwise: impl FnOnce() -> String) -> Result<(), String> {
    if holds { Ok(()) } else { Err(otherwise()) }
}

fn at<T>(place: &Lined<T>, checked: Result<(), String>) -> Result<(), Mistake> {
    checked.map_err(|message| Mistake::at(place.line, message))
}

impl Scenario {
    /// Finds the first mistake.
    pub fn validate(&self) -> Result<(), Mistake> {
        let (layout, duration) = (self.cluster.layout(), *self.duration);
        at(&self.cluster, cluster(&self.cluster).and_then(|()| self.suits_checks()))?;
        settings(&self.cluster.settings)?;
        let limit = || format!("the duration must be from 1ms to {DURATION_MAX}");
        at(&self.duration, require((Time(1)..=DURATION_MAX).contains(&duration), limit))?;
        let mut events = 0;
        for fault in &self.faults {
            at(fault, event(fault, &layout, duration, &mut events).and_then(|()| of_fault(fault)))?;
        }
        for action in &self.actions {
            at(action, event(action, &layout, duration, &mut events))?;
            at(action, of_action(action, &layout))?;
            settings(&action.settings)?;
        }
        (0..self.workload.len()).try_for_each(|nth| at(&self.workload[nth], self.user(nth)))
    }

    fn suits_checks(&self) -> Result<(), String> {
        let holders = self.cluster.masters + self.cluster.workers;
        let needs_holders = self.checks.iter().any(|check| *check != Check::Ttl);
        require(!needs_holders || holders >= MACHINES_MIN, || {
            format!("the checks need {MACHINES_MIN} masters and workers; add some, or remove them")
        })?;
        let needs_disks = self
            .faults
            .iter()
            .any(|it| matches!(it.kind, FaultKind::DiskFailure | FaultKind::Unmount));
        require(!needs_disks || self.checks.contains(&Check::Disks), || {
            "a fault of a single disk needs the disks check; add it".into()
        })?;
        let has_zones = self.cluster.layout().zones >= ZONES_MIN;
        require(has_zones || !self.checks.contains(&Check::Conversion), || {
            format!("the conversion check needs {ZONES_MIN} zones; add some, or remove it")
        })?;
        require(!self.checks.contains(&Check::Demo) || self.cluster.masters != 2, || {
            "the demo check loses the leader, which two masters don't survive; use 1 or 3".into()
        })
    }

    /// Checks a user, and the totals of all users up to it.
    fn user(&self, nth: usize) -> Result<(), String> {
        let (user, so_far, duration) =
            (&self.workload[nth], &self.workload[..=nth], *self.duration);
        let name = user.kind.name();
        keys(&user.value, user.kind, &["kind"])?;
        members(&user.via, &self.cluster.layout())?;
        let (from_ms, until_ms) = user.window(duration);
        require(from_ms < until_ms, || format!("{name} begins when it or the scenario has ended"))?;
        require(user.every != Some(Time(0)), || "every must be at least 1ms".into())?;
        let stream = user.stream.unwrap_or_default();
        require(stream < STREAMS, || format!("stream must be below {STREAMS}"))?;
        let is_same =
            |it: &&Lined<Workload>| it.kind == user.kind && it.stream.unwrap_or_default() == stream;
        if user.kind.keys().0.is_empty() && so_far.iter().filter(is_same).count() > 1 {
            let has_streams = user.kind.keys().1.contains(&"stream");
            let remedy = if has_streams { "give each its own stream" } else { "remove one" };
            return Err(format!("{name} is listed twice; {remedy}"));
        }
        let adds = |it: &Workload| matches!(it.kind, WorkloadKind::Preload | WorkloadKind::Adds);
        if matches!(user.kind, WorkloadKind::Pins | WorkloadKind::Reads) {
            let has_content = self.workload.iter().any(|it| it.kind == WorkloadKind::Preload);
            require(has_content, || format!("{name} needs content; add a preload"))?;
        }
        if user.kind.keys().1.contains(&"replicas") {
            let most = (self.cluster.masters + self.cluster.workers).min(REPLICAS_MAX.into());
            let replicas = usize::from(user.replicas.unwrap_or(REPLICAS));
            require((1..=most).contains(&replicas), || {
                format!("{name} asks for {replicas} replicas; this cluster can hold 1 to {most}")
            })?;
        }
        require(user.size <= Some(FILE_MAX), || format!("size must be at most {FILE_MAX}"))?;
        let requests: u64 = so_far.iter().map(|it| it.requests(duration)).sum();
        require(requests <= REQUESTS_MAX, || {
            format!("the workload makes {requests} requests; the limit is {REQUESTS_MAX}")
        })?;
        let bytes = |it: &Lined<Workload>| {
            let replicas = u64::from(it.replicas.unwrap_or(REPLICAS));
            it.requests(duration) * it.size.unwrap_or(SIZE).0 * replicas
        };
        require(
            so_far.iter().filter(|it| adds(it)).map(bytes).sum::<u64>() <= CONTENT_MAX.0,
            || {
                format!(
                    "the workload stores over {CONTENT_MAX}; `plan` answers for larger clusters"
                )
            },
        )
    }
}

fn cluster(spec: &ClusterSpec) -> Result<(), String> {
    let Layout { masters, workers, leechers, spares, zones } = spec.layout();
    require((1..=MASTERS_MAX).contains(&masters), || {
        format!("a cluster has 1 to {MASTERS_MAX} masters, not {masters}")
    })?;
    let machines = [workers, leechers, spares].into_iter().fold(masters, usize::saturating_add);
    require(machines <= MACHINES_MAX, || {
        format!("a scenario has at most {MACHINES_MAX} machines, not {machines}")
    })?;
    require((1..=MACHINES_MAX).contains(&zones), || format!("zones must be 1 to {MACHINES_MAX}"))?;
    latencies(spec.disk_latency, spec.link_latency)?;
    require(spec.link_bandwidth.is_none_or(|bytes| bytes.0 >= 1_000), || {
        "link_bandwidth must be at least 1kB".into()
    })
}

fn latencies(one: Option<Time>, other: Option<Time>) -> Result<(), String> {
    require(one.max(other) <= Some(LATENCY_MAX), || format!("a latency is at most {LATENCY_MAX}"))
}

fn settings(settings: &Settings) -> Result<(), Mistake> {
    for (name, value) in settings {
        let info = KEYS.iter().find(|info| info.name == name).ok_or_else(|| {
            format!("{name:?} is not a cluster setting; `ipfs-kit cluster config get` lists them")
        });
        let parsed = info.and_then(|it| it.parse(&value.0).map_err(|why| format!("{name}: {why}")));
        at(value, parsed.map(drop))?;
    }
    Ok(())
}

/// Compares the keys that an entry has with those that its kind takes.
fn keys<K: Keys>(entry: &impl Serialize, kind: K, common: &[&str]) -> Result<(), String> {
    let written = serde_json::to_value(entry).map_err(|error| error.to_string())?;
    let ((required, optional), name) = (kind.keys(), kind.name());
    if let Some(key) = required.iter().find(|key| written.get(**key).is_none()) {
        return Err(format!("{name} needs the key {key}"));
    }
    let choosing: &[&str] = if required.contains(&"members") { &["count", "stagger"] } else { &[] };
    let taken = [required, optional, choosing, common].concat();
    let mut present = written.as_object().into_iter().flat_map(|entry| entry.keys());
    match present.find(|key| !taken.contains(&key.as_str())) {
        Some(key) => Err(format!("{name} does not take {key}; it takes {}", taken.join(", "))),
        None => Ok(()),
    }
}

fn members(members: &Members, layout: &Layout) -> Result<(), String> {
    let Layout { masters, workers, leechers, spares, zones } = *layout;
    for selector in &members.0 {
        let exists = match selector {
            Selector::Name(name) => layout.machines().iter().any(|(it, _)| it == name),
            Selector::Zone(zone) => *zone < zones,
            _ => true,
        };
        require(exists, || {
            format!(
                "there is no {selector}: the cluster has {masters} masters, {workers} workers, \
                 {leechers} leechers and {spares} spares, in zones 0 to {}",
                zones - 1
            )
        })?;
    }
    Ok(())
}

/// Checks an entry, and adds its occurrences to `total`.
fn event<K: Keys>(
    event: &Event<K>,
    layout: &Layout,
    duration: Time,
    total: &mut u64,
) -> Result<(), String> {
    let name = event.kind.name();
    keys(event, event.kind, &TIMING)?;
    members(&event.members, layout)?;
    latencies(event.latency, event.spike)?;
    require(event.at <= duration, || {
        format!("{name} at {} comes after the duration of {duration}", event.at)
    })?;
    require(event.every != Some(Time(0)), || "every must be at least 1ms".into())?;
    require(event.until.is_none_or(|until| until > event.at), || "until must be after at".into())?;
    let is_random = event.kind.keys().1.contains(&"kinds");
    require(event.until.is_none() || event.every.is_some() || is_random, || {
        "until ends a repetition; add every, or write how long it lasts with for".into()
    })?;
    require(!is_random || event.every.is_none(), || "random does not take every".into())?;
    let every = if is_random { Some(Time(random::GAP_MEAN_MS)) } else { event.every };
    let span_ms = event.until.unwrap_or(duration).min(duration).0 - event.at.0;
    *total += every.map_or(1, |every| span_ms.div_ceil(every.0));
    require(*total <= EVENTS_MAX, || format!("there are over {EVENTS_MAX} faults and actions"))
}

fn of_fault(fault: &Event<FaultKind>) -> Result<(), String> {
    let is_one = matches!(fault.members.0[..], [Selector::Name(_) | Selector::Leader]);
    require(fault.kind != FaultKind::CutLink || !is_one && fault.stagger.is_none(), || {
        "cut-link needs at least two members at once".into()
    })?;
    let is_back = fault.by.is_some_and(|by| by.0 < 0);
    require(fault.kind != FaultKind::SkipTime || !is_back, || "time only skips forward".into())?;
    let is_slow = |mode: FailureMode| mode == FailureMode::Slow;
    require(fault.mode.is_none_or(|mode| is_slow(mode) == fault.latency.is_some()), || {
        "the mode slow needs a latency, and no other mode takes one".into()
    })?;
    require(fault.component.is_none() || fault.nth.is_none(), || {
        "give either component or nth".into()
    })
}

fn of_action(action: &Event<ActionKind>, layout: &Layout) -> Result<(), String> {
    let is_spare = |it: &Selector| match it {
        Selector::Name(name) => name.starts_with('s'),
        other => *other == Selector::Spares && layout.spares > 0,
    };
    require(action.kind != ActionKind::Join || action.members.0.iter().all(is_spare), || {
        "only spares can join; add spares to the cluster, and name them: s1, or spares".into()
    })
}
