//! Snappy's block format, with which LevelDB compresses tables unless Kubo's configuration turns it off.

use super::cursor::{Cursor, Parsed};

/// Largest block after decompression. Data blocks have about 4 KiB, or the size of one large value.
const OUTPUT_BYTES_MAX: u64 = 16 << 20;

/// Decompresses one block.
pub fn decompress(input: &[u8]) -> Parsed<Vec<u8>> {
    let mut input = Cursor(input);
    let expected = input.varint()?;
    if expected > OUTPUT_BYTES_MAX {
        return Err("a compressed block exceeds the limit of 16 MiB");
    }
    let mut output = Vec::with_capacity(expected as usize);
    while !input.0.is_empty() && output.len() as u64 <= expected {
        let tag = input.fixed(1)?;
        let upper = tag >> 2;
        let (len, distance) = match tag & 3 {
            0 => {
                let len = if upper < 60 { upper } else { input.fixed(upper - 59)? };
                output.extend_from_slice(input.take(len + 1)?);
                continue;
            }
            1 => (4 + (upper & 7), ((upper >> 3) << 8) | input.fixed(1)?),
            2 => (upper + 1, input.fixed(2)?),
            _ => (upper + 1, input.fixed(4)?),
        };
        if distance == 0 || distance > output.len() as u64 {
            return Err("a compressed block refers to data before its start");
        }
        // Byte by byte, because a copy may overlap its own output.
        for _ in 0..len {
            let byte = output[output.len() - distance as usize];
            output.push(byte);
        }
    }
    if output.len() as u64 != expected {
        return Err("a compressed block has a wrong length");
    }
    Ok(output)
}
