//! The listener of every HTTP API: it binds an address, publishes it in a file, serves a handler and drains at shutdown.

use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use ipfs_kit_config::ApiAddress;
use ipfs_kit_http::{self as http, BindError, Exposure, Handler, Transport};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::error::EngineError;

/// Where and how an API listens.
#[derive(Clone)]
pub(super) struct Config {
    pub(super) name: &'static str,
    pub(super) address: ApiAddress,
    pub(super) exposure: Exposure,
    /// The group that may connect to a unix socket, besides the node's user.
    pub(super) group: Option<u32>,
    pub(super) transport: Transport,
    /// How many requests reach the handler at a time.
    pub(super) requests: usize,
    /// Polls the socket and runs the handler.
    pub(super) runtime: Handle,
    /// Holds the bound address once the API is served.
    pub(super) address_file: Option<PathBuf>,
    pub(super) bind_error: fn(BindError) -> EngineError,
    pub(super) file_error: fn(PathBuf, io::Error) -> EngineError,
}

impl Config {
    async fn bind(&self) -> Result<http::Listener, EngineError> {
        let (address, exposure, group) = (self.address.clone(), self.exposure, self.group);
        let binding = async move { http::Listener::bind(&address, exposure, group).await };
        let bound = self.runtime.spawn(binding).await;
        bound.map_err(|error| EngineError::Threads(error.into()))?.map_err(self.bind_error)
    }
}

/// One address of an API. It is bound before the tree starts, so that a busy port fails the start.
pub(super) struct Listener {
    /// Its address has the port that the kernel chose.
    pub(super) config: Config,
    /// Taken by the first server. Later ones bind the same address again.
    socket: Cell<Option<http::Listener>>,
}

impl Listener {
    pub(super) async fn bind(mut config: Config) -> Result<Self, EngineError> {
        let socket = config.bind().await?;
        config.address = socket.address().clone();
        Ok(Self { config, socket: Cell::new(Some(socket)) })
    }

    /// Starts accepting connections. The previous server must have ended.
    pub(super) async fn serve(&self, handler: Handler) -> Result<Server, EngineError> {
        let config = &self.config;
        let socket = match self.socket.take() {
            Some(socket) => socket,
            None => config.bind().await?,
        };
        let (stop, ended) = (CancellationToken::new(), CancellationToken::new());
        let (transport, guard) = (config.transport.clone(), ended.clone().drop_guard());
        let serving = http::serve(config.requests, transport, socket, handler, stop.clone());
        let task = AbortOnDropHandle::new(config.runtime.spawn(async move {
            let _guard = guard;
            serving.await;
        }));
        if let Some(file) = &config.address_file {
            let draft = file.with_extension("new");
            fs::write(&draft, format!("{}\n", config.address))
                .and_then(|()| fs::rename(&draft, file))
                .map_err(|source| (config.file_error)(file.clone(), source))?;
        }
        Ok(Server { name: config.name, stop, ended, task })
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        if let Some(file) = &self.config.address_file {
            remove_address(file);
        }
    }
}

/// A running [`Listener`]. Dropping it closes the socket and all connections.
pub(super) struct Server {
    name: &'static str,
    stop: CancellationToken,
    /// Cancelled when the task ends, also by a panic.
    pub(super) ended: CancellationToken,
    task: AbortOnDropHandle<()>,
}

impl Server {
    /// Closes the socket, and gives the responses in progress `drain` to finish.
    pub(super) async fn stop(self, drain: Duration) {
        self.stop.cancel();
        if tokio::time::timeout(drain, self.task).await.is_err() {
            tracing::debug!(listener = self.name, "responses were cut off at shutdown");
        }
    }
}

pub(super) fn remove_address(file: &Path) {
    if let Err(reason) = fs::remove_file(file)
        && reason.kind() != io::ErrorKind::NotFound
    {
        tracing::warn!(%reason, file = %file.display(), "cannot remove an address file");
    }
}
