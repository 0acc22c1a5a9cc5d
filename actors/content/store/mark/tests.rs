//! What a collection marks.

use ipfs_kit_content::cid::{Multihash, Version, sha2_256_cid};
use ipfs_kit_content::ipld::{Ipld, encode};
use ipfs_kit_store::blocks::SweepControl;

use super::*;
use crate::content::fixture::{node, put, store};

fn sweep(blocks: &BlockStore, roots: &[Cid]) -> Vec<Below> {
    collect(blocks, roots).0
}

/// Also returns the bytes that marking has read.
fn collect(blocks: &BlockStore, roots: &[Cid]) -> (Vec<Below>, u64) {
    let mut marker = Marker::begin(blocks).unwrap();
    let whole = roots.iter().map(|root| marker.mark(*root, |_| {}).unwrap()).collect();
    marker.session.sweep(&mut |_| SweepControl::Continue).unwrap();
    (whole, marker.read_bytes)
}

#[test]
fn a_shared_node_is_read_once_and_a_known_leaf_never() {
    let blocks = store();
    let mut leaves = Vec::from_iter((0..20).map(|n| node(&blocks, &[], &[n; 1000])));
    for codec in [Codec::DagCbor, Codec::DagJson] {
        leaves.push(put(&blocks, codec, &encode(codec, &Ipld::List(Vec::new())).unwrap()));
    }
    let file = node(&blocks, &leaves, b"file");
    let roots = Vec::from_iter((0..10).map(|n| node(&blocks, &[file], &[n])));
    let size = |cids: &[Cid]| cids.iter().map(|cid| blocks.size(cid).unwrap()).sum::<u64>();
    let inner_bytes = size(&roots) + size(&[file]);
    // So that the first collection moves every block.
    put(&blocks, Codec::Raw, &vec![0; 100_000]);
    assert_eq!(collect(&blocks, &roots).1, inner_bytes + size(&leaves));
    assert_eq!(collect(&blocks, &roots), (vec![Below::Whole; 10], inner_bytes));
    assert_eq!(blocks.stat().unwrap().blocks, 33);
}

#[test]
fn every_root_above_a_gap_is_found() {
    let blocks = store();
    let absent = sha2_256_cid(Version::V1, Codec::Raw, b"absent");
    let intact = node(&blocks, &[put(&blocks, Codec::Raw, b"leaf")], b"");
    let shared = node(&blocks, &[intact, absent], b"");
    let roots = [node(&blocks, &[shared], b"a"), node(&blocks, &[shared], b"b"), intact];
    assert_eq!(sweep(&blocks, &roots), [Below::Gaps, Below::Gaps, Below::Whole]);
}

#[test]
fn a_block_keeps_its_links_although_it_has_none_under_another_codec() {
    let blocks = store();
    let leaf = put(&blocks, Codec::Raw, b"leaf");
    let parent = node(&blocks, &[leaf], b"");
    let roots = [0x55, 0x51, 0x71, 0x70].map(|codec| Cid::new_v1(codec, *parent.hash()));
    blocks.begin_gc().unwrap().note_leaf(parent, 0x71);
    sweep(&blocks, &roots);
    assert!(blocks.has(leaf));
}

#[test]
fn a_node_that_is_read_again_for_its_links_is_no_leaf() {
    let blocks = store();
    let filler = node(&blocks, &[put(&blocks, Codec::Raw, b"leaf")], b"");
    let root = (0..28).fold(filler, |below, level| {
        let mut links = vec![filler; 40_000];
        (links[0], links[39_999]) = (below, put(&blocks, Codec::Raw, &[level]));
        node(&blocks, &links, b"")
    });
    for _ in 0..2 {
        assert_eq!(sweep(&blocks, &[root]), [Below::Whole]);
        assert_eq!(blocks.stat().unwrap().blocks, 58);
    }
}

#[test]
fn what_a_dag_cbor_root_links_to_is_kept() {
    let blocks = store();
    let leaf = put(&blocks, Codec::Raw, b"leaf");
    let loose = put(&blocks, Codec::Raw, b"nobody links to it");
    let json = encode(Codec::DagJson, &Ipld::List(vec![Ipld::Link(leaf)])).unwrap();
    let json = put(&blocks, Codec::DagJson, &json);
    let value = Ipld::Map([("below".to_owned(), Ipld::Link(json))].into());
    let root = put(&blocks, Codec::DagCbor, &encode(Codec::DagCbor, &value).unwrap());
    assert_eq!(sweep(&blocks, &[root]), [Below::Whole]);
    assert_eq!([root, json, leaf, loose].map(|cid| blocks.has(cid)), [true, true, true, false]);
}

#[test]
fn a_root_whose_links_cannot_be_read_does_not_stop_a_collection() {
    let blocks = store();
    let broken = put(&blocks, Codec::DagCbor, b"\xff no cbor");
    let foreign = put(&blocks, Codec::Raw, b"a git tree, say");
    let foreign = Cid::new_v1(0x78, *foreign.hash());
    let loose = put(&blocks, Codec::Raw, b"garbage");
    assert_eq!(sweep(&blocks, &[broken, foreign]), [Below::Whole; 2]);
    assert_eq!([broken, foreign, loose].map(|cid| blocks.has(cid)), [true, true, false]);
}

/// One wrong pin must not keep everything for ever.
#[test]
fn a_root_that_nobody_can_follow_keeps_itself_and_stops_no_collection() {
    let blocks = store();
    let loose = put(&blocks, Codec::Raw, b"loose");
    let git = put(&blocks, Codec::Raw, b"a tree of Git");
    let git = Cid::new_v1(0x78, *git.hash());
    let wrap = |code, digest: &[u8]| Multihash::wrap(code, digest).unwrap();
    let md5 = Cid::new_v1(Codec::Raw.code(), wrap(0xd5, &[7; 16]));
    let no_cbor = Cid::new_v1(Codec::DagCbor.code(), wrap(0, &[0xff]));
    assert_eq!(sweep(&blocks, &[git, md5, no_cbor]), [Below::Whole; 3]);
    assert!(blocks.has(git) && !blocks.has(loose));
}
