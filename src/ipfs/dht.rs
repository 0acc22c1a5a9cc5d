//! One Kademlia DHT, public or LAN: libp2p-kad with Kubo's address filters, and queries that report to a channel.
//!
//! libp2p-kad has no address filter and drops the addresses of providers. This wrapper therefore inspects each
//! response on its way from the connection handler to the behaviour.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::num::NonZeroUsize;
use std::task::{Context, Poll};
use std::time::Duration;

use libp2p::core::Endpoint;
use libp2p::core::transport::PortUse;
use libp2p::kad::store::RecordStore;
use libp2p::kad::{self, KadPeer, QueryId, QueryResult, RecordKey};
use libp2p::swarm::{
    ConnectionDenied, ConnectionHandler, ConnectionId, DialError, DialFailure, FromSwarm,
    NetworkBehaviour, NotifyHandler, THandler, THandlerInEvent, THandlerOutEvent, ToSwarm,
};
use libp2p::{Multiaddr, PeerId, StreamProtocol, identify};
use tokio::sync::mpsc;
use tokio::time::Instant;

use self::query::{Progress, Query, Request, progress_of};
use self::store::Store;
use crate::addr::{Filter, PeerAddr, Scope, is_relayed, normalized};
use crate::config::{Config, DhtMode};
use crate::resolver::{Resolver, Trust};

pub(crate) mod query;
pub(crate) mod store;

/// The specification's alpha.
const PARALLELISM: NonZeroUsize = NonZeroUsize::new(10).unwrap();
/// Responses on the public DHT exceed the default of 16 KiB.
const MAX_MESSAGE_BYTES: usize = 256 << 10;
const QUERY_TIMEOUT: Duration = Duration::from_secs(60);
/// Peers that are taken from one response.
const MAX_RESPONSE_PEERS: usize = 64;
const MAX_FOUND_PEERS: usize = 1024;
/// Entries of the public routing table from one network, which makes the table expensive to take over.
const MAX_PEERS_PER_IP_GROUP: usize = 3;
/// A peer that waits for a slot in a full bucket counts as an entry for this long. libp2p-kad decides after a minute.
const PENDING_ENTRY_TTL: Duration = Duration::from_secs(90);

/// Whether it is IPv6, and the prefix.
type IpGroup = (bool, u128);
type Kademlia = kad::Behaviour<Store>;
// libp2p-kad does not export these two enums by name.
type FromHandler = THandlerOutEvent<Kademlia>;
type ToHandler = THandlerInEvent<Kademlia>;

pub(crate) fn protocol(scope: Scope) -> StreamProtocol {
    StreamProtocol::new(match scope {
        Scope::Public => "/ipfs/kad/1.0.0",
        Scope::Lan => "/ipfs/lan/kad/1.0.0",
    })
}

pub(crate) struct Dht {
    kad: Kademlia,
    pub(crate) filter: Filter,
    resolver: Resolver,
    queries: Vec<Query>,
    /// The addresses of connected peers. DHT clients are in no routing table, and are found only through these.
    connected: BTreeMap<PeerId, Vec<Multiaddr>>,
    /// The network from which each entry of the public table connected, since a peer can list any addresses. For a
    /// pending entry, also until when it may enter the table.
    groups: BTreeMap<PeerId, (IpGroup, Option<Instant>)>,
    /// Entries of the table that could not be dialled since a query last ended.
    unreachable: BTreeSet<PeerId>,
    responses: VecDeque<ToSwarm<kad::Event, ToHandler>>,
}

impl Dht {
    /// `None` if the DHT is off.
    pub(crate) fn new(scope: Scope, config: &Config, resolver: &Resolver) -> Option<Self> {
        let mode = match (config.dht, scope) {
            (DhtMode::Off, _) => return None,
            (DhtMode::Client, _) | (DhtMode::Auto, Scope::Public) => kad::Mode::Client,
            (DhtMode::Server, _) | (DhtMode::Auto, Scope::Lan) => kad::Mode::Server,
        };
        let mut settings = kad::Config::new(protocol(scope));
        // As in Kubo, only a record's publisher renews it. The store applies the TTL.
        settings
            .set_parallelism(PARALLELISM)
            .set_max_packet_size(MAX_MESSAGE_BYTES)
            .set_query_timeout(QUERY_TIMEOUT)
            .set_kbucket_inserts(kad::BucketInserts::Manual)
            .set_caching(kad::Caching::Disabled)
            .set_record_ttl(None)
            .set_replication_interval(None)
            .set_publication_interval(None)
            .set_provider_publication_interval(None)
            // libp2p-kad's own timer logs a warning for each refresh of an empty table.
            .set_periodic_bootstrap_interval(None);
        let filter = Filter { scope, loopback_on_lan: config.loopback_on_lan };
        let store = Store::new(filter, config.limits, config.validator.clone());
        let mut kad = Kademlia::with_config(config.key.public().to_peer_id(), store, settings);
        kad.set_mode(Some(mode));
        let (queries, connected, responses) = (Vec::new(), BTreeMap::new(), VecDeque::new());
        let (groups, unreachable) = (BTreeMap::new(), BTreeSet::new());
        Some(Self {
            kad,
            filter,
            resolver: resolver.clone(),
            queries,
            connected,
            groups,
            unreachable,
            responses,
        })
    }

    pub(crate) fn is_server(&self) -> bool {
        self.kad.mode() == kad::Mode::Server
    }

    pub(crate) fn set_server(&mut self, is_server: bool) {
        self.kad.set_mode(Some(if is_server { kad::Mode::Server } else { kad::Mode::Client }));
    }

    pub(crate) fn has_peers(&mut self) -> bool {
        self.kad.kbuckets().next().is_some()
    }

    /// The routing table.
    pub(crate) fn peers(&mut self) -> Vec<PeerAddr> {
        let mut peers = Vec::new();
        for bucket in self.kad.kbuckets() {
            for entry in bucket.iter() {
                let addrs = normalized(entry.node.value.iter());
                peers.push(PeerAddr { peer: *entry.node.key.preimage(), addrs });
            }
        }
        peers
    }

    /// Updates the routing table for a peer that is connected through `remote`.
    pub(crate) fn identified(&mut self, peer: PeerId, remote: &Multiaddr, info: &identify::Info) {
        let mut addrs = self.filter.apply(&info.listen_addrs);
        self.connected.insert(peer, addrs.clone());
        if !self.filter.admits(remote) {
            return;
        }
        self.trust(&addrs);
        // Replacing the entry drops stale addresses, and peers that have become clients.
        self.kad.remove_peer(&peer);
        self.groups.remove(&peer);
        let group = ip_group(remote).filter(|_| self.filter.scope == Scope::Public);
        if !info.protocols.contains(&protocol(self.filter.scope))
            || group.is_some_and(|group| self.is_crowded(group))
        {
            return;
        }
        addrs.retain(|addr| !is_relayed(addr));
        for addr in addrs {
            let pending_until = match self.kad.add_address(&peer, addr) {
                kad::RoutingUpdate::Success => None,
                kad::RoutingUpdate::Pending => Some(Instant::now() + PENDING_ENTRY_TTL),
                kad::RoutingUpdate::Failed => continue,
            };
            self.groups.extend(group.map(|group| (peer, (group, pending_until))));
        }
    }

    /// For addresses that a member of this DHT has sent.
    fn trust(&self, addrs: &[Multiaddr]) {
        if self.filter.scope == Scope::Lan {
            self.resolver.trust(addrs, Trust::Private);
        }
    }

    /// Also forgets the peers that have left the table.
    fn is_crowded(&mut self, group: IpGroup) -> bool {
        let table: BTreeSet<PeerId> = self.peers().into_iter().map(|entry| entry.peer).collect();
        let now = Instant::now();
        self.groups.retain(|peer, (_, pending_until)| {
            table.contains(peer) || pending_until.is_some_and(|until| until > now)
        });
        self.groups.values().filter(|(of, _)| *of == group).count() >= MAX_PEERS_PER_IP_GROUP
    }

    /// Records in the local store that `provider` has these keys, as far as the store's limits allow.
    pub(crate) fn add_provider(&mut self, provider: &PeerAddr, keys: Vec<Vec<u8>>) {
        for key in keys {
            let (key, addresses) = (RecordKey::from(key), provider.addrs.clone());
            let record =
                kad::ProviderRecord { key, provider: provider.peer, expires: None, addresses };
            let _ = self.kad.store_mut().add_provider(record);
        }
    }

    pub(crate) fn start(
        &mut self,
        request: Request,
        results: mpsc::Sender<Progress>,
        reports_answer: bool,
    ) {
        let id = match request.clone() {
            Request::Closest(key) => self.kad.get_closest_peers(key),
            Request::Peer(peer) => self.kad.get_closest_peers(peer),
            Request::Providers(key) => {
                let key = RecordKey::from(key);
                for record in self.kad.store_mut().providers(&key) {
                    let provider = PeerAddr { peer: record.provider, addrs: record.addresses };
                    let _ = results.try_send(Progress::Peer(provider));
                }
                self.kad.get_providers(key)
            }
            Request::GetRecord(key) => self.kad.get_record(RecordKey::from(key)),
            Request::PutRecord(key, value) => {
                let Ok(id) = self.kad.put_record(kad::Record::new(key, value), kad::Quorum::All)
                else {
                    let _ = results.try_send(Progress::Outdated);
                    return;
                };
                id
            }
        };
        self.queries.push(Query { id, request, results, reports_answer, found: BTreeMap::new() });
    }

    /// Ends the queries whose callers are gone.
    pub(crate) fn cancel_abandoned(&mut self) {
        for query in self.queries.extract_if(.., |query| query.results.is_closed()) {
            if let Some(mut running) = self.kad.query_mut(&query.id) {
                running.finish();
            }
        }
    }

    /// The peers that are likely to get a record when its lookup ends. They are idle until then, and a request on a closing
    /// connection is lost.
    pub(crate) fn recipients(&self) -> Vec<PeerId> {
        let mut recipients = Vec::new();
        for query in &self.queries {
            let Request::PutRecord(key, _) = &query.request else { continue };
            let key = kad::KBucketKey::new(key.clone());
            let mut found =
                Vec::from_iter(query.found.keys().filter(|it| self.connected.contains_key(it)));
            found.sort_by_cached_key(|peer| key.distance(&kad::KBucketKey::from(**peer)));
            recipients.extend(found.into_iter().take(kad::K_VALUE.get()));
        }
        recipients
    }

    #[cfg(test)]
    pub(crate) fn forget(&mut self, peer: PeerId) {
        self.kad.remove_peer(&peer);
    }

    pub(crate) fn running_queries(&self) -> usize {
        self.queries.len()
    }

    /// Frees expired records and refreshes the routing table.
    pub(crate) fn maintain(&mut self, now: Instant) {
        self.kad.store_mut().expire(now);
        // It fails only if the table is empty.
        let _ = self.kad.bootstrap();
    }

    /// If no peer responded to a query, our own link may be down, and the entries are needed to rejoin.
    fn evict_unreachable(&mut self, ended: &kad::QueryStats) {
        let unreachable = std::mem::take(&mut self.unreachable);
        for peer in unreachable.iter().filter(|_| ended.num_successes() > 0) {
            self.kad.remove_peer(peer);
        }
    }

    fn progressed(&mut self, id: QueryId, result: QueryResult, is_last: bool) {
        let Some(at) = self.queries.iter().position(|query| query.id == id) else { return };
        if let Some(progress) = progress_of(result) {
            self.queries[at].report(progress);
        }
        if is_last {
            self.queries.swap_remove(at);
        }
    }

    /// Filters the peers of a response, and reports those that the query seeks.
    fn inspect(&mut self, id: QueryId, closer: &mut Vec<KadPeer>, providers: Vec<KadPeer>) {
        closer.truncate(MAX_RESPONSE_PEERS);
        closer.retain_mut(|peer| {
            peer.multiaddrs = self.filter.apply(&peer.multiaddrs);
            !peer.multiaddrs.is_empty()
        });
        for peer in closer.iter().chain(providers.iter().take(MAX_RESPONSE_PEERS)) {
            self.trust(&normalized(&peer.multiaddrs));
        }
        let Some(query) = self.queries.iter_mut().find(|query| query.id == id) else { return };
        if matches!(query.request, Request::PutRecord(..)) && query.found.len() < MAX_FOUND_PEERS {
            query.found.extend(closer.iter().map(|peer| (peer.node_id, peer.multiaddrs.clone())));
        }
        if std::mem::take(&mut query.reports_answer) {
            query.report(Progress::Answered);
        }
        let sought = closer
            .iter()
            .filter(|found| matches!(query.request, Request::Peer(peer) if peer == found.node_id));
        for found in providers.iter().take(MAX_RESPONSE_PEERS).chain(sought) {
            let addrs = self.filter.apply(&found.multiaddrs);
            query.report(Progress::Peer(PeerAddr { peer: found.node_id, addrs }));
        }
    }

    /// The response to `FIND_NODE`, if the key is the ID of a connected peer.
    fn find_connected(&mut self, key: &[u8], source: PeerId) -> Option<Vec<KadPeer>> {
        let node_id = PeerId::from_bytes(key).ok().filter(|target| *target != source)?;
        let multiaddrs = self.connected.get(&node_id)?.clone();
        let connection_ty = kad::ConnectionType::Connected;
        let mut peers = vec![KadPeer { node_id, multiaddrs, connection_ty }];
        let key = kad::KBucketKey::from(node_id);
        let closest = self.kad.find_closest_local_peers(&key, &source);
        peers.extend(closest.filter(|peer| peer.node_id != node_id));
        Some(peers)
    }

    /// The LAN DHT reveals private addresses, so it is served only to peers on the LAN.
    fn restrict(&self, mut handler: THandler<Kademlia>, remote: &Multiaddr) -> THandler<Kademlia> {
        if self.filter.scope == Scope::Lan && !self.filter.admits(remote) {
            handler.on_behaviour_event(ToHandler::ReconfigureMode { new_mode: kad::Mode::Client });
        }
        handler
    }
}

/// The /16 of an IPv4 address, or the /32 of an IPv6 address.
fn ip_group(addr: &Multiaddr) -> Option<IpGroup> {
    Some(match addr.ip_addr()? {
        IpAddr::V4(ip) => (false, u128::from(ip.to_bits() >> 16)),
        IpAddr::V6(ip) => (true, ip.to_bits() >> 96),
    })
}

impl NetworkBehaviour for Dht {
    type ConnectionHandler = THandler<Kademlia>;
    type ToSwarm = kad::Event;

    fn handle_established_inbound_connection(
        &mut self,
        id: ConnectionId,
        peer: PeerId,
        local: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        let handler = self.kad.handle_established_inbound_connection(id, peer, local, remote)?;
        Ok(self.restrict(handler, remote))
    }

    fn handle_pending_outbound_connection(
        &mut self,
        id: ConnectionId,
        peer: Option<PeerId>,
        addrs: &[Multiaddr],
        role: Endpoint,
    ) -> Result<Vec<Multiaddr>, ConnectionDenied> {
        let mut known = self.kad.handle_pending_outbound_connection(id, peer, addrs, role)?;
        known.extend(
            self.queries.iter().filter_map(|query| query.found.get(&peer?)).flatten().cloned(),
        );
        Ok(known)
    }

    fn handle_established_outbound_connection(
        &mut self,
        id: ConnectionId,
        peer: PeerId,
        remote: &Multiaddr,
        role: Endpoint,
        port_use: PortUse,
    ) -> Result<THandler<Self>, ConnectionDenied> {
        let handler =
            self.kad.handle_established_outbound_connection(id, peer, remote, role, port_use)?;
        Ok(self.restrict(handler, remote))
    }

    fn on_swarm_event(&mut self, event: FromSwarm) {
        match event {
            FromSwarm::ConnectionClosed(closed) if closed.remaining_established == 0 => {
                self.connected.remove(&closed.peer_id);
            }
            FromSwarm::ConnectionEstablished(opened) => {
                self.unreachable.remove(&opened.peer_id);
            }
            FromSwarm::DialFailure(DialFailure {
                peer_id: Some(peer),
                error: DialError::Transport(_) | DialError::WrongPeerId { .. },
                ..
            }) if !self.connected.contains_key(&peer) => {
                let bucket = self.kad.kbucket(peer);
                if bucket.is_some_and(|it| it.iter().any(|it| *it.node.key.preimage() == peer)) {
                    self.unreachable.insert(peer);
                }
            }
            // libp2p-kad would use these unfiltered in our provider records, and to refresh an empty table.
            FromSwarm::NewListenAddr(_) | FromSwarm::ExternalAddrConfirmed(_) => return,
            _ => {}
        }
        self.kad.on_swarm_event(event);
    }

    fn on_connection_handler_event(
        &mut self,
        source: PeerId,
        connection: ConnectionId,
        mut event: THandlerOutEvent<Self>,
    ) {
        match &mut event {
            // These would add the connection's address to the routing table.
            FromHandler::ProtocolConfirmed { endpoint }
            | FromHandler::ProtocolNotSupported { endpoint }
                if !self.filter.admits(endpoint.get_remote_address()) =>
            {
                return;
            }
            FromHandler::FindNodeRes { closer_peers, query_id }
            | FromHandler::GetRecordRes { closer_peers, query_id, .. } => {
                self.inspect(*query_id, closer_peers, Vec::new());
            }
            FromHandler::GetProvidersRes { closer_peers, provider_peers, query_id } => {
                // Taken out, because libp2p-kad would query the providers as if they were DHT servers.
                self.inspect(*query_id, closer_peers, std::mem::take(provider_peers));
            }
            FromHandler::FindNodeReq { key, request_id } => {
                if let Some(closer_peers) = self.find_connected(key, source) {
                    let event = ToHandler::FindNodeRes { closer_peers, request_id: *request_id };
                    let (peer_id, handler) = (source, NotifyHandler::One(connection));
                    self.responses.push_back(ToSwarm::NotifyHandler { peer_id, handler, event });
                    return;
                }
            }
            _ => {}
        }
        self.kad.on_connection_handler_event(source, connection, event);
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<ToSwarm<kad::Event, THandlerInEvent<Self>>> {
        if let Some(response) = self.responses.pop_front() {
            return Poll::Ready(response);
        }
        loop {
            match std::task::ready!(self.kad.poll(cx)) {
                ToSwarm::GenerateEvent(kad::Event::OutboundQueryProgressed {
                    id,
                    result,
                    step,
                    stats,
                }) => {
                    if step.last {
                        self.evict_unreachable(&stats);
                    }
                    self.progressed(id, result, step.last);
                }
                other => return Poll::Ready(other),
            }
        }
    }
}
