//! Members: who belongs to the cluster, in which role, and whether they are there.

use std::borrow::Cow;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::codec::{self, Kind};
use crate::id::{NodeId, ParseError, PeerKey};
use crate::table::{Row, Scope};

/// A node's role in the cluster. It can change at run time, but only by a committed command.
#[derive(
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    Debug,
    Default,
    JsonSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Reads content and holds no replicas for others. A standalone node also has this role.
    #[default]
    Leecher,
    /// Stores pins and runs tasks.
    Worker,
    /// Keeps the cluster's state in Raft.
    Master,
}

impl Role {
    /// The word used in configuration, tokens and tables.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Leecher => "leecher",
            Self::Worker => "worker",
            Self::Master => "master",
        }
    }
}

impl std::fmt::Display for Role {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.as_str())
    }
}

impl std::str::FromStr for Role {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Self, ParseError> {
        match text {
            "leecher" => Ok(Self::Leecher),
            "worker" => Ok(Self::Worker),
            "master" => Ok(Self::Master),
            _ => Err(ParseError::new("role", text, "master, worker or leecher")),
        }
    }
}

/// A master's Raft membership status. It changes only with a Raft membership change, so the registry and the voters
/// can't diverge.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, Default, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum RaftStanding {
    /// Not a Raft member.
    #[default]
    None,
    /// Receives the log and does not vote yet.
    Learner,
    /// Votes.
    Voter,
}

/// A member's liveness, as committed by the leader.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, Default, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Liveness {
    /// Its session is alive.
    #[default]
    Alive,
    /// Its session and the grace period have expired; its replicas count as lost until it returns.
    Lost,
    /// It is leaving: it still serves content, gets no new replicas, and its replicas are being moved.
    Draining,
}

impl std::fmt::Display for Liveness {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Alive => "alive",
            Self::Lost => "lost",
            Self::Draining => "draining",
        })
    }
}

/// What a node says of whether it may be given pins to hold.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, Default, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum HoldChoice {
    /// Workers hold; masters only where there are too few workers; leechers never.
    #[default]
    Auto,
    /// Holds like a worker whatever the role (leechers still never do).
    Always,
    /// Holds nothing.
    Never,
}

/// Whether a member may be given pins to hold: what it says of itself, unless it is cordoned.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, Default)]
pub enum HoldPolicy {
    /// [`HoldChoice::Auto`].
    #[default]
    Auto,
    /// [`HoldChoice::Always`].
    Always,
    /// [`HoldChoice::Never`].
    Never,
    /// Somebody has cordoned it; only a committed command does that.
    Cordoned {
        /// What it says of itself.
        own: HoldChoice,
        /// What becomes of what it holds.
        cordon: Cordon,
    },
}

/// How a member is cordoned: no new replicas are placed on it, and it is not promoted automatically.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Cordon {
    /// Its replicas stay.
    Closed,
    /// Its replicas move to other members.
    Drained,
}

impl std::fmt::Display for Cordon {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Closed => "cordoned",
            Self::Drained => "drained",
        })
    }
}

impl From<HoldChoice> for HoldPolicy {
    fn from(own: HoldChoice) -> Self {
        match own {
            HoldChoice::Auto => Self::Auto,
            HoldChoice::Always => Self::Always,
            HoldChoice::Never => Self::Never,
        }
    }
}

impl HoldPolicy {
    /// What the member says of itself.
    pub fn own(self) -> HoldChoice {
        match self {
            Self::Auto => HoldChoice::Auto,
            Self::Always => HoldChoice::Always,
            Self::Never => HoldChoice::Never,
            Self::Cordoned { own, .. } => own,
        }
    }

    /// How it is cordoned, if it is.
    pub fn cordon(self) -> Option<Cordon> {
        match self {
            Self::Cordoned { cordon, .. } => Some(cordon),
            Self::Auto | Self::Always | Self::Never => None,
        }
    }

    /// The same word of the member, cordoned like this or not at all.
    #[must_use]
    pub fn with_cordon(self, cordon: Option<Cordon>) -> Self {
        let own = self.own();
        cordon.map_or_else(|| own.into(), |cordon| Self::Cordoned { own, cordon })
    }
}

/// What a node says of itself when it joins or re-registers.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct MemberSpec {
    /// Its identity; it stays when everything else changes.
    pub key: PeerKey,
    /// A name for people; made unique by the node id where two are alike.
    pub name: String,
    /// The role it asks for.
    pub role: Role,
    /// Where others reach it, `host:port`, best first.
    pub addrs: Vec<String>,
    /// Its failure domain; copies go to distinct zones where possible. Empty: a domain of its own.
    pub zone: String,
    /// Its share of the placement, usually usable GiB; at least 1 for a holder.
    pub weight: u32,
    /// Whether it may hold pins.
    pub hold: HoldPolicy,
}

/// A member as the cluster has committed it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Member {
    /// Its number, never reused.
    pub id: NodeId,
    /// What it said of itself, with the role it has now.
    pub spec: MemberSpec,
    /// Its place in Raft.
    pub raft: RaftStanding,
    /// Whether it is there.
    pub liveness: Liveness,
    /// The log index at which it joined.
    pub joined_index: u64,
    /// Committed time of the last change of `liveness`, in milliseconds.
    pub since_ms: u64,
}

impl Member {
    /// Whether copies may stay on it, workers being present or not.
    pub fn may_hold(&self) -> bool {
        let is_willing = match (self.spec.hold.own(), self.spec.role) {
            (HoldChoice::Never, _) | (_, Role::Leecher) => false,
            (HoldChoice::Always, _) | (HoldChoice::Auto, Role::Worker | Role::Master) => true,
        };
        is_willing && self.cordon() != Some(Cordon::Drained)
    }

    /// How it is cordoned, if it is.
    pub fn cordon(&self) -> Option<Cordon> {
        self.spec.hold.cordon()
    }

    /// Its number and name, for messages.
    pub fn label(&self) -> String {
        format!("{} ({})", self.id, self.spec.name)
    }

    /// Whether it is neither a master nor still a voter or learner.
    pub fn is_out_of_raft(&self) -> bool {
        self.spec.role != Role::Master && self.raft == RaftStanding::None
    }

    /// Whether it is leaving and out of Raft. A master then stays until its replicas have moved, and gets no log.
    pub fn has_left_raft(&self) -> bool {
        self.liveness == Liveness::Draining && self.raft == RaftStanding::None
    }

    /// Whether its copies count as present.
    pub fn is_present(&self) -> bool {
        !matches!(self.liveness, Liveness::Lost)
    }
}

impl Row for Member {
    type Key = NodeId;
    const TABLE: u8 = 1;

    fn encoded(&self) -> Cow<'_, [u8]> {
        codec::seal(Kind::Item, self).into()
    }

    fn is_in(&self, _: Scope) -> bool {
        true
    }
}

/// A failure domain: replicas in one of them fail together.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Domain<'a> {
    Zone(&'a str),
    Host(&'a [u8]),
    Own(NodeId),
}

impl<'a> Domain<'a> {
    /// A member's zone and its host. Without a zone, the host stands for both.
    pub fn of(member: &'a Member, host: Option<&'a [u8]>) -> [Self; 2] {
        let host = host.map_or(Self::Own(member.id), Self::Host);
        [if member.spec.zone.is_empty() { host } else { Self::Zone(&member.spec.zone) }, host]
    }
}
