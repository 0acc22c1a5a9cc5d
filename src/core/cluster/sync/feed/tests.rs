//! The ring and the merging of entries into deltas.

use super::*;
use crate::cluster::delta::SetHash;
use crate::table::Edit;

/// Far in the future: everything was here by then.
const LATER_MS: u64 = 1_000_000;

fn delta(index: u64) -> Delta {
    let (hash, clock_ms) = (SetHash::default(), index * 10);
    Delta { epoch: 1, from: index, to: index, clock_ms, changes: Vec::new(), hash }
}

fn ring(indexes: impl IntoIterator<Item = u64>) -> Ring {
    let mut ring = Ring::default();
    indexes.into_iter().for_each(|index| ring.push(0, delta(index)));
    ring
}

fn ranges(deltas: impl IntoIterator<Item = Delta>) -> Vec<(u64, u64)> {
    deltas.into_iter().map(|delta| (delta.from, delta.to)).collect()
}

#[test]
fn consecutive_entries_become_one_range() {
    let deltas = ring(3..9).news(4);
    assert_eq!(ranges(deltas.clone()), [(5, 8)]);
    assert_eq!(deltas[0].clock_ms, 80);
}

#[test]
fn what_is_told_to_everybody_fits_a_message_and_ends_before_what_does_not() {
    let with = |index, changes| {
        let change =
            Change::Member(Box::new(Edit { key: NodeId(1), old: SetHash::default(), new: None }));
        Delta { changes: vec![change; changes], ..delta(index) }
    };
    let len_bytes = size_of(&with(1, 1)) - size_of(&with(1, 0));
    let half = GOSSIP_BODY_BYTES_MAX / 2 / len_bytes;
    let mut ring = Ring::default();
    for (index, changes) in [(1, half - 10), (2, half - 10), (3, half), (4, 3 * half), (5, 0)] {
        ring.push(0, with(index, changes));
    }
    assert_eq!(ranges(ring.news(0)), [(1, 2), (3, 3)]);
}

#[test]
fn the_ring_serves_exactly_what_a_follower_lacks() {
    let ring = ring(3..20);
    assert!(ring.leads(2, 19), "a follower at 2 needs what begins at 3");
    assert!(!ring.leads(1, 19), "what a follower at 1 needs is gone");
    assert_eq!(ranges(ring.since(9, LATER_MS)), [(10, 19)]);
    assert!(ring.leads(19, 19), "a follower that is there needs nothing");
    assert!(ring.leads(20, 19), "nor does one that has heard of more");
}

#[test]
fn a_ring_with_a_gap_behind_it_serves_only_what_follows_the_gap() {
    let ring = ring([3, 4, 7, 8]);
    assert!(!ring.leads(3, 8), "5 and 6 were never here: a follower at 3 needs a snapshot");
    assert!(ring.leads(6, 8));
    assert_eq!(ranges(ring.since(6, LATER_MS)), [(7, 8)]);
}

#[test]
fn a_ring_that_ends_before_the_view_serves_nobody() {
    assert!(!ring(3..9).leads(5, 20), "the view went on by other ways; 9 to 20 were never here");
}

#[test]
fn the_ring_is_bounded() {
    let ring = ring(1..=limits::FEED_RING_DELTAS_MAX as u64 + 5);
    assert_eq!(ring.deltas.len(), limits::FEED_RING_DELTAS_MAX);
    assert_eq!(ring.deltas.front().map(|kept| kept.delta.from), Some(6));
}

#[test]
fn what_gossip_had_no_time_for_is_left_out() {
    let mut ring = ring([3, 4]);
    ring.push(50, delta(5));
    assert_eq!(ranges(ring.since(2, 0)), [(3, 4)]);
    assert_eq!(ranges(ring.since(4, 0)), []);
    assert_eq!(ring.next_since(3), Some(0));
    assert_eq!(ring.next_since(4), Some(50));
    assert_eq!(ring.next_since(5), None);
}

#[test]
fn only_old_deltas_beyond_the_smaller_limit_are_trimmed() {
    let (mut ring, one) = (ring(1..=4), size_of(&delta(1)));
    (5..=6).for_each(|index| ring.push(1, delta(index)));
    let mut first_after = |now_ms, bytes_max| {
        ring.trim(now_ms, bytes_max);
        ring.deltas.front().map(|kept| kept.delta.from)
    };
    assert_eq!(first_after(RECENT_MS - 1, 0), Some(1));
    assert_eq!(first_after(RECENT_MS, 4 * one), Some(3));
    assert_eq!(first_after(RECENT_MS, 0), Some(5));
}
