//! The data and parity parts that were coded together.

use std::sync::Arc;

use ipfs_kit_content::cid::{Block, Cid, cid_v1_raw};
use ipfs_kit_content::private;

use crate::code::{ALIGNMENT_BYTES, PARITY_BLOCK_BYTES};
use crate::{Code, Entry, Error, Part};

/// Clones share the lists.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Group {
    code: Code,
    parts: Arc<[Part]>,
    /// The shard and position of each block, in the order of their multihashes.
    by_hash: Arc<[(u8, u16)]>,
}

impl Group {
    /// Parses the verified lists of all shards, in their order.
    pub fn read(lists: &[Block]) -> Result<Self, Error> {
        let parts = lists.iter().map(Part::read).collect::<Result<Vec<_>, _>>()?;
        let first = parts.first().filter(|it| it.code.shards() == parts.len());
        let &Part { code, audience, .. } = first.ok_or(Error::NotAGroup)?;
        if parts[0].is_manifest() {
            return Ok(Self { code, parts: parts.into(), by_hash: Arc::default() });
        }
        let (data, parity) = parts.split_at(code.data());
        let (id, len) = (id(code, data), shard_len(data));
        let belongs = |(shard, it): (u8, &Part)| {
            (it.code, it.audience, it.shard, &it.group) == (code, audience, shard, &id)
        };
        let is_cut =
            |it: &Entry| u64::from(it.len) == (len - it.offset).min(PARITY_BLOCK_BYTES as u64);
        let is_parity = |it: &Part| it.len_bytes() == len && it.entries.iter().all(is_cut);
        let is_valid = (0..).zip(&parts).all(belongs) && parity.iter().all(is_parity);
        is_valid.then(|| Self::new(code, parts)).ok_or(Error::NotAGroup)
    }

    /// Also gives the parts their group's ID.
    pub(crate) fn new(code: Code, mut parts: Vec<Part>) -> Self {
        let (id, mut by_hash) = (id(code, &parts[..code.data()]), Vec::new());
        for part in &mut parts {
            part.group.clone_from(&id);
            by_hash.extend((0..part.entries.len() as u16).map(|at| (part.shard, at)));
        }
        by_hash.sort_by_key(|place| entry(&parts, *place).cid.hash());
        Self { code, parts: parts.into(), by_hash: by_hash.into() }
    }

    pub fn code(&self) -> Code {
        self.code
    }

    /// By shard: first the data, then the parity.
    pub fn parts(&self) -> &[Part] {
        &self.parts
    }

    /// The shards that have a block, whatever its codec. There are several if parity equals another block. A private block
    /// is found only by its internal CID.
    pub fn find(&self, cid: &Cid) -> impl Iterator<Item = (usize, &Entry)> {
        let hash_at = |place: &(u8, u16)| entry(&self.parts, *place).cid.hash();
        let first = self.by_hash.partition_point(|it| hash_at(it) < cid.hash());
        let places = self.by_hash[first..].iter().take_while(move |it| hash_at(it) == cid.hash());
        places.map(|place| (place.0.into(), entry(&self.parts, *place)))
    }
}

fn entry(parts: &[Part], (shard, at): (u8, u16)) -> &Entry {
    &parts[usize::from(shard)].entries[usize::from(at)]
}

/// The length of every shard. Shorter data parts count as padded with zeros.
pub(crate) fn shard_len(data: &[Part]) -> u64 {
    data.iter().map(Part::len_bytes).max().unwrap_or(0).next_multiple_of(ALIGNMENT_BYTES)
}

/// A hash of all that determines the parity.
fn id(code: Code, data: &[Part]) -> Vec<u8> {
    let mut bytes = Vec::from(code.to_bytes());
    for part in data {
        bytes.extend((part.entries.len() as u32).to_be_bytes());
        for entry in &part.entries {
            bytes.extend(private::public(&entry.cid).hash().to_bytes());
            bytes.extend(entry.len.to_be_bytes());
        }
    }
    cid_v1_raw(&bytes).hash().digest().to_vec()
}
