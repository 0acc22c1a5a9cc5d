//! Everything that the driver owns, and its reactions to swarm events and to time. Nothing here waits.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_content::cid::{Block, Cid};
use libp2p::core::transport::ListenerId;
use libp2p::swarm::dial_opts::{DialOpts, PeerCondition};
use libp2p::swarm::{ConnectionId, DialError, SwarmEvent};
use libp2p::{Multiaddr, PeerId, Swarm, autonat, gossipsub, identify, mdns, ping};
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::Instant;

use crate::addr::{PeerAddr, Scope, merged, normalized};
use crate::behaviour::{self, Protocols, ProtocolsEvent};
use crate::bitswap::{self, SessionId};
use crate::config::{Config, Mode};
use crate::error::{Error, StartError, root_cause};
use crate::nat::Nat;
use crate::peers::Peers;
use crate::pubsub::Topics;
use crate::redial::Redial;
use crate::resolver::Resolver;
use crate::status::{DhtStatus, Status};
use crate::transport::traffic::Traffic;

const MAX_SESSIONS: usize = 1024;
const MAX_SEARCHES_PER_SESSION: usize = 3;
const MAX_KNOWN_PEERS: usize = 128;
const DHT_MAINTENANCE: Duration = Duration::from_secs(600);

/// How the node learned of a peer. Local mode dials only named ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Source {
    Named,
    Discovered,
}

type DialReply = oneshot::Sender<Result<(), Error>>;

struct Dial {
    id: ConnectionId,
    target: PeerAddr,
    waiting: Vec<DialReply>,
}

/// The driver's side of a session.
#[derive(Clone)]
pub(crate) struct OpenSession {
    pub(crate) id: SessionId,
    pub(crate) origins: Vec<PeerAddr>,
    /// Closed when the session is dropped.
    pub(crate) blocks: mpsc::Sender<Block>,
    pub(crate) search_slots: Arc<Semaphore>,
    pub(crate) has_searched: bool,
}

/// Work for a task of the driver: dial the session's origins, and the providers of `cid`.
pub(crate) struct Search {
    pub(crate) session: OpenSession,
    pub(crate) cid: Option<Cid>,
}

pub(crate) struct State {
    pub(crate) swarm: Swarm<Protocols>,
    pub(crate) peers: Peers,
    pub(crate) topics: Topics,
    pub(crate) listeners: Vec<ListenerId>,
    pub(crate) searches: Vec<Search>,
    mode: Mode,
    redial: Redial,
    nat: Nat,
    dials: Vec<Dial>,
    sessions: BTreeMap<SessionId, OpenSession>,
    next_session: u64,
    maintain_at: Instant,
}

impl State {
    pub(crate) fn new(config: &Config, resolver: &Resolver) -> Result<Self, StartError> {
        let traffic = Traffic::default();
        let mut swarm = behaviour::swarm(config, resolver, traffic.clone())?;
        for addr in &config.announce {
            swarm.add_external_address(addr.clone());
        }
        Ok(Self {
            swarm,
            peers: Peers::new(config.limits, traffic),
            topics: Topics::default(),
            listeners: Vec::new(),
            searches: Vec::new(),
            mode: config.mode,
            redial: Redial::new(config),
            nat: Nat::new(config),
            dials: Vec::new(),
            sessions: BTreeMap::new(),
            next_session: 0,
            maintain_at: Instant::now() + DHT_MAINTENANCE,
        })
    }

    /// The node's addresses. External ones come first, because peers keep only a few.
    pub(crate) fn own_addrs(&self) -> Vec<Multiaddr> {
        let all = self.swarm.external_addresses().chain(self.swarm.listeners());
        let mut addrs = Vec::new();
        // One at a time, because `normalized` limits their number, and filters have yet to be applied.
        for addr in all.flat_map(|addr| normalized([addr])) {
            if !addrs.contains(&addr) {
                addrs.push(addr);
            }
        }
        addrs
    }

    /// The DHT whose response shows that a lookup has reached the network. Peers on the LAN still respond while the
    /// uplink is down.
    pub(crate) fn deciding_scope(&mut self) -> Scope {
        let is_cut_off = self.redial.bootstrap_answered() == Some(false);
        let public = self.swarm.behaviour_mut().dht(Scope::Public);
        if public.is_some_and(|it| is_cut_off || it.has_peers()) {
            Scope::Public
        } else {
            Scope::Lan
        }
    }

    pub(crate) fn status(&mut self) -> Status {
        let [public_dht, lan_dht] = [Scope::Public, Scope::Lan].map(|scope| {
            let dht = self.swarm.behaviour_mut().dht(scope)?;
            let (peers, queries) = (dht.peers().len(), dht.running_queries());
            Some(DhtStatus { is_server: dht.is_server(), peers, queries })
        });
        Status {
            id: *self.swarm.local_peer_id(),
            addrs: self.own_addrs(),
            reachability: self.nat.reachability,
            peers: self.peers.count(),
            bootstrap_answered: self.redial.bootstrap_answered(),
            public_dht,
            lan_dht,
            sessions: self.sessions.len(),
        }
    }

    /// Those of the last run come last, so that a run without connectivity does not lose them.
    pub(crate) fn known_peers(&mut self) -> Vec<PeerAddr> {
        let mut known = self.peers.dialled();
        known.extend(self.swarm.behaviour_mut().dhts().flat_map(|dht| dht.peers()));
        known.extend_from_slice(self.redial.known());
        let mut known = merged(known);
        known.truncate(MAX_KNOWN_PEERS);
        known
    }

    pub(crate) fn dial(&mut self, target: PeerAddr, source: Source, reply: Option<DialReply>) {
        let peer = target.peer;
        if self.swarm.is_connected(&peer) {
            answer(reply, &Ok(()));
            return;
        }
        if let Some(dial) = self.dials.iter_mut().find(|dial| dial.target == target) {
            dial.waiting.retain(|reply| !reply.is_closed());
            dial.waiting.extend(reply);
            return;
        }
        // A dial by another protocol may be in progress, but at other addresses.
        let opts = DialOpts::peer_id(peer).condition(PeerCondition::Disconnected);
        let opts = opts.addresses(target.addrs.clone());
        let opts = match self.mode {
            Mode::Public => opts.extend_addresses_through_behaviour().build(),
            Mode::Local => opts.build(),
        };
        let id = opts.connection_id();
        if source == Source::Named {
            self.swarm.behaviour_mut().gate.allow(id);
        }
        match self.swarm.dial(opts) {
            Ok(()) => self.dials.push(Dial { id, target, waiting: reply.into_iter().collect() }),
            Err(error) => answer(reply, &Err(dial_error(peer, &error))),
        }
    }

    pub(crate) fn open_session(
        &mut self,
        origins: Vec<PeerAddr>,
        blocks: mpsc::Sender<Block>,
    ) -> Result<SessionId, Error> {
        if self.sessions.len() >= MAX_SESSIONS {
            return Err(Error::Limit { limit: MAX_SESSIONS, unit: "bitswap sessions" });
        }
        let id = SessionId(self.next_session);
        self.next_session += 1;
        let bitswap = &mut self.swarm.behaviour_mut().bitswap;
        for origin in &origins {
            bitswap.add_provider(id, origin.peer);
        }
        let search_slots = Arc::new(Semaphore::new(MAX_SEARCHES_PER_SESSION));
        let session = OpenSession { id, origins, blocks, search_slots, has_searched: false };
        if !session.origins.is_empty() {
            self.searches.push(Search { session: session.clone(), cid: None });
        }
        self.sessions.insert(id, session);
        Ok(id)
    }

    /// Bitswap, unless the session is closed; a late call would open it again.
    pub(crate) fn bitswap_for(&mut self, session: SessionId) -> Option<&mut bitswap::Behaviour> {
        let is_open = self.sessions.contains_key(&session);
        is_open.then_some(&mut self.swarm.behaviour_mut().bitswap)
    }

    /// Ends the queries, sessions and subscriptions that their callers have dropped.
    pub(crate) fn remove_abandoned(&mut self) {
        let protocols = self.swarm.behaviour_mut();
        protocols.dhts().for_each(|dht| dht.cancel_abandoned());
        self.sessions.retain(|id, session| {
            let is_closed = session.blocks.is_closed();
            if is_closed {
                protocols.bitswap.close(*id);
            }
            !is_closed
        });
        if let Some(gossip) = protocols.pubsub.as_mut() {
            self.topics.remove_abandoned(gossip);
        }
    }

    pub(crate) fn tick(&mut self, now: Instant) {
        // This covers requests that were dropped before the driver received them.
        self.remove_abandoned();
        self.swarm.behaviour_mut().bitswap.recheck_missing();
        for target in self.redial.due(now, self.peers.count(), |peer| self.swarm.is_connected(peer))
        {
            self.dial(target, Source::Named, None);
        }
        self.nat.reserve(&mut self.swarm, &mut self.peers);
        self.peers.sample(now);
        let mut protected: BTreeSet<PeerId> =
            self.redial.peering().chain(self.nat.relays()).collect();
        if let Some(gossip) = self.swarm.behaviour().pubsub.as_ref() {
            protected.extend(gossip.all_mesh_peers().copied());
        }
        if !self.peers.is_almost_full() {
            protected.extend(self.swarm.behaviour_mut().dhts().flat_map(|dht| dht.recipients()));
        }
        for peer in self.peers.surplus(now, &protected) {
            let _ = self.swarm.disconnect_peer_id(peer);
        }
        if now >= self.maintain_at {
            self.maintain_at = now + DHT_MAINTENANCE;
            self.swarm.behaviour_mut().dhts().for_each(|dht| dht.maintain(now));
        }
    }

    /// Fails if the swarm cannot continue.
    pub(crate) fn on_event(&mut self, event: SwarmEvent<ProtocolsEvent>) -> Result<(), Error> {
        match event {
            SwarmEvent::Behaviour(event) => self.on_protocol_event(event),
            SwarmEvent::ConnectionEstablished { peer_id, connection_id, endpoint, .. } => {
                self.peers.opened(peer_id, connection_id, endpoint);
                self.redial.connected(peer_id);
                for dial in self.dials.extract_if(.., |dial| dial.target.peer == peer_id) {
                    answer(dial.waiting, &Ok(()));
                }
            }
            SwarmEvent::ConnectionClosed { peer_id, connection_id, cause, .. } => {
                if let Some(cause) = cause {
                    tracing::debug!(peer = %peer_id, %cause, "an IPFS connection broke");
                }
                self.peers.closed(peer_id, connection_id);
            }
            SwarmEvent::OutgoingConnectionError { connection_id, error, .. } => {
                for dial in self.dials.extract_if(.., |dial| dial.id == connection_id) {
                    let error = dial_error(dial.target.peer, &error);
                    tracing::debug!(%error, "IPFS dial failed");
                    answer(dial.waiting, &Err(error));
                }
            }
            SwarmEvent::ListenerClosed { listener_id, reason, .. } => {
                self.nat.listener_closed(listener_id);
                if self.listeners.contains(&listener_id) {
                    let reason = reason.err().map(|error| root_cause(&error));
                    return Err(Error::ListenerClosed(reason.unwrap_or_default()));
                }
            }
            SwarmEvent::ListenerError { error, .. } => {
                tracing::debug!(%error, "IPFS listener error")
            }
            _ => {}
        }
        Ok(())
    }

    fn on_protocol_event(&mut self, event: ProtocolsEvent) {
        match event {
            ProtocolsEvent::Bitswap(event) => self.on_bitswap_event(event),
            ProtocolsEvent::Identify(identify::Event::Received {
                connection_id,
                peer_id,
                info,
            }) => {
                if let Some(remote) = self.peers.identified(peer_id, connection_id, &info) {
                    for dht in self.swarm.behaviour_mut().dhts() {
                        dht.identified(peer_id, &remote, &info);
                    }
                }
            }
            ProtocolsEvent::Ping(ping::Event { peer, connection, result }) => match result {
                Ok(latency) => self.peers.pinged(peer, latency),
                // A ping can also time out behind a large transfer. libp2p-ping hides the first timeout, and reports the
                // next as `Other`.
                Err(ping::Failure::Timeout | ping::Failure::Other { .. })
                    if self.peers.is_idle(peer, Instant::now()) =>
                {
                    self.swarm.close_connection(connection);
                }
                Err(_) => {}
            },
            ProtocolsEvent::Pubsub(gossipsub::Event::Message { message, .. }) => {
                self.topics.received(message);
            }
            ProtocolsEvent::Autonat(autonat::Event::StatusChanged { old, new }) => {
                self.nat.changed(&mut self.swarm, &old, &new);
            }
            ProtocolsEvent::Mdns(mdns::Event::Discovered(found)) => {
                let found = found.into_iter();
                let found = found.map(|(peer, addr)| PeerAddr { peer, addrs: normalized([&addr]) });
                for target in merged(found) {
                    self.dial(target, Source::Discovered, None);
                }
            }
            _ => {}
        }
    }

    fn on_bitswap_event(&mut self, event: bitswap::Event) {
        match event {
            bitswap::Event::Block { session, cid, data, .. } => {
                let Some(open) = self.sessions.get(&session) else { return };
                // The queue holds every block that is wanted. If it is full, closing is better than losing a block.
                if open.blocks.try_send(Block { cid, data }).is_err() {
                    self.sessions.remove(&session);
                    self.swarm.behaviour_mut().bitswap.close(session);
                }
            }
            bitswap::Event::FindProviders { session, cid } => {
                if let Some(session) = self.sessions.get_mut(&session) {
                    self.searches.push(Search { session: session.clone(), cid: Some(cid) });
                    session.has_searched = true;
                }
            }
            bitswap::Event::Misbehaved { peer, reason } => {
                tracing::warn!(%peer, %reason, "disconnecting an IPFS peer");
                self.swarm.behaviour_mut().gate.ban(peer, Instant::now());
                let _ = self.swarm.disconnect_peer_id(peer);
            }
        }
    }
}

fn answer(replies: impl IntoIterator<Item = DialReply>, result: &Result<(), Error>) {
    for reply in replies {
        let _ = reply.send(result.clone());
    }
}

fn dial_error(peer: PeerId, error: &DialError) -> Error {
    let reason = match error {
        DialError::Transport(failures) => {
            let each =
                failures.iter().map(|(addr, error)| format!("{addr}: {}", root_cause(error)));
            each.collect::<Vec<_>>().join("; ")
        }
        DialError::Denied { cause } => root_cause(cause),
        DialError::NoAddresses => "no address is known".to_owned(),
        DialError::LocalPeerId { .. } => "it is this node".to_owned(),
        DialError::WrongPeerId { obtained, address } => format!("{address} belongs to {obtained}"),
        other => other.to_string(),
    };
    Error::Dial { peer: Box::new(peer), reason }
}
