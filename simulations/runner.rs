//! One seed, one run: played on this thread in virtual time, and where asked played again and compared.

use std::collections::BTreeSet;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use ipfs_kit_core::member::Role;
use tokio::task::LocalSet;

use crate::outcome::{Finding, Outcome};
use crate::player;
use crate::scenarios::idle::{self, Cost};
use crate::scenarios::{self, MEMBERS};
use crate::spec::Scenario;
use crate::stage::{Broken, Stage};
use crate::trace::{Lines, Trace};

/// The violation of a run that differs when it is played again.
pub const NOT_DETERMINISTIC: &str = "REPLAY-1";

/// How a scenario is played. None of this changes its events.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Options {
    /// Prints every event on standard error, as it happens.
    pub prints: bool,
    /// Plays it twice, and compares the events; not together with `prints`.
    pub replays: bool,
    /// Records the timeline for a report.
    pub has_timeline: bool,
}

/// Plays a scenario with a seed.
#[must_use]
pub fn play(scenario: &Scenario, seed: u64, options: Options) -> Outcome {
    let scenario = scenario.expand(seed);
    let once = |lines| play_once(&scenario, seed, lines, options.has_timeline);
    if options.prints || !options.replays {
        return once(if options.prints { Lines::Print } else { Lines::Recent }).0;
    }
    let (mut first, trace) = once(Lines::Record);
    let (second, trace) = once(Lines::Compare(Arc::new(trace.take_recording())));
    // A run that broke off is torn down after virtual time has ended, which is no part of it.
    let detail = match trace.divergence().filter(|at| at.index < first.events) {
        Some(divergence) => divergence.to_string(),
        None if first.trace_hash == second.trace_hash => return first,
        None => "the runs differ beyond the events that were recorded".to_owned(),
    };
    first.violations.insert(0, Finding { id: NOT_DETERMINISTIC.into(), detail });
    Outcome { passed: false, ..first }
}

/// A panic outside of supervision is a result like any other violation, so that a search goes on and can shrink it.
fn play_once(scenario: &Scenario, seed: u64, lines: Lines, has_timeline: bool) -> (Outcome, Trace) {
    let mut begun = None;
    let played = catch_unwind(AssertUnwindSafe(|| {
        in_paused_time(async {
            let trace = begun.insert(Trace::begin(lines)).clone();
            player::play(scenario, seed, trace, has_timeline).await
        })
    }));
    let trace = begun.expect("a run begins with its trace");
    let outcome = played.unwrap_or_else(|panic| {
        let text = panic.downcast_ref::<String>().map(String::as_str);
        let detail = text.or(panic.downcast_ref::<&str>().copied()).unwrap_or("a panic").to_owned();
        let last_events = trace.last_events();
        Outcome {
            scenario: scenario.name.clone(),
            seed,
            ended_ms: last_events.last().map_or(0, |line| line.at_ms),
            violations: vec![Finding { id: "PANIC-1".into(), detail }],
            last_events,
            ..Outcome::default()
        }
    });
    (outcome, trace)
}

/// Plays one scene from a seed, for tests.
///
/// # Panics
/// If the scene breaks a promise: with the promise and the last events.
pub fn play_scene(seed: u64, scene: impl AsyncFnOnce(&mut Stage) -> Result<(), Broken>) {
    play_scene_with(&MEMBERS, seed, scene);
}

/// As [`play_scene`], with machines of these names and roles; the first one founds the cluster.
///
/// # Panics
/// If the scene breaks a promise: with the promise and the last events.
pub fn play_scene_with(
    members: &[(&str, Role)],
    seed: u64,
    scene: impl AsyncFnOnce(&mut Stage) -> Result<(), Broken>,
) {
    in_paused_time(async {
        let trace = Trace::begin(Lines::Recent);
        let mut stage = scenarios::stage(seed, members, &BTreeSet::new(), trace.clone());
        if let Err(broken) = scene(&mut stage).await {
            panic!("seed {seed}: {broken}\n{}", trace.recent().join("\n"));
        }
    });
}

/// What a member of a cluster of so many costs while nothing happens.
///
/// # Errors
/// If the cluster can't be gathered.
pub fn idle_cost(seed: u64, count: usize) -> Result<Cost, Broken> {
    let members = idle::members(count);
    let members: Vec<(&str, Role)> = members.iter().map(|(name, role)| (&**name, *role)).collect();
    in_paused_time(async {
        let trace = Trace::begin(Lines::Recent);
        idle::measure(&mut scenarios::stage(seed, &members, &BTreeSet::new(), trace)).await
    })
}

/// Runs to the end on this thread; time passes only while everything waits.
fn in_paused_time<T>(run: impl Future<Output = T>) -> T {
    ipfs_kit_content::hash::cache::enable();
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .expect("a runtime without I/O needs nothing that could be missing");
    LocalSet::new().block_on(&runtime, run)
}
