//! Compares what was measured with a scenario's expectations.

use ipfs_kit_core::alert::AlertKind;

use super::schedule::Missed;
use crate::cluster::Requests;
use crate::input::units::{Percent, Time};
use crate::outcome::Verdict;
use crate::recorder::measures::{Measures, Wait};
use crate::spec::Expectations;
use crate::stage::Stage;

/// The counters at time 0.
pub(super) struct Baseline {
    pub requests: Requests,
    began_ms: u64,
    terms: usize,
    succeeded_tasks: u64,
}

impl Baseline {
    pub fn of(stage: &Stage) -> Self {
        Self {
            requests: stage.cluster.borrow().requests.get(),
            began_ms: stage.now_ms(),
            terms: stage.checkers().terms(),
            succeeded_tasks: stage.recorder.as_ref().map_or(0, |it| it.latest().succeeded_tasks),
        }
    }
}

/// Each expectation of a longest wait: its name, its limit and the waits.
fn waits<'a>(
    expect: &Expectations,
    measures: &'a Measures,
) -> impl Iterator<Item = (&'static str, Time, &'a Wait)> {
    let all = [
        ("leader_within", expect.leader_within, &measures.leader),
        ("new_master_within", expect.new_master_within, &measures.masters),
        ("repaired_within", expect.repaired_within, &measures.repair),
    ];
    all.into_iter().filter_map(|(name, limit, wait)| Some((name, limit?, wait)))
}

/// Whether a wait is under way that may still end in time.
pub(super) fn is_waiting(stage: &Stage, expect: &Expectations) -> bool {
    let Some(recorder) = &stage.recorder else { return false };
    waits(expect, &recorder.measures).any(|(_, limit, it)| it.is_open() && it.longest_ms <= limit.0)
}

pub(super) fn verdicts(stage: &Stage, expect: &Expectations, baseline: &Baseline) -> Vec<Verdict> {
    let Some(recorder) = &stage.recorder else { return Vec::new() };
    let (measures, cluster) = (&recorder.measures, stage.cluster.borrow());
    let at = |at_ms: u64| Time(at_ms.saturating_sub(baseline.began_ms));
    let mut verdicts = Vec::new();
    if let Some(limit) = expect.unavailable_pins {
        let (most, at_ms) = measures.most_unavailable;
        let detail = match most {
            0 => "every pin had a complete replica on a running member at all times".to_owned(),
            _ => format!("at {}, {most} had no complete replica on a running member", at(at_ms)),
        };
        let at_ms = (most > 0).then_some(at_ms);
        verdicts.push(Verdict { at_ms, ..at_most("unavailable_pins", limit, most, detail) });
    }
    for (name, limit, wait) in waits(expect, measures) {
        let end = if wait.is_longest_open() { ", and that had not ended" } else { "" };
        let detail = match wait.longest_ms {
            0 => "there was no wait".to_owned(),
            _ => format!("from {}, {}{end}", at(wait.from_ms), wait.what),
        };
        let at_ms = (wait.longest_ms > 0).then_some(wait.from_ms);
        verdicts.push(Verdict { at_ms, ..at_most(name, limit, Time(wait.longest_ms), detail) });
    }
    if let Some(limit) = expect.failed_requests {
        let Requests { succeeded, failed } = cluster.requests.get().since(baseline.requests);
        let all = succeeded + failed;
        let share = Percent((failed * 1_000).div_ceil(all.max(1)) as u32);
        let verdict = at_most("failed_requests", limit, share, format!("{failed} of {all} failed"));
        verdicts.push(Verdict { held: verdict.held && all > 0, ..verdict });
    }
    if let Some(least) = expect.succeeded_tasks {
        let tasks = recorder.latest().succeeded_tasks - baseline.succeeded_tasks;
        let verdict = at_most("succeeded_tasks", least, tasks, format!("{tasks} tasks succeeded"));
        verdicts.push(Verdict { held: tasks >= least, ..verdict });
    }
    if let Some(limit) = expect.elections {
        let terms = (stage.checkers().terms() - baseline.terms) as u64;
        verdicts.push(at_most(
            "elections",
            limit,
            terms,
            format!("new terms with a leader: {terms}"),
        ));
    }
    if let Some(limit) = expect.imbalance {
        verdicts.push(imbalance(limit, &recorder.workers_bytes(&cluster)));
    }
    verdicts.extend(expect.alerts.iter().map(|kind| alert(*kind, measures, at)));
    verdicts
}

fn at_most<T: PartialOrd + ToString>(name: &str, limit: T, measured: T, detail: String) -> Verdict {
    let (expected, held) = (limit.to_string(), measured <= limit);
    Verdict {
        name: name.into(),
        expected,
        measured: measured.to_string(),
        held,
        at_ms: None,
        detail,
    }
}

fn imbalance(limit: Percent, workers: &[(String, u64)]) -> Verdict {
    let mean = workers.iter().map(|(_, bytes)| bytes).sum::<u64>() / workers.len().max(1) as u64;
    match workers.iter().max_by_key(|(_, bytes)| bytes.abs_diff(mean)).filter(|_| mean > 0) {
        Some((name, bytes)) => {
            let share = Percent((bytes.abs_diff(mean) * 1_000).div_ceil(mean) as u32);
            at_most(
                "imbalance",
                limit,
                share,
                format!("{name} has {bytes} bytes; the mean is {mean}"),
            )
        }
        None => {
            let detail = "no running worker has a replica".to_owned();
            Verdict { held: false, ..at_most("imbalance", limit, Percent(0), detail) }
        }
    }
}

fn alert(kind: AlertKind, measures: &Measures, at: impl Fn(u64) -> Time) -> Verdict {
    let at_ms = measures.alerts.get(&kind).copied();
    let raised: Vec<&str> = measures.alerts.keys().map(|kind| kind.name()).collect();
    let (measured, detail) = match at_ms {
        Some(at_ms) => ("raised", format!("it was raised at {}", at(at_ms))),
        None if raised.is_empty() => ("not raised", "no alert was raised".to_owned()),
        None => ("not raised", format!("only these were raised: {}", raised.join(", "))),
    };
    let (name, expected, held) = ("alerts".into(), kind.name().into(), at_ms.is_some());
    Verdict { name, expected, measured: measured.into(), held, at_ms, detail }
}

/// A scenario of which a part was not played has not answered its question.
pub(super) fn missed(Missed { at_ms, detail }: Missed) -> Verdict {
    let (name, expected, measured) = ("events".into(), "played".into(), "not played".into());
    Verdict { name, expected, measured, held: false, at_ms, detail }
}
