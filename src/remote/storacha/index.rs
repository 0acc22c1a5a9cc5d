//! The sharded DAG index: for each shard, the multihash, offset and length of each block in it.

use std::collections::BTreeMap;
use std::iter::once;

use bytes::Bytes;
use ipfs_kit_content::cid::{Block, Cid};
use ipfs_kit_content::ipld::Ipld;
use ipfs_kit_content::pack::Entry;
use ipfs_kit_core::remote::RemoteError;

use super::archive;
use super::value::map;

const VERSION: &str = "index/sharded/dag@0.1";

// CBOR's major types.
const UNSIGNED: u8 = 0x00;
const BYTES: u8 = 0x40;
const ARRAY: u8 = 0x80;

/// The blocks of a DAG, by the SHA2-256 of the pack that has them.
pub(super) type Shards = BTreeMap<[u8; 32], Vec<Entry>>;

/// The index as a CAR. The order of the entries does not change its bytes.
pub(super) fn write(content: Cid, shards: Shards) -> Result<Bytes, RemoteError> {
    let blocks: Vec<Block> =
        shards.into_iter().map(|(digest, entries)| shard_block(&digest, entries)).collect();
    let links = blocks.iter().map(|block| Ipld::Link(block.cid)).collect();
    let index = map([("content", Ipld::Link(content)), ("shards", Ipld::List(links))]);
    let root = archive::block(&map([(VERSION, index)]))?;
    Ok(archive::write(root.cid, once(&root).chain(&blocks)))
}

/// `[shard, [[block, [offset, length]], ...]]`. It is encoded here because a shard must be one block, and a full pack
/// exceeds the block size that the general encoder allows.
fn shard_block(digest: &[u8; 32], mut entries: Vec<Entry>) -> Block {
    entries.sort_unstable_by(|left, right| sort_key(left).cmp(&sort_key(right)));
    entries.dedup_by(|next, kept| next.cid.hash() == kept.cid.hash());
    let mut cbor = Vec::new();
    put_head(&mut cbor, ARRAY, 2);
    put_bytes(&mut cbor, &archive::multihash(digest).to_bytes());
    put_head(&mut cbor, ARRAY, entries.len() as u32);
    for entry in &entries {
        put_head(&mut cbor, ARRAY, 2);
        put_bytes(&mut cbor, &entry.cid.hash().to_bytes());
        put_head(&mut cbor, ARRAY, 2);
        put_head(&mut cbor, UNSIGNED, entry.offset);
        put_head(&mut cbor, UNSIGNED, entry.len);
    }
    archive::encoded_block(cbor)
}

fn sort_key(entry: &Entry) -> (&[u8], u64, u32) {
    (entry.cid.hash().digest(), entry.cid.hash().code(), entry.offset)
}

fn put_head(cbor: &mut Vec<u8>, major: u8, number: u32) {
    let (info, width) = match number {
        0..=23 => (number as u8, 0),
        24..=0xff => (24, 1),
        0x100..=0xffff => (25, 2),
        _ => (26, 4),
    };
    cbor.push(major | info);
    cbor.extend_from_slice(&number.to_be_bytes()[4 - width..]);
}

fn put_bytes(cbor: &mut Vec<u8>, bytes: &[u8]) {
    put_head(cbor, BYTES, bytes.len() as u32);
    cbor.extend_from_slice(bytes);
}
