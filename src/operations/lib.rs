//! Authorizes, routes and audits the operations of the registry.
//!
//! A request enters through `handle`, or from another member through `service`. `site` takes it to the member where it
//! belongs, `owners` to its handler there, and `audit` records it.

mod audit;
mod handle;
mod owners;
mod private;
mod service;
mod site;

use std::sync::{Arc, Weak};

use ipfs_kit_accounts::Users;
use ipfs_kit_actors::node::Parts;
use ipfs_kit_actors::node::service::NodeService;
use ipfs_kit_actors::service::ServiceRef;
use ipfs_kit_alerts::Alerts;
use ipfs_kit_files::Files;
use ipfs_kit_handlers::Context;
use ipfs_kit_handlers::context::Holders;
use ipfs_kit_handlers::holders::Members;
use ipfs_kit_joining::Joining;
use ipfs_kit_layouts::Layouts;
use ipfs_kit_names::{Announcer, Follows, Names};
use ipfs_kit_overview::Monitor;
use ipfs_kit_remotes::Remotes;
use ipfs_kit_standalone::Standalone;
use ipfs_kit_standalone::ThisNode;

struct Operations {
    ctx: Arc<Context>,
    alerts: ServiceRef<Alerts>,
    announcer: ServiceRef<Announcer>,
    files: ServiceRef<Files>,
    follows: ServiceRef<Follows>,
    joining: ServiceRef<Joining>,
    layouts: ServiceRef<Layouts>,
    monitor: ServiceRef<Monitor>,
    names: ServiceRef<Names>,
    remotes: ServiceRef<Remotes>,
    standalone: Option<ServiceRef<Standalone>>,
    users: ServiceRef<Users>,
}

/// The operations of a node.
pub fn over(parts: Parts) -> Arc<dyn NodeService> {
    Arc::<Operations>::new_cyclic(|this: &Weak<Operations>| {
        let holders: &'static dyn Holders =
            if parts.standalone.is_some() { &ThisNode } else { &Members };
        let ctx = Arc::new(Context::new(parts, holders, this.clone()));
        let (files, remotes) = (Files::service(ctx.clone()), Remotes::service(ctx.clone()));
        let alerts = Alerts::service(ctx.clone(), remotes.clone());
        Operations {
            announcer: Announcer::service(ctx.clone()),
            follows: Follows::service(ctx.clone()),
            joining: Joining::service(ctx.clone(), files.clone()),
            layouts: Layouts::service(ctx.clone()),
            monitor: Monitor::service(ctx.clone(), alerts.clone()),
            names: Names::service(ctx.clone()),
            standalone: Standalone::service(ctx.clone()),
            users: Users::service(ctx.clone()),
            alerts,
            files,
            remotes,
            ctx,
        }
    })
}
