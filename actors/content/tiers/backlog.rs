//! Blocks on their way to the disk tier. No reader waits for the disk: what it can't keep up with is left out.

use std::collections::VecDeque;

use bytes::Bytes;
use ipfs_kit_core::id::Cid;

/// Bytes that wait here. Further blocks wait by name, and are written if the memory tier still has them at their turn.
const BYTES_MAX: usize = 16 << 20;
/// Blocks that wait.
const BLOCKS_MAX: usize = 65_536;

#[derive(Debug, Default)]
pub(super) struct Backlog {
    waiting: VecDeque<(Cid, Option<Bytes>)>,
    bytes: usize,
    /// Blocks that were ever pushed.
    pub queued: u64,
    /// Blocks that never reached the disk.
    pub skipped: u64,
}

impl Backlog {
    /// Whether it is the only one now, so that the writer has to be woken.
    pub fn push(&mut self, cid: Cid, bytes: Bytes) -> bool {
        self.queued += 1;
        if self.waiting.len() >= BLOCKS_MAX {
            self.skipped += 1;
            return false;
        }
        let bytes = Some(bytes).filter(|bytes| self.bytes + bytes.len() <= BYTES_MAX);
        self.bytes += bytes.as_ref().map_or(0, Bytes::len);
        self.waiting.push_back((cid, bytes));
        self.waiting.len() == 1
    }

    /// The next block, which goes on waiting until it is [done](Self::done).
    pub fn first(&self) -> Option<(Cid, Option<Bytes>)> {
        self.waiting.front().cloned()
    }

    pub fn get(&self, cid: &Cid) -> Option<Bytes> {
        self.waiting
            .iter()
            .filter(|(waiting, _)| waiting == cid)
            .find_map(|(_, bytes)| bytes.clone())
    }

    pub fn done(&mut self, is_written: bool) {
        self.skipped += u64::from(!is_written);
        if let Some((_, Some(bytes))) = self.waiting.pop_front() {
            self.bytes -= bytes.len();
        }
    }

    pub fn remove(&mut self, goes: impl Fn(&Cid) -> bool) {
        self.waiting.retain(|(cid, _)| !goes(cid));
        self.bytes = self.waiting.iter().flat_map(|(_, bytes)| bytes).map(Bytes::len).sum();
    }

    pub fn count(&self) -> u64 {
        self.waiting.len() as u64
    }
}
