//! The `/quic-v1` transport, on quinn with ring.
//!
//! Dials leave from a listener's socket where possible. Hole punching needs nothing more: both sides dial, each opens
//! its own NAT, and whichever handshake arrives succeeds.

use std::collections::VecDeque;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt, StreamExt};
use if_watch::IfEvent;
use if_watch::tokio::IfWatcher;
use libp2p::core::muxing::StreamMuxerBox;
use libp2p::core::transport::{DialOpts, ListenerId, PortUse, TransportError, TransportEvent};
use libp2p::identity::Keypair;
use libp2p::multiaddr::Protocol;
use libp2p::{Multiaddr, PeerId, Transport};
use quinn::crypto::rustls::{QuicClientConfig, QuicServerConfig};
use quinn::{
    ClientConfig, Endpoint, EndpointConfig, Incoming, ServerConfig, TokioRuntime, TransportConfig,
    VarInt,
};
use socket2::{Domain, Socket, Type};

use super::quic_connection::establish;
use super::tls;
use crate::error::StartError;

const MAX_STREAMS: u32 = 256;
const STREAM_WINDOW_BYTES: u32 = 10 << 20;
const CONNECTION_WINDOW_BYTES: u32 = 16 << 20;
const IDLE_TIMEOUT_MS: u32 = 30_000;
const KEEP_ALIVE: Duration = Duration::from_secs(10);
/// The default buffers overflow during bulk transfers. The kernel may grant less.
const SOCKET_BUFFER_BYTES: usize = 7 << 20;
/// Handshakes that may wait to be accepted.
const MAX_INCOMING: usize = 256;
/// From this many connections on, a client must prove its address before it gets a handshake slot.
const RETRY_THRESHOLD: usize = 32;

type Handshake = BoxFuture<'static, io::Result<(PeerId, StreamMuxerBox)>>;
type Event = TransportEvent<Handshake, io::Error>;

pub(super) struct Quic {
    client: ClientConfig,
    server: ServerConfig,
    listeners: Vec<Listener>,
    /// Sockets for dials that use no listener, for IPv4 and IPv6.
    dialers: [Option<Endpoint>; 2],
    events: VecDeque<Event>,
}

impl Quic {
    pub(super) fn new(identity: &Keypair) -> Result<Self, StartError> {
        let (client, server) =
            tls::configs(identity).map_err(|error| StartError::setup("QUIC", error))?;
        let client =
            QuicClientConfig::try_from(client).map_err(|error| StartError::setup("QUIC", error))?;
        let server =
            QuicServerConfig::try_from(server).map_err(|error| StartError::setup("QUIC", error))?;
        let mut limits = TransportConfig::default();
        limits
            .max_concurrent_bidi_streams(VarInt::from_u32(MAX_STREAMS))
            .max_concurrent_uni_streams(VarInt::from_u32(0))
            .datagram_receive_buffer_size(None)
            .stream_receive_window(VarInt::from_u32(STREAM_WINDOW_BYTES))
            .receive_window(VarInt::from_u32(CONNECTION_WINDOW_BYTES))
            .max_idle_timeout(Some(VarInt::from_u32(IDLE_TIMEOUT_MS).into()))
            .keep_alive_interval(Some(KEEP_ALIVE));
        let limits = Arc::new(limits);
        let mut client = ClientConfig::new(Arc::new(client));
        client.transport_config(limits.clone());
        let mut server = ServerConfig::with_crypto(Arc::new(server));
        server.transport_config(limits).migration(false).max_incoming(MAX_INCOMING);
        let (listeners, events) = (Vec::new(), VecDeque::new());
        Ok(Self { client, server, listeners, dialers: [None, None], events })
    }

    fn listen(&mut self, id: ListenerId, addr: SocketAddr) -> io::Result<()> {
        let endpoint = bind(addr, Some(self.server.clone()))?;
        let local = endpoint.local_addr()?;
        let interfaces = local.ip().is_unspecified().then(IfWatcher::new).transpose()?;
        if interfaces.is_none() {
            let listen_addr = multiaddr(local);
            self.events.push_back(Event::NewAddress { listener_id: id, listen_addr });
        }
        let incoming = stream::unfold(endpoint.clone(), |endpoint| async move {
            let incoming = endpoint.accept().await?;
            Some((incoming, endpoint))
        });
        self.listeners.push(Listener {
            id,
            local,
            endpoint,
            interfaces,
            incoming: incoming.boxed(),
        });
        Ok(())
    }

    fn endpoint_for(&mut self, remote: SocketAddr, port_use: PortUse) -> io::Result<Endpoint> {
        let listener = self.listeners.iter().find(|listener| listener.can_reach(remote.ip()));
        if let (Some(listener), PortUse::Reuse) = (listener, port_use) {
            return Ok(listener.endpoint.clone());
        }
        let slot = &mut self.dialers[usize::from(remote.is_ipv6())];
        if let Some(endpoint) = slot {
            return Ok(endpoint.clone());
        }
        let any = match remote {
            SocketAddr::V4(_) => IpAddr::V4(Ipv4Addr::UNSPECIFIED),
            SocketAddr::V6(_) => IpAddr::V6(Ipv6Addr::UNSPECIFIED),
        };
        Ok(slot.insert(bind(SocketAddr::new(any, 0), None)?).clone())
    }
}

impl Transport for Quic {
    type Output = (PeerId, StreamMuxerBox);
    type Error = io::Error;
    type ListenerUpgrade = Handshake;
    type Dial = Handshake;

    fn listen_on(
        &mut self,
        id: ListenerId,
        addr: Multiaddr,
    ) -> Result<(), TransportError<io::Error>> {
        let Some(local) = socket_addr(&addr) else {
            return Err(TransportError::MultiaddrNotSupported(addr));
        };
        self.listen(id, local).map_err(TransportError::Other)
    }

    fn remove_listener(&mut self, id: ListenerId) -> bool {
        let Some(at) = self.listeners.iter().position(|listener| listener.id == id) else {
            return false;
        };
        self.listeners.remove(at);
        self.events.push_back(Event::ListenerClosed { listener_id: id, reason: Ok(()) });
        true
    }

    fn dial(
        &mut self,
        addr: Multiaddr,
        opts: DialOpts,
    ) -> Result<Handshake, TransportError<io::Error>> {
        let is_dialable = |remote: &SocketAddr| remote.port() != 0 && !remote.ip().is_unspecified();
        let Some(remote) = socket_addr(&addr).filter(is_dialable) else {
            return Err(TransportError::MultiaddrNotSupported(addr));
        };
        let endpoint = self.endpoint_for(remote, opts.port_use).map_err(TransportError::Other)?;
        let config = self.client.clone();
        Ok(Box::pin(async move {
            // rustls requires a server name, which is neither sent nor checked.
            let connecting = endpoint.connect_with(config, remote, "libp2p");
            establish(connecting.map_err(io::Error::other)?).await
        }))
    }

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Event> {
        let this = self.get_mut();
        if let Some(event) = this.events.pop_front() {
            return Poll::Ready(event);
        }
        let Some(event) = this.listeners.iter_mut().find_map(|listener| listener.next_event(cx))
        else {
            return Poll::Pending;
        };
        if let Event::ListenerClosed { listener_id, .. } = &event {
            this.listeners.retain(|listener| listener.id != *listener_id);
        }
        Poll::Ready(event)
    }
}

struct Listener {
    id: ListenerId,
    local: SocketAddr,
    endpoint: Endpoint,
    /// For a wildcard address.
    interfaces: Option<IfWatcher>,
    incoming: BoxStream<'static, Incoming>,
}

impl Listener {
    fn can_reach(&self, remote: IpAddr) -> bool {
        let local = self.local.ip();
        local.is_ipv4() == remote.is_ipv4()
            && (local.is_unspecified() || local.is_loopback() == remote.is_loopback())
    }

    /// Returns `None` after registering the waker.
    fn next_event(&mut self, cx: &mut Context<'_>) -> Option<Event> {
        if let Some(event) = self.next_interface_event(cx) {
            return Some(event);
        }
        let listener_id = self.id;
        while let Poll::Ready(next) = self.incoming.poll_next_unpin(cx) {
            let Some(incoming) = next else {
                let reason = Err(io::Error::other("the QUIC socket failed"));
                return Some(Event::ListenerClosed { listener_id, reason });
            };
            let is_busy = self.endpoint.open_connections() >= RETRY_THRESHOLD;
            if is_busy && !incoming.remote_address_validated() {
                // An error drops the attempt, which refuses it.
                let _ = incoming.retry();
                continue;
            }
            let send_back_addr = multiaddr(incoming.remote_address());
            // Lazy, so that an attempt over the connection limits costs no cryptography.
            let upgrade =
                async move { establish(incoming.accept().map_err(io::Error::other)?).await };
            let (upgrade, local_addr) = (upgrade.boxed(), multiaddr(self.local));
            return Some(Event::Incoming { listener_id, upgrade, local_addr, send_back_addr });
        }
        None
    }

    fn next_interface_event(&mut self, cx: &mut Context<'_>) -> Option<Event> {
        let listener_id = self.id;
        while let Poll::Ready(change) = self.interfaces.as_mut()?.poll_if_event(cx) {
            let (ip, is_up) = match change {
                Ok(IfEvent::Up(network)) => (network.addr(), true),
                Ok(IfEvent::Down(network)) => (network.addr(), false),
                Err(error) => {
                    // A failed watcher would report the error on every poll.
                    self.interfaces = None;
                    return Some(Event::ListenerError { listener_id, error });
                }
            };
            if ip.is_ipv4() == self.local.is_ipv4() {
                let listen_addr = multiaddr(SocketAddr::new(ip, self.local.port()));
                return Some(match is_up {
                    true => Event::NewAddress { listener_id, listen_addr },
                    false => Event::AddressExpired { listener_id, listen_addr },
                });
            }
        }
        None
    }
}

fn bind(addr: SocketAddr, server: Option<ServerConfig>) -> io::Result<Endpoint> {
    let socket = Socket::new(Domain::for_address(addr), Type::DGRAM, None)?;
    if addr.is_ipv6() {
        // The same port is usually bound for IPv4 too.
        socket.set_only_v6(true)?;
    }
    let _ = socket.set_recv_buffer_size(SOCKET_BUFFER_BYTES);
    let _ = socket.set_send_buffer_size(SOCKET_BUFFER_BYTES);
    socket.set_nonblocking(true)?;
    socket.bind(&addr.into())?;
    let mut config = EndpointConfig::default();
    config.supported_versions(vec![1]);
    Endpoint::new(config, server, socket.into(), Arc::new(TokioRuntime))
}

/// Parses `/ip4/IP/udp/PORT/quic-v1` and its IPv6 form, with an optional peer ID.
fn socket_addr(addr: &Multiaddr) -> Option<SocketAddr> {
    let parts: Vec<Protocol<'_>> = addr.iter().collect();
    let [host, Protocol::Udp(port), Protocol::QuicV1, rest @ ..] = parts.as_slice() else {
        return None;
    };
    let ip = match host {
        Protocol::Ip4(ip) => IpAddr::V4(*ip),
        Protocol::Ip6(ip) => IpAddr::V6(*ip),
        _ => return None,
    };
    matches!(rest, [] | [Protocol::P2p(_)]).then(|| SocketAddr::new(ip, *port))
}

fn multiaddr(addr: SocketAddr) -> Multiaddr {
    Multiaddr::from(addr.ip()).with(Protocol::Udp(addr.port())).with(Protocol::QuicV1)
}
