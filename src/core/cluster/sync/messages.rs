//! What the machine is told, and what it wishes.

use std::sync::Arc;

use crate::cluster::delta::{Beacon, Change, Delta, SetHash};
use crate::cluster::follow::{Referral, Refused, Scope, View};
use crate::id::NodeId;
use crate::member::Member;
use crate::proto::{Request, Response};

/// One log entry was applied on this master.
#[derive(Clone, PartialEq, Debug)]
pub struct AppliedEntry {
    /// Its index.
    pub index: u64,
    /// The set's hash after it.
    pub hash: SetHash,
    /// Committed time after it, in milliseconds.
    pub clock_ms: u64,
    /// The items that changed, in order.
    pub changes: Vec<Change>,
}

impl AppliedEntry {
    /// Whether it assigns or completes the replicas that a write is waiting for. A bulk is not searched.
    pub fn is_awaited(&self) -> bool {
        let is_awaited = |change: &Change| {
            let Change::Pin(crate::table::Edit { new: Some(pin), .. }) = change else {
                return false;
            };
            let pin = pin.read();
            let is_report = pin.spec.origin.is_some() && pin.revision < self.index;
            pin.is_awaited()
                || is_report && pin.pinned_on().count() == usize::from(pin.spec.replicas_min)
        };
        self.changes.len() <= 64 && self.changes.iter().any(is_awaited)
    }

    pub(super) fn into_delta(self, epoch: u64) -> Delta {
        let Self { index, hash, clock_ms, changes } = self;
        Delta { epoch, from: index, to: index, clock_ms, changes, hash }
    }
}

/// Entries were applied on this master; consecutive, in order.
#[derive(Clone, PartialEq, Debug)]
pub struct Applied {
    /// The history epoch.
    pub epoch: u64,
    /// The entries; none: the whole state was replaced by a snapshot, or has more news than are worth telling one by one.
    pub entries: Vec<AppliedEntry>,
}

/// Who leads, as this node's consensus knows it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Leadership {
    /// The term.
    pub term: u64,
    /// The leader, if one is known.
    pub leader: Option<NodeId>,
    /// Whether it is this node, and it has applied everything of the terms before.
    pub leading: bool,
}

/// A follower asks what happened.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Question {
    /// Who asks.
    pub member: NodeId,
    /// The follower's index.
    pub from: u64,
    /// The follower's epoch.
    pub epoch: u64,
    /// What it keeps.
    pub scope: Scope,
    /// How long to wait for something to happen, in milliseconds.
    pub wait_ms: u32,
}

/// What the machine is told.
#[derive(Debug)]
pub enum Input {
    /// It begins, with the view that was saved.
    Started,
    /// [`super::TICK_MS`] have passed.
    Tick,
    /// The time asked for by [`Effect::WakeAt`] has come.
    Woken,
    /// It is time for the leader's beacon.
    Beat,
    /// Another leads, or nobody does.
    Led(Leadership),
    /// Entries were applied here and wait.
    AppliedWaiting,
    /// They were taken.
    Applied(Applied),
    /// There are more of them, to be taken when others had their turn.
    MoreWaits,
    /// This master's own state, as [`Effect::ReadState`] wished it.
    State(Box<View>),
    /// This node's role keeps another part of the pins now.
    Rescoped(Scope),
    /// A delta came by gossip.
    Delta {
        /// Who signed it.
        author: NodeId,
        /// What.
        delta: Delta,
    },
    /// The leader's beacon came, by gossip or in answer to a heartbeat.
    Beacon(Beacon),
    /// A former master has answered a heartbeat.
    Referred {
        /// Which.
        by: NodeId,
        /// Whom it names.
        referral: Referral,
    },
    /// A member wants to know what happened. Exactly one [`Effect::Answer`] or [`Effect::AnswerWhole`] has its ticket.
    Asked {
        /// Stands for whoever waits for the answer.
        ticket: u64,
        /// What it asks.
        question: Question,
    },
    /// One of the first deltas of a long answer, ahead of [`Input::Answered`] with the rest.
    Fed(Delta),
    /// What became of [`Effect::Ask`]: a master answered.
    Answered {
        /// Which.
        master: NodeId,
        /// What.
        answer: Response,
    },
    /// What became of [`Effect::Ask`]: the master did not answer, or refused.
    Unanswered,
    /// What became of [`Effect::Ask`]: no master is known.
    NobodyToAsk,
}

impl Input {
    /// Whether what it leads to depends on where this node's state is, see [`super::Syncer::note_state`]. What comes with
    /// every entry does not: to look at the state, one has to wait for the entry that is being applied.
    #[must_use]
    pub fn depends_on_state(&self) -> bool {
        !matches!(
            self,
            Self::Woken
                | Self::Beat
                | Self::Led(_)
                | Self::AppliedWaiting
                | Self::Applied(_)
                | Self::MoreWaits
                | Self::State(_)
        )
    }
}

/// What the machine wishes, in this order.
#[derive(PartialEq, Debug)]
pub enum Effect {
    /// The view has moved: tell whoever listens.
    Moved {
        /// Where it is now.
        index: u64,
        /// What changed on the way; `None`: everything may have.
        changes: Option<Arc<Vec<Change>>>,
    },
    /// Tell all members what happened.
    PublishDelta(Delta),
    /// Tell all members where the log is.
    PublishBeacon(Beacon),
    /// A master has named the leader of a term.
    Elected {
        /// The term.
        term: u64,
        /// The leader.
        leader: NodeId,
    },
    /// Ask a master, and say what becomes of it.
    Ask {
        /// How often that was of no use before: another one may know more.
        tries: u32,
        /// What.
        request: Request,
        /// How long to wait for the answer.
        within_ms: u64,
    },
    /// Answer a member's question.
    Answer {
        /// The question's.
        ticket: u64,
        /// What.
        answer: Response,
    },
    /// Answer a member's question with a whole view of this master's state.
    AnswerWhole {
        /// The question's.
        ticket: u64,
        member: NodeId,
        /// What the member keeps.
        scope: Scope,
    },
    /// Take a view of this master's own state, and bring it as [`Input::State`].
    ReadState(Scope),
    /// Take what was applied and waits, and bring it as [`Input::Applied`].
    TakeApplied,
    /// Count a delta.
    Arrived(Way),
    /// Save the view.
    SaveView,
    /// Save who the masters are and where; this node is among them whatever it is.
    SaveMasters(Vec<Member>),
    /// Save that Raft has been in use on this node.
    SaveRaftUsed,
    /// Call again at this time; replaces the time asked for before.
    WakeAt(u64),
    /// Something for people.
    Note(Note),
}

/// Something that people may have to know.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Note {
    /// A delta is of another history, or leads elsewhere: the view is taken anew from a master.
    Refused(Refused),
    /// The view's hash differs from the leader's: the view is taken anew from a master.
    Diverged {
        /// Where.
        index: u64,
    },
    /// An applied entry does not fit the view, which is taken anew from the state.
    OwnRefused(Refused),
    /// A master's answer did not help although others are ahead: the view is taken anew from another one.
    Useless {
        /// Which master.
        master: NodeId,
        /// Where the view is.
        index: u64,
    },
    /// A master's answer was not taken; another one is asked.
    Unfit {
        /// Which master.
        master: NodeId,
        /// What it answered.
        what: &'static str,
    },
}

/// How a delta came first.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Way {
    /// Gossip brought it.
    Gossip,
    /// It had to be asked for.
    Feed,
}

/// Deltas by the way they came first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Arrivals {
    /// Deltas that gossip brought first.
    pub deltas_by_gossip: u64,
    /// Deltas that had to be fetched.
    pub deltas_by_feed: u64,
}

impl Arrivals {
    /// One more.
    pub fn count(&mut self, way: Way) {
        match way {
            Way::Gossip => self.deltas_by_gossip += 1,
            Way::Feed => self.deltas_by_feed += 1,
        }
    }
}
