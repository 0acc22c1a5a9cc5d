//! Paths through directories, HAMTs, dag-cbor and dag-json, block by block.

use bytes::Bytes;

use super::directories::sharded;
use super::{flaw, node};
use crate::cid::{Cid, Codec, Multihash, Version, identity_data, sha2_256_cid};
use crate::hash::IDENTITY;
use crate::import::tests::MemoryStore;
use crate::ipld::{self, Ipld};
use crate::links::links;
use crate::read::{Flaw, PathWalk, ReadError, ShardCache, Terminal};
use crate::unixfs::{Data, DataType};

pub(super) fn block(store: &MemoryStore, cid: Cid) -> Bytes {
    identity_data(&cid).unwrap_or_else(|| store.blocks.borrow()[&cid].clone())
}

pub(super) fn walk(store: &MemoryStore, root: Cid, path: &str) -> Result<Terminal, ReadError> {
    let names: Vec<Vec<u8>> = path.split_terminator('/').map(|name| name.into()).collect();
    let run = |cache| -> Result<Terminal, ReadError> {
        let mut walk = PathWalk::new(root, &names);
        loop {
            if let Some(end) = walk.visit_with(block(store, walk.needed()), cache)? {
                return Ok(end);
            }
        }
    };
    // Shared by all tests, so that it also knows shards from other paths and places.
    static CACHE: std::sync::LazyLock<ShardCache> = std::sync::LazyLock::new(ShardCache::default);
    for _ in 0..2 {
        assert_eq!(format!("{:?}", run(Some(&CACHE))), format!("{:?}", run(None)));
    }
    run(None)
}

pub(super) fn folder(store: &MemoryStore, entries: &[(&str, Cid)]) -> Cid {
    node(store, entries, &Data::new(DataType::Directory))
}

pub(super) fn map<const N: usize>(entries: [(&str, Ipld); N]) -> Ipld {
    Ipld::Map(entries.map(|(key, value)| (key.to_owned(), value)).into())
}

pub(super) fn put(store: &MemoryStore, codec: Codec, value: &Ipld) -> Cid {
    let block = ipld::encode(codec, value).unwrap();
    let cid = sha2_256_cid(Version::V1, codec, &block);
    store.blocks.borrow_mut().insert(cid, block.into());
    cid
}

pub(super) fn inline(codec: Codec, block: &[u8]) -> Cid {
    Cid::new_v1(codec.code(), Multihash::wrap(IDENTITY, block).unwrap())
}

/// The path up to the name that does not exist.
fn missing(store: &MemoryStore, root: Cid, path: &str) -> String {
    match walk(store, root, path).unwrap_err() {
        ReadError::NotFound { path } => path,
        other => panic!("{other:?}"),
    }
}

/// A root in which `a/list/1` links to a map, whose key `dir` links to a directory with `file`. From the root down.
fn linked_maps(store: &MemoryStore, codec: Codec) -> [Cid; 4] {
    let file = store.put_raw(b"content");
    let directory = folder(store, &[("file", file)]);
    let inner = put(store, codec, &map([("dir", Ipld::Link(directory)), ("n", Ipld::Integer(1))]));
    let list = Ipld::List(vec![Ipld::Null, Ipld::Link(inner)]);
    [put(store, codec, &map([("a", map([("list", list)]))])), inner, directory, file]
}

#[test]
fn an_empty_path_ends_at_the_root_without_decoding_it() {
    let store = MemoryStore::default();
    let root = store.put_node(b"not dag-pb".to_vec());
    let block = block(&store, root);
    let end = Terminal { cid: root, block, is_inside: false, roots: vec![root], passed: vec![] };
    assert_eq!(walk(&store, root, "").unwrap(), end);
    assert!(matches!(walk(&store, root, "a"), Err(ReadError::DagPb { cid, .. }) if cid == root));
}

#[test]
fn shards_are_passed_but_are_not_roots() {
    let (store, hamt) = sharded(600);
    let root = folder(&store, &[("big", hamt)]);
    let mut most_passed = 0;
    for index in (0..600).step_by(7) {
        let name = format!("name-{index:05}");
        let end = walk(&store, root, &format!("big/{name}")).unwrap();
        assert_eq!((&end.block[..], end.is_inside), (name.as_bytes(), false));
        assert_eq!(end.roots, [root, hamt, end.cid]);
        assert_eq!(end.passed[..2], [root, hamt]);
        let children = end.passed[1..].iter().chain([&end.cid]);
        for (parent, child) in end.passed.iter().zip(children) {
            assert!(links(parent, &block(&store, *parent)).unwrap().contains(child));
        }
        most_passed = most_passed.max(end.passed.len());
    }
    assert!(most_passed > 2, "no path led through a lower shard");
}

#[test]
fn a_name_that_a_hamt_lacks_is_reported_at_any_level() {
    let (store, root) = sharded(600);
    for index in 0..100 {
        assert_eq!(missing(&store, root, &format!("other-{index}/x")), format!("other-{index}"));
    }
    assert_eq!(missing(&store, root, "name-00001/x/y"), "name-00001/x");
}

#[test]
fn each_key_has_a_root_and_each_block_is_passed_once() {
    for codec in [Codec::DagCbor, Codec::DagJson] {
        let store = MemoryStore::default();
        let [root, inner, directory, file] = linked_maps(&store, codec);
        let end = walk(&store, root, "a/list/1/dir/file").unwrap();
        assert_eq!((end.cid, end.is_inside), (file, false));
        assert_eq!(end.roots, [root, root, root, inner, directory, file]);
        assert_eq!(end.passed, [root, inner, directory]);
    }
}

#[test]
fn a_link_at_the_end_of_a_path_is_followed() {
    let store = MemoryStore::default();
    let [root, inner, ..] = linked_maps(&store, Codec::DagCbor);
    let end = walk(&store, root, "a/list/1").unwrap();
    assert_eq!((end.cid, end.is_inside, end.passed), (inner, false, vec![root]));
    assert_eq!(end.roots, [root, root, root, inner]);
}

#[test]
fn a_path_may_end_inside_a_block() {
    let store = MemoryStore::default();
    let [root, inner, ..] = linked_maps(&store, Codec::DagCbor);
    let end = walk(&store, root, "a/list").unwrap();
    assert_eq!((end.cid, end.is_inside, end.passed.len()), (root, true, 0));
    assert_eq!(end.roots, [root; 3]);
    let end = walk(&store, root, "a/list/1/n").unwrap();
    assert_eq!((end.cid, end.is_inside, end.passed), (inner, true, vec![root]));
    assert_eq!(end.roots, [root, root, root, inner, inner]);
    assert_eq!(end.block, block(&store, inner));
}

#[test]
fn a_dead_end_is_reported_up_to_the_missing_name() {
    let store = MemoryStore::default();
    let [root, ..] = linked_maps(&store, Codec::DagCbor);
    let in_maps = ["x", "a/x", "a/list/2", "a/list/x", "a/list/0/x", "a/list/1/n/x"];
    for path in in_maps.into_iter().chain(["a/list/1/dir/x", "a/list/1/dir/file/x"]) {
        assert_eq!(missing(&store, root, &format!("{path}/more")), path);
    }
}

#[test]
fn files_and_blocks_that_are_only_a_link_have_no_names() {
    let store = MemoryStore::default();
    let [root, .., leaf] = linked_maps(&store, Codec::DagCbor);
    let link = put(&store, Codec::DagCbor, &Ipld::Link(root));
    let file = node(&store, &[("a", leaf)], &Data::new(DataType::File));
    assert_eq!([missing(&store, link, "a"), missing(&store, file, "a")], ["a", "a"]);
    let reserved = node(&store, &[("a", leaf)], &Data::new(DataType::Metadata));
    assert_eq!(flaw(walk(&store, reserved, "a")), Flaw::WrongType);
}

#[test]
fn a_path_leads_through_an_inline_block() {
    let store = MemoryStore::default();
    let leaf = store.put_raw(b"leaf");
    let encoded = ipld::encode(Codec::DagCbor, &map([("b", Ipld::Link(leaf))])).unwrap();
    let middle = inline(Codec::DagCbor, &encoded);
    let root = folder(&store, &[("a", middle)]);
    let end = walk(&store, root, "a/b").unwrap();
    assert_eq!((end.roots, end.passed), (vec![root, middle, leaf], vec![root, middle]));
}
