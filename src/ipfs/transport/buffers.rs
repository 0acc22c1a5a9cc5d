//! Limits the received data that Yamux buffers, for each connection and in total.
//!
//! Yamux gives every stream a window of 256 KiB and has no limit for a connection. [`Socket`] therefore charges each data
//! frame to its stream, and [`Stream`] releases the frame once it is read. At a limit, the socket stops reading before
//! the next frame. The rest of a message may then be stuck behind data that waits for it, so a long pause is an error.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::pin::Pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use futures_util::{AsyncRead, AsyncWrite, FutureExt};
use tokio::time::{Instant, Sleep, sleep};

use super::frames::{Frames, HEADER_BYTES};

/// Exceeding it closes the connection, and Kubo opens a stream for each bitswap response.
pub(super) const MAX_STREAMS: usize = 512;
/// 1.5 times what bitswap requests from one peer. Each limit can be exceeded by one frame.
pub(super) const CONNECTION_BYTES: usize = 24 << 20;
/// As much as bitswap requests from all peers.
pub(super) const TOTAL_BYTES: usize = 64 << 20;
/// What a connection may buffer regardless of the total, so that other peers cannot stop it.
const GUARANTEED_BYTES: usize = 512 << 10;
/// The cost of a slot in a stream's queue of frames. The queue never shrinks, so it is charged until the stream ends.
const SLOT_BYTES: usize = 96;
const PAUSE_TIMEOUT: Duration = Duration::from_secs(20);
/// How often a paused connection checks whether others have released memory.
const RECHECK: Duration = Duration::from_millis(100);

/// The bytes that all connections of a swarm buffer.
#[derive(Clone, Default)]
pub(super) struct Total(Arc<AtomicUsize>);

/// The unread frames of one stream.
#[derive(Default)]
struct Queue {
    lens: VecDeque<usize>,
    /// Bytes that were read of the first frame.
    offset: usize,
    slots: usize,
}

struct Usage {
    total: Total,
    bytes: usize,
    queues: BTreeMap<u32, Queue>,
    /// The stream and length of the latest frame, if that stream is unknown. The frame may open it.
    opening: Option<(u32, usize)>,
    /// Streams that were dropped. Yamux keeps them, and buffers more for them, for as long as it cannot write.
    dropped: VecDeque<u32>,
    is_write_blocked: bool,
    paused: Option<Waker>,
}

impl Usage {
    fn has_space(&self) -> bool {
        self.bytes < GUARANTEED_BYTES
            || (self.bytes < CONNECTION_BYTES && self.total.0.load(Ordering::Relaxed) < TOTAL_BYTES)
    }

    fn received(&mut self, id: u32, len: usize) {
        self.opening = None;
        if len == 0 {
            return;
        }
        let Some(queue) = self.queues.get_mut(&id) else {
            self.opening = Some((id, len));
            return;
        };
        queue.lens.push_back(len);
        let new_slots = queue.lens.len().saturating_sub(queue.slots);
        queue.slots += new_slots;
        let bytes = len + new_slots * SLOT_BYTES;
        self.bytes += bytes;
        self.total.0.fetch_add(bytes, Ordering::Relaxed);
    }

    fn consumed(&mut self, id: u32, len: usize) {
        let Some(queue) = self.queues.get_mut(&id) else { return };
        queue.offset += len;
        let mut bytes = 0;
        while let Some(first) = queue.lens.front().copied().filter(|first| *first <= queue.offset) {
            queue.lens.pop_front();
            queue.offset -= first;
            bytes += first;
        }
        self.release(bytes);
    }

    /// Releases the oldest dropped streams, until `kept` are left.
    fn release_dropped(&mut self, kept: usize) {
        while self.dropped.len() > kept {
            if let Some(queue) = self.dropped.pop_front().and_then(|id| self.queues.remove(&id)) {
                self.release(queue.lens.iter().sum::<usize>() + queue.slots * SLOT_BYTES);
            }
        }
    }

    fn release(&mut self, bytes: usize) {
        self.bytes -= bytes;
        self.total.0.fetch_sub(bytes, Ordering::Relaxed);
        if self.paused.is_some()
            && self.has_space()
            && let Some(waker) = self.paused.take()
        {
            waker.wake();
        }
    }
}

impl Drop for Usage {
    fn drop(&mut self) {
        self.total.0.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

/// The accounting of one connection, shared by its socket and its streams.
#[derive(Clone)]
pub(super) struct Account(Arc<Mutex<Usage>>);

impl Account {
    pub(super) fn new(total: Total) -> Self {
        Self(Arc::new(Mutex::new(Usage {
            total,
            bytes: 0,
            queues: BTreeMap::new(),
            opening: None,
            dropped: VecDeque::new(),
            is_write_blocked: false,
            paused: None,
        })))
    }

    pub(super) fn socket<C>(&self, inner: C) -> Socket<C> {
        let (account, frames, header) = (self.clone(), Frames::default(), [0; HEADER_BYTES]);
        Socket { inner, account, frames, header, header_left: 0, body_left: 0, pause: None }
    }

    /// Must be called before the connection is polled again.
    pub(super) fn stream(&self, inner: yamux::Stream) -> Stream {
        let (id, mut usage) = (inner.id().val(), self.lock());
        // A peer may reuse the ID of a stream that has ended.
        if usage.queues.contains_key(&id) {
            usage.dropped.retain(|dropped| *dropped != id);
        }
        usage.queues.entry(id).or_default();
        if let Some((_, len)) = usage.opening.take_if(|(opened, _)| *opened == id) {
            usage.received(id, len);
        }
        Stream { inner, account: self.clone() }
    }

    /// Reports that Yamux has done all that it can. Unless a write was blocked, it has freed the dropped streams.
    pub(super) fn settle(&self) {
        let mut usage = self.lock();
        if !std::mem::take(&mut usage.is_write_blocked) {
            usage.release_dropped(0);
        }
    }

    fn lock(&self) -> MutexGuard<'_, Usage> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The byte stream below Yamux.
pub(super) struct Socket<C> {
    inner: C,
    account: Account,
    frames: Frames,
    /// The header of the current frame, and what Yamux has not yet read of the frame.
    header: [u8; HEADER_BYTES],
    header_left: usize,
    body_left: usize,
    /// When reading stopped, and the timer for the next check.
    pause: Option<(Instant, Pin<Box<Sleep>>)>,
}

impl<C> Socket<C> {
    fn poll_space(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let mut usage = self.account.lock();
        if usage.has_space() {
            self.pause = None;
            return Poll::Ready(Ok(()));
        }
        usage.paused = Some(cx.waker().clone());
        drop(usage);
        let (since, timer) =
            self.pause.get_or_insert_with(|| (Instant::now(), Box::pin(sleep(RECHECK))));
        while since.elapsed() < PAUSE_TIMEOUT {
            ready!(timer.poll_unpin(cx));
            timer.as_mut().reset(Instant::now() + RECHECK);
        }
        let reason = "the connection's receive buffers stayed full";
        tracing::debug!(reason, "closing an IPFS connection");
        Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, reason)))
    }
}

impl<C: AsyncRead + Unpin> AsyncRead for Socket<C> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        if this.header_left == 0 && this.body_left > 0 {
            let most = buffer.len().min(this.body_left);
            let len = ready!(Pin::new(&mut this.inner).poll_read(cx, &mut buffer[..most]))?;
            this.body_left -= len;
            return Poll::Ready(Ok(len));
        }
        if this.header_left == 0 {
            ready!(this.poll_space(cx))?;
            let Some(frame) = ready!(this.frames.poll_next(&mut this.inner, cx))? else {
                return Poll::Ready(Ok(0));
            };
            (this.header, this.header_left, this.body_left) =
                (frame.header, HEADER_BYTES, frame.body_len);
            this.account.lock().received(frame.stream, frame.body_len);
        }
        let len = buffer.len().min(this.header_left);
        buffer[..len].copy_from_slice(&this.header[HEADER_BYTES - this.header_left..][..len]);
        this.header_left -= len;
        Poll::Ready(Ok(len))
    }
}

impl<C: AsyncWrite + Unpin> AsyncWrite for Socket<C> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.inner).poll_write(cx, data);
        if written.is_pending() {
            self.account.lock().is_write_blocked = true;
        }
        written
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_close(cx)
    }
}

/// A Yamux stream whose unread data is accounted for.
pub(super) struct Stream {
    inner: yamux::Stream,
    account: Account,
}

impl Drop for Stream {
    fn drop(&mut self) {
        let mut usage = self.account.lock();
        usage.dropped.push_back(self.inner.id().val());
        // Yamux cannot be holding more than these.
        usage.release_dropped(MAX_STREAMS);
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        let len = ready!(Pin::new(&mut self.inner).poll_read(cx, buffer))?;
        self.account.lock().consumed(self.inner.id().val(), len);
        Poll::Ready(Ok(len))
    }
}

impl AsyncWrite for Stream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.inner).poll_write(cx, data)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_close(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_close(cx)
    }
}
