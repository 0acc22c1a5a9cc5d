//! `run`, `scenarios` and `schema`.

use std::path::PathBuf;

use ipfs_kit_simulations::input::units::Time;
use serde_json::Value;

use crate::support::Sim;

fn measured(verdict: &Value) -> Time {
    verdict["measured"].as_str().unwrap().parse().unwrap()
}

#[test]
fn a_shipped_scenario_passes_replays_and_has_a_report() {
    let sim = Sim::with("");
    let ran = sim.run("run leader-loss --replay --json --report out.html", 0);
    assert_eq!(ran.verdicts("elections")[0]["measured"], "1");
    assert!(measured(&ran.verdicts("leader_within")[0]) > Time(0));
    let page = sim.read("out.html");
    assert!(page.contains(ran.json()["trace_hash"].as_str().unwrap()));
    assert!(page.contains(r#""kind":"down""#) && page.contains("crash: m1"));
}

#[test]
fn each_expectation_can_fail_and_says_why() {
    let sim = Sim::with(
        "
cluster: { masters: 3, workers: 3, spares: 1 }
duration: 10s
final_checks: false
workload:
  - { kind: preload, count: 30, size: 1KiB, replicas: 1 }
  - { kind: reads, every: 1s, via: w1 }
faults:
  - { kind: crash, members: [leader, w1], at: 2s }
actions:
  - { kind: join, members: s1 }
expect:
  unavailable_pins: 0
  leader_within: 1ms
  new_master_within: 12s
  repaired_within: 15s
  failed_requests: 10%
  succeeded_tasks: 1
  elections: 0
  imbalance: 0%
  alerts: [corrupt-blocks]
",
    );
    let ran = sim.run("run scenario.yaml --json", 1);
    let verdicts = ran.json()["expectations"].as_array().unwrap().clone();
    assert_eq!(verdicts.iter().filter(|it| it["held"] == false).count(), 9, "{verdicts:#?}");
    assert_eq!(ran.verdicts("failed_requests")[0]["detail"], "8 of 11 failed");
    // The wait is followed beyond the duration, until it is too long.
    let repair = &ran.verdicts("repaired_within")[0];
    assert!(measured(repair) > Time(15_000), "{repair}");
    assert!(
        repair["detail"].as_str().unwrap().ends_with("lacked replicas, and that had not ended")
    );
    assert!(sim.run("run scenario.yaml", 1).out.contains("FAILED leader_within: "));
}

#[test]
fn an_event_that_does_not_happen_fails_the_run() {
    let sim = Sim::with(
        "cluster: { masters: 1, workers: 2 }
duration: 5s
final_checks: false
faults:
  - { kind: crash, members: leechers }
  - { kind: gc, members: workers, stagger: 1m }
  - { kind: component-kill, members: m1, component: /node/stor }
actions:
  - { kind: demote, members: m1 }
",
    );
    let missed = sim.run("run scenario.yaml --json", 1).verdicts("events");
    let missed: Vec<&str> = missed.iter().map(|it| it["detail"].as_str().unwrap()).collect();
    for reason in [
        "(line 5) never happened",
        "(line 6) never happened to w2",
        "(line 7) names",
        "(line 9) failed",
    ] {
        assert!(missed.iter().any(|it| it.contains(reason)), "{reason}: {missed:#?}");
    }
}

#[test]
fn the_end_of_one_fault_leaves_another_in_force() {
    for (long, short) in [("crash", "power-loss"), ("partition", "partition"), ("freeze", "freeze")]
    {
        let sim = Sim::with(&format!(
            "
cluster: {{ masters: 3 }}
duration: 25s
final_checks: false
faults:
  - {{ kind: {long}, members: m1, at: 1s, for: 20s }}
  - {{ kind: {long}, members: m2, at: 1s, for: 20s }}
  - {{ kind: {short}, members: [m1, m2], at: 2s, for: 1s }}
expect: {{ leader_within: 30s }}
"
        ));
        let wait = measured(&sim.run("run scenario.yaml --json", 0).verdicts("leader_within")[0]);
        assert!(wait >= Time(19_900), "{long}: {wait}");
    }
}

#[test]
fn a_link_carries_no_more_than_its_bandwidth() {
    let repair = |bandwidth| {
        let sim = Sim::with(&format!(
            "
cluster: {{ masters: 1, workers: 2, link_bandwidth: {bandwidth} }}
duration: 100ms
final_checks: false
workload: [{{ kind: adds, every: 1s, size: 2MB, via: w1 }}]
expect: {{ repaired_within: 1m }}
"
        ));
        measured(&sim.run("run scenario.yaml --json", 0).verdicts("repaired_within")[0])
    };
    assert!((Time(3_800)..Time(6_000)).contains(&repair("500kB")), "{}", repair("500kB"));
    assert!(repair("100MB") < Time(1_000));
}

#[test]
fn a_mistake_names_its_file_and_line_and_changes_nothing() {
    let text = "cluster: { masters: 3 }\nduration: 1m\nfaults:\n  - { kind: crash, members: w1 }\n";
    let sim = Sim::with(text);
    let errors = sim.run("run scenario.yaml", 2).errors;
    assert!(errors.contains("scenario.yaml: line 4: there is no w1") && errors.contains("E_USAGE"));
    assert!(sim.run("run missing.yaml", 2).errors.contains("E_PATH"));
    assert!(sim.run("run leader-loss --report missing/out.html", 2).out.is_empty());
    let sim = Sim::with("cluster: { masters: 3 }\nduration: 1s\n");
    sim.run("run scenario.yaml --report scenario.yaml", 2);
    sim.run("hunt leader-loss --out scenario.yaml", 2);
    assert!(sim.read("scenario.yaml").starts_with("cluster"));
}

fn package() -> PathBuf {
    std::env::var_os("CARGO_MANIFEST_DIR").unwrap().into()
}

#[test]
fn every_scenario_file_is_shipped() {
    let listed = Sim::with("").run("scenarios", 0).out;
    let files: Vec<_> = std::fs::read_dir(package().join("shipped")).unwrap().collect();
    assert_eq!(listed.lines().count(), files.len(), "{listed}");
}

#[test]
fn the_published_schemas_are_current() {
    for (words, file) in [("schema", "scenario"), ("schema --plan", "description")] {
        let (schema, path) =
            (Sim::with("").run(words, 0).out, package().join(format!("{file}.schema.json")));
        if std::env::var_os("IPFS_KIT_UPDATE").is_some() {
            std::fs::write(&path, &schema).unwrap();
        }
        assert!(
            std::fs::read_to_string(&path).unwrap() == schema,
            "IPFS_KIT_UPDATE=1 updates {path:?}"
        );
    }
}
