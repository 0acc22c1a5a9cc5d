//! Pauses and their budget.

use proptest::prelude::*;

use super::*;

const BULK: usize = FEW + 1;

#[test]
fn a_bulk_pauses_for_a_waiter_and_a_few_pins_do_not() {
    let mut way = RightOfWay::default();
    assert_eq!(way.wait_ms(1_000, BULK), 0);
    way.note_waiter(1_000);
    assert_eq!(way.wait_ms(1_010, BULK), PAUSE_MS - 10);
    assert_eq!(way.wait_ms(1_010, FEW), 0);
    assert_eq!(way.wait_ms(1_000 + PAUSE_MS, BULK), 0);
}

#[test]
fn waiters_that_come_together_share_one_pause() {
    let mut way = RightOfWay::default();
    (0..1_000).for_each(|_| way.note_waiter(0));
    way.note_waiter(2 * PAUSE_MS);
    assert_eq!(way.wait_ms(2 * PAUSE_MS, BULK), PAUSE_MS, "the budget is not used up");
}

proptest! {
    #[test]
    fn no_waiters_take_more_than_their_share(gaps in prop::collection::vec(0..200_u64, 1..400)) {
        let mut way = RightOfWay::default();
        let (mut now_ms, mut paused_ms) = (0, 0);
        for gap_ms in gaps {
            way.note_waiter(now_ms);
            paused_ms += way.wait_ms(now_ms, BULK).min(gap_ms);
            now_ms += gap_ms;
        }
        // The budget is full at first, and may be overdrawn once.
        prop_assert!(paused_ms <= (now_ms + 1_000) * PAUSED_MS_A_SECOND / 1_000 + PAUSE_MS);
    }
}
