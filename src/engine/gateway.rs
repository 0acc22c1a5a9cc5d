//! The HTTP gateway as a child of the tree. It has threads of its own, so that its load delays neither the members'
//! traffic nor the local API.

use std::cell::RefCell;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use ipfs_kit_actors::api::Reach;
use ipfs_kit_actors::node::Interface;
use ipfs_kit_adapters::dns::Dns;
use ipfs_kit_api_gateway::{Options, TxtLookup, handler, parse_dnslinks, parse_domains};
use ipfs_kit_client::folder::GATEWAY_ADDRESS_FILE;
use ipfs_kit_config::{ApiAddress, GatewaySettings, Settings};
use ipfs_kit_http::limits::{Limiter, Limits};
use ipfs_kit_http::{Exposure, Listener, ListenerMeter, Transport, serve_limited};
use ipfs_kit_supervision::{ChildSpec, Fault};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::error::{EngineError, file_error};
use super::own_runtime::OwnRuntime;
use super::tls;

/// How long responses may go on when the node stops.
const DRAIN: Duration = Duration::from_secs(2);
/// Enough for the head of a request. A slow client holds no more than this of small pieces.
const BUFFER_BYTES: usize = 16 << 10;
const UNSENT_BYTES: u32 = 256 << 10;

/// A gateway that has its address, and begins to serve with the tree.
pub(super) struct Gateway {
    /// With the port that the kernel chose.
    address: ApiAddress,
    /// Until the first run of the child takes it.
    listener: RefCell<Option<Listener>>,
    options: Options,
    transport: Transport,
    limits: Limits,
    pub(super) meter: ListenerMeter,
    threads: OwnRuntime,
    address_file: PathBuf,
}

fn wrong(key: &'static str, reason: &dyn std::fmt::Display) -> EngineError {
    EngineError::ListenerSetting { section: "gateway", key, reason: reason.to_string() }
}

fn options_of(settings: &GatewaySettings) -> Result<Options, EngineError> {
    let dns =
        settings.dns.then(Dns::of_system).transpose().map_err(|reason| wrong("dns", &reason))?;
    let lookup = |dns: Dns| -> TxtLookup {
        Arc::new(move |name| {
            let dns = dns.clone();
            async move { dns.txt(name).await }.boxed()
        })
    };
    let proxy = |text: &String| {
        text.parse().map_err(|_| wrong("proxies", &format!("{text:?} is not an IP address")))
    };
    Ok(Options {
        domains: parse_domains(&settings.domains).map_err(|reason| wrong("domains", &reason))?,
        dnslinks: parse_dnslinks(&settings.dnslink).map_err(|reason| wrong("dnslink", &reason))?,
        dns: dns.map(lookup),
        reach: if settings.fetch { Reach::Anywhere } else { Reach::Cluster },
        routing: settings.routing,
        timeout: settings.timeout,
        origins: settings.origins.clone(),
        proxies: settings.proxies.iter().map(proxy).collect::<Result<_, _>>()?,
    })
}

/// Binds on the gateway's threads, which then poll the socket.
async fn bind(threads: &Handle, address: &ApiAddress) -> Result<Listener, EngineError> {
    let address = address.clone();
    let bound = threads
        .spawn(async move { Listener::bind(&address, Exposure::Anywhere, None).await })
        .await;
    bound.map_err(|error| EngineError::Threads(error.into()))?.map_err(EngineError::Gateway)
}

fn remove_address(file: &Path) {
    if let Err(reason) = std::fs::remove_file(file)
        && reason.kind() != std::io::ErrorKind::NotFound
    {
        tracing::warn!(%reason, "cannot remove the gateway's address file");
    }
}

impl Gateway {
    /// Checks the settings and binds; `None` if the gateway is off.
    pub(super) async fn listen(node: &Settings) -> Result<Option<Rc<Self>>, EngineError> {
        let (settings, address_file) = (&node.gateway, node.folder.join(GATEWAY_ADDRESS_FILE));
        remove_address(&address_file);
        let Some(address) = &settings.listen else { return Ok(None) };
        let tls = tls::load("gateway", &settings.tls_certificate, &settings.tls_key)?;
        let options = options_of(settings)?;
        let threads = OwnRuntime::start("gateway")?;
        let listener = bind(&threads.handle, address).await?;
        let address = listener.address().clone();
        let GatewaySettings { requests, client_requests, client_rate, bandwidth, .. } = *settings;
        Ok(Some(Rc::new(Self {
            address,
            listener: RefCell::new(Some(listener)),
            options,
            transport: Transport {
                tls,
                write_idle: Some(settings.timeout),
                accepts_connect: true,
                buffer_bytes: Some(BUFFER_BYTES),
                unsent_bytes: Some(UNSENT_BYTES),
            },
            limits: Limits {
                requests,
                client_requests,
                client_rate,
                bandwidth,
                is_logged: settings.access_log,
            },
            meter: ListenerMeter::new("gateway"),
            threads,
            address_file,
        })))
    }

    /// Where a browser on this machine finds it.
    pub(super) fn url(&self) -> String {
        self.address.url(self.transport.tls.is_some())
    }

    fn write_address(&self) -> Result<(), EngineError> {
        let draft = self.address_file.with_extension("new");
        let written = std::fs::write(&draft, format!("{}\n", self.address));
        written
            .and_then(|()| std::fs::rename(&draft, &self.address_file))
            .map_err(|source| file_error(draft, source))
    }

    /// The child that serves.
    pub(super) fn interface(self: Rc<Self>) -> Interface {
        Box::new(move |node| {
            let gateway = Rc::clone(&self);
            let child = ChildSpec::task("gateway", move |ctx| {
                let (gateway, node) = (Rc::clone(&gateway), Arc::clone(&node));
                async move {
                    let limiter = Limiter::new(gateway.limits, gateway.meter.clone());
                    let handler = handler(node, gateway.options.clone(), limiter)
                        .map_err(|failure| Fault::new("gateway", failure.message))?;
                    let listener = match gateway.listener.take() {
                        Some(listener) => listener,
                        None => bind(&gateway.threads.handle, &gateway.address).await?,
                    };
                    let (stop, transport) = (CancellationToken::new(), gateway.transport.clone());
                    let stopped = stop.clone();
                    let serving = serve_limited(
                        gateway.limits.requests,
                        transport,
                        listener,
                        handler,
                        stopped,
                    );
                    let mut serving = AbortOnDropHandle::new(gateway.threads.handle.spawn(serving));
                    gateway.write_address()?;
                    ctx.ready();
                    tokio::select! {
                        biased;
                        () = ctx.stopped() => stop.cancel(),
                        _ = &mut serving => return Err(Fault::new("gateway", "the gateway stopped unexpectedly")),
                    }
                    if tokio::time::timeout(DRAIN, serving).await.is_err() {
                        tracing::debug!("gateway responses were cut off at shutdown");
                    }
                    Ok(())
                }
            });
            child.stop_deadline(2 * DRAIN)
        })
    }
}

impl Drop for Gateway {
    fn drop(&mut self) {
        remove_address(&self.address_file);
    }
}
