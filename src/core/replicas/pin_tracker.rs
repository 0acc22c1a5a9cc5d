//! One holder's machine: makes what is durable here match what the cluster asks this node to hold, for
//! ever, and tells the cluster the truth about it.
//!
//! Desired comes from the node's view, actual from its journal and its fetches; every step is a
//! consequence of the difference, so a restart at any point continues where things stand. Three rules:
//!
//! - An outcome is reported only when it is durable: `Fetch`, then `Record`, then `Report`.
//! - Whenever the truth differs from what is committed, it is reported, again and again until the
//!   committed word agrees: also that a copy is gone that was thought to be there.
//! - Nothing is forgotten merely because it is not known to be desired: only an explicit word, or a
//!   whole view that does not contain it, releases content. A word older than the assignment under which
//!   content was recorded says nothing of it: after a restart, or from a master that lags, a view may be
//!   one that did not know of it yet. A [receipt](Held::receipt) is newer than every view.
//!
//! What somebody waits for goes first, in turns of those who wait; the others' bulks fill the other places. Single blocks
//! are fetched together, for a bounded time. Slow content has a queue of its own, and whatever holds a place for too long
//! gives its turn to those that wait. A fetch that waits for a source outside the cluster takes no slot. If there are many
//! of those, each gets a short try, and then waits for a full search in a queue of their own.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

pub use ipfs_kit_model::pin::desire::Desire;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;

use crate::id::Cid;
use crate::pin::{ReplicaReport, ReplicaState};

mod act;
mod entries;
mod messages;
mod queues;
mod releases;
mod take;
mod together;

use entries::Entries;
pub use messages::{Came, Config, Effect, FailureClass, Held, Input, Status};
use queues::{Line, Place, Queue, Queues};
pub use releases::read_change;
use together::{Kind, Source};

/// Entries looked at in one step, for each of two reasons.
pub const SLICE: usize = 256;

#[derive(Clone, PartialEq, Eq, Debug)]
enum Want {
    /// Recorded here, and no view that is new enough has said anything of it yet.
    Unknown,
    Held(Desire),
    /// No longer assigned. The leader may have taken it for incomplete, so it may still be the only copy.
    Released,
    /// Released because the pin is gone, or after an audit of the replicas that stay.
    Unneeded,
}

#[derive(Clone, PartialEq, Eq, Debug)]
enum Local {
    Absent,
    /// It is to be fetched anew, whatever was committed: it was here, and is damaged, or was not fetched with others.
    Undone,
    Queued(Place),
    Fetching {
        attempt: u64,
        queue: Queue,
        sources_grew: bool,
    },
    /// Fetched together with others.
    Together {
        attempt: u64,
        sources_grew: bool,
    },
    Recording {
        again_ms: u64,
    },
    Complete,
    Forgetting {
        again_ms: u64,
    },
    GivenUp {
        reason: Arc<str>,
    },
}

#[derive(Clone, Debug)]
struct Entry {
    want: Want,
    local: Local,
    /// The newest assignment that stands in the journal; 0: none.
    recorded: u64,
    /// When a newer one may be written there again; 0: at once.
    record_ms: u64,
    /// It is a single block that has to be fetched by itself.
    alone: bool,
    /// The last fetch covers only the root block of a root that may have links.
    is_direct: bool,
    /// The fetched content could not be recorded. That is tried again, but another holder should have it too.
    has_record_failed: bool,
    failures: u32,
    /// When the truth may be reported again; 0: at once.
    report_ms: u64,
    /// When the timeline looks at it again.
    due_ms: Option<u64>,
    /// Whether it is to be looked at now.
    is_dirty: bool,
    /// Somebody has waited for it: it is looked at before all others.
    is_awaited: bool,
}

impl Entry {
    fn new(want: Want, local: Local) -> Self {
        Self {
            want,
            local,
            recorded: 0,
            record_ms: 0,
            alone: false,
            is_direct: false,
            has_record_failed: false,
            failures: 0,
            report_ms: 0,
            due_ms: None,
            is_dirty: false,
            is_awaited: false,
        }
    }

    /// Has it looked at soon.
    fn touch(&mut self, cid: &Cid, dirty: &mut VecDeque<Cid>) {
        let was_dirty = std::mem::replace(&mut self.is_dirty, true);
        if !was_dirty && self.is_awaited {
            dirty.push_front(cid.clone());
        } else if !was_dirty {
            dirty.push_back(cid.clone());
        }
    }

    /// Where it waits to be fetched.
    fn line(&self, config: &Config) -> Line {
        let Want::Held(desire) = &self.want else { return Line::Place(Queue::Slow) };
        let is_retry = self.failures > 0;
        match desire.size_bytes {
            _ if desire.is_block && !self.alone => {
                let first = desire.sources.first().copied();
                let kind = match desire.has_copy {
                    _ if is_retry => Kind::Retry,
                    true => Kind::Further,
                    false => Kind::First,
                };
                Line::Together(Source { kind, first })
            }
            _ if is_retry && desire.sources.is_empty() => Line::Place(Queue::Search),
            Some(size_bytes) if size_bytes >= config.slow_bytes => Line::Place(Queue::Slow),
            _ if is_retry => Line::Place(Queue::Slow),
            _ => Line::Place(Queue::Fast),
        }
    }

    fn truth(&self) -> ReplicaState {
        match &self.local {
            Local::Complete => ReplicaState::Pinned,
            Local::GivenUp { reason } => ReplicaState::failed(reason),
            Local::Recording { .. } if self.has_record_failed => {
                ReplicaState::failed("the holder cannot record it; its disk is full or failing")
            }
            _ => ReplicaState::Assigned,
        }
    }

    /// What the cluster must still learn.
    fn news(&self) -> Option<ReplicaReport> {
        let Want::Held(desire) = &self.want else { return None };
        if self.local == Local::Complete && desire.granted > self.recorded {
            // Said when it is durable that this copy is held for this assignment.
            return None;
        }
        let state = self.truth();
        (!state.is_same_kind(&desire.committed)).then(|| ReplicaReport {
            cid: desire.cid.clone(),
            granted: desire.granted,
            state,
        })
    }
}

/// The tracker; see the module. It has an entry for each pin in the node's view and for each root that is
/// being forgotten; everything else in it is bounded by that.
pub struct PinTracker {
    config: Config,
    random: ChaCha8Rng,
    restored: bool,
    /// Without a view, every replica that was ever pushed looks like an unused receipt.
    has_view: bool,
    entries: Entries,
    queues: Queues,
    last_attempt: u64,
    /// Entries to look at now.
    dirty: VecDeque<Cid>,
    /// Entries to look at again at a time.
    timeline: BTreeSet<(u64, Cid)>,
}

impl PinTracker {
    /// A tracker that knows nothing yet; `seed` makes its jitter.
    pub fn new(config: Config, seed: u64) -> Self {
        Self {
            config,
            random: ChaCha8Rng::seed_from_u64(seed),
            restored: false,
            has_view: false,
            entries: Entries::default(),
            queues: Queues::default(),
            last_attempt: 0,
            dirty: VecDeque::new(),
            timeline: BTreeSet::new(),
        }
    }

    /// Takes what came. A step looks at no more than twice [`SLICE`] entries besides, and emits no more than two
    /// effects for each, two for each place in the queues, and one `WakeAt`; what is left asks for the next
    /// step at once.
    pub fn step(
        &mut self,
        now_ms: u64,
        inputs: impl IntoIterator<Item = Input>,
        out: &mut Vec<Effect>,
    ) {
        inputs.into_iter().for_each(|input| self.take(now_ms, input));
        if !self.restored {
            return;
        }
        let due: Vec<Cid> = self.take_due(now_ms);
        for cid in due {
            self.reconcile(now_ms, &cid, out);
        }
        for _ in 0..SLICE {
            let Some(cid) = self.dirty.pop_front() else { break };
            self.reconcile(now_ms, &cid, out);
        }
        self.pass_turns(now_ms, out);
        self.start_fetches(now_ms, out);
        self.fetch_blocks(now_ms, out);
        out.push(Effect::WakeAt(self.next_wake_ms(now_ms)));
    }

    /// What it is at.
    pub fn status(&self) -> Status {
        Status {
            tracked: self.entries.len(),
            fetching: Queue::ALL
                .map(|queue| self.queues.fetching(queue) + self.queues.stalled(queue))
                .iter()
                .sum::<usize>()
                + self.queues.together.fetching(),
            untried: self.queues.waiting(Queue::Awaited)
                + self.queues.waiting(Queue::Fast)
                + self.queues.together.waiting(Kind::First)
                + self.queues.together.waiting(Kind::Further),
            slow: self.queues.waiting(Queue::Slow)
                + self.queues.waiting(Queue::Search)
                + self.queues.together.waiting(Kind::Retry),
        }
    }

    /// Whether every block below the root is durable and recorded here.
    pub fn is_complete(&self, cid: &Cid) -> bool {
        self.entries.get(cid).is_some_and(|entry| entry.local == Local::Complete)
    }

    /// Whether it matters for a root what came of a fetch of many.
    pub fn is_fetching(&self, cid: &Cid, attempt: u64) -> bool {
        let local = self.entries.get(cid).map(|entry| &entry.local);
        matches!(local, Some(Local::Together { attempt: current, .. }) if *current == attempt)
    }
}

#[cfg(test)]
mod tests;
