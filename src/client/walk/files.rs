//! Files on their way into an archive, or from hand to hand.

use std::ffi::OsString;
use std::fs::{File, Metadata};
use std::io::{self, Read, Write};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::FileExt;
use std::os::unix::net::UnixStream;
use std::path::Path;

use ipfs_kit_content::unixfs::Attributes;

use super::{Preserve, REPLACED, WalkError, changed, unreadable};
use crate::handover::{self, Outcome};
use crate::open_folder::is_something_else;
use crate::tarball::{self, EntryKind};

/// Bytes read from a file at once.
pub(super) const READ_LEN_BYTES: usize = 256 * 1024;
/// A file of this size is handed over where that is possible: below, waiting for the node costs more than
/// the copies that it saves.
const HANDED_LEN_BYTES_MIN: u64 = 4 * 1024 * 1024;

/// Why an entry is not in the archive, before its path is known.
pub(super) enum Trouble {
    /// It can't be opened or read.
    Read(io::Error),
    /// It did not stay as it was.
    Changed(&'static str),
    /// It is not the entry's fault.
    Other(WalkError),
}

impl Trouble {
    pub(super) fn at(self, path: &Path) -> WalkError {
        match self {
            // Its folder said that it is what was to be opened.
            Self::Read(error) if is_something_else(&error) => changed(path, REPLACED),
            Self::Read(error) => unreadable(path, error),
            Self::Changed(how) => changed(path, how),
            Self::Other(error) => error,
        }
    }
}

impl From<io::Error> for Trouble {
    fn from(error: io::Error) -> Self {
        Self::Read(error)
    }
}

impl From<WalkError> for Trouble {
    fn from(error: WalkError) -> Self {
        Self::Other(error)
    }
}

/// Where entries go.
pub(super) struct Sink<'a> {
    /// Where large files are handed over.
    to: Option<&'a UnixStream>,
    preserve: Preserve,
    out: &'a mut dyn Write,
    on_bytes: &'a mut dyn FnMut(u64),
    buffer: Vec<u8>,
}

impl<'a> Sink<'a> {
    pub(super) fn new(
        to: Option<&'a UnixStream>,
        preserve: Preserve,
        out: &'a mut dyn Write,
        on_bytes: &'a mut dyn FnMut(u64),
    ) -> Self {
        Self { to, preserve, out, on_bytes, buffer: vec![0; READ_LEN_BYTES] }
    }

    pub(super) fn write(&mut self, bytes: &[u8]) -> Result<(), WalkError> {
        self.out.write_all(bytes).map_err(|source| WalkError::Stopped { source })
    }

    pub(super) fn flush(&mut self) -> Result<(), WalkError> {
        self.out.flush().map_err(|source| WalkError::Stopped { source })
    }

    /// Writes the entry of what is no file; it is open for what is told of it.
    pub(super) fn header(
        &mut self,
        names: &[OsString],
        kind: &EntryKind,
        entry: &File,
    ) -> Result<(), Trouble> {
        let attributes = match self.preserve {
            Preserve { mode: false, mtime: false } => Attributes::default(),
            preserve => preserve.of(&entry.metadata()?),
        };
        self.write_header(names, kind, attributes)
    }

    fn write_header(
        &mut self,
        names: &[OsString],
        kind: &EntryKind,
        attributes: Attributes,
    ) -> Result<(), Trouble> {
        let names: Vec<&[u8]> = names.iter().map(|name| name.as_bytes()).collect();
        Ok(self.write(&tarball::entry_header_with(&names, kind, attributes))?)
    }

    /// Writes a file's entry; says how many bytes it has.
    pub(super) fn file(
        &mut self,
        bytes_before: u64,
        names: &[OsString],
        mut file: File,
    ) -> Result<u64, Trouble> {
        let before = file.metadata()?;
        if !before.is_file() {
            return Err(Trouble::Changed(REPLACED));
        }
        let size_bytes = before.len();
        match self.to.filter(|_| size_bytes >= HANDED_LEN_BYTES_MIN) {
            Some(to) => self.hand_over(to, names, &file, &before)?,
            None => self.copy(bytes_before, names, &mut file, &before)?,
        }
        (self.on_bytes)(bytes_before + size_bytes);
        if file.read_at(&mut [0], size_bytes)? > 0 {
            return Err(Trouble::Changed("it grew"));
        }
        if file.metadata()?.modified().ok() != before.modified().ok() {
            return Err(Trouble::Changed("it was modified"));
        }
        Ok(size_bytes)
    }

    fn copy(
        &mut self,
        bytes_before: u64,
        names: &[OsString],
        file: &mut File,
        metadata: &Metadata,
    ) -> Result<(), Trouble> {
        let size_bytes = metadata.len();
        self.write_header(names, &EntryKind::File { size_bytes }, self.preserve.of(metadata))?;
        let mut buffer = std::mem::take(&mut self.buffer);
        let mut left_bytes = size_bytes;
        while left_bytes > 0 {
            let want = buffer.len().min(usize::try_from(left_bytes).unwrap_or(usize::MAX));
            let read = read_some(file, &mut buffer[..want])?;
            if read == 0 {
                return Err(Trouble::Changed("it shrank"));
            }
            self.write(&buffer[..read])?;
            left_bytes -= read as u64;
            (self.on_bytes)(bytes_before + size_bytes - left_bytes);
        }
        self.buffer = buffer;
        Ok(self.write(tarball::padding(size_bytes))?)
    }

    fn hand_over(
        &mut self,
        to: &UnixStream,
        names: &[OsString],
        file: &File,
        metadata: &Metadata,
    ) -> Result<(), Trouble> {
        self.write_header(names, &EntryKind::Handed, self.preserve.of(metadata))?;
        // The node looks for the file when it sees the entry.
        self.flush()?;
        match handover::give(to, file, metadata.len())
            .map_err(|source| WalkError::Stopped { source })?
        {
            Outcome::Taken => Ok(()),
            Outcome::Shorter => Err(Trouble::Changed("it shrank")),
            Outcome::Refused => {
                Err(WalkError::Stopped { source: io::ErrorKind::ConnectionAborted.into() }.into())
            }
        }
    }
}

fn read_some(file: &mut File, buffer: &mut [u8]) -> io::Result<usize> {
    loop {
        match file.read(buffer) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            result => return result,
        }
    }
}
