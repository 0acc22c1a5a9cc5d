//! The cache's limits.

use super::*;

#[test]
fn the_size_and_the_ttl_are_limited() {
    let (mut cache, now) = (Cache::default(), Instant::now());
    cache.put("short".into(), None, Duration::from_secs(1), now);
    for number in 0..NAMES_MAX {
        cache.put(number.to_string(), None, Duration::MAX, now);
    }
    assert!(cache.get("short").is_none());
    assert_eq!(cache.0.len(), NAMES_MAX);
    assert_eq!(cache.get("0").unwrap().fresh_until, now + TTL_MAX);
}
