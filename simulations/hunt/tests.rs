//! Shrinking, with a made-up bug in place of a cluster.

use super::*;
use crate::outcome::Finding;
use crate::spec::event::FaultKind;
use crate::spec::workload::WorkloadKind;

const LARGE: &str = "
cluster: { masters: 5, workers: 9, leechers: 2, spares: 1, zones: 3 }
checks: [demo]
duration: 3m
workload: [{ kind: random-tasks }, { kind: random-pins }, { kind: random-index }]
faults:
  - { kind: random, kinds: [partition, latency, gc] }
  - { kind: freeze, members: [w2, w9], at: 70s, for: 5s }
  - { kind: sync-failure, members: m5, at: 80s }
";

/// Fails a second after a failed sync that follows a freeze, if somebody pins; without the freeze, it fails otherwise.
fn buggy(scenario: &Scenario) -> Outcome {
    let at = |kind| scenario.faults.iter().find(|it| it.kind == kind).map(|it| it.at.0);
    let pins = scenario.workload.iter().any(|user| user.kind == WorkloadKind::RandomPins);
    let failed_ms = at(FaultKind::SyncFailure).map(|ms| ms + 1_000);
    let failed_ms = failed_ms.filter(|ms| pins && *ms <= scenario.duration.0);
    let id = if at(FaultKind::Freeze).is_some() { "BUG-1" } else { "BUG-2" };
    Outcome {
        seed: scenario.seed.unwrap(),
        began_ms: Some(500),
        ended_ms: 500 + failed_ms.unwrap_or(scenario.duration.0),
        violations: failed_ms
            .map(|_| Finding { id: id.into(), detail: "".into() })
            .into_iter()
            .collect(),
        ..Outcome::default()
    }
}

fn shrunk(play: &(dyn Fn(&Scenario) -> Outcome + Sync), jobs: usize, runs_left: usize) -> Failure {
    let scenario = Scenario::parse(LARGE).unwrap().expand(7);
    assert!(scenario.faults.len() > 20);
    let failure = Failure { outcome: play(&scenario), scenario };
    Shrinker { play, jobs, runs_left, found: &mut |_, _| {} }.shrink(failure)
}

#[test]
fn only_what_the_failure_needs_is_left() {
    let Failure { scenario, outcome } = shrunk(&buggy, 1, 1_000);
    assert_eq!(signature(&outcome).unwrap(), "BUG-1");
    let faults: Vec<_> =
        scenario.faults.iter().map(|it| (it.kind, it.members.to_string())).collect();
    assert_eq!(faults, [(FaultKind::Freeze, "w1".into()), (FaultKind::SyncFailure, "m1".into())]);
    assert_eq!((scenario.cluster.layout().machines().len(), scenario.workload.len()), (2, 1));
    assert!(scenario.checks.is_empty() && *scenario.duration <= Time(20_000), "{scenario:?}");
    assert_eq!(Scenario::parse(&scenario.to_yaml()).unwrap(), scenario);
}

#[test]
fn the_number_of_jobs_does_not_change_the_result() {
    assert_eq!(shrunk(&buggy, 1, 25).scenario, shrunk(&buggy, 3, 25).scenario);
}

#[test]
fn other_seeds_are_tried_when_a_smaller_scenario_passes_by_chance() {
    let unlucky = |scenario: &Scenario| match scenario.seed == Some(7) && scenario.faults.len() < 10
    {
        true => Outcome::default(),
        false => buggy(scenario),
    };
    assert_eq!(shrunk(&unlucky, 1, 1_000).scenario.faults.len(), 2);
}

#[test]
fn without_runs_only_what_comes_after_the_violation_is_removed() {
    let Failure { scenario, .. } = shrunk(&buggy, 1, 0);
    assert_eq!((*scenario.duration, scenario.workload.len()), (Time(82_000), 3));
}
