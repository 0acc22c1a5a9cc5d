//! Predicts the blocks of a depth-first reader, across files and directories, and holds those that arrive early.
//!
//! It only affects speed. The reader may skip blocks or ask for others, and it reports what is wrong with a block itself.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;

use super::node::Node;
use super::select::{Below, ByteSpan, Scope, children};
use crate::cid::{Cid, Codec, identity_data};
use crate::import::EntryKind;
use crate::private;

/// More than a block has links. Later predictions are dropped.
const UPCOMING_MAX: usize = 65_536;
/// The least that a block counts, which limits the number of blocks in a window.
const BYTES_MIN: u64 = 4 << 10;
/// For a link that states no size.
const BYTES_UNKNOWN: u64 = 64 << 10;
/// For a single block, where the link states the size of a large DAG.
const BYTES_USUAL_MAX: u64 = 1 << 20;
const REQUEST_BLOCKS_MAX: usize = 512;

/// What a reader is going to read below its root.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Extent {
    /// What a CAR with this scope has.
    Selected(Scope),
    /// Everything except raw blocks.
    Nodes,
    /// Directories, and the root block of each entry.
    Entries,
    /// The same without raw blocks.
    EntryNodes,
}

impl Extent {
    /// The whole DAG.
    pub const ALL: Self = Self::Selected(Scope::All);

    /// These bytes of a file.
    pub fn bytes(range: &std::ops::Range<u64>) -> Self {
        let at = |offset| i64::try_from(offset).unwrap_or(i64::MAX);
        Self::Selected(match range.is_empty() {
            true => Scope::Block,
            false => Scope::Entity(ByteSpan { from: at(range.start), to: at(range.end - 1) }),
        })
    }
}

#[derive(Debug)]
struct Upcoming {
    cid: Cid,
    /// `None` once its links follow it in the queue.
    below: Option<Below>,
    /// Its share of the window: an estimate for all that is below it, and then its own length.
    bytes: u64,
    /// Whether it is one of the uses of a slot.
    has_slot: bool,
}

#[derive(Debug, Default)]
struct Slot {
    uses: usize,
    state: State,
}

#[derive(Debug, Default, PartialEq, Eq)]
enum State {
    #[default]
    Wanted,
    Requested,
    /// It is requested again when the reader reaches such a block.
    Failed,
    Arrived(Bytes),
}

/// See the module.
#[derive(Debug)]
pub struct Lookahead {
    extent: Extent,
    upcoming: VecDeque<Upcoming>,
    slots: BTreeMap<Cid, Slot>,
    held_bytes: u64,
    /// By how much the window has moved since the last requests.
    moved_bytes: u64,
    /// Fingerprints of the latest blocks, if the reader skips repeated ones.
    passed: Option<BTreeSet<[u8; 8]>>,
}

impl Lookahead {
    /// The reader begins with `root`.
    pub fn new(root: Cid, extent: Extent) -> Self {
        let below = if let Extent::Selected(scope) = extent { scope.into() } else { Below::All };
        let upcoming = [Upcoming::new(root, below, BYTES_UNKNOWN)].into();
        Self {
            extent,
            upcoming,
            slots: BTreeMap::new(),
            held_bytes: 0,
            moved_bytes: 0,
            passed: None,
        }
    }

    /// Says whether the reader skips the blocks that it has read before.
    #[must_use]
    pub fn distinct(self, is_distinct: bool) -> Self {
        Self { passed: is_distinct.then(BTreeSet::new), ..self }
    }

    /// The reader's next block, if it has arrived. Otherwise it is the first to be requested.
    pub fn take(&mut self, cid: Cid) -> Option<Bytes> {
        self.seek(cid);
        if self.slots.get(&cid).is_some_and(|it| it.state == State::Failed) {
            self.want_again(&State::Failed);
        }
        self.passed.as_mut().zip(fingerprint(&cid)).map(|(passed, it)| passed.remove(&it));
        let block = self.arrived(&cid)?;
        self.pass(cid, &block);
        Some(block)
    }

    /// The reader has got its next block elsewhere.
    pub fn pass(&mut self, cid: Cid, block: &[u8]) {
        self.seek(cid);
        // A reader that has all blocks needs no prediction.
        if let Some(passed) = self.passed.as_mut().filter(|_| !self.slots.is_empty()) {
            if passed.len() == UPCOMING_MAX {
                passed.clear();
            }
            passed.extend(fingerprint(&cid));
        }
        if let Some(mut next) = self.upcoming.pop_front() {
            self.expand(&mut next, block);
            self.moved_bytes = self.moved_bytes.saturating_add(next.bytes);
            self.release(&next);
        }
    }

    /// Whether a request for it has yet to be answered.
    pub fn is_requested(&self, cid: &Cid) -> bool {
        self.slots.get(cid).is_some_and(|it| it.state == State::Requested)
    }

    /// How far the reader has come since the last call of [`Lookahead::requests`], which looks at the whole window.
    pub fn moved_bytes(&self) -> u64 {
        self.moved_bytes
    }

    /// Bytes of the blocks that wait for the reader.
    pub fn held_bytes(&self) -> u64 {
        self.held_bytes
    }

    /// Up to `count` requests for what is missing of the next `window_bytes`. Each must be [answered](Lookahead::answered).
    pub fn requests(
        &mut self,
        window_bytes: u64,
        request_bytes: u64,
        count: usize,
    ) -> Vec<Vec<Cid>> {
        let (mut requests, mut room) = (Vec::<Vec<Cid>>::new(), 0);
        let (mut near, mut bytes) = (Vec::new(), 0_u64);
        while bytes < window_bytes
            && let Some(mut next) = self.upcoming.pop_front()
        {
            if self
                .passed
                .as_ref()
                .zip(fingerprint(&next.cid))
                .is_some_and(|(passed, it)| passed.contains(&it))
            {
                self.release(&next);
                continue;
            }
            let block = self.arrived(&next.cid).inspect(|block| self.expand(&mut next, block));
            let slot = self.slots.entry(next.cid).or_default();
            slot.uses += usize::from(!std::mem::replace(&mut next.has_slot, true));
            if block.is_none() && slot.state == State::Wanted {
                let own = next.bytes.min(BYTES_USUAL_MAX);
                if own > room || requests.last().is_none_or(|it| it.len() == REQUEST_BLOCKS_MAX) {
                    room = request_bytes;
                    requests.push(Vec::new());
                }
                if let Some(request) =
                    (requests.len() <= count).then_some(()).and(requests.last_mut())
                {
                    request.push(next.cid);
                    (slot.state, room) = (State::Requested, room.saturating_sub(own));
                }
            }
            bytes = bytes.saturating_add(next.bytes);
            near.push(next);
        }
        // Links that understate sizes push blocks out of the window after they have arrived.
        if self.held_bytes > 2 * window_bytes {
            for mut far in std::mem::take(&mut self.upcoming) {
                self.release(&far);
                far.has_slot = false;
                self.upcoming.push_back(far);
            }
        }
        near.into_iter().rev().for_each(|it| self.upcoming.push_front(it));
        self.moved_bytes = 0;
        requests.truncate(count);
        requests
    }

    /// Takes the verified blocks that came for a request. The others are requested again, unless none came.
    pub fn answered(&mut self, requested: &[Cid], found: Vec<(Cid, Bytes)>) {
        for cid in requested {
            if let Some(slot) = self.slots.get_mut(cid).filter(|it| it.state == State::Requested) {
                slot.state = if found.is_empty() { State::Failed } else { State::Wanted };
            }
        }
        for (cid, block) in found {
            if let Some(slot) =
                self.slots.get_mut(&cid).filter(|it| !matches!(it.state, State::Arrived(_)))
            {
                self.held_bytes += block.len() as u64;
                slot.state = State::Arrived(block);
            }
        }
    }

    fn want_again(&mut self, state: &State) {
        self.slots
            .values_mut()
            .filter(|it| it.state == *state)
            .for_each(|it| it.state = State::Wanted);
    }

    fn arrived(&self, cid: &Cid) -> Option<Bytes> {
        match self.slots.get(cid) {
            Some(Slot { state: State::Arrived(block), .. }) => Some(block.clone()),
            _ => identity_data(cid),
        }
    }

    /// Makes a block the first of the queue.
    fn seek(&mut self, cid: Cid) {
        // Cursors read inline blocks by themselves.
        while let Some(block) =
            self.upcoming.front().filter(|it| it.cid != cid).and_then(|it| identity_data(&it.cid))
        {
            self.pass(self.upcoming[0].cid, &block);
        }
        if let Some(at) = self.upcoming.iter().position(|it| it.cid == cid) {
            // A request waits for its first block, which may be a skipped one that nobody has.
            if self.upcoming.range(..at).any(|it| self.is_requested(&it.cid)) {
                self.want_again(&State::Requested);
            }
            Vec::from_iter(self.upcoming.drain(..at)).iter().for_each(|it| self.release(it));
        } else {
            let is_partial = matches!(self.extent, Extent::Selected(scope) if scope != Scope::All);
            let below = if is_partial { Below::Nothing } else { Below::All };
            self.upcoming.push_front(Upcoming::new(cid, below, BYTES_UNKNOWN));
        }
    }

    /// Queues the links of a block that was just taken from the front.
    fn expand(&mut self, parent: &mut Upcoming, block: &[u8]) {
        let Some(below) = parent.below.take() else { return };
        parent.bytes = BYTES_MIN.max(block.len() as u64);
        for link in links(self.extent, parent.cid, block, below).into_iter().rev() {
            if self.upcoming.len() >= UPCOMING_MAX {
                self.upcoming.pop_back().inspect(|last| self.release(last));
            }
            self.upcoming.push_front(link);
        }
    }

    fn release(&mut self, gone: &Upcoming) {
        let Some(slot) = self.slots.get_mut(&gone.cid).filter(|_| gone.has_slot) else { return };
        slot.uses -= 1;
        if slot.uses == 0
            && let Some(Slot { state: State::Arrived(block), .. }) = self.slots.remove(&gone.cid)
        {
            self.held_bytes -= block.len() as u64;
        }
    }
}

impl Upcoming {
    fn new(cid: Cid, below: Below, bytes: u64) -> Self {
        Self { cid, below: Some(below), bytes: bytes.max(BYTES_MIN), has_slot: false }
    }
}

fn fingerprint(cid: &Cid) -> Option<[u8; 8]> {
    cid.hash().digest().first_chunk().copied()
}

fn links(extent: Extent, cid: Cid, block: &[u8], below: Below) -> Vec<Upcoming> {
    let node = Node::decode(cid, block).ok();
    let is_directory =
        node.as_ref().is_some_and(|it| matches!(it.kind(cid), Ok(EntryKind::Directory)));
    let stated = if let Some(Node::DagPb(node)) = node { node.links } else { Vec::new() };
    let mut stated = stated.into_iter().filter_map(|it| Some((it.cid.ok()?, it.tsize)));
    let mut links: Vec<_> = match extent {
        Extent::Entries | Extent::EntryNodes => {
            stated.filter(|_| is_directory).map(|(cid, size)| (cid, Below::All, size)).collect()
        }
        Extent::Selected(_) | Extent::Nodes => {
            let sized =
                |(cid, below)| (cid, below, stated.find(|it| it.0 == cid).and_then(|it| it.1));
            children(cid, block, below).into_iter().flatten().map(sized).collect()
        }
    };
    if matches!(extent, Extent::Nodes | Extent::EntryNodes) {
        links.retain(|(cid, ..)| Codec::of(cid) != Some(Codec::Raw));
    }
    let upcoming = |(cid, below, size): (Cid, Below, Option<u64>)| {
        let max = match (extent, &below) {
            (Extent::Nodes | Extent::EntryNodes, _) | (_, Below::Shards(_)) => BYTES_UNKNOWN,
            (Extent::Entries, _) | (_, Below::Bytes(_)) => BYTES_USUAL_MAX,
            _ => u64::MAX,
        };
        Upcoming::new(cid, below, size.unwrap_or(BYTES_UNKNOWN).min(max))
    };
    // As a walk of a private DAG names them.
    let keyed = |link: Upcoming| Upcoming { cid: private::below(&cid, &link.cid), ..link };
    links.into_iter().map(upcoming).map(keyed).collect()
}
