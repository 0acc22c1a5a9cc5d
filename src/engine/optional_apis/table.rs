//! Translates the settings of each optional API into its handler and limits.

use std::sync::Arc;

use futures_util::FutureExt;
use ipfs_kit_actors::api::{Failure, Node, Reach};
use ipfs_kit_actors::ports::Clock;
use ipfs_kit_adapters::clock::SystemClock;
use ipfs_kit_adapters::dns::Dns;
use ipfs_kit_api_cluster as cluster_api;
use ipfs_kit_api_dashboard as dashboard;
use ipfs_kit_api_gateway::{self as gateway, TxtLookup, parse_dnslinks, parse_domains};
use ipfs_kit_api_kubo::{self as kubo, NodeConfig};
use ipfs_kit_api_pinning::{self as pinning, is_peer_address};
use ipfs_kit_client::{folder, login};
use ipfs_kit_config::{
    ApiAddress, GatewaySettings, Settings, WELL_KNOWN_PEERS, WELL_KNOWN_ROUTERS,
};
use ipfs_kit_core::ops::NetworkMode;
use ipfs_kit_http::limits::{Limiter, Limits};
use ipfs_kit_http::{BindError, Handler, Tls, Tokens, Transport};
use tokio_util::sync::CancellationToken;

use crate::config_file::ConfigFile;
use crate::error::EngineError;
use crate::tls;

pub(super) const GATEWAY: &str = "gateway";
/// In start order: the name of the child, its threads and its metrics; its address file; and its description.
pub(super) const APIS: [(&str, &str, Describe); 5] = [
    (GATEWAY, folder::GATEWAY_ADDRESS_FILE, gateway_spec),
    ("kubo", "kubo.addr", kubo_spec),
    ("cluster-api", "cluster_api.addr", cluster_api_spec),
    ("pinning", "pinning.addr", pinning_spec),
    ("dashboard", login::ADDRESS_FILE, dashboard_spec),
];

/// Enough for the head of a request. A slow client holds no more than this of small pieces.
const GATEWAY_BUFFER_BYTES: usize = 16 << 10;
const GATEWAY_UNSENT_BYTES: u32 = 256 << 10;

/// Checks an API's settings; `None` if it is off.
type Describe = fn(&Settings, Context) -> Result<Option<Spec>, EngineError>;
/// Builds an API's handler, given the address that was bound.
type BuildHandler = Box<dyn Fn(Arc<dyn Node>, &ApiAddress, Limiter) -> Result<Handler, Failure>>;

#[derive(Clone)]
pub(crate) struct Context {
    pub(crate) tokens: Arc<Tokens>,
    /// An API cancels it to stop the node.
    pub(crate) shutdown: CancellationToken,
    pub(crate) file: ConfigFile,
}

pub(super) struct Spec {
    pub(super) address: ApiAddress,
    pub(super) transport: Transport,
    pub(super) limits: Limits,
    pub(super) bind_error: fn(BindError) -> EngineError,
    pub(super) handler: BuildHandler,
}

fn gateway_spec(node: &Settings, _: Context) -> Result<Option<Spec>, EngineError> {
    let settings = &node.gateway;
    let Some(address) = &settings.listen else { return Ok(None) };
    let tls = tls::load("gateway", &settings.tls_certificate, &settings.tls_key)?;
    let options = gateway_options(settings)?;
    let GatewaySettings { requests, client_requests, client_rate, bandwidth, .. } = *settings;
    Ok(Some(Spec {
        address: address.clone(),
        transport: Transport {
            tls,
            write_idle: Some(settings.timeout),
            accepts_connect: true,
            buffer_bytes: Some(GATEWAY_BUFFER_BYTES),
            unsent_bytes: Some(GATEWAY_UNSENT_BYTES),
            sends_trailers: false,
        },
        limits: Limits {
            requests,
            client_requests,
            client_rate,
            bandwidth,
            is_logged: settings.access_log,
        },
        bind_error: EngineError::Gateway,
        handler: Box::new(move |node, _, limiter| gateway::handler(node, options.clone(), limiter)),
    }))
}

fn gateway_options(settings: &GatewaySettings) -> Result<gateway::Options, EngineError> {
    fn wrong(key: &'static str, reason: &dyn std::fmt::Display) -> EngineError {
        EngineError::ListenerSetting { section: "gateway", key, reason: reason.to_string() }
    }

    let dns =
        settings.dns.then(Dns::of_system).transpose().map_err(|reason| wrong("dns", &reason))?;
    let lookup = |dns: Dns| -> TxtLookup {
        Arc::new(move |name| {
            let dns = dns.clone();
            async move { dns.txt(name).await }.boxed()
        })
    };
    let proxy = |text: &String| {
        let range = text.parse().or_else(|_| text.parse::<std::net::IpAddr>().map(Into::into));
        range.map_err(|_| {
            wrong("proxies", &format!("{text:?} is not an IP address or a CIDR range"))
        })
    };
    Ok(gateway::Options {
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

fn kubo_spec(node: &Settings, context: Context) -> Result<Option<Spec>, EngineError> {
    let settings = &node.kubo;
    let Some(address) = &settings.listen else { return Ok(None) };
    let tls = tls::load("kubo", &settings.tls_certificate, &settings.tls_key)?;
    // A node that joins a cluster starts again with the settings of its first start.
    let import =
        context.file.load().map_or_else(|_| settings.import.clone(), |it| it.settings.kubo.import);
    let config = kubo::Config::new(Box::new(context.file), &import).map_err(|reason| {
        EngineError::ListenerSetting { section: "kubo", key: "import", reason }
    })?;
    // Waiting requests must leave file descriptors to the block store, and bitswap sessions to other fetches.
    let descriptors = rustix::process::getrlimit(rustix::process::Resource::Nofile).current;
    let waiting = (2 * settings.requests).min(descriptors.map_or(usize::MAX, |it| it as usize / 4));
    let options = kubo::Options {
        settings: Arc::new(config),
        requests: settings.requests,
        waiting,
        origins: settings.origins.clone(),
        tokens: context.tokens,
        requires_token: settings.require_token,
        shutdown: context.shutdown,
        body_idle: node.api.body_idle,
        config: NodeConfig {
            directory: node.folder.display().to_string(),
            wall_ms: || SystemClock.wall_ms(),
            well_known: [&WELL_KNOWN_PEERS, &WELL_KNOWN_ROUTERS],
            is_offline: node.ipfs.network == NetworkMode::Off && node.gateways.is_empty(),
        },
    };
    Ok(Some(Spec {
        address: address.clone(),
        transport: Transport { sends_trailers: true, ..transport(node, tls) },
        limits: Limits::concurrent(settings.requests + waiting),
        bind_error: |error| listen_error("kubo", &error, Some("Kubo")),
        handler: Box::new(move |node, address, limiter| {
            Ok(kubo::handler(node, address, options.clone(), limiter))
        }),
    }))
}

fn cluster_api_spec(node: &Settings, context: Context) -> Result<Option<Spec>, EngineError> {
    let settings = &node.cluster_api;
    let Some(address) = &settings.listen else { return Ok(None) };
    let tls = tls::load("cluster_api", &settings.tls_certificate, &settings.tls_key)?;
    let options = cluster_api::Options {
        origins: settings.origins.clone(),
        tokens: context.tokens,
        requires_token: settings.require_token,
        body_idle: node.api.body_idle,
        wall_ms: || SystemClock.wall_ms(),
    };
    Ok(Some(Spec {
        address: address.clone(),
        transport: Transport { sends_trailers: true, ..transport(node, tls) },
        limits: Limits::concurrent(settings.requests),
        bind_error: |error| listen_error("cluster_api", &error, Some("ipfs-cluster")),
        handler: Box::new(move |node, address, limiter| {
            Ok(cluster_api::handler(node, address, options.clone(), limiter))
        }),
    }))
}

fn pinning_spec(node: &Settings, context: Context) -> Result<Option<Spec>, EngineError> {
    let settings = &node.pinning;
    let Some(address) = &settings.listen else { return Ok(None) };
    // Kubo fails a pin whose delegate has no peer ID.
    if let Some(delegate) = settings.delegates.iter().find(|it| !is_peer_address(it)) {
        let reason = format!("{delegate:?} is not a multiaddr that ends in /p2p/PEER_ID");
        return Err(EngineError::ListenerSetting { section: "pinning", key: "delegates", reason });
    }
    let tls = tls::load("pinning", &settings.tls_certificate, &settings.tls_key)?;
    let options = pinning::Options {
        origins: settings.origins.clone(),
        tokens: context.tokens,
        body_idle: node.api.body_idle,
        delegates: settings.delegates.clone(),
    };
    Ok(Some(Spec {
        address: address.clone(),
        transport: transport(node, tls),
        limits: Limits::concurrent(settings.requests),
        bind_error: |error| listen_error("pinning", &error, None),
        handler: Box::new(move |node, _, limiter| {
            Ok(pinning::handler(node, options.clone(), limiter))
        }),
    }))
}

fn dashboard_spec(node: &Settings, context: Context) -> Result<Option<Spec>, EngineError> {
    let settings = &node.dashboard;
    let Some(address) = &settings.listen else { return Ok(None) };
    let tls = tls::load("dashboard", &settings.tls_certificate, &settings.tls_key)?;
    let options = dashboard::Options {
        tokens: context.tokens,
        body_idle: node.api.body_idle,
        session: settings.session,
        wall_ms: || SystemClock.wall_ms(),
    };
    Ok(Some(Spec {
        address: address.clone(),
        transport: transport(node, tls),
        limits: Limits::concurrent(settings.requests),
        bind_error: |error| listen_error("dashboard", &error, None),
        handler: Box::new(move |node, _, limiter| {
            Ok(dashboard::handler(node, options.clone(), limiter))
        }),
    }))
}

/// Times out stalled writes, because an `add` whose output is not read would block garbage collection. A subscription
/// without messages writes nothing, and stays open.
fn transport(node: &Settings, tls: Option<Tls>) -> Transport {
    Transport { tls, write_idle: Some(node.api.body_idle), ..Transport::default() }
}

/// A failure to bind `SECTION.listen`. `likely_user` names the program that usually has the same port.
fn listen_error(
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
