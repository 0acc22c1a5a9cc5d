//! The sending side of a connection: a queue of messages, written in order to one stream that is opened on demand.

use std::collections::VecDeque;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{AsyncWriteExt, FutureExt};
use libp2p::Stream;
use tokio::sync::oneshot;
use tokio::time::{Sleep, sleep, timeout};

use super::wire::{Message, Version};

/// Helia resets a stream after five seconds without a message, and would lose one that is on its way then.
const IDLE_TIMEOUT: Duration = Duration::from_secs(3);
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// A message must advance by one chunk per timeout.
const CHUNK_BYTES: usize = 64 << 10;
const CHUNK_TIMEOUT: Duration = Duration::from_secs(30);
/// The peer may have reset a stream that was in use, so a message gets a second attempt on a new one.
const ATTEMPTS_MAX: u8 = 2;
/// Most wantlist entries that wait for a peer that does not read. The server limits what else is queued.
const QUEUED_ENTRIES_MAX: usize = 16_384;

/// A message to send.
#[derive(Debug)]
pub struct Outgoing {
    pub(super) message: Message,
    /// Signalled once the message is written, and dropped if it cannot be.
    pub(super) written: Option<oneshot::Sender<()>>,
}

/// What the handler must do for the queue.
pub(super) enum Signal {
    /// Open a stream, and report the outcome.
    Open,
    /// Report that messages were lost.
    Broken,
}

struct Writer {
    stream: Stream,
    version: Version,
}

#[derive(Default)]
enum State {
    #[default]
    Closed,
    Opening,
    Idle(Box<Writer>, Pin<Box<Sleep>>),
    /// Writes the first message of the queue.
    Writing(BoxFuture<'static, io::Result<Box<Writer>>>),
    Closing(BoxFuture<'static, ()>),
}

#[derive(Default)]
pub(super) struct Outbound {
    queue: VecDeque<Outgoing>,
    queued_entries: usize,
    state: State,
    /// Failed attempts at the first message.
    failures: u8,
}

impl Outbound {
    pub(super) fn push(&mut self, outgoing: Outgoing) {
        self.queued_entries += outgoing.message.entries.len();
        self.queue.push_back(outgoing);
    }

    pub(super) fn opened(&mut self, stream: Stream, version: Version) {
        self.state = idle(Box::new(Writer { stream, version }));
    }

    pub(super) fn failed(&mut self) {
        self.state = State::Closed;
        self.failures += 1;
    }

    /// Drops the stream and all queued messages.
    pub(super) fn reset(&mut self) {
        *self = Self::default();
    }

    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Signal> {
        loop {
            if self.failures >= ATTEMPTS_MAX || self.queued_entries > QUEUED_ENTRIES_MAX {
                self.reset();
                return Poll::Ready(Signal::Broken);
            }
            match std::mem::take(&mut self.state) {
                State::Closed if self.queue.is_empty() => return Poll::Pending,
                State::Closed => {
                    self.state = State::Opening;
                    return Poll::Ready(Signal::Open);
                }
                State::Opening => return self.wait(State::Opening),
                State::Idle(writer, mut timer) => {
                    if let Some(next) = self.queue.front() {
                        let chunks = next.message.encode(writer.version);
                        self.state = State::Writing(Box::pin(write(writer, chunks)));
                    } else if timer.poll_unpin(cx).is_ready() {
                        self.state = State::Closing(Box::pin(close(writer.stream)));
                    } else {
                        return self.wait(State::Idle(writer, timer));
                    }
                }
                State::Writing(mut writing) => match writing.poll_unpin(cx) {
                    Poll::Ready(Ok(writer)) => self.written(writer),
                    Poll::Ready(Err(error)) => {
                        tracing::debug!(%error, "could not write a bitswap message");
                        self.failed();
                    }
                    Poll::Pending => return self.wait(State::Writing(writing)),
                },
                State::Closing(mut closing) => {
                    if closing.poll_unpin(cx).is_pending() {
                        return self.wait(State::Closing(closing));
                    }
                }
            }
        }
    }

    fn wait(&mut self, state: State) -> Poll<Signal> {
        self.state = state;
        Poll::Pending
    }

    fn written(&mut self, writer: Box<Writer>) {
        self.state = idle(writer);
        self.failures = 0;
        let Some(Outgoing { message, written }) = self.queue.pop_front() else { return };
        self.queued_entries -= message.entries.len();
        if let Some(written) = written {
            // The receiver is gone only if the behaviour is.
            let _ = written.send(());
        }
    }
}

fn idle(writer: Box<Writer>) -> State {
    State::Idle(writer, Box::pin(sleep(IDLE_TIMEOUT)))
}

async fn write(mut writer: Box<Writer>, chunks: Vec<Bytes>) -> io::Result<Box<Writer>> {
    for chunk in &chunks {
        for part in chunk.chunks(CHUNK_BYTES) {
            timeout(CHUNK_TIMEOUT, writer.stream.write_all(part)).await??;
        }
    }
    timeout(CHUNK_TIMEOUT, writer.stream.flush()).await??;
    Ok(writer)
}

async fn close(mut stream: Stream) {
    // Everything was flushed, so a failure here loses nothing.
    let _ = timeout(CLOSE_TIMEOUT, stream.close()).await;
}
