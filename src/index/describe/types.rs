//! Types of files, and rows of those that are tables.

use csv_core::ReadFieldResult;
use ipfs_kit_core::index::facts::TextTable;

use super::footer;

/// How much of a file decides its type.
pub const HEAD_BYTES: u64 = 8 << 10;
pub const PARQUET: &str = "application/vnd.apache.parquet";
const BINARY: &str = "application/octet-stream";
const PARQUET_MAGIC: &[u8] = b"PAR1";
/// The footer's length and the magic.
const TRAILER_BYTES: u64 = 8;
const FOOTER_BYTES_MAX: u64 = 4 << 20;

/// A file's type by its first bytes. Text may begin with anything: "BMI" is not a bitmap.
pub fn sniff(head: &[u8]) -> &'static str {
    let inferred = infer::get(head).map(|kind| kind.mime_type());
    // The last character may be cut off.
    let is_utf8 = str::from_utf8(head).err().is_none_or(|error| error.error_len().is_none());
    if is_utf8 && !head.contains(&0) {
        inferred.filter(|mime| mime.starts_with("text/")).unwrap_or("text/plain")
    } else if head.starts_with(PARQUET_MAGIC) {
        PARQUET
    } else {
        inferred.unwrap_or(BINARY)
    }
}

/// Binary formats are told by their content, everything else by its name.
pub fn mime_type<'a>(extension: Option<&str>, sniffed: Option<&'a str>) -> Option<&'a str> {
    let by_name = || match extension? {
        "jsonl" | "ndjson" => Some("application/x-ndjson"),
        other => mime_guess::from_ext(other).first_raw(),
    };
    sniffed
        .filter(|mime| *mime != BINARY && !mime.starts_with("text/"))
        .or_else(by_name)
        .or(sniffed)
}

/// The rows that a Parquet file says it has. `last` gives so many of its last bytes.
pub fn parquet_rows(last: impl Fn(u64) -> Option<Vec<u8>>) -> Option<u64> {
    let trailer = last(TRAILER_BYTES)?;
    let len_bytes = u32::from_le_bytes(trailer.strip_suffix(PARQUET_MAGIC)?.try_into().ok()?);
    let len_bytes = Some(u64::from(len_bytes)).filter(|len| *len <= FOOTER_BYTES_MAX)?;
    footer::rows(&last(len_bytes + TRAILER_BYTES)?)
}

/// The rows of a text; `None` if it is no such table.
pub fn text_rows(table: TextTable, mut text: &[u8]) -> Option<u64> {
    let delimiter = match table {
        TextTable::Csv => b',',
        TextTable::Tsv => b'\t',
        TextTable::Jsonl => {
            let lines = text.split(|byte| *byte == b'\n');
            return Some(lines.filter(|line| !line.trim_ascii().is_empty()).count() as u64);
        }
    };
    // Field by field, since a single row may have millions.
    let mut reader = csv_core::ReaderBuilder::new().delimiter(delimiter).build();
    let (mut unused, mut header, mut fields, mut rows) = ([0; 1024], None, 0_u64, 0_u64);
    loop {
        let (result, read, _) = reader.read_field(text, &mut unused);
        text = &text[read..];
        match result {
            ReadFieldResult::InputEmpty | ReadFieldResult::OutputFull => {}
            ReadFieldResult::Field { record_end: false } => fields += 1,
            ReadFieldResult::Field { .. } if *header.get_or_insert(fields) != fields => {
                return None;
            }
            ReadFieldResult::Field { .. } => (fields, rows) = (0, rows + 1),
            ReadFieldResult::End => return Some(rows.saturating_sub(1)),
        }
    }
}
