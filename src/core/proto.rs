//! What members say to each other: unary requests, gossip, and the join exchange.
//!
//! Raft messages have their own bounded envelope in the consensus room; everything here is sealed by
//! [`crate::codec`] and bounded by [`crate::limits`] before it is decoded.

use bytes::Bytes;
pub use ipfs_kit_model::proto::*;
use serde::{Deserialize, Serialize};

use crate::access::{Credential, Secret};
use crate::cluster::delta::{Beacon, Delta};
use crate::cluster::follow::{self, Referral, Scope, View};
use crate::cluster::token::JoinToken;
use crate::command::{Command, Outcome, RequestId};
use crate::error_code::{AnyCode, Reason};
use crate::id::{Audience, Cid, ClusterId, Incarnation, NodeId};
use crate::level::{Feature, Level, Program};
use crate::member::{Member, MemberSpec};
use crate::ops::PushedBlocks;
use crate::pin::{ReplicaReport, SharedPin};
use crate::role::probe::Probe;
use crate::setting::{Setting, SettingKey};
use crate::task::LeaseId;
use crate::task::messages::{Batch, CheckIn, Notice, Orders, Reports};

/// A unary request between members.
#[derive(Clone, PartialEq, Serialize, Deserialize, Debug)]
pub enum Request {
    /// Commit these; sent to the leader by any member's coordination.
    Propose {
        /// At most [`crate::limits::ENTRY_COMMANDS_MAX`].
        commands: Vec<Command>,
    },
    /// A log index that covers everything acknowledged before now; answered by the leader.
    ReadIndex,
    /// A member is there. Sent to any master, which passes it to the leader.
    Heartbeat(Heartbeat),
    /// What happened since `from`; answered by any master.
    Feed {
        /// The follower's index.
        from: u64,
        /// The follower's epoch.
        epoch: u64,
        /// What it keeps.
        scope: Scope,
        /// How long the master may wait for something to happen before it answers, in milliseconds.
        wait_ms: u32,
    },
    /// Blocks by CID; the answer may stop early, the rest is asked again.
    Blocks {
        /// At most [`crate::limits::BLOCKS_PER_REQUEST_MAX`].
        cids: Vec<Cid>,
    },
    /// Which of these are here? A "yes" keeps nothing: a collection may delete them right after it.
    Have {
        /// At most [`crate::limits::BLOCKS_PER_REQUEST_MAX`].
        cids: Vec<Cid>,
    },
    /// The hashes of a checkpoint's chunks, for a master that lags behind the log.
    StateHashes {
        /// The checkpoint, by its root hash.
        root: [u8; 32],
    },
    /// A chunk of a checkpoint's state.
    StateChunk {
        /// The checkpoint, by its root hash.
        root: [u8; 32],
        /// Which chunk, from 0.
        chunk: u32,
    },
    /// An operation of the registry, run on the asked member on behalf of the asking one's user.
    Operation {
        /// Its name.
        name: String,
        /// Its request, see [`crate::ops::pack`].
        asked: Bytes,
    },
    /// A member that stops says goodbye, so that nobody waits for its lease to end.
    Goodbye {
        /// The member.
        node: NodeId,
        /// Which run.
        incarnation: Incarnation,
    },
    /// An operation that belongs elsewhere, for a user of the member that the id names: its role counts. A master that does not lead passes it on to the leader, once.
    Forwarded(Forwarded),
    /// Is anybody there? Asked while something else takes long.
    Alive,
    /// Show that these blocks are there, by hashes that only who has them can make.
    Prove {
        /// Random: an earlier answer is no good.
        nonce: [u8; 32],
        /// At most [`crate::limits::PROOF_BLOCKS_MAX`].
        cids: Vec<Cid>,
    },
    /// What does it run? The one question that may be asked of a program that does not know it: it is refused there.
    Program,
    /// A heartbeat with what the member has measured of itself.
    Measured(Heartbeat, Probe),
    /// The next pins of the view that [`Response::ViewBegun`] began.
    ViewPart {
        /// The view's log index.
        index: u64,
        /// The last root that the follower has of it.
        after: Cid,
    },
    /// A runner tells the leader of its leases.
    CheckIn(CheckIn),
    /// The leader asks a runner to check in.
    Summon(Notice),
    /// What a running job has printed; the answer waits a moment if there is nothing new.
    JobLog {
        /// The job.
        lease: LeaseId,
        /// From which byte on.
        offset: u64,
    },
    /// [`Request::Measured`] for a probe with [`Probe::volatile`] set; needs `Feature::VolatileStorage`.
    MeasuredVolatile(Heartbeat, Probe),
    /// [`Request::Forwarded`] for a caller who is not the member's operator; needs [`Feature::Users`]. The receiver
    /// verifies the credential itself, so a member cannot act as a user whose token it has not been given.
    Delegated(Forwarded, Credential),
    /// The next rows of the key-value tables of a view that was begun.
    ViewRecords { index: u64, after: SettingKey },
    /// The block `from`, and those after it on the path `names` below `root`; needs [`Feature::PathRequests`].
    Path { root: Cid, names: Vec<Vec<u8>>, from: Cid },
    /// Replicas to store, at most [`crate::limits::PUSHES_MAX`]. [`Response::Have`] is the receipt for the durable ones.
    Store(Vec<Push>),
    /// Asks a master to commit [`crate::command::Op::VoidReceipts`].
    VoidReceipts { through: u64 },
    /// [`Request::Blocks`] from a leecher, which gets private blocks only with the token of their user.
    PrivateBlocks { token: Secret, cids: Vec<Cid> },
    /// The same for [`Request::Have`].
    PrivateHave { token: Secret, cids: Vec<Cid> },
    /// The same for [`Request::Prove`].
    PrivateProve { token: Secret, nonce: [u8; 32], cids: Vec<Cid> },
}

/// A replica whose pin the leader is about to commit.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Push {
    pub root: Cid,
    /// See [`crate::command::Pushed::after`].
    pub after: u64,
    /// A root that has the rest of its blocks.
    pub earlier: Option<Cid>,
    /// Whether it is a root of mutable files.
    pub is_files: bool,
    pub expires_ms: Option<u64>,
    pub blocks: PushedBlocks,
}

/// What shows that a block is there: its bytes, hashed with a key that the one who asks has just drawn.
pub fn proof_of(nonce: &[u8; 32], block: &[u8]) -> [u8; 32] {
    *blake3::keyed_hash(nonce, block).as_bytes()
}

impl Request {
    /// The request that forwards an operation, with its caller's credential if there is one.
    pub fn forwarding(forwarded: Forwarded, credential: Option<Credential>) -> Self {
        match credential {
            Some(credential) => Self::Delegated(forwarded, credential),
            None => Self::Forwarded(forwarded),
        }
    }

    /// A leecher's form of a request about blocks, with the token for the audience of the first one.
    #[must_use]
    pub fn with_token(self, token_of: impl FnOnce(Audience) -> Option<Secret>) -> Self {
        let token = match &self {
            Self::Blocks { cids } | Self::Have { cids } | Self::Prove { cids, .. } => {
                cids.first().and_then(Cid::audience).and_then(token_of)
            }
            Self::Path { from, .. } => from.audience().and_then(token_of),
            _ => None,
        };
        match (self, token) {
            (Self::Blocks { cids }, Some(token)) => Self::PrivateBlocks { token, cids },
            (Self::Path { from, .. }, Some(token)) => {
                Self::PrivateBlocks { token, cids: vec![from] }
            }
            (Self::Have { cids }, Some(token)) => Self::PrivateHave { token, cids },
            (Self::Prove { nonce, cids }, Some(token)) => Self::PrivateProve { token, nonce, cids },
            (request, _) => request,
        }
    }

    /// The ordinary form of a request, and the token that it had.
    pub fn without_token(self) -> (Self, Option<Secret>) {
        match self {
            Self::PrivateBlocks { token, cids } => (Self::Blocks { cids }, Some(token)),
            Self::PrivateHave { token, cids } => (Self::Have { cids }, Some(token)),
            Self::PrivateProve { token, nonce, cids } => (Self::Prove { nonce, cids }, Some(token)),
            request => (request, None),
        }
    }

    /// Replaces the CIDs of private blocks outside an audience with public ones, so that those blocks are absent.
    pub fn restrict_to(&mut self, audience: Option<Audience>) {
        let cids = match self {
            Self::Blocks { cids } | Self::Have { cids } | Self::Prove { cids, .. } => {
                cids.iter_mut().collect()
            }
            Self::Path { root, from, .. } => vec![root, from],
            _ => Vec::new(),
        };
        for cid in cids.into_iter().filter(|cid| cid.audience() != audience) {
            *cid = cid.public();
        }
    }

    /// Whether it tells that a member lives, or asks: it must get through whatever else is asked.
    #[must_use]
    pub fn is_pulse(&self) -> bool {
        if let Self::CheckIn(check_in) = self {
            return check_in.is_small();
        }
        matches!(
            self,
            Self::Heartbeat(_)
                | Self::Measured(..)
                | Self::MeasuredVolatile(..)
                | Self::Goodbye { .. }
                | Self::Alive
        )
    }
}

/// A member's regular word.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Heartbeat {
    /// The member.
    pub node: NodeId,
    /// Which run.
    pub incarnation: Incarnation,
    /// Where it can be reached now; differing from the registry, it is registered anew.
    pub spec: MemberSpec,
    /// Where its view is.
    pub index: u64,
    /// What its wall clock shows, in milliseconds; the masters' clocks say together what time it is.
    pub wall_ms: u64,
    /// What it stores.
    pub usage: Usage,
    /// Outcomes that no delta has confirmed yet; the repair path of the gossiped ones.
    pub reports: Vec<ReplicaReport>,
}

/// An operation that belongs on the leader, or on any master.
#[derive(Clone, PartialEq, Serialize, Deserialize, Debug)]
pub struct Forwarded {
    /// Repeated under the same id it takes effect once, where it is one command.
    pub request: RequestId,
    /// The newest term that the asking member knows. What is read late, as by a master that was frozen, is not
    /// passed on after an election: by then it has been asked of another one.
    pub term: u64,
    /// The operation's name.
    pub name: String,
    /// Its request, see [`crate::ops::pack`].
    pub asked: Bytes,
}

/// The answer to a unary request.
#[derive(Clone, PartialEq, Serialize, Deserialize, Debug)]
pub enum Response {
    /// Outcomes in the commands' order.
    Proposed(Vec<Outcome>),
    /// The index to wait for.
    ReadIndex(u64),
    /// The leader's word.
    Heartbeat(HeartbeatReply),
    /// Deltas in order; empty: nothing happened.
    Feed {
        /// Each begins where the one before ended.
        deltas: Vec<Delta>,
        /// Where the master is.
        beacon: Beacon,
    },
    /// The follower is too far behind or diverged: everything anew, in the form of the first level.
    Snapshot(#[serde(with = "follow::first")] Box<View>),
    /// Block bytes in the order asked, `None` where one is not here; possibly fewer than asked.
    Blocks(Vec<Option<Bytes>>),
    /// In the order asked.
    Have(Vec<bool>),
    /// The hashes of all chunks, one after the other.
    StateHashes(Bytes),
    /// A chunk of the state.
    StateChunk(Bytes),
    /// What became of an operation.
    Operation {
        /// Its answer, see [`crate::ops::pack`], or why there is none.
        result: Result<Bytes, OperationFailure>,
    },
    /// A hash for each block in the order asked, [`proof_of`] its bytes; `None` where one is not here.
    Proof(Vec<Option<[u8; 32]>>),
    /// Done, nothing to say.
    Ok,
    /// The asked member does not lead; ask this one, if it is known.
    NotLeader {
        /// The leader as the asked member knows it.
        leader: Option<NodeId>,
    },
    /// It can't be done now; a retry after a moment may help.
    Unavailable {
        /// The reason, for people.
        reason: String,
    },
    /// It will never be done.
    Refused {
        /// The reason, for people.
        reason: String,
    },
    /// What it runs.
    Program(Program),
    /// [`Response::Snapshot`] with all that a view has.
    View(Box<View>),
    /// A view with its first pins only; [`Request::ViewPart`] brings the others.
    ViewBegun(Box<View>),
    /// More pins of such a view.
    ViewPart {
        /// In the order of their roots.
        pins: Vec<SharedPin>,
        /// Whether the view is complete with them.
        is_last: bool,
    },
    /// The answer to a check-in.
    Orders(Orders),
    /// A part of a job's log; `None`: no such job runs there.
    JobLog(Option<Bytes>),
    /// A failed [`Response::Operation`] with its reason, for which the positional encoding has no field.
    OperationFailed {
        /// The failure.
        failure: OperationFailure,
        /// Its reason.
        reason: Reason,
    },
    /// [`Response::Orders`] with its batches, for which the positional encoding has no field.
    BatchOrders(Orders, Vec<Batch>),
    /// The answer to [`Request::ViewRecords`]; the last one only if no pins follow either.
    ViewRecords { rows: Vec<Setting>, is_last: bool },
    /// The answer to [`Request::Path`], which may stop early; empty if the first block is not here.
    Path(Vec<(Cid, Bytes)>),
}

impl From<Orders> for Response {
    fn from(mut orders: Orders) -> Self {
        let batches = std::mem::take(&mut orders.batches);
        if batches.is_empty() { Self::Orders(orders) } else { Self::BatchOrders(orders, batches) }
    }
}

impl Response {
    /// Everything anew for a follower, in a form that it knows.
    #[must_use]
    pub fn snapshot(view: View) -> Self {
        match view.level().has(Feature::Settings) {
            true => Self::View(Box::new(view)),
            false => Self::Snapshot(Box::new(view)),
        }
    }

    /// The result of an operation, in a form that every member of a cluster at `level` reads.
    #[must_use]
    pub fn operation(result: Result<Bytes, OperationFailure>, level: Level) -> Self {
        let reason = result.as_ref().err().and_then(|failure| failure.reason);
        match (result, reason) {
            (Err(failure), Some(reason)) if level.has(Feature::FailureReasons) => {
                Self::OperationFailed { failure, reason }
            }
            (result, _) => Self::Operation { result },
        }
    }
}

/// The answer to a heartbeat.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum HeartbeatReply {
    /// All is well.
    Welcome {
        /// Where the log is.
        beacon: Beacon,
        /// An advertised address at which the master could not reach the member, with the reason.
        unreachable: Option<(String, String)>,
        /// Why the cluster does not take what the member says of itself: what it knew before stays.
        refused: Option<String>,
        /// Members that the leader does not hear of now and that do not count as lost yet.
        away: Vec<NodeId>,
    },
    /// An earlier run of this member was heard a moment ago: ask again.
    Wait {
        /// After which time, in milliseconds.
        retry_ms: u64,
    },
    /// Another live run has this identity: stop.
    IdentityInUse {
        /// The other run.
        other: Incarnation,
        /// Where it is.
        addrs: Vec<String>,
    },
    /// The member is not in the registry any more: stop.
    NotAMember,
    /// The member's program does not know the cluster's level: stop, and start a newer one.
    Outdated {
        /// The cluster's.
        level: Level,
    },
    /// Who was asked is no master any more: ask these.
    Referred(Referral),
}

/// A gossip message.
#[derive(Clone, PartialEq, Serialize, Deserialize, Debug)]
pub enum Gossip {
    /// From the leader: what happened.
    Delta(Delta),
    /// From the leader: where the log is.
    Beacon(Beacon),
    /// From a holder: its outcomes.
    Outcomes {
        /// The member.
        node: NodeId,
        /// Which run.
        incarnation: Incarnation,
        /// The outcomes.
        reports: Vec<ReplicaReport>,
    },
    /// From the leader: offers and cancels, by worker.
    Notices(Vec<(NodeId, Notice)>),
    /// From a runner: jobs that have ended.
    Endings(Reports),
}

/// Gossip topics.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Topic {
    /// Deltas.
    Pins,
    /// Outcomes.
    Status,
    /// Beacons.
    Discovery,
    /// Offers, cancels and endings of jobs.
    Tasks,
}

/// What a node that is no member yet may say, and nothing else.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct JoinRequest {
    /// The whole token, in the form of the first level: whoever has read it knows its level.
    #[serde(with = "crate::cluster::token::first")]
    pub token: JoinToken,
    /// What the node says of itself.
    pub spec: MemberSpec,
}

/// What it hears.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum JoinReply {
    /// Admitted.
    Welcome {
        /// Its number.
        node: NodeId,
        /// The cluster.
        cluster: ClusterId,
        /// The history epoch.
        epoch: u64,
        /// The masters and itself, so that it knows whom to follow.
        members: Vec<Member>,
        /// Advertised addresses at which the master could not reach it, with the reason.
        unreachable: Vec<(String, String)>,
    },
    /// Not admitted; final for this token unless a retry may help against the code.
    Refused {
        /// Stable code.
        code: AnyCode,
        /// The reason, for people.
        reason: String,
    },
}
