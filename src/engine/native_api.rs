//! The native API. It is served from before the tree starts until after it stops, so that it always answers health checks.
//! Its child in the tree opens and closes the [`Gate`].

use std::cell::RefCell;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use futures_util::future::{join_all, select_all};
use ipfs_kit_actors::api::Node;
use ipfs_kit_actors::node::Interface;
use ipfs_kit_adapters::groups;
use ipfs_kit_api_v1::handover::Handovers;
use ipfs_kit_api_v1::{V1, router};
use ipfs_kit_client::folder::{ADDRESS_FILE, FolderError, SOCKET_FILE, remove_address};
use ipfs_kit_config::{self as config, ApiAddress, Settings};
use ipfs_kit_http::{
    BindError, CONNECTIONS_MAX, Exposure, Gate, Handler, ListenerMeter, MetricsAccess, Tokens,
    Transport, give_to,
};
use ipfs_kit_supervision::{ChildSpec, Fault, TaskCtx};
use tokio::runtime::Handle;

use super::error::{EngineError, file_error};
use super::listener::{Config, Listener, Server};
use super::{former_listener, tls};

const NAME: &str = "api";
/// How long requests in flight may take when the node stops.
const DRAIN: Duration = Duration::from_secs(5);
/// How long the remaining responses may take once the tree has stopped.
const FINAL_DRAIN: Duration = Duration::from_secs(1);

pub(super) struct NativeApi {
    pub(super) gate: Gate,
    settings: Settings,
    tokens: Arc<Tokens>,
    servers: RefCell<Vec<Server>>,
    /// The socket, then `api.listen`. Each has its own request slots, so remote clients can't lock out the operator.
    listeners: Vec<(Listener, Handler)>,
}

impl NativeApi {
    /// Binds the addresses, and serves them behind a closed gate.
    pub(super) async fn listen(
        settings: &Settings,
        tokens: Arc<Tokens>,
    ) -> Result<Self, EngineError> {
        let (api, folder) = (&settings.api, &settings.folder);
        let metrics = if api.open_metrics { MetricsAccess::Anybody } else { MetricsAccess::Token };
        let gate = Gate::new(Arc::clone(&tokens), metrics);
        let group = Some(&api.group).filter(|group| !group.is_empty());
        let socket = Config {
            name: NAME,
            address: ApiAddress::Unix(folder.join(SOCKET_FILE)),
            exposure: if api.expose { Exposure::Anywhere } else { Exposure::Local },
            group: group.map(|group| open_to(folder, group)).transpose()?,
            transport: Transport::default(),
            requests: CONNECTIONS_MAX,
            runtime: Handle::current(),
            address_file: None,
            bind_error: EngineError::Api,
            file_error: |path, source| FolderError::Io { doing: "write", path, source }.into(),
        };
        let tls = tls::load(NAME, &api.tls_certificate, &api.tls_key)?;
        let mut listeners = vec![(Listener::bind(socket.clone()).await?, gate.handler(&[]))];
        // A killed node leaves its address behind.
        remove_address(folder)?;
        if let Some(address) = &api.listen {
            let is_optional = former_listener::is_kept(folder, address)?;
            let config = Config {
                address: address.clone(),
                transport: Transport { tls, ..Transport::default() },
                requests: api.requests,
                address_file: Some(folder.join(ADDRESS_FILE)),
                ..socket
            };
            match Listener::bind(config).await {
                Err(EngineError::Api(error @ BindError::InUse { .. })) if is_optional => {
                    tracing::warn!("{error}; the API is served on its socket only");
                }
                bound => listeners.push((bound?, gate.handler(&api.origins))),
            }
        }
        let (settings, servers) = (settings.clone(), RefCell::default());
        let native = Self { gate, settings, tokens, servers, listeners };
        native.serve().await?;
        Ok(native)
    }

    /// Where it listens, with the port that the kernel chose.
    pub(super) fn addresses(&self) -> Vec<ApiAddress> {
        self.listeners.iter().map(|(listener, _)| listener.config.address.clone()).collect()
    }

    /// Starts the servers, unless all are running.
    async fn serve(&self) -> Result<(), EngineError> {
        let running = self.servers.borrow().iter().filter(|it| !it.ended.is_cancelled()).count();
        if running < self.listeners.len() {
            self.stop().await;
            for (listener, handler) in &self.listeners {
                let server = listener.serve(Arc::clone(handler)).await?;
                self.servers.borrow_mut().push(server);
            }
        }
        Ok(())
    }

    pub(super) async fn stop(&self) {
        join_all(self.servers.take().into_iter().map(|server| server.stop(FINAL_DRAIN))).await;
    }

    /// The child of the tree. `/metrics` also reports `meters`.
    pub(super) fn interface(self: Rc<Self>, meters: Rc<[ListenerMeter]>) -> Interface {
        Box::new(move |node| {
            // Health checks then report the tree's progress before this child starts.
            self.attach(Arc::clone(&node), Handovers::none(), &meters);
            let (api, meters) = (Rc::clone(&self), Rc::clone(&meters));
            let run = move |ctx| Rc::clone(&api).run(Arc::clone(&node), Rc::clone(&meters), ctx);
            ChildSpec::task(NAME, run).stop_deadline(DRAIN)
        })
    }

    fn attach(&self, node: Arc<dyn Node>, handovers: Arc<Handovers>, meters: &[ListenerMeter]) {
        let (tokens, body_idle) = (Arc::clone(&self.tokens), self.settings.api.body_idle);
        let routes = router(V1::new(Arc::clone(&node), tokens, body_idle, handovers));
        self.gate.attach(node, routes, meters);
    }

    async fn run(
        self: Rc<Self>,
        node: Arc<dyn Node>,
        meters: Rc<[ListenerMeter]>,
        ctx: TaskCtx,
    ) -> Result<(), Fault> {
        let (handovers, _listening) = Handovers::listen(&self.settings.folder);
        self.serve().await?;
        let ended = |server: &Server| Box::pin(server.ended.clone().cancelled_owned());
        let any_ended = select_all(self.servers.borrow().iter().map(ended));
        self.attach(node, handovers, &meters);
        let open = self.gate.open();
        ctx.ready();
        tokio::select! {
            biased;
            () = ctx.stopped() => open.close().await,
            _ = any_ended => return Err(Fault::new(NAME, "the API server stopped unexpectedly")),
        }
        Ok(())
    }
}

/// Gives a group access to the socket and the configuration, which holds no secret, and returns the group's ID.
fn open_to(folder: &Path, group: &str) -> Result<u32, EngineError> {
    let number = groups::number_of(group)
        .map_err(|source| EngineError::Group { group: group.to_owned(), source })?;
    let open = |path: &Path, bits: u32| {
        give_to(path, number)?;
        let mode = fs::metadata(path)?.mode();
        fs::set_permissions(path, PermissionsExt::from_mode((mode & 0o7707) | bits))
    };
    // Search permission only: the group cannot list the data directory.
    open(folder, 0o010).map_err(|source| file_error(folder.to_owned(), source))?;
    let config = folder.join(config::FILE_NAME);
    match open(&config, 0o040) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(file_error(config, error)),
        _ => Ok(number),
    }
}
