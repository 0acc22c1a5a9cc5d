//! Types of files, and rows of those that are tables.

use ipfs_kit_core::index::facts::TextTable;
use ipfs_kit_tabular::{Format, Options};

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

/// The rows of a text; `None` if it is malformed or ambiguous.
pub fn text_rows(table: TextTable, mut text: &[u8]) -> Option<u64> {
    let format = match table {
        TextTable::Csv => Format::Csv,
        TextTable::Tsv => Format::Tsv,
        TextTable::Jsonl => Format::JsonLines,
    };
    ipfs_kit_tabular::count(format, &mut text, &Options::default()).ok().map(|counts| counts.rows)
}
