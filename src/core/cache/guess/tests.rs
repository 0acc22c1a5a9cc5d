//! Each pattern is followed once it shows, and not before.

use super::*;
use crate::fixture::cid;

const BUDGET: u64 = 400;

fn read(file: u64, range: Range<u64>) -> Read {
    Read { part: Part { file: cid(file), range }, size_bytes: 1_000, folder: None }
}

fn guessed(guesser: &mut Guesser, read: &Read, wanted: Pattern) -> Vec<Part> {
    let parts = |effect| match effect {
        Effect::Fetch(pattern, parts) if pattern == wanted => parts,
        other => panic!("{other:?}"),
    };
    guesser.read(read, |_| u64::MAX).into_iter().flat_map(parts).collect()
}

#[test]
fn a_file_that_is_read_in_order_is_guessed_once_and_in_time() {
    let (mut guesser, mut guessed_to) = (Guesser::new(BUDGET), 20);
    for start in (0..1_000).step_by(10) {
        assert!(guessed_to >= start + 10);
        for part in guessed(&mut guesser, &read(1, start..start + 10), Pattern::File) {
            assert_eq!(part.range.start, guessed_to);
            guessed_to = part.range.end;
        }
        assert!(guessed_to <= start + 10 + BUDGET / WINDOW_PART);
    }
    assert_eq!(guessed_to, 1_000);
}

#[test]
fn jumps_lead_to_nothing_and_neither_does_a_pattern_without_allowance() {
    let mut guesser = Guesser::new(BUDGET);
    for start in [0, 500, 20, 700, 690] {
        assert_eq!(guesser.read(&read(1, start..start + 10), |_| u64::MAX), []);
    }
    assert_eq!(guesser.read(&read(1, 700..710), |_| 0), []);
}

#[test]
fn a_folder_is_followed_in_listing_order_only() {
    let folder = Folder { root: cid(999), path: "a".into() };
    let entry = |n| Read { folder: Some(folder.clone()), ..read(n, 0..1_000) };
    let mut guesser = Guesser::new(BUDGET);
    assert_eq!(guesser.read(&entry(7), |_| 1), []);
    assert_eq!(guesser.read(&entry(3), |_| 1), [Effect::List(folder.clone())]);
    guesser.listed(folder.clone(), Some((0..100).map(|n| (cid(n), 10)).collect()));
    for n in [0, 9, 5] {
        assert_eq!(guessed(&mut guesser, &entry(n), Pattern::Folder), []);
    }
    let mut next = 22;
    for n in 20..100 {
        assert!(n < next && next <= n + 10, "{next} at {n}");
        for part in guessed(&mut guesser, &entry(n), Pattern::Folder) {
            assert_eq!(part.file, cid(next));
            next += 1;
        }
    }
}

#[test]
fn what_followed_twice_is_expected_until_the_table_forgets_it() {
    let mut guesser = Guesser::new(BUDGET);
    let mut after = |n| guessed(&mut guesser, &read(n, 5..9), Pattern::Successor);
    for n in [1, 2, 3, 1, 2, 4] {
        assert_eq!(after(n), []);
    }
    assert_eq!(after(1), [read(2, 5..9).part]);
    assert_eq!(after(2), []);
    for n in (10..10 + SUCCESSORS_MAX as u64).chain([1]) {
        assert_eq!(after(n), []);
    }
    assert_eq!(guesser.streams.values.len(), STREAMS_MAX);
}
