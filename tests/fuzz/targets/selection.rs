//! Following paths and selecting blocks in a DAG of arbitrary blocks, which may have cycles.

use std::cell::RefCell;
use std::collections::BTreeSet;

use bytes::Bytes;
use ipfs_kit_content::cid::{Cid, Codec, Multihash, identity_data};
use ipfs_kit_content::dag_pb::{self, PbLink};
use ipfs_kit_content::hash::{IDENTITY, SHA2_256};
use ipfs_kit_content::ipld::{self, Ipld};
use ipfs_kit_content::read::{ByteSpan, PathWalk, Scope, Selection, Terminal};
use ipfs_kit_content::unixfs::{Data, DataType};
use ipfs_kit_content::walk::Visited;

/// Separates the parts of an input: the request, the path, and each block.
const SEPARATOR: u8 = 0xfe;
/// A selection in a cycle has no end.
const VISITS_MAX: usize = 64;
/// A HAMT has at most one level for each bit of the hash.
const SHARDS_PER_NAME_MAX: usize = 64;

struct Input<'a> {
    root: Cid,
    span: ByteSpan,
    names: Vec<Vec<u8>>,
    blocks: Vec<&'a [u8]>,
}

/// The CID of the block with this position in the input.
fn cid_of(codec: Codec, position: u8) -> Cid {
    let hash = Multihash::wrap(SHA2_256, &[position; 32]).expect("32 bytes fit");
    Cid::new_v1(codec.code(), hash)
}

impl<'a> Input<'a> {
    /// The request is the root's codec and the two ends of a span, a byte each.
    fn parse(bytes: &'a [u8]) -> Option<Self> {
        let mut parts = bytes.split(|byte| *byte == SEPARATOR);
        let [codec, from, to] = *parts.next()?.first_chunk::<3>()?;
        let offset = |byte: u8| match byte.cast_signed() {
            i8::MIN => i64::MIN,
            i8::MAX => i64::MAX,
            small => i64::from(small),
        };
        let names = parts.next()?.split(|byte| *byte == b'/').filter(|name| !name.is_empty());
        Some(Self {
            root: cid_of(Codec::ALL[usize::from(codec) % Codec::ALL.len()], 0),
            span: ByteSpan { from: offset(from), to: offset(to) },
            names: names.take(16).map(<[u8]>::to_vec).collect(),
            blocks: parts.collect(),
        })
    }

    /// The first byte of a digest is the block's position; other blocks are empty.
    fn block(&self, cid: &Cid) -> Bytes {
        let position = cid.hash().digest().first().map_or(0, |byte| usize::from(*byte));
        let block = self.blocks.get(position).copied().unwrap_or_default();
        identity_data(cid).unwrap_or_else(|| Bytes::copy_from_slice(block))
    }

    fn walk(&self) -> Option<Terminal> {
        let (mut walk, mut read) = (PathWalk::new(self.root, &self.names), Vec::new());
        loop {
            let cid = walk.needed();
            if let Some(end) = walk.visit(self.block(&cid)).ok()? {
                assert_eq!((end.cid, &end.passed), (cid, &read));
                return Some(end);
            }
            read.push(cid);
            assert!(read.len() <= self.names.len() * SHARDS_PER_NAME_MAX, "the walk has no end");
        }
    }

    /// The selected blocks; `None` if the selection failed or was cut short.
    fn select(&self, end: &Terminal, scope: Scope, has_duplicates: bool) -> Option<Vec<Cid>> {
        let (mut selection, mut selected) = (
            Selection::new(end, scope, has_duplicates, Visited::new(RefCell::new(Vec::new()))),
            Vec::new(),
        );
        for _ in 0..VISITS_MAX {
            let Some(cid) = selection.needed() else { return Some(selected) };
            if selection.visit(&self.block(&cid)).ok()? {
                assert_ne!(cid.hash().code(), IDENTITY, "an inline block was selected");
                assert!(has_duplicates || !selected.contains(&cid), "{cid} was selected twice");
                selected.push(cid);
            }
        }
        None
    }
}

pub fn path_walk(bytes: &[u8]) {
    let Some(input) = Input::parse(bytes) else { return };
    let Some(end) = input.walk() else { return };
    assert_eq!(end.block, input.block(&end.cid));
    assert_eq!(end.roots.len(), input.names.len() + 1);
    assert_eq!((end.roots.first(), end.roots.last()), (Some(&input.root), Some(&end.cid)));
    assert!(end.roots.iter().all(|cid| *cid == end.cid || end.passed.contains(cid)));
}

pub fn selection(bytes: &[u8]) {
    let Some(input) = Input::parse(bytes) else { return };
    let Some(end) = input.walk() else { return };
    let mut path: Vec<Cid> = end.passed.iter().copied().chain([end.cid]).collect();
    path.retain(|cid| cid.hash().code() != IDENTITY);
    for scope in [Scope::Block, Scope::Entity(input.span), Scope::All] {
        let distinct = input.select(&end, scope, false);
        let Some(mut all) = input.select(&end, scope, true) else { continue };
        assert!(all.starts_with(&path) && (scope != Scope::Block || all == path));
        let mut seen = BTreeSet::new();
        all.retain(|cid| seen.insert(*cid));
        assert_eq!(distinct, Some(all));
    }
}

pub fn node(links: &[(&str, Cid)], data: &Data<'_>) -> Vec<u8> {
    let links: Vec<_> = links
        .iter()
        .map(|(name, cid)| PbLink { cid: *cid, name: Some(name.as_bytes()), tsize: Some(4) })
        .collect();
    dag_pb::encode(&links, Some(&data.encode()))
}

/// A shard of width 8 whose buckets all link to `cid`, so that every hash finds a link.
fn shard(name: &str, cid: Cid) -> Vec<u8> {
    let names: Vec<String> = (0..8).map(|bucket| format!("{bucket}{name}")).collect();
    let links: Vec<_> = names.iter().map(|name| (name.as_str(), cid)).collect();
    let data = Data {
        data: Some(&[0xff]),
        hash_type: Some(0x22),
        fanout: Some(8),
        ..Data::new(DataType::HamtShard)
    };
    node(&links, &data)
}

/// Each kind of root, above the same shard, file of two levels and leaf.
pub fn seeds() -> Vec<Vec<u8>> {
    let [lower, file, part] = [1, 2, 3].map(|position| cid_of(Codec::DagPb, position));
    let leaf = cid_of(Codec::Raw, 4);
    let inline = Multihash::wrap(IDENTITY, b"tiny").expect("4 bytes fit");
    let inline = Cid::new_v1(Codec::Raw.code(), inline);
    let sizes = |blocksizes: Vec<u64>| Data { blocksizes, ..Data::new(DataType::File) };
    let below = [
        shard("a", file),
        node(&[("", part), ("", leaf), ("", part)], &sizes(vec![8, 4, 8])),
        node(&[("", leaf), ("", inline)], &sizes(vec![4, 4])),
        b"leaf".to_vec(),
    ];
    let list = Ipld::List(vec![Ipld::Link(file), Ipld::Null]);
    let map = Ipld::Map([("a".to_owned(), list)].into());
    let encoded = |codec| ipld::encode(codec, &map).expect("a small map can be encoded");
    // The codec is a position in `Codec::ALL`.
    let roots = [
        (1, node(&[("a", file), ("b", lower)], &Data::new(DataType::Directory))),
        (1, shard("", lower)),
        (2, encoded(Codec::DagCbor)),
        (3, encoded(Codec::DagJson)),
    ];
    let mut seeds = Vec::new();
    for (codec, root) in roots {
        for path in ["", "a", "a/0", "b/a"] {
            let mut parts = vec![vec![codec, 5, 0xfb], path.as_bytes().to_vec(), root.clone()];
            parts.extend_from_slice(&below);
            seeds.push(parts.join(&SEPARATOR));
        }
    }
    seeds
}
