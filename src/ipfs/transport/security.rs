//! Secures a byte stream with TLS, or with Noise for peers that lack it.
//!
//! TLS comes first, as in Kubo, because processors have instructions for its cipher.

use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;

use futures_rustls::{TlsAcceptor, TlsConnector, TlsStream};
use futures_util::future::BoxFuture;
use futures_util::io::BufWriter;
use futures_util::{AsyncRead, AsyncWrite, FutureExt, TryFutureExt};
use libp2p::core::muxing::SubstreamBox;
use libp2p::core::upgrade::{InboundConnectionUpgrade, OutboundConnectionUpgrade, UpgradeInfo};
use libp2p::identity::Keypair;
use libp2p::{PeerId, noise};
use rustls::pki_types::ServerName;

use super::certificate::Certificate;
use super::tls;
use crate::error::StartError;

const TLS: &str = "/tls/1.0.0";
const NOISE: &str = "/noise";
/// Lets a small frame and its header share a TLS record and a packet.
const WRITE_BUFFER_BYTES: usize = 4 << 10;

type Secured = (PeerId, SubstreamBox);

/// The connection upgrade.
#[derive(Clone)]
pub(super) struct Security {
    connector: TlsConnector,
    acceptor: TlsAcceptor,
    noise: noise::Config,
}

impl Security {
    pub(super) fn new(key: &Keypair) -> Result<Self, StartError> {
        let (client, server) =
            tls::configs(key).map_err(|error| StartError::setup("TLS", error))?;
        let noise = noise::Config::new(key).map_err(|error| StartError::setup("Noise", error))?;
        Ok(Self { connector: Arc::new(client).into(), acceptor: Arc::new(server).into(), noise })
    }
}

impl UpgradeInfo for Security {
    type Info = &'static str;
    type InfoIter = [&'static str; 2];

    fn protocol_info(&self) -> Self::InfoIter {
        [TLS, NOISE]
    }
}

impl<C: AsyncRead + AsyncWrite + Unpin + Send + 'static> InboundConnectionUpgrade<C> for Security {
    type Output = Secured;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Secured>>;

    fn upgrade_inbound(self, socket: C, protocol: Self::Info) -> Self::Future {
        if protocol == NOISE {
            return self
                .noise
                .upgrade_inbound(socket, NOISE)
                .map_ok(boxed)
                .map_err(io::Error::other)
                .boxed();
        }
        self.acceptor.accept(socket).map(|stream| identified(stream?.into())).boxed()
    }
}

impl<C: AsyncRead + AsyncWrite + Unpin + Send + 'static> OutboundConnectionUpgrade<C> for Security {
    type Output = Secured;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Secured>>;

    fn upgrade_outbound(self, socket: C, protocol: Self::Info) -> Self::Future {
        if protocol == NOISE {
            return self
                .noise
                .upgrade_outbound(socket, NOISE)
                .map_ok(boxed)
                .map_err(io::Error::other)
                .boxed();
        }
        // The name is neither sent nor checked.
        let name = ServerName::from(std::net::IpAddr::from(Ipv4Addr::UNSPECIFIED));
        self.connector.connect(name, socket).map(|stream| identified(stream?.into())).boxed()
    }
}

fn boxed<S: AsyncRead + AsyncWrite + Send + 'static>((peer, stream): (PeerId, S)) -> Secured {
    (peer, SubstreamBox::new(stream))
}

/// The handshake has verified the certificate.
fn identified<C: AsyncRead + AsyncWrite + Unpin + Send + 'static>(
    stream: TlsStream<C>,
) -> io::Result<Secured> {
    let certificate = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
    let peer = certificate.and_then(|certificate| Certificate::parse(certificate)?.peer());
    let peer = peer.ok_or_else(|| io::Error::other("the peer presented no identity"))?;
    Ok(boxed((peer, BufWriter::with_capacity(WRITE_BUFFER_BYTES, stream))))
}
