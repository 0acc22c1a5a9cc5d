//! Intervals, renewals and retries.

use ipfs_kit_content::ipns::Record;

use super::*;

/// For a record that was signed at time 0.
fn due_ms(lifetime_ms: u64, failures: u32, now_ms: u64) -> u64 {
    let record = Record { value: Vec::new(), sequence: 0, ttl_ms: 0, expires_ms: lifetime_ms };
    let published = Published { encoded: Bytes::new(), record, lifetime_ms };
    Schedule::after(&published, failures, now_ms).due_ms
}

#[test]
fn a_name_is_republished_at_the_interval_or_at_half_its_lifetime() {
    assert_eq!(due_ms(12 * INTERVAL_MS, 0, 0), INTERVAL_MS);
    assert_eq!(due_ms(10_000, 0, 0), 5_000);
}

#[test]
fn retries_back_off_without_delaying_a_renewal_or_spinning() {
    assert_eq!(due_ms(INTERVAL_MS, 1, 0), 2_000);
    assert_eq!(due_ms(INTERVAL_MS, u32::MAX, 0), RETRY_MS_MAX);
    assert_eq!(due_ms(10_000, 9, 0), 5_000);
    assert_eq!(due_ms(10_000, 1, 6_000), 8_000);
}
