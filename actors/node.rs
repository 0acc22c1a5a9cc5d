//! A node: its stores opened, its shells wired, its tree launched.

use std::sync::Arc;

use ipfs_kit_core::role::probe::Runs;
use ipfs_kit_store::disk::Disk;
use tokio::sync::oneshot;

use crate::api;
use crate::cluster::monitoring::Expelled;
use crate::content::leases::LeaseVerdict;
use crate::node::ended::end_once;
use crate::node::farewell::Farewell;
use crate::node::service::NodeService;
use crate::node::settings::NodeSettings;
use crate::node::stores::open_stores;
use crate::supervision::{Exit, Root, Tree, launch};

mod blocks;
pub mod bootstrap;
mod discovery;
mod ended;
mod farewell;
pub mod history;
pub mod journal;
mod listeners;
pub mod local_state;
mod member_part;
pub mod membership;
mod no_peers;
mod parts;
mod refs;
mod registry;
pub mod roles;
mod router;
pub mod service;
pub mod settings;
mod specs;
mod stores;
mod unrecorded;
mod wiring;
mod world;

pub use blocks::release_preallocation;
pub use ended::Ended;
pub use parts::{Cluster, Parts};
pub use world::{Interface, StartError, World};

/// A node that runs.
pub struct RunningNode {
    root: Root,
    api: Arc<dyn api::Node>,
    service: Arc<dyn NodeService>,
    tree: Tree,
    ended: oneshot::Receiver<Ended>,
    farewell: Option<Farewell>,
    /// Written down when a member stops in order.
    runs: Option<(Arc<dyn Disk>, Runs)>,
}

impl RunningNode {
    /// The handle for interfaces.
    pub fn api(&self) -> Arc<dyn api::Node> {
        Arc::clone(&self.api)
    }

    /// The live tree.
    pub fn tree(&self) -> &Tree {
        &self.tree
    }

    /// What operations reach: state, view, stores.
    pub fn parts(&self) -> &Parts {
        self.service.parts()
    }

    /// Waits until the node ends by itself. Cancel safe.
    pub async fn wait(&mut self) -> Ended {
        let ended = tokio::select! {
            biased;
            Ok(ended) = &mut self.ended => ended,
            exit = self.root.wait() => Ended::Exit(exit),
        };
        // Stopping now makes no failure an orderly end. A change of epoch or membership is no failure.
        if !matches!(ended, Ended::Expelled(Expelled::Follows(_) | Expelled::NotAMember)) {
            self.runs = None;
        }
        ended
    }

    /// Says goodbye and stops everything in reverse order, each child within its deadline.
    pub async fn stop(&mut self) -> Exit {
        if let Some(farewell) = self.farewell.take() {
            farewell.say().await;
        }
        let exit = self.root.stop().await;
        let blocks = self.service.parts().blocks.clone();
        if let Err(reason) = blocks.shut_down() {
            tracing::warn!(%reason, "the block store was not closed in order");
        }
        if let Some((disk, runs)) = self.runs.take() {
            journal::end_run(&*disk, runs);
        }
        exit
    }
}

/// Opens the stores, wires the shells and launches the tree; must run within a `LocalSet`. Returns once
/// every child is ready.
pub async fn start(settings: NodeSettings, world: World) -> Result<RunningNode, StartError> {
    let stores = open_stores(&settings, &world)?;
    let is_member = settings.membership.is_some();
    let runs = is_member.then(|| (Arc::clone(&stores.disk), stores.runs.clone()));
    let tree = Tree::new();
    let (end, ended) = end_once();
    let wired = wiring::wire(&settings, world, stores, tree.clone(), end)?;
    let mut root = launch(wired.spec, &tree, settings.seed)?;
    if let Err(exit) = root.ready().await {
        let reason = match exit {
            Exit::Failed(cause) | Exit::Panicked(cause) => cause.to_string(),
            Exit::Normal | Exit::Killed => "it was stopped".to_owned(),
        };
        return Err(StartError::NotReady { reason });
    }
    let service = Arc::downgrade(&wired.service);
    wired.judge_lease.write(|judge| {
        *judge = Some(Arc::new(move |roots: Vec<_>| {
            let service = service.upgrade();
            Box::pin(async move {
                match service {
                    Some(service) => service.judge_leases(roots).await,
                    None => vec![LeaseVerdict::Needed; roots.len()],
                }
            })
        }));
    });
    let api = Arc::clone(&wired.service).handle();
    let farewell = wired.farewell;
    Ok(RunningNode { root, api, service: wired.service, tree, ended, farewell, runs })
}
