//! Which blocks and which holders an estimate is based on.

use std::sync::Arc;

use ipfs_kit_content::cid::{Version, sha2_256_cid};
use ipfs_kit_content::hash::matches;
use ipfs_kit_content::ipld::{Ipld, encode};
use ipfs_kit_store::blocks::{BlockStoreOptions, VerifiedBlock};
use ipfs_kit_store::disk::SimDisk;

use super::*;

fn put(blocks: &BlockStore, codec: Codec, bytes: &[u8]) -> ContentCid {
    let cid = sha2_256_cid(Version::V1, codec, bytes);
    blocks.put_verified(&[VerifiedBlock::already_checked(cid, bytes.to_vec().into())]).unwrap();
    cid
}

#[test]
fn a_sample_is_spread_over_the_whole_dag() {
    let options = BlockStoreOptions::new([7; 16], matches);
    let blocks = BlockStore::open(Arc::new(SimDisk::new(1)), "blocks", options).unwrap().0;
    let leaf = |number: u32| put(&blocks, Codec::Raw, &number.to_le_bytes().repeat(1024));
    let leaves: Vec<ContentCid> = (0..512).map(leaf).collect();
    let links = Ipld::List(leaves.iter().copied().map(Ipld::Link).collect());
    let root = put(&blocks, Codec::DagCbor, &encode(Codec::DagCbor, &links).unwrap());
    let sampled = sample(&blocks, root, 512 * 4096).unwrap();
    let in_first_half = sampled.iter().filter(|cid| leaves[..256].contains(&cid.to_cid())).count();
    assert_eq!(sampled.len(), 256);
    assert!((126..=130).contains(&in_first_half), "{in_first_half}");
}

#[test]
fn only_the_holders_that_are_needed_count() {
    assert_eq!(sum_of_best(vec![10, 70, 40], 2), 110);
    assert_eq!(sum_of_best(vec![10], 2), 10);
}
