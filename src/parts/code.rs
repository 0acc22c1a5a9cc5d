//! The sizes that the format fixes.

/// Each range of this many bytes is coded by itself, so any aligned range can be decoded.
pub(crate) const ALIGNMENT_BYTES: u64 = 64;
/// As the default chunk. With smaller ones, the allocator keeps a page of 4 MiB for each thread that has read one.
pub(crate) const PARITY_BLOCK_BYTES: usize = 1 << 20;
