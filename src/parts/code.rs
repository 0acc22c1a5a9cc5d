//! The sizes that the format fixes.

/// Each range of this many bytes is coded by itself, so any aligned range can be decoded.
pub(crate) const ALIGNMENT_BYTES: u64 = 64;
/// The size of every parity block but a shard's last.
pub(crate) const PARITY_BLOCK_BYTES: usize = 256 << 10;
