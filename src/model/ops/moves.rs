//! What members go through: another role, or a drain.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::NodeInfo;
use super::later;
use crate::id::{Cid, NodeId};
use crate::member::RaftStanding;
use crate::member::Role;
use crate::task::TaskId;

/// The predicted effects of a role change.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RoleForecast {
    /// The member's number, unique within the cluster.
    pub node: NodeId,
    /// The member's node name.
    pub name: String,
    /// Its role now.
    pub from: Role,
    /// The role that it would have.
    pub to: Role,
    /// The steps, in order; empty if the member already has the role.
    pub steps: Vec<RoleStep>,
    /// The masters now.
    pub before: Masters,
    /// The masters afterwards.
    pub after: Masters,
}

/// One step of a role change.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RoleStep {
    /// The leader transfers leadership to another master.
    HandOver,
    /// It stops being a voter.
    GiveUpVote,
    /// It leaves the Raft configuration.
    LeaveRaft,
    /// Its role is committed.
    Role,
    /// It runs the components of its new role.
    Swap,
    /// It receives the log and does not vote yet.
    Learner,
    /// It becomes a voter.
    Vote,
}

/// The voting masters and their fault tolerance.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Masters {
    /// Number of voting masters.
    pub masters: u16,
    /// How many of them are up.
    pub present: u16,
    /// How many more can fail without losing quorum.
    pub may_fail: u16,
}

/// What is still to be moved off a member.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Moving {
    /// The member's number, unique within the cluster.
    pub node: NodeId,
    /// Number of pins assigned to it.
    pub pins: u64,
    /// Total size of those pins in bytes, where known.
    pub bytes: u64,
    /// Pins that currently can't be moved; truncated if there are many.
    pub stuck: Vec<StuckPin>,
    /// Total number of pins that can't be moved.
    pub stuck_count: u64,
    /// The jobs that it still has to finish.
    #[serde(default, with = "later")]
    #[schemars(with = "Vec<AssignedJob>")]
    pub jobs: Vec<AssignedJob>,
    /// What it still keeps without an assignment, once no pin is assigned to it.
    #[serde(default, with = "later")]
    #[schemars(with = "Option<String>")]
    pub unassigned: Option<String>,
}

/// An item of a task that is leased to a member.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AssignedJob {
    /// The task id, unique within the cluster.
    pub task: TaskId,
    /// The item number, from 0.
    pub item: u32,
}

impl Moving {
    /// Nothing, as long as nobody has looked.
    pub fn of(node: NodeId) -> Self {
        Self {
            node,
            pins: 0,
            bytes: 0,
            stuck: Vec::new(),
            stuck_count: 0,
            jobs: Vec::new(),
            unassigned: None,
        }
    }
}

/// A pin that can't be moved off a member.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct StuckPin {
    /// The root CID of the DAG.
    pub cid: Cid,
    /// The pin's name; may be empty.
    pub name: String,
    /// Why it can't be moved.
    pub reason: String,
}

impl RoleStep {
    /// Whether a member that takes on a role has this behind it.
    pub fn is_done(self, member: &NodeInfo, to: Role) -> bool {
        match self {
            Self::HandOver => !member.leader,
            Self::GiveUpVote => member.raft != RaftStanding::Voter,
            Self::LeaveRaft => member.raft == RaftStanding::None,
            Self::Role => member.role == to,
            // Earlier releases do not say what they run, and a new leader has yet to hear it.
            Self::Swap => {
                member.runs.map_or(member.heard_ms_ago.is_some(), |running| running == to)
            }
            Self::Learner => member.raft != RaftStanding::None,
            Self::Vote => member.raft == RaftStanding::Voter,
        }
    }

    /// What the member does then.
    pub fn words(self, to: Role) -> String {
        match self {
            Self::HandOver => "transfers leadership".into(),
            Self::GiveUpVote => "gives up its vote".into(),
            Self::LeaveRaft => "leaves Raft and stops serving as a master".into(),
            Self::Role => format!("is committed as a {to}"),
            Self::Swap => format!("runs the components of a {to}; its content stays readable"),
            Self::Learner => "receives the cluster state as a non-voter".into(),
            Self::Vote => "catches up and becomes a voter".into(),
        }
    }
}
