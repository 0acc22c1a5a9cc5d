//! The record format of write-ahead logs and manifests: fragments with checksums, in pages of 32 KiB.

use super::cursor::{Cursor, Parsed, checksum};

const PAGE_LEN_BYTES: usize = 32 * 1024;
/// A checksum of 4 bytes, a length of 2, and a type.
const HEADER_LEN_BYTES: usize = 7;

const WHOLE: u8 = 1;
const FIRST: u8 = 2;
const MIDDLE: u8 = 3;
const LAST: u8 = 4;

/// Calls `visit` with each record. A record that the end of the file cuts off is ignored: the writer crashed before it
/// acknowledged the write.
pub fn records(file: &[u8], visit: &mut dyn FnMut(&[u8]) -> Parsed<()>) -> Parsed<()> {
    let mut partial: Option<Vec<u8>> = None;
    for (number, page) in file.chunks(PAGE_LEN_BYTES).enumerate() {
        let mut rest = Cursor(page);
        while rest.0.len() >= HEADER_LEN_BYTES {
            let offset = number * PAGE_LEN_BYTES + page.len() - rest.0.len();
            // A crash can leave a file that was extended but not written.
            if file[offset..].iter().all(|byte| *byte == 0) {
                return Ok(());
            }
            let (expected, len) = (rest.fixed(4)?, rest.fixed(2)?);
            let Ok(fragment) = rest.take(len + 1) else {
                let fits =
                    offset % PAGE_LEN_BYTES + HEADER_LEN_BYTES + len as usize <= PAGE_LEN_BYTES;
                return if fits { Ok(()) } else { Err("a record is longer than its page") };
            };
            if checksum(fragment) != expected {
                return Err("a record has a wrong checksum");
            }
            let payload = &fragment[1..];
            match (fragment[0], partial.take()) {
                (WHOLE, None) => visit(payload)?,
                (FIRST, None) => partial = Some(payload.to_vec()),
                (MIDDLE, Some(mut record)) => {
                    record.extend_from_slice(payload);
                    partial = Some(record);
                }
                (LAST, Some(mut record)) => {
                    record.extend_from_slice(payload);
                    visit(&record)?;
                }
                _ => return Err("the fragments of a record are out of order"),
            }
        }
    }
    Ok(())
}
