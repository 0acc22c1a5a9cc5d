//! What a node remembers for alerts. It outlives restarts of their task.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ipfs_kit_actors::shared::Shared;
use ipfs_kit_core::alert::Alert;
use ipfs_kit_core::alert::table::AlertTable;
use ipfs_kit_core::alert::vitals::{Restarts, Vitals};
use ipfs_kit_core::id::NodeId;
use tokio::sync::Mutex;
use tokio::time::Instant;

#[derive(Default)]
pub(crate) struct Memory {
    /// The table as it was last decoded, with its revision.
    pub table: Shared<Option<(u64, Arc<AlertTable>)>>,
    /// On the leader: each member's last report, and when it arrived.
    pub reports: Shared<BTreeMap<NodeId, (Instant, Vitals)>>,
    /// When this node's components have restarted.
    pub restarts: Shared<Restarts>,
    /// The ids of the webhooks whose last delivery failed.
    pub failing: Shared<BTreeSet<String>>,
    /// By the id of a webhook: the lost quorum that it has received as raised, and not yet as cleared.
    pub outages: Shared<BTreeMap<String, Alert>>,
    /// Held from counting the silences until they are changed.
    pub silencing: Mutex<()>,
}
