//! Dials WebSocket and secure WebSocket, which are all that some large providers offer. It does not listen.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::future::{BoxFuture, ready};
use futures_util::{SinkExt, TryStreamExt};
use libp2p::core::muxing::SubstreamBox;
use libp2p::core::transport::{DialOpts, ListenerId, TransportEvent};
use libp2p::multiaddr::Protocol;
use libp2p::{Multiaddr, Transport, TransportError};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use rw_stream_sink::RwStreamSink;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;

/// A message is buffered whole. Most have one TLS or Noise record, and JavaScript peers may send a block's records in one.
const MAX_MESSAGE_BYTES: usize = 4 << 20;

type Socket = BoxFuture<'static, io::Result<SubstreamBox>>;

pub(super) struct WebSocket {
    pub(super) tls: Option<Arc<ClientConfig>>,
}

struct Target {
    socket: SocketAddr,
    name: ServerName<'static>,
    is_secure: bool,
    url: String,
}

impl Target {
    fn of(addr: &Multiaddr) -> Option<Self> {
        let Protocol::Tcp(port) = addr.iter().nth(1)? else { return None };
        let socket = SocketAddr::new(addr.ip_addr()?, port);
        let (mut name, mut host) = (ServerName::from(socket.ip()), socket.to_string());
        let (mut is_secure, mut path) = (false, None);
        for part in addr.iter().skip(2) {
            match part {
                Protocol::Tls => is_secure = true,
                Protocol::Sni(sni) => {
                    (host, name) = (format!("{sni}:{port}"), sni.into_owned().try_into().ok()?)
                }
                Protocol::Ws(own) => path = Some(own),
                Protocol::Wss(own) => (is_secure, path) = (true, Some(own)),
                Protocol::P2p(_) => {}
                _ => return None,
            }
        }
        Some(Self {
            socket,
            name,
            is_secure,
            url: format!("ws://{host}/{}", path?.trim_start_matches('/')),
        })
    }
}

async fn handshake(
    url: String,
    socket: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
) -> io::Result<SubstreamBox> {
    let limit = Some(MAX_MESSAGE_BYTES);
    let config = WebSocketConfig::default().max_message_size(limit).max_frame_size(limit);
    // Otherwise pongs pile up for a peer that sends pings and does not read.
    let config = config.max_write_buffer_size(MAX_MESSAGE_BYTES);
    let (messages, _) = tokio_tungstenite::client_async_with_config(url, socket, Some(config))
        .await
        .map_err(io::Error::other)?;
    let bytes = messages
        .sink_map_err(io::Error::other)
        .with(|bytes: Vec<u8>| ready(io::Result::Ok(Message::binary(bytes))))
        .map_err(io::Error::other)
        .try_filter_map(|message| {
            ready(Ok(message.is_binary().then(|| Vec::from(message.into_data()))))
        });
    Ok(SubstreamBox::new(RwStreamSink::new(bytes)))
}

impl Transport for WebSocket {
    type Output = SubstreamBox;
    type Error = io::Error;
    type ListenerUpgrade = Socket;
    type Dial = Socket;

    fn listen_on(
        &mut self,
        _: ListenerId,
        addr: Multiaddr,
    ) -> Result<(), TransportError<io::Error>> {
        Err(TransportError::MultiaddrNotSupported(addr))
    }

    fn remove_listener(&mut self, _: ListenerId) -> bool {
        false
    }

    fn dial(&mut self, addr: Multiaddr, _: DialOpts) -> Result<Socket, TransportError<io::Error>> {
        let Target { socket, name, is_secure, url } =
            Target::of(&addr).ok_or(TransportError::MultiaddrNotSupported(addr))?;
        let tls = self.tls.clone();
        Ok(Box::pin(async move {
            let socket = TcpStream::connect(socket).await?;
            socket.set_nodelay(true)?;
            if !is_secure {
                return handshake(url, socket).await;
            }
            let tls =
                tls.ok_or_else(|| io::Error::other("this machine has no root certificates"))?;
            handshake(url, TlsConnector::from(tls).connect(name, socket).await?).await
        }))
    }

    fn poll(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<TransportEvent<Socket, io::Error>> {
        Poll::Pending
    }
}
