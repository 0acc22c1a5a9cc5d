//! What a backup holds, and what it notices.

use super::*;
use crate::fixture::{World, cid};

fn state() -> ClusterState {
    let mut world = World::with_workers(2);
    world.pin(1, (1, 2), &[2, 3]);
    world.state
}

#[test]
fn a_backup_has_what_was_agreed_on_and_no_secrets() {
    let state = state();
    assert!(!state.tokens().is_empty(), "there is something to leave out");
    let read = read(&write(state.snapshot())).unwrap();
    assert_eq!((read.hash(), read.index()), (state.hash(), state.index()));
    assert!(read.pins().contains_key(&cid(1)) && read.members() == state.members());
    assert!(read.tokens().is_empty() && read.windows.is_empty());
    let summary = summary(&read);
    assert_eq!((summary.pins, summary.members.len()), (1, 3));
    assert_eq!(summary.members.iter().map(|m| m.pins).collect::<Vec<_>>(), [0, 1, 1]);
}

#[test]
fn every_changed_or_missing_byte_is_noticed() {
    let whole = write(state().snapshot());
    for at in (0..whole.len()).step_by(7) {
        let mut wrong = whole.clone();
        wrong[at] ^= 1;
        assert!(read(&wrong).is_err(), "byte {at}");
        assert!(read(&whole[..at]).is_err(), "cut at {at}");
    }
    assert!(matches!(read(b"ipfs-kit-backup 2\nwhatever"), Err(BackupError::Newer)));
    assert!(matches!(read(b"PK\x03\x04"), Err(BackupError::Foreign)));
    assert!(matches!(read(&write(ClusterState::default().snapshot())), Err(BackupError::Empty)));
}
