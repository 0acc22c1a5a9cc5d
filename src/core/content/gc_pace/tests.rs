//! How often a store is collected.

use super::*;

#[test]
fn a_large_store_is_collected_as_often_as_that_pays() {
    let per_day = |blocks, freeable_bytes, removed_bytes, needs_space| {
        let mut pace = GcPace::default();
        let prospect = Prospect { used_bytes: 1 << 40, freeable_bytes, needs_space };
        let collects = |now_ms: &u64| {
            let begins = pace.begins(*now_ms, prospect);
            if begins {
                pace.ended(*now_ms, Some(blocks), removed_bytes);
            }
            begins
        };
        (0..24 * 60).map(|minute| minute * 60_000).filter(collects).count()
    };
    assert_eq!(per_day(100_000, 1, 1, false), 1440);
    assert_eq!(per_day(10_000_000, 1 << 20, 1 << 20, false), 85);
    assert_eq!(per_day(10_000_000, 1 << 35, 1 << 35, false), 720);
    assert_eq!(per_day(10_000_000, 1, 1, true), 720);
    assert_eq!(per_day(10_000_000, 1 << 40, 1, false), 152, "a large root keeps being replaced");
}
