//! Very many pins, for most of which there is no room at once.

use std::collections::BTreeSet;

use super::{QUEUED_MAX, Ranked};
use crate::fixture::cid;
use crate::id::Cid;

#[test]
fn what_finds_no_room_has_its_turn_in_a_later_pass_and_the_passes_end() {
    let pins: Vec<(Cid, u64)> = (0..150_000).map(|n| (cid(n), n % 3)).collect();
    let mut ranked = Ranked::default();
    let mut seen = BTreeSet::new();
    let mut passes = 0;
    loop {
        pins.iter().for_each(|(cid, rank)| ranked.insert_found(cid, *rank));
        assert!(ranked.len() <= QUEUED_MAX);
        let mut last = 0;
        while let Some(rank) = ranked.first() {
            assert!(last <= rank, "the most urgent ones come first");
            last = rank;
            // Nothing can be done for any of them.
            seen.extend(ranked.pop());
        }
        passes += 1;
        if !ranked.begin_next_pass() {
            break;
        }
    }
    assert_eq!((seen.len(), passes), (pins.len(), 3));
}

#[test]
fn a_pin_that_has_changed_is_queued_whatever_the_pass_is_at() {
    let mut ranked = Ranked::default();
    for n in 0..=QUEUED_MAX as u64 {
        ranked.insert_found(&cid(n), 5);
    }
    while ranked.pop().is_some() {}
    assert!(ranked.begin_next_pass());
    ranked.insert_found(&cid(1), 0);
    assert!(ranked.is_empty());
    ranked.insert(&cid(1), 0);
    assert!(ranked.contains(&cid(1)));
}
