//! Gives the cluster the pins, files, users and names that a member had before it joined.

mod claims;
mod former;
mod local_pins;
mod parts;
mod pins;
mod request;
mod rules;
mod users;

use std::sync::Arc;

use ipfs_kit_actors::service::ServiceRef;
use ipfs_kit_files::Files;
use ipfs_kit_handlers::Context;

pub struct Joining {
    ctx: Arc<Context>,
    files: ServiceRef<Files>,
}

impl Joining {
    pub fn service(ctx: Arc<Context>, files: ServiceRef<Files>) -> ServiceRef<Self> {
        ServiceRef::new(move || Self { ctx: Arc::clone(&ctx), files: files.clone() })
    }
}
