//! A part, and its list: the dag-cbor block that is pinned to keep the part's blocks.

use std::ops::Range;

use ipfs_kit_content::cid::{Block, Cid, Codec, Version, identity_data, sha2_256_cid, verifiable};
use ipfs_kit_content::ipld::{self, Ipld};
use ipfs_kit_content::limits::MAX_BLOCK_LEN_BYTES;
use ipfs_kit_content::private::{self, Audience};

use crate::{Code, Error};

/// With the longest digests, the list of so many blocks has 1.8 MB, and still fits in a block.
pub(crate) const BLOCKS_MAX: usize = 12_288;

/// The `group` of a manifest. No content has this hash, so a user cannot pass any off as one.
const MANIFEST: [u8; 32] = [0; 32];
const MANIFEST_BLOCK_BYTES: usize = 256 << 10;

/// A block of a part.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Entry {
    /// With the raw codec, so that a walk does not follow its links, and in the part's audience.
    pub cid: Cid,
    /// Where it begins in the concatenation of the part's blocks.
    pub offset: u64,
    pub len: u32,
}

impl Entry {
    pub(crate) fn range(&self) -> Range<u64> {
        self.offset..self.offset + u64::from(self.len)
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Part {
    pub(crate) code: Code,
    /// With the shard's number, it makes the list unique. Otherwise equal parts would be one pin, on one holder.
    pub(crate) group: Vec<u8>,
    pub(crate) shard: u8,
    pub(crate) audience: Option<Audience>,
    pub(crate) entries: Vec<Entry>,
    /// Whether its blocks may have links.
    pub(crate) has_nodes: bool,
}

impl Part {
    /// Parses a verified list.
    pub fn read(list: &Block) -> Result<Self, Error> {
        let value = ipld::decode(Codec::DagCbor, &list.data)?;
        let part = Self::of(&value, Audience::of(&list.cid));
        // This rejects unknown fields and versions, and links that are not raw.
        part.filter(|part| part.list().is_ok_and(|written| written == *list))
            .ok_or_else(|| Error::NotAList(Box::new(list.cid)))
    }

    /// The part that consists of a layout's manifest, and its blocks.
    pub fn manifest(audience: Option<Audience>, bytes: &[u8]) -> (Self, Vec<Block>) {
        let mut part = Self {
            code: Code::NONE,
            group: MANIFEST.into(),
            shard: 0,
            audience,
            entries: Vec::new(),
            has_nodes: false,
        };
        let block = |chunk: &[u8]| {
            let Block { cid, data } = Block::raw(chunk.to_vec().into());
            part.push(&cid, data.len());
            Block { cid: private::key(audience, &cid), data }
        };
        let blocks = bytes.chunks(MANIFEST_BLOCK_BYTES).map(block).collect();
        (part, blocks)
    }

    pub fn is_manifest(&self) -> bool {
        self.code == Code::NONE && self.group == MANIFEST
    }

    /// Whether none of its blocks has links, neither with the codec that it came with nor as dag-pb.
    pub fn has_only_leaves(&self) -> bool {
        !self.has_nodes && !self.is_manifest()
    }

    pub fn list(&self) -> Result<Block, Error> {
        let links = self.entries.iter().map(|it| Ipld::Link(private::public(&it.cid)));
        let sizes = self.entries.iter().map(|it| Ipld::Integer(it.len.into()));
        let code = self.code.to_bytes().map(|it| Ipld::Integer(it.into()));
        let fields = [
            ("ipfs-kit-part", Ipld::Integer(1)),
            ("code", Ipld::List(code.into())),
            ("group", Ipld::Bytes(self.group.clone())),
            ("shard", Ipld::Integer(self.shard.into())),
            ("blocks", Ipld::List(links.collect())),
            ("sizes", Ipld::List(sizes.collect())),
        ];
        let fields =
            fields.into_iter().chain(self.has_nodes.then_some(("nodes", Ipld::Bool(true))));
        let value = Ipld::Map(fields.map(|(key, value)| (key.to_owned(), value)).collect());
        let data = ipld::encode(Codec::DagCbor, &value)?;
        let cid = sha2_256_cid(Version::V1, Codec::DagCbor, &data);
        Ok(Block { cid: private::key(self.audience, &cid), data: data.into() })
    }

    pub fn entries(&self) -> &[Entry] {
        &self.entries
    }

    /// Without the list.
    pub fn len_bytes(&self) -> u64 {
        self.entries.last().map_or(0, |it| it.range().end)
    }

    /// The blocks that have a byte in this range.
    pub(crate) fn within(&self, range: &Range<u64>) -> impl Iterator<Item = &Entry> {
        let first = self.entries.partition_point(|it| it.range().end <= range.start);
        self.entries[first..].iter().take_while(|it| it.offset < range.end).filter(|it| it.len > 0)
    }

    /// The block must have passed [`verifiable`], and have at most [`MAX_BLOCK_LEN_BYTES`].
    pub(crate) fn push(&mut self, cid: &Cid, len: usize) {
        let (cid, offset) = (raw(self.audience, cid), self.len_bytes());
        self.entries.push(Entry { cid, offset, len: len as u32 });
    }

    fn of(value: &Ipld, audience: Option<Audience>) -> Option<Self> {
        let Ipld::Map(fields) = value else { return None };
        let list = |key| if let Ipld::List(list) = fields.get(key)? { Some(list) } else { None };
        let code = match &list("code")?[..] {
            [Ipld::Integer(1), Ipld::Integer(0)] => Code::NONE,
            [data, parity] => Code::new(number(data)?, number(parity)?).ok()?,
            _ => return None,
        };
        let Ipld::Bytes(group) = fields.get("group")?.clone() else { return None };
        let (shard, blocks) = (number(fields.get("shard")?)?, list("blocks")?);
        if group.len() != 32 || usize::from(shard) >= code.shards() || blocks.len() > BLOCKS_MAX {
            return None;
        }
        let has_nodes = code == Code::NONE && fields.contains_key("nodes");
        let mut part = Self { code, group, shard, audience, entries: Vec::new(), has_nodes };
        for (link, len) in blocks.iter().zip(list("sizes")?) {
            let (Ipld::Link(cid), len @ ..=MAX_BLOCK_LEN_BYTES) = (link, number(len)?) else {
                return None;
            };
            verifiable(cid).ok().filter(|()| identity_data(cid).is_none())?;
            part.push(cid, len);
        }
        Some(part)
    }
}

/// The CID under which a part of this audience lists a block.
pub(crate) fn raw(audience: Option<Audience>, cid: &Cid) -> Cid {
    private::key(audience, &Cid::new_v1(Codec::Raw.code(), *cid.hash()))
}

fn number<T: TryFrom<i128>>(value: &Ipld) -> Option<T> {
    if let Ipld::Integer(number) = value { T::try_from(*number).ok() } else { None }
}
