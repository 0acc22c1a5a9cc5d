//! The receiving side of a connection: reads messages from all of its streams, and hashes their blocks.
//!
//! Memory for a message is reserved before its body is read, and stays reserved until its blocks are dropped. When
//! hashing or the disk falls behind, reading stops and flow control slows the sender.

use std::io;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{AsyncRead, AsyncReadExt, StreamExt};
use ipfs_kit_content::cid::Cid;
use libp2p::Stream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinHandle;

use super::wire::{BLOCKS_MAX, DecodeError, MESSAGE_BYTES_MAX, Message, Payload};

#[cfg(test)]
mod tests;

/// Receive memory that all connections share. Each also has enough of its own for one message, so none can starve another.
pub(super) const SHARED_BYTES: usize = 32 << 20;
/// Kubo opens a stream for each response, so this exceeds the client's window. Yamux ends a connection at 512.
const STREAMS_MAX: usize = 320;
/// Batches that are hashed concurrently for one connection.
const HASH_JOBS_MAX: usize = 2;
/// A message must advance by one chunk per timeout. Between messages a stream may be idle for any time.
const CHUNK_BYTES: usize = 64 << 10;
const CHUNK_TIMEOUT: Duration = Duration::from_secs(30);

/// What a peer sent.
#[derive(Debug)]
pub enum Received {
    /// A message, without its blocks.
    Message(Message),
    /// Blocks with their computed CIDs.
    Blocks(Vec<(Cid, Bytes)>),
    /// Something that breaks the protocol.
    Invalid(DecodeError),
}

#[derive(Debug, thiserror::Error)]
enum ReadError {
    /// Includes the normal end of a stream.
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Invalid(#[from] DecodeError),
}

#[derive(Clone)]
struct Budget {
    shared: Arc<Semaphore>,
    own: Arc<Semaphore>,
}

impl Budget {
    fn new(shared: Arc<Semaphore>) -> Self {
        Self { shared, own: Arc::new(Semaphore::new(MESSAGE_BYTES_MAX)) }
    }

    async fn reserve(self, bytes: u32) -> io::Result<OwnedSemaphorePermit> {
        match self.shared.try_acquire_many_owned(bytes) {
            Ok(permit) => Ok(permit),
            Err(_) => self.own.acquire_many_owned(bytes).await.map_err(io::Error::other),
        }
    }
}

/// A message's bytes, which its blocks share.
struct Reserved {
    body: Vec<u8>,
    _permit: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for Reserved {
    fn as_ref(&self) -> &[u8] {
        &self.body
    }
}

type ReadResult<S> = Result<(S, Message), ReadError>;

pub(super) struct Inbound {
    budget: Budget,
    /// One for each stream.
    reads: FuturesUnordered<BoxFuture<'static, ReadResult<Stream>>>,
    /// The next batch to hash. It grows while the jobs are busy.
    unhashed: Vec<Payload>,
    jobs: FuturesUnordered<JoinHandle<Received>>,
}

impl Inbound {
    pub(super) fn new(shared: Arc<Semaphore>) -> Self {
        Self {
            budget: Budget::new(shared),
            reads: FuturesUnordered::new(),
            unhashed: Vec::new(),
            jobs: FuturesUnordered::new(),
        }
    }

    pub(super) fn accept(&mut self, mut stream: Stream) {
        if self.reads.len() >= STREAMS_MAX {
            tracing::debug!("dropped a bitswap stream: the peer has too many open");
            return;
        }
        // Kubo never closes the stream for its wants.
        stream.ignore_for_keep_alive();
        self.read_next(stream);
    }

    fn read_next(&mut self, stream: Stream) {
        self.reads.push(Box::pin(read(stream, self.budget.clone())));
    }

    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Received> {
        loop {
            while let Poll::Ready(Some(result)) = self.jobs.poll_next_unpin(cx) {
                // If a job is lost, its wants time out and are sent again.
                if let Ok(received) = result {
                    return Poll::Ready(received);
                }
            }
            let received = self.poll_reads(cx);
            let starts_job = !self.unhashed.is_empty() && self.jobs.len() < HASH_JOBS_MAX;
            if starts_job {
                let blocks = std::mem::take(&mut self.unhashed);
                self.jobs.push(tokio::task::spawn_blocking(move || hash(blocks)));
            }
            if received.is_ready() || !starts_job {
                return received;
            }
        }
    }

    /// Collects blocks in `unhashed`, and returns anything else at once.
    fn poll_reads(&mut self, cx: &mut Context<'_>) -> Poll<Received> {
        while self.unhashed.len() < BLOCKS_MAX
            && let Poll::Ready(Some(result)) = self.reads.poll_next_unpin(cx)
        {
            let (stream, mut message) = match result {
                Ok(read) => read,
                Err(ReadError::Invalid(error)) => return Poll::Ready(Received::Invalid(error)),
                Err(ReadError::Io(error)) => {
                    tracing::trace!(%error, "a bitswap stream ended");
                    continue;
                }
            };
            self.read_next(stream);
            let has_blocks = !message.blocks.is_empty();
            self.unhashed.append(&mut message.blocks);
            // An empty message is reported too, so that a flood of them meets backpressure.
            if !has_blocks || message != Message::default() {
                return Poll::Ready(Received::Message(message));
            }
        }
        Poll::Pending
    }
}

fn hash(blocks: Vec<Payload>) -> Received {
    let hashed = blocks.into_iter().map(|block| block.cid().map(|cid| (cid, block.data)));
    match hashed.collect::<Result<Vec<_>, _>>() {
        Ok(blocks) => Received::Blocks(blocks),
        Err(error) => Received::Invalid(error),
    }
}

/// Reads one message, and returns the stream for the next.
async fn read<S: AsyncRead + Unpin>(mut stream: S, budget: Budget) -> ReadResult<S> {
    let len = read_len(&mut stream).await?;
    // A stream that waits keeps its receive window filled.
    let permit = tokio::time::timeout(CHUNK_TIMEOUT, budget.reserve(len))
        .await
        .map_err(io::Error::from)??;
    let mut body = vec![0_u8; len as usize];
    for chunk in body.chunks_mut(CHUNK_BYTES) {
        let filled = tokio::time::timeout(CHUNK_TIMEOUT, stream.read_exact(chunk));
        filled.await.map_err(io::Error::from)??;
    }
    let message = Message::decode(&Bytes::from_owner(Reserved { body, _permit: permit }))?;
    Ok((stream, message))
}

async fn read_len<S: AsyncRead + Unpin>(stream: &mut S) -> Result<u32, ReadError> {
    let mut len = 0_u32;
    // Four bytes hold every allowed length.
    for shift in [0_u32, 7, 14, 21] {
        let mut byte = [0_u8];
        stream.read_exact(&mut byte).await?;
        len |= u32::from(byte[0] & 0x7f) << shift;
        if len as usize > MESSAGE_BYTES_MAX {
            break;
        }
        if byte[0] < 0x80 {
            return Ok(len);
        }
    }
    Err(DecodeError::MessageTooLarge.into())
}
