//! Sorted tables: a footer points to an index block, whose values point to the data blocks.

use std::borrow::Cow;

use super::cursor::{Cursor, Parsed, checksum};
use super::snappy;

const FOOTER_LEN_BYTES: usize = 48;
const MAGIC: u64 = 0xdb47_7524_8b80_fb57;

type Visit<'a> = dyn FnMut(&[u8], &[u8]) -> Parsed<()> + 'a;

/// Calls `visit` with each stored key and its value.
pub fn entries(file: &[u8], visit: &mut Visit<'_>) -> Parsed<()> {
    let footer = file.last_chunk::<FOOTER_LEN_BYTES>().ok_or("it is too short for a table")?;
    if !footer.ends_with(&MAGIC.to_le_bytes()) {
        return Err("it does not end like a table");
    }
    let mut handles = Cursor(footer);
    // The first handle leads to the Bloom filter, which a scan does not need.
    handles.varint()?;
    handles.varint()?;
    let index = block(file, &mut handles)?;
    block_entries(&index, &mut |_, handle| {
        let data = block(file, &mut Cursor(handle))?;
        block_entries(&data, &mut *visit)
    })
}

/// Reads an offset and a length from `handle`, and returns that block, verified and decompressed.
fn block<'a>(file: &'a [u8], handle: &mut Cursor<'_>) -> Parsed<Cow<'a, [u8]>> {
    let (offset, len) = (handle.varint()?, handle.varint()?);
    let mut rest = Cursor(file);
    rest.take(offset)?;
    let checked = rest.take(len.saturating_add(1))?;
    if checksum(checked) != rest.fixed(4)? {
        return Err("a block has a wrong checksum");
    }
    match checked {
        [data @ .., 0] => Ok(Cow::Borrowed(data)),
        [data @ .., 1] => snappy::decompress(data).map(Cow::Owned),
        _ => Err("a block has an unknown compression"),
    }
}

/// Each key is stored as the length that it shares with the previous one, and the rest.
fn block_entries(block: &[u8], visit: &mut Visit<'_>) -> Parsed<()> {
    let (body, restarts) = block.split_last_chunk::<4>().ok_or("a block is too short")?;
    // The offsets at the end serve binary search only.
    let offsets_len = 4 * u64::from(u32::from_le_bytes(*restarts));
    let len = (body.len() as u64).checked_sub(offsets_len).ok_or("a block is too short")?;
    let mut rest = Cursor(Cursor(body).take(len)?);
    let mut key = Vec::new();
    while !rest.0.is_empty() {
        let (shared, own, value_len) = (rest.varint()?, rest.varint()?, rest.varint()?);
        if shared > key.len() as u64 {
            return Err("a key shares more bytes than the previous key has");
        }
        key.truncate(shared as usize);
        key.extend_from_slice(rest.take(own)?);
        visit(&key, rest.take(value_len)?)?;
    }
    Ok(())
}
