//! The IPFS swarm as a child of the tree, on threads of its own.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_actors::content::outside::Providers;
use ipfs_kit_actors::node::Interface;
use ipfs_kit_adapters::routing::Routers;
use ipfs_kit_adapters::swarm::{Libp2pSwarm, ServedBlocks};
use ipfs_kit_config::{IpfsSettings, Settings};
use ipfs_kit_core::ops::NetworkMode;
use ipfs_kit_ipfs::{self as ipfs, Driver, Handle, Keypair, StartError};
use ipfs_kit_store::disk::Disk;
use ipfs_kit_supervision::{ChildSpec, Fault};
use tokio_util::task::AbortOnDropHandle;

use super::error::EngineError;
use super::files::read_ipfs_seed;
use super::own_runtime::OwnRuntime;

mod config;
mod stored;

pub(crate) use config::check;

/// How often the known peers are saved, besides at a stop.
const SAVE_PEERS_EVERY: Duration = Duration::from_secs(600);
const SAVE_PEERS_WITHIN: Duration = Duration::from_secs(2);

/// A swarm that has its ports, and begins to run with the tree.
pub(super) struct Swarm {
    pub(super) port: Arc<Libp2pSwarm>,
    settings: IpfsSettings,
    routers: Option<Routers>,
    key: Keypair,
    served: Arc<ServedBlocks>,
    disk: Arc<dyn Disk>,
    /// Until the first run of the child takes it.
    opened: RefCell<Option<(Handle, Driver)>>,
    threads: OwnRuntime,
}

impl Swarm {
    /// Checks the settings and binds; `None` if the network is off.
    pub(super) async fn listen(
        node: &Settings,
        disk: &Arc<dyn Disk>,
    ) -> Result<Option<Rc<Self>>, EngineError> {
        let settings = node.ipfs.clone();
        if settings.network == NetworkMode::Off {
            return Ok(None);
        }
        let routers = Routers::new(&config::parse_all("routers", &settings.router_urls())?)
            .map_err(|error| config::wrong("routers", &error))?;
        let is_new_key = read_ipfs_seed(&node.folder)?.is_none();
        let swarm = Self {
            port: Libp2pSwarm::new(settings.network, settings.serve, routers.clone()),
            routers,
            settings,
            key: stored::key(&node.folder, &**disk)?,
            served: Arc::default(),
            disk: Arc::clone(disk),
            opened: RefCell::default(),
            threads: OwnRuntime::start("ipfs")?,
        };
        let opened = swarm.open(is_new_key).await?;
        swarm.opened.replace(Some(opened));
        Ok(Some(Rc::new(swarm)))
    }

    /// The HTTP providers that the routers name. In local mode the node contacts nobody that it has discovered.
    pub(super) fn providers(&self) -> Providers {
        match (&self.routers, self.settings.network) {
            (Some(routers), NetworkMode::Public) => {
                Providers::new(Arc::new(routers.clone()), self.settings.timeout)
            }
            _ => Providers::default(),
        }
    }

    async fn open(&self, is_new_key: bool) -> Result<(Handle, Driver), EngineError> {
        let mut config = config::of(&self.settings, self.key.clone(), &self.served)?;
        config.router = self.routers.clone().map(|it| Arc::new(it) as Arc<dyn ipfs::Router>);
        config.is_new_key = is_new_key;
        config.known_peers = stored::known_peers(&*self.disk);
        let started = self.threads.handle.spawn(ipfs::start(config)).await;
        let started = started.map_err(|error| EngineError::Threads(error.into()))?;
        let (handle, driver) = started.map_err(|error| match error {
            StartError::Listen { .. } => config::wrong("listen", &error),
            StartError::Setup { .. } => config::wrong("network", &error),
        })?;
        self.port.attach(handle.clone());
        Ok((handle, driver))
    }

    async fn save_peers(&self, handle: &Handle) {
        let Ok(Ok(peers)) = tokio::time::timeout(SAVE_PEERS_WITHIN, handle.known_peers()).await
        else {
            return;
        };
        let disk = Arc::clone(&self.disk);
        let saving = self.threads.handle.spawn_blocking(move || stored::save_peers(&*disk, &peers));
        if let Ok(Err(reason)) = saving.await {
            tracing::warn!(%reason, "the known IPFS peers were not saved");
        }
    }

    /// The child that runs the swarm.
    pub(super) fn interface(self: Rc<Self>) -> Interface {
        Box::new(move |node| {
            let swarm = Rc::clone(&self);
            let child = ChildSpec::task("ipfs-swarm", move |ctx| {
                let (swarm, node) = (Rc::clone(&swarm), Arc::clone(&node));
                async move {
                    let reader = node.reader().map_err(|it| Fault::new("swarm", it.message))?;
                    swarm.served.attach(reader);
                    let (handle, driver) = match swarm.opened.take() {
                        Some(opened) => opened,
                        None => swarm.open(false).await?,
                    };
                    let mut driver = AbortOnDropHandle::new(swarm.threads.handle.spawn(driver));
                    ctx.ready();
                    loop {
                        tokio::select! {
                            biased;
                            () = ctx.stopped() => break,
                            ended = &mut driver => {
                                return Err(Fault::new("swarm", format!("the IPFS swarm stopped: {ended:?}")));
                            }
                            () = tokio::time::sleep(SAVE_PEERS_EVERY) => swarm.save_peers(&handle).await,
                        }
                    }
                    swarm.save_peers(&handle).await;
                    // The next run in this process binds the same ports.
                    driver.abort();
                    let _cancelled = driver.await;
                    Ok(())
                }
            });
            child.stop_deadline(2 * SAVE_PEERS_WITHIN)
        })
    }
}
