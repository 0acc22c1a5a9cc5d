//! Frames go as in the product: the same queue, the same task that writes them, the same one that reads them. Only what
//! carries the bytes is simulated.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::rights::may_send_raft;
use ipfs_kit_frames::{FrameLimits, FrameSender, Wire, Writer, read_frames, write_frames};
use tokio::sync::oneshot;

use super::HostId;
use super::pipe::{Pipe, PipeReader, PipeWriter};
use super::state::{Event, State, fingerprint};

/// How long a frame that has begun may stand still; the product's as long.
const STALL: Duration = Duration::from_secs(20);

/// Where a machine's frames to another go in, as long as they are connected.
pub(super) struct FramesOut {
    frames: Arc<FrameSender>,
    /// Dropped, it ends the task that writes them.
    _connected: oneshot::Sender<()>,
}

impl State {
    /// Prepares a machine's end of a new connection for frames.
    pub fn begin_frames(&mut self, from: HostId, to: HostId, conn: u64) {
        let (frames, queue) = ipfs_kit_frames::queue(FrameLimits::default());
        let (connected, closed) = oneshot::channel::<()>();
        let out = FramesOut { frames: Arc::new(frames), _connected: connected };
        self.frames_out.insert((from, to), out);
        let wire = SimWire { net: self.net.clone(), from, to, conn };
        let closed = async { drop(closed.await) };
        self.run_task(from, async move { write_frames(queue, wire, closed, STALL).await });
    }

    /// What sends frames to a member, if it is connected.
    pub fn frames_to(&self, from: HostId, node: NodeId) -> Option<Arc<FrameSender>> {
        let to = self.by_key.get(&self.host(from).entry(node)?.key)?;
        self.frames_out.get(&(from, *to)).map(|out| Arc::clone(&out.frames))
    }

    /// A machine's end of a connection is gone, and with it all streams.
    pub fn end_frames(&mut self, at: HostId, peer: HostId, conn: u64) {
        self.frames_out.remove(&(at, peer));
        let ended = self.pipes.iter().filter(|(_, pipe)| pipe.conn == conn);
        let ended: Vec<u64> = ended.map(|(id, _)| *id).collect();
        ended.into_iter().for_each(|id| self.break_off(id));
    }

    /// Bytes reach a machine, or would if they got through.
    pub fn bytes_arrive(&mut self, id: u64) {
        let Some(pipe) = self.pipes.get(&id).cloned() else { return };
        let (from, to) = (pipe.from, pipe.to);
        // What is held up arrives when the partition ends.
        if self.is_blocked(from, to) || !self.is_expected(from, to, pipe.conn) {
            return;
        }
        if !self.may_send(from, to) {
            self.trace.event(format_args!("{to} refuses frames of {from}"));
            self.break_off(id);
            return;
        }
        if pipe.begin_reading() {
            // A later stream takes over from the one before, with which frames are lost; none is overtaken.
            let before = self.pipes.range(..id).filter(|(_, other)| other.is_like(&pipe));
            let before: Vec<u64> = before.map(|(before, _)| *before).collect();
            before.into_iter().for_each(|before| self.break_off(before));
            let (net, reader) = (self.net.clone(), PipeReader(Arc::clone(&pipe)));
            self.run_task(to, async move {
                let take = |frame| hand_over(&net, from, to, frame);
                if let Err(error) = read_frames(reader, STALL, take).await
                    && let Some(net) = net.upgrade()
                {
                    lock(&net).trace.event(format_args!("{from}>{to} frames broke: {error}"));
                }
            });
        }
        pipe.arrive(self.now_ms());
    }

    /// Whether a member may send frames, as the machine that it sends to knows it.
    fn may_send(&self, from: HostId, to: HostId) -> bool {
        let sender = self.host(to).entry_by_key(&self.host(from).key);
        sender.is_some_and(|sender| may_send_raft(sender.role, sender.raft))
    }

    fn break_off(&mut self, id: u64) {
        if let Some(pipe) = self.pipes.remove(&id) {
            pipe.break_off();
        }
    }

    /// Rights that were withdrawn end the streams that they opened.
    pub fn end_frames_without_right(&mut self, at: HostId) {
        let to_here = self.pipes.iter().filter(|(_, pipe)| pipe.to == at);
        let refused: Vec<u64> =
            to_here.filter(|(_, pipe)| !self.may_send(pipe.from, at)).map(|(id, _)| *id).collect();
        refused.into_iter().for_each(|id| self.break_off(id));
    }

    /// Bytes that a partition has held up arrive after a while.
    pub fn release_bytes(&mut self, from: HostId, to: HostId) {
        let held = self.pipes.iter().filter(|(_, pipe)| (pipe.from, pipe.to) == (from, to));
        let held: Vec<u64> = held.map(|(id, _)| *id).collect();
        for pipe in held {
            let delay_ms = self.delay_ms(from, to, 0);
            self.schedule_in(delay_ms, Event::Bytes { pipe });
        }
    }
}

/// Gives a frame to the node that it reached, on the way that the product has for it.
fn hand_over(net: &Weak<Mutex<State>>, from: HostId, to: HostId, frame: Bytes) {
    let Some(net) = net.upgrade() else { return };
    let taken = {
        let mut state = lock(&net);
        let (len, print) = (frame.len(), fingerprint(&frame));
        state.stats.frames += 1;
        state.stats.bytes += len as u64;
        state.trace.message(format_args!("{from}>{to} frame {len}B {print}"));
        let sender = state.host(to).entry_by_key(&state.host(from).key).map(|entry| entry.node);
        sender.zip(state.host(to).frames.clone())
    };
    if let Some((sender, sink)) = taken {
        sink(sender, frame);
    }
}

fn lock(net: &Mutex<State>) -> MutexGuard<'_, State> {
    net.lock().unwrap_or_else(PoisonError::into_inner)
}

/// What carries a machine's frames to another over one connection.
struct SimWire {
    net: Weak<Mutex<State>>,
    from: HostId,
    to: HostId,
    conn: u64,
}

impl SimWire {
    /// How long it takes to set up another connection; `None` while nothing gets through.
    fn round_trip(&self) -> Option<Duration> {
        let net = self.net.upgrade()?;
        let (mut state, from, to) = (lock(&net), self.from, self.to);
        if state.is_blocked(from, to) || state.is_blocked(to, from) {
            return None;
        }
        let ms = state.delay_ms(from, to, 0) + state.delay_ms(to, from, 0);
        Some(Duration::from_millis(ms))
    }
}

impl Wire for SimWire {
    async fn connect(&self) -> Option<Writer> {
        match self.round_trip() {
            Some(round_trip) => tokio::time::sleep(round_trip).await,
            None => std::future::pending().await,
        }
        self.open().await.ok()
    }

    async fn open(&self) -> io::Result<Writer> {
        let gone = || io::Error::from(io::ErrorKind::NotConnected);
        let net = self.net.upgrade().ok_or_else(gone)?;
        let mut state = lock(&net);
        if state.open_conn(self.from, self.to) != Some(self.conn) {
            return Err(gone());
        }
        let (id, pipe) = (state.number(), Pipe::new(self.from, self.to, self.conn));
        state.pipes.insert(id, Arc::clone(&pipe));
        Ok(Box::new(PipeWriter { id, pipe, net: self.net.clone() }))
    }

    async fn lost(&self, frames: u64) {
        if let Some(net) = self.net.upgrade() {
            let (mut state, from, to) = (lock(&net), self.from, self.to);
            state.stats.frames_lost += frames;
            state.trace.event(format_args!("{from}>{to} {frames} frames lost"));
        }
    }
}
