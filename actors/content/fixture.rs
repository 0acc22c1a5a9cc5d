//! Stores and blocks for tests.

use std::sync::Arc;

use ipfs_kit_content::cid::{Cid, Codec, Version, sha2_256_cid};
use ipfs_kit_content::dag_pb::{self, PbLink};
use ipfs_kit_content::hash::matches;
use ipfs_kit_store::blocks::{BlockStore, BlockStoreOptions, VerifiedBlock};
use ipfs_kit_store::disk::SimDisk;

pub fn store() -> BlockStore {
    let disk = Arc::new(SimDisk::new(1));
    BlockStore::open(disk, "blocks", BlockStoreOptions::new([7; 16], matches)).unwrap().0
}

pub fn put(blocks: &BlockStore, codec: Codec, bytes: &[u8]) -> Cid {
    let cid = sha2_256_cid(Version::V1, codec, bytes);
    let block = VerifiedBlock::already_checked(cid, bytes.to_vec().into());
    blocks.put_verified(&[block]).unwrap();
    cid
}

pub fn node(blocks: &BlockStore, links: &[Cid], data: &[u8]) -> Cid {
    let links =
        Vec::from_iter(links.iter().map(|cid| PbLink { cid: *cid, name: None, tsize: None }));
    put(blocks, Codec::DagPb, &dag_pb::encode(&links, Some(data)))
}
