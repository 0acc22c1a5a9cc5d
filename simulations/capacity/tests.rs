//! Cases whose answers can be computed by hand, and mistakes with their lines.

use super::*;

const MB: u64 = 1_000_000;
/// The default lease and repair grace.
const DETECTION_MS: u64 = 70_000;
const MASTER: &str = "{name: m, role: master, holds: never, bandwidth: 1GB}";

/// The master is on line 2, and the other members follow it.
fn text(members: &[&str], pins: &str, rest: &str) -> String {
    format!("members:\n  - {MASTER}\n  - {}\npins: [{pins}]\n{rest}", members.join("\n  - "))
}

fn answers(members: &[&str], pins: &str, rest: &str) -> Answers {
    plan(&parse(&text(members, pins, rest)).unwrap()).unwrap()
}

/// Two workers hold all pins, and `a` is lost. The spare is a master, which gets only what no worker can take.
fn repair_onto_spare(source: &str, spare: &str, pins: &str) -> Loss {
    let (source, spare) =
        (format!("{{name: b, {source}}}"), format!("{{name: spare, role: master, {spare}}}"));
    let members = ["{name: a, bandwidth: 1GB}", source.as_str(), spare.as_str()];
    answers(&members, pins, "questions: [{lose_member: a}]").losses.remove(0)
}

#[test]
fn the_lowest_rate_on_the_way_determines_the_time() {
    let pins = "{count: 100, size: 10MB, replicas: 2}";
    for (source, spare, seconds) in [
        ("bandwidth: 1GB", "bandwidth: 100MB", 10),
        ("bandwidth: 1GB", "bandwidth: 100MB, transfer.repair_max: 10MB", 100),
        ("bandwidth: 1GB", "bandwidth: 100MB, transfer.repair_max: 10MB, transfer.max: 5MB", 200),
        ("bandwidth: 20MB, transfer.repair_max: 1MB", "bandwidth: 100MB", 50),
    ] {
        let loss = repair_onto_spare(source, spare, pins);
        assert_eq!(loss.time_ms, Some(DETECTION_MS + seconds * 1_000), "{source}; {spare}");
        assert_eq!((loss.moved_replicas, loss.moved_bytes), (100, 1_000 * MB));
        assert_eq!((loss.lost_pins, loss.pins_without_space, loss.pins_without_members), (0, 0, 0));
        assert!(!loss.loses_quorum && !loss.pauses_repair);
    }
}

#[test]
fn the_only_member_on_a_second_host_holds_every_pin() {
    let members = ["{count: 3, host: shared, bandwidth: 1GB}", "{name: a, bandwidth: 1GB}"];
    let answers =
        answers(&members, "{count: 40, size: 1MB, replicas: 2}", "questions: [{lose_member: a}]");
    assert_eq!(answers.losses[0].held_bytes, 40 * MB);
}

#[test]
fn a_shard_is_rebuilt_from_k_others_and_only_in_a_free_domain() {
    let zones = ["{count: 2, name: a, zone: a, bandwidth: 1GB}", "{count: 2, bandwidth: 1GB}"];
    let questions = "questions: [{lose_member: a-1}, {lose_zone: a}]";
    let answers = answers(&zones, "{count: 1, size: 1GiB, erasure: 2+1}", questions);
    assert_eq!((answers.pins, answers.content_bytes, answers.stored_bytes), (32, 1 << 30, 3 << 29));
    let [member, zone] = &answers.losses[..] else { panic!() };
    assert!(member.held_bytes > 0 && member.moved_bytes == 2 * member.held_bytes);
    assert_eq!((zone.lost_pins, zone.moved_bytes, zone.pins_without_members), (0, 0, 32));
}

#[test]
fn only_a_spread_pin_may_be_larger_than_a_worker() {
    let workers = ["{count: 8, capacity: 1GiB, bandwidth: 1GB}"];
    let stored =
        |pins| plan(&parse(&text(&workers, pins, "")).unwrap()).map(|it| it.stored_bytes).ok();
    assert_eq!(stored("{count: 1, size: 2GiB, replicas: 2}"), None);
    assert_eq!(stored("{count: 1, size: 2GiB, replicas: 2, spread: true}"), Some(4 << 30));
    assert_eq!(stored("{count: 1, size: 2GiB, erasure: 8+2}"), None);
}

#[test]
fn pins_that_do_not_fit_stay_unrepaired() {
    let pins = "{count: 100, size: 10MB, replicas: 2}";
    let loss = repair_onto_spare("bandwidth: 1GB", "bandwidth: 10MB, capacity: 305MB", pins);
    assert_eq!((loss.moved_replicas, loss.pins_without_space), (30, 70));
    assert_eq!((loss.time_ms, loss.pins_without_members), (Some(DETECTION_MS + 30_000), 0));
}

#[test]
fn a_sample_is_scaled_to_all_pins() {
    let members = [
        "{name: w, count: 2, bandwidth: 1GB}",
        "{role: master, bandwidth: 1GB, transfer.repair_max: 10MB}",
    ];
    let pins = "{count: 30001, size: 1MB, replicas: 2}, {count: 10, size: 1GB, replicas: 2}";
    let answers = answers(&members, pins, "sample: 1000\nquestions: [{lose_member: w-1}]");
    assert_eq!(answers.sample, Some(Sample { placed_pins: 30_011, pins_per_question: 1_000 }));
    assert!(answers.to_string().contains("scaled from samples"), "{answers}");
    let loss = &answers.losses[0];
    assert_eq!((loss.moved_replicas, loss.moved_bytes), (30_011, 40_001 * MB));
    assert_eq!(loss.time_ms, Some(DETECTION_MS + 4_000_100));
}

#[test]
fn losing_a_zone_loses_its_single_replicas_and_pauses_repair() {
    let members = [
        "{count: 3, zone: a, weight: 10, bandwidth: 1GB}",
        "{count: 2, zone: a, role: master, holds: never, bandwidth: 1GB}",
    ];
    let answers = answers(&members, "{count: 50, size: 1MB, replicas: 1}", "");
    let loss = &answers.losses[1];
    assert_eq!((loss.target, loss.name.as_str()), (Target::Zone, "a"));
    assert_eq!((loss.lost_pins, loss.lost_bytes, loss.time_ms), (50, 50 * MB, None));
    assert!(loss.pauses_repair && loss.loses_quorum);
}

#[test]
fn a_paused_repair_is_computed_as_if_the_operator_had_resumed_it() {
    let members = ["{count: 3, zone: a, bandwidth: 1GB}", "{count: 2, zone: b, bandwidth: 1GB}"];
    let pins = "{count: 40, size: 1MB, replicas: 2}";
    let loss = answers(&members, pins, "questions: [{lose_zone: a}]").losses.remove(0);
    assert!(loss.pauses_repair && !loss.loses_quorum);
    assert_eq!((loss.held_bytes, loss.moved_bytes, loss.lost_pins), (40 * MB, 40 * MB, 0));
}

#[test]
fn the_tables_say_when_too_few_members_are_left() {
    let pins = "{count: 8, size: 1MiB, replicas: 3}";
    let questions = "questions: [{lose_member: worker-2}]";
    assert_eq!(
        answers(&["{count: 2, bandwidth: 1GB}"], pins, questions).to_string(),
        "3 members, 8 pins, 8.00 MiB of content, 16.0 MiB with replicas\n\
         \n\
         LOSS             HELD      COPIED  REPLICAS  TIME  LOST PINS  UNREPAIRED PINS\n\
         member worker-2  8.00 MiB  0 B     0         -     0          8\n\
         \n\
         After losing member worker-2, pins that lack a replica for lack of members: 8.\n\
         Pins that lack a replica before any loss, for lack of space or members: 8.\n"
    );
}

#[test]
fn a_second_worker_gets_half_at_the_rebalance_bandwidth() {
    let grow = |bandwidth: &str, new: &str| {
        let rest = format!(
            "settings: {{rebalance.bandwidth: {bandwidth}}}\nquestions:\n  - add: [{{{new}}}]"
        );
        let pins = "{count: 100, size: 10MB, replicas: 1}";
        answers(&["{bandwidth: 100MB}"], pins, &rest).growth.remove(0)
    };
    // 5 s for the members to settle. The last of 50 moves begins after 49 s, and takes 0.1 s.
    let growth = grow("10MB", "bandwidth: 100MB");
    assert_eq!(growth.members, ["worker-2"]);
    assert_eq!((growth.moved_bytes, growth.time_ms), (500 * MB, Some(54_100)));
    assert_eq!(grow("none", "bandwidth: 100MB").time_ms, Some(10_000));
    assert_eq!(grow("none", "bandwidth: 100MB, transfer.repair_max: 5MB").time_ms, Some(105_000));
    // A tenth of the capacity stays free.
    assert_eq!(grow("none", "bandwidth: 100MB, weight: 1, capacity: 200MB").moved_replicas, 18);
    let paused = grow("0B", "bandwidth: 100MB");
    assert_eq!((paused.paused, paused.time_ms, paused.moved_replicas), (true, None, 50));
}

#[test]
fn only_so_many_pins_are_copied_at_once_until_their_slots_expire() {
    let description = parse(&text(&["{count: 4, bandwidth: 1MB}"], "", "")).unwrap();
    let (cluster, _) = check(&description).unwrap();
    let transfers = [(2, 3), (4, 5)].map(|(from, to)| transfer::Transfer {
        reads: 1,
        count: 1,
        size_bytes: 10 * MB,
        sources: vec![NodeId(from)],
        targets: vec![NodeId(to)],
    });
    let time_ms = |slots: usize, slot_ms: Option<u64>| {
        let pacing = transfer::Pacing { slots, slot_ms, bytes_s: None };
        transfer::duration_ms(&cluster, &transfers, pacing)
    };
    let times_ms = [time_ms(2, None), time_ms(1, None), time_ms(1, Some(3_000))];
    assert_eq!(times_ms, [10_000, 20_000, 13_000]);
}

#[test]
fn mistakes_are_reported_with_their_line() {
    let (worker, pins) = ("{bandwidth: 1GB}", "{count: 1, size: 1MB, replicas: 1}");
    for (member, pins, rest, line, part) in [
        ("{bandwidth: 1GB, disk: 1TB}", pins, "", 3, "disk"),
        ("{bandwidth: fast}", pins, "", 3, "not a valid size"),
        ("{bandwidth: 0B}", pins, "", 3, "above 0"),
        ("{bandwidth: 1GB, count: 0}", pins, "", 3, "at least 1"),
        ("{bandwidth: 1GB, count: 4096}", pins, "", 3, "4096 members"),
        ("{bandwidth: 1GB, count: 7, role: master}", pins, "", 3, "at most 7"),
        ("{bandwidth: 1GB, name: m}", pins, "", 3, "two members"),
        ("{bandwidth: 1GB, zone: a/b}", pins, "", 3, "zone"),
        ("{bandwidth: 1GB, capacity: 1KB}", pins, "", 4, "has space"),
        (worker, "{count: 1, size: 1MB, replicas: 0}", "", 4, "from 1 to 64"),
        (worker, "{count: 10000001, size: 1MB, replicas: 1}", "", 4, "10000000 pins"),
        (worker, "{count: 10000000, size: 1TB, replicas: 1}", "", 4, "1 EiB"),
        (worker, pins, "sample: 5", 5, "from 1000"),
        (worker, pins, "questions: [{lose_zone: a}]", 5, "no zone named"),
        (worker, pins, "questions: [{lose_zone: a, lose_member: m}]", 5, "one of"),
        (worker, pins, "questions: [{add: []}]", 5, "at least one"),
    ] {
        let text = text(&[member], pins, rest);
        let mistake = parse(&text).and_then(|description| plan(&description)).unwrap_err();
        assert!(mistake.line == Some(line) && mistake.message.contains(part), "{text}: {mistake}");
    }
    let mistake = parse("members: [{bandwidth: 1GB}]\npins: []").unwrap_err();
    assert!(mistake.message.contains("no master"), "{mistake}");
}

/// The tests of `cluster describe` compare its output with the same file.
#[test]
fn the_output_of_cluster_describe_is_read_as_yaml_and_as_json() {
    let yaml = include_str!("described.yaml");
    let description = parse(yaml).unwrap();
    let (cluster, _) = check(&description).unwrap();
    let names: Vec<(&str, &str)> = cluster
        .machines()
        .iter()
        .map(|it| (it.spec.name.as_str(), it.spec.zone.as_str()))
        .collect();
    assert_eq!(names, [("null", ""), ("007", "1e3"), ("n1", "no"), ("1.10", "01")]);
    let answers = plan(&description).unwrap();
    assert_eq!((answers.pins, answers.stored_bytes, answers.notes.len()), (312, 930 * MB, 5));
    assert_eq!(answers.losses[0].detection_ms, 11_500);
    let json = input::parse::<serde_json::Value>(yaml).unwrap();
    assert_eq!(plan(&parse(&format!("{json:#}")).unwrap()).unwrap(), answers);
}

#[test]
fn the_example_repairs_a_48th_and_a_quarter_of_three_petabytes() {
    let answers = plan(&parse(include_str!("petabyte.yaml")).unwrap()).unwrap();
    let petabyte = 1_000_000_000 * MB;
    assert_eq!((answers.pins, answers.content_bytes), (1_000_000, petabyte));
    assert_eq!(answers.stored_bytes, 3 * petabyte);
    let is_near =
        |bytes: u64, parts: u64| (bytes * parts).abs_diff(3 * petabyte) < petabyte * 3 / 10;
    for (loss, parts) in answers.losses.iter().zip([48, 4]) {
        assert!(
            loss.moved_bytes == loss.held_bytes && is_near(loss.held_bytes, parts),
            "{answers}"
        );
    }
    assert!(answers.losses.len() == 2 && is_near(answers.growth[0].moved_bytes, 49), "{answers}");
}
