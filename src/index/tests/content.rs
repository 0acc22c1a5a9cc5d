//! What is found in content, well-meant or not.

use std::collections::BTreeMap;

use bytes::Bytes;
use ipfs_kit_content::cid::{Cid, Codec, Hash, hashed_cid};
use ipfs_kit_core::index::facts::{Description, Question, TextTable};
use ipfs_kit_core::limits;

use super::world::World;
use crate::describe::{self, Blocks};

#[derive(Default)]
struct Store(BTreeMap<Cid, Bytes>);

impl Blocks for Store {
    fn get(&self, cid: &Cid) -> Option<Bytes> {
        self.0.get(cid).cloned()
    }

    fn size(&self, cid: &Cid) -> Option<u64> {
        self.0.get(cid).map(|block| block.len() as u64)
    }
}

impl Store {
    fn put(&mut self, codec: Codec, bytes: &[u8]) -> Cid {
        let cid = hashed_cid(codec, Hash::from_name("sha2-256").unwrap(), bytes);
        self.0.insert(cid, Bytes::copy_from_slice(bytes));
        cid
    }

    /// A folder that has the same thing under each name.
    fn folder(&mut self, names: &[&str], entry: Cid) -> Cid {
        let field = |tag: u8, bytes: &[u8]| [&[tag, bytes.len() as u8], bytes].concat();
        let link = |name: &&str| {
            field(0x12, &[field(0x0a, &entry.to_bytes()), field(0x12, name.as_bytes())].concat())
        };
        let block: Vec<u8> = names.iter().flat_map(link).chain(field(0x0a, &[8, 1])).collect();
        self.put(Codec::DagPb, &block)
    }

    fn describe(&self, root: Cid, depth: u8, name: &str) -> Option<Description> {
        describe::answer(self, &[Question { root: root.into(), depth, table: TextTable::of(name) }])
            .remove(0)
    }
}

#[test]
fn files_have_types_and_tables_have_rows() {
    let mut world = World::new();
    ["a", "b", "c", "d"].iter().for_each(|name| _ = world.claim(0, name, &[]));
    world.flush();
    let parquet = world.shards()[0].segments().next().unwrap().bytes.clone();
    let files: [(&str, &[u8], &str, Option<u64>); 10] = [
        ("semicolons.csv", b"a;b\n1,5;2\n;\n", "text/plain", Some(1)),
        ("titled.csv", b"Staff,\nname,age\nAnn,31\n", "text/plain", None),
        ("unclosed.csv", b"a,b\n1,\"x\n2,y\n", "text/plain", None),
        ("merged.jsonl", b"{}{}\n", "text/plain", None),
        ("a.csv", b"BMI,note\n1,\"two\nlines\"\n2,x\n", "text/plain", Some(2)),
        ("ragged.csv", b"a,b\n1\n", "text/plain", None),
        ("a.jsonl", b"{}\n\n{}\n{}", "text/plain", Some(3)),
        ("a.txt", b"\x89PNG\r\n\x1a\n\0", "image/png", None),
        ("table", &parquet, "application/vnd.apache.parquet", Some(4)),
        (
            "lying",
            b"PAR1\x29\xfc\xff\xff\xff\x7f\x06\0\0\0PAR1",
            "application/vnd.apache.parquet",
            None,
        ),
    ];
    for (name, bytes, mime, rows) in files {
        let mut store = Store::default();
        let cid = store.put(Codec::Raw, bytes);
        let facts = store.describe(cid, 0, name).unwrap().facts;
        assert_eq!((facts.sniffed_type.as_deref(), facts.rows), (Some(mime), rows), "{name}");
    }
}

#[test]
fn a_folder_is_listed_as_deep_as_asked_and_not_at_all_where_a_block_is_missing() {
    let mut store = Store::default();
    let file = store.put(Codec::Raw, b"x");
    let inner = store.folder(&["f"], file);
    let root = store.folder(&["a", "b"], inner);
    for (depth, expected) in [(0, ""), (1, "a b"), (9, "a a/f b b/f")] {
        let Description { facts, entries, is_truncated } = store.describe(root, depth, "").unwrap();
        assert_eq!(entries.into_iter().map(|it| it.path).collect::<Vec<_>>().join(" "), expected);
        assert_eq!((facts.blocks, facts.links, is_truncated), (Some(3), Some(2), false));
    }
    store.0.remove(&file);
    assert_eq!(store.describe(root, 1, ""), None);
}

#[test]
fn a_few_blocks_with_countless_paths_are_cut_off_and_say_so() {
    let mut store = Store::default();
    let file = store.put(Codec::Raw, b"x");
    let root = (0..60).fold(file, |below, _| store.folder(&["a", "b"], below));
    let description = store.describe(root, u8::MAX, "").unwrap();
    assert!(description.is_truncated && description.is_valid());
    assert_eq!(description.entries.len(), limits::INDEX_ENTRIES_MAX);
}
