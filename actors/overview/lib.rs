//! What a node reports of itself and its cluster: the overview with its history, the status and the metrics.

mod memory;
mod metrics;
mod overview;
mod status;

use std::sync::Arc;

use ipfs_kit_actors::service::ServiceRef;
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_alerts::Alerts;
use ipfs_kit_core::metrics::CopyTally;
use ipfs_kit_handlers::Context;
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::memory::Memory;

pub struct Monitor {
    ctx: Arc<Context>,
    alerts: ServiceRef<Alerts>,
    memory: Arc<Mutex<Memory>>,
    /// This node's replicas as they were last counted, and until when that count is used.
    copy_tally: Shared<Option<(Instant, CopyTally)>>,
}

impl Monitor {
    pub fn service(ctx: Arc<Context>, alerts: ServiceRef<Alerts>) -> ServiceRef<Self> {
        // The history is needed most after a restart.
        let memory = Arc::default();
        ServiceRef::new(move || Self {
            ctx: Arc::clone(&ctx),
            alerts: alerts.clone(),
            memory: Arc::clone(&memory),
            copy_tally: Shared::default(),
        })
    }
}
