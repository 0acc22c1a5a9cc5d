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
    wants: Outbound,
    answers: Outbound,
    is_unsupported: bool,
    keep_alive: Option<Pin<Box<Sleep>>>,
}

impl Handler {
    pub(super) fn new(receive_memory: Arc<Semaphore>) -> Self {
        Self {
            inbound: Inbound::new(receive_memory),
            wants: Outbound::default(),
            answers: Outbound::default(),
            is_unsupported: false,
            keep_alive: None,
        }
    }

    fn outbound(&mut self, channel: Channel) -> &mut Outbound {
        match channel {
            Channel::Wants => &mut self.wants,
            Channel::Answers => &mut self.answers,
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
    type OutboundOpenInfo = Channel;

    fn listen_protocol(&self) -> SubstreamProtocol<Upgrade> {
        SubstreamProtocol::new(Upgrade, ())
    }

    fn connection_keep_alive(&self) -> bool {
        self.keep_alive.is_some()
    }

    fn poll(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<ConnectionHandlerEvent<Upgrade, Channel, Report>> {
        if std::mem::take(&mut self.is_unsupported) {
            return Poll::Ready(ConnectionHandlerEvent::NotifyBehaviour(Report::Unsupported));
        }
        for channel in [Channel::Wants, Channel::Answers] {
            let Poll::Ready(signal) = self.outbound(channel).poll(cx) else { continue };
            return Poll::Ready(match signal {
                Signal::Open => ConnectionHandlerEvent::OutboundSubstreamRequest {
                    protocol: SubstreamProtocol::new(Upgrade, channel),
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
        self.outbound(channel).push(outgoing);
    }

    fn on_connection_event(&mut self, event: ConnectionEvent<'_, Upgrade, Upgrade, (), Channel>) {
        match event {
            ConnectionEvent::FullyNegotiatedInbound(FullyNegotiatedInbound {
                protocol: stream,
                info: (),
            }) => self.inbound.accept(stream),
            ConnectionEvent::FullyNegotiatedOutbound(FullyNegotiatedOutbound {
                protocol: (stream, version),
                info: channel,
            }) => self.outbound(channel).opened(stream, version),
            ConnectionEvent::DialUpgradeError(DialUpgradeError { error, info: channel }) => {
                if matches!(error, StreamUpgradeError::NegotiationFailed) {
                    self.is_unsupported = true;
                    self.outbound(channel).reset();
                } else {
                    self.outbound(channel).failed();
                }
            }
            _ => {}
        }
    }
}
