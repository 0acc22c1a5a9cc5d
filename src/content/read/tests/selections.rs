//! The blocks of partial CARs: scopes, byte spans, duplicates and inline blocks.

use std::cell::RefCell;

use std::collections::BTreeSet;

use proptest::prelude::*;

use super::directories::{shard, sharded};
use super::files::{counted, file_node, import, tiny};
use super::flaw;
use super::walks::{block, folder, inline, map, put, walk};
use crate::cid::{Cid, Codec};
use crate::import::tests::MemoryStore;
use crate::ipld::{self, Ipld};
use crate::profile::{Layout, LeafFormat};
use crate::read::{ByteSpan, Flaw, ReadError, Scope, Selection, Terminal, file};
use crate::walk::Visited;

const ENTITY: Scope = Scope::Entity(ByteSpan::WHOLE);

fn span(from: i64, to: i64) -> Scope {
    Scope::Entity(ByteSpan { from, to })
}

fn select(
    store: &MemoryStore,
    end: &Terminal,
    scope: Scope,
    has_duplicates: bool,
) -> Result<Vec<Cid>, ReadError> {
    let (mut selection, mut selected) = (
        Selection::new(end, scope, has_duplicates, Visited::new(RefCell::new(Vec::new()))),
        Vec::new(),
    );
    loop {
        let Some(cid) = selection.needed() else { return Ok(selected) };
        if selection.visit(&block(store, cid))? {
            selected.push(cid);
        }
    }
}

/// The selection without duplicates.
fn distinct(store: &MemoryStore, root: Cid, path: &str, scope: Scope) -> Vec<Cid> {
    select(store, &walk(store, root, path).unwrap(), scope, false).unwrap()
}

/// The selection with duplicates.
fn repeated(store: &MemoryStore, root: Cid, path: &str, scope: Scope) -> Vec<Cid> {
    select(store, &walk(store, root, path).unwrap(), scope, true).unwrap()
}

fn first_occurrences(mut cids: Vec<Cid>) -> Vec<Cid> {
    let mut seen = BTreeSet::new();
    cids.retain(|cid| seen.insert(*cid));
    cids
}

fn leaves(store: &MemoryStore) -> [Cid; 3] {
    [b"aaaa", b"bbbb", b"cccc"].map(|content| store.put_raw(content))
}

#[test]
fn each_scope_selects_the_path_and_then_its_own_blocks() {
    let store = MemoryStore::default();
    let [a, b, c] = leaves(&store);
    let file = file_node(&store, &[a, b], &[4, 4], 8);
    let directory = folder(&store, &[("file", file), ("last", c)]);
    let root = folder(&store, &[("dir", directory), ("other", store.put_raw(b"other"))]);
    assert_eq!(distinct(&store, root, "dir", Scope::Block), [root, directory]);
    assert_eq!(distinct(&store, root, "dir", ENTITY), [root, directory]);
    assert_eq!(distinct(&store, root, "dir", Scope::All), [root, directory, file, a, b, c]);
    assert_eq!(distinct(&store, root, "dir/file", Scope::Block), [root, directory, file]);
    for scope in [ENTITY, Scope::All] {
        assert_eq!(distinct(&store, root, "dir/file", scope), [root, directory, file, a, b]);
        assert_eq!(distinct(&store, root, "dir/last", scope), [root, directory, c]);
    }
}

#[test]
fn the_entity_of_a_hamt_is_its_shards_without_its_entries() {
    let (store, root) = sharded(600);
    let sorted = |scope| {
        let mut cids = repeated(&store, root, "", scope);
        assert_eq!(cids[0], root);
        cids.sort();
        cids
    };
    let mut shards = store.cids();
    shards.retain(|cid| Codec::of(cid) == Some(Codec::DagPb));
    assert!(shards.len() > 1);
    assert_eq!(sorted(ENTITY), shards);
    assert_eq!(sorted(Scope::All), store.cids());
    assert_eq!(sorted(Scope::Block), [root]);
}

#[test]
fn a_path_through_a_hamt_selects_only_the_shards_on_the_way() {
    let (store, root) = sharded(600);
    let end = walk(&store, root, "name-00123").unwrap();
    let path = [end.passed.clone(), vec![end.cid]].concat();
    assert_eq!(select(&store, &end, Scope::All, false).unwrap(), path);
}

#[test]
fn the_entity_of_dag_cbor_is_its_block() {
    let store = MemoryStore::default();
    let [a, b, _] = leaves(&store);
    let inner = put(&store, Codec::DagCbor, &map([("a", Ipld::Link(a)), ("n", Ipld::Null)]));
    let root = put(&store, Codec::DagCbor, &map([("x", Ipld::Link(inner)), ("y", Ipld::Link(b))]));
    assert_eq!(distinct(&store, root, "x", ENTITY), [root, inner]);
    assert_eq!(distinct(&store, root, "x/n", ENTITY), [root, inner]);
    assert_eq!(distinct(&store, root, "x", Scope::All), [root, inner, a]);
    assert_eq!(distinct(&store, root, "", Scope::All), [root, inner, a, b]);
}

#[test]
fn spans_include_both_ends_and_count_back_from_the_end() {
    let store = MemoryStore::default();
    let [a, b, c] = leaves(&store);
    let root = file_node(&store, &[a, b, c], &[4, 4, 4], 12);
    for (from, to, parts) in [
        (0, 3, vec![a]),
        (3, 4, vec![a, b]),
        (4, -5, vec![b]),
        (-4, -1, vec![c]),
        (-5, 100, vec![b, c]),
        (i64::MIN, i64::MAX, vec![a, b, c]),
        (12, -1, vec![]),
        (0, -13, vec![]),
        (6, -7, vec![]),
    ] {
        let expected = [vec![root], parts].concat();
        assert_eq!(distinct(&store, root, "", span(from, to)), expected, "{from}:{to}");
    }
}

#[test]
fn duplicates_are_selected_only_on_request() {
    let store = MemoryStore::default();
    let [a, b, _] = leaves(&store);
    let part = file_node(&store, &[a, b, a], &[4, 4, 4], 12);
    let root = file_node(&store, &[part, part], &[12, 12], 24);
    for scope in [ENTITY, Scope::All] {
        assert_eq!(repeated(&store, root, "", scope), [root, part, a, b, a, part, a, b, a]);
        assert_eq!(distinct(&store, root, "", scope), [root, part, a, b]);
    }
}

#[test]
fn a_node_that_was_selected_in_part_is_completed_when_it_recurs() {
    let store = MemoryStore::default();
    let [a, b, _] = leaves(&store);
    let part = file_node(&store, &[a, b], &[4, 4], 8);
    let root = file_node(&store, &[part, part], &[8, 8], 16);
    assert_eq!(distinct(&store, root, "", span(4, -1)), [root, part, b, a]);
    assert_eq!(distinct(&store, root, "", span(4, 11)), [root, part, b, a]);
}

#[test]
fn without_duplicates_a_shared_subtree_is_visited_once() {
    let store = MemoryStore::default();
    let mut root = store.put_raw(b"leaf");
    for _ in 0..40 {
        root = folder(&store, &[("a", root), ("b", root)]);
    }
    let mut selection = Selection::new(
        &walk(&store, root, "").unwrap(),
        Scope::All,
        false,
        Visited::new(RefCell::new(Vec::new())),
    );
    for _ in 0..=40 {
        let cid = selection.needed().unwrap();
        assert!(selection.visit(&block(&store, cid)).unwrap());
    }
    assert_eq!(selection.needed(), None);
    assert!(!selection.visit(b"").unwrap());
}

#[test]
fn inline_blocks_are_followed_but_not_selected() {
    let store = MemoryStore::default();
    let [a, ..] = leaves(&store);
    let encoded = ipld::encode(Codec::DagCbor, &map([("a", Ipld::Link(a))])).unwrap();
    let (middle, small) = (inline(Codec::DagCbor, &encoded), inline(Codec::Raw, b"tiny"));
    let root = folder(&store, &[("middle", middle), ("small", small)]);
    for selected in [distinct, repeated] {
        assert_eq!(selected(&store, root, "", Scope::All), [root, a]);
        assert_eq!(selected(&store, root, "middle/a", Scope::Block), [root, a]);
        assert_eq!(selected(&store, root, "small", ENTITY), [root]);
        assert!(selected(&store, small, "", Scope::All).is_empty());
    }
}

#[test]
fn a_file_whose_sizes_disagree_has_no_entity() {
    let store = MemoryStore::default();
    let [a, b, _] = leaves(&store);
    let entity = |root| select(&store, &walk(&store, root, "").unwrap(), ENTITY, false);
    assert_eq!(flaw(entity(file_node(&store, &[a, b], &[8], 8))), Flaw::BlockSizes);
    let error = entity(file_node(&store, &[a, b], &[4, 4], 9)).unwrap_err();
    assert!(matches!(error, ReadError::SizeMismatch { declared_bytes: 9, actual_bytes: 8, .. }));
}

/// A cursor skips it, but other readers of the CAR follow every link.
#[test]
fn the_empty_leaf_of_an_empty_file_is_selected() {
    let store = MemoryStore::default();
    let root = file_node(&store, &[store.put_raw(b"")], &[0], 0);
    assert_eq!(distinct(&store, root, "", ENTITY), [root, store.put_raw(b"")]);
}

proptest! {
    #[test]
    fn a_span_selects_the_blocks_that_a_cursor_reads(
        len in 1_usize..400,
        period in prop::sample::select(vec![1_usize, 20, 30, 251]),
        layout in prop::sample::select(vec![Layout::Balanced, Layout::Trickle]),
        format in prop::sample::select(vec![LeafFormat::Raw, LeafFormat::DagPb]),
        ends in prop::collection::vec((-420_i64..420, -420_i64..420), 8),
    ) {
        // A short period repeats leaves and whole subtrees.
        let content: Vec<u8> = counted(period).into_iter().cycle().take(len).collect();
        let (store, root) = import(tiny(layout, format), &content);
        let size = len as i64;
        let position = |offset: i64| if offset < 0 { size + offset } else { offset };
        for (from, to) in ends {
            let (start, end) = (position(from).max(0), (position(to) + 1).min(size));
            let range = if start < end { start as u64..end as u64 } else { 0..0 };
            store.reads.borrow_mut().clear();
            for piece in file(&store, root, range) {
                piece.unwrap();
            }
            let read = first_occurrences(store.reads.take());
            let (once, all) =
                (distinct(&store, root, "", span(from, to)), repeated(&store, root, "", span(from, to)));
            prop_assert_eq!(&once, &read, "{}:{}", from, to);
            prop_assert_eq!(&first_occurrences(all), &read, "{}:{}", from, to);
        }
    }
}

#[test]
fn a_hamt_that_repeats_a_shard_or_has_another_codec_for_one_is_refused() {
    let store = MemoryStore::default();
    let below = shard(&store, &[("00a", store.put_raw(b"a"))], &[0]);
    let root = shard(&store, &[("00", below), ("01", below)], &[0, 1]);
    let selected = select(&store, &walk(&store, root, "").unwrap(), ENTITY, false);
    assert!(matches!(selected, Err(ReadError::Malformed { flaw: Flaw::ShardPlace, .. })));

    let (names, buckets): (Vec<String>, Vec<usize>) =
        (0..256).map(|it| (format!("{it:02X}"), it)).unzip();
    let raw = store.put_raw(b"no shard");
    let links: Vec<(&str, Cid)> = names.iter().map(|name| (name.as_str(), raw)).collect();
    let walked = walk(&store, shard(&store, &links, &buckets), "a");
    assert!(matches!(walked, Err(ReadError::Malformed { flaw: Flaw::WrongType, .. })));
}

#[test]
fn a_deep_and_wide_tree_is_selected_in_order() {
    let store = MemoryStore::default();
    let shared = Vec::from_iter((0..3000_u32).map(|n| store.put_raw(&n.to_le_bytes())));
    let mut expected = vec![shared[0]];
    for level in 0..100 {
        let links = [&[expected[0]], &shared[..], &[store.put_raw(&[level])]].concat();
        expected.insert(0, folder(&store, &Vec::from_iter(links.iter().map(|cid| ("", *cid)))));
        expected.extend(&links[1..]);
    }
    assert!(repeated(&store, expected[0], "", Scope::All) == expected);
    let mut seen = std::collections::BTreeSet::new();
    expected.retain(|cid| seen.insert(*cid));
    assert!(distinct(&store, expected[0], "", Scope::All) == expected);
}
