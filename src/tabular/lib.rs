//! The one reader of text tables, for `analyze`, `transform` and the index.
//!
//! A file reads the same however it was saved: with another separator or encoding, a byte order mark, other line
//! ends, blank rows or decimal commas. Where two readings are possible, the [`Error`] names the line and the option
//! that decides. No row is merged with another, and rows that are left out are counted.
//!
//! - [`Csv`] and [`JsonLines`] read rows, and [`count`] only counts them.
//! - [`Number`] compares decimal numbers exactly, and [`text`] compares Unicode text.
//! - [`write_row`] writes what [`Csv`] reads back.

mod csv;
mod decode;
mod error;
mod json_lines;
mod layout;
mod lines;
mod marks;
mod number;
mod options;
mod record;
#[cfg(test)]
mod tests;
pub mod text;
mod write;

use std::io::Read;

pub use csv::Csv;
pub use encoding_rs::Encoding;
pub use error::Error;
pub use json_lines::{JsonLines, Object};
pub use lines::ROW_BYTES_MAX;
pub use marks::Marks;
pub use number::{Mark, Number, NumberError};
pub use options::{Counts, Format, Options};
pub use record::Record;
pub use write::write_row;

/// Counts the rows of a table. Bytes that are not UTF-8 do not change the count, so they are accepted.
///
/// # Errors
/// The input can't be read, is malformed, or is ambiguous.
pub fn count(format: Format, input: &mut dyn Read, options: &Options) -> Result<Counts, Error> {
    let lines = lines::Lines::new(input, options)?.lossy();
    if format == Format::JsonLines {
        let mut table = JsonLines::of(lines, options)?;
        while table.read_value()?.is_some() {}
        return Ok(table.counts());
    }
    let mut table = Csv::of(lines, format, options)?;
    let mut row = Record::default();
    while table.read(&mut row)? {}
    Ok(table.counts())
}
