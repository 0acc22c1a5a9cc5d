//! Reading, validating, expanding and writing scenarios.

use super::story::Story;
use super::workload::WorkloadKind;
use super::*;

const BEGINNING: &str = "cluster: { masters: 3, workers: 2 }\nduration: 1m\n";

fn parse(rest: &str) -> Result<Scenario, Mistake> {
    Scenario::parse(&format!("{BEGINNING}{rest}"))
}

#[test]
fn mistakes_are_reported_with_their_line() {
    let cases = [
        ("faults:\n- { kind: crash, members: w1 }\n- { kind: crush }", 5, "crush"),
        ("faults:\n- kind: crash\n  members: w1\n  at: soon", 6, "not a valid duration"),
        ("faults:\n- kind: crash\n  members: w1\n  at: 10", 6, "a number and a unit"),
        ("faults:\n- { kind: crash, member: w1 }", 4, "member"),
        ("faults:\n- { kind: crash }", 4, "crash needs the key members"),
        ("faults:\n- { kind: crash, members: w3 }", 4, "there is no w3"),
        ("faults:\n- { kind: crash, members: zone-1 }", 4, "there is no zone-1"),
        ("faults:\n- { kind: crash, members: boss }", 4, "names no member"),
        ("faults:\n- { kind: crash, members: w1, rate: 5% }", 4, "crash does not take rate"),
        ("faults:\n- { kind: crash, members: w1, at: 2m }", 4, "after the duration"),
        ("faults:\n- { kind: crash, members: w1, until: 9s }", 4, "add every"),
        ("faults:\n- { kind: crash, members: w1, every: 1ms }", 4, "over 20000"),
        ("faults:\n- { kind: crash, members: all, count: 0 }", 4, "not a valid count"),
        ("faults:\n- { kind: packet-loss, rate: 0.3 }", 4, "not a valid percentage"),
        ("faults:\n- { kind: cut-link, members: m1 }", 4, "two members"),
        ("faults:\n- { kind: remote-failure }", 4, "needs the key mode"),
        ("faults:\n- { kind: remote-failure, mode: slow }", 4, "needs a latency"),
        ("actions:\n- { kind: join, members: w1 }", 4, "only spares"),
        ("actions:\n- kind: configure\n  settings:\n    masters.wanted: 4", 6, "masters.wanted"),
        ("actions:\n- { kind: configure, settings: { colour: red } }", 4, "not a cluster setting"),
        ("workload:\n- { kind: reads, every: 1s }", 4, "add a preload"),
        ("workload:\n- { kind: adds, every: 0s }", 4, "at least 1ms"),
        ("workload:\n- { kind: adds, every: 1s, replicas: 6 }", 4, "1 to 5"),
        ("workload:\n- { kind: preload, count: 100, size: 64MiB }", 4, "over 2GiB"),
        ("workload:\n- { kind: random-pins }\n- { kind: random-pins }", 5, "its own stream"),
        ("expect:\n  leader_within: 5s\n  fast: true", 5, "fast"),
        ("checks: [conversion]", 1, "needs 3 zones"),
        ("duration: 2m", 3, "given twice"),
    ];
    for (text, line, message) in cases {
        let mistake = parse(text).expect_err(text);
        assert!(mistake.message.contains(message), "{text}: {mistake}");
        assert_eq!(mistake.line, Some(line), "{text}: {mistake}");
    }
}

#[test]
fn a_cluster_has_limits() {
    for cluster in ["masters: 0", "masters: 9", "masters: 1, workers: 500", "masters: 1, zones: 0"]
    {
        let text = format!("duration: 1s\ncluster: {{ {cluster} }}");
        assert_eq!(Scenario::parse(&text).expect_err(cluster).line, Some(2), "{cluster}");
    }
}

#[test]
fn a_repetition_happens_with_its_probability_until_its_end() {
    let faults = |more: &str, seed| {
        let text =
            format!("faults: [{{ kind: gc, members: w1, at: 5s, every: 1s, until: 45s{more} }}]");
        parse(&text).unwrap().expand(seed).faults.iter().map(|it| it.at.0).collect::<Vec<_>>()
    };
    assert_eq!(faults("", 1), (5..45).map(|second| second * 1_000).collect::<Vec<_>>());
    let sometimes = |seed| faults(", probability: 25%", seed);
    assert_ne!(sometimes(1), sometimes(2));
    assert!((800..1_200).contains(&(0..100).map(|seed| sometimes(seed).len()).sum::<usize>()));
}

#[test]
fn some_stories_without_clock_jumps_have_a_failing_remote() {
    let mut with_remote = 0;
    for story in (0..1_000).map(|seed| Story::default().draw(seed)) {
        let has_user = story.workload.iter().any(|it| it.kind == WorkloadKind::RandomRemote);
        assert_eq!(story.faults.iter().any(|it| it.kind == FaultKind::RemoteFailure), has_user);
        assert!(!has_user || !story.checks.contains(&Check::Ttl));
        with_remote += usize::from(has_user);
    }
    assert!((250..350).contains(&with_remote), "{with_remote}");
}

#[test]
fn what_is_written_is_read_as_the_same_scenario() {
    let shipped = shipped::ALL.iter().map(|(name, text)| Scenario::parse(text).expect(name));
    let stories = (0..50).map(|seed| Story::default().draw(seed));
    let hostile = Scenario { name: "no: [#\n\"- 1".into(), ..parse("").unwrap() };
    for scenario in shipped.chain(stories).chain([hostile]) {
        let expanded = scenario.expand(3);
        assert_eq!(expanded.expand(3), expanded);
        for scenario in [scenario, expanded] {
            let text = scenario.to_yaml();
            assert_eq!(Scenario::parse(&text).as_ref(), Ok(&scenario), "{text}");
        }
    }
}
