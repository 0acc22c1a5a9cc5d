//! The web dashboard as a child of the tree.

use std::sync::Arc;

use ipfs_kit_actors::ports::Clock;
use ipfs_kit_adapters::clock::SystemClock;
use ipfs_kit_api_dashboard::{Options, handler};
use ipfs_kit_client::login::ADDRESS_FILE;
use ipfs_kit_config::Settings;
use ipfs_kit_http::limits::Limits;
use ipfs_kit_http::{Tokens, Transport};

use super::error::EngineError;
use super::own_listener::{OwnListener, Service, listen_error, remove_address};
use super::tls;

const SECTION: &str = "dashboard";

/// Checks the settings and binds; `None` if the dashboard is off.
pub(super) async fn listen(
    node: &Settings,
    tokens: Arc<Tokens>,
) -> Result<Option<OwnListener>, EngineError> {
    let (settings, address_file) = (&node.dashboard, node.folder.join(ADDRESS_FILE));
    remove_address(&address_file);
    let Some(address) = &settings.listen else { return Ok(None) };
    let tls = tls::load(SECTION, &settings.tls_certificate, &settings.tls_key)?;
    let options = Options {
        tokens,
        body_idle: node.api.body_idle,
        session: settings.session,
        wall_ms: || SystemClock.wall_ms(),
    };
    let service = Service {
        name: SECTION,
        transport: Transport { tls, write_idle: Some(node.api.body_idle), ..Transport::default() },
        limits: Limits::concurrent(settings.requests),
        address_file,
        bind_error: |error| listen_error(SECTION, &error, None),
        handler: Box::new(move |node, _, limiter| Ok(handler(node, options.clone(), limiter))),
    };
    OwnListener::bind(address, service).await.map(Some)
}
