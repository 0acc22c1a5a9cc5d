//! What waits joins, and is bounded.

use super::*;
use crate::cluster::delta::{Change, SetHash};
use crate::id::NodeId;
use crate::table::Edit;

fn applied(indexes: std::ops::Range<u64>) -> Applied {
    let hash = SetHash::default();
    let entry = |index| AppliedEntry { index, hash, clock_ms: index, changes: Vec::new() };
    Applied { epoch: 1, entries: indexes.map(entry).collect() }
}

fn indexes(backlog: &mut Backlog) -> Option<Vec<u64>> {
    let entries = backlog.take()?.entries;
    Some(entries.iter().map(|entry| entry.index).collect())
}

#[test]
fn what_comes_before_it_is_taken_waits_in_one_piece() {
    let mut backlog = Backlog::default();
    [5..7, 7..8, 8..12].into_iter().for_each(|range| backlog.join(applied(range)));
    assert_eq!(indexes(&mut backlog), Some((5..12).collect()));
    assert_eq!(indexes(&mut backlog), None, "it is taken once");
}

#[test]
fn many_changes_in_few_entries_end_as_the_whole_state() {
    let mut backlog = Backlog::default();
    let with = |index, changes| {
        let mut applied = applied(index..index + 1);
        let change =
            Change::Member(Box::new(Edit { key: NodeId(1), old: SetHash::default(), new: None }));
        applied.entries[0].changes = vec![change; changes];
        applied
    };
    let half = CHANGES_MAX / 2;
    backlog.join(with(1, half));
    backlog.join(with(2, half));
    assert_eq!(indexes(&mut backlog), Some(vec![1]));
    assert_eq!(indexes(&mut backlog), Some(vec![2]));
    backlog.join(with(3, half));
    backlog.join(with(4, half + 1));
    assert_eq!(indexes(&mut backlog), Some(vec![]), "and what was taken before is not counted");
}

#[test]
fn much_that_waits_is_taken_in_pieces() {
    let mut backlog = Backlog::default();
    let change =
        Change::Member(Box::new(Edit { key: NodeId(1), old: SetHash::default(), new: None }));
    for index in 0..10 {
        let mut applied = applied(index..index + 1);
        applied.entries[0].changes = vec![change.clone(); CHANGES_TAKEN / 4 + 1];
        backlog.join(applied);
    }
    assert_eq!(indexes(&mut backlog), Some(vec![0, 1, 2, 3]));
    backlog.join(applied(10..11));
    assert_eq!(indexes(&mut backlog), Some(vec![4, 5, 6, 7]));
    assert_eq!(indexes(&mut backlog), Some(vec![8, 9, 10]));
    assert!(backlog.is_empty());
}

#[test]
fn more_than_may_wait_and_another_state_end_as_the_whole_state() {
    let mut backlog = Backlog::default();
    backlog.join(applied(0..ENTRIES_MAX as u64));
    backlog.join(applied(ENTRIES_MAX as u64..ENTRIES_MAX as u64 + 1));
    assert_eq!(indexes(&mut backlog), Some(vec![]));
    backlog.join(applied(1..3));
    backlog.join(applied(0..0));
    backlog.join(applied(9..10));
    let whole = indexes(&mut backlog);
    assert_eq!(whole, Some(vec![]), "entries behind a snapshot are in the state as well");
    backlog.join(applied(1..3));
    backlog.join(Applied { epoch: 2, ..applied(3..4) });
    assert_eq!(indexes(&mut backlog), Some(vec![]));
}
