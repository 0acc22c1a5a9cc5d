//! The connection handler. It moves messages on the connection's own task and makes no decisions.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::FutureExt;
use libp2p::swarm::handler::{
    ConnectionEvent, DialUpgradeError, FullyNegotiatedInbound, FullyNegotiatedOutbound,
};
use libp2p::swarm::{
    ConnectionHandler, ConnectionHandlerEvent, StreamUpgradeError, SubstreamProtocol,
};
use tokio::sync::Semaphore;
use tokio::time::{Instant, Sleep, sleep_until};

use super::inbound::{Inbound, Received};
use super::outbound::{Outbound, Outgoing, Signal};
use super::protocol::Upgrade;

/// How long a connection is kept open after its last message. A waiting session repeats its wants more often.
const KEEP_ALIVE: Duration = Duration::from_secs(90);
/// Large answers take turns on this many streams, because Kubo hashes the blocks of one stream on one core.
const ANSWER_STREAMS: usize = 3;
const LARGE_ANSWER_BYTES: usize = 128 << 10;
/// The places of the streams in [`Handler::outbound`].
const WANTS: usize = 0;
const ANSWERS: usize = 1;

/// Wants and answers use separate streams, so that an upload does not delay a download.
#[derive(Clone, Copy, Debug)]
pub enum Channel {
    /// Our wantlist.
    Wants,
    /// Blocks and presences.
    Answers,
}

/// What a handler tells the behaviour.
#[derive(Debug)]
pub enum Report {
    /// The peer sent something.
    Received(Received),
    /// The peer does not speak Bitswap.
    Unsupported,
    /// Messages were lost, because streams fail or the peer does not read them.
    Broken,
}

/// Bitswap on one connection.
pub struct Handler {
    inbound: Inbound,
    outbound: [Outbound; ANSWERS + ANSWER_STREAMS],
    /// Which answer stream had the last large answer.
    turn: usize,
    is_unsupported: bool,
    keep_alive: Option<Pin<Box<Sleep>>>,
}

impl Handler {
    pub(super) fn new(receive_memory: Arc<Semaphore>) -> Self {
        Self {
            inbound: Inbound::new(receive_memory),
            outbound: Default::default(),
            turn: 0,
            is_unsupported: false,
            keep_alive: None,
        }
    }

    fn stream_for(&mut self, channel: Channel, outgoing: &Outgoing) -> usize {
        let bytes: usize = outgoing.message.blocks.iter().map(|block| block.data.len()).sum();
        match channel {
            Channel::Wants => WANTS,
            Channel::Answers if bytes < LARGE_ANSWER_BYTES => ANSWERS,
            Channel::Answers => {
                self.turn = (self.turn + 1) % ANSWER_STREAMS;
                ANSWERS + self.turn
            }
        }
    }

    fn extend_keep_alive(&mut self) {
        let deadline = Instant::now() + KEEP_ALIVE;
        let timer = self.keep_alive.get_or_insert_with(|| Box::pin(sleep_until(deadline)));
        timer.as_mut().reset(deadline);
    }
}

impl ConnectionHandler for Handler {
    type FromBehaviour = (Channel, Outgoing);
    type ToBehaviour = Report;
    type InboundProtocol = Upgrade;
    type OutboundProtocol = Upgrade;
    type InboundOpenInfo = ();
    type OutboundOpenInfo = usize;

    fn listen_protocol(&self) -> SubstreamProtocol<Upgrade> {
        SubstreamProtocol::new(Upgrade, ())
    }

    fn connection_keep_alive(&self) -> bool {
        self.keep_alive.is_some()
    }

    fn poll(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<ConnectionHandlerEvent<Upgrade, usize, Report>> {
        if std::mem::take(&mut self.is_unsupported) {
            return Poll::Ready(ConnectionHandlerEvent::NotifyBehaviour(Report::Unsupported));
        }
        for (at, outbound) in self.outbound.iter_mut().enumerate() {
            let Poll::Ready(signal) = outbound.poll(cx) else { continue };
            return Poll::Ready(match signal {
                Signal::Open => ConnectionHandlerEvent::OutboundSubstreamRequest {
                    protocol: SubstreamProtocol::new(Upgrade, at),
                },
                Signal::Broken => ConnectionHandlerEvent::NotifyBehaviour(Report::Broken),
            });
        }
        if let Poll::Ready(received) = self.inbound.poll(cx) {
            self.extend_keep_alive();
            return Poll::Ready(ConnectionHandlerEvent::NotifyBehaviour(Report::Received(
                received,
            )));
        }
        self.keep_alive.take_if(|timer| timer.poll_unpin(cx).is_ready());
        Poll::Pending
    }

    // The connection polls its handler after each of these two calls, so neither needs a waker.
    fn on_behaviour_event(&mut self, (channel, outgoing): (Channel, Outgoing)) {
        self.extend_keep_alive();
        let at = self.stream_for(channel, &outgoing);
        self.outbound[at].push(outgoing);
    }

    fn on_connection_event(&mut self, event: ConnectionEvent<'_, Upgrade, Upgrade, (), usize>) {
        match event {
            ConnectionEvent::FullyNegotiatedInbound(FullyNegotiatedInbound {
                protocol: stream,
                info: (),
            }) => self.inbound.accept(stream),
            ConnectionEvent::FullyNegotiatedOutbound(FullyNegotiatedOutbound {
                protocol: (stream, version),
                info: at,
            }) => self.outbound[at].opened(stream, version),
            ConnectionEvent::DialUpgradeError(DialUpgradeError { error, info: at }) => {
                if matches!(error, StreamUpgradeError::NegotiationFailed) {
                    self.is_unsupported = true;
                    self.outbound[at].reset();
                } else {
                    self.outbound[at].failed();
                }
            }
            _ => {}
        }
    }
}
