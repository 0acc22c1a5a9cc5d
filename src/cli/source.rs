//! A file or standard input that a command reads.

use std::fs::File;
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use ipfs_kit_client::Unsent;
use ipfs_kit_core::error_code::Code;
use tokio::time::Instant;

use super::error::CliError;

/// Bytes read from a source at once.
const READ_LEN_BYTES: usize = 256 * 1024;
/// A slow source would not fill a buffer before the node takes the upload for stalled.
const FLUSH_EVERY: Duration = Duration::from_millis(100);

/// A local file or standard input.
pub(super) struct Source {
    input: Box<dyn Read + Send>,
    path: PathBuf,
    /// Where it is known.
    pub(super) len_bytes: Option<u64>,
}

impl Source {
    /// Opens a path; `-` is standard input.
    pub(super) fn open(path: &Path) -> Result<Self, CliError> {
        if path == Path::new("-") {
            let input = Box::new(io::stdin());
            return Ok(Self { input, path: "standard input".into(), len_bytes: None });
        }
        let unreadable = |error: &io::Error| {
            let code =
                if error.kind() == io::ErrorKind::NotFound { Code::Path } else { Code::Source };
            CliError::new(code, format!("cannot read {}", path.display()))
                .because(error)
                .hint("specify a readable file, or - for standard input")
        };
        let file = File::open(path).map_err(|error| unreadable(&error))?;
        let metadata = file.metadata().map_err(|error| unreadable(&error))?;
        if metadata.is_dir() {
            let message = format!("{} is a directory, not a file", path.display());
            return Err(
                CliError::new(Code::Source, message).hint("use ipfs-kit add for directories")
            );
        }
        let len_bytes = metadata.is_file().then_some(metadata.len());
        Ok(Self { input: Box::new(file), path: path.to_owned(), len_bytes })
    }

    /// What is left of it.
    pub(super) fn into_read(self) -> impl Read {
        self.input
    }

    /// Everything, of which there may be `max` bytes.
    pub(super) fn read_whole(self, max: u64) -> Result<Vec<u8>, CliError> {
        self.read_bounded(max, "a block").map_err(|error| match error.code() {
            code if code == Code::TooLarge => {
                error.hint("use ipfs-kit add to split larger data into blocks")
            }
            _ => error,
        })
    }

    /// The same of `what`.
    pub(super) fn read_bounded(self, max: u64, what: &str) -> Result<Vec<u8>, CliError> {
        let mut bytes = Vec::new();
        let name = self.path.display();
        let mut bounded = self.input.take(max + 1);
        bounded.read_to_end(&mut bytes).map_err(|error| {
            CliError::new(Code::Source, format!("cannot read {name}")).because(&error)
        })?;
        if bytes.len() as u64 > max {
            let message = format!("{name} exceeds the limit of {max} bytes for {what}");
            return Err(CliError::new(Code::TooLarge, message));
        }
        Ok(bytes)
    }

    /// Copies everything; `on_bytes` hears how many bytes so far.
    pub(super) fn copy(
        mut self,
        out: &mut dyn Write,
        on_bytes: &mut dyn FnMut(u64),
    ) -> Result<(), Unsent<CliError>> {
        let mut buffer = vec![0; READ_LEN_BYTES];
        let (mut copied_bytes, mut flushed) = (0, Instant::now());
        loop {
            let read = match self.input.read(&mut buffer) {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                read => read.map_err(|error| {
                    let message = format!("cannot read {}", self.path.display());
                    Unsent::Source(CliError::new(Code::Source, message).because(&error))
                })?,
            };
            if read == 0 {
                return Ok(out.flush()?);
            }
            out.write_all(&buffer[..read])?;
            if flushed.elapsed() >= FLUSH_EVERY {
                out.flush()?;
                flushed = Instant::now();
            }
            copied_bytes += read as u64;
            on_bytes(copied_bytes);
        }
    }
}

#[cfg(test)]
mod tests;
