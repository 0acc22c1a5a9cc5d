//! Who may be what, who suits best, and what is said of the others.

use proptest::prelude::*;

use super::*;

const GOOD: Probe = Probe {
    processors: Some(4),
    load_percent: Some(50),
    memory_total_bytes: Some(16 * GIB),
    memory_free_bytes: Some(8 * GIB),
    disk_total_bytes: Some(500 * GIB),
    disk_free_bytes: Some(300 * GIB),
    sync_us: Some(800),
    round_trip_us: Some(300),
    bandwidth_bytes_s: None,
    uptime_ms: 3_600_000,
    restarts: 0,
    labels: Vec::new(),
    volatile: false,
};

fn limit(probe: &Probe, role: Role) -> Option<Factor> {
    Floors::default().limit(probe, role).map(|limit| limit.factor)
}

#[test]
fn each_factor_keeps_a_node_from_being_a_master_and_is_named() {
    assert_eq!(limit(&GOOD, Role::Master), None);
    let cases = [
        (
            Probe { sync_us: Some(180_000), ..GOOD },
            Factor::DiskSync,
            "180.0 ms per sync, maximum 50 ms",
        ),
        (Probe { round_trip_us: Some(250_000), ..GOOD }, Factor::RoundTrip, "250.0 ms round trip"),
        (
            Probe { memory_total_bytes: Some(GIB / 4), ..GOOD },
            Factor::Memory,
            "0.2 GiB, minimum 0.5 GiB",
        ),
        (Probe { disk_free_bytes: Some(0), ..GOOD }, Factor::DiskSpace, "0.0 GiB free"),
        (Probe { restarts: 9, ..GOOD }, Factor::Restarts, "9 restarts"),
        (Probe { uptime_ms: 2_000, ..GOOD }, Factor::Uptime, "up for 2 s, minimum 10 s"),
    ];
    for (probe, factor, said) in cases {
        let limit = Floors::default().suitability(&probe, Role::Master).unwrap_err();
        assert_eq!(limit.factor, factor);
        assert!(limit.to_string().contains(said), "{limit}");
    }
}

#[test]
fn a_slow_disk_is_no_matter_for_a_worker_and_a_full_one_is() {
    assert_eq!(limit(&Probe { sync_us: Some(180_000), ..GOOD }, Role::Worker), None);
    let full = Probe { disk_free_bytes: Some(1 << 20), ..GOOD };
    assert_eq!(limit(&full, Role::Worker), Some(Factor::DiskSpace));
    assert_eq!(limit(&full, Role::Leecher), None);
}

#[test]
fn a_master_that_was_restarted_stays_a_good_one() {
    let fresh = Probe { uptime_ms: 0, restarts: 50, ..GOOD };
    assert_eq!(Floors::default().concern(&fresh, Role::Master), None);
    let slow = Probe { sync_us: Some(180_000), ..fresh };
    let concern = Floors::default().concern(&slow, Role::Master).unwrap();
    assert_eq!(concern.factor, Factor::DiskSync);
}

#[test]
fn what_is_unknown_neither_hinders_nor_helps() {
    let unknown = Probe { uptime_ms: GOOD.uptime_ms, ..Probe::default() };
    let floors = Floors::default();
    let blind = floors.suitability(&unknown, Role::Master).unwrap();
    assert!(blind < floors.suitability(&GOOD, Role::Master).unwrap());
}

#[test]
fn crashes_weigh_more_than_a_better_disk() {
    let floors = Floors::default();
    let steady = Probe { sync_us: Some(20_000), ..GOOD };
    let unsteady = Probe { restarts: 1, sync_us: Some(50), ..GOOD };
    let points = |probe: &Probe| floors.suitability(probe, Role::Master).unwrap();
    assert!(points(&steady) > points(&unsteady));
}

proptest! {
    #[test]
    fn who_is_better_in_something_and_worse_in_nothing_never_suits_less(
        sync_us in 0u32..60_000, faster_us in 0u32..60_000,
        memory in any::<u64>(), more in any::<u64>(), restarts in 0u32..8,
    ) {
        let floors = Floors::default();
        let worse = Probe { sync_us: Some(sync_us), memory_total_bytes: Some(memory), restarts, ..GOOD };
        let better = Probe {
            sync_us: Some(sync_us.saturating_sub(faster_us)),
            memory_total_bytes: Some(memory.saturating_add(more)),
            ..worse.clone()
        };
        if let Ok(points) = floors.suitability(&worse, Role::Master) {
            prop_assert!(points <= SUITABILITY_MAX);
            prop_assert!(floors.suitability(&better, Role::Master).unwrap() >= points);
        }
    }
}

#[test]
fn volatile_storage_rules_out_a_master_however_fast_it_syncs() {
    let volatile = Probe { volatile: true, sync_us: Some(1), ..GOOD };
    assert_eq!(limit(&volatile, Role::Master), Some(Factor::VolatileStorage));
    assert!(Floors::default().concern(&volatile, Role::Master).is_some());
    assert_eq!(limit(&volatile, Role::Worker), None);
}
