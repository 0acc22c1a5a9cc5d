//! Up to 64 consecutive entries of a listing, with a bit for each in every mask.

use crate::blocks::format::{Entry, RECORD_UNIT_BYTES, USUAL_ENTRY_BYTES, entries, position};
use crate::blocks::{Place, key};

pub(in crate::blocks) const RECORDS: u32 = u64::BITS;
/// The length of a full page of SHA2-256 keys.
pub(in crate::blocks) const USUAL_BYTES: usize = RECORDS as usize * USUAL_ENTRY_BYTES;

/// Where a block's record is, and its marks when it was looked up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::blocks) struct Slot {
    pub segment: u32,
    pub unit: u32,
    pub len: u32,
    /// Its place in the listing.
    pub ordinal: u32,
    /// Its number in the index, which is used again after the segment is deleted.
    pub record: u32,
    /// Not deleted, damaged or replaced by another copy.
    pub is_live: bool,
    pub is_marked: bool,
    /// See [`key::leaf_bit`].
    pub leaf_bits: u8,
}

impl Slot {
    pub fn position(&self) -> u64 {
        position(self.segment, self.offset())
    }

    pub fn offset(&self) -> u64 {
        u64::from(self.unit) * RECORD_UNIT_BYTES
    }

    pub fn place(&self) -> Place {
        Place { segment: self.segment, offset: self.offset() }
    }
}

/// Where a page is among the entries of its listing.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(in crate::blocks) struct Extent {
    pub page: u32,
    pub segment: u32,
    pub offset: u32,
    pub len: u32,
    pub crc: u32,
}

impl Extent {
    pub fn matches(&self, bytes: &[u8]) -> bool {
        bytes.len() == self.len as usize && crc32c::crc32c(bytes) == self.crc
    }

    pub fn within<'a>(&self, listing: &'a [u8]) -> Option<&'a [u8]> {
        listing.get(self.offset as usize..)?.get(..self.len as usize).filter(|it| self.matches(it))
    }
}

#[derive(Debug, Default)]
pub(in crate::blocks) struct Page {
    pub extent: Extent,
    /// Empty while they are only on disk.
    pub bytes: Vec<u8>,
    pub is_on_disk: bool,
    pub first_ordinal: u32,
    pub first_unit: u32,
    pub count: u8,
    /// The length of each entry; 0 if they differ.
    pub stride: u8,
    pub live: u64,
    /// Those that the running garbage collection keeps.
    pub marked: u64,
    pub leaves: [u64; key::LINKED_CODECS.len()],
}

impl Page {
    /// Returns its record number. It counts as marked.
    pub fn push(&mut self, entry: Entry<'_>, is_live: bool) -> u32 {
        entry.encode(&mut self.bytes);
        let (at, len) = (self.count, (self.bytes.len() as u32 - self.extent.len) as u8);
        self.stride = if at == 0 || self.stride == len { len } else { 0 };
        self.extent.len = self.bytes.len() as u32;
        self.live |= u64::from(is_live) << at;
        self.marked |= 1 << at;
        self.count += 1;
        self.extent.page * RECORDS + u32::from(at)
    }

    /// One entry of the page's `bytes`.
    pub fn slot<'a>(&self, bytes: &'a [u8], at: u32) -> Option<(&'a [u8], Slot)> {
        let Entry { key, unit, len } = match usize::from(self.stride) {
            0 => entries(bytes).nth(at as usize)?,
            stride => entries(bytes.get(at as usize * stride..)?).next()?,
        };
        let bit = |mask: u64| mask >> at & 1 == 1;
        let slot = Slot {
            segment: self.extent.segment,
            unit,
            len,
            ordinal: self.first_ordinal + at,
            record: self.extent.page * RECORDS + at,
            is_live: bit(self.live),
            is_marked: bit(self.marked),
            leaf_bits: self.leaves.iter().rfold(0, |bits, mask| bits << 1 | u8::from(bit(*mask))),
        };
        Some((key, slot))
    }

    /// Whether a sweep has nothing to decide here.
    pub fn is_all_kept(&self) -> bool {
        (self.live & self.marked).count_ones() == u32::from(self.count)
    }
}
