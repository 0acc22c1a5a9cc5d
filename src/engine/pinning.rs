//! The Pinning Service API as a child of the tree.

use std::sync::Arc;

use ipfs_kit_api_pinning::{Options, handler, is_peer_address};
use ipfs_kit_config::Settings;
use ipfs_kit_http::limits::Limits;
use ipfs_kit_http::{Tokens, Transport};

use super::error::EngineError;
use super::own_listener::{OwnListener, Service, listen_error, remove_address};
use super::tls;

/// The file in the data directory that holds the bound address.
const ADDRESS_FILE: &str = "pinning.addr";

/// Checks the settings and binds; `None` if the API is off.
pub(super) async fn listen(
    node: &Settings,
    tokens: Arc<Tokens>,
) -> Result<Option<OwnListener>, EngineError> {
    let (settings, address_file) = (&node.pinning, node.folder.join(ADDRESS_FILE));
    remove_address(&address_file);
    let Some(address) = &settings.listen else { return Ok(None) };
    // Kubo fails a pin whose delegate has no peer ID.
    if let Some(delegate) = settings.delegates.iter().find(|it| !is_peer_address(it)) {
        let reason = format!("{delegate:?} is not a multiaddr that ends in /p2p/PEER_ID");
        return Err(EngineError::ListenerSetting { section: "pinning", key: "delegates", reason });
    }
    let tls = tls::load("pinning", &settings.tls_certificate, &settings.tls_key)?;
    let options = Options {
        origins: settings.origins.clone(),
        tokens,
        body_idle: node.api.body_idle,
        delegates: settings.delegates.clone(),
    };
    let service = Service {
        name: "pinning",
        transport: Transport { tls, write_idle: Some(node.api.body_idle), ..Transport::default() },
        limits: Limits::concurrent(settings.requests),
        address_file,
        bind_error: |error| listen_error("pinning", &error, None),
        handler: Box::new(move |node, _, limiter| Ok(handler(node, options.clone(), limiter))),
    };
    OwnListener::bind(address, service).await.map(Some)
}
