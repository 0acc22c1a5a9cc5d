//! However greedy some are, the next one gets something.

use proptest::prelude::*;

use super::*;

/// How much each of so many takes who all take as much as they can, one at a time in turn.
fn greedy(total: u64, many: u64) -> Vec<u64> {
    let mut shares = Shares::new(total);
    while (0..many).filter(|who| shares.take(*who, 1)).count() > 0 {}
    (0..many).map(|who| shares.by.get(&who).copied().unwrap_or(0)).collect()
}

#[test]
fn the_greedy_get_equal_shares_and_one_share_is_left() {
    assert_eq!(greedy(512, 1), [256]);
    assert_eq!(greedy(512, 3), [128; 3]);
    assert_eq!(greedy(512, 7), [64; 7]);
}

#[test]
fn what_is_given_back_is_there_for_all() {
    let mut shares = Shares::new(10);
    assert!(shares.take(1, 5) && !shares.take(1, 1) && shares.take(2, 2) && !shares.take(3, 4));
    shares.give_back(1, 5);
    // Nothing is given back twice.
    shares.give_back(1, 5);
    assert!(shares.take(3, 8) && !shares.take(1, 1));
}

#[test]
fn nobody_has_more_than_each_may_have() {
    let mut shares = Shares::new(10).each_at_most(2);
    assert!(shares.take(1, 2) && !shares.take(1, 1) && !shares.take(2, 3) && shares.take(2, 2));
}

proptest! {
    #[test]
    fn there_is_room_for_the_next_of_forty(takes in prop::collection::vec(0u64..39, 0..2_000)) {
        let mut shares = Shares::new(512);
        for who in takes {
            // Whatever comes of it.
            let _ = shares.take(who, 1);
        }
        prop_assert!(shares.take(39, 1));
    }
}
