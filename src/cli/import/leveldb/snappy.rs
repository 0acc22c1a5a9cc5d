//! Snappy's block format, with which LevelDB compresses tables unless Kubo's configuration turns it off.

use super::cursor::Parsed;

/// Largest block after decompression. Data blocks have about 4 KiB, or the size of one large value.
const OUTPUT_BYTES_MAX: usize = 16 << 20;

/// Decompresses one block.
pub fn decompress(input: &[u8]) -> Parsed<Vec<u8>> {
    let damaged = |_| "a compressed block is damaged";
    if snap::raw::decompress_len(input).map_err(damaged)? > OUTPUT_BYTES_MAX {
        return Err("a compressed block exceeds the limit of 16 MiB");
    }
    snap::raw::Decoder::new().decompress_vec(input).map_err(damaged)
}
