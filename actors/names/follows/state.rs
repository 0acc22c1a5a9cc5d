//! The state of the `follows` actor.

use std::sync::Arc;

use ipfs_kit_actors::service::ServiceRef;
use ipfs_kit_handlers::Context;
use tokio::sync::{Mutex, Notify};

pub struct Follows {
    pub(crate) ctx: Arc<Context>,
    /// Held from reading a follow's row until its claims and the row are changed.
    pub(crate) follow_lock: Mutex<()>,
    /// Wakes the driver.
    pub(crate) follows_changed: Notify,
}

impl Follows {
    pub fn service(ctx: Arc<Context>) -> ServiceRef<Self> {
        ServiceRef::new(move || Self {
            ctx: Arc::clone(&ctx),
            follow_lock: Mutex::default(),
            follows_changed: Notify::new(),
        })
    }
}
