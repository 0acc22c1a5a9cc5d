//! Opens the configured listeners.

use std::io;
use std::net::{TcpListener, UdpSocket};
use std::time::Duration;

use libp2p::core::transport::ListenerId;
use libp2p::multiaddr::Protocol;
use libp2p::{Multiaddr, Swarm};

use crate::behaviour::Protocols;
use crate::config::Config;
use crate::error::{StartError, root_cause};

/// After a restart, the previous QUIC socket stays open until its connections have drained.
const PORT_ATTEMPTS: u32 = 30;
const PORT_RETRY: Duration = Duration::from_millis(100);

/// A port in use is an error. Other failures, such as missing IPv6, are errors only if no address works.
pub(crate) async fn open(
    swarm: &mut Swarm<Protocols>,
    config: &Config,
) -> Result<Vec<ListenerId>, StartError> {
    let mut addrs = config.listen.clone();
    if config.swarm_key.is_some() {
        addrs.retain(|addr| !addr.iter().any(|part| matches!(part, Protocol::QuicV1)));
    }
    for addr in &addrs {
        wait_until_free(addr).await?;
    }
    let (mut listeners, mut failure) = (Vec::new(), None);
    for addr in addrs {
        match swarm.listen_on(addr.clone()) {
            Ok(listener) => listeners.push(listener),
            Err(error) => {
                let error = StartError::Listen { addr, reason: root_cause(&error) };
                tracing::warn!(%error, "skipping an IPFS listen address");
                failure = Some(error);
            }
        }
    }
    match failure {
        Some(error) if listeners.is_empty() => Err(error),
        _ => Ok(listeners),
    }
}

/// libp2p listens with `SO_REUSEPORT`, and would silently share its port with Kubo or another node.
async fn wait_until_free(addr: &Multiaddr) -> Result<(), StartError> {
    for _ in 0..PORT_ATTEMPTS {
        if !is_in_use(addr) {
            return Ok(());
        }
        tokio::time::sleep(PORT_RETRY).await;
    }
    Err(StartError::Listen { addr: addr.clone(), reason: "the port is in use".to_owned() })
}

fn is_in_use(addr: &Multiaddr) -> bool {
    let error = match (addr.ip_addr(), addr.iter().nth(1)) {
        (Some(ip), Some(Protocol::Tcp(port))) => TcpListener::bind((ip, port)).err(),
        (Some(ip), Some(Protocol::Udp(port))) => UdpSocket::bind((ip, port)).err(),
        _ => None,
    };
    error.is_some_and(|error| error.kind() == io::ErrorKind::AddrInUse)
}
