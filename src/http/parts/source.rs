//! Hands the entries of an upload to the importer's thread. Content is passed in the buffers in which it arrived.

use std::io::{self, Read};

use bytes::{Buf, Bytes};
use ipfs_kit_interface::{Attributes, ImportError, ImportSink, ImportSource};
use tokio::sync::{mpsc, oneshot};

/// Pieces between the connection and the importer. Each holds at most one read from the socket, about 400 KiB.
const PIECES_MAX: usize = 32;

/// Paths are relative to the root of the import.
pub(super) enum Piece {
    Directory(Vec<u8>, Attributes),
    /// The last field is the target.
    Symlink(Vec<u8>, Attributes, Bytes),
    /// `Data` follows, up to `EndOfFile`.
    File(Vec<u8>, Attributes),
    Data(Bytes),
    EndOfFile,
    /// Without this mark the import fails, so that a part of a tree never passes for the whole.
    End,
}

pub(super) struct Source {
    started: oneshot::Sender<()>,
    pieces: mpsc::Receiver<Piece>,
}

/// A source, the sender of its pieces, and a signal that the node has accepted the import and begun to read.
pub(super) fn source() -> (Source, mpsc::Sender<Piece>, oneshot::Receiver<()>) {
    let (sender, pieces) = mpsc::channel(PIECES_MAX);
    let (started, has_started) = oneshot::channel();
    (Source { started, pieces }, sender, has_started)
}

impl ImportSource for Source {
    fn drive(self: Box<Self>, sink: &mut dyn ImportSink) -> Result<(), ImportError> {
        let Self { started, mut pieces } = *self;
        started.send(()).map_err(|()| ImportError::Cancelled)?;
        loop {
            match pieces.blocking_recv() {
                Some(Piece::Directory(path, attributes)) => sink.directory(&path, attributes)?,
                Some(Piece::Symlink(path, attributes, target)) => {
                    sink.symlink(&path, attributes, &target)?;
                }
                Some(Piece::File(path, attributes)) => {
                    let mut content =
                        Content { pieces: &mut pieces, rest: Bytes::new(), has_ended: false };
                    sink.file(&path, attributes, &mut content)?;
                }
                Some(Piece::End) => return Ok(()),
                Some(Piece::Data(_) | Piece::EndOfFile) | None => {
                    return Err(ImportError::Cancelled);
                }
            }
        }
    }
}

struct Content<'a> {
    pieces: &'a mut mpsc::Receiver<Piece>,
    rest: Bytes,
    has_ended: bool,
}

impl Read for Content<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.rest.is_empty() && !self.has_ended {
            match self.pieces.blocking_recv() {
                Some(Piece::Data(data)) => self.rest = data,
                Some(Piece::EndOfFile) => self.has_ended = true,
                _ => return Err(io::Error::other("the upload was interrupted")),
            }
        }
        let len_bytes = buffer.len().min(self.rest.len());
        self.rest.copy_to_slice(&mut buffer[..len_bytes]);
        Ok(len_bytes)
    }
}
