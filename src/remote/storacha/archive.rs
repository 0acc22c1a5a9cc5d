//! CARs of dag-cbor blocks: the container of messages, delegations and indexes.

use bytes::Bytes;
use ipfs_kit_content::car::{self, CarError, CarReader};
use ipfs_kit_content::cid::{Block, Cid, Codec, Hash, Multihash, hashed_cid};
use ipfs_kit_content::hash::SHA2_256;
use ipfs_kit_content::ipld::{self, Ipld};
use ipfs_kit_core::remote::RemoteError;

use super::value::encode;

/// The multicodec number of a CAR.
const CAR: u64 = 0x0202;
/// Blocks of one archive that is read.
const BLOCKS_MAX: usize = 1024;

/// Why bytes are not an archive.
#[derive(Debug, thiserror::Error)]
pub(super) enum ArchiveError {
    #[error("it has more than {BLOCKS_MAX} blocks")]
    TooManyBlocks,
    #[error(transparent)]
    Car(#[from] Box<CarError>),
}

/// Verified blocks. They are decoded on demand, because a value can take far more memory than its block.
#[derive(Debug)]
pub(super) struct Archive {
    pub(super) root: Option<Cid>,
    pub(super) blocks: Vec<Block>,
}

impl Archive {
    /// The caller has limited the size of `bytes`.
    pub(super) fn read(bytes: &[u8]) -> Result<Self, ArchiveError> {
        let mut car = CarReader::open(bytes).map_err(Box::new)?;
        let mut blocks = Vec::new();
        while let Some(block) = car.next_block().map_err(Box::new)? {
            if blocks.len() == BLOCKS_MAX {
                return Err(ArchiveError::TooManyBlocks);
            }
            blocks.push(block);
        }
        Ok(Self { root: car.roots().first().copied(), blocks })
    }

    /// `None` if the block is absent or not valid dag-cbor.
    pub(super) fn value(&self, cid: &Cid) -> Option<Ipld> {
        self.blocks.iter().find(|block| block.cid == *cid).and_then(decode)
    }

    /// The values of the blocks that are valid dag-cbor.
    pub(super) fn values(&self) -> impl Iterator<Item = Ipld> {
        self.blocks.iter().filter_map(decode)
    }
}

fn decode(block: &Block) -> Option<Ipld> {
    ipld::decode(Codec::DagCbor, &block.data).ok()
}

pub(super) fn write<'a>(root: Cid, blocks: impl IntoIterator<Item = &'a Block>) -> Bytes {
    let mut bytes = car::header(&[root]).expect("one root fits into a header");
    for block in blocks {
        bytes.extend_from_slice(&car::section_head(&block.cid, block.data.len()));
        bytes.extend_from_slice(&block.data);
    }
    bytes.into()
}

pub(super) fn block(value: &Ipld) -> Result<Block, RemoteError> {
    encode(Codec::DagCbor, value).map(encoded_block)
}

pub(super) fn encoded_block(dag_cbor: Vec<u8>) -> Block {
    Block { cid: hashed_cid(Codec::DagCbor, Hash::Sha2_256, &dag_cbor), data: dag_cbor.into() }
}

pub(super) fn multihash(digest: &[u8; 32]) -> Multihash {
    Multihash::wrap(SHA2_256, digest).expect("32 bytes fit into a multihash")
}

/// How uploads and indexes refer to a blob that is a CAR.
pub(super) fn car_cid(digest: &[u8; 32]) -> Cid {
    Cid::new_v1(CAR, multihash(digest))
}
