//! Pins of what is here, with a collection at every point of them.

use ipfs_kit_content::ipld::{Ipld, encode};
use ipfs_kit_store::blocks::{GcSession, SweepControl, SweepProgress};

use super::*;
use crate::content::fixture::{put, store};

/// A root over a node over a leaf.
fn tree(blocks: &BlockStore) -> [Cid; 3] {
    let leaf = put(blocks, Codec::Raw, b"leaf");
    let over = |below| encode(Codec::DagCbor, &Ipld::List(vec![Ipld::Link(below)])).unwrap();
    let node = put(blocks, Codec::DagCbor, &over(leaf));
    let root = put(blocks, Codec::DagCbor, &over(node));
    [root, node, leaf]
}

fn sweep(mut session: GcSession) {
    session.sweep(&mut |_: SweepProgress| SweepControl::Continue).unwrap();
}

fn whole(look: Result<Look, LookError>) -> Whole {
    match look.unwrap() {
        Look::Whole(whole) => whole,
        Look::Absent(cid) => panic!("{cid} is not here"),
    }
}

#[test]
fn what_was_looked_at_outlives_a_collection_that_knew_nothing_of_it() {
    let blocks = store();
    let tree = tree(&blocks);
    let session = blocks.begin_gc().unwrap();
    let whole = whole(Guards::new(blocks.clone()).guard(tree[0]).look());
    sweep(session);
    assert_eq!(tree.map(|cid| blocks.has(cid)), [true; 3]);
    assert_eq!(whole.root(), &tree[0]);
}

#[test]
fn a_collection_that_begins_after_the_look_finds_the_root() {
    let blocks = store();
    let [root, ..] = tree(&blocks);
    let guards = Guards::new(blocks);
    let proof = whole(guards.guard(root).look());
    let other = proof.clone();
    assert_eq!(guards.roots(), [root]);
    drop(proof);
    assert_eq!(guards.roots(), [root]);
    drop(other);
    assert_eq!(guards.roots(), []);
}

#[test]
fn what_a_sweep_has_taken_is_seen_to_be_absent() {
    let blocks = store();
    let [root, node, leaf] = tree(&blocks);
    let session = blocks.begin_gc().unwrap();
    for cid in [root, node] {
        assert!(session.mark(cid).unwrap().is_some());
    }
    sweep(session);
    let guards = Guards::new(blocks);
    match guards.guard(root).look().unwrap() {
        Look::Absent(cid) => assert_eq!(cid, leaf),
        Look::Whole(_) => panic!("the leaf is gone"),
    }
    assert_eq!(guards.roots(), [], "a look that failed guards nothing");
}
