//! Where a name stands in a HAMT directory: its hash, cut into bucket numbers, written in hex.

use crate::limits::MAX_HAMT_FANOUT;

#[cfg(test)]
mod tests;

/// The first 64 bits of MurmurHash3 x64 128 with seed 0.
pub fn murmur3_x64_64(mut data: &[u8]) -> u64 {
    murmur3::murmur3_x64_128(&mut data, 0).expect("reading a slice cannot fail") as u64
}

/// The width of a HAMT, as its readers and writers need it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Width {
    bits: u32,
}

impl Width {
    /// The width with this fanout; `None` if the format forbids it.
    pub(crate) fn from_fanout(fanout: u64) -> Option<Self> {
        let legal = (8..=MAX_HAMT_FANOUT).contains(&fanout) && fanout.is_power_of_two();
        legal.then(|| Self { bits: fanout.trailing_zeros() })
    }

    pub(crate) const fn fanout(self) -> usize {
        1 << self.bits
    }

    /// Levels until the hash is used up.
    pub(crate) const fn levels(self) -> u32 {
        64 / self.bits
    }

    /// The bucket of `hash` at `level`, counted from the root's 0. The hash's first bits come first.
    pub(crate) const fn bucket(self, hash: u64, level: u32) -> usize {
        let bucket = hash << (level * self.bits) >> (64 - self.bits);
        bucket as usize
    }

    /// The first bits of `hash`, those of `levels` levels; at least one.
    pub(crate) const fn prefix(self, hash: u64, levels: u32) -> u64 {
        hash >> (64 - levels * self.bits)
    }

    /// The prefix of one more level.
    pub(crate) const fn extend(self, prefix: u64, bucket: usize) -> u64 {
        prefix << self.bits | bucket as u64
    }

    /// Digits of a bucket number in a link's name.
    pub(crate) const fn prefix_len(self) -> usize {
        self.bits.div_ceil(4) as usize
    }

    /// A link's name: the bucket in upper-case hex, then the entry's name (none for a shard).
    pub(crate) fn link_name(self, bucket: usize, name: &str) -> String {
        format!("{bucket:0digits$X}{name}", digits = self.prefix_len())
    }

    /// Splits a link's name into bucket and entry's name; `None` if it is malformed.
    pub(crate) fn split_name(self, link_name: &[u8]) -> Option<(usize, &[u8])> {
        let (digits, name) = link_name.split_at_checked(self.prefix_len())?;
        let mut bucket = 0;
        for digit in digits {
            let value = match digit {
                b'0'..=b'9' => digit - b'0',
                b'A'..=b'F' => digit - b'A' + 10,
                _ => return None,
            };
            bucket = bucket << 4 | usize::from(value);
        }
        (bucket < self.fanout()).then_some((bucket, name))
    }
}

/// Which buckets of a shard hold something: a big-endian number, leading zero bytes left out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Bitmap {
    bytes: Vec<u8>,
}

impl Bitmap {
    pub(crate) fn empty(width: Width) -> Self {
        Self { bytes: vec![0; width.fanout() / 8] }
    }

    /// Reads a bitmap; `None` if it is wider than the shard.
    pub(crate) fn decode(width: Width, encoded: &[u8]) -> Option<Self> {
        let mut bitmap = Self::empty(width);
        let start = bitmap.bytes.len().checked_sub(encoded.len())?;
        bitmap.bytes[start..].copy_from_slice(encoded);
        Some(bitmap)
    }

    pub(crate) fn set(&mut self, bucket: usize) {
        let last = self.bytes.len() - 1;
        self.bytes[last - bucket / 8] |= 1 << (bucket % 8);
    }

    pub(crate) fn encoded(&self) -> &[u8] {
        let zeros = self.bytes.iter().take_while(|byte| **byte == 0).count();
        &self.bytes[zeros..]
    }
}
