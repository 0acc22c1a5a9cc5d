//! The row count in the footer of anybody's Parquet file.
//!
//! A full reader builds the schema, with memory and recursion that the file dictates, and this runs inside a node. So
//! it only skips values of Thrift's compact protocol up to field 3 of `FileMetaData` (`parquet.thrift`).

const NUM_ROWS: u64 = 3;
const I64: u8 = 6;
const STRUCT: u8 = 12;
/// Structs and lists inside one another. A schema is a flat list, and needs five.
const DEPTH_MAX: u8 = 16;

/// `None` if it is no footer.
pub fn rows(mut footer: &[u8]) -> Option<u64> {
    let (input, mut id) = (&mut footer, 0);
    loop {
        match field(input, &mut id)?? {
            // Zigzag: odd numbers are negative.
            I64 if id == NUM_ROWS => return varint(input).filter(|n| n % 2 == 0).map(|n| n / 2),
            kind => skip(input, kind, DEPTH_MAX)?,
        }
    }
}

/// The type of a struct's next field, or its end.
fn field(input: &mut &[u8], id: &mut u64) -> Option<Option<u8>> {
    let header = *input.split_off_first()?;
    *id = match header >> 4 {
        _ if header == 0 => return Some(None),
        0 => varint(input)? / 2,
        step => *id + u64::from(step),
    };
    Some(Some(header & 0xf))
}

fn skip(input: &mut &[u8], kind: u8, depth: u8) -> Option<()> {
    let depth = depth.checked_sub(1)?;
    match kind {
        // True and false, a byte, numbers, a text, a list.
        1 | 2 => Some(()),
        3 => input.split_off_first().map(drop),
        4..=I64 => varint(input).map(drop),
        8 => {
            let len: usize = varint(input)?.try_into().ok()?;
            input.split_off(..len).map(drop)
        }
        9 => {
            let header = *input.split_off_first().filter(|header| *header & 0xf == STRUCT)?;
            let len = if header >> 4 == 0xf { varint(input)? } else { u64::from(header >> 4) };
            (0..len).try_for_each(|_| skip(input, STRUCT, depth))
        }
        STRUCT => {
            while let Some(kind) = field(input, &mut 0)? {
                skip(input, kind, depth)?;
            }
            Some(())
        }
        _ => None,
    }
}

fn varint(input: &mut &[u8]) -> Option<u64> {
    let (number, rest) = unsigned_varint::decode::u64(input).ok()?;
    *input = rest;
    Some(number)
}
