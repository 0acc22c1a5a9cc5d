//! ipfs-cluster's REST API as a child of the tree.

use std::sync::Arc;

use ipfs_kit_actors::ports::Clock;
use ipfs_kit_adapters::clock::SystemClock;
use ipfs_kit_api_cluster::{Options, handler};
use ipfs_kit_config::Settings;
use ipfs_kit_http::limits::Limits;
use ipfs_kit_http::{Tokens, Transport};

use super::error::EngineError;
use super::own_listener::{OwnListener, Service, listen_error, remove_address};
use super::tls;

const SECTION: &str = "cluster_api";
/// The file in the data directory that holds the bound address.
const ADDRESS_FILE: &str = "cluster_api.addr";

/// Checks the settings and binds; `None` if the API is off.
pub(super) async fn listen(
    node: &Settings,
    tokens: Arc<Tokens>,
) -> Result<Option<OwnListener>, EngineError> {
    let (settings, address_file) = (&node.cluster_api, node.folder.join(ADDRESS_FILE));
    remove_address(&address_file);
    let Some(address) = &settings.listen else { return Ok(None) };
    let tls = tls::load(SECTION, &settings.tls_certificate, &settings.tls_key)?;
    let options = Options {
        origins: settings.origins.clone(),
        tokens,
        requires_token: settings.require_token,
        body_idle: node.api.body_idle,
        wall_ms: || SystemClock.wall_ms(),
    };
    let service = Service {
        name: "cluster-api",
        // An `add` whose output is not read would block garbage collection.
        transport: Transport {
            tls,
            write_idle: Some(node.api.body_idle),
            sends_trailers: true,
            ..Transport::default()
        },
        limits: Limits::concurrent(settings.requests),
        address_file,
        bind_error: |error| listen_error(SECTION, &error, Some("ipfs-cluster")),
        handler: Box::new(move |node, address, limiter| {
            Ok(handler(node, address, options.clone(), limiter))
        }),
    };
    OwnListener::bind(address, service).await.map(Some)
}
