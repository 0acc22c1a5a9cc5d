//! Garbage collection beside open uploads.

use std::collections::BTreeSet;

use proptest::prelude::*;

use super::unpinned::{collect, put};
use super::*;

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    /// Uploads share blocks with each other and with garbage, and compaction moves them.
    #[test]
    fn exactly_the_blocks_of_open_uploads_are_kept(
        steps in prop::collection::vec((0..6_u8, 0..3_usize, 0..40_u64), 1..60),
    ) {
        let (store, _) = open(&SimDisk::new(1));
        let begin = || (store.for_upload(), BTreeSet::new());
        let mut uploads = [begin(), begin(), begin()];
        for (step, upload, n) in steps {
            match step {
                0 | 1 => {
                    put(&uploads[upload].0, n..n + 3, None).unwrap();
                    uploads[upload].1.extend(n..n + 3);
                }
                2 => put(&store, n..n + 10, None).unwrap(),
                3 => uploads[upload] = begin(),
                _ => {
                    let kept = BTreeSet::from_iter(uploads.iter().flat_map(|it| &it.1));
                    prop_assert_eq!(collect(&store, 0), kept.len() as u64);
                    kept.into_iter().for_each(|n| expect_blocks(&store, *n..n + 1));
                }
            }
        }
    }
}

#[test]
fn an_upload_that_ends_during_a_collection_is_kept_by_it() {
    let (store, _) = open(&SimDisk::new(1));
    let upload = store.for_upload();
    put(&upload, 0..10, None).unwrap();
    let mut session = store.begin_gc().unwrap();
    put(&upload, 10..20, None).unwrap();
    drop(upload);
    session.sweep(&mut |_| SweepControl::Continue).unwrap();
    expect_blocks(&store, 0..20);
    drop(session);
    assert_eq!(collect(&store, 0), 0);
}

#[test]
fn an_open_upload_keeps_its_grace_period_when_that_of_others_ends_early() {
    let disk = SimDisk::new(1);
    let (store, _) = open(&disk);
    let upload = store.for_upload();
    put(&store, 20..50, Some(10)).unwrap();
    put(&upload, 0..10, Some(10)).unwrap();
    assert_eq!(collect(&store, u64::MAX), 10);
    put(&upload, 10..20, Some(10)).unwrap();
    disk.crash();
    let (store, _) = open(&disk);
    assert_eq!([9, 10].map(|now_ms| collect(&store, now_ms)), [20, 0]);
}

#[test]
fn collections_on_another_thread_lose_nothing_of_an_upload() {
    for write_behind in [false, true] {
        let disk = SimDisk::new(1);
        let options = BlockStoreOptions { write_behind, ..OPTIONS };
        let (store, _) = BlockStore::open(port(&disk), "blocks", options).unwrap();
        let (upload, count) = (store.for_upload(), 2000);
        std::thread::scope(|scope| {
            let uploader = scope.spawn(|| {
                for n in 0..count {
                    upload.put_many(&[block(n)]).unwrap();
                    store.put_many(&[block(count + n)]).unwrap();
                }
            });
            while !uploader.is_finished() {
                collect(&store, 0);
            }
        });
        assert_eq!(collect(&store, 0), count);
        store.sync().unwrap();
        disk.crash();
        expect_blocks(&open(&disk).0, 0..count);
    }
}

#[test]
fn a_block_that_somebody_else_repairs_stays_protected() {
    let disk = SimDisk::new(1);
    let (store, _) = open(&disk);
    let upload = store.for_upload();
    put(&upload, 1..2, None).unwrap();
    disk.flip_bit("blocks/00000001.seg", 1000, 0).unwrap();
    assert!(store.get(block(1).0).is_err());
    put(&store, 1..2, None).unwrap();
    assert_eq!(collect(&store, 0), 1);
}
