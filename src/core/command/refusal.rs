//! Why a command is refused.

use serde::{Deserialize, Serialize};

use crate::claim::Owner;
use crate::id::{Cid, NodeId};
use crate::member::Role;
use crate::task::TaskRefusal;

/// Why a committed command changed nothing. A retry helps only where the text says so.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, thiserror::Error)]
pub enum Refusal {
    /// The cluster exists already.
    #[error("the cluster is already initialised")]
    AlreadyFounded,
    /// No such token; mistyped, used up, revoked or expired and forgotten.
    #[error("the join token is not known")]
    UnknownToken,
    /// The token's secret is wrong.
    #[error("the join token's secret does not match")]
    WrongSecret,
    /// The token's time is over.
    #[error("the join token expired")]
    TokenExpired,
    /// The token has admitted as many nodes as it may.
    #[error("the join token was used up by other nodes")]
    TokenUsed,
    /// The token admits lower roles only.
    #[error("the join token does not allow the role {asked}; its highest role is {cap}")]
    RoleAboveCap {
        /// What was asked.
        asked: Role,
        /// What the token admits.
        cap: Role,
    },
    /// The key is a member already, admitted by another token.
    #[error("this identity is already member {node}")]
    AlreadyMember {
        /// Its number.
        node: NodeId,
    },
    /// The key was removed for good.
    #[error("this identity was removed from the cluster; join with a new one")]
    RemovedIdentity,
    /// No such member.
    #[error("no member {node}")]
    UnknownNode {
        /// Its number.
        node: NodeId,
    },
    /// The key of a registration is not the member's.
    #[error("the identity does not match member {node}")]
    WrongIdentity {
        /// The member.
        node: NodeId,
    },
    /// The member still votes.
    #[error("member {node} is still in the raft configuration")]
    StillInRaft {
        /// The member.
        node: NodeId,
    },
    /// The change is allowed in the context of a Raft change only.
    #[error("raft membership can only be changed by a raft configuration change")]
    OutsideMembershipChange,
    /// No such pin.
    #[error("{cid} is not pinned")]
    NotPinned {
        /// The root.
        cid: Cid,
    },
    /// The pin changed since the plan was made; plan again.
    #[error("the pin was changed concurrently")]
    StaleRevision,
    /// A bound of [`crate::limits`] or a rule of the request itself.
    #[error("{what} is out of range: {rule}")]
    OutOfBounds {
        /// Which value.
        what: String,
        /// The rule.
        rule: String,
    },
    /// The request is older than the window that is remembered, or of an older run.
    #[error("the request is too old to be deduplicated")]
    TooOld,
    /// Another member is called that, or known by it.
    #[error("the name {name} is taken by member {node}; choose another one")]
    NameTaken {
        /// The name.
        name: String,
        /// Whose it is.
        node: NodeId,
    },
    /// Nobody of this owner claims the root, or not like that.
    #[error("{owner} has no such claim on {cid}, which is claimed by {}", owners.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "))]
    NotClaimed {
        /// The root.
        cid: Cid,
        /// Who wanted to end a claim.
        owner: Owner,
        /// Whose claims there are; some of them, if they are many.
        owners: Vec<Owner>,
    },
    /// An owner has several claims on the root, and did not say which one it means.
    #[error("{cid} has several claims: {}", names.iter().map(|name| format!("{name:?}")).collect::<Vec<_>>().join(", "))]
    SeveralClaims {
        /// The root.
        cid: Cid,
        /// Their names; some of them, if they are many.
        names: Vec<String>,
    },
    /// A claim is beyond what the users of a leecher may have kept.
    #[error("{what}: users of a leecher may have {max}")]
    OverLimit {
        /// What was asked.
        what: String,
        /// How much there may be.
        max: String,
    },
    /// The users of this member claim nothing by themselves.
    #[error("users of {node} can't own claims")]
    NothingClaimed {
        /// The member.
        node: NodeId,
    },
    /// The cluster's configuration can't become that.
    #[error("{reason}")]
    Config {
        /// Why.
        reason: String,
    },
    /// The members are not as they were when it was decided; decide again.
    #[error("the membership changed after that decision was made")]
    StaleDecision,
    /// It is about tasks.
    #[error(transparent)]
    Task(#[from] TaskRefusal),
    /// Only a member that is on its way out has the content.
    #[error(
        "{node} is leaving the cluster or is not a member; add the content through another node"
    )]
    OriginLeaves {
        /// The member.
        node: NodeId,
    },
    /// Somebody else has given the shard new segments; flush again.
    #[error("the index shard was changed concurrently")]
    StaleShard,
    /// The command is about a clock jump that has ended or changed.
    #[error("the masters' clocks do not differ from cluster time by that amount any more")]
    StaleJump,
    /// A row is not as the command expected; read it again.
    #[error("the entry was changed concurrently")]
    StaleRecord,
    /// A named user's quota would be exceeded.
    #[error("{reason}")]
    Quota {
        /// Which limit, and by what.
        reason: String,
    },
}
