//! Bytes between blocking code and async code, with back-pressure both ways.
//!
//! A stream ends by an explicit mark. An end that just disappears is an error for the other one, so that
//! a part never passes as the whole.

use std::collections::VecDeque;
use std::io::{self, Read, Write};
use std::mem;
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use futures_util::Stream;
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::time::timeout;

/// Bytes in one chunk.
const CHUNK_LEN_BYTES: usize = 256 * 1024;
/// Chunks that wait in between: enough to keep both ends busy, little enough to forget.
const CHUNKS_MAX: usize = 8;
/// Pieces from this length on are sent as they are: copying them costs more than a chunk of their own.
const LARGE_BYTES: usize = 64 * 1024;
/// Chunks whose memory a writer waits for: those in between, and some that the reader still holds.
const KEPT_MAX: usize = 2 * CHUNKS_MAX;

/// A bounded pipe.
pub fn pipe() -> (PipeSender, PipeReceiver) {
    let (chunks, received) = mpsc::channel(CHUNKS_MAX);
    (PipeSender { chunks }, PipeReceiver { chunks: received })
}

/// The async sending end.
pub struct PipeSender {
    /// An empty chunk is the mark of the end.
    chunks: mpsc::Sender<Bytes>,
}

/// The receiver is gone; nothing that was sent matters to anybody.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the reader has closed the stream")]
pub struct Gone;

impl PipeSender {
    /// Sends some bytes, after waiting for room.
    pub async fn send(&self, bytes: Bytes) -> Result<(), Gone> {
        if bytes.is_empty() {
            return Ok(());
        }
        self.chunks.send(bytes).await.map_err(|_| Gone)
    }

    /// Marks the end: what was sent is all.
    pub async fn end(self) -> Result<(), Gone> {
        self.chunks.send(Bytes::new()).await.map_err(|_| Gone)
    }

    /// Waits until the receiver is gone.
    pub async fn gone(&self) {
        self.chunks.closed().await;
    }

    /// The same end for many small pieces.
    pub fn gathering(&self) -> Gathering<'_> {
        Gathering { sender: self, buffer: Buffer::new() }
    }

    /// The blocking form of this end; never on a thread that runs async code.
    pub fn into_blocking(self) -> BlockingWriter {
        BlockingWriter { chunks: self.chunks, buffer: Buffer::new() }
    }
}

/// Sends small pieces in large chunks, and large ones as they are.
pub struct Gathering<'a> {
    sender: &'a PipeSender,
    buffer: Buffer,
}

impl Gathering<'_> {
    /// Takes some bytes, after waiting for room if need be. They are sent by [`Gathering::flush`] at the latest.
    pub async fn push(&mut self, bytes: &Bytes) -> Result<(), Gone> {
        if bytes.len() >= LARGE_BYTES {
            self.flush().await?;
            return self.sender.send(bytes.clone()).await;
        }
        self.push_slice(bytes).await
    }

    /// The same for bytes that somebody else owns.
    pub async fn push_slice(&mut self, mut bytes: &[u8]) -> Result<(), Gone> {
        while !bytes.is_empty() {
            bytes = &bytes[self.buffer.fill(bytes)..];
            if self.buffer.is_full() {
                self.flush().await?;
            }
        }
        Ok(())
    }

    /// Sends what there is.
    pub async fn flush(&mut self) -> Result<(), Gone> {
        match self.buffer.take() {
            Some(chunk) => self.sender.send(chunk).await,
            None => Ok(()),
        }
    }
}

/// Where a chunk is put together.
struct Buffer {
    filling: BytesMut,
    /// The memory of chunks on their way, the oldest first, to be filled again once nobody reads it.
    /// Fresh memory for every chunk costs more than everything else that is done to it.
    sent: VecDeque<BytesMut>,
}

impl Buffer {
    fn new() -> Self {
        Self { filling: BytesMut::with_capacity(CHUNK_LEN_BYTES), sent: VecDeque::new() }
    }

    /// Takes as many of the bytes as there is room for.
    fn fill(&mut self, bytes: &[u8]) -> usize {
        let take = bytes.len().min(CHUNK_LEN_BYTES - self.filling.len());
        self.filling.extend_from_slice(&bytes[..take]);
        take
    }

    fn is_full(&self) -> bool {
        self.filling.len() == CHUNK_LEN_BYTES
    }

    /// What there is, if anything.
    fn take(&mut self) -> Option<Bytes> {
        if self.filling.is_empty() {
            return None;
        }
        let chunk = self.filling.split().freeze();
        let next = self.next_memory();
        self.sent.push_back(mem::replace(&mut self.filling, next));
        Some(chunk)
    }

    fn next_memory(&mut self) -> BytesMut {
        if let Some(mut oldest) = self.sent.pop_front() {
            if oldest.try_reclaim(CHUNK_LEN_BYTES) {
                return oldest;
            }
            if self.sent.len() < KEPT_MAX {
                self.sent.push_front(oldest);
            }
        }
        BytesMut::with_capacity(CHUNK_LEN_BYTES)
    }
}

/// The async receiving end.
pub struct PipeReceiver {
    chunks: mpsc::Receiver<Bytes>,
}

impl PipeReceiver {
    /// The chunks; the last item is an error if the sender disappeared.
    pub fn into_stream(self) -> impl Stream<Item = io::Result<Bytes>> + Send + 'static {
        futures_util::stream::unfold(Some(self.chunks), |chunks| async {
            let mut chunks = chunks?;
            match chunks.recv().await {
                Some(bytes) if bytes.is_empty() => None,
                Some(bytes) => Some((Ok(bytes), Some(chunks))),
                None => Some((Err(broke_off()), None)),
            }
        })
    }

    /// The blocking form of this end; never on a thread that runs async code.
    pub fn into_blocking(self) -> BlockingReader {
        BlockingReader { chunks: self.chunks, current: Bytes::new(), ended: false, patient: None }
    }

    /// The same, for a reader that waits for the next bytes no longer than that. Within a runtime.
    pub fn into_blocking_for(self, patience: Duration) -> BlockingReader {
        let patient = Some((Handle::current(), patience));
        BlockingReader { patient, ..self.into_blocking() }
    }
}

/// The error of a reader whose next bytes did not come.
pub fn stalled(patience: Duration) -> io::Error {
    let message = format!("no data received for {} s", patience.as_secs_f32());
    io::Error::new(io::ErrorKind::TimedOut, message)
}

fn broke_off() -> io::Error {
    io::Error::new(io::ErrorKind::UnexpectedEof, "the stream was interrupted")
}

/// The blocking writing end: what is written goes out in large chunks.
pub struct BlockingWriter {
    chunks: mpsc::Sender<Bytes>,
    buffer: Buffer,
}

impl BlockingWriter {
    /// Sends what is left and marks the end.
    pub fn finish(mut self) -> io::Result<()> {
        self.flush()?;
        self.send(Bytes::new())
    }

    fn send(&self, bytes: Bytes) -> io::Result<()> {
        self.chunks
            .blocking_send(bytes)
            .map_err(|_| io::Error::new(io::ErrorKind::BrokenPipe, Gone))
    }
}

impl Write for BlockingWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let take = self.buffer.fill(bytes);
        if self.buffer.is_full() {
            self.flush()?;
        }
        Ok(take)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.buffer.take().map_or(Ok(()), |chunk| self.send(chunk))
    }
}

/// The blocking reading end.
pub struct BlockingReader {
    chunks: mpsc::Receiver<Bytes>,
    current: Bytes,
    ended: bool,
    /// How long it waits, by whose clock; for ever without.
    patient: Option<(Handle, Duration)>,
}

impl BlockingReader {
    fn next(&mut self) -> io::Result<Bytes> {
        let next = match &self.patient {
            None => self.chunks.blocking_recv(),
            Some((runtime, patience)) => runtime
                .block_on(async { timeout(*patience, self.chunks.recv()).await })
                .map_err(|_| stalled(*patience))?,
        };
        next.ok_or_else(broke_off)
    }
}

impl Read for BlockingReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.current.is_empty() && !self.ended {
            self.current = self.next()?;
            self.ended = self.current.is_empty();
        }
        let take = buffer.len().min(self.current.len());
        self.current.copy_to_slice(&mut buffer[..take]);
        Ok(take)
    }
}

#[cfg(test)]
mod tests;
