//! Changes of pins, files and tasks that name the token which made them, so that one commit also records them.

use serde::{Deserialize, Serialize};

use super::{FilesSwap, Op, PlacedClaim, Upsert};
use crate::claim::{Owner, Which};
use crate::id::{Cid, NodeId};
use crate::task::messages::TaskOp;

/// Who makes a change. It has names, because the record outlives the token and its user.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Author {
    /// The member that received the request; `None` on a standalone node.
    pub node: Option<NodeId>,
    /// The name of the token's user.
    pub user: Option<String>,
    /// The name of the token.
    pub token: String,
}

/// The commands that can have an [`Author`], with the fields of the [`Op`] of the same name. It does not contain an
/// `Op`, so that decoding cannot recurse.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum ClientOp {
    /// See [`Op::Claim`].
    Claim(Owner, Vec<PlacedClaim>),
    /// See [`Op::Release`].
    Release(Cid, Owner, Which),
    /// See [`Op::SwapFiles`].
    SwapFiles(Box<FilesSwap>),
    /// See [`Op::Task`].
    Task(TaskOp),
    /// See [`Op::Upsert`].
    Upsert(Owner, Vec<Upsert>),
}

impl ClientOp {
    /// The same command without an author.
    pub fn to_op(&self) -> Op {
        match self.clone() {
            Self::Claim(owner, claims) => Op::Claim { owner, claims },
            Self::Release(cid, owner, which) => Op::Release { cid, owner, which },
            Self::SwapFiles(swap) => Op::SwapFiles(swap),
            Self::Task(op) => Op::Task(op),
            Self::Upsert(owner, upserts) => Op::Upsert(owner, upserts),
        }
    }
}

impl Op {
    /// The same command with its author, if it changes pins, files or tasks.
    #[must_use]
    pub fn attributed_to(self, author: Author) -> Self {
        let op = match self {
            Self::Claim { owner, claims } => ClientOp::Claim(owner, claims),
            Self::Release { cid, owner, which } => ClientOp::Release(cid, owner, which),
            Self::SwapFiles(swap) => ClientOp::SwapFiles(swap),
            Self::Task(op) => ClientOp::Task(op),
            Self::Upsert(owner, upserts) => ClientOp::Upsert(owner, upserts),
            other => return other,
        };
        Self::Attributed { author: Box::new(author), op: Box::new(op) }
    }
}
