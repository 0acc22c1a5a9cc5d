//! A node at a glance.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::claim::Owner;
use crate::id::{ClusterId, NodeId};
use crate::member::Role;
use crate::metrics::PinTally;
use crate::proto::Usage;

/// A summary of a node's status.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct NodeStatus {
    /// The version of the binary.
    pub version: String,
    /// The node's name.
    pub name: String,
    /// The node's libp2p peer id.
    pub peer: String,
    /// The node's current role.
    pub role: Role,
    /// Its member number; `None` on a standalone node.
    pub node: Option<NodeId>,
    /// Its cluster id; `None` on a standalone node.
    pub cluster: Option<ClusterId>,
    /// The addresses it advertises to other members.
    pub addrs: Vec<String>,
    /// Milliseconds since it started.
    pub uptime_ms: u64,
    /// Its storage usage.
    pub usage: Usage,
    /// Its view of the cluster; `None` on a standalone node.
    pub view: Option<ClusterStatus>,
    /// The pins and mutable files by state; `None` while no master answers.
    #[serde(default)]
    pub pins: Option<PinSummary>,
    /// Problems that need an operator's attention.
    pub warnings: Vec<String>,
    /// Advisory notes: members below the minimum requirements of their role.
    #[serde(default)]
    pub notes: Vec<String>,
    /// Its place on the IPFS network; `None` if that is off.
    #[serde(default)]
    pub ipfs: Option<super::SwarmInfo>,
}

/// Everything that is kept, by state. Archives and the results of tasks are pins.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct PinSummary {
    /// Pins by their status.
    pub by_status: PinTally,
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

/// The cluster as one node sees it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ClusterStatus {
    /// The leader; `None` while there is no contact with one.
    pub leader: Option<NodeId>,
    /// The term of the last known leader.
    pub term: u64,
    /// The last log index that this node has.
    pub index: u64,
    /// Abbreviated hash of the state at that index.
    pub hash: String,
    /// Number of members that are up.
    pub alive: usize,
    /// Number of members that are unresponsive but not yet considered lost.
    pub away: usize,
    /// Members that are lost.
    pub lost: usize,
    /// Pins this node knows: all on a master, its own elsewhere.
    pub pins: usize,
    /// Deltas that arrived first by gossip.
    pub deltas_by_gossip: u64,
    /// Deltas that had to be fetched.
    pub deltas_by_feed: u64,
    /// Outcomes that arrived first by gossip; counted where this node led.
    pub outcomes_by_gossip: u64,
    /// Outcomes that came with a heartbeat.
    pub outcomes_by_heartbeat: u64,
}
