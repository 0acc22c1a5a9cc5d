//! What the tracker is told, what it wishes, and what it shows.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::pin::desire::Desire;

use crate::id::{Cid, NodeId};
use crate::pin::ReplicaReport;

/// The tracker's settings. Times in milliseconds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Config {
    /// Fetches at once of ordinary content that somebody waits for, beside the others.
    pub awaited: usize,
    /// Fetches at once in the ordinary queue.
    pub fast: usize,
    /// Fetches at once of single blocks, each of many of them.
    pub together: usize,
    /// Fetches at once in the queue of big content and of content that failed or took long before.
    pub slow: usize,
    /// Fetches at once of content that nobody was found to have. Twice as many may be stalled.
    pub search: usize,
    /// How long a stalled fetch goes on in a queue that has more of those than slots.
    pub stalled_turn_ms: u64,
    /// Content of at least this size is slow from the start.
    pub slow_bytes: u64,
    /// How long an ordinary fetch keeps its place while others wait for it.
    pub fast_turn_ms: u64,
    /// How long a slow fetch keeps its place while others wait for it.
    pub slow_turn_ms: u64,
    /// Attempts before the assignment is reported as failed.
    pub attempts: u32,
    /// First wait after a failed attempt; doubles, with jitter.
    pub retry_ms: u64,
    /// Longest such wait.
    pub retry_ms_max: u64,
    /// When a report that is not acknowledged is said for the second time: whoever led may have been the only one
    /// to hear it, and lead no more.
    pub repeat_first_ms: u64,
    /// How often something that is not acknowledged is said again: a report, or a durable intent.
    pub repeat_ms: u64,
}

impl Default for Config {
    fn default() -> Self {
        Self {
            awaited: 4,
            fast: 8,
            together: 2,
            slow: 2,
            search: 4,
            stalled_turn_ms: 1_000,
            slow_bytes: 256 * 1024 * 1024,
            fast_turn_ms: 30_000,
            slow_turn_ms: 600_000,
            attempts: 6,
            retry_ms: 1_000,
            retry_ms_max: 300_000,
            repeat_first_ms: 1_000,
            repeat_ms: 5_000,
        }
    }
}

/// Why a fetch failed, as far as it decides what happens next.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FailureClass {
    /// It may work in a moment: a broken connection, a busy disk.
    Transient,
    /// Nobody who was asked has it. Somebody may later.
    NotFound,
    /// It does not fit here; another holder should have it.
    Full,
    /// It will never work: not a DAG that can be walked, or blocks that are too large.
    Permanent,
}

/// One root that the journal knows to be complete.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Held {
    /// The root.
    pub cid: Cid,
    /// The newest assignment that it was recorded under, or a stand-in.
    pub granted: u64,
}

// No pin is assigned by the entries with which a log begins.
impl Held {
    /// In place of an assignment of an earlier history, whose log indexes mean nothing now.
    pub const FORMER: u64 = 1;
    /// In place of an assignment that ended while its record was being written.
    pub const ENDED: u64 = 2;
    const RECEIPT: u64 = 1 << 63;

    /// In place of an assignment that may be committed at any index after this one.
    pub fn receipt(after: u64) -> u64 {
        Self::RECEIPT | after
    }

    /// The inverse of [`Held::receipt`].
    pub fn pushed_after(granted: u64) -> Option<u64> {
        granted.checked_sub(Self::RECEIPT)
    }
}

/// What became of blocks that were fetched together.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Came {
    /// The fetch.
    pub attempt: u64,
    /// Those that are durable here.
    pub blocks: BTreeSet<Cid>,
    /// Those that nobody has.
    pub nowhere: BTreeSet<Cid>,
    /// Those that there was no time for.
    pub left: BTreeSet<Cid>,
    /// How it is known that nobody has the others, in a few words.
    pub reason: Arc<str>,
}

/// What the tracker is told.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Input {
    /// First of all: what the journal knows to be complete. Nothing happens before.
    Restored {
        /// Roots with a record and no later forgetting.
        complete: Vec<Held>,
    },
    /// Right after [`Input::Restored`]: the journal has only the root block of this root.
    RestoredDirect(Cid),
    /// The whole view: what it does not name is not desired.
    View {
        /// How far in the log it is.
        index: u64,
        /// Every assignment of this node.
        desires: Vec<Desire>,
    },
    /// One assignment came or changed.
    Desired(Desire),
    /// One assignment ended.
    NotDesired {
        /// How far in the log that is known.
        index: u64,
        /// The root.
        cid: Cid,
    },
    /// [`Input::NotDesired`], and the pin is gone or lists enough other replicas.
    Unneeded { index: u64, cid: Cid, relies_on_others: bool },
    /// Somebody waits for this node's copy.
    Awaited {
        /// The root.
        cid: Cid,
        /// The member whose user it is.
        by: NodeId,
    },
    /// Every block below the root is durable here.
    FetchDone {
        /// The root.
        cid: Cid,
        /// The fetch that did it.
        attempt: u64,
    },
    /// A fetch has begun or ceased to wait for a block that no member has.
    Stalled {
        /// The root.
        cid: Cid,
        /// The fetch.
        attempt: u64,
        /// `false` if blocks are arriving again.
        is_stalled: bool,
    },
    /// The leader has pushed an unknown root, and its blocks are durable here.
    Pushed { cid: Cid, after: u64 },
    /// A fetch of many blocks has ended.
    Came(Came),
    /// A fetch ended without success; what it got stays for the next one.
    FetchFailed {
        /// The root.
        cid: Cid,
        /// The fetch.
        attempt: u64,
        /// Why, in a few words.
        reason: Arc<str>,
        /// What that means.
        class: FailureClass,
    },
    /// The record is durable.
    Recorded(Held),
    /// The record of this root could not be written.
    RecordFailed(Cid),
    /// The forgetting is durable.
    Forgotten {
        /// The root.
        cid: Cid,
    },
    /// A complete copy turned out to be damaged: it is fetched anew.
    Damaged {
        /// The root.
        cid: Cid,
    },
    /// The time asked for by [`Effect::WakeAt`] has come.
    Tick,
}

/// What the tracker wishes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    /// Make every block below the root durable; answer with the attempt's number.
    Fetch {
        /// The root.
        cid: Cid,
        /// Number of the fetch, never used twice in a run.
        attempt: u64,
        /// The assignment.
        granted: u64,
        /// Whom to ask, best first.
        sources: Vec<NodeId>,
        /// Whether another member has a durable copy.
        is_further: bool,
    },
    /// Make single blocks durable; answer with [`Input::Came`], whatever came.
    FetchBlocks {
        /// Number of the fetch, never used twice in a run.
        attempt: u64,
        /// The roots.
        blocks: Vec<Cid>,
        /// Whom to ask first.
        sources: Vec<NodeId>,
        /// Whether other members have durable copies of them.
        is_further: bool,
    },
    /// Stop a fetch; its answer will be ignored.
    Cancel {
        /// The root.
        cid: Cid,
        /// The fetch.
        attempt: u64,
    },
    /// Write down that the root is complete, durably, then say [`Input::Recorded`].
    Record(Held),
    /// Write down that the root is not held any more, durably, then say [`Input::Forgotten`]; from then
    /// on its blocks may be collected.
    Forget {
        /// The root.
        cid: Cid,
    },
    /// No assignment has followed a receipt. Have it voided, and record the root under the index of that command.
    Void { cid: Cid },
    /// Tell the cluster.
    Report(ReplicaReport),
    /// Tell it again, by another way: what was said of the root is still not committed.
    Repeat(ReplicaReport),
    /// Call again at this time; replaces the time asked for before. `None`: nothing is waited for.
    WakeAt(Option<u64>),
}

/// What a holder is at, for status pages.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Status {
    /// Roots that are tracked for whatever reason.
    pub tracked: usize,
    /// Roots that are being fetched.
    pub fetching: usize,
    /// Roots that wait for their first try. Big ones are not counted.
    pub untried: usize,
    /// Big ones that wait, and those that wait for another try.
    pub slow: usize,
}
