//! Packs: the files in which blocks are stored on remotes, and their indexes.
//!
//! A pack is a plain CARv1. Its only root is an inline CID with the pack's number, so any IPFS program can import it
//! without its neighbours, and no two packs have the same bytes.
//!
//! An index is the line `ipfs-kit-pack-index 1`, the pack's number in 8 bytes, and for each block its CID, its offset
//! and its size in 4 bytes each, and one byte that is 1 for the root of a pin. Numbers are big-endian.

use bytes::Bytes;

use crate::car::{self, CarError, CarReader};
use crate::cid::{Cid, Codec, Multihash};
use crate::limits::{MAX_BLOCK_LEN_BYTES, MAX_CAR_CID_LEN_BYTES};

#[cfg(test)]
mod tests;

/// Blocks in one pack.
pub const BLOCKS_MAX: usize = 65_536;
/// The largest pack that is read.
pub const PACK_BYTES_MAX: usize = 132 << 20;
/// The largest index that is read.
pub const INDEX_BYTES_MAX: usize = 64 + BLOCKS_MAX * (MAX_CAR_CID_LEN_BYTES + FIELDS_BYTES);

const INDEX_HEAD: &[u8] = b"ipfs-kit-pack-index 1\n";
const FIELDS_BYTES: usize = 9;
const IDENTITY: u64 = 0;

/// A block in a pack.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Entry {
    /// The CID under which it was written.
    pub cid: Cid,
    /// Where its data begins, behind its length and its CID.
    pub offset: u32,
    /// The size of its data.
    pub len: u32,
    /// Whether it was written as the root of a pin. Only the index knows this.
    pub is_root: bool,
}

/// Why a pack or an index is not valid.
#[derive(Debug, thiserror::Error)]
pub enum PackError {
    /// It exceeds a limit, and was not read to its end.
    #[error("it is too large")]
    TooLarge,
    /// It is something else, or belongs to another pack.
    #[error("it does not begin as expected")]
    Foreign,
    /// An entry of the index is cut or out of range.
    #[error("entry {0} is not valid")]
    Entry(usize),
    /// The pack is no valid CAR, or a block fails its hash.
    #[error(transparent)]
    Car(#[from] Box<CarError>),
}

fn header(number: u64) -> Vec<u8> {
    let label = format!("ipfs-kit-pack {number:016x}");
    let hash = Multihash::wrap(IDENTITY, label.as_bytes()).expect("30 bytes fit into a multihash");
    car::header(&[Cid::new_v1(Codec::Raw.code(), hash)]).expect("one root fits into a header")
}

/// The bytes that a block takes in a pack.
pub fn section_bytes(cid: &Cid, len: u32) -> u64 {
    car::section_head(cid, len as usize).len() as u64 + u64::from(len)
}

/// Builds one pack in memory.
#[derive(Debug)]
pub struct PackWriter {
    number: u64,
    target_bytes: usize,
    bytes: Vec<u8>,
    entries: Vec<Entry>,
}

/// A finished pack.
#[derive(Clone, Debug)]
pub struct Packed {
    /// The CAR.
    pub pack: Bytes,
    /// The index.
    pub index: Bytes,
    /// The blocks, in order.
    pub entries: Vec<Entry>,
}

impl PackWriter {
    /// An empty pack, which is full at `target_bytes`.
    pub fn new(number: u64, target_bytes: usize) -> Self {
        let target_bytes = target_bytes.min(PACK_BYTES_MAX - 2 * MAX_BLOCK_LEN_BYTES);
        Self { number, target_bytes, bytes: header(number), entries: Vec::new() }
    }

    /// Whether it has no block.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Whether it must take no more blocks.
    pub fn is_full(&self) -> bool {
        self.bytes.len() >= self.target_bytes || self.entries.len() >= BLOCKS_MAX
    }

    /// Appends a verified block to a pack that is not full.
    pub fn push(&mut self, cid: Cid, data: &[u8], is_root: bool) -> Entry {
        let head = car::section_head(&cid, data.len());
        let needed = self.bytes.len() + head.len() + data.len();
        if needed > self.bytes.capacity() {
            // Doubling would take twice the target for the last block.
            let capacity = (4 * needed).min(self.target_bytes + MAX_BLOCK_LEN_BYTES).max(needed);
            self.bytes.reserve_exact(capacity - self.bytes.len());
        }
        self.bytes.extend_from_slice(&head);
        let entry = Entry { cid, offset: self.bytes.len() as u32, len: data.len() as u32, is_root };
        self.bytes.extend_from_slice(data);
        self.entries.push(entry);
        entry
    }

    /// The pack and its index.
    pub fn finish(self) -> Packed {
        let index = write_index(self.number, &self.entries);
        Packed { pack: self.bytes.into(), index, entries: self.entries }
    }
}

/// The index of a pack with these blocks.
pub fn write_index(number: u64, entries: &[Entry]) -> Bytes {
    let mut index = [INDEX_HEAD, &number.to_be_bytes()].concat();
    for entry in entries {
        index.extend_from_slice(&entry.cid.to_bytes());
        index.extend_from_slice(&entry.offset.to_be_bytes());
        index.extend_from_slice(&entry.len.to_be_bytes());
        index.push(entry.is_root.into());
    }
    index.into()
}

/// The hash by which the state knows an index.
pub fn index_hash(index: &[u8]) -> [u8; 32] {
    *blake3::hash(index).as_bytes()
}

/// The blocks that an index lists.
///
/// # Errors
/// See [`PackError`].
pub fn read_index(number: u64, index: &[u8]) -> Result<Vec<Entry>, PackError> {
    if index.len() > INDEX_BYTES_MAX {
        return Err(PackError::TooLarge);
    }
    let rest = index.strip_prefix(INDEX_HEAD).and_then(|it| it.strip_prefix(&number.to_be_bytes()));
    let (mut rest, mut entries) = (rest.ok_or(PackError::Foreign)?, Vec::new());
    while !rest.is_empty() {
        if entries.len() == BLOCKS_MAX {
            return Err(PackError::TooLarge);
        }
        entries.push(read_entry(&mut rest).ok_or(PackError::Entry(entries.len()))?);
    }
    Ok(entries)
}

fn read_entry(rest: &mut &[u8]) -> Option<Entry> {
    let cid = Cid::read_bytes(&mut *rest).ok()?;
    let (offset, fields) = rest.split_first_chunk()?;
    let (len, fields) = fields.split_first_chunk()?;
    let (flag @ (0 | 1), next) = fields.split_first()? else { return None };
    let (offset, len) = (u32::from_be_bytes(*offset), u32::from_be_bytes(*len));
    *rest = next;
    let fits =
        len as usize <= MAX_BLOCK_LEN_BYTES && offset as usize + len as usize <= PACK_BYTES_MAX;
    fits.then_some(Entry { cid, offset, len, is_root: *flag == 1 })
}

/// The blocks of a pack, each verified against its CID.
///
/// # Errors
/// See [`PackError`].
pub fn scan(number: u64, pack: &[u8]) -> Result<Vec<Entry>, PackError> {
    if pack.len() > PACK_BYTES_MAX {
        return Err(PackError::TooLarge);
    }
    let header = header(number);
    if !pack.starts_with(&header) {
        return Err(PackError::Foreign);
    }
    let mut car = CarReader::open(pack).map_err(Box::new)?;
    let (mut end, mut entries) = (header.len() as u64, Vec::new());
    while let Some(block) = car.next_block().map_err(Box::new)? {
        if entries.len() == BLOCKS_MAX {
            return Err(PackError::TooLarge);
        }
        let len = block.data.len() as u32;
        end += section_bytes(&block.cid, len);
        entries.push(Entry { cid: block.cid, offset: end as u32 - len, len, is_root: false });
    }
    // The offsets are wrong if a CID is longer than its shortest encoding.
    if end == pack.len() as u64 { Ok(entries) } else { Err(PackError::Foreign) }
}
