//! Decides which connections may exist: it enforces local mode and bans.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::task::{Context, Poll};
use std::time::Duration;

use libp2p::core::Endpoint;
use libp2p::core::transport::PortUse;
use libp2p::swarm::{
    ConnectionDenied, ConnectionId, FromSwarm, NetworkBehaviour, THandler, THandlerInEvent,
    THandlerOutEvent, ToSwarm, dummy,
};
use libp2p::{Multiaddr, PeerId};
use tokio::time::Instant;

use crate::config::Mode;

const BAN: Duration = Duration::from_secs(600);
const MAX_BANS: usize = 4096;

#[derive(Debug, thiserror::Error)]
enum Refusal {
    #[error("in local mode, only named peers are dialled")]
    NotNamed,
    #[error("the peer is temporarily banned for violating the protocol")]
    Banned,
}

pub(crate) struct Gate {
    mode: Mode,
    /// The dial of a named peer that the driver is starting. In local mode all others are refused, whichever protocol
    /// asks for them.
    named_dial: Option<ConnectionId>,
    banned_until: BTreeMap<PeerId, Instant>,
}

impl Gate {
    pub(crate) fn new(mode: Mode) -> Self {
        Self { mode, named_dial: None, banned_until: BTreeMap::new() }
    }

    pub(crate) fn allow(&mut self, dial: ConnectionId) {
        self.named_dial = Some(dial);
    }

    pub(crate) fn ban(&mut self, peer: PeerId, now: Instant) {
        self.banned_until.retain(|_, until| *until > now);
        if self.banned_until.len() >= MAX_BANS {
            self.banned_until.pop_first();
        }
        self.banned_until.insert(peer, now + BAN);
    }

    fn check(&self, peer: PeerId) -> Result<(), ConnectionDenied> {
        match self.banned_until.get(&peer) {
            Some(until) if *until > Instant::now() => Err(ConnectionDenied::new(Refusal::Banned)),
            _ => Ok(()),
        }
    }
}

impl NetworkBehaviour for Gate {
    type ConnectionHandler = dummy::ConnectionHandler;
    type ToSwarm = Infallible;

    fn handle_established_inbound_connection(
        &mut self,
        _: ConnectionId,
        peer: PeerId,
        _: &Multiaddr,
        _: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        self.check(peer).map(|()| dummy::ConnectionHandler)
    }

    fn handle_pending_outbound_connection(
        &mut self,
        id: ConnectionId,
        peer: Option<PeerId>,
        _: &[Multiaddr],
        _: Endpoint,
    ) -> Result<Vec<Multiaddr>, ConnectionDenied> {
        if self.mode == Mode::Local && self.named_dial != Some(id) {
            return Err(ConnectionDenied::new(Refusal::NotNamed));
        }
        peer.map_or(Ok(()), |peer| self.check(peer)).map(|()| Vec::new())
    }

    fn handle_established_outbound_connection(
        &mut self,
        _: ConnectionId,
        peer: PeerId,
        _: &Multiaddr,
        _: Endpoint,
        _: PortUse,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        self.check(peer).map(|()| dummy::ConnectionHandler)
    }

    fn on_swarm_event(&mut self, _: FromSwarm) {}

    fn on_connection_handler_event(
        &mut self,
        _: PeerId,
        _: ConnectionId,
        event: THandlerOutEvent<Self>,
    ) {
        match event {}
    }

    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ToSwarm<Infallible, THandlerInEvent<Self>>> {
        Poll::Pending
    }
}
