//! Making room in a store that is full.

use super::unpinned::collect;
use super::*;

const SMALL: BlockStoreOptions =
    BlockStoreOptions { max_bytes: Some(1 << 20), segment_bytes: 2 << 20, ..OPTIONS };

fn open_with(disk: &SimDisk, options: BlockStoreOptions) -> BlockStore {
    BlockStore::open(port(disk), "blocks", options).unwrap().0
}

fn key(n: u64) -> Key {
    Key::sha2_256(&filler(n, 2000))
}

/// Stops at the first block that does not fit, and returns how many did.
fn fill(store: &BlockStore, range: std::ops::Range<u64>) -> u64 {
    let put = |n: &u64| store.put_many(&[(key(*n), filler(*n, 2000).into())]);
    range.take_while(|n| put(n).inspect_err(|error| assert!(error.is_full())).is_ok()).count()
        as u64
}

fn marking(store: &BlockStore, kept: std::ops::Range<u64>) -> GcSession {
    let session = store.begin_gc().unwrap();
    kept.for_each(|n| assert!(session.mark(key(n)).unwrap().is_some()));
    session
}

#[test]
fn the_copies_of_a_compaction_take_no_room_from_an_upload() {
    let store = open_with(&SimDisk::new(1), SMALL);
    assert_eq!(fill(&store, 0..380), 380);
    let mut stored = 0;
    let mut upload = |progress: SweepProgress| {
        if progress.so_far.moved_blocks > 100 {
            stored = fill(&store, 1000..1020);
        }
        SweepControl::Continue
    };
    marking(&store, 0..150).sweep(&mut upload).unwrap();
    assert_eq!(stored, 20);
}

#[test]
fn a_nearly_full_store_keeps_the_unpinned_blocks_that_an_open_upload_may_link_to() {
    let store = open_with(&SimDisk::new(1), SMALL);
    let upload = store.for_upload();
    assert_eq!(fill(&store, 0..10) + fill(&upload, 10..420), 420);
    store.keep_until(Vec::from_iter((0..10).map(key)).iter(), 10).unwrap();
    assert_eq!([collect(&store, 0), collect(&store, 0)], [420; 2]);
    drop(upload);
    assert_eq!(collect(&store, 0), 0);
}

#[test]
fn a_little_garbage_is_compacted_only_when_space_is_short() {
    for (max_bytes, is_compacted) in [(1 << 20, true), (2 << 20, false)] {
        let store =
            open_with(&SimDisk::new(1), BlockStoreOptions { max_bytes: Some(max_bytes), ..SMALL });
        let count = fill(&store, 0..500);
        let report = marking(&store, 30..count).sweep(&mut |_| SweepControl::Continue).unwrap();
        assert_eq!(report.moved_blocks > 0, is_compacted);
        assert_eq!(fill(&store, 1000..1020), 20);
    }
}

#[test]
fn removals_exceed_each_limit_by_a_bounded_amount() {
    for options in [SMALL, BlockStoreOptions { max_bytes: None, reserve_bytes: 40 << 20, ..SMALL }]
    {
        let disk = SimDisk::new(1);
        let store = open_with(&disk, options);
        disk.set_capacity(42 << 20);
        let count = fill(&store, 0..20_000);
        let extra_bytes = 2000 * fill(&store.for_removal(), count..20_000);
        assert!((12 << 20..16 << 20).contains(&extra_bytes), "{extra_bytes}");
        store.sync().unwrap();
        collect(&store, 0);
        let count = fill(&store, 0..20_000);
        assert_eq!(fill(&store.for_removal(), count..count + 10), 10);
    }
}

#[test]
fn removals_work_far_above_a_lowered_limit_but_leave_some_of_the_disk() {
    let disk = SimDisk::new(1);
    let store = open_with(&disk, BlockStoreOptions { max_bytes: None, ..SMALL });
    assert_eq!(fill(&store, 0..9000), 9000);
    store.close().unwrap();
    let store = open_with(&disk, SMALL);
    disk.set_capacity(store.stat().unwrap().used_bytes + (12 << 20));
    assert!(fill(&store.for_removal(), 9000..20_000) > 100);
    store.sync().unwrap();
    assert!(store.stat().unwrap().disk_free_bytes > 7 << 20);
}

#[test]
fn space_that_another_thread_preallocates_or_returns_does_not_count_as_used() {
    let disk = SimDisk::new(1);
    let options = BlockStoreOptions {
        reserve_bytes: 1 << 20,
        segment_bytes: 64 << 20,
        write_behind: true,
        ..OPTIONS
    };
    let store = open_with(&disk, options);
    disk.set_capacity(40 << 20);
    std::thread::scope(|scope| {
        let uploader = scope.spawn(|| assert_eq!(fill(&store, 0..5000), 5000));
        while !uploader.is_finished() {
            collect(&store, 0);
        }
    });
}
