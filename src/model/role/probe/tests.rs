//! When a node speaks of itself, and what it forgets.

use super::*;

const HOUR_MS: u64 = 3600 * 1000;

fn probe() -> Probe {
    Probe {
        processors: Some(4),
        load_percent: Some(30),
        memory_total_bytes: Some(8 << 30),
        memory_free_bytes: Some(4 << 30),
        disk_total_bytes: Some(200 << 30),
        disk_free_bytes: Some(100 << 30),
        sync_us: Some(900),
        round_trip_us: Some(400),
        bandwidth_bytes_s: Some(100_000_000),
        uptime_ms: 5_000,
        restarts: 0,
        labels: vec!["gpu".into()],
        volatile: false,
    }
}

#[test]
fn an_idle_node_says_it_once_a_minute() {
    let mut herald = Herald::default();
    let told = (0..600).filter(|second| herald.tell(second * 1000, 1, &probe()).is_some());
    assert_eq!(told.collect::<Vec<_>>(), (0..10).map(|minute| minute * 60).collect::<Vec<_>>());
}

#[test]
fn a_probe_costs_an_idle_member_less_than_two_bytes_a_heartbeat() {
    let bytes = crate::codec::seal(crate::codec::Kind::Record, &probe()).len();
    assert!(bytes < 120, "{bytes} bytes a minute");
}

#[test]
fn noise_is_no_news_and_a_slow_disk_is() {
    let mut herald = Herald::default();
    herald.tell(0, 1, &probe());
    let noise = Probe {
        sync_us: Some(4_000),
        round_trip_us: Some(90),
        load_percent: Some(380),
        memory_free_bytes: Some(1 << 30),
        disk_free_bytes: Some(70 << 30),
        uptime_ms: 9_000,
        ..probe()
    };
    assert_eq!(herald.tell(1_000, 1, &noise), None);
    let slow = Probe { sync_us: Some(80_000), ..noise };
    assert_eq!(herald.tell(2_000, 1, &slow), Some(slow.clone()));
    assert_eq!(herald.tell(3_000, 1, &slow), None);
    let unknown = Probe { disk_free_bytes: None, ..slow };
    assert!(herald.tell(4_000, 1, &unknown).is_some());
}

#[test]
fn a_new_leader_is_told_and_so_is_one_that_did_not_answer() {
    let mut herald = Herald::default();
    assert!(herald.tell(0, 1, &probe()).is_some());
    assert!(herald.tell(1_000, 2, &probe()).is_some());
    assert!(herald.tell(2_000, 2, &probe()).is_none());
    herald.not_heard();
    assert!(herald.tell(3_000, 2, &probe()).is_some());
}

#[test]
fn one_hiccup_does_not_move_the_median_and_old_samples_go() {
    let mut samples = Samples::default();
    assert_eq!((samples.median(), samples.most()), (None, None));
    for sample in [3, 9_000, 4, 2, 5] {
        samples.add(sample);
    }
    assert_eq!((samples.median(), samples.most()), (Some(4), Some(9_000)));
    for _ in 0..SAMPLES_MAX {
        samples.add(7);
    }
    assert_eq!((samples.median(), samples.most()), (Some(7), Some(7)));
}

#[test]
fn only_starts_after_a_disorderly_end_count_and_only_for_a_day() {
    let mut runs = Runs::default();
    runs.begin(0);
    assert_eq!(runs.restarts(0), 0, "the first start is no restart");
    runs.end();
    runs.begin(HOUR_MS);
    assert_eq!(runs.restarts(HOUR_MS), 0, "an orderly one neither");
    runs.begin(2 * HOUR_MS);
    runs.begin(3 * HOUR_MS);
    assert_eq!(runs.restarts(3 * HOUR_MS), 2);
    assert_eq!(runs.restarts(26 * HOUR_MS), 1);
    assert_eq!(runs.restarts(27 * HOUR_MS), 0);
    for n in 0..1_000 {
        runs.begin(30 * HOUR_MS + n);
    }
    assert_eq!(runs.restarts(31 * HOUR_MS), RESTARTS_MAX as u32);
}

#[test]
fn more_labels_than_a_configuration_may_have_are_not_believed() {
    assert!(probe().is_bounded());
    let long = Probe { labels: vec!["x".repeat(limits::LABEL_LEN_BYTES_MAX + 1)], ..probe() };
    let many = Probe { labels: vec!["x".into(); limits::LABELS_MAX + 1], ..probe() };
    assert!(!long.is_bounded() && !many.is_bounded());
}

#[test]
fn volatile_storage_is_always_reported_but_only_to_clusters_that_know_it() {
    let volatile = Probe { volatile: true, ..probe() };
    let seal = |probe: &Probe| crate::codec::seal(crate::codec::Kind::Record, probe);
    assert_eq!(seal(&volatile), seal(&probe()));
    assert_eq!(volatile.clone().at(Level::FIRST), probe());
    assert_eq!(volatile.clone().at(Level::KNOWN), volatile);
    let mut herald = Herald::default();
    assert!((0..3).all(|second| herald.tell(second * 1000, 1, &volatile).is_some()));
}
