//! The counts of what is kept and at risk.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::claim::Owner;
use crate::metrics::PinTally;

/// Everything that is kept, by state. Archives and the results of tasks are pins.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct PinSummary {
    /// Pins by their status.
    pub by_status: PinTally,
    /// Those with the status `pinned` that are archived.
    #[serde(default)]
    pub archived: u64,
    /// Pins without a replica on a member that is up, except intact archives and new pins that are being fetched.
    pub unavailable: u64,
    /// Other pins that stay below their minimum, even when the transfers under way have finished.
    pub under_replicated: u64,
    /// Namespaces of mutable files whose current root has no replica on a member that is up.
    #[serde(default)]
    pub unavailable_files: NamespaceCount,
    /// Other namespaces whose current root stays below its minimum.
    #[serde(default)]
    pub under_replicated_files: NamespaceCount,
}

impl PinSummary {
    /// A sentence for each kind of content that is at risk, the worst first.
    pub fn warnings(&self) -> Vec<String> {
        let pins = |count: u64, state: &str, why: &str| {
            (count > 0).then(|| format!("{state} pins: {count}; {why}, see `pin.ls`"))
        };
        let all = [
            self.unavailable_files.named().map(|files| format!("the {files} are unavailable")),
            pins(
                self.unavailable,
                "unavailable",
                "they have no available replica or intact archive",
            ),
            self.under_replicated_files
                .named()
                .map(|files| format!("the {files} are under-replicated")),
            pins(
                self.under_replicated,
                "under-replicated",
                "they are below their minimum of replicas",
            ),
        ];
        all.into_iter().flatten().collect()
    }

    /// Unavailable pins and namespaces.
    pub fn all_unavailable(&self) -> u64 {
        self.unavailable + self.unavailable_files.count
    }

    /// Pins and namespaces that are unavailable or under-replicated.
    pub fn at_risk(&self) -> u64 {
        self.all_unavailable() + self.under_replicated + self.under_replicated_files.count
    }
}

/// The namespaces of mutable files that are in one state.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct NamespaceCount {
    /// How many there are.
    pub count: u64,
    /// The owner of one of them.
    pub first: Option<Owner>,
}

impl NamespaceCount {
    /// Counts an owner's namespace.
    pub fn add(&mut self, owner: Owner) {
        self.count += 1;
        self.first.get_or_insert(owner);
    }

    /// For example "mutable files of user u3 and 2 more"; `None` if there are none.
    pub fn named(&self) -> Option<String> {
        let first = match self.first? {
            Owner::User(user) => format!("user {user}"),
            Owner::Node(node) => format!("leecher {node}"),
            owner => owner.to_string(),
        };
        Some(match self.count.saturating_sub(1) {
            0 => format!("mutable files of {first}"),
            more => format!("mutable files of {first} and {more} more"),
        })
    }
}
