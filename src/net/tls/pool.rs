//! TLS connections that this node makes to a member, beside the swarm's.
//!
//! A connection carries one call at a time and stays for the next one. Where none can be made, as behind
//! an address translation, calls go over a stream of the swarm as all others do.

use std::io;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use futures_rustls::rustls::pki_types::ServerName;
use futures_rustls::{TlsConnector, client};
use libp2p::tcp::tokio::TcpStream;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

use super::{CONNECT_WITHIN, Identity};
use crate::addr::{Host, NetAddr};
use crate::identity::PeerKey;

/// Inbound connections of one peer.
const INBOUND_PER_PEER_MAX: usize = 16;
/// Connections to one peer that wait for their next call.
const IDLE_MAX: usize = 8;
/// How long a connection is used again; less than the other end keeps it.
pub(super) const REUSE_WITHIN: Duration = Duration::from_secs(20);
/// After a failure streams of the swarm are used for so long, doubled with each further failure.
pub(super) const RETRY_FIRST: Duration = Duration::from_millis(500);
pub(super) const RETRY_MAX: Duration = Duration::from_secs(60);

pub(super) type Outbound = client::TlsStream<TcpStream>;

/// The TLS connections to one connected member.
pub(crate) struct TlsPool {
    peer: PeerKey,
    connector: TlsConnector,
    frames_connector: TlsConnector,
    /// Where it may listen, best first.
    addrs: Vec<NetAddr>,
    idle: Mutex<Vec<(Outbound, Instant)>>,
    /// When to try again after failures, and how long to wait after the next one.
    retry: Mutex<Option<(Instant, Duration)>>,
    /// Places for those that it makes.
    pub(super) inbound: Semaphore,
}

impl TlsPool {
    pub(crate) fn new(identity: &Identity, peer: PeerKey, addrs: Vec<NetAddr>) -> Self {
        Self {
            peer,
            connector: identity.client(peer).into(),
            frames_connector: identity.frames_client(peer).into(),
            addrs,
            idle: Mutex::default(),
            retry: Mutex::default(),
            inbound: Semaphore::new(INBOUND_PER_PEER_MAX),
        }
    }

    /// A connection for one call; `None` where none can be made just now.
    pub(crate) async fn connection(&self) -> Option<Outbound> {
        if let Some(stream) = self.take_idle() {
            return Some(stream);
        }
        let retry = *self.retry.lock().unwrap_or_else(PoisonError::into_inner);
        if retry.is_some_and(|(at, _)| Instant::now() < at) {
            return None;
        }
        if let Some(stream) = self.connect(&self.connector).await {
            *self.retry.lock().unwrap_or_else(PoisonError::into_inner) = None;
            return Some(stream);
        }
        let wait = retry.map_or(RETRY_FIRST, |(_, wait)| wait);
        let next = (wait * 2).min(RETRY_MAX);
        *self.retry.lock().unwrap_or_else(PoisonError::into_inner) =
            Some((Instant::now() + wait, next));
        None
    }

    /// A connection for frames; `None` where none can be made just now.
    pub(crate) async fn for_frames(&self) -> Option<Outbound> {
        self.connect(&self.frames_connector).await
    }

    /// A connection for a [`super::line::Line`]; `None` where none can be made just now.
    pub(super) async fn for_pulses(&self) -> Option<Outbound> {
        self.connect(&self.connector).await
    }

    async fn connect(&self, connector: &TlsConnector) -> Option<Outbound> {
        for addr in &self.addrs {
            let connected = timeout(CONNECT_WITHIN, dial(connector, addr)).await;
            let error = match connected {
                Ok(Ok(stream)) => return Some(stream),
                Ok(Err(error)) => error,
                Err(_) => io::ErrorKind::TimedOut.into(),
            };
            tracing::debug!(peer = %self.peer, %addr, %error, "no connection beside the swarm");
        }
        None
    }

    #[cfg(test)]
    pub(crate) fn idle_count(&self) -> usize {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner).len()
    }

    #[cfg(test)]
    pub(crate) fn refuse_all(&self) {
        self.inbound.close();
    }

    /// Keeps a connection whose call was answered for the next one.
    pub(crate) fn give_back(&self, stream: Outbound) {
        let mut idle = self.idle.lock().unwrap_or_else(PoisonError::into_inner);
        let now = Instant::now();
        idle.retain(|(_, since)| now.duration_since(*since) < REUSE_WITHIN);
        if idle.len() < IDLE_MAX {
            idle.push((stream, now));
        }
    }

    fn take_idle(&self) -> Option<Outbound> {
        let mut idle = self.idle.lock().unwrap_or_else(PoisonError::into_inner);
        let now = Instant::now();
        idle.retain(|(_, since)| now.duration_since(*since) < REUSE_WITHIN);
        idle.pop().map(|(stream, _)| stream)
    }
}

async fn dial(connector: &TlsConnector, addr: &NetAddr) -> io::Result<Outbound> {
    let stream = match addr.host() {
        Host::Ip4(ip) => tokio::net::TcpStream::connect((*ip, addr.port())).await?,
        Host::Ip6(ip) => tokio::net::TcpStream::connect((*ip, addr.port())).await?,
        Host::Dns(name) => tokio::net::TcpStream::connect((name.as_str(), addr.port())).await?,
    };
    stream.set_nodelay(true)?;
    // The name is not sent; the peer is known by its key.
    let name = ServerName::try_from("member").expect("it is a valid name");
    connector.connect(name, TcpStream(stream)).await
}
