//! Unpinned blocks are kept until their deadline, or until space runs out.

use std::ops::Range;

use super::*;

pub(super) fn put(
    store: &BlockStore,
    range: Range<u64>,
    until_ms: Option<u64>,
) -> Result<(), PutError> {
    let verified = range.map(block).map(|(key, data)| VerifiedBlock::already_checked(key, data));
    store.put_until(&verified.collect::<Vec<_>>(), until_ms)?;
    store.sync()
}

/// Returns the number of blocks that remain.
pub(super) fn collect(store: &BlockStore, now_ms: u64) -> u64 {
    let mut session = store.begin_gc().unwrap();
    for until_ms in store.expire_unpinned(now_ms).unwrap() {
        store.keep_unpinned(until_ms).unwrap();
    }
    session.sweep(&mut |_| SweepControl::Continue).unwrap();
    store.stat().unwrap().blocks
}

#[test]
fn a_block_is_kept_until_its_latest_deadline() {
    let (store, _) = open(&SimDisk::new(1));
    put(&store, 0..2100, None).unwrap();
    // More than one read of the list holds.
    put(&store, 0..2000, Some(10)).unwrap();
    put(&store, 0..3, Some(20)).unwrap();
    assert_eq!([9, 10, 19, 20].map(|now_ms| collect(&store, now_ms)), [2000, 3, 3, 0]);
}

#[test]
fn acknowledged_blocks_are_kept_after_a_crash_at_any_point() {
    for (stop, seed) in (0..30).flat_map(|stop| (0..8).map(move |seed| (stop, seed))) {
        let disk = SimDisk::new(seed);
        let (store, _) = open(&disk);
        disk.stop_after(stop);
        let done = (0..4).take_while(|n| put(&store, *n..n + 1, Some(10 + n % 2)).is_ok()).count();
        disk.crash();
        let (store, _) = open(&disk);
        put(&store, 7..9, Some(10)).unwrap();
        collect(&store, 0);
        expect_blocks(&store, 0..done as u64);
        expect_blocks(&store, 7..9);
    }
}

#[test]
fn a_refused_write_or_a_nearly_full_store_ends_the_grace_period() {
    let options = BlockStoreOptions { max_bytes: Some(1 << 20), ..OPTIONS };
    let (store, _) = BlockStore::open(port(&SimDisk::new(1)), "blocks", options).unwrap();
    put(&store, 0..5, Some(10)).unwrap();
    assert!(put(&store, 5..1000, None).unwrap_err().is_full() && store.needs_unpinned_space());
    assert_eq!((collect(&store, 0), store.needs_unpinned_space()), (0, false));

    let mut count = 0;
    while store.stat().unwrap().free_bytes > 90_000 {
        put(&store, count..count + 1, Some(10)).unwrap();
        count += 1;
    }
    assert_eq!([collect(&store, 0), collect(&store, 0)], [count, 0]);
}

#[test]
fn blocks_that_are_kept_indefinitely_outlast_a_crash_and_a_full_store() {
    let (disk, options) =
        (SimDisk::new(1), BlockStoreOptions { max_bytes: Some(1 << 20), ..OPTIONS });
    let open = || BlockStore::open(port(&disk), "blocks", options).unwrap().0;
    let store = open();
    put(&store, 0..5, None).unwrap();
    store.keep_all().and_then(|()| store.sync()).unwrap();
    put(&store, 5..7, Some(10)).unwrap();
    drop(store);
    disk.crash();
    let store = open();
    assert!(put(&store, 7..1000, None).unwrap_err().is_full());
    assert_eq!([0, u64::MAX - 1, u64::MAX].map(|now_ms| collect(&store, now_ms)), [5, 5, 0]);
}
