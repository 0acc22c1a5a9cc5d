//! The transport stack: relayed connections, and QUIC, TCP and WebSocket behind DNS.
//!
//! QUIC and the Yamux adapter are our own. libp2p-quic requires aws-lc, and libp2p-yamux fixes the frame size at 16 KiB.

use std::time::Duration;

use libp2p::core::muxing::{StreamMuxerBox, SubstreamBox};
use libp2p::core::transport::Boxed;
use libp2p::core::transport::timeout::TransportTimeout;
use libp2p::core::upgrade::Version;
use libp2p::pnet::PnetConfig;
use libp2p::{PeerId, Transport, relay, tcp};

use self::multiplex::Yamux;
use self::named::Named;
use self::quic::Quic;
use self::security::Security;
use self::traffic::Traffic;
use self::websocket::WebSocket;
use crate::config::Config;
use crate::error::StartError;
use crate::resolver::Resolver;

mod buffers;
pub mod certificate;
mod frames;
mod multiplex;
mod named;
mod quic;
mod quic_connection;
mod security;
mod tls;
pub(crate) mod traffic;
mod websocket;

/// For name resolution, connecting and the handshakes together.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);

type Connections = Boxed<(PeerId, StreamMuxerBox)>;

pub(crate) fn build(
    config: &Config,
    relay: relay::client::Transport,
    resolver: Resolver,
    traffic: Traffic,
) -> Result<Connections, StartError> {
    let yamux = Yamux::default();
    let relay = relay.map(|socket, _| SubstreamBox::new(socket)).boxed();
    let named = Named::new(direct(config, &yamux)?, resolver);
    let all = either(upgraded(relay, config, &yamux)?, named.boxed());
    Ok(TransportTimeout::new(all, CONNECT_TIMEOUT)
        .map(move |(peer, muxer), _| (peer, traffic.meter(peer, muxer)))
        .boxed())
}

fn direct(config: &Config, yamux: &Yamux) -> Result<Connections, StartError> {
    let tcp = tcp::tokio::Transport::new(tcp::Config::default().nodelay(true));
    let tcp = tcp.map(|socket, _| SubstreamBox::new(socket));
    let sockets = WebSocket { tls: config.tls.clone() }.or_transport(tcp);
    let tcp = upgraded(sockets.map(|socket, _| socket.into_inner()).boxed(), config, yamux)?;
    if config.swarm_key.is_some() {
        return Ok(tcp);
    }
    Ok(either(Quic::new(&config.key)?.boxed(), tcp))
}

fn either(first: Connections, second: Connections) -> Connections {
    first.or_transport(second).map(|output, _| output.into_inner()).boxed()
}

/// Adds the private network's cipher, TLS or Noise, and Yamux to a byte stream.
fn upgraded(
    sockets: Boxed<SubstreamBox>,
    config: &Config,
    yamux: &Yamux,
) -> Result<Connections, StartError> {
    let security = Security::new(&config.key)?;
    let sockets = match config.swarm_key {
        None => sockets,
        Some(key) => sockets
            .and_then(move |socket, _| PnetConfig::new(key).handshake(socket))
            .map(|socket, _| SubstreamBox::new(socket))
            .boxed(),
    };
    Ok(sockets.upgrade(Version::V1Lazy).authenticate(security).multiplex(yamux.clone()).boxed())
}
