//! The behaviour's side of the swarm: tracks connections, routes messages to them, and receives their reports.

use std::sync::Arc;
use std::task::{Context, Poll};

use ipfs_kit_core::content::bitswap::{Entry, client, server};
use libp2p::PeerId;
use libp2p::core::transport::PortUse;
use libp2p::core::{Endpoint, Multiaddr};
use libp2p::swarm::{
    CloseConnection, ConnectionDenied, ConnectionId, FromSwarm, NetworkBehaviour, NotifyHandler,
    THandlerInEvent, ToSwarm,
};

use super::handler::{Channel, Handler, Report};
use super::inbound::Received;
use super::missing::Missing;
use super::outbound::Outgoing;
use super::wire::Message;
use super::{Behaviour, Event};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Status {
    /// Presumed to speak Bitswap.
    #[default]
    Active,
    /// It refused the protocol, and is left alone until it sends a message itself.
    Unsupported,
    /// Its connections are closing, and what still arrives is ignored.
    Expelled,
}

#[derive(Debug, Default)]
pub(super) struct Peer {
    /// Oldest first, each with whether it is relayed.
    connections: Vec<(ConnectionId, bool)>,
    status: Status,
    /// Whether it has been sent a wantlist since the client last forgot it.
    has_wantlist: bool,
    pub(super) missing: Missing,
}

impl Peer {
    pub(super) fn is_active(&self) -> bool {
        self.status == Status::Active
    }

    /// All messages use one connection, which keeps wants and cancels in order. Relays limit traffic, so they come last.
    fn route(&self) -> Option<ConnectionId> {
        self.connections.iter().min_by_key(|(_, is_relayed)| *is_relayed).map(|(id, _)| *id)
    }
}

impl Behaviour {
    pub(super) fn send(&mut self, peer_id: PeerId, channel: Channel, outgoing: Outgoing) {
        if let Some(connection) = self.peers.get(&peer_id).and_then(Peer::route) {
            let handler = NotifyHandler::One(connection);
            let event = (channel, outgoing);
            self.actions.push_back(ToSwarm::NotifyHandler { peer_id, handler, event });
        }
    }

    pub(super) fn send_wants(&mut self, peer_id: PeerId, entries: Vec<Entry>) {
        let Some(peer) = self.peers.get_mut(&peer_id) else { return };
        // The first wantlist replaces whatever the peer remembers from another connection.
        let full = !std::mem::replace(&mut peer.has_wantlist, true);
        let message = Message { entries, full, ..Message::default() };
        self.send(peer_id, Channel::Wants, Outgoing { message, written: None });
    }

    pub(super) fn expel(&mut self, peer_id: PeerId, reason: String) {
        self.set_status(peer_id, Status::Expelled);
        self.step_server(server::Input::Disconnected(peer_id));
        self.actions
            .push_back(ToSwarm::CloseConnection { peer_id, connection: CloseConnection::All });
        self.emit(Event::Misbehaved { peer: peer_id, reason });
    }

    /// Makes the client start over with a peer, because wants that were sent to it may be lost.
    fn set_status(&mut self, peer_id: PeerId, status: Status) {
        let Some(peer) = self.peers.get_mut(&peer_id) else { return };
        peer.status = status;
        peer.has_wantlist = false;
        self.step_client(client::Input::Disconnected(peer_id));
        if status == Status::Active {
            self.step_client(client::Input::Connected(peer_id));
        }
    }

    fn established(&mut self, peer_id: PeerId, connection: ConnectionId, is_relayed: bool) {
        let peer = self.peers.entry(peer_id).or_default();
        let before = peer.route();
        peer.connections.push((connection, is_relayed));
        if peer.route() != before || !peer.is_active() {
            self.set_status(peer_id, Status::Active);
        }
    }

    fn closed(&mut self, peer_id: PeerId, connection: ConnectionId) {
        let Some(peer) = self.peers.get_mut(&peer_id) else { return };
        let before = peer.route();
        peer.connections.retain(|(id, _)| *id != connection);
        if peer.connections.is_empty() {
            self.peers.remove(&peer_id);
            self.step_client(client::Input::Disconnected(peer_id));
            self.step_server(server::Input::Disconnected(peer_id));
        } else if peer.route() != before && peer.is_active() {
            self.set_status(peer_id, Status::Active);
        }
    }

    fn received(&mut self, peer: PeerId, received: Received) {
        match received {
            Received::Message(Message { entries, full, presences, .. }) => {
                if !presences.is_empty() {
                    self.step_client(client::Input::Presences(peer, presences));
                }
                if full || !entries.is_empty() {
                    let sized = |entry: Entry| (entry, self.size(&entry.cid));
                    let mut entries: Vec<_> = entries.into_iter().map(sized).collect();
                    self.defer(peer, full, &mut entries);
                    self.queue_wants(peer, full, entries);
                }
            }
            Received::Blocks(blocks) => {
                self.step_client(client::Input::Blocks(peer, blocks));
            }
            Received::Invalid(error) => self.expel(peer, error.to_string()),
        }
    }
}

impl NetworkBehaviour for Behaviour {
    type ConnectionHandler = Handler;
    type ToSwarm = Event;

    fn handle_established_inbound_connection(
        &mut self,
        _connection_id: ConnectionId,
        _peer: PeerId,
        _local_addr: &Multiaddr,
        _remote_addr: &Multiaddr,
    ) -> Result<Handler, ConnectionDenied> {
        Ok(Handler::new(Arc::clone(&self.receive_memory)))
    }

    fn handle_established_outbound_connection(
        &mut self,
        _connection_id: ConnectionId,
        _peer: PeerId,
        _addr: &Multiaddr,
        _role_override: Endpoint,
        _port_use: PortUse,
    ) -> Result<Handler, ConnectionDenied> {
        Ok(Handler::new(Arc::clone(&self.receive_memory)))
    }

    fn on_swarm_event(&mut self, event: FromSwarm<'_>) {
        match event {
            FromSwarm::ConnectionEstablished(event) => {
                self.established(event.peer_id, event.connection_id, event.endpoint.is_relayed());
            }
            FromSwarm::ConnectionClosed(event) => self.closed(event.peer_id, event.connection_id),
            _ => {}
        }
    }

    fn on_connection_handler_event(&mut self, peer_id: PeerId, id: ConnectionId, report: Report) {
        let peer = self.peers.get(&peer_id).filter(|peer| peer.status != Status::Expelled);
        let Some((is_active, route)) = peer.map(|peer| (peer.is_active(), peer.route())) else {
            return;
        };
        match report {
            Report::Received(received) => {
                if !is_active {
                    self.set_status(peer_id, Status::Active);
                }
                self.received(peer_id, received);
            }
            Report::Unsupported if route == Some(id) => {
                self.set_status(peer_id, Status::Unsupported)
            }
            Report::Unsupported => {}
            // Closing it is the only way to make both sides agree on the wantlists again.
            Report::Broken => {
                let connection = CloseConnection::One(id);
                self.actions.push_back(ToSwarm::CloseConnection { peer_id, connection });
            }
        }
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<ToSwarm<Event, THandlerInEvent<Self>>> {
        self.poll_action(cx)
    }
}
