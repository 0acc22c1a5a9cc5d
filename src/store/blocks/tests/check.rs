//! Checking everything, piece by piece.

use super::*;

/// Checks from a place to the end; what was found, and after how many pieces.
fn check_from(store: &BlockStore, from: Place, max_bytes: u64) -> (Checked, usize) {
    let mut checker = store.checker();
    let (mut all, mut pieces) = (Checked { next: Some(from), ..Checked::default() }, 0);
    while let Some(from) = all.next {
        let checked = checker.check(from, max_bytes).unwrap();
        assert!(checked.next.is_none_or(|next| next > from), "{checked:?}");
        all.next = checked.next;
        all.blocks += checked.blocks;
        all.bytes += checked.bytes;
        all.damaged.extend(checked.damaged);
        pieces += 1;
    }
    (all, pieces)
}

#[test]
fn every_living_block_is_checked_once_in_pieces_of_any_size() {
    let disk = SimDisk::new(1);
    let (store, _) = open(&disk);
    assert_eq!(check_from(&store, Place::START, 1), (Checked::default(), 1));
    store.put_many(&blocks(0..200)).unwrap();
    store.sync().unwrap();
    let mut session = store.begin_gc().unwrap();
    blocks(0..200)
        .iter()
        .skip(1)
        .step_by(3)
        .for_each(|(key, _)| assert!(session.mark(key).unwrap().is_some()));
    session.sweep(&mut |_| SweepControl::Continue).unwrap();
    drop(session);
    store.put_many(&blocks(300..340)).unwrap();
    store.sync().unwrap();
    let stat = store.stat().unwrap();
    let mut pieces_before = usize::MAX;
    for max_bytes in [1, 5_000, 30_000, u64::MAX] {
        let (checked, pieces) = check_from(&store, Place::START, max_bytes);
        let found = (checked.blocks, checked.bytes, &checked.damaged[..]);
        assert_eq!(found, (stat.blocks, stat.block_bytes, &[][..]), "{max_bytes}");
        assert!(pieces <= pieces_before);
        pieces_before = pieces;
    }
    assert!(pieces_before <= stat.segments);
}

/// Decay that the disk knows of, decay that it does not, and a lie with checksums that fit.
#[test]
fn whatever_is_wrong_with_a_block_is_found_and_nothing_else() {
    for sealed in [true, false] {
        let disk = SimDisk::new(1);
        let (store, _) = open(&disk);
        store.put_many(&blocks(0..60)).unwrap();
        store.sync().unwrap();
        if sealed {
            store.close().unwrap();
        }
        flip_a_byte_of(&disk, &block(11).1);
        forge(&disk, &block(25));
        let (path, lost) = place_of(&disk, &block(39).1);
        disk.lose_byte(&path, lost.offset).unwrap();
        let (checked, _) = check_from(&store, Place::START, 20_000);
        let named: Vec<_> = checked.damaged.iter().map(|(key, _)| *key).collect();
        assert_eq!(named, [block(11).0, block(25).0, block(39).0]);
        assert_eq!((checked.blocks, store.stat().unwrap().damaged), (57, 3));
        store.put_many(&blocks(0..60)).unwrap();
        expect_blocks(&store, 0..60);
        assert_eq!(check_from(&store, Place::START, 20_000).0.damaged, []);
    }
}
