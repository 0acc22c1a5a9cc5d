//! Scenarios that are a little smaller than a given one, the smallest first.

use super::Failure;
use crate::input::units::{Lined, Time};
use crate::spec::Scenario;
use crate::spec::event::Event;
use crate::spec::members::{Members, Selector};
use crate::spec::workload::{Workload, WorkloadKind};

/// No scenario is made shorter than this, in milliseconds.
const DURATION_MIN_MS: u64 = 1_000;
/// Less time is not worth a run, in milliseconds.
const GAIN_MIN_MS: u64 = 4_000;

/// One way to make a scenario smaller.
#[derive(Clone, Copy, Debug)]
pub(super) enum Step {
    Faults,
    Actions,
    Checks,
    Users,
    Time,
    Members,
    Requests,
}

impl Step {
    /// Faults come first: they matter most to a reader, and the runs may not suffice for all steps.
    pub const ALL: [Self; 7] = [
        Self::Faults,
        Self::Actions,
        Self::Checks,
        Self::Users,
        Self::Time,
        Self::Members,
        Self::Requests,
    ];

    pub fn candidates(self, scenario: &Scenario) -> Vec<Scenario> {
        let base = || scenario.clone();
        match self {
            Self::Faults => {
                parts(&scenario.faults).map(|faults| Scenario { faults, ..base() }).collect()
            }
            Self::Actions => {
                parts(&scenario.actions).map(|actions| Scenario { actions, ..base() }).collect()
            }
            Self::Users => {
                parts(&scenario.workload).map(|workload| Scenario { workload, ..base() }).collect()
            }
            Self::Checks => {
                let checks: Vec<_> = scenario.checks.iter().copied().collect();
                let with =
                    |checks: Vec<_>| Scenario { checks: checks.into_iter().collect(), ..base() };
                parts(&checks).map(with).collect()
            }
            Self::Time => less_time(scenario),
            Self::Members => fewer_members(scenario),
            Self::Requests => fewer_requests(scenario),
        }
    }

    /// How many of the refuted candidates before a success are tried again, because the list has shifted.
    pub fn overlap(self) -> usize {
        match self {
            Self::Faults | Self::Actions | Self::Checks | Self::Users => 2,
            Self::Time | Self::Members | Self::Requests => 0,
        }
    }
}

/// A list without all of it, without each half, each quarter, and so on down to single items (delta debugging).
fn parts<T: Clone>(all: &[T]) -> impl Iterator<Item = Vec<T>> {
    let halved = |len: &usize| (*len > 1).then(|| len.div_ceil(2));
    let lengths = std::iter::successors((!all.is_empty()).then_some(all.len()), halved);
    lengths.flat_map(move |len| {
        let without = move |from: usize| [&all[..from], &all[all.len().min(from + len)..]].concat();
        (0..all.len()).step_by(len).map(without)
    })
}

/// The scenario without what comes over `slack_ms` after its violation. The run up to the violation stays the same.
pub(super) fn cut(failure: &Failure, slack_ms: u64) -> Option<Scenario> {
    let (at, scenario) = (failure.violated_at()?, &failure.scenario);
    let duration =
        Time((at.0 + slack_ms + 1).next_multiple_of(DURATION_MIN_MS)).min(*scenario.duration);
    let mut cut = ending_at(scenario, duration);
    cut.faults.retain(|fault| fault.at <= at);
    cut.actions.retain(|action| action.at <= at);
    cut.final_checks = false;
    if failure.outcome.began_ms.is_none() {
        cut.workload.retain(|user| user.kind == WorkloadKind::Preload);
        (cut.faults, cut.actions, cut.duration) =
            (Vec::new(), Vec::new(), Time(DURATION_MIN_MS).into());
    }
    (cut != *scenario).then_some(cut)
}

fn ending_at(scenario: &Scenario, duration: Time) -> Scenario {
    let mut short = Scenario { duration: duration.into(), ..scenario.clone() };
    short.faults.retain(|fault| fault.at <= duration);
    short.actions.retain(|action| action.at <= duration);
    short.workload.retain(|user| user.from < Some(duration));
    short
}

/// Less time before the first event, or after the last one.
fn less_time(scenario: &Scenario) -> Vec<Scenario> {
    let times =
        || scenario.faults.iter().map(|it| it.at).chain(scenario.actions.iter().map(|it| it.at));
    let duration_ms = scenario.duration.0;
    let (before_ms, last_ms) =
        (times().min().map_or(0, |at| at.0), times().max().map_or(0, |at| at.0));
    let gains = |ms: u64| {
        [ms * 7 / 8, ms / 2].map(|ms| ms - ms % 1_000).into_iter().filter(|ms| *ms >= GAIN_MIN_MS)
    };
    let earlier = gains(before_ms).map(|gain_ms| {
        let mut earlier =
            Scenario { duration: Time(duration_ms - gain_ms).into(), ..scenario.clone() };
        let shift = |at: &mut Time| at.0 = at.0.saturating_sub(gain_ms);
        earlier.faults.iter_mut().for_each(|fault| shift(&mut fault.at));
        earlier.actions.iter_mut().for_each(|action| shift(&mut action.at));
        let windows = earlier.workload.iter_mut().map(|user| &mut user.value);
        windows.flat_map(|user| user.from.iter_mut().chain(&mut user.until)).for_each(shift);
        earlier
    });
    let shorter =
        gains(duration_ms - last_ms).map(|ms| ending_at(scenario, Time(duration_ms - ms)));
    earlier.chain(shorter).collect()
}

/// Fewer machines of one role, fewer zones, or an event with fewer members.
fn fewer_members(scenario: &Scenario) -> Vec<Scenario> {
    let mut all = Vec::new();
    let spec = &scenario.cluster;
    for (letter, count) in
        [('s', spec.spares), ('l', spec.leechers), ('w', spec.workers), ('m', spec.masters)]
    {
        let mut counts = match letter {
            'm' => vec![1, 3, 5],
            _ => vec![0, count / 2, count.saturating_sub(1)],
        };
        counts.dedup();
        let fewer = counts.into_iter().filter(|fewer| *fewer < count);
        all.extend(fewer.filter_map(|fewer| with_machines(scenario, letter, fewer)));
    }
    if spec.zones.is_some_and(|zones| zones > 1) {
        all.push(scenario.clone());
        all.last_mut().into_iter().for_each(|it| it.cluster.zones = None);
    }
    for (nth, fault) in scenario.faults.iter().enumerate() {
        for members in parts(&fault.members.0).filter(|members| !members.is_empty()) {
            let mut fewer = scenario.clone();
            fewer.faults[nth].members = Members(members);
            all.push(fewer);
        }
    }
    all
}

/// The scenario with `count` machines whose names begin with `letter`. Those that events name take the place of others;
/// `None` if there are too few for that.
fn with_machines(scenario: &Scenario, letter: char, count: usize) -> Option<Scenario> {
    let mut fewer = scenario.clone();
    let spec = &mut fewer.cluster.value;
    *match letter {
        'm' => &mut spec.masters,
        'w' => &mut spec.workers,
        'l' => &mut spec.leechers,
        _ => &mut spec.spares,
    } = count;
    fn members<K>(events: &mut [Lined<Event<K>>]) -> impl Iterator<Item = &mut Members> {
        events.iter_mut().map(|event| &mut event.value.members)
    }
    let via = fewer.workload.iter_mut().map(|user| &mut user.value.via);
    let lists = members(&mut fewer.faults).chain(members(&mut fewer.actions)).chain(via);
    let mut named: Vec<&mut String> = lists
        .flat_map(|members| &mut members.0)
        .filter_map(|it| if let Selector::Name(name) = it { Some(name) } else { None })
        .filter(|name| name.starts_with(letter))
        .collect();
    let kept: Vec<String> = (1..=count).map(|number| format!("{letter}{number}")).collect();
    while let Some(gone) = named.iter().find(|name| !kept.contains(name)).map(|it| (*it).clone()) {
        let free = kept.iter().find(|name| !named.iter().any(|it| *it == *name))?;
        named.iter_mut().filter(|name| ***name == gone).for_each(|name| name.clone_from(free));
    }
    Some(fewer)
}

/// A user who begins later, ends earlier, makes requests half as often, or preloads half as much.
fn fewer_requests(scenario: &Scenario) -> Vec<Scenario> {
    let mut all = Vec::new();
    for (nth, user) in scenario.workload.iter().enumerate() {
        let mut with = |change: &dyn Fn(&mut Workload)| {
            let mut fewer = scenario.clone();
            change(&mut fewer.workload[nth]);
            all.push(fewer);
        };
        let (from_ms, until_ms) = user.window(*scenario.duration);
        if let Some(count) = user.count.filter(|count| *count > 1) {
            with(&|user| user.count = Some(count / 2));
        } else if user.count.is_none() && until_ms - from_ms >= 2 * GAIN_MIN_MS {
            let middle = Some(Time(from_ms.midpoint(until_ms) / 1_000 * 1_000));
            with(&|user| user.from = middle);
            with(&|user| user.until = middle);
        }
        if let Some(every) = user.every.filter(|_| user.requests(*scenario.duration) > 1) {
            with(&|user| user.every = Some(Time(every.0 * 2)));
        }
    }
    all
}
