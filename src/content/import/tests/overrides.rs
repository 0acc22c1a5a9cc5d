//! The options of Kubo's `add`. The CIDs are those in Kubo's tests of its core API.

use super::MemoryStore;
use crate::cid::{Hash, Version, is_inlined};
use crate::import::{FileImporter, Hashing, TreeBuilder};
use crate::profile::{Chunker, ImportOverrides, ImportParams, Layout, Profile};
use crate::read;

const HELLO: &[u8] = b"hello, world!";

fn params(overrides: ImportOverrides) -> ImportParams {
    overrides.apply(Profile::UnixfsV0_2015.params()).unwrap()
}

fn cid(overrides: ImportOverrides, content: &[u8]) -> String {
    let importer = FileImporter::new(params(overrides), Hashing::Inline);
    importer.import(content, &MemoryStore::default()).unwrap().cid.to_string()
}

#[test]
fn version_1_and_other_hashes_imply_raw_leaves() {
    let v1 = ImportOverrides { cid_version: Some(Version::V1), ..ImportOverrides::default() };
    assert_eq!(cid(v1, HELLO), "bafkreidi4zlleupgp2bvrpxyja5lbvi4mym7hz5bvhyoowby2qp7g2hxfa");
    let wrapped = ImportOverrides { raw_leaves: Some(false), ..v1 };
    assert_eq!(cid(wrapped, HELLO), "bafybeibhbcn7k7o2m6xsqkrlfiokod3nxwe47viteynhruh6uqx7hvkjfu");
    let sha3 = ImportOverrides { hash: Some(Hash::Sha3_256), ..ImportOverrides::default() };
    assert_eq!(cid(sha3, HELLO), "bafkrmichjflejeh6aren53o7pig7zk3m3vxqcoc2i5dv326k3x6obh7jry");
}

#[test]
fn impossible_combinations_are_refused_by_name() {
    let none = ImportOverrides::default();
    let refused =
        |overrides: ImportOverrides| overrides.apply(ImportParams::default()).unwrap_err().name;
    let v0_sha3 =
        ImportOverrides { cid_version: Some(Version::V0), hash: Some(Hash::Sha3_256), ..none };
    assert_eq!(refused(v0_sha3), "cid_version");
    assert_eq!(
        refused(ImportOverrides { inline_limit_bytes: Some(129), ..none }),
        "inline_limit_bytes"
    );
}

#[test]
fn small_blocks_are_inlined() {
    let inline = ImportOverrides { inline_limit_bytes: Some(32), ..ImportOverrides::default() };
    assert_eq!(cid(inline, HELLO), "bafyaafikcmeaeeqnnbswy3dpfqqho33snrsccgan");
    let raw = ImportOverrides { raw_leaves: Some(true), ..inline };
    assert_eq!(cid(raw, HELLO), "bafkqadlimvwgy3zmeb3w64tmmqqq");
    let only_empty = ImportOverrides { inline_limit_bytes: Some(0), ..raw };
    assert_eq!(cid(only_empty, b""), "bafkqaaa");
    assert!(cid(only_empty, b"x").starts_with("bafkrei"));
}

#[test]
fn the_chunker_and_the_layout_apply() {
    let content = b"aoeuidhtns".repeat(200);
    let chunker = Some("size-4".parse::<Chunker>().unwrap());
    let balanced = ImportOverrides { chunker, ..ImportOverrides::default() };
    assert_eq!(cid(balanced, &content), "QmRo11d4QJrST47aaiGVJYwPhoNA4ihRpJ5WaxBWjWDwbX");
    let trickle = ImportOverrides { layout: Some(Layout::Trickle), ..balanced };
    assert_eq!(cid(trickle, &content), "QmNNhDGttafX3M1wKWixGre6PrLFGjnoPEDXjBYpTv93HP");
    assert_eq!(cid(trickle, b""), "QmbFMke1KXqnYyBBWxB74N4c5SBnJMVAiMNRcGu6x1AwQH");
}

#[test]
fn a_sharded_tree_with_long_and_inlined_cids_reads_back() {
    let overrides = ImportOverrides {
        hash: Some(Hash::Sha2_512),
        inline_limit_bytes: Some(10),
        ..ImportOverrides::default()
    };
    let params = ImportParams { directory_limit_bytes: 100, hamt_fanout: 8, ..params(overrides) };
    let store = MemoryStore::default();
    let mut tree = TreeBuilder::new(params, Hashing::Inline, &store).unwrap();
    for len in 1..20_usize {
        tree.add_file(len.to_string().as_bytes(), vec![7_u8; len].as_slice()).unwrap();
    }
    let root = tree.finish().unwrap().cid;
    for len in 1..20_usize {
        let cid = read::resolve(&store, root, &len.to_string()).unwrap().cid;
        assert_eq!(is_inlined(&cid), len <= 10);
        let pieces: Vec<_> = read::file(&store, cid, 0..u64::MAX).map(Result::unwrap).collect();
        assert_eq!(pieces.concat(), vec![7_u8; len]);
    }
    assert!(store.cids().iter().all(|cid| cid.hash().code() == Hash::Sha2_512.code()));
}
