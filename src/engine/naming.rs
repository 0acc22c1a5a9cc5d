//! The keystore and the sources of DNSLink names.

use std::sync::Arc;

use ipfs_kit_actors::naming::Naming;
use ipfs_kit_actors::naming::keystore::Keystore;
use ipfs_kit_actors::ports::Executor;
use ipfs_kit_adapters::dns::LazyDns;
use ipfs_kit_api_gateway::parse_dnslinks;
use ipfs_kit_config::{ApiAddress, Settings};
use ipfs_kit_content::ipns::key::PrivateKey;
use ipfs_kit_core::ops::GatewayLocation;
use ipfs_kit_store::disk::Disk;

use super::error::EngineError;
use super::files::read_ipfs_seed;

/// Call it after the swarm has generated its key.
pub(super) fn open(
    settings: &Settings,
    disk: &Arc<dyn Disk>,
    executor: Arc<dyn Executor>,
    gateway: Option<&str>,
) -> Result<Naming, EngineError> {
    let own = read_ipfs_seed(&settings.folder)?.and_then(|seed| PrivateKey::from_seed(seed).ok());
    // A gateway rejects an invalid list. A node without one has to start with it.
    let dnslinks = parse_dnslinks(&settings.gateway.dnslink)
        .inspect_err(|reason| tracing::warn!(%reason, "gateway.dnslink is ignored"))
        .unwrap_or_default();
    Ok(Naming {
        keystore: Some(Keystore::open(Arc::clone(disk), executor, own)?),
        dnslinks,
        gateway: locate_gateway(settings, gateway),
        dns: Some(Arc::new(LazyDns::default())),
    })
}

fn locate_gateway(settings: &Settings, own: Option<&str>) -> GatewayLocation {
    let gateway = &settings.gateway;
    match (gateway.url.first(), &gateway.listen) {
        (None, Some(ApiAddress::Tcp(address))) => {
            // There each site has an origin of its own, so its absolute links work.
            let host = if gateway.domains.iter().any(|it| it == "localhost") {
                "localhost"
            } else {
                "127.0.0.1"
            };
            let url = own.map(|it| it.replace("http://127.0.0.1:", &format!("http://{host}:")));
            GatewayLocation { url, any_host: address.is_wildcard() }
        }
        (url, _) => GatewayLocation { url: url.map(ToString::to_string), any_host: false },
    }
}
