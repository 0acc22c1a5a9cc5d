//! Ranges on a real disk, whose page cache and file versions the simulated one lacks.

use std::os::unix::fs::FileExt;
use std::sync::Arc;

use proptest::prelude::*;
use tempfile::TempDir;

use super::*;
use crate::blocks::BlockStoreOptions;
use crate::blocks::tests::OPTIONS;
use crate::disk::RealDisk;
use crate::test_support::filler;

const LEN: usize = 20 * CHUNK_BYTES + 77;

fn store_with(len: usize) -> (TempDir, BlockStore, Key, Bytes) {
    let directory = tempfile::tempdir().unwrap();
    let disk = Arc::new(RealDisk::new(directory.path()).unwrap());
    let options = BlockStoreOptions { segment_bytes: 4 << 20, frame_bytes: 1 << 20, ..OPTIONS };
    let (store, _) = BlockStore::open(disk, "blocks", options).unwrap();
    let data = Bytes::from(filler(7, len));
    let key = Key::sha2_256(&data);
    store.put_many(&[(key, data.clone())]).unwrap();
    store.sync().unwrap();
    (directory, store, key, data)
}

/// What the store can verify without hashing the block, whether or not the file system has reads that never wait.
fn without_hashing(store: &BlockStore, key: Key, range: Range<usize>) -> Option<Bytes> {
    store.inner.read_range(&key, range, |file, offset, len| file.read_again(offset, len).ok())
}

#[test]
fn every_range_equals_the_same_slice_of_the_block() {
    for len in [0, 100, CHUNK_BYTES, CHUNK_BYTES + 1, 2 * CHUNK_BYTES, LEN] {
        let (_directory, store, key, data) = store_with(len);
        proptest!(|(start in 0..len + 2, more in 0..len + 2)| {
            let range = start..start + more;
            let expected = Some(data.slice(start.min(len)..range.end.min(len)));
            prop_assert_eq!(&store.get_range(key, range.clone()).unwrap(), &expected);
            prop_assert_eq!(&without_hashing(&store, key, range.clone()), &expected);
            let cached = store.get_cached(key, range);
            prop_assert!(cached.is_none() || cached == expected);
        });
    }
}

#[test]
fn a_block_that_is_read_once_gets_no_checksums() {
    let (_directory, store, key, data) = store_with(LEN);
    store.get(key).unwrap();
    assert_eq!(without_hashing(&store, key, 0..10), None);
    store.get(key).unwrap();
    assert_eq!(without_hashing(&store, key, 0..10), Some(data.slice(..10)));
}

#[test]
fn corruption_that_the_file_system_does_not_see_fails_a_checksum() {
    let (_directory, store, key, _) = store_with(LEN);
    store.get_range(key, 0..1).unwrap();
    let flipped = store.inner.read_range(&key, LEN - 10..LEN, |file, offset, len| {
        let mut bytes = file.read_again(offset, len).unwrap().to_vec();
        bytes[len - 1] ^= 1;
        Some(bytes.into())
    });
    assert_eq!(flipped, None);
}

#[test]
fn a_write_by_somebody_else_is_reported_as_corruption() {
    let (directory, store, key, data) = store_with(LEN);
    store.get_range(key, 0..1).unwrap();
    let slot = store.inner.find(&key).unwrap().unwrap();
    let path = directory.path().join(store.inner.dirs.all[0].path(slot.segment, ".seg"));
    let file = std::fs::File::options().write(true).open(path).unwrap();
    let last = slot.offset() + record_len(&key, &slot) as u64 - 1;
    // File times may be as coarse as a timer tick.
    let handle = store.inner.handles.already_open(slot.segment).unwrap();
    let before = handle.version();
    while handle.version() == before {
        file.write_all_at(&[!data[LEN - 1]], last).unwrap();
    }
    assert_eq!(store.get_cached(key, 0..10), None);
    assert!(matches!(store.get_range(key, 0..10), Err(GetError::Corrupt { .. })));
}

#[test]
fn an_absent_block_has_no_range() {
    let (_directory, store, _, _) = store_with(1);
    assert_eq!(store.get_range(Key::sha2_256(b"other"), 0..1).unwrap(), None);
}

#[test]
fn an_index_page_in_the_page_cache_needs_no_blocking_read() {
    let (_directory, store, _, _) = store_with(1);
    let blocks = (0..5000).map(|n| Bytes::from(n.to_string())).map(|it| (Key::sha2_256(&it), it));
    let blocks = Vec::from_iter(blocks);
    store.put_many(&blocks).unwrap();
    store.close().unwrap();
    assert!(blocks.iter().all(|(key, _)| store.has(*key)));
    // Some file systems have no reads that never wait.
    let is_possible = store.inner.listings.already_open(1).unwrap().read_cached(0, 1).is_some();
    assert_eq!(blocks.iter().all(|(key, _)| store.has_cached(*key)), is_possible);
}
