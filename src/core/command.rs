//! What the Raft log says: entries of commands, and what each command led to.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::claim::options::Predecessor;
use crate::claim::{Owner, Source, UserId, Which};
use crate::constraint::Constraint;
use crate::id::{Cid, ClusterId, Incarnation, NodeId, TokenId};
use crate::index::{Head, ShardId};
use crate::layout::LayoutOp;
use crate::member::{Cordon, Liveness, MemberSpec, RaftStanding, Role};
use crate::ops::{PinnedRoot, ReplicaSize};
use crate::pin::{PinSpec, ReplicaReport};
use crate::rebalance::rows::RebalanceStep;

use crate::remote::op::RemoteOp;
use crate::role::decision::Decision;
use crate::setting::record::{TableId, Write};
use crate::setting::{Setting, config};
use crate::site::SiteChange;
use crate::task::TaskId;
use crate::task::messages::TaskOp;

mod attributed;
mod deny;
mod member;
mod pushed;
mod refusal;
mod words;

pub use attributed::{Author, ClientOp};
pub use deny::DenyOp;
pub use member::MemberOp;
pub use pushed::{Pushed, PushedWrite};
pub use refusal::Refusal;

/// One log entry: commands in order, and the leader's clock.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Entry {
    /// Cluster time when it was proposed, in milliseconds; see [`crate::cluster::time`]. 0: the leader stamps nothing.
    pub stamped_ms: u64,
    /// What to do, in this order.
    pub commands: Vec<Command>,
}

/// One command with the id that makes a retry harmless.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Command {
    /// Who asked, and its number for the request.
    pub request: RequestId,
    /// What to do.
    pub op: Op,
}

/// A request of one run of one node. A retry carries the same id and takes effect at most once.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Debug)]
pub struct RequestId {
    /// The node through which it came.
    pub node: NodeId,
    /// That node's run.
    pub incarnation: Incarnation,
    /// Counts up from 1 within the run. The highest bit marks an [offer](crate::records::offers).
    pub seq: u64,
}

impl RequestId {
    const OFFER: u64 = 1 << 63;

    #[must_use]
    pub fn into_offer(self) -> Self {
        Self { seq: self.seq | Self::OFFER, ..self }
    }

    pub fn is_offer(self) -> bool {
        self.seq >= Self::OFFER
    }

    pub(crate) fn number(self) -> u64 {
        self.seq & !Self::OFFER
    }
}

/// A change of the replicated state. Everything that needs judgement (allocations, liveness) was decided
/// by the proposing leader; applying is mechanical.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum Op {
    /// The first command of a cluster's life: its identity and its first master.
    Found {
        /// The cluster.
        cluster: ClusterId,
        /// The first master; it gets node id 1 and is a voter.
        first: MemberSpec,
    },
    /// Makes a join token known. The secret itself never enters the log.
    CreateToken {
        /// Its public half.
        token: TokenId,
        /// BLAKE3 of its secret half.
        secret_hash: [u8; 32],
        /// The highest role it admits.
        role_cap: Role,
        /// Committed time at which it ends, in milliseconds.
        expires_ms: u64,
    },
    /// Ends a join token.
    RevokeToken {
        /// Its public half.
        token: TokenId,
    },
    /// Admits a node with a one-time token. The same key with the same token gets the same answer again.
    Join {
        /// The token.
        token: TokenId,
        /// BLAKE3 of the secret that the node presented.
        secret_hash: [u8; 32],
        /// What the node says of itself.
        spec: MemberSpec,
    },
    /// A member's addresses, name, zone, weight or hold policy changed; key and role stay.
    Register {
        /// The member.
        node: NodeId,
        /// What it says of itself now.
        spec: MemberSpec,
    },
    /// The leader's judgement of a member.
    SetLiveness {
        /// The member.
        node: NodeId,
        /// The judgement.
        liveness: Liveness,
    },
    /// A member's role changes.
    SetRole {
        /// The member.
        node: NodeId,
        /// Its new role.
        role: Role,
    },
    /// A master's place in Raft; valid only in the context of the Raft change itself.
    SetRaft {
        /// The master.
        node: NodeId,
        /// Its place now.
        standing: RaftStanding,
    },
    /// Takes a member out for good. A voter must have left Raft first.
    Remove {
        /// The member.
        node: NodeId,
    },
    /// Pins, or changes what an existing pin asks for; named holders are added to those it has.
    Pin {
        /// What is asked.
        spec: PinSpec,
        /// Holders that the leader chose.
        holders: Vec<NodeId>,
    },
    /// Ends a pin.
    Unpin {
        /// Its root.
        cid: Cid,
    },
    /// The planner's change of who holds a pin; refused if the pin changed meanwhile.
    Reassign {
        /// Its root.
        cid: Cid,
        /// The revision on which the plan was made.
        revision: u64,
        /// New holders; one that is already there is assigned afresh.
        add: Vec<NodeId>,
        /// Holders released.
        remove: Vec<NodeId>,
    },
    /// What a holder says of its assignments.
    Report {
        /// The holder.
        node: NodeId,
        /// Its outcomes; at most [`crate::limits::REPORTS_MAX`].
        items: Vec<ReplicaReport>,
    },
    /// Ends pins and tokens whose time has come, at most [`crate::limits::PAGE_MAX`] at once.
    Expire,
    /// Many pins under one request id, each of which takes effect or is refused by itself.
    PinMany {
        /// What [`Op::Pin`] says, for each; at most [`crate::limits::PIN_MANY_MAX`].
        pins: Vec<Placed>,
    },
    /// Changes what holds for the whole cluster.
    Set {
        /// The setting with its new value.
        setting: Setting,
    },
    /// Claims roots for one owner, or changes its claims of the same names. Each takes effect or is refused by itself,
    /// but a single one as a whole.
    Claim {
        /// Whose claims they are.
        owner: Owner,
        /// What is asked, with the holders that the leader chose for what is lacking; at most
        /// [`crate::limits::PIN_MANY_MAX`].
        claims: Vec<PlacedClaim>,
    },
    /// Ends claims on a root, and its pin with the last of them.
    Release {
        /// The root.
        cid: Cid,
        /// Who ends them.
        owner: Owner,
        /// Which of them.
        which: Which,
    },
    /// Makes a join token known that admits several nodes.
    CreateSharedToken {
        /// Its public half.
        token: TokenId,
        /// BLAKE3 of its secret half.
        secret_hash: [u8; 32],
        /// The highest role it admits.
        role_cap: Role,
        /// Committed time at which it ends, in milliseconds.
        expires_ms: u64,
        /// How many.
        uses: u32,
    },
    /// Makes claims of a leecher's users the cluster's own, at most [`crate::limits::PAGE_MAX`] at once.
    Adopt {
        /// The leecher, which may be gone.
        node: NodeId,
    },
    /// Changes the cluster's configuration.
    Configure {
        /// The member whose user asks for it.
        by: NodeId,
        /// What is to be different.
        edit: config::Edit,
    },
    /// Changes a member's role and remembers why.
    Decide {
        /// What was decided.
        decision: Decision,
    },
    /// Cordons a member, or takes it back.
    Cordon {
        /// The member.
        node: NodeId,
        /// What becomes of what it holds; `None`: it is not cordoned any more.
        cordon: Option<Cordon>,
    },
    /// Changes tasks.
    Task(TaskOp),
    /// Gives a shard of the index new segments.
    Swap(Box<Swap>),
    /// Records how far the masters' clocks are ahead of cluster time; 0 means that they agree.
    NoteJump {
        /// What the state says so far; the command is refused if that has changed.
        from_ms: i64,
        /// The difference now.
        to_ms: i64,
    },
    /// Sets cluster time to the masters' clocks.
    ConfirmJump {
        /// The jump that the operator saw; the command is refused if it has changed.
        ahead_ms: i64,
    },
    /// Changes rows of a key-value table: all of them, or none.
    WriteRecords {
        /// The table.
        table: TableId,
        /// In the order in which they take effect.
        writes: Vec<Write>,
    },
    /// Claims a new root of mutable files for a limited time, so that it is replicated.
    StageFiles {
        /// Whose namespace it is for.
        owner: Owner,
        /// The root, with its holders.
        claim: Box<PlacedClaim>,
    },
    /// Makes a staged root the current one.
    SwapFiles(Box<FilesSwap>),
    /// Records the sizes that holders have measured.
    Measure {
        /// Roots that are no longer pinned are skipped.
        sizes: Vec<Measured>,
    },
    /// One step of removing a named user; it is repeated until the user's row is gone.
    RemoveUser {
        /// The user.
        user: UserId,
    },
    /// Appends to the audit log. Only earlier releases propose it.
    Audit {
        /// The entry as JSON.
        entry: Bytes,
    },
    /// A change by a named token, which the audit log records if it takes effect.
    Attributed {
        /// Who makes it.
        author: Box<Author>,
        /// The change.
        op: Box<ClientOp>,
    },
    /// Changes the run of rebalancing, or one of its moves.
    Rebalance(RebalanceStep),
    /// Changes the remotes, or archives or restores claims.
    Remote(Box<RemoteOp>),
    /// [`Op::Claim`] for claims that state their source, and may replace another claim.
    Upsert(Owner, Vec<Upsert>),
    /// Imports or removes denylist rules.
    Deny(DenyOp),
    /// [`Op::Measure`] that also corrects the sizes and kinds that callers have stated.
    VerifySizes(Vec<Verified>),
    /// A small write that has its replicas already.
    Pushed(Box<Pushed>),
    /// Keeps the pushes up to a log index from being committed, so that their holders may delete them.
    VoidReceipts { through: u64 },
    /// Admits or retires a member.
    Member(MemberOp),
    /// Publishes, renews or removes a site.
    Site(Box<SiteChange>),
    /// Changes the parts of a spread or erasure-coded pin.
    Layout(Box<LayoutOp>),
}

impl From<LayoutOp> for Op {
    fn from(op: LayoutOp) -> Self {
        Self::Layout(Box::new(op))
    }
}

/// A holder's count of a pin.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Verified {
    /// It is skipped if it is no longer pinned to that depth.
    pub root: PinnedRoot,
    /// What it found.
    pub size: ReplicaSize,
}

/// The size of a pin, as a holder has counted it from verified blocks.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Measured {
    /// The root.
    pub cid: Cid,
    /// Whether only the root block was counted.
    pub is_direct: bool,
    /// The sum of the distinct blocks.
    pub size_bytes: u64,
}

/// Moves the root of a namespace and its claim. Refused unless the namespace is still at `from` and the root has its
/// minimum replicas.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct FilesSwap {
    /// Whose namespace it is.
    pub owner: Owner,
    /// The revision that the root was built on.
    pub from: u64,
    /// The staged root.
    pub root: Cid,
    /// A random number by which the writer recognises its commit.
    pub commit: u64,
}

/// A pin and the holders that the leader chose for it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Placed {
    /// What is asked.
    pub spec: PinSpec,
    /// Holders that the leader chose.
    pub holders: Vec<NodeId>,
}

/// A claim and the holders that the leader chose for what it lacks.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct PlacedClaim {
    /// What is asked, and the holders.
    pub placed: Placed,
    /// Where they have to be.
    pub constraint: Constraint,
}

/// Makes or updates a claim.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Upsert {
    /// The claims of other sources are left alone, whatever their names.
    pub source: Source,
    /// What is asked, with the holders that the leader chose.
    pub claim: PlacedClaim,
    /// A claim that must exist, and that goes in the same step.
    pub replaces: Option<Box<Predecessor>>,
}

/// Replaces a shard's head, and moves the index's claim to the new manifest. Refused unless the head is still `from`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Swap {
    /// Which shard.
    pub shard: ShardId,
    /// What the new segments were made from.
    pub from: Head,
    /// The new manifest, with its holders.
    pub manifest: Option<PlacedClaim>,
    /// See [`Head::version`].
    pub version: u64,
    /// See [`Head::pending`].
    pub pending: u64,
}

/// What a command led to; kept for deduplication, so small.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum Outcome {
    /// It took effect at this log index.
    Done {
        /// The index.
        index: u64,
    },
    /// A join (or the founding) admitted this member.
    Admitted {
        /// Its number.
        node: NodeId,
        /// The index.
        index: u64,
    },
    /// It was refused and changed nothing.
    Refused(Refusal),
    /// Its items took effect at this log index, but for those that were refused.
    Each {
        /// The index.
        index: u64,
        /// Places of the refused items, in order, and why.
        refused: Vec<(u32, Refusal)>,
    },
    /// Tasks were added, with consecutive numbers.
    Submitted {
        /// The first one's.
        first: TaskId,
        /// The index.
        index: u64,
    },
}

impl Outcome {
    /// Where it stands in the log; `None`: it changed nothing.
    #[must_use]
    pub fn index(&self) -> Option<u64> {
        match self {
            Self::Done { index }
            | Self::Admitted { index, .. }
            | Self::Each { index, .. }
            | Self::Submitted { index, .. } => Some(*index),
            Self::Refused(_) => None,
        }
    }

    /// What remembering it counts against [`crate::limits::DEDUP_WINDOW`].
    pub(crate) fn weight(&self) -> u64 {
        match self {
            Self::Each { refused, .. } => 1 + refused.len() as u64,
            _ => 1,
        }
    }
}
