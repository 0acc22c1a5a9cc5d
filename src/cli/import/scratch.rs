//! Scratch space in the system's temporary directory.

use std::cell::OnceCell;
use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::FileExt;

use ipfs_kit_content::import::{Scratch, SinkError};
use ipfs_kit_content::walk::ScratchError;
use ipfs_kit_core::error_code::Code;

use crate::error::CliError;

/// A file without a name, which is created on first use.
#[derive(Default)]
pub struct TempScratch(OnceCell<io::Result<File>>);

impl TempScratch {
    fn file(&self) -> Result<&File, SinkError> {
        self.0
            .get_or_init(tempfile::tempfile)
            .as_ref()
            .map_err(|error| SinkError::new(error.to_string()))
    }
}

impl Scratch for TempScratch {
    fn append(&self, bytes: &[u8]) -> Result<(), SinkError> {
        self.file()?.write_all(bytes).map_err(SinkError::new)
    }

    fn read_at(&self, offset: u64, buffer: &mut [u8]) -> Result<(), SinkError> {
        self.file()?.read_exact_at(buffer, offset).map_err(SinkError::new)
    }
}

impl From<ScratchError> for CliError {
    fn from(error: ScratchError) -> Self {
        Self::new(Code::TooLarge, error.to_string()).hint(
            "set TMPDIR to a directory with 32 free bytes for each block, and run the import again",
        )
    }
}
