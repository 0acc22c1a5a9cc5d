//! Content-defined chunking. The CIDs are those of `ipfs add --chunker` in Kubo 0.40.1.

use std::io::{self, ErrorKind, Read};

use super::{Keystream, MemoryStore};
use crate::cid::Version;
use crate::import::{FileImporter, Hashing, ImportError, TreeBuilder};
use crate::profile::{ImportOverrides, ImportParams, Layout, Profile};
use crate::read;

const EMPTY: &str = "QmbFMke1KXqnYyBBWxB74N4c5SBnJMVAiMNRcGu6x1AwQH";
/// The first 100,000 random bytes under `rabin-1000`: 130 chunks.
const RABIN_1000: &str = "QmaJgBW55sCctfkSXq2zDYQeNEASkxKsrhpWdXit1Gb3Z9";

fn random(len_bytes: usize) -> Vec<u8> {
    let mut bytes = vec![0; len_bytes];
    Keystream::new("chunkers", len_bytes as u64).read_exact(&mut bytes).unwrap();
    bytes
}

fn params(chunker: &str, overrides: ImportOverrides) -> ImportParams {
    let overrides = ImportOverrides { chunker: Some(chunker.parse().unwrap()), ..overrides };
    overrides.apply(Profile::UnixfsV0_2015.params()).unwrap()
}

fn cid_with(params: ImportParams, content: impl Read) -> String {
    let importer = FileImporter::new(params, Hashing::Inline);
    importer.import(content, &MemoryStore::default()).unwrap().cid.to_string()
}

fn cid(chunker: &str, content: &[u8]) -> String {
    cid_with(params(chunker, ImportOverrides::default()), content)
}

#[test]
fn random_data_is_cut_as_by_kubo() {
    let cases = [
        // 130,917 bytes, the maximum, 144,777 and the rest.
        ("rabin", 700_000, "QmRCLvhjMqgwvKUh6YK9VVRNYh5eqRRvekN7tbkL928hm6"),
        // 196,392 bytes, 206,624 and the rest.
        ("buzhash", 700_000, "QmeLACN5XEg46YC9ic1thmfvAva5Z7iS8zPsbJKLVUCg2Y"),
        ("rabin-1000", 100_000, RABIN_1000),
        ("rabin-48", 5000, "QmZKHed2fTJj693F6NJRcdfH2wWgzD4HXa7BRUBBJjtYPS"),
        // Two levels of nodes.
        ("rabin-16-100-200", 20_000, "QmcwoJ9J9F4XPGnwoSvMZEnLgksVbxd9sSWkzChYNigF3W"),
        ("rabin-min:16-avg:100-max:200", 8000, "QmTeLiR6eNpmj6iowJX7kftFnMkgWJUJX5RrAknXsqvppb"),
    ];
    let content = random(700_000);
    for (chunker, len, expected) in cases {
        assert_eq!(cid(chunker, &content[..len]), expected, "{chunker}");
    }
}

#[test]
fn input_below_the_minimum_is_one_leaf() {
    for chunker in ["rabin", "buzhash"] {
        assert_eq!(cid(chunker, b""), EMPTY);
        assert_eq!(cid(chunker, &random(1000)), "QmNt5s28z4FVWzRghUPPYuDUmzn7zUf74Qnd4ALVy8Lkod");
    }
}

#[test]
fn constant_input_is_cut_at_the_minimum_or_the_maximum() {
    let zeros = vec![0; 300_000];
    assert_eq!(cid("rabin", &zeros), "Qmec431DcW12QNb5t7Tx12rDd8T1pZ7whv3gRtsPLcj6yC");
    assert_eq!(cid("buzhash", &zeros), "QmdDejbnEa4QVyNkn2Qr62UrQ4o8y9Kycs2oRStBKYqB1z");
    // The input ends at a boundary.
    let exact = cid("rabin-16-100-200", &zeros[..1600]);
    assert_eq!(exact, "QmbkkQjmiibrtmNKHkRAkdHPuhxBweXazNvEiKQ5wUxWjh");
    let ones = vec![1; 530_000];
    assert_eq!(cid("buzhash", &ones), "QmayPtynavmkPbU4kCZ9ALEJWp2PP6ppqQ8awHrTYQvc8x");
}

#[test]
fn the_layout_and_the_leaf_format_apply() {
    let (content, none) = (random(20_000), ImportOverrides::default());
    let cid = |overrides| cid_with(params("rabin-1000", overrides), content.as_slice());
    let trickle = ImportOverrides { layout: Some(Layout::Trickle), ..none };
    assert_eq!(cid(trickle), "QmSzQrs9yTQZE5j4Fuk2AxiU1uTxft234hgChx9HMRRVTr");
    let v1 = ImportOverrides { cid_version: Some(Version::V1), ..none };
    assert_eq!(cid(v1), "bafybeigofzk4tpbv74j2xr7ke4em444kxypm7tkb3eqmwc5fnkxdvmhfli");
}

/// Returns pieces of 1 to 96 bytes, and is interrupted in between.
struct Pieces<'a> {
    rest: &'a [u8],
    calls: usize,
}

impl Read for Pieces<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        self.calls += 1;
        match (self.calls % 97).min(out.len()) {
            0 => Err(ErrorKind::Interrupted.into()),
            len => self.rest.read(&mut out[..len]),
        }
    }
}

#[test]
fn boundaries_do_not_depend_on_how_the_input_arrives() {
    let (content, params) = (random(100_000), params("rabin-1000", ImportOverrides::default()));
    assert_eq!(cid_with(params, Pieces { rest: &content, calls: 0 }), RABIN_1000);
}

struct Broken;

impl Read for Broken {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        Err(ErrorKind::ConnectionReset.into())
    }
}

#[test]
fn a_read_error_is_not_the_end_of_the_file() {
    let params = params("rabin-1000", ImportOverrides::default());
    let reader = io::repeat(0).take(5000).chain(Broken);
    let result = FileImporter::new(params, Hashing::Inline).import(reader, &MemoryStore::default());
    assert!(matches!(result, Err(ImportError::Read { .. })), "{result:?}");
}

#[test]
fn each_file_of_a_tree_is_cut_on_its_own() {
    let (content, store) = (random(100_000), MemoryStore::default());
    let params = params("rabin-1000", ImportOverrides::default());
    let mut tree = TreeBuilder::new(params, Hashing::Inline, &store).unwrap();
    for (name, len) in [("a", 2000), ("b", 0), ("c", 100_000)] {
        tree.add_file(name.as_bytes(), &content[..len]).unwrap();
    }
    let root = tree.finish().unwrap().cid;
    let cid = |name: &str| read::resolve(&store, root, name).unwrap().cid.to_string();
    assert_eq!([cid("b"), cid("c")], [EMPTY, RABIN_1000]);
}
