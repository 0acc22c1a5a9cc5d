//! Constraints: where the copies of a claim have to be.

use std::collections::BTreeSet;
use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::NodeId;
use crate::member::Member;

/// A placement constraint: replicas count on members in one of the zones and on the named members. Empty means any
/// member.
#[derive(
    Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Debug, Default, JsonSchema,
)]
#[serde(deny_unknown_fields)]
pub struct Constraint {
    /// Failure domains.
    #[serde(default)]
    pub zones: BTreeSet<String>,
    /// Members by number.
    #[serde(default)]
    pub nodes: BTreeSet<NodeId>,
}

impl Constraint {
    /// That of whoever does not mind where.
    pub const ANYWHERE: &Self = &Self { zones: BTreeSet::new(), nodes: BTreeSet::new() };

    /// Whether it names no place. Every pin is asked several times, and comparing sets costs far more.
    pub fn is_anywhere(&self) -> bool {
        self.zones.is_empty() && self.nodes.is_empty()
    }

    /// Whether a copy on this member counts.
    pub fn admits(&self, member: &Member) -> bool {
        self.is_anywhere()
            || self.zones.contains(&member.spec.zone)
            || self.nodes.contains(&member.id)
    }
}

impl fmt::Display for Constraint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_anywhere() {
            return f.write_str("anywhere");
        }
        let zones = self.zones.iter().map(|zone| format!("zone {zone}"));
        let places: Vec<_> = zones.chain(self.nodes.iter().map(ToString::to_string)).collect();
        f.write_str(&places.join(" or "))
    }
}
