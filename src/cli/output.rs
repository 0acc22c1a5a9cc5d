//! Standard output: tables for people, JSON for programs, both streamed.
//!
//! Rows are `serde_json::Value`s. JSON forms print them whole; a table prints the columns that the
//! command names. Tables are laid out a page at a time, so that a million rows need no more memory than
//! a thousand.

use std::fs::File;
use std::io::{self, Write};

use ipfs_kit_config::quantity::display_size;
use serde_json::Value;
use unicode_width::UnicodeWidthStr;

use super::plain::{printable, printable_json, printable_lines};

/// Rows of a table that are laid out together.
const PAGE_ROWS: usize = 256;
/// Spaces between two columns.
const GAP: usize = 2;

/// How data is printed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Format {
    /// Aligned columns
    #[default]
    Table,
    /// One JSON document: an array for lists, an object otherwise
    Json,
    /// One JSON object per line, written as soon as it is available
    Ndjson,
}

/// A column of a table: where its value lies in a row, and how it is shown.
#[derive(Clone, Copy, Debug)]
pub struct Column {
    /// Heading.
    pub title: &'static str,
    /// JSON pointer into the row.
    pub pointer: &'static str,
    /// Form.
    pub show: Show,
}

impl Column {
    /// A column whose value is shown as it is.
    pub const fn text(title: &'static str, pointer: &'static str) -> Self {
        Self { title, pointer, show: Show::Text }
    }

    /// A column in a form of its own.
    pub const fn shown(title: &'static str, pointer: &'static str, show: Show) -> Self {
        Self { title, pointer, show }
    }

    fn cell(&self, row: &Value) -> String {
        let value = row.pointer(self.pointer).unwrap_or(&Value::Null);
        match self.show {
            Show::Text => text(value),
            Show::Size => value.as_u64().map_or_else(|| text(value), display_size),
            Show::Millis => value.as_u64().map_or_else(|| text(value), display_millis),
            Show::Time => value.as_u64().map_or_else(|| text(value), display_time),
            Show::Custom(render) => render(row),
        }
    }
}

/// Form of a cell.
#[derive(Clone, Copy, Debug)]
pub enum Show {
    /// As it is; lists with commas, nothing as `-`.
    Text,
    /// Bytes, rounded.
    Size,
    /// A span in milliseconds, in its two largest units.
    Millis,
    /// Milliseconds since 1970, as UTC.
    Time,
    /// From the whole row.
    Custom(fn(&Value) -> String),
}

/// A value as plain text for a cell. Control characters can't reach the terminal.
pub fn text(value: &Value) -> String {
    match value {
        Value::Null => "-".to_owned(),
        Value::String(text) if text.is_empty() => "-".to_owned(),
        Value::String(text) => printable(text).into_owned(),
        Value::Array(items) if items.is_empty() => "-".to_owned(),
        Value::Array(items) => items.iter().map(text).collect::<Vec<_>>().join(", "),
        Value::Object(_) => printable(&value.to_string()).into_owned(),
        other => other.to_string(),
    }
}

/// An identifier in hexadecimal, whether it comes as text or as a list of bytes.
pub fn identifier(value: &Value) -> String {
    match value {
        Value::Array(bytes) => {
            bytes.iter().map(|byte| format!("{:02x}", byte.as_u64().unwrap_or_default())).collect()
        }
        other => text(other),
    }
}

/// A span in its two largest units: `3d 4h`, `2m 5s`, `1.5s`, `12ms`.
pub fn display_millis(millis: u64) -> String {
    let (seconds, minutes, hours, days) =
        (millis / 1000, millis / 60_000, millis / 3_600_000, millis / 86_400_000);
    match millis {
        0..1000 => format!("{millis}ms"),
        1000..60_000 => format!("{}.{}s", seconds, millis % 1000 / 100),
        60_000..3_600_000 => format!("{minutes}m {}s", seconds % 60),
        3_600_000..86_400_000 => format!("{hours}h {}m", minutes % 60),
        _ => format!("{days}d {}h", hours % 24),
    }
}

/// A moment as UTC, to the second: `2026-11-22 18:59:14`.
pub fn display_time(unix_ms: u64) -> String {
    let time = chrono::DateTime::from_timestamp((unix_ms / 1000).cast_signed(), 0);
    time.map_or_else(|| format!("{unix_ms} ms after 1970"), |it| it.naive_utc().to_string())
}

/// Where data goes, in the chosen format.
pub struct Output<W: Write> {
    out: W,
    format: Format,
    /// The same place, open.
    file: Option<File>,
}

impl<W: Write> Output<W> {
    /// Prints to `out`.
    pub fn new(out: W, format: Format) -> Self {
        Self { out, format, file: None }
    }

    /// With another handle to where `out` leads, if there is one.
    #[must_use]
    pub fn with_file(self, file: Option<File>) -> Self {
        Self { file, ..self }
    }

    /// Where it goes, open, for somebody else to write there; what was printed before is there.
    pub fn file(&mut self) -> io::Result<Option<&File>> {
        self.out.flush()?;
        Ok(self.file.as_ref())
    }

    /// The chosen format.
    pub fn format(&self) -> Format {
        self.format
    }

    /// Begins a list.
    pub fn rows(&mut self, columns: &'static [Column]) -> Rows<'_, W> {
        Rows { output: self, columns, page: Vec::new(), widths: vec![0; columns.len()], count: 0 }
    }

    /// Prints one thing: its fields below each other, or the whole object.
    pub fn record(&mut self, value: &Value, fields: &[Column]) -> io::Result<()> {
        match self.format {
            Format::Table => {
                let width = fields.iter().map(|field| field.title.len()).max().unwrap_or(0);
                for field in fields {
                    writeln!(self.out, "{:width$}  {}", field.title, field.cell(value))?;
                }
            }
            Format::Json => writeln!(self.out, "{}", printable_json(&format!("{value:#}")))?,
            Format::Ndjson => writeln!(self.out, "{}", printable_json(&value.to_string()))?,
        }
        self.out.flush()
    }

    /// Prints one line for people, whatever stands in it.
    pub fn line(&mut self, text: &str) -> io::Result<()> {
        self.prose(&format!("{}\n", printable(text)))
    }

    /// Prints lines for people: prose that is itself the answer, such as help.
    pub fn prose(&mut self, text: &str) -> io::Result<()> {
        self.out.write_all(printable_lines(text).as_bytes())?;
        self.out.flush()
    }

    /// Raw bytes, for `cat`.
    pub fn bytes(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.out.write_all(bytes)
    }

    /// Hands everything on.
    pub fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

/// A list being printed. [`Rows::finish`] must be called, or its end is missing.
#[must_use]
pub struct Rows<'a, W: Write> {
    output: &'a mut Output<W>,
    columns: &'static [Column],
    /// The cells of a page, row after row.
    page: Vec<String>,
    /// Of the widest cell in each column so far.
    widths: Vec<usize>,
    count: u64,
}

impl<W: Write> Rows<'_, W> {
    /// Prints a row, or keeps it for its page.
    pub fn push(&mut self, row: &Value) -> io::Result<()> {
        let first = self.count == 0;
        self.count += 1;
        match self.output.format {
            Format::Table => {
                if first {
                    self.push_head();
                }
                self.page.extend(self.columns.iter().map(|column| column.cell(row)));
                if self.count.is_multiple_of(PAGE_ROWS as u64) { self.flush_page() } else { Ok(()) }
            }
            Format::Json => {
                let lead = if first { "[\n" } else { ",\n" };
                write!(self.output.out, "{lead}{}", printable_json(&row.to_string()))
            }
            Format::Ndjson => {
                writeln!(self.output.out, "{}", printable_json(&row.to_string()))?;
                self.output.out.flush()
            }
        }
    }

    /// Prints the end of the list; says how many rows there were.
    pub fn finish(mut self) -> io::Result<u64> {
        match self.output.format {
            Format::Table => {
                if self.count == 0 {
                    self.push_head();
                }
                self.flush_page()?;
            }
            Format::Json if self.count == 0 => writeln!(self.output.out, "[]")?,
            Format::Json => writeln!(self.output.out, "\n]")?,
            Format::Ndjson => {}
        }
        self.output.out.flush()?;
        Ok(self.count)
    }

    fn push_head(&mut self) {
        self.page.extend(self.columns.iter().map(|column| column.title.to_owned()));
    }

    /// Later pages are at least as wide as the ones before, so that columns stay below each other.
    fn flush_page(&mut self) -> io::Result<()> {
        let columns = self.columns.len();
        let own_widths: Vec<usize> = self.page.iter().map(|cell| cell.width()).collect();
        for (at, width) in own_widths.iter().enumerate() {
            let widest = &mut self.widths[at % columns];
            *widest = (*widest).max(*width);
        }
        let mut line = String::new();
        for (row, own_widths) in self.page.chunks(columns).zip(own_widths.chunks(columns)) {
            line.clear();
            for ((cell, own), widest) in row.iter().zip(own_widths).zip(&self.widths) {
                line.push_str(cell);
                line.extend(std::iter::repeat_n(' ', widest - own + GAP));
            }
            writeln!(self.output.out, "{}", line.trim_end())?;
        }
        self.page.clear();
        self.output.out.flush()
    }
}

#[cfg(test)]
mod tests;
