//! Decisions on roles, as the cluster remembers them.

use std::fmt;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::NodeId;
use crate::member::Role;
use crate::quantity::format_duration;

/// Decisions that are remembered.
pub const DECISIONS_MAX: usize = 32;
/// Candidates that a decision names, the best first.
pub const CANDIDATES_MAX: usize = 8;

/// A role that a member is to have, and why.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Decision {
    /// The member.
    pub node: NodeId,
    /// Its new role.
    pub role: Role,
    /// The reason.
    pub why: Why,
    /// Who could have had it, the best first; at most [`CANDIDATES_MAX`].
    pub candidates: Vec<Candidate>,
}

/// Why a role changes.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Why {
    /// A user asked for it.
    Asked {
        /// Through which member.
        by: NodeId,
    },
    /// A master was permanently lost. The same decision demotes it to worker, in case it returns.
    Replaces {
        /// The master.
        lost: NodeId,
        /// For how long it had been lost, in milliseconds.
        lost_ms: u64,
    },
    /// There were fewer masters than wanted.
    Fills {
        /// How many there were.
        masters: u32,
        /// How many are wanted.
        wanted: u32,
    },
}

impl fmt::Display for Why {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Asked { by } => write!(f, "requested by a user of {by}"),
            Self::Replaces { lost, lost_ms } => {
                let lost_for = format_duration(Duration::from_secs(lost_ms / 1_000));
                write!(f, "master {lost} had been lost for {lost_for}")
            }
            Self::Fills { masters, wanted } => {
                write!(f, "{masters} of {wanted} masters were up")
            }
        }
    }
}

/// A member that could become a master.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct Candidate {
    /// The member's number, unique within the cluster.
    pub node: NodeId,
    /// How well it is suited; more is better.
    pub suitability: u32,
    /// Whether its zone has no master yet.
    pub new_zone: bool,
}

/// A decision that took effect.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Decided {
    /// Committed time, in milliseconds.
    pub at_ms: u64,
    /// Its place in the log.
    pub index: u64,
    /// The member's role before.
    pub from: Role,
    /// What was decided.
    pub decision: Decision,
}

/// The last decisions on roles.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, Default)]
pub struct Decisions {
    /// The newest one last.
    decided: Vec<Decided>,
}

impl Decisions {
    /// The newest one last.
    pub fn all(&self) -> &[Decided] {
        &self.decided
    }

    /// With one more, and without the oldest if there are too many.
    #[must_use]
    pub fn with(&self, decided: Decided) -> Self {
        let surplus = (self.decided.len() + 1).saturating_sub(DECISIONS_MAX);
        let kept = self.decided.iter().skip(surplus).cloned();
        Self { decided: kept.chain([decided]).collect() }
    }

    /// The same decisions with corrected times.
    pub fn with_times(&self, right: impl Fn(u64) -> u64) -> Self {
        let correct =
            |decided: &Decided| Decided { at_ms: right(decided.at_ms), ..decided.clone() };
        Self { decided: self.decided.iter().map(correct).collect() }
    }

    /// Whether another member has this one's role because it was lost.
    pub fn has_replaced(&self, node: NodeId) -> bool {
        let is_of = |why: Why| matches!(why, Why::Replaces { lost, .. } if lost == node);
        self.decided.iter().any(|decided| is_of(decided.decision.why))
    }

    /// When the cluster last changed a role by itself, in committed milliseconds.
    pub fn last_automatic_ms(&self) -> Option<u64> {
        let is_automatic = |decided: &&Decided| !matches!(decided.decision.why, Why::Asked { .. });
        self.decided.iter().rev().find(is_automatic).map(|decided| decided.at_ms)
    }
}
