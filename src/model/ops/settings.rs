//! The cluster's configuration and decisions on roles, as users see them.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::NodeId;
use crate::member::Role;
use crate::role::decision::{Candidate, Decided, Decision, Why};
use crate::setting::config;
use crate::setting::config::{Cause, Config, Edit, KEYS};

/// What a value is given back to its default with.
pub const DEFAULT: &str = "default";

/// The current cluster configuration.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ConfigInfo {
    /// The current revision; 0 if nothing has been set.
    pub revision: u64,
    /// All settings.
    pub items: Vec<ConfigValue>,
}

/// One cluster setting.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ConfigValue {
    /// The setting's key, such as `members.repair_grace`.
    pub name: String,
    /// The effective value.
    pub value: String,
    /// The value used when it is not set.
    pub default: String,
    /// A one-line description of the setting.
    pub help: String,
}

/// Values to set.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ConfigSetRequest {
    /// New values by setting name; `default` resets a setting.
    pub values: BTreeMap<String, String>,
    /// The revision that the change is based on; the request is rejected if the configuration has changed since.
    #[serde(default)]
    pub base: Option<u64>,
}

/// A revision to restore.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ConfigRollbackRequest {
    /// The revision number.
    pub revision: u64,
}

/// The configuration's revision history.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ConfigHistory {
    /// The newest revision first.
    pub items: Vec<ConfigRevision>,
}

/// One revision.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ConfigRevision {
    /// The revision number.
    pub revision: u64,
    /// Cluster time of the change, in milliseconds.
    pub at_ms: u64,
    /// The member whose user asked for it.
    pub by: NodeId,
    /// What created the revision.
    pub cause: Cause,
    /// Differences from the previous revision, if that is still retained.
    pub changes: Vec<String>,
}

impl ConfigInfo {
    /// As users see it.
    pub fn of(config: &Config) -> Self {
        let items = KEYS.iter().map(|info| ConfigValue {
            name: info.name.into(),
            value: info.show(config.get(info.key)),
            default: info.show(info.default),
            help: info.help.into(),
        });
        Self { revision: config.revision(), items: items.collect() }
    }
}

impl ConfigSetRequest {
    /// The change that is asked for.
    ///
    /// # Errors
    /// There is no such value, or it can't be that; in words.
    pub fn edit(&self) -> Result<Edit, String> {
        let mut values = BTreeMap::new();
        for (name, text) in &self.values {
            let info = config::find(name).ok_or_else(|| format!("unknown setting {name:?}"))?;
            let value = match text.as_str() {
                DEFAULT => None,
                text => Some(info.parse(text).map_err(|rule| format!("{name}: {rule}"))?),
            };
            values.insert(info.key, value);
        }
        Ok(Edit::Set { values, base: self.base })
    }
}

impl ConfigHistory {
    /// As users see it.
    pub fn of(config: &Config) -> Self {
        let revisions = config.revisions();
        let items = revisions.iter().enumerate().rev().map(|(at, revision)| {
            let before = at.checked_sub(1).and_then(|before| revisions.get(before));
            ConfigRevision {
                revision: revision.number,
                at_ms: revision.at_ms,
                by: revision.by,
                cause: revision.cause,
                changes: revision.changes_from(before),
            }
        });
        Self { items: items.collect() }
    }
}

/// The history of role changes.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RoleHistory {
    /// The newest one first.
    pub items: Vec<RoleDecision>,
}

/// One decision.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RoleDecision {
    /// Cluster time in milliseconds; for a planned change, when it is due.
    pub at_ms: u64,
    /// The member's number, unique within the cluster.
    pub node: NodeId,
    /// Its role before.
    pub from: Role,
    /// Its role after.
    pub role: Role,
    /// The cause of the change.
    pub why: Why,
    /// The cause as text.
    pub reason: String,
    /// The eligible members, best first.
    pub candidates: Vec<Candidate>,
}

/// The automatic role changes planned if nothing else changes.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RolePlan {
    /// The next decision.
    pub next: Option<RoleDecision>,
    /// Milliseconds until then.
    pub due_in_ms: Option<u64>,
    /// Suggested manual actions, each with its reason.
    pub advice: Vec<String>,
}

impl RoleDecision {
    pub fn of(at_ms: u64, from: Role, decision: &Decision) -> Self {
        let Decision { node, role, why, candidates } = decision.clone();
        Self { at_ms, node, from, role, why, reason: why.to_string(), candidates }
    }
}

impl RoleHistory {
    /// As users see it.
    pub fn of(decided: &[Decided]) -> Self {
        let shown = |d: &Decided| RoleDecision::of(d.at_ms, d.from, &d.decision);
        Self { items: decided.iter().rev().map(shown).collect() }
    }
}
