//! The composition root: it alone knows the ports and the adapters.

// Output goes through the log or the CLI, which escape control characters.
#![warn(clippy::print_stderr, clippy::print_stdout)]

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_actors::content::gateways::Gateways;
use ipfs_kit_actors::content::outside::Outside;
use ipfs_kit_actors::node::journal;
use ipfs_kit_actors::node::membership::Admission;
use ipfs_kit_actors::node::settings::{Membership, Newer};
use ipfs_kit_actors::node::{self, RunningNode, World};
use ipfs_kit_actors::ports::{Network, Peers, Webhook, WorkLane, work};
use ipfs_kit_adapters::clock::SystemClock;
use ipfs_kit_adapters::entropy::SystemEntropy;
use ipfs_kit_adapters::executor::Threads;
use ipfs_kit_adapters::gateway::gateways;
use ipfs_kit_adapters::jobs::{ChildJobs, leftovers};
use ipfs_kit_adapters::machine::{Syncs, SystemMachine, TimedDisk, is_volatile};
use ipfs_kit_adapters::network::Libp2pNetwork;
use ipfs_kit_config::{ApiAddress, Settings};
use ipfs_kit_core::cluster::token::JoinToken;
use ipfs_kit_core::codec::Kind;
use ipfs_kit_core::id::{ClusterId, Incarnation, PeerKey};
use ipfs_kit_core::machine::volatile_warning;
use ipfs_kit_core::member::Role;
use ipfs_kit_http::Tokens;
use ipfs_kit_remote::Clients;
use ipfs_kit_store::disk::Disk;
use ipfs_kit_store::folder::Folder;
use tokio_util::sync::CancellationToken;

mod addresses;
mod config_file;
mod entering;
mod error;
mod exposure;
mod files;
pub mod former_listener;
pub mod history;
pub mod init;
mod joining;
mod listener;
mod naming;
mod native_api;
mod optional_apis;
mod own_runtime;
mod provided;
pub mod secrets;
pub mod seeds;
mod settings;
mod swarm;
#[cfg(test)]
mod tests;
mod tls;
mod volume;

pub use addresses::advertised;
pub use config_file::check_settings;
pub use entering::Entering;
pub use error::EngineError;
pub use files::{DiskMaker, IPFS_KEY_FILE, real_disk};

use addresses::{check_listen, net_config};
use config_file::ConfigFile;
use error::{RecoverError, folder_error};
use native_api::NativeApi;
use optional_apis::{Context, OptionalApi};
use settings::{node_settings, role_of, spec_of};
use swarm::Swarm;

/// Longer than a task's program has between SIGTERM and SIGKILL.
const BULK_DONE_WITHIN: Duration = Duration::from_secs(10);

/// A node that is being run; holds the folder's lock.
pub struct Running {
    /// The node.
    pub node: RunningNode,
    /// Where members reach it.
    pub addrs: Vec<String>,
    /// Whether it was admitted just now, and where it can't be reached.
    pub admission: Option<Admission>,
    /// How it becomes a member while it runs, if it is alone.
    pub entering: Option<Entering>,
    /// The URL of its HTTP gateway, if it has one.
    pub gateway: Option<String>,
    shutdown: CancellationToken,
    native: Rc<NativeApi>,
    executor: Arc<Threads>,
    lock: Folder,
}

impl Running {
    /// Where its API listens.
    pub fn api(&self) -> Vec<ApiAddress> {
        self.native.addresses()
    }

    /// Ends when nobody has used the API of a leecher for that long. Others are there for the cluster too.
    pub fn unused_for(&self, time: Duration) -> impl Future<Output = ()> + use<> {
        let (gate, spec) = (self.native.gate.clone(), self.node.parts().spec.clone());
        async move {
            loop {
                gate.unused_for(time).await;
                if spec.read(|spec| spec.role == Role::Leecher) {
                    return;
                }
            }
        }
    }

    /// Ends when a client of the Kubo RPC API has asked the node to stop.
    pub fn shutdown_requested(&self) -> impl Future<Output = ()> + use<> {
        self.shutdown.clone().cancelled_owned()
    }

    /// Notes a newer history, for [`history::rejoin`].
    pub fn remember(&self, newer: Newer) -> Result<(), EngineError> {
        Ok(journal::save_newer(&**self.lock.disk(), newer)?)
    }

    /// Stops in order, and has the next run belong to a newer history.
    pub async fn go_over(mut self, newer: Newer) -> Result<(), EngineError> {
        self.node.stop().await;
        self.native.stop().await;
        let disk = Arc::clone(self.lock.disk());
        // Behind whatever the run that has ended still had to write.
        let follow = move || node::history::follow(&disk, newer);
        let followed = work(&*self.executor, WorkLane::Files, follow).await;
        let dropped = |_| EngineError::Threads(std::io::Error::other("a thread has exited"));
        Ok(followed.map_err(dropped)?.map_err(RecoverError::from)?)
    }

    /// Stops in order and lets the folder go.
    pub async fn stop(mut self) {
        let exit = self.node.stop().await;
        // The process would otherwise end with small files still queued, and keep an earlier version of them.
        if let Err(reason) = work(&*self.executor, WorkLane::Files, || ()).await {
            tracing::warn!(%reason, "not all small files were written");
        }
        tracing::info!(?exit, "stopped");
        self.native.stop().await;
        // Tasks are still ending their programs and removing their files.
        if tokio::time::timeout(BULK_DONE_WITHIN, self.executor.bulk_done()).await.is_err() {
            tracing::warn!(
                "some blocking work has not ended; the next start removes what it leaves"
            );
        }
    }
}

/// Starts the node of a folder; must run within a `LocalSet`, on a runtime with worker threads.
pub async fn start(
    settings: &Settings,
    sources: ipfs_kit_config::Sources,
    disk: DiskMaker,
    start: seeds::Start,
) -> Result<Running, EngineError> {
    let folder = &settings.folder;
    let syncs = Arc::new(Syncs::default());
    let lock = lock_folder(folder, disk, &syncs)?;
    let disk = Arc::clone(lock.disk());
    let keypair = files::read_key(&folder.join(files::KEY_FILE))?;
    let key = PeerKey(keypair.peer_key().into());
    leftovers::remove(folder);
    let incarnation = files::next_incarnation(folder, &disk, &key)?;
    provided::install_tokens(settings)?;
    let tokens = Tokens::open(folder)?;
    let runtime = tokio::runtime::Handle::current();
    let executor = Arc::new(Threads::start(runtime.clone()).map_err(EngineError::Threads)?);
    let native = Rc::new(NativeApi::listen(settings, Arc::clone(&tokens)).await?);
    let (shutdown, file) = (CancellationToken::new(), ConfigFile { sources, disk: disk.clone() });
    let context = Context { tokens, shutdown: shutdown.clone(), file };
    let (mut interfaces, gateway) = interfaces(settings, &native, context).await?;
    let outside = outside(settings, &disk, &mut interfaces).await?;

    let by_secret = seeds::join(settings, start, incarnation, &disk, &executor).await?;
    let (membership, network, by_token) =
        connect(settings, keypair, incarnation, &disk, &executor).await?;
    let admission = by_secret.or(by_token);

    let is_alone = membership.is_none();
    let (entrance, entering) =
        is_alone.then(|| Entering::new(settings, incarnation, &disk, &executor, &runtime)).unzip();
    let role = role_of(settings, membership.as_ref());
    let told = node_settings(settings, key, role, membership, incarnation);
    let machine = Arc::new(SystemMachine::new(Arc::clone(&disk), syncs, is_volatile(settings)));
    let clients = Clients::new(settings.credentials_file(), disk.clone(), runtime.clone());
    let world = World {
        network: network.map(|n| (Arc::clone(&n) as Arc<dyn Network>, n as Arc<dyn Peers>)),
        clock: Arc::new(SystemClock),
        announce: settings.ipfs.announced(),
        webhooks: webhooks(settings)?,
        remote_clients: Arc::new(clients),
        naming: naming::open(settings, &disk, executor.clone(), gateway.as_deref())?,
        secrets: Arc::new(provided::SecretFiles::of(settings)),
        jobs: Arc::new(ChildJobs::new(settings, &machine.size(), executor.clone())),
        executor: executor.clone(),
        machine,
        disk,
        entropy: Arc::new(SystemEntropy),
        outside,
        entrance,
        service: ipfs_kit_operations::over,
        interfaces,
        on_entry: None,
    };
    log_machine_warnings(&world, role);
    let node = node::start(told, world).await?;
    let addrs = node.parts().spec.read(|spec| spec.addrs.clone());
    Ok(Running { node, native, addrs, admission, entering, gateway, shutdown, executor, lock })
}

/// The node's membership and network, after joining if it has a token; neither for a standalone node.
async fn connect(
    settings: &Settings,
    keypair: ipfs_kit_net::Keypair,
    incarnation: Incarnation,
    disk: &Arc<dyn Disk>,
    executor: &Threads,
) -> Result<(Option<Membership>, Option<Arc<Libp2pNetwork>>, Option<Admission>), EngineError> {
    let (folder, key) = (&settings.folder, PeerKey(keypair.peer_key().into()));
    let mut membership = journal::load_membership(&**disk)?;
    let joining = files::read_join_token(folder)?;
    let cluster =
        cluster_of(settings, membership.as_ref(), joining.as_ref().map(|(token, _)| token))?;
    let mut network = None;
    if let Some(cluster) = cluster {
        check_listen(&settings.listen).await?;
        joining::refuse_rival(settings, disk, membership.as_ref(), key).await?;
        let config = net_config(settings, keypair, incarnation, cluster);
        network = Some(Arc::new(Libp2pNetwork::new(
            config,
            tokio::runtime::Handle::current(),
            executor.apart_runtime(),
        )));
    }
    let mut admission = None;
    if let (None, Some((token, role)), Some(network)) = (&membership, &joining, &network) {
        let spec = spec_of(settings, key, role.unwrap_or(settings.role));
        let admitted = joining::join(spec, Kind::Join, token, network).await?;
        journal::save_membership(&**disk, &admitted.membership)?;
        membership = Some(admitted.membership.clone());
        admission = Some(admitted);
    }
    if membership.is_some() {
        files::remove_join_token(folder)?;
    }
    Ok((membership, network, admission))
}

fn lock_folder(
    folder: &std::path::Path,
    disk: DiskMaker,
    syncs: &Arc<Syncs>,
) -> Result<Folder, EngineError> {
    // Before anything is written there.
    secrets::refuse_exposed_place(folder)?;
    let disk = Arc::new(TimedDisk::new(files::open_disk(folder, disk)?, Arc::clone(syncs)));
    let lock = Folder::open(disk).map_err(|source| folder_error(folder, source))?;
    secrets::refuse_exposed(folder)?;
    Ok(lock)
}

/// The children that serve HTTP, in the order in which they start, and the gateway's URL.
async fn interfaces(
    settings: &Settings,
    native: &Rc<NativeApi>,
    context: Context,
) -> Result<(Vec<node::Interface>, Option<String>), EngineError> {
    let apis = optional_apis::bind(settings, context).await?;
    let url = apis.iter().find_map(OptionalApi::gateway_url);
    let native = Rc::clone(native).interface(apis.iter().map(|api| api.meter.clone()).collect());
    Ok((apis.into_iter().map(OptionalApi::interface).chain([native]).collect(), url))
}

/// The sources outside the cluster. The IPFS swarm also becomes the first of the interfaces.
async fn outside(
    settings: &Settings,
    disk: &Arc<dyn Disk>,
    interfaces: &mut Vec<node::Interface>,
) -> Result<Outside, EngineError> {
    let outside = Outside::new(Gateways::new(gateways(&settings.gateways)?));
    let Some(swarm) = Swarm::listen(settings, disk).await? else { return Ok(outside) };
    let outside = outside.with_swarm(swarm.port.clone(), settings.ipfs.timeout);
    let outside = outside.with_providers(swarm.providers());
    interfaces.insert(0, swarm.interface());
    Ok(outside)
}

fn webhooks(settings: &Settings) -> Result<Vec<Arc<dyn Webhook>>, EngineError> {
    ipfs_kit_adapters::webhook::webhooks(&settings.alerts.webhooks_file).map_err(|error| {
        let reason = error.to_string();
        EngineError::ListenerSetting { section: "alerts", key: "webhooks_file", reason }
    })
}

/// Logs the protections that the machine lacks; `status` repeats them.
fn log_machine_warnings(world: &World, role: Role) {
    let volatile = volatile_warning(role).filter(|_| world.machine.is_volatile());
    let sandbox = world.jobs.sandbox().warning().filter(|_| role != Role::Leecher);
    for warning in volatile.into_iter().chain(sandbox) {
        tracing::warn!("{warning}");
    }
}

/// The cluster that the node belongs to or joins now, with its epoch; none for a node alone.
fn cluster_of(
    settings: &Settings,
    membership: Option<&Membership>,
    token: Option<&JoinToken>,
) -> Result<Option<(ClusterId, u64)>, EngineError> {
    match (membership, token) {
        (Some(Membership { cluster, .. }), Some(token)) if *cluster != token.cluster => {
            Err(EngineError::OtherCluster { folder: *cluster, token: token.cluster })
        }
        (Some(Membership { cluster, epoch, .. }), _) => Ok(Some((*cluster, *epoch))),
        (None, Some(token)) => Ok(Some((token.cluster, token.epoch))),
        (None, None) if settings.role != Role::Leecher => {
            Err(EngineError::NoCluster { role: settings.role })
        }
        (None, None) => Ok(None),
    }
}
