//! Prefetching goes on where it is used, and all but stops where it is not.

use super::*;
use crate::fixture::cid;

const BLOCK: Bytes = Bytes::from_static(&[0; 8192]);
const BUDGET: u64 = 32 * 8192;

/// Prefetches a block before each of 10,000 reads if it may; how many that were.
fn prefetched(ahead: &mut Ahead, is_right: bool) -> u64 {
    let mut count = 0;
    for n in 0..10_000 {
        if ahead.allowance_bytes(Pattern::File) > 0 {
            ahead.put(0, Pattern::File, cid(n), BLOCK);
            count += 1;
        }
        if !is_right || ahead.take(&cid(n)).is_none() {
            ahead.missed(&BLOCK);
        }
        assert!(ahead.used_bytes <= BUDGET);
    }
    count
}

#[test]
fn it_stops_where_it_does_not_pay_and_comes_back_where_it_does() {
    let mut ahead = Ahead::new(BUDGET);
    assert_eq!(prefetched(&mut ahead, true), 10_000);
    let in_vain = prefetched(&mut ahead, false);
    assert!(in_vain < 150, "{in_vain}");
    assert!(ahead.allowance_bytes(Pattern::Folder) > 0, "each pattern answers for itself");
    assert!(prefetched(&mut ahead, true) > 9_800);
    ahead.expire(WAITS_MS);
    let file = ahead.figures()[0];
    assert_eq!(file.wasted_bytes, in_vain * 8192);
    assert_eq!(file.prefetched_bytes, file.used_bytes + file.wasted_bytes);
}

#[test]
fn without_a_budget_nothing_is_prefetched() {
    assert_eq!(prefetched(&mut Ahead::new(0), true), 0);
}
