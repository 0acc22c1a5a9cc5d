//! `hunt`.

use crate::support::Sim;

const NOISY: &str = "
cluster: { masters: 1, workers: 3, leechers: 1 }
duration: 8s
final_checks: false
workload:
  - { kind: preload, count: 4, replicas: 1 }
  - { kind: tasks, every: 2s }
faults:
  - { kind: disconnect, members: all, count: 1, every: 2s }
  - { kind: freeze, members: workers, at: 3s, for: 1s, probability: 50% }
expect: { unavailable_pins: 0 }
";

#[test]
fn a_failure_is_shrunk_to_a_file_that_reproduces_it() {
    let sim = Sim::with(NOISY);
    let found = sim.run("hunt scenario.yaml --seeds 20 --jobs 2 --shrink-runs 30 --json", 1).json();
    let (before, after) = (&found["failure"]["before"], &found["failure"]["after"]);
    assert_eq!((&before["faults"], &after["faults"]), (&5.into(), &1.into()), "{found:#}");
    assert_eq!((&before["users"], &after["users"]), (&2.into(), &1.into()), "{found:#}");
    assert!(after["members"].as_u64() < before["members"].as_u64(), "{found:#}");
    let file = found["failure"]["file"].as_str().unwrap();
    let again = sim.run(&format!("run {file} --json"), 1).json();
    assert_eq!(again["trace_hash"], found["failure"]["outcome"]["trace_hash"]);
}

#[test]
fn a_search_without_a_failure_succeeds() {
    let sim = Sim::with(&NOISY.replace("probability: 50%", "probability: 0%"));
    assert_eq!(sim.run("hunt scenario.yaml --seeds 2", 0).out, "2 seeds, none failed\n");
}

#[test]
fn the_flags_without_a_command_find_a_planted_bug() {
    let out = Sim::with("").run("--seeds 1..2 --masters 3 --workers 3 --disable-repair", 0).out;
    assert!(out.ends_with("1 seeds, 1 failed, 0 were not deterministic\n"), "{out}");
}
