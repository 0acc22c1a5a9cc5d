//! The arguments that say how tables are read, and the report of what reading has left out or changed.

use std::io::{self, ErrorKind};
use std::path::Path;

use ipfs_kit_model::task::job::JobFailure;
use ipfs_kit_tabular::{Counts, Csv, Encoding, Format, JsonLines, Mark, Options};

use super::arguments::Arguments;
use super::files::Input;

pub(super) const FORMATS: &str = "csv, tsv or jsonl";

pub(super) fn invalid(reason: impl Into<String>) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, reason.into())
}

/// The format that a file's extension names.
pub(super) fn format_named_by(path: &Path) -> Option<Format> {
    Format::named(path.extension()?.to_str()?)
}

/// How the tables of a job are read.
pub(super) struct Reading {
    from: Option<Format>,
    pub(super) options: Options,
}

impl Reading {
    pub(super) const KEYS: [&'static str; 6] =
        ["from", "separator", "encoding", "skip", "decimal", "quote"];

    pub(super) fn parse(arguments: &Arguments<'_>) -> Result<Self, JobFailure> {
        let encoding = |label: &str| Encoding::for_label_no_replacement(label.as_bytes());
        let decimal = |word| match word {
            "point" | "." => Some(Mark::Point),
            "comma" | "," => Some(Mark::Comma),
            _ => None,
        };
        let separators = "comma, semicolon, tab, pipe, space or one ASCII character";
        let options = Options {
            separator: arguments.value("separator", separators, separator)?,
            encoding: arguments.value("encoding", "a name such as windows-1252", encoding)?,
            skip: arguments.value("skip", "a number of lines", |text| text.parse().ok())?,
            decimal: arguments.value("decimal", "point or comma", decimal)?,
            is_unquoted: arguments.is("quote", "none")?,
        };
        Ok(Self { from: arguments.value("from", FORMATS, Format::named)?, options })
    }

    /// `None` if the file is not known to be a table.
    pub(super) fn format(&self, input: &Input) -> Option<Format> {
        self.from.or_else(|| format_named_by(&input.name))
    }

    pub(super) fn required_format(&self, input: &Input) -> io::Result<Format> {
        self.format(input).ok_or_else(|| {
            invalid(
                "its format can't be inferred from its name; give from=csv, from=tsv or from=jsonl",
            )
        })
    }

    pub(super) fn csv(&self, input: &Input, format: Format) -> io::Result<Csv<'static>> {
        let table = Csv::new(input.open()?, format, &self.options)?;
        for column in table.converted() {
            input.report(format_args!(
                "replaced the decimal commas of column {column:?} with points; decimal=point keeps them"
            ));
        }
        Ok(table)
    }

    pub(super) fn json_lines(&self, input: &Input) -> io::Result<JsonLines<'static>> {
        Ok(JsonLines::new(input.open()?, &self.options)?)
    }
}

pub(super) fn report_blank_rows(input: &Input, counts: Counts) {
    if counts.blank_rows > 0 {
        input.report(format_args!("blank rows left out: {}", counts.blank_rows));
    }
}

fn separator(word: &str) -> Option<u8> {
    match word.as_bytes() {
        b"comma" => Some(b','),
        b"semicolon" => Some(b';'),
        b"tab" | b"\\t" => Some(b'\t'),
        b"pipe" => Some(b'|'),
        b"space" => Some(b' '),
        [b'"' | b'\n' | b'\r'] => None,
        [ascii] => Some(*ascii),
        _ => None,
    }
}
