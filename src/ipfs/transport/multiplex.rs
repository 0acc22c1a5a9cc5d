//! Yamux as a libp2p stream muxer, with settings for bulk transfer.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::future::{Ready, ready};
use std::pin::Pin;
use std::task::{Context, Poll};

use futures_util::{AsyncRead, AsyncWrite};
use libp2p::core::muxing::{StreamMuxer, StreamMuxerEvent};
use libp2p::core::upgrade::{InboundConnectionUpgrade, OutboundConnectionUpgrade, UpgradeInfo};
use yamux::{Connection, ConnectionError, Mode};

use super::buffers::{Account, MAX_STREAMS, Socket, Stream, Total};

#[cfg(test)]
mod tests;

/// Each frame costs a Noise message and a system call, so the default of 16 KiB limits throughput.
const FRAME_BYTES: usize = 128 << 10;
/// Every stream has a window of 256 KiB. Busy streams share the remaining 16 MiB, which is what bitswap requests
/// from one peer, and too little for one stream to pause its connection. [`Socket`] limits how much of this is in use.
const RECEIVE_WINDOW_BYTES: usize = MAX_STREAMS * (256 << 10) + (16 << 20);

/// The connection upgrade. Its clones share one limit on buffered data.
#[derive(Clone, Default)]
pub(super) struct Yamux(Total);

impl UpgradeInfo for Yamux {
    type Info = &'static str;
    type InfoIter = [&'static str; 1];

    fn protocol_info(&self) -> Self::InfoIter {
        ["/yamux/1.0.0"]
    }
}

impl<C: AsyncRead + AsyncWrite + Unpin> InboundConnectionUpgrade<C> for Yamux {
    type Output = Muxer<C>;
    type Error = Infallible;
    type Future = Ready<Result<Muxer<C>, Infallible>>;

    fn upgrade_inbound(self, socket: C, _: Self::Info) -> Self::Future {
        ready(Ok(Muxer::new(socket, Mode::Server, self.0)))
    }
}

impl<C: AsyncRead + AsyncWrite + Unpin> OutboundConnectionUpgrade<C> for Yamux {
    type Output = Muxer<C>;
    type Error = Infallible;
    type Future = Ready<Result<Muxer<C>, Infallible>>;

    fn upgrade_outbound(self, socket: C, _: Self::Info) -> Self::Future {
        ready(Ok(Muxer::new(socket, Mode::Client, self.0)))
    }
}

pub(super) struct Muxer<C> {
    connection: Connection<Socket<C>>,
    account: Account,
    /// Streams that the swarm has not taken yet. The connection's task polls for them after each [`StreamMuxer::poll`].
    inbound: VecDeque<Stream>,
}

impl<C: AsyncRead + AsyncWrite + Unpin> Muxer<C> {
    fn new(socket: C, mode: Mode, total: Total) -> Self {
        let mut config = yamux::Config::default();
        config
            .set_max_num_streams(MAX_STREAMS)
            .set_max_connection_receive_window(Some(RECEIVE_WINDOW_BYTES))
            .set_split_send_size(FRAME_BYTES);
        let account = Account::new(total);
        let connection = Connection::new(account.socket(socket), config, mode);
        Self { connection, account, inbound: VecDeque::new() }
    }

    /// Yamux does all of its I/O while it is polled for inbound streams.
    fn drive(&mut self, cx: &mut Context<'_>) -> Poll<Result<Stream, ConnectionError>> {
        let Poll::Ready(next) = self.connection.poll_next_inbound(cx) else {
            self.account.settle();
            return Poll::Pending;
        };
        let stream = next.unwrap_or(Err(ConnectionError::Closed));
        Poll::Ready(stream.map(|stream| self.account.stream(stream)))
    }
}

impl<C: AsyncRead + AsyncWrite + Unpin> StreamMuxer for Muxer<C> {
    type Substream = Stream;
    type Error = ConnectionError;

    fn poll_inbound(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Result<Stream, ConnectionError>> {
        let this = self.get_mut();
        match this.inbound.pop_front() {
            Some(stream) => Poll::Ready(Ok(stream)),
            None => this.drive(cx),
        }
    }

    fn poll_outbound(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Result<Stream, ConnectionError>> {
        let this = self.get_mut();
        this.connection.poll_new_outbound(cx).map_ok(|stream| this.account.stream(stream))
    }

    fn poll_close(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Result<(), ConnectionError>> {
        self.get_mut().connection.poll_close(cx)
    }

    fn poll(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Result<StreamMuxerEvent, ConnectionError>> {
        let this = self.get_mut();
        loop {
            // Yamux counts queued streams against `MAX_STREAMS`, which limits the queue.
            let stream = std::task::ready!(this.drive(cx))?;
            this.inbound.push_back(stream);
        }
    }
}
