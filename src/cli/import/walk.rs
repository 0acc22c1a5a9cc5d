//! Walks the DAGs of a queue of pins, depth first, and writes their blocks as CAR sections.
//!
//! A block that several pins share is written once. The node verifies every block that it receives, so a leaf is
//! hashed here only in a dry run, or after the node has refused a block. A block with links is always verified before
//! they are followed.

use std::collections::{BTreeSet, VecDeque};
use std::io::Write;

use ipfs_kit_client::Unsent;
use ipfs_kit_content::cid::{Cid as ParsedCid, Codec, identity_data, verify};
use ipfs_kit_content::links::{check_followable, links};
use ipfs_kit_content::walk::Visited;
use ipfs_kit_content::{car, dag_pb};
use ipfs_kit_core::id::Cid;

use super::checkpoint::Checkpoint;
use super::scratch::TempScratch;
use super::source::{Attempt, Pin, Source};
use crate::error::CliError;

#[cfg(test)]
mod tests;

/// A block to visit, with the size that its parent gives for the whole DAG below it.
type Link = (Cid, Option<u64>);

/// When [`Walker::write`] stops.
#[derive(Clone, Copy)]
pub struct Limit {
    /// Most blocks.
    pub blocks: u64,
    /// Most bytes; the last block may exceed it.
    pub bytes: u64,
}

impl Limit {
    /// Stops only when the queue is empty.
    pub const NONE: Self = Self { blocks: u64::MAX, bytes: u64::MAX };
}

/// A pin whose walk has ended.
#[derive(Debug)]
pub struct Walked {
    /// The pin.
    pub pin: Pin,
    /// Why its DAG is not complete in the source.
    pub fault: Option<String>,
}

#[derive(PartialEq, Eq)]
enum Mode {
    Send,
    /// An earlier run has sent everything up to and including this block.
    SkipThrough(Cid),
    /// Only notes which blocks are referenced.
    Count,
}

struct Walk {
    pin: Pin,
    number: u32,
    mode: Mode,
    stack: Vec<Link>,
    last_sent: Option<Cid>,
    first_fault: Option<String>,
    faults: u64,
}

/// The state of all walks of one import.
pub struct Walker {
    source: Box<dyn Source>,
    /// By multihash, as a raw CID: the codec and, in the low half, the walk of the last visit. The same bytes have other
    /// links under another codec.
    visits: Visited,
    visited_blocks: u64,
    /// Walks that did not send everything below the blocks that they visited.
    partial: BTreeSet<u32>,
    /// The node may have lost what walks before this one sent.
    trusted_from: u32,
    walks: u32,
    verifies_leaves: bool,
    counts_only: bool,
    resume: Option<Checkpoint>,
    queue: VecDeque<Pin>,
    current: Option<Walk>,
    finished: Vec<Walked>,
    /// Blocks written so far, and their size in bytes.
    pub sent: (u64, u64),
}

fn key_of(cid: &ParsedCid) -> ParsedCid {
    ParsedCid::new_v1(Codec::Raw.code(), *cid.hash())
}

fn sized_links(cid: &ParsedCid, data: &[u8]) -> Result<Vec<Link>, String> {
    let found = links(cid, data).map_err(|error| error.to_string())?;
    if !found.is_empty()
        && Codec::of(cid) == Some(Codec::DagPb)
        && let Ok(node) = dag_pb::decode(data)
    {
        return Ok(node.links.iter().map(|link| (Cid::from(link.cid), link.tsize)).collect());
    }
    Ok(found.iter().map(|cid| (Cid::from(cid), None)).collect())
}

fn checked(cid: &ParsedCid, data: &[u8]) -> Result<(), String> {
    verify(cid, data).map_err(|_| "it is corrupt".to_owned())
}

impl Walker {
    /// `resume` is where an earlier run stopped.
    pub fn new(source: Box<dyn Source>, verifies_leaves: bool, resume: Option<Checkpoint>) -> Self {
        Self {
            source,
            visits: Visited::new(TempScratch::default()),
            visited_blocks: 0,
            partial: BTreeSet::new(),
            trusted_from: 0,
            walks: 0,
            verifies_leaves,
            counts_only: false,
            resume,
            queue: VecDeque::new(),
            current: None,
            finished: Vec::new(),
            sent: (0, 0),
        }
    }

    /// Appends pins to the queue.
    pub fn push(&mut self, pins: Vec<Pin>) {
        self.queue.extend(pins);
    }

    /// Whether every queued pin has been walked.
    pub fn is_idle(&self) -> bool {
        self.current.is_none() && self.queue.is_empty()
    }

    /// Removes the pins whose walks have ended.
    pub fn take_finished(&mut self) -> Vec<Walked> {
        std::mem::take(&mut self.finished)
    }

    /// The position in the unfinished walk, if it has sent anything.
    pub fn checkpoint(&self) -> Option<Checkpoint> {
        let walk = self.current.as_ref()?;
        Some(Checkpoint { root: walk.pin.cid.clone(), last: walk.last_sent.clone()? })
    }

    /// Assumes that the node has none of the blocks written so far: pins that were not taken yet are walked again, and
    /// every block is verified from now on. Returns whether leaves were unverified until now.
    pub fn start_over(&mut self) -> bool {
        let finished = self.take_finished().into_iter().map(|walked| walked.pin);
        for pin in finished.chain(self.current.take().map(|walk| walk.pin)).rev() {
            self.queue.push_front(pin);
        }
        (self.trusted_from, self.resume) = (self.walks, None);
        !std::mem::replace(&mut self.verifies_leaves, true)
    }

    /// Drops the queue and the unfinished walk, after the node has refused them.
    pub fn abandon(&mut self) {
        self.queue.clear();
        self.partial.extend(self.current.take().map(|walk| walk.number));
    }

    /// Reads and verifies one block.
    pub fn block(&mut self, cid: &ParsedCid) -> Attempt<Vec<u8>> {
        let data = self.load(cid)?;
        Ok(data.and_then(|data| checked(cid, &data).map(|()| data)))
    }

    /// Walks `present` without sending, and returns the number of blocks in the source that no walk has reached.
    /// Nothing can be sent afterwards.
    pub fn count_unreferenced(&mut self, present: Vec<Pin>) -> Result<u64, Unsent<CliError>> {
        self.counts_only = true;
        self.push(present);
        self.write(&mut std::io::sink(), Limit::NONE)?;
        let stored = self.source.count().map_err(Unsent::Source)?;
        Ok(stored.saturating_sub(self.visited_blocks))
    }

    /// Continues the walks until the queue is empty or the limit is reached.
    pub fn write(&mut self, out: &mut dyn Write, limit: Limit) -> Result<(), Unsent<CliError>> {
        let before = self.sent;
        while self.sent.0 - before.0 < limit.blocks && self.sent.1 - before.1 < limit.bytes {
            let Some(mut walk) = self.current.take().or_else(|| self.begin()) else { break };
            let result = match walk.stack.pop() {
                Some(link) => self.visit(&mut walk, link, out),
                None => Ok(()),
            };
            if walk.stack.is_empty() && result.is_ok() {
                self.end(walk);
            } else {
                self.current = Some(walk);
            }
            result?;
        }
        Ok(())
    }

    fn begin(&mut self) -> Option<Walk> {
        let pin = self.queue.pop_front()?;
        let mode = match self.resume.take_if(|resume| resume.root == pin.cid && !pin.direct) {
            _ if self.counts_only => Mode::Count,
            Some(resume) => Mode::SkipThrough(resume.last),
            None => Mode::Send,
        };
        let (number, stack) = (self.walks, vec![(pin.cid.clone(), None)]);
        self.walks += 1;
        Some(Walk { pin, number, mode, stack, last_sent: None, first_fault: None, faults: 0 })
    }

    fn end(&mut self, walk: Walk) {
        if walk.faults > 0 || walk.pin.direct {
            self.partial.insert(walk.number);
        }
        let fault = walk.first_fault.map(|first| match walk.faults {
            1 => first,
            faults => format!("{first}; {faults} blocks are unusable"),
        });
        self.finished.push(Walked { pin: walk.pin, fault });
    }

    fn is_done(&self, cid: &ParsedCid) -> Result<bool, CliError> {
        Ok(self.visits.get(&key_of(cid))?.is_some_and(|visit| {
            let (codec, walk) = (visit >> 32, visit as u32);
            codec == cid.codec() && walk >= self.trusted_from && !self.partial.contains(&walk)
        }))
    }

    fn load(&mut self, cid: &ParsedCid) -> Attempt<Vec<u8>> {
        match identity_data(cid) {
            Some(data) => Ok(Ok(data.to_vec())),
            None => self.source.read(cid),
        }
    }

    fn mark(&mut self, cid: &ParsedCid, walk: u32) -> Result<(), CliError> {
        if identity_data(cid).is_none() {
            let codec = u32::try_from(cid.codec()).unwrap_or(u32::MAX);
            self.visited_blocks += u64::from(self.visits.get(&key_of(cid))?.is_none());
            self.visits.set(&key_of(cid), u64::from(codec) << 32 | u64::from(walk))?;
        }
        Ok(())
    }

    fn visit(
        &mut self,
        walk: &mut Walk,
        (id, dag_bytes): Link,
        out: &mut dyn Write,
    ) -> Result<(), Unsent<CliError>> {
        let cid = id.to_cid();
        let sends = walk.mode == Mode::Send;
        if matches!(&walk.mode, Mode::SkipThrough(last) if *last == id) {
            walk.mode = Mode::Send;
        }
        if self.is_done(&cid).map_err(Unsent::Source)? {
            return Ok(());
        }
        if sends {
            self.prefetch(&walk.stack);
        } else if self.is_leaf(&cid, dag_bytes).map_err(Unsent::Source)? {
            self.mark(&cid, walk.number).map_err(Unsent::Source)?;
            return Ok(());
        }
        let loaded = self.load(&cid).map_err(Unsent::Source)?;
        if loaded.is_ok() {
            self.mark(&cid, walk.number).map_err(Unsent::Source)?;
        }
        match loaded.and_then(|data| Ok((self.children(&cid, &data, &walk.pin)?, data))) {
            Ok((children, data)) => {
                walk.stack.extend(children.into_iter().rev());
                if sends && identity_data(&cid).is_none() {
                    out.write_all(&car::section_head(&cid, data.len()))?;
                    out.write_all(&data)?;
                    self.sent = (self.sent.0 + 1, self.sent.1 + data.len() as u64);
                    walk.last_sent = Some(id);
                }
            }
            Err(reason) => {
                walk.first_fault.get_or_insert_with(|| format!("block {id}: {reason}"));
                (walk.mode, walk.last_sent) = (Mode::Count, None);
                walk.faults += 1;
            }
        }
        Ok(())
    }

    fn children(&self, cid: &ParsedCid, data: &[u8], pin: &Pin) -> Result<Vec<Link>, String> {
        if pin.direct {
            return checked(cid, data).map(|()| Vec::new());
        }
        check_followable(cid).map_err(|error| error.to_string())?;
        let children = sized_links(cid, data);
        if self.verifies_leaves || !children.as_ref().is_ok_and(Vec::is_empty) {
            checked(cid, data)?;
        }
        children
    }

    /// Whether the source has the block and it has no links, judged without reading it.
    fn is_leaf(&mut self, cid: &ParsedCid, dag_bytes: Option<u64>) -> Result<bool, CliError> {
        let is_raw = Codec::of(cid) == Some(Codec::Raw);
        if !is_raw && dag_bytes.is_none() {
            return Ok(false);
        }
        Ok(self.source.size(cid)?.is_ok_and(|size| is_raw || Some(size) == dag_bytes))
    }

    fn prefetch(&mut self, stack: &[Link]) {
        for (next, _) in stack.iter().rev().take(self.source.look_ahead()) {
            let next = next.to_cid();
            if matches!(self.is_done(&next), Ok(false)) && identity_data(&next).is_none() {
                self.source.prefetch(&next);
            }
        }
    }
}
