//! Splits lines into fields, as RFC 4180 describes.
//!
//! The common CSV libraries accept any use of quotation marks, so that one stray mark silently merges rows. This
//! splitter reports it.

use crate::error::Error;
use crate::lines::{ROW_BYTES_MAX, content, too_long};

const FIELDS_MAX: usize = 1 << 20;
const QUOTE_ADVICE: &str = "close or double the quote, or give quote=none";

/// The fields of one row.
#[derive(Clone, Default, Debug)]
pub struct Record {
    text: String,
    ends: Vec<usize>,
    line: u64,
    has_quotes: bool,
}

impl Record {
    /// The line on which it starts, from 1.
    pub fn line(&self) -> u64 {
        self.line
    }

    /// The number of fields.
    pub fn width(&self) -> usize {
        self.ends.len()
    }

    /// A field; empty beyond the last one.
    pub fn get(&self, column: usize) -> &str {
        let Some(&end) = self.ends.get(column) else { return "" };
        &self.text[column.checked_sub(1).map_or(0, |before| self.ends[before])..end]
    }

    /// All fields.
    pub fn iter(&self) -> impl Iterator<Item = &str> + Clone {
        (0..self.width()).map(|column| self.get(column))
    }

    /// Whether it has only separators and white space. A quoted empty field is a value.
    pub(crate) fn is_blank(&self) -> bool {
        !self.has_quotes && self.text.trim_start().is_empty()
    }

    pub(crate) fn begin(&mut self, line: u64) {
        self.text.clear();
        self.ends.clear();
        (self.line, self.has_quotes) = (line, false);
    }

    /// Ends the current field with this text.
    pub(crate) fn push(&mut self, rest: &str) {
        self.text.push_str(rest);
        self.ends.push(self.text.len());
    }
}

/// How fields are written.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Dialect {
    pub(crate) separator: u8,
    pub(crate) is_unquoted: bool,
    /// Whether spaces around a separator belong to it.
    pub(crate) is_padded: bool,
}

impl Dialect {
    /// Adds a line to a record, and says whether the record is complete. `continues`: it was not after the last line.
    pub(crate) fn split(
        self,
        line: &str,
        continues: bool,
        record: &mut Record,
    ) -> Result<bool, Error> {
        if record.text.len() + line.len() > ROW_BYTES_MAX {
            return Err(too_long(record.line));
        }
        let body = content(line);
        let line_end = &line[line.trim_end_matches(['\n', '\r']).len()..];
        let (mut rest, mut is_open) = (body, continues);
        loop {
            let field =
                if self.is_padded && !is_open { rest.trim_start_matches(' ') } else { rest };
            let opened = field.strip_prefix('"').filter(|_| !self.is_unquoted);
            let start = record.text.len();
            if let Some(inside) = if is_open { Some(field) } else { opened } {
                record.has_quotes = true;
                let Some(after) = unquote(inside, &mut record.text) else {
                    record.text.push_str(line_end);
                    return Ok(false);
                };
                let (extra, next) = self.until_separator(after);
                if extra.trim_matches(' ').is_empty() {
                    record.push("");
                } else if is_open || record.text[start..].contains(char::from(self.separator)) {
                    return Err(Error::at(
                        record.line,
                        format!("has a stray quote; {QUOTE_ADVICE}"),
                    ));
                } else {
                    // As in `"Big" Al`: the quotes are part of the text.
                    record.text.truncate(start);
                    record.push(self.until_separator(field).0);
                }
                let Some(next) = next else { return Ok(true) };
                (rest, is_open) = (next, false);
            } else {
                let (text, next) = self.until_separator(field);
                record.push(if self.is_padded { text.trim_end_matches(' ') } else { text });
                let Some(next) = next else { return Ok(true) };
                rest = next;
            }
            if record.ends.len() == FIELDS_MAX {
                return Err(Error::at(record.line, format!("has more than {FIELDS_MAX} fields")));
            }
        }
    }

    fn until_separator(self, text: &str) -> (&str, Option<&str>) {
        match text.bytes().position(|byte| byte == self.separator) {
            Some(at) => (&text[..at], Some(&text[at + 1..])),
            None => (text, None),
        }
    }
}

/// Copies text up to the closing quote, and returns what follows it; `None` if there is none.
fn unquote<'a>(mut inside: &'a str, into: &mut String) -> Option<&'a str> {
    while let Some((text, after)) = inside.split_once('"') {
        into.push_str(text);
        let Some(more) = after.strip_prefix('"') else { return Some(after) };
        into.push('"');
        inside = more;
    }
    into.push_str(inside);
    None
}

pub(crate) fn unclosed(line: u64) -> Error {
    Error::at(line, format!("opens a quote that is never closed; {QUOTE_ADVICE}"))
}
