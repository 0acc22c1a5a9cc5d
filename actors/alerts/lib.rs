//! Alerts, their webhooks, and the stream of events.

mod evaluate;
mod events;
mod jobs;
mod notify;
mod report;
pub mod table;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ipfs_kit_actors::service::ServiceRef;
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_core::alert::Alert;
use ipfs_kit_core::alert::table::AlertTable;
use ipfs_kit_core::alert::vitals::{Restarts, Vitals};
use ipfs_kit_core::id::NodeId;
use ipfs_kit_handlers::Context;
use ipfs_kit_remotes::Remotes;
use tokio::sync::Mutex;
use tokio::time::Instant;

pub struct Alerts {
    ctx: Arc<Context>,
    remotes: ServiceRef<Remotes>,
    /// The table as it was last decoded, with its revision.
    table: Shared<Option<(u64, Arc<AlertTable>)>>,
    /// On the leader: each member's last report, and when it arrived.
    reports: Shared<BTreeMap<NodeId, (Instant, Vitals)>>,
    /// When this node's components have restarted.
    restarts: Shared<Restarts>,
    /// The ids of the webhooks whose last delivery failed.
    failing: Shared<BTreeSet<String>>,
    /// By the id of a webhook: the lost quorum that it has received as raised, and not yet as cleared.
    outages: Shared<BTreeMap<String, Alert>>,
    /// Held from counting the silences until they are changed.
    silencing: Mutex<()>,
}

impl Alerts {
    pub fn service(ctx: Arc<Context>, remotes: ServiceRef<Remotes>) -> ServiceRef<Self> {
        // These outlive a restart, which is itself counted, and after which a webhook still awaits the end of an outage.
        let (restarts, outages) = (Shared::default(), Shared::default());
        ServiceRef::new(move || Self {
            ctx: Arc::clone(&ctx),
            remotes: remotes.clone(),
            table: Shared::default(),
            reports: Shared::default(),
            restarts: restarts.clone(),
            failing: Shared::default(),
            outages: outages.clone(),
            silencing: Mutex::default(),
        })
    }
}
