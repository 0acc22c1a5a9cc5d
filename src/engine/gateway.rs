//! The HTTP gateway as a child of the tree.

use std::sync::Arc;

use futures_util::FutureExt;
use ipfs_kit_actors::api::Reach;
use ipfs_kit_adapters::dns::Dns;
use ipfs_kit_api_gateway::{Options, TxtLookup, handler, parse_dnslinks, parse_domains};
use ipfs_kit_client::folder::GATEWAY_ADDRESS_FILE;
use ipfs_kit_config::{GatewaySettings, Settings};
use ipfs_kit_http::Transport;
use ipfs_kit_http::limits::Limits;

use super::error::EngineError;
use super::own_listener::{OwnListener, Service, remove_address};
use super::tls;

/// Enough for the head of a request. A slow client holds no more than this of small pieces.
const BUFFER_BYTES: usize = 16 << 10;
const UNSENT_BYTES: u32 = 256 << 10;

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

/// Checks the settings and binds; `None` if the gateway is off.
pub(super) async fn listen(node: &Settings) -> Result<Option<OwnListener>, EngineError> {
    let (settings, address_file) = (&node.gateway, node.folder.join(GATEWAY_ADDRESS_FILE));
    remove_address(&address_file);
    let Some(address) = &settings.listen else { return Ok(None) };
    let tls = tls::load("gateway", &settings.tls_certificate, &settings.tls_key)?;
    let options = options_of(settings)?;
    let GatewaySettings { requests, client_requests, client_rate, bandwidth, .. } = *settings;
    let service = Service {
        name: "gateway",
        transport: Transport {
            tls,
            write_idle: Some(settings.timeout),
            accepts_connect: true,
            buffer_bytes: Some(BUFFER_BYTES),
            unsent_bytes: Some(UNSENT_BYTES),
            sends_trailers: false,
        },
        limits: Limits {
            requests,
            client_requests,
            client_rate,
            bandwidth,
            is_logged: settings.access_log,
        },
        address_file,
        bind_error: EngineError::Gateway,
        handler: Box::new(move |node, _, limiter| handler(node, options.clone(), limiter)),
    };
    OwnListener::bind(address, service).await.map(Some)
}
