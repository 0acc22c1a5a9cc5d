//! What a holder checks before it gives a receipt.

use std::sync::Arc;

use ipfs_kit_content::cid::Codec;
use ipfs_kit_content::hash::matches;
use ipfs_kit_store::blocks::BlockStoreOptions;
use ipfs_kit_store::disk::{Disk, SimDisk};

use super::*;
use crate::content::fixture::put;

#[test]
fn a_block_in_a_deleted_segment_gets_no_receipt() {
    for is_origin in [true, false] {
        let disk = Arc::new(SimDisk::new(1));
        let options = BlockStoreOptions {
            segment_bytes: 5 << 20,
            ..BlockStoreOptions::new([7; 16], matches)
        };
        let blocks = BlockStore::open(disk.clone(), "blocks", options).unwrap().0;
        let root = put(&blocks, Codec::Raw, b"small");
        // These seal its segment.
        (0..6).for_each(|n| _ = put(&blocks, Codec::Raw, &vec![n; 1 << 20]));
        let pushed = read(&blocks, root).filter(|_| !is_origin).unwrap_or_default();
        let gets_receipt = || {
            let batch = Batch::new(&blocks);
            batch.store(root, None, pushed.clone()).is_some() && batch.sync()
        };
        assert!(gets_receipt());
        disk.remove("blocks/00000001.seg").unwrap();
        assert!(!gets_receipt(), "origin: {is_origin}");
    }
}
