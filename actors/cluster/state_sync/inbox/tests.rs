//! State-sync is told once of what waits, until that has arrived.

use ipfs_kit_core::cluster::delta::SetHash;
use ipfs_kit_core::cluster::sync::AppliedEntry;

use super::*;

fn applied(index: u64) -> Applied {
    let hash = SetHash::default();
    let entry = AppliedEntry { index, hash, clock_ms: index, changes: Vec::new() };
    Applied { epoch: 1, entries: vec![entry] }
}

fn indexes(inbox: &Inbox) -> Option<Vec<u64>> {
    let entries = inbox.take()?.applied.entries;
    Some(entries.iter().map(|entry| entry.index).collect())
}

#[test]
fn one_word_is_enough_until_what_waits_is_taken() {
    let inbox = Inbox::default();
    let mut words = 0;
    for index in 5..8 {
        inbox.put(applied(index), || {
            words += 1;
            true
        });
    }
    assert_eq!(words, 1);
    assert_eq!(indexes(&inbox), Some(vec![5, 6, 7]));
    inbox.put(applied(8), || {
        words += 1;
        true
    });
    assert_eq!(words, 2, "after that it is told again");
}

#[test]
fn a_word_that_did_not_arrive_is_repeated_with_what_comes_next() {
    let inbox = Inbox::default();
    inbox.put(applied(1), || false);
    let mut told = false;
    inbox.put(applied(2), || {
        told = true;
        true
    });
    assert!(told);
    assert_eq!(indexes(&inbox), Some(vec![1, 2]));
}
