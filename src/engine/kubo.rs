//! The Kubo RPC API as a child of the tree.

use std::sync::Arc;

use ipfs_kit_api_kubo::{NodeConfig, Options, handler};
use ipfs_kit_config::Settings;
use ipfs_kit_core::ops::NetworkMode;
use ipfs_kit_http::limits::Limits;
use ipfs_kit_http::{Tokens, Transport};
use tokio_util::sync::CancellationToken;

use super::error::EngineError;
use super::own_listener::{OwnListener, Service, listen_error, remove_address};
use super::tls;

/// The file in the data directory that holds the bound address.
const ADDRESS_FILE: &str = "kubo.addr";

/// Checks the settings and binds; `None` if the API is off.
pub(super) async fn listen(
    node: &Settings,
    tokens: Arc<Tokens>,
    shutdown: CancellationToken,
) -> Result<Option<OwnListener>, EngineError> {
    let (settings, address_file) = (&node.kubo, node.folder.join(ADDRESS_FILE));
    remove_address(&address_file);
    let Some(address) = &settings.listen else { return Ok(None) };
    let tls = tls::load("kubo", &settings.tls_certificate, &settings.tls_key)?;
    let options = Options {
        origins: settings.origins.clone(),
        tokens,
        requires_token: settings.require_token,
        shutdown,
        body_idle: node.api.body_idle,
        config: NodeConfig {
            directory: node.folder.display().to_string(),
            gateway: node.gateway.listen.clone(),
            swarm: node.ipfs.listen.clone(),
            announce: node.ipfs.advertise.clone(),
            bootstrap: node.ipfs.bootstrap.clone(),
            is_offline: node.ipfs.network == NetworkMode::Off && node.gateways.is_empty(),
        },
    };
    let service = Service {
        name: "kubo",
        // An `add` whose output is not read would block garbage collection. The timeout runs only while a write waits,
        // so a subscription without messages stays open.
        transport: Transport {
            tls,
            write_idle: Some(node.api.body_idle),
            sends_trailers: true,
            ..Transport::default()
        },
        limits: Limits::concurrent(settings.requests),
        address_file,
        bind_error: |error| listen_error("kubo", &error, Some("Kubo")),
        handler: Box::new(move |node, address, limiter| {
            Ok(handler(node, address, options.clone(), limiter))
        }),
    };
    OwnListener::bind(address, service).await.map(Some)
}
