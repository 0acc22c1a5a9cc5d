//! The web dashboard as a child of the tree.

use std::sync::Arc;

use ipfs_kit_actors::ports::Clock;
use ipfs_kit_adapters::clock::SystemClock;
use ipfs_kit_api_dashboard::{Options, handler};
use ipfs_kit_client::login::ADDRESS_FILE;
use ipfs_kit_config::Settings;
use ipfs_kit_http::limits::Limits;
use ipfs_kit_http::{BindError, Tokens, Transport};

use super::error::EngineError;
use super::own_listener::{OwnListener, Service, remove_address};
use super::tls;

const SECTION: &str = "dashboard";

fn bind_error(error: BindError) -> EngineError {
    let reason = match &error {
        BindError::Refused { source, .. } => format!("{error}: {source}"),
        BindError::InUse { .. } | BindError::Exposed { .. } => error.to_string(),
    };
    EngineError::ListenerSetting { section: SECTION, key: "listen", reason }
}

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
        limits: Limits {
            requests: settings.requests,
            client_requests: 0,
            client_rate: 0,
            bandwidth: 0,
            is_logged: false,
        },
        address_file,
        bind_error,
        handler: Box::new(move |node, _, limiter| Ok(handler(node, options.clone(), limiter))),
    };
    OwnListener::bind(address, service).await.map(Some)
}
