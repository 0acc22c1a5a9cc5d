//! The index: its cost, keys that share a fingerprint, damaged listings and leaf marks.

use std::collections::BTreeSet;

use super::*;
use crate::disk::Full;

const DAG_PB: u64 = 0x70;
const LISTING: &str = "blocks/00000001.idx";

fn small(n: u32) -> VerifiedBlock {
    VerifiedBlock::already_checked(Key::sha2_256(&n.to_le_bytes()), n.to_le_bytes().to_vec().into())
}

/// Several sealed segments of many pages. The even blocks are leaves.
fn sealed(count: u32) -> SimDisk {
    let disk = SimDisk::new(1);
    let (store, _) = open(&disk);
    let block = |n| if n % 2 == 0 { small(n).leaf_under(DAG_PB) } else { small(n) };
    store.put_verified(&Vec::from_iter((0..count).map(block))).unwrap();
    store.close().unwrap();
    disk
}

fn collect(
    store: &BlockStore,
    kept: impl IntoIterator<Item = Key>,
) -> Result<SweepReport, GcError> {
    let mut session = store.begin_gc()?;
    for key in kept {
        assert!(session.mark(key)?.is_some());
    }
    session.sweep(&mut |_| SweepControl::Continue)
}

fn keys(numbers: impl Iterator<Item = u32>) -> impl Iterator<Item = Key> {
    numbers.map(|n| *small(n).key())
}

#[test]
fn a_block_takes_under_13_bytes_and_an_absent_key_needs_no_disk() {
    const COUNT: u32 = 80_000;
    let disk = SimDisk::new(1);
    let (store, _) = open(&disk);
    store.put_verified(&Vec::from_iter((0..COUNT).map(small))).unwrap();
    store.close().unwrap();
    for store in [store, open(&disk).0] {
        assert!(read(&store.inner.catalog).index.heap_bytes() < 13 * COUNT as usize);
        assert!(keys(0..COUNT).all(|key| store.has(key)));
        let catalog = read(&store.inner.catalog);
        assert!(keys(COUNT..COUNT + 1000).all(|key| catalog.index.get(&key, &[]) == Ok(None)));
    }
}

#[test]
fn keys_with_one_fingerprint_are_told_apart() {
    let (disk, options) = (SimDisk::new(1), BlockStoreOptions { matches: |_, _| true, ..OPTIONS });
    let open = || BlockStore::open(port(&disk), "blocks", options).unwrap().0;
    let key = |n: u8| Key::from_sha2_256(std::array::from_fn(|at| if at < 31 { 0xff } else { n }));
    let store = open();
    for n in (0..200).rev() {
        assert_eq!(store.put_many(&[(key(n), vec![n; 500].into())]).unwrap().stored, 1);
    }
    assert_eq!(collect(&store, (0..200).step_by(2).map(key)).unwrap().removed_blocks, 100);
    let store = open();
    assert_eq!(all_keys(&store, 7), Vec::from_iter((0..200).step_by(2).map(key)));
    for n in 0..=200 {
        let expected = (n % 2 == 0 && n < 200).then(|| vec![n; 500].into());
        assert_eq!(store.get(key(n)).unwrap(), expected);
    }
}

#[test]
fn pages_list_every_key_once_and_in_order() {
    let (store, _) = open(&sealed(3000));
    assert_eq!(all_keys(&store, 100), Vec::from_iter(BTreeSet::from_iter(keys(0..3000))));
}

#[test]
fn a_listing_that_is_damaged_before_or_after_the_start_is_rebuilt() {
    let faults: [fn(&SimDisk); 5] = [
        |disk| disk.flip_bit(LISTING, 5000, 1).unwrap(),
        |disk| disk.lose_byte(LISTING, 5000).unwrap(),
        |disk| disk.remove(LISTING).unwrap(),
        |disk| disk.open(LISTING, Open::Write, Io::Buffered).unwrap().set_len(5000).unwrap(),
        |disk| disk.rename("blocks/00000002.idx", LISTING).unwrap(),
    ];
    for (fault, case) in
        faults.iter().flat_map(|it| ["before", "after", "full"].map(|case| (it, case)))
    {
        let disk = sealed(2500);
        let running = (case != "before").then(|| open(&disk).0);
        fault(&disk);
        let store = running.unwrap_or_else(|| open(&disk).0);
        if case == "full" {
            disk.fill_after(0, Full::Everything);
        }
        assert_eq!(collect(&store, keys(0..2500)).unwrap(), SweepReport::default());
        assert!(
            (0..2500).map(small).all(|it| store.get(it.key()).unwrap().as_ref() == Some(it.data()))
        );
        disk.make_room();
        assert_eq!(open(&disk).1.scanned > 0, case == "full");
    }
}

#[test]
fn a_listing_that_cannot_be_rebuilt_gives_errors_until_the_next_start() {
    let disk = sealed(2500);
    let (store, _) = open(&disk);
    disk.flip_bit(LISTING, 40, 1).unwrap();
    // In the bytes of the first block, and then in the header of the third.
    disk.flip_bit("blocks/00000001.seg", 119, 1).unwrap();
    assert!(store.has(small(1).key()) && store.failure().is_none());
    let (store, _) = open(&disk);
    disk.flip_bit(LISTING, 40, 1).unwrap();
    disk.flip_bit("blocks/00000001.seg", 200, 1).unwrap();
    assert!(store.keep(small(1).key()).is_err());
    assert!(store.get(small(1).key()).is_err() && !store.has(small(1).key()));
    assert!(store.page(None, 2500).is_err() && collect(&store, keys(0..2500)).is_err());
    assert!(store.failure().is_some());
    let (store, report) = open(&disk);
    assert_eq!((report.blocks, store.damaged()[0].0), (2498, *small(0).key()));
}

#[test]
fn leaf_marks_survive_crashes_and_compaction_or_are_lost_but_never_wrong() {
    let leaves = |store: &BlockStore| {
        let is_leaf = |n: &u32| store.locate(small(*n).key()).unwrap().unwrap().is_leaf(DAG_PB);
        BTreeSet::from_iter((0..1200).step_by(3).filter(is_leaf))
    };
    let (start, expected) = (sealed(1200), BTreeSet::from_iter((0..1200).step_by(6)));
    for stop in 0.. {
        let disk = start.fork();
        let (store, _) = open(&disk);
        disk.remove(LISTING).unwrap();
        disk.stop_after(stop);
        let is_done = collect(&store, keys((0..1200).step_by(3))).is_ok() && store.close().is_ok();
        disk.crash();
        let found = leaves(&open(&disk).0);
        assert!(found.is_subset(&expected));
        if is_done && found == expected {
            break;
        }
        assert!(stop < 100);
    }
    start.remove("blocks/00000001.leaves").unwrap();
    start.rename("blocks/00000002.leaves", "blocks/00000001.leaves").unwrap();
    let (store, _) = open(&start);
    assert_eq!(leaves(&store), [].into(), "they are another segment's");
    store.begin_gc().unwrap().note_leaf(small(3).key(), DAG_PB);
    collect(&store, keys(0..1200)).unwrap();
    assert_eq!(leaves(&open(&start).0), [3].into());
    assert!(!store.locate(small(3).key()).unwrap().unwrap().is_leaf(0x71));
}

#[test]
fn a_sweep_without_garbage_writes_nothing_and_small_segments_are_merged() {
    let disk = SimDisk::new(1);
    let (store, _) = open(&disk);
    for n in 0..20 {
        store.put_verified(&[small(n)]).unwrap();
        store.close().unwrap();
    }
    assert_eq!(collect(&store, keys(0..20)).unwrap().removed_segments, 20);
    let changes = disk.changes();
    collect(&store, keys(0..20)).unwrap();
    assert_eq!(disk.changes(), changes);
    disk.crash();
    assert!(matches!(open(&disk).1, OpenReport { blocks: 20, segments: 1 | 2, .. }));
}
