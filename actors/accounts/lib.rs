//! Users, their tokens, their privacy, and the audit log.

mod audit;
mod private;
mod users;

use std::sync::Arc;

use ipfs_kit_actors::service::ServiceRef;
use ipfs_kit_handlers::Context;

pub struct Users {
    ctx: Arc<Context>,
    /// Held from reading users and tokens until they are changed.
    lock: tokio::sync::Mutex<()>,
}

impl Users {
    pub fn service(ctx: Arc<Context>) -> ServiceRef<Self> {
        ServiceRef::new(move || Self { ctx: Arc::clone(&ctx), lock: Default::default() })
    }
}
