//! Why a table can't be read.

use std::io::{self, ErrorKind};

/// Why a table can't be read. Messages name options as `analyze` and `transform` take them.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The input can't be read.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The input is malformed or ambiguous.
    #[error("line {line} {problem}")]
    Invalid {
        /// The line in the file, from 1.
        line: u64,
        /// What is wrong with it, and what to do.
        problem: String,
    },
}

impl Error {
    /// An error in a line; `problem` continues the sentence "line 3 ...".
    pub fn at(line: u64, problem: impl Into<String>) -> Self {
        Self::Invalid { line, problem: problem.into() }
    }
}

impl From<Error> for io::Error {
    fn from(error: Error) -> Self {
        match error {
            Error::Io(error) => error,
            invalid => Self::new(ErrorKind::InvalidData, invalid),
        }
    }
}
