//! A QUIC connection as a libp2p stream muxer.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures_util::stream::{self, BoxStream};
use futures_util::{AsyncRead, AsyncWrite, StreamExt};
use libp2p::PeerId;
use libp2p::core::muxing::{StreamMuxer, StreamMuxerBox, StreamMuxerEvent};
use quinn::{Connecting, Connection, ConnectionError, RecvStream, SendStream, VarInt};
use rustls::pki_types::CertificateDer;

use super::certificate::Certificate;

type Streams = BoxStream<'static, Result<(SendStream, RecvStream), ConnectionError>>;

/// Completes the handshake.
pub(super) async fn establish(connecting: Connecting) -> io::Result<(PeerId, StreamMuxerBox)> {
    let connection = connecting.await.map_err(io::Error::other)?;
    let peer = peer_of(&connection).ok_or_else(|| io::Error::other("the peer has no identity"))?;
    let inbound = stream::unfold(connection.clone(), |connection| async move {
        let halves = connection.accept_bi().await;
        Some((halves, connection))
    });
    let outbound = stream::unfold(connection.clone(), |connection| async move {
        let halves = connection.open_bi().await;
        Some((halves, connection))
    });
    let muxer = Muxer { connection, inbound: inbound.boxed(), outbound: outbound.boxed() };
    Ok((peer, StreamMuxerBox::new(muxer)))
}

fn peer_of(connection: &Connection) -> Option<PeerId> {
    let chain = connection.peer_identity()?.downcast::<Vec<CertificateDer<'static>>>().ok()?;
    Certificate::parse(chain.first()?)?.peer()
}

struct Muxer {
    connection: Connection,
    inbound: Streams,
    outbound: Streams,
}

impl Drop for Muxer {
    /// Streams that other tasks hold would otherwise keep the connection open.
    fn drop(&mut self) {
        self.connection.close(VarInt::from_u32(0), &[]);
    }
}

fn poll_stream(
    streams: &mut Streams,
    cx: &mut Context<'_>,
) -> Poll<Result<Stream, ConnectionError>> {
    streams.poll_next_unpin(cx).map(|next| {
        let (send, receive) = next.ok_or(ConnectionError::LocallyClosed)??;
        Ok(Stream { send, receive, is_closed: false })
    })
}

impl StreamMuxer for Muxer {
    type Substream = Stream;
    type Error = ConnectionError;

    fn poll_inbound(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Result<Stream, ConnectionError>> {
        poll_stream(&mut self.inbound, cx)
    }

    fn poll_outbound(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Result<Stream, ConnectionError>> {
        poll_stream(&mut self.outbound, cx)
    }

    fn poll_close(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Result<(), ConnectionError>> {
        self.connection.close(VarInt::from_u32(0), &[]);
        Poll::Ready(Ok(()))
    }

    /// quinn drives the connection in its own task, and migration is off.
    fn poll(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Result<StreamMuxerEvent, ConnectionError>> {
        Poll::Pending
    }
}

struct Stream {
    send: SendStream,
    receive: RecvStream,
    /// libp2p may close a stream twice, which is an error in quinn.
    is_closed: bool,
}

impl AsyncRead for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        AsyncRead::poll_read(Pin::new(&mut self.receive), cx, buffer)
    }
}

impl AsyncWrite for Stream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        AsyncWrite::poll_write(Pin::new(&mut self.send), cx, data)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        AsyncWrite::poll_flush(Pin::new(&mut self.send), cx)
    }

    fn poll_close(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        if std::mem::replace(&mut self.is_closed, true) {
            return Poll::Ready(Ok(()));
        }
        Poll::Ready(self.send.finish().map_err(io::Error::other))
    }
}
