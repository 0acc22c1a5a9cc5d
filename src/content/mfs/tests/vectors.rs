//! The CIDs that Kubo's `t0250-files-api.sh` expects.

use super::{Fixture, KUBO, at, create};
use crate::cid::{CidFormat, Hash, Version};
use crate::import::{Hashing, TreeBuilder};
use crate::mfs::{MkdirOptions, PutOptions, RemoveOptions, WriteOptions};
use crate::profile::{ImportParams, LeafFormat};

const RAW: ImportParams = ImportParams { leaves: LeafFormat::Raw, ..KUBO };
const V1: Option<CidFormat> = Some(CidFormat { version: Version::V1, hash: Hash::Sha2_256 });
const V1_FILE: &str = "bafybeibkrazpbejqh3qun7xfnsl7yofl74o4jwhxebpmtrcpavebokuqtm";
const V1_TRUNCATED: &str = "bafybeigwhb3q36yrm37jv5fo2ap6r6eyohckqrxmlejrenex4xlnuxiy3e";

/// The CIDs of the root, an overwritten file and a truncated file.
fn session(root: ImportParams, added: ImportParams, options: WriteOptions) -> [String; 3] {
    let mut files = Fixture::new(root);
    let mkdir = MkdirOptions { parents: true, format: options.format };
    files.tree.mkdir(&at("/cats/this/is/a"), mkdir, &files.store).unwrap();
    files.add("/cats/file1", added, b"foo\n");
    files.write("/cats/ipfs", options, b"ipfs rocks\n");
    files.write("/cats/ipfs", WriteOptions { offset: 5, ..options }, b"is super cool\n");
    files.write("/cats/walrus", options, b"testing\n");
    let (root, file) = (files.cid("/"), files.cid("/cats/ipfs"));
    files.write("/fish", options, b"some content\n");
    files.write("/fish", WriteOptions { truncate: true, ..options }, b"fish\n");
    assert_eq!(files.read("/cats/ipfs"), b"ipfs is super cool\n");
    assert_eq!(files.read("/fish"), b"fish\n");
    [root, file, files.cid("/fish")].map(|cid| cid.to_string())
}

#[test]
fn default_options() {
    let expected = [
        "QmcwKfTMCT7AaeiD92hWjnZn9b6eh9NxnhfSzN5x2vnDpt",
        "QmQdQt9qooenjeaNhiKHF3hBvmNteB4MQBtgu3jxgf9c7i",
        "QmPVnT9gocPbqzN4G6SMp8vAPyzcjDbUJrNdKgzQquuDg4",
    ];
    assert_eq!(session(KUBO, KUBO, create()), expected);
}

#[test]
fn raw_leaves() {
    let cids = session(KUBO, RAW, WriteOptions { raw_leaves: Some(true), ..create() });
    assert_eq!(cids, ["QmTHzLiSouBHVTssS8xRzmfWGAvTGhPEjtPdB6pWMQdxJX", V1_FILE, V1_TRUNCATED]);
}

#[test]
fn version_1_below_a_version_0_root() {
    let cids = session(KUBO, RAW, WriteOptions { format: V1, ..create() });
    assert_eq!(cids, ["QmTLdTaZNj8Mvq1cgYup59ZFJFv1KxptouFSZUZKeq7X3z", V1_FILE, V1_TRUNCATED]);
}

#[test]
fn the_format_of_the_root_is_inherited() {
    let root = ImportParams { cid_version: Version::V1, hash: Hash::Blake2b(32), ..KUBO };
    let expected = [
        "bafykbzaceaebvwrjdw5rfhqqh5miaq3g42yybnrw3kxxxx43ggyttm6xn2zek",
        "bafykbzaceca45w2i3o3q3ctqsezdv5koakz7sxsw37ygqjg4w54m2bshzevxy",
        "bafykbzaceadeu7onzmlq7v33ytjpmo37rsqk2q6mzeqf5at55j32zxbcdbwig",
    ];
    assert_eq!(session(root, RAW, create()), expected);
}

#[test]
fn a_hamt_of_100_written_files() {
    let mut files = Fixture::new(ImportParams { directory_limit_bytes: 1, ..KUBO });
    for n in (1..=100).rev() {
        files.write(&format!("/file{n}"), create(), format!("{n}\n").as_bytes());
    }
    assert_eq!(files.cid("/").to_string(), "QmPkwLJTYZRGPJ8Lazr9qPdrLmswPtUjaDbEpmR9jEh1se");
}

#[test]
fn a_large_directory_changes_its_format_in_both_directions() {
    const SHARDED: &str = "QmWfjnRWRvdvYezQWnfbvrvY7JjrpevsE9cato1x76UqGr";
    let mut files = Fixture::new(KUBO);
    let mut import = TreeBuilder::new(KUBO, Hashing::Inline, &files.store).unwrap();
    for n in 1..=5960 {
        import.add_file(format!("file{n:06}").as_bytes(), format!("{n}\n").as_bytes()).unwrap();
    }
    let imported = import.finish().unwrap().cid;
    assert_eq!(imported.to_string(), SHARDED);
    files.tree.put(&at("/big"), imported, PutOptions::default(), &files.store).unwrap();
    for n in 1..=5 {
        let path = at(&format!("/big/file{n:06}"));
        files.tree.remove(&path, RemoveOptions::default(), &files.store).unwrap();
    }
    assert_eq!(files.cid("/big").to_string(), "QmbVxi5zDdzytrjdufUejM92JsWj8wGVmukk6tiPce3p1m");
    for n in 1..=5 {
        files.add(&format!("/big/file{n:06}"), KUBO, format!("{n}\n").as_bytes());
    }
    assert_eq!(files.cid("/big"), imported);
}
