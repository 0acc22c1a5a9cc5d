//! Round trips, requested blocks and memory of reads that look ahead.

use std::collections::BTreeSet;

use bytes::Bytes;
use proptest::prelude::*;

use super::files::{counted, import};
use super::walks::{block, folder, put};
use crate::cid::{Cid, Codec};
use crate::import::tests::MemoryStore;
use crate::ipld::Ipld;
use crate::profile::ImportParams;
use crate::read::{Cursor, Extent, FileCursor, Lookahead, Step};
use crate::walk::{DagWalk, LeafMemory};

const WINDOW_BYTES: u64 = 1 << 20;

struct Read<'a> {
    store: &'a MemoryStore,
    ahead: Lookahead,
    requested: BTreeSet<Cid>,
    round_trips: usize,
    /// How many blocks the response has in each round trip, in turn.
    answers: Vec<usize>,
}

impl<'a> Read<'a> {
    fn new(store: &'a MemoryStore, root: Cid, extent: Extent, answers: Vec<usize>) -> Self {
        Self {
            store,
            ahead: Lookahead::new(root, extent),
            requested: BTreeSet::new(),
            round_trips: 0,
            answers,
        }
    }

    fn block(&mut self, cid: Cid) -> Bytes {
        loop {
            if let Some(bytes) = self.ahead.take(cid) {
                assert_eq!(bytes, block(self.store, cid));
                return bytes;
            }
            let cids = self.ahead.requests(WINDOW_BYTES, WINDOW_BYTES, 1).concat();
            assert_eq!(cids.first(), Some(&cid));
            assert!(self.ahead.held_bytes() <= 2 * WINDOW_BYTES);
            let found = cids.iter().take(self.answers[self.round_trips % self.answers.len()]);
            self.ahead.answered(&cids, found.map(|it| (*it, block(self.store, *it))).collect());
            self.requested.extend(cids);
            self.round_trips += 1;
        }
    }

    fn all(&mut self, root: Cid) -> Vec<Cid> {
        let (mut walk, mut all) = (DagWalk::new([root], LeafMemory::All).unwrap(), Vec::new());
        while let Some(cid) = walk.next(1).pop() {
            walk.visited(&cid, Some(&self.block(cid))).unwrap();
            all.push(cid);
        }
        all
    }
}

fn tree(store: &MemoryStore, depth: u32, name: &str) -> Cid {
    match depth {
        0 => put(store, Codec::Raw, &Ipld::Bytes(name.into())),
        _ => folder(
            store,
            &["a", "b", "c"].map(|it| (it, tree(store, depth - 1, &format!("{name}{it}")))),
        ),
    }
}

#[test]
fn a_tree_takes_one_round_trip_for_each_level() {
    let store = MemoryStore::default();
    let root = tree(&store, 4, "");
    let mut read = Read::new(&store, root, Extent::ALL, vec![usize::MAX]);
    assert_eq!((read.all(root).len(), read.round_trips, read.ahead.held_bytes()), (121, 5, 0));
}

#[test]
fn links_that_understate_sizes_do_not_pile_up_blocks() {
    let store = MemoryStore::default();
    let large = |n: u8| put(&store, Codec::Raw, &Ipld::Bytes(vec![n; 200_000]));
    let root = (1..50).fold(large(0), |below, n| folder(&store, &[("a", below), ("b", large(n))]));
    assert_eq!(Read::new(&store, root, Extent::ALL, vec![usize::MAX]).all(root).len(), 99);
}

#[test]
fn a_repeated_tree_is_not_requested_for_a_reader_that_skips_it() {
    let store = MemoryStore::default();
    let (large, last) = (tree(&store, 6, ""), tree(&store, 0, "last"));
    let root = folder(&store, &[("a", large), ("b", large), ("c", last)]);
    let mut read = Read::new(&store, root, Extent::ALL, vec![usize::MAX]);
    read.ahead = read.ahead.distinct(true);
    read.block(root);
    read.all(large);
    assert!(
        read.ahead.requests(WINDOW_BYTES, WINDOW_BYTES, 1).is_empty()
            && read.ahead.held_bytes() == 4
    );
}

#[test]
fn the_reader_does_not_wait_behind_a_block_that_it_has_skipped() {
    let store = MemoryStore::default();
    let root = tree(&store, 1, "");
    let mut read = Read::new(&store, root, Extent::ALL, vec![usize::MAX]);
    read.block(root);
    let unanswered = read.ahead.requests(WINDOW_BYTES, WINDOW_BYTES, 1).concat();
    assert_eq!(read.block(unanswered[1]), "b");
}

proptest! {
    #[test]
    fn a_range_requests_only_its_blocks(start in 0..3_000_u64, len in 0..3_000_u64) {
        let (store, root) = import(ImportParams { chunk_len_bytes: 2, ..ImportParams::default() }, &counted(3_000));
        let mut read = Read::new(&store, root, Extent::bytes(&(start..start + len)), vec![usize::MAX]);
        let (mut cursor, mut needed) = (FileCursor::with_look_ahead(root, start..start + len, 1), BTreeSet::new());
        loop {
            match cursor.step().unwrap() {
                Step::Need(cids) => {
                    needed.insert(cids[0]);
                    cursor.provide(cids[0], read.block(cids[0])).unwrap();
                }
                Step::Data(_) => {}
                Step::Done => break,
            }
        }
        prop_assert!(read.requested == needed && read.round_trips <= 10, "{}", read.round_trips);
    }

    #[test]
    fn any_order_is_served_despite_failed_and_partial_responses(
        order in prop::collection::vec(0..40_usize, 0..60),
        answers in prop::collection::vec(0..5_usize, 0..6),
    ) {
        let store = MemoryStore::default();
        let root = folder(&store, &["a", "b"].map(|it| (it, tree(&store, 3, ""))));
        let new = || Read::new(&store, root, Extent::ALL, [&answers[..], &[1]].concat());
        let (all, mut read) = (new().all(root), new());
        order.into_iter().for_each(|at| drop(read.block(all[at])));
    }
}
