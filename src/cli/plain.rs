//! Text on its way to people: names, addresses and reasons in it come from others, and neither steer a terminal
//! nor look like a line of ours. Whatever this program says on standard error, in its log or in a table passes here.

use std::io::{self, Write};

pub use ipfs_kit_content::printable::{printable, printable_json, printable_lines};

/// Says one line on standard error.
pub fn say(line: &str) {
    // In one piece, so that other processes write before or after it. Where nobody listens, nothing is lost.
    let _ = io::stderr().write_all(format!("{}\n", printable(line)).as_bytes());
}

/// Where a log goes that writes each event as a whole: each is one line there.
#[derive(Clone, Copy, Debug)]
pub struct LogLines<W> {
    /// Whether events are JSON objects.
    pub json: bool,
    /// Where the lines go.
    pub out: W,
}

impl<W> LogLines<W> {
    fn line(&self, event: &[u8]) -> String {
        let text = String::from_utf8_lossy(event);
        let text = text.strip_suffix('\n').unwrap_or(&text);
        let line = if self.json { printable_json(text) } else { printable(text) };
        format!("{line}\n")
    }
}

impl<W: Write> Write for LogLines<W> {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        let line = self.line(event);
        self.out.write_all(line.as_bytes())?;
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

#[cfg(test)]
mod tests;
