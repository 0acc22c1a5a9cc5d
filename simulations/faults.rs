//! Faults as data: what may go wrong in a run, and how it is done to a cluster.

use ipfs_kit_store::disk::DirFault;
use ipfs_kit_supervision::TaskInjection;

use crate::world::HostId;
use crate::world::net::{Conditions, Outage};
use crate::world::remote::RemoteFailure;

mod inject;

pub use inject::inject;

/// Something that goes wrong, or right again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// A machine's node ends without a word.
    Crash {
        /// Which.
        host: HostId,
        /// With or without the machine's power.
        outage: Outage,
    },
    /// A machine's node starts again, if it is down.
    Restart {
        /// Which.
        host: HostId,
    },
    /// A machine's node stands still: it is there, and does nothing.
    Freeze {
        /// Which.
        host: HostId,
    },
    /// It goes on.
    Thaw {
        /// Which.
        host: HostId,
    },
    /// Two machines do not reach each other, and everybody else reaches both.
    Sever {
        /// One of them.
        one: HostId,
        /// The other.
        other: HostId,
    },
    /// Machines are cut off from all others.
    Partition {
        /// Those on one side.
        side: Vec<HostId>,
        /// Which directions are cut.
        cut: Cut,
    },
    /// All partitions end.
    Heal,
    /// The whole network's delays and losses change.
    Conditions(Conditions),
    /// The remote has these failures from now on.
    Remote(Vec<RemoteFailure>),
    /// A machine's connections break.
    Disconnect {
        /// Which.
        host: HostId,
    },
    /// A machine's network fails; its node has to start another.
    NetworkFails {
        /// Which.
        host: HostId,
    },
    /// A child of a node's supervision tree panics or is dropped; its supervisor has to bring it back.
    ChildFails {
        /// On which machine.
        host: HostId,
        /// Which.
        which: Child,
        /// How.
        how: ChildFailure,
    },
    /// A task of a child panics or stands still, the next time that it runs.
    TaskFails {
        /// On which machine.
        host: HostId,
        /// Of all that have run there, counted around.
        nth: usize,
        /// How.
        how: TaskInjection,
    },
    /// The next sync of a machine's disk fails; its node must stop, and trust nothing since the one before.
    SyncFails {
        /// Which.
        host: HostId,
    },
    /// One of a machine's disks for blocks fails.
    DiskFails {
        /// The machine.
        host: HostId,
        /// `None` repairs it.
        fault: Option<DirFault>,
    },
    /// A machine's disk takes no more data, or does again.
    FullDisk {
        /// Which.
        host: HostId,
        /// Whether files can't grow.
        is_full: bool,
    },
    /// Everything to and from a machine takes this many times as long.
    SlowHost {
        /// Which.
        host: HostId,
        /// How many times; 1 is normal.
        factor: u64,
    },
    /// Writes of the Raft log take up to this long.
    SlowLog {
        /// Which.
        host: HostId,
        /// In milliseconds; 1 is normal.
        longest_ms: u64,
    },
    /// Everything that a machine's disk does takes up to this long.
    SlowDisk {
        /// Which.
        host: HostId,
        /// In milliseconds; 1 is normal.
        longest_ms: u64,
    },
    /// A machine collects what nobody keeps, at a moment of its user's choice.
    Collect {
        /// Which.
        host: HostId,
    },
    /// A wall clock is set wrong.
    ClockOffset {
        /// Whose.
        host: HostId,
        /// In milliseconds; 0 is right.
        offset_ms: i64,
    },
    /// A wall clock is set wrong by hours or more.
    ClockJump {
        /// Whose.
        host: HostId,
        /// In milliseconds; 0 is right.
        jump_ms: i64,
    },
    /// Time passes that no monotonic clock counts, as while machines are off.
    TimePasses {
        /// In milliseconds.
        skipped_ms: i64,
    },
    /// A wall clock runs at a wrong speed.
    ClockDrift {
        /// Whose.
        host: HostId,
        /// In parts per million; 0 is right.
        drift_ppm: i64,
    },
}

/// A child of a supervision tree.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Child {
    /// Of those that run, counted in path order and around.
    Nth(usize),
    /// The one at this path, if it runs.
    At(String),
}

/// How a child of a supervision tree fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChildFailure {
    /// It panics: an actor is revived in place.
    Panic,
    /// It is dropped without a word: an actor is made anew.
    Kill,
}

/// Which directions a partition cuts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cut {
    /// Both.
    Both,
    /// What the side says.
    FromSide,
    /// What the side hears.
    ToSide,
}
