//! From the `ipfs` settings to the swarm's configuration.

use std::fmt::Display;
use std::str::FromStr;
use std::sync::Arc;

use ipfs_kit_adapters::http_client::trust;
use ipfs_kit_adapters::swarm::{RecordValidator, ServedBlocks};
use ipfs_kit_config::IpfsSettings;
use ipfs_kit_core::ops::NetworkMode;
use ipfs_kit_ipfs::bitswap::{self, BlockSource};
use ipfs_kit_ipfs::{Config, Keypair, Limits, Mode, Multiaddr, PeerAddr, PreSharedKey};

use crate::error::EngineError;
use crate::files::read_text;

/// Connections that may be open for each peer that is kept.
const CONNECTIONS_PER_PEER: usize = 5;

pub(super) fn wrong(key: &'static str, reason: &dyn Display) -> EngineError {
    EngineError::ListenerSetting { section: "ipfs", key, reason: reason.to_string() }
}

pub(super) fn parse_all<T: FromStr<Err: Display>>(
    key: &'static str,
    texts: &[String],
) -> Result<Vec<T>, EngineError> {
    let parse =
        |text: &String| text.parse().map_err(|error| wrong(key, &format!("{text:?}: {error}")));
    texts.iter().map(parse).collect()
}

fn swarm_key(settings: &IpfsSettings) -> Result<Option<PreSharedKey>, EngineError> {
    let path = &settings.swarm_key;
    if path.as_os_str().is_empty() {
        return Ok(None);
    }
    if settings.bootstrap_peers() != settings.bootstrap
        || settings.router_urls() != settings.routers
    {
        return Err(wrong(
            "swarm_key",
            &"a private network cannot have auto in ipfs.bootstrap or ipfs.routers",
        ));
    }
    let unusable = |why| wrong("swarm_key", &format!("{} {why}", path.display()));
    let text = read_text(path)?.ok_or_else(|| unusable("does not exist"))?;
    // The parser indexes by byte, and its errors may quote the key.
    let key = Some(text.trim_start_matches('\u{feff}')).filter(|text| text.is_ascii());
    let key =
        key.and_then(|text| text.split_whitespace().collect::<Vec<_>>().join("\n").parse().ok());
    key.map(Some).ok_or_else(|| unusable("is not a swarm key in base16 format"))
}

/// Fails if the swarm could not start on any machine.
pub(crate) fn check(settings: &IpfsSettings) -> Result<(), EngineError> {
    parse_all::<Multiaddr>("listen", &settings.listen)?;
    let is_supported = |it: &String| {
        matches!(
            Vec::from_iter(it.split('/'))[..],
            [_, "ip4" | "ip6", _, "tcp", _] | [_, "ip4" | "ip6", _, "udp", _, "quic-v1"]
        )
    };
    if !settings.listen.is_empty() && !settings.listen.iter().any(is_supported) {
        return Err(wrong("listen", &"it has no TCP or QUIC address"));
    }
    parse_all::<Multiaddr>("advertise", &settings.advertise)?;
    parse_all::<PeerAddr>("bootstrap", &settings.bootstrap_peers())?;
    parse_all::<PeerAddr>("peering", &settings.peering)?;
    swarm_key(settings).map(drop)
}

pub(super) fn of(
    settings: &IpfsSettings,
    key: Keypair,
    served: &Arc<ServedBlocks>,
) -> Result<Config, EngineError> {
    let mode = if settings.network == NetworkMode::Public { Mode::Public } else { Mode::Local };
    let source = settings.serve.then(|| Arc::clone(served) as Arc<dyn BlockSource>);
    let bitswap = bitswap::Config { source, bandwidth_bytes_per_s: settings.bandwidth };
    Ok(Config {
        listen: parse_all("listen", &settings.listen)?,
        announce: parse_all("advertise", &settings.advertise)?,
        bootstrap: parse_all("bootstrap", &settings.bootstrap_peers())?,
        peering: parse_all("peering", &settings.peering)?,
        limits: Limits {
            low_water: settings.peers / 3,
            high_water: settings.peers,
            connections: (CONNECTIONS_PER_PEER * settings.peers) as u32,
            ..Limits::default()
        },
        swarm_key: swarm_key(settings)?,
        tls: trust::config(&[]).ok().map(Arc::new),
        mdns: settings.mdns,
        loopback_on_lan: settings.loopback_dht,
        ..Config::new(mode, key, bitswap, Arc::new(RecordValidator))
    })
}
