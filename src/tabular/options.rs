//! What a caller says about a table, and what it learns.

use encoding_rs::Encoding;

use crate::number::Mark;

/// A kind of text table.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Format {
    /// A header and rows, normally separated by commas.
    Csv,
    /// A header and rows, normally separated by tabs.
    Tsv,
    /// A JSON value on each line.
    JsonLines,
}

impl Format {
    /// The format of this name or file extension.
    pub fn named(name: &str) -> Option<Self> {
        match name.to_ascii_lowercase().as_str() {
            "csv" => Some(Self::Csv),
            "tsv" => Some(Self::Tsv),
            "jsonl" | "ndjson" => Some(Self::JsonLines),
            _ => None,
        }
    }

    /// Its usual file extension.
    pub fn extension(self) -> &'static str {
        match self {
            Self::Csv => "csv",
            Self::Tsv => "tsv",
            Self::JsonLines => "jsonl",
        }
    }

    /// The separator that is written, and preferred when reading.
    pub fn separator(self) -> u8 {
        if self == Self::Tsv { b'\t' } else { b',' }
    }
}

/// Overrides for what is otherwise detected.
#[derive(Clone, Copy, Default, Debug)]
pub struct Options {
    /// The ASCII character between fields.
    pub separator: Option<u8>,
    /// The encoding of a file without a byte order mark.
    pub encoding: Option<&'static Encoding>,
    /// The number of lines above the header. With it, the header is taken as it is.
    pub skip: Option<u64>,
    /// The decimal mark of numbers.
    pub decimal: Option<Mark>,
    /// Whether quotation marks are ordinary characters.
    pub is_unquoted: bool,
}

/// What has been read so far.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Counts {
    /// Rows, without the header.
    pub rows: u64,
    /// Rows that were left out because they hold only separators and white space.
    pub blank_rows: u64,
}
