//! An API with its own listener, as a child of the tree. It has threads of its own, so that its load delays neither the
//! members' traffic nor the local API.

use std::cell::RefCell;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_actors::api::{Failure, Node};
use ipfs_kit_actors::node::Interface;
use ipfs_kit_config::ApiAddress;
use ipfs_kit_http::limits::{Limiter, Limits};
use ipfs_kit_http::{
    BindError, Exposure, Handler, Listener, ListenerMeter, Transport, serve_limited,
};
use ipfs_kit_supervision::{ChildSpec, Fault};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::error::{EngineError, file_error};
use super::own_runtime::OwnRuntime;

/// How long responses may go on when the node stops.
const DRAIN: Duration = Duration::from_secs(2);

/// Builds an API's handler, given the address that was bound.
type BuildHandler = Box<dyn Fn(Arc<dyn Node>, &ApiAddress, Limiter) -> Result<Handler, Failure>>;

/// What a listener serves, and how.
pub(super) struct Service {
    /// Names the child, its threads and its metrics.
    pub(super) name: &'static str,
    pub(super) transport: Transport,
    pub(super) limits: Limits,
    /// Holds the bound address while the API is served.
    pub(super) address_file: PathBuf,
    pub(super) bind_error: fn(BindError) -> EngineError,
    pub(super) handler: BuildHandler,
}

/// An API that has its address, and begins to serve with the tree.
pub(super) struct OwnListener {
    /// With the port that the kernel chose.
    address: ApiAddress,
    /// Until the first run of the child takes it.
    listener: RefCell<Option<Listener>>,
    service: Service,
    pub(super) meter: ListenerMeter,
    threads: OwnRuntime,
}

/// Binds on the API's threads, which then poll the socket.
async fn bind_on(
    threads: &Handle,
    address: &ApiAddress,
    bind_error: fn(BindError) -> EngineError,
) -> Result<Listener, EngineError> {
    let address = address.clone();
    let bound = threads
        .spawn(async move { Listener::bind(&address, Exposure::Anywhere, None).await })
        .await;
    bound.map_err(|error| EngineError::Threads(error.into()))?.map_err(bind_error)
}

/// A failure to bind `SECTION.listen`. `likely_user` names the program that usually has the same port.
pub(super) fn listen_error(
    section: &'static str,
    error: &BindError,
    likely_user: Option<&str>,
) -> EngineError {
    let reason = match (error, likely_user) {
        (BindError::Refused { source, .. }, _) => format!("{error}: {source}"),
        (BindError::InUse { .. }, Some(program)) => format!("{error}, possibly {program}"),
        (BindError::InUse { .. } | BindError::Exposed { .. }, _) => error.to_string(),
    };
    EngineError::ListenerSetting { section, key: "listen", reason }
}

pub(super) fn remove_address(file: &Path) {
    if let Err(reason) = std::fs::remove_file(file)
        && reason.kind() != std::io::ErrorKind::NotFound
    {
        tracing::warn!(%reason, file = %file.display(), "cannot remove an address file");
    }
}

impl OwnListener {
    pub(super) async fn bind(address: &ApiAddress, service: Service) -> Result<Self, EngineError> {
        let threads = OwnRuntime::start(service.name)?;
        let listener = bind_on(&threads.handle, address, service.bind_error).await?;
        Ok(Self {
            address: listener.address().clone(),
            listener: RefCell::new(Some(listener)),
            meter: ListenerMeter::new(service.name),
            service,
            threads,
        })
    }

    /// Where a browser on this machine finds it.
    pub(super) fn url(&self) -> String {
        self.address.url(self.service.transport.tls.is_some())
    }

    fn write_address(&self) -> Result<(), EngineError> {
        let draft = self.service.address_file.with_extension("new");
        let written = std::fs::write(&draft, format!("{}\n", self.address));
        written
            .and_then(|()| std::fs::rename(&draft, &self.service.address_file))
            .map_err(|source| file_error(draft, source))
    }

    /// The child that serves.
    pub(super) fn interface(self) -> Interface {
        let (name, own) = (self.service.name, Rc::new(self));
        Box::new(move |node| {
            let own = Rc::clone(&own);
            let child = ChildSpec::task(name, move |ctx| {
                let (own, node) = (Rc::clone(&own), Arc::clone(&node));
                async move {
                    let (service, threads) = (&own.service, &own.threads.handle);
                    let limiter = Limiter::new(service.limits, own.meter.clone());
                    let handler = (service.handler)(node, &own.address, limiter)
                        .map_err(|failure| Fault::new(name, failure.message))?;
                    let listener = match own.listener.take() {
                        Some(listener) => listener,
                        None => bind_on(threads, &own.address, service.bind_error).await?,
                    };
                    let (stop, transport) = (CancellationToken::new(), service.transport.clone());
                    let (requests, stopped) = (service.limits.requests, stop.clone());
                    let serving = serve_limited(requests, transport, listener, handler, stopped);
                    let mut serving = AbortOnDropHandle::new(threads.spawn(serving));
                    own.write_address()?;
                    ctx.ready();
                    tokio::select! {
                        biased;
                        () = ctx.stopped() => stop.cancel(),
                        _ = &mut serving => return Err(Fault::new(name, "the listener stopped unexpectedly")),
                    }
                    if tokio::time::timeout(DRAIN, serving).await.is_err() {
                        tracing::debug!(listener = name, "responses were cut off at shutdown");
                    }
                    Ok(())
                }
            });
            child.stop_deadline(2 * DRAIN)
        })
    }
}

impl Drop for OwnListener {
    fn drop(&mut self) {
        remove_address(&self.service.address_file);
    }
}
