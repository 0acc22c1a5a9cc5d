//! IPNS keys and records, the pins that follow a name, and announcements to the DHT. Each has its own actor.

mod announcing;
mod cache;
pub mod follows;
mod keys;
mod leaving;
mod publish;
pub mod records;
mod resolve;
mod schedule;
mod sites;

use std::sync::Arc;

use ipfs_kit_actors::service::ServiceRef;
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_handlers::Context;
use tokio::sync::{Mutex, Notify};

pub use crate::announcing::Announcer;
use crate::cache::Cache;
pub use crate::follows::state::Follows;

pub struct Names {
    pub(crate) ctx: Arc<Context>,
    /// IPNS records from the DHT.
    name_cache: Shared<Cache>,
    /// Wakes the republisher.
    name_published: Notify,
    site_lock: Mutex<()>,
}

impl Names {
    pub fn service(ctx: Arc<Context>) -> ServiceRef<Self> {
        ServiceRef::new(move || Self {
            ctx: Arc::clone(&ctx),
            name_cache: Shared::default(),
            name_published: Notify::new(),
            site_lock: Mutex::default(),
        })
    }
}
