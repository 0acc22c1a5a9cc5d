//! Missing blocks, streamed writes, attributes, errors, and what an edit reads and stores.

use super::{Fixture, KUBO, TINY, at, create};
use crate::cid::{Cid, cid_v1_raw};
use crate::dag_pb;
use crate::import::tests::MemoryStore;
use crate::limits::MAX_WRITE_GAP_BYTES;
use crate::mfs::{
    BadPath, MfsError, MfsPath, MkdirOptions, PutOptions, RemoveOptions, Replace, Tree,
    WriteOptions,
};
use crate::profile::ImportParams;
use crate::unixfs::{Attributes, Mtime};

/// Repeats `call`, and copies each block that it misses from `all` to `local`.
fn fetching<T>(
    all: &MemoryStore,
    local: &MemoryStore,
    mut call: impl FnMut() -> Result<T, MfsError>,
) -> T {
    loop {
        match call() {
            Err(MfsError::Missing { cid }) => {
                let block = all.blocks.borrow()[&cid].clone();
                assert!(local.blocks.borrow_mut().insert(cid, block).is_none());
            }
            result => return result.unwrap(),
        }
    }
}

fn children(store: &MemoryStore, cid: Cid) -> Vec<Cid> {
    let block = store.blocks.borrow()[&cid].clone();
    dag_pb::decode(&block).unwrap().links.iter().map(|link| link.cid).collect()
}

#[test]
fn paths_are_cleaned_and_checked() {
    assert_eq!(at("//a/./b/../c/").to_string(), "/a/c/");
    assert_eq!(at("/../").to_string(), "/");
    assert_eq!("".parse::<MfsPath>(), Err(BadPath::Empty));
    assert_eq!("a".parse::<MfsPath>(), Err(BadPath::Relative));
    assert_eq!("/a".repeat(129).parse::<MfsPath>(), Err(BadPath::TooDeep));
    assert_eq!(at("/a").join("b/c"), Err(BadPath::Name));
}

#[test]
fn a_streamed_write_resumes_after_missing_blocks_and_never_reads_its_own() {
    let cases = [(0, false), (37, false), (100, false), (9_000, false), (0, true), (50, true)];
    for (offset, truncate) in cases {
        let mut files = Fixture::new(TINY);
        files.write("/f", create(), &(0..100).collect::<Vec<u8>>());
        let mut tree = Tree::open(files.tree.flush(&files.store).unwrap(), TINY).unwrap();
        let options = WriteOptions { offset, truncate, ..WriteOptions::default() };
        let data: Vec<u8> = (100..250).collect();
        let (all, local) = (&files.store, &MemoryStore::default());
        let before = all.cids();
        let mut writer = fetching(all, local, || tree.begin_write(&at("/f"), options, local));
        for piece in data.chunks(13) {
            fetching(all, local, || writer.write(piece, local, all));
        }
        let written = fetching(all, local, || writer.finish(local, all));
        fetching(all, local, || tree.finish_write(&written, local));
        assert!(local.cids().iter().all(|cid| before.contains(cid)));

        files.write("/f", options, &data);
        assert_eq!(tree.root(), files.tree.root());
        let mut expected: Vec<u8> = if truncate { Vec::new() } else { (0..100).collect() };
        expected.resize(offset as usize, 0);
        expected.extend(data);
        assert_eq!(files.read("/f"), expected);
    }
}

#[test]
fn a_streamed_write_conflicts_only_with_a_change_of_its_file() {
    let mut files = Fixture::new(KUBO);
    let start = |options: WriteOptions| {
        let mut writer = files.tree.begin_write(&at("/f"), options, &files.store).unwrap();
        writer.write(b"streamed", &files.store, &files.store).unwrap();
        writer.finish(&files.store, &files.store).unwrap()
    };
    let (plain, truncating) = (start(create()), start(WriteOptions { truncate: true, ..create() }));
    files.write("/other", create(), b"other");
    files.tree.finish_write(&plain, &files.store).unwrap();
    files.write("/f", create(), b"changed since then");
    let result = files.tree.finish_write(&plain, &files.store);
    assert!(matches!(result, Err(MfsError::Conflict { .. })));
    files.tree.finish_write(&truncating, &files.store).unwrap();
    assert_eq!(files.read("/f"), b"streamed");
    assert_eq!(files.read("/other"), b"other");
}

/// With 2 links a node and 4 subtrees a layer, a subtree of depth 2 has 10 leaves.
#[test]
fn an_append_skips_a_depth_and_later_fills_the_layer_with_shallow_subtrees() {
    let mut files = Fixture::new(TINY);
    let shape = |files: &Fixture| -> Vec<usize> {
        let parts = children(&files.store, files.cid("/f"));
        parts.into_iter().map(|cid| children(&files.store, cid).len()).collect()
    };
    files.write("/f", create(), &[1; 12 * 4]);
    assert_eq!(shape(&files), [0, 0, 6]);
    files.write("/f", WriteOptions { offset: 12 * 4, ..create() }, &[2; 9 * 4]);
    assert_eq!(shape(&files), [0, 0, 6, 2, 2, 2, 3]);
}

#[test]
fn the_content_of_a_single_block_becomes_a_leaf_when_the_file_grows() {
    let mut files = Fixture::new(KUBO);
    files.add("/f", KUBO, b"first ");
    let leaf = files.cid("/f");
    files.write("/f", WriteOptions { offset: 6, ..create() }, b"second");
    assert_eq!(files.read("/f"), b"first second");
    assert_eq!(children(&files.store, files.cid("/f"))[0], leaf);
}

#[test]
fn an_inlined_file_stores_only_the_blocks_that_do_not_fit_in_a_cid() {
    let mut files = Fixture::new(KUBO);
    let inline = ImportParams { inline_limit_bytes: Some(32), ..ImportParams::default() };
    files.add("/f", inline, b"old");
    files.write("/f", create(), b"new");
    assert_eq!(files.cid("/f").hash().digest(), b"new");
    files.write("/f", create(), &[5; 300]);
    assert_eq!(files.store.cids(), [cid_v1_raw(&[5; 297])]);
    assert_eq!(files.read("/f"), [5_u8; 300]);
}

#[test]
fn attributes_survive_edits() {
    let mut files = Fixture::new(TINY);
    let time = |seconds: i64| Mtime { seconds, nanoseconds: None };
    files.add("/f", ImportParams::default(), b"raw");
    for path in ["/", "/f"] {
        files.tree.chmod(&at(path), 0o4750, &files.store).unwrap();
        let mtime = Mtime { seconds: 7, nanoseconds: Some(0) };
        files.tree.touch(&at(path), mtime, &files.store).unwrap();
    }
    for path in ["/a", "/b", "/c", "/f"] {
        files.write(path, WriteOptions { now: Some(time(9)), ..create() }, b"R");
    }
    assert_eq!(files.read("/f"), b"Raw");
    for (path, seconds) in [("/", 7), ("/f", 9)] {
        let stat = files.tree.stat(&at(path), &files.store).unwrap();
        assert_eq!(stat.attributes, Attributes { mode: Some(0o750), mtime: Some(time(seconds)) });
    }
}

#[test]
fn an_edit_of_a_hamt_reads_and_stores_only_its_path() {
    let params = ImportParams { hamt_fanout: 16, ..TINY };
    let mut files = Fixture::new(params);
    for n in 0..200 {
        files.tree.mkdir(&at(&format!("/{n}")), MkdirOptions::default(), &files.store).unwrap();
    }
    let root = files.tree.flush(&files.store).unwrap();
    let stored = files.store.cids().len();
    assert!(
        (30..100).contains(&stored),
        "superseded shards are not stored, but there are {stored}"
    );
    let (mut tree, local) = (Tree::open(root, params).unwrap(), MemoryStore::default());
    fetching(&files.store, &local, || tree.mkdir(&at("/7/new"), MkdirOptions::default(), &local));
    let read = local.cids().len();
    assert!(read <= 7, "{read} blocks were read");
    tree.flush(&files.store).unwrap();
    assert_eq!(files.store.cids().len() - stored, read);
}

#[test]
fn errors_name_the_entry_and_leave_the_tree_unchanged() {
    let mut files = Fixture::new(KUBO);
    files.write("/d/f", WriteOptions { parents: true, ..create() }, b"x");
    let Fixture { mut tree, store } = files;
    let (root, other) = (tree.root(), store.put_node(Vec::new()));
    let force = PutOptions { replace: Replace::File, ..PutOptions::default() };
    let far = WriteOptions { offset: MAX_WRITE_GAP_BYTES + 1, parents: true, ..create() };
    let results = [
        (tree.mkdir(&at("/x/y/z"), MkdirOptions::default(), &store), "/x does not exist"),
        (tree.mkdir(&at("/d/f/g"), MkdirOptions::default(), &store), "/d/f is not a directory"),
        (tree.mkdir(&at("/"), MkdirOptions::default(), &store), "/ already exists"),
        (tree.copy(&at("/d/f"), &at("/d/"), PutOptions::default(), &store), "/d/f already exists"),
        (tree.copy(&at("/d/f"), &at("/d"), force, &store), "/d is a directory"),
        (tree.rename(&at("/d"), &at("/d/e"), &store), "/d cannot be moved into itself"),
        (tree.remove(&at("/d"), RemoveOptions::default(), &store), "/d is a directory"),
        (tree.remove(&at("/"), RemoveOptions::default(), &store), "the root directory"),
        (tree.put(&at("/n"), other, force, &store), "is not a UnixFS file"),
        (tree.write(&at("/new/f"), far, b"", &store, &store), "past the end of the file"),
    ];
    for (result, expected) in results {
        let message = result.unwrap_err().to_string();
        assert!(message.contains(expected), "{message}");
    }
    tree.remove(&at("/x/y"), RemoveOptions { recursive: false, force: true }, &store).unwrap();
    assert_eq!(tree.root(), root);
}
