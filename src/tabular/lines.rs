//! The numbered lines of a text, with a look ahead.

use std::collections::VecDeque;
use std::io::{BufRead, Read};
use std::mem::take;

use encoding_rs::Encoding;

use crate::decode::decoded;
use crate::error::Error;
use crate::options::Options;

/// The longest line, and the longest row that spans several.
pub const ROW_BYTES_MAX: usize = 128 << 20;
/// How much of a table decides its layout.
const SAMPLE_LINES: usize = 1000;
const SAMPLE_BYTES: usize = 256 << 10;

pub(crate) struct Lines<'a> {
    input: Box<dyn BufRead + 'a>,
    encoding: &'static Encoding,
    is_lossy: bool,
    ahead: VecDeque<String>,
    /// The number of the line that was returned last.
    pub(crate) number: u64,
}

impl<'a> Lines<'a> {
    pub(crate) fn new(input: impl Read + 'a, options: &Options) -> Result<Self, Error> {
        let (input, encoding) = decoded(input, options.encoding)?;
        Ok(Self { input, encoding, is_lossy: false, ahead: VecDeque::new(), number: 0 })
    }

    /// Replaces malformed bytes instead of failing.
    pub(crate) fn lossy(self) -> Self {
        Self { is_lossy: true, ..self }
    }

    /// Passes over the lines that `skip=` names.
    pub(crate) fn skip(&mut self, count: u64) -> Result<(), Error> {
        let mut line = String::new();
        for _ in 0..count {
            if !self.next(&mut line)? {
                return Err(Error::at(self.number, format!("is the last one, but skip={count}")));
            }
        }
        Ok(())
    }

    /// The next lines, which are returned again later.
    pub(crate) fn sample(&mut self) -> Result<&[String], Error> {
        let mut bytes: usize = self.ahead.iter().map(String::len).sum();
        // However long they are, a header and a row.
        while self.ahead.len() < SAMPLE_LINES && (bytes < SAMPLE_BYTES || self.ahead.len() < 2) {
            let mut line = String::new();
            if !self.read(&mut line)? {
                break;
            }
            bytes += line.len();
            self.ahead.push_back(line);
        }
        Ok(self.ahead.make_contiguous())
    }

    /// Replaces `line` with the next one, including its LF, CRLF or CR. False at the end.
    pub(crate) fn next(&mut self, line: &mut String) -> Result<bool, Error> {
        match self.ahead.pop_front() {
            Some(next) => *line = next,
            None if self.read(line)? => {}
            None => return Ok(false),
        }
        self.number += 1;
        Ok(true)
    }

    fn read(&mut self, line: &mut String) -> Result<bool, Error> {
        let number = self.number + self.ahead.len() as u64 + 1;
        let mut bytes = take(line).into_bytes();
        bytes.clear();
        loop {
            let piece = self.input.fill_buf()?;
            let end = memchr::memchr2(b'\n', b'\r', piece);
            let len = end.map_or(piece.len(), |end| end + 1);
            if bytes.len() + len > ROW_BYTES_MAX {
                return Err(too_long(number));
            }
            bytes.extend_from_slice(&piece[..len]);
            self.input.consume(len);
            if end.is_some() || len == 0 {
                break;
            }
        }
        if bytes.ends_with(b"\r") && self.input.fill_buf()?.starts_with(b"\n") {
            bytes.push(b'\n');
            self.input.consume(1);
        }
        let (is_end, has_nul) = (bytes.is_empty(), memchr::memchr(0, &bytes).is_some());
        *line = match String::from_utf8(bytes) {
            Ok(text) if !has_nul => text,
            Err(error) if !has_nul && self.is_lossy => {
                String::from_utf8_lossy(error.as_bytes()).into_owned()
            }
            _ => {
                let problem = format!(
                    "is not {} text{}; name its encoding, such as encoding=windows-1252",
                    self.encoding.name(),
                    if has_nul { " (it has a NUL byte)" } else { "" },
                );
                return Err(Error::at(number, problem));
            }
        };
        Ok(!is_end)
    }
}

pub(crate) fn too_long(line: u64) -> Error {
    Error::at(line, format!("starts a row of more than {} MiB", ROW_BYTES_MAX >> 20))
}

/// A line without its end, and without the byte order mark that joining files leaves at its start.
pub(crate) fn content(line: &str) -> &str {
    line.trim_start_matches('\u{feff}').trim_end_matches(['\n', '\r'])
}
