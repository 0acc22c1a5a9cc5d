//! Files that users write for the simulator: reading them within limits, and mistakes with their line.

pub mod units;

use std::fmt;
use std::fs::File;
use std::io::Read;
use std::path::Path;

use ipfs_kit_core::error_code::Code;
use serde::de::DeserializeOwned;

/// Largest file.
pub const BYTES_MAX: u64 = 4 << 20;
/// Deepest nesting; the formats need five levels.
const DEPTH_MAX: usize = 10;
/// Most keys, values, starts and ends.
const EVENTS_MAX: usize = 500_000;

/// Why a file can't be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct Mistake {
    /// The stable code.
    pub code: Code,
    /// From 1; `None` if it concerns the whole file.
    pub line: Option<u64>,
    /// What is wrong, and what to do.
    pub message: String,
}

impl Mistake {
    /// A mistake in the file's content. Line 0 stands for no line.
    pub fn at(line: u64, message: impl Into<String>) -> Self {
        Self { code: Code::Usage, line: (line > 0).then_some(line), message: message.into() }
    }

    fn of_file(code: Code, message: String) -> Self {
        Self { code, line: None, message }
    }
}

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            Some(line) => write!(f, "line {line}: {}", self.message),
            None => f.write_str(&self.message),
        }
    }
}

/// Reads a file of UTF-8, or of UTF-16 with a byte order mark.
pub fn read(path: &Path) -> Result<String, Mistake> {
    let mut bytes = Vec::new();
    File::open(path)
        .and_then(|file| file.take(BYTES_MAX + 1).read_to_end(&mut bytes))
        .map_err(|error| Mistake::of_file(Code::Path, format!("it can't be read: {error}")))?;
    if bytes.len() as u64 > BYTES_MAX {
        let message = format!("it is over the limit of {} MiB", BYTES_MAX >> 20);
        return Err(Mistake::of_file(Code::TooLarge, message));
    }
    ipfs_kit_content::text::decode(bytes)
        .ok_or_else(|| Mistake::at(0, "it is not Unicode text; save it as UTF-8"))
}

/// Parses YAML or JSON.
pub fn parse<T: DeserializeOwned>(text: &str) -> Result<T, Mistake> {
    ipfs_kit_yaml::parse(text, DEPTH_MAX, EVENTS_MAX).map_err(|error| {
        let line = error.location().map_or(0, |location| location.line());
        Mistake::at(line, ipfs_kit_yaml::message(&error, text))
    })
}
