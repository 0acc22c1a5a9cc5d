//! The IPFS swarm behind its port.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use data_encoding::BASE64;
use futures_util::future::{join, join_all};
use futures_util::stream::{self, BoxStream, StreamExt};
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::ports::swarm::{Answer, NameLookup, Session, Swarm};
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::ipns::Name;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{
    Announced, BitswapStats, NetworkMode, PeerAddrs, Reachability, RoundTrip, SwarmInfo, SwarmPeer,
    TopicMessage,
};
use ipfs_kit_ipfs::{
    self as ipfs, AddrError, Error, Handle, Message, PeerAddr, PeerInfo, Validator,
};

use crate::routing::Routers;

mod records;
mod served;

pub use records::RecordValidator;
pub use served::ServedBlocks;

/// The longest text that is parsed as a peer's address.
const PEER_LEN_BYTES_MAX: usize = 1024;
/// Responses that end the lookup of a name, as in Kubo.
const NAME_QUORUM: usize = 16;

/// The swarm of a node, across its restarts.
pub struct Libp2pSwarm {
    network: NetworkMode,
    serves: bool,
    routers: Option<Routers>,
    handle: Shared<Option<Handle>>,
}

fn failure(error: Error) -> Failure {
    let (code, hint) = match &error {
        Error::Stopped | Error::ListenerClosed(_) => {
            (Code::NotReady, "try again; `actors` shows its last error")
        }
        Error::Unanswered => return no_dht_peer("the lookup failed"),
        Error::Disabled(_) => (Code::NotRunning, "see the ipfs settings"),
        Error::Dial { .. } | Error::Ping { .. } => {
            (Code::Unavailable, "check the address, and that the peer is up")
        }
        Error::InvalidRecord(_) | Error::OutdatedRecord => (Code::Content, "nothing was changed"),
        Error::Limit { .. } => (Code::TooLarge, "nothing was changed"),
        Error::Pubsub(_) => (Code::Busy, "try again in a moment"),
    };
    Failure::new(code, error.to_string()).hint(hint)
}

/// libp2p does not read a peer ID that is written as a CID.
fn with_base58_id(address: &str) -> String {
    let (before, id) = address.split_at(address.rfind('/').map_or(0, |at| at + 1));
    Name::parse(id).map_or_else(|| address.to_owned(), |id| format!("{before}{}", id.peer_id()))
}

fn parse(peer: &str) -> Result<PeerAddr, Failure> {
    let parsed = match peer.len() <= PEER_LEN_BYTES_MAX {
        true => with_base58_id(peer.trim()).parse().map_err(|error: AddrError| error.to_string()),
        false => Err(format!("a peer's address has at most {PEER_LEN_BYTES_MAX} bytes")),
    };
    parsed.map_err(|reason| {
        Failure::new(Code::Usage, reason).hint("`id` on the other node prints its addresses")
    })
}

/// Checks the address of an IPFS peer.
pub fn check_peer(peer: &str) -> Result<(), Failure> {
    parse(peer).map(drop)
}

fn described(peer: &PeerAddr) -> PeerAddrs {
    PeerAddrs {
        peer: peer.peer.to_string(),
        addrs: peer.addrs.iter().map(ToString::to_string).collect(),
    }
}

fn connected(info: PeerInfo) -> SwarmPeer {
    SwarmPeer {
        peer: info.peer.to_string(),
        addr: info.addr.to_string(),
        inbound: info.is_inbound,
        agent: info.agent,
        latency_ms: info.latency.map(|latency| latency.as_millis() as u64),
        received_bytes: info.received_bytes,
        sent_bytes: info.sent_bytes,
    }
}

fn no_dht_peer(what: &str) -> Failure {
    Failure::new(Code::Unavailable, format!("{what}: no DHT peer could be reached"))
        .hint("connect to one with `swarm.connect`, or set ipfs.bootstrap, for example to auto")
}

async fn not_announced(handle: &Handle) -> Failure {
    match handle.lacks_public_address().await {
        Ok(true) => Failure::new(
            Code::Unavailable,
            "nothing was announced: this node knows no public address of its own",
        )
        .hint("wait until peers have confirmed one, or set ipfs.advertise"),
        _ => no_dht_peer("nothing was announced"),
    }
}

fn dht_key(name: &Name) -> Vec<u8> {
    [b"/ipns/".as_slice(), name.cid().hash().to_bytes().as_slice()].concat()
}

impl Libp2pSwarm {
    /// Every request fails until it has a handle.
    pub fn new(network: NetworkMode, serves: bool, routers: Option<Routers>) -> Arc<Self> {
        Arc::new(Self { network, serves, routers, handle: Shared::default() })
    }

    /// Directs requests to this run of the swarm.
    pub fn attach(&self, handle: Handle) {
        self.handle.write(|attached| *attached = Some(handle));
    }

    fn ask<T, F>(&self, request: impl FnOnce(Handle) -> F) -> Answer<'_, T>
    where
        F: Future<Output = Result<T, Failure>> + Send + 'static,
    {
        let asking = self.handle.read(Clone::clone).map(request);
        Box::pin(async move { asking.ok_or_else(|| failure(Error::Stopped))?.await })
    }

    /// The failure of a search to which neither a DHT peer nor a router responded.
    fn unanswered(&self, what: &str) -> Failure {
        let mut failure = no_dht_peer(what);
        if self.routers.is_none() {
            return failure;
        }
        failure.message.push_str(", and every router failed");
        failure.hint("check ipfs.routers; the node's log has each router's error")
    }
}

impl Swarm for Libp2pSwarm {
    fn info(&self) -> Answer<'_, SwarmInfo> {
        let (network, serves) = (self.network, self.serves);
        self.ask(|handle| async move {
            let status = handle.status().await.map_err(failure)?;
            let id = status.id;
            Ok(SwarmInfo {
                id: id.to_string(),
                addrs: status.addrs.iter().map(|addr| format!("{addr}/p2p/{id}")).collect(),
                network,
                serves,
                reachability: match status.reachability {
                    ipfs::Reachability::Unknown => Reachability::Unknown,
                    ipfs::Reachability::Public => Reachability::Public,
                    ipfs::Reachability::Private => Reachability::Private,
                },
                peers: status.peers,
                bootstrap_answered: status.bootstrap_answered,
                public_dht_peers: status.public_dht.map_or(0, |dht| dht.peers),
                lan_dht_peers: status.lan_dht.map_or(0, |dht| dht.peers),
                announcing: None,
            })
        })
    }

    fn connect(&self, peer: String) -> Answer<'_, PeerAddrs> {
        self.ask(|handle| async move {
            let unlisted = |reason| {
                Failure::new(Code::Unavailable, format!("the name lists no peer: {reason}"))
                    .hint("check its TXT records below _dnsaddr")
            };
            let peers = match peer.strip_prefix("/dnsaddr/").filter(|name| !name.contains('/')) {
                Some(name) => handle.listed_peers(name).await.map_err(unlisted)?,
                None => vec![parse(&peer)?],
            };
            let dials = Vec::from_iter(peers.iter().map(|peer| handle.connect(peer.clone())));
            let results = join_all(dials).await.into_iter().zip(&peers);
            let (result, peer) = results
                .min_by_key(|it| it.0.is_err())
                .ok_or_else(|| unlisted("no record has a peer ID".into()))?;
            result.map(|()| described(peer)).map_err(failure)
        })
    }

    fn disconnect(&self, peer: String) -> Answer<'_, PeerAddrs> {
        self.ask(|handle| async move {
            let peer = parse(&peer)?;
            match handle.disconnect(peer.peer).await.map_err(failure)? {
                true => Ok(described(&peer)),
                false => {
                    Err(Failure::new(Code::NotFound, format!("{} is not connected", peer.peer))
                        .hint("`swarm.peers` lists the connected peers"))
                }
            }
        })
    }

    fn ping(&self, peer: String) -> Answer<'_, RoundTrip> {
        self.ask(|handle| async move {
            let target = parse(&peer)?;
            let peer = target.peer;
            handle.connect(target).await.map_err(failure)?;
            let time = handle.ping(peer).await.map_err(failure)?;
            Ok(RoundTrip { peer: peer.to_string(), time_ns: time.as_nanos() as u64 })
        })
    }

    fn peers(&self) -> Answer<'_, Vec<SwarmPeer>> {
        self.ask(|handle| async move {
            Ok(handle.peers().await.map_err(failure)?.into_iter().map(connected).collect())
        })
    }

    fn find_providers(&self, cid: Cid, limit: usize) -> Answer<'_, Vec<PeerAddrs>> {
        let search = self.ask(|handle| async move { Ok(handle.find_providers(cid, limit).await) });
        Box::pin(async move {
            let is_routed = || self.routers.as_ref().is_some_and(|it| it.has_answered(&cid));
            match search.await? {
                Err(Error::Unanswered) if is_routed() => Ok(Vec::new()),
                Err(Error::Unanswered) => Err(self.unanswered("providers can't be looked up")),
                found => Ok(found.map_err(failure)?.iter().map(described).collect()),
            }
        })
    }

    fn find_peer(&self, peer: String) -> Answer<'_, PeerAddrs> {
        Box::pin(async move {
            let peer = parse(&peer)?.peer;
            let search =
                self.ask(|handle| async move { handle.find_peer(peer).await.map_err(failure) });
            if let Some(found) = search.await? {
                return Ok(described(&found));
            }
            Err(Failure::new(Code::NotFound, format!("the DHT has no address of {peer}"))
                .hint("the peer may be down, or not on this network"))
        })
    }

    fn closest_peers(&self, peer: String) -> Answer<'_, Vec<PeerAddrs>> {
        self.ask(|handle| async move {
            let peer = parse(&peer)?.peer;
            let found = handle.closest_peers(peer).await.map_err(failure)?;
            let found: Vec<PeerAddrs> = found.iter().map(described).collect();
            if found.is_empty() { Err(no_dht_peer("the lookup failed")) } else { Ok(found) }
        })
    }

    fn provide(&self, cid: Cid) -> Answer<'_, Announced> {
        self.ask(|handle| async move {
            let provided = handle.provide(vec![cid]).await.map_err(failure)?;
            let (public_dht, lan_dht) = (provided.public > 0, provided.lan > 0);
            match (provided.keys, public_dht || lan_dht) {
                (0, _) => Err(Failure::new(Code::Usage, format!("the DHT can't store {cid}"))
                    .hint("its hash is inline or too long, so it needs no announcement")),
                (_, false) => Err(not_announced(&handle).await),
                (_, true) => Ok(Announced { cid: cid.into(), public_dht, lan_dht }),
            }
        })
    }

    fn provide_all(&self, cids: Vec<Cid>) -> Answer<'_, (bool, Vec<u64>)> {
        self.ask(|handle| async move {
            let provided = handle.provide(cids).await.map_err(failure)?;
            match provided.keys > 0 && provided.public + provided.lan == 0 {
                true => Err(not_announced(&handle).await),
                false => Ok((provided.public > 0, provided.missed)),
            }
        })
    }

    fn position(&self, cid: &Cid) -> u64 {
        ipfs::position(cid)
    }

    fn get_name(&self, name: Name, within: Duration) -> Answer<'_, NameLookup> {
        let search = self.ask(|handle| async move {
            handle.get_records(dht_key(&name), NAME_QUORUM, within).await.map_err(failure)
        });
        Box::pin(async move {
            let routed = async {
                match &self.routers {
                    Some(routers) => routers.get_name(name, within).await,
                    None => None,
                }
            };
            let (of_dht, of_routers) = join(search, routed).await;
            let (of_dht, has_dht_answered) = of_dht?;
            let may_be_stale = !has_dht_answered && of_routers.is_none();
            let records = of_dht.into_iter().chain(of_routers.unwrap_or_default());
            let best = records.max_by(|a, b| RecordValidator.compare(&dht_key(&name), a, b));
            if best.is_none() && may_be_stale {
                return Err(self.unanswered("the name can't be looked up"));
            }
            Ok(NameLookup { record: best.map(Bytes::from), may_be_stale })
        })
    }

    fn put_name(&self, name: Name, record: Bytes) -> Answer<'_, usize> {
        let routers = self.routers.clone();
        self.ask(|handle| async move {
            let routed = async {
                match &routers {
                    Some(routers) => Some(routers.put_name(name, record.clone()).await),
                    None => None,
                }
            };
            let (peers, routed) =
                join(handle.put_record(dht_key(&name), record.to_vec()), routed).await;
            let nobody = |message: &str| Failure::new(Code::Unavailable, message.to_owned());
            match (peers.map_err(failure)?, routed) {
                (0, None) => Err(nobody("no DHT peer took the record")),
                (0, Some(0)) => Err(nobody("no DHT peer and no router took the record")),
                (peers, _) => Ok(peers),
            }
        })
    }

    fn bitswap_stats(&self) -> Answer<'_, BitswapStats> {
        self.ask(|handle| async move {
            let stat = handle.bitswap_stat().await.map_err(failure)?;
            Ok(BitswapStats {
                blocks_received: stat.blocks_received,
                bytes_received: stat.bytes_received,
                duplicate_blocks: stat.duplicate_blocks,
                wrong_blocks: stat.wrong_blocks,
                timeouts: stat.timeouts,
                blocks_sent: stat.blocks_sent,
                bytes_sent: stat.bytes_sent,
                wants: stat.wants,
                queued_wants: stat.queued_wants,
                dropped_wants: stat.dropped_wants,
                peers: stat.peers.len(),
            })
        })
    }

    fn wantlist(&self, peer: Option<String>) -> Answer<'_, Vec<Cid>> {
        self.ask(|handle| async move {
            let peer = peer.as_deref().map(parse).transpose()?.map(|it| it.peer);
            handle.wantlist(peer).await.map_err(failure)
        })
    }

    fn session(&self, origins: Vec<String>) -> Answer<'_, Box<dyn Session>> {
        let parsed = |origin: &String| {
            parse(origin)
                .inspect_err(|error| tracing::warn!(?origin, error.message, "an origin is ignored"))
                .ok()
        };
        let origins = origins.iter().filter_map(parsed).collect();
        self.ask(|handle| async move {
            let session = handle.session(origins).await.map_err(failure)?;
            Ok(Box::new(BitswapSession(session)) as Box<dyn Session>)
        })
    }

    fn publish(&self, topic: String, data: Bytes) -> Answer<'_, ()> {
        self.ask(|handle| async move { handle.publish(topic, data).await.map_err(failure) })
    }

    fn subscribe(&self, topic: String) -> Answer<'_, BoxStream<'static, TopicMessage>> {
        self.ask(|handle| async move {
            let subscription = handle.subscribe(topic).await.map_err(failure)?;
            let messages = stream::unfold(subscription, |mut subscription| async move {
                let Message { from, topic, data, .. } = subscription.next().await?;
                let (from, data) = (from.to_string(), BASE64.encode(&data));
                Some((TopicMessage { from, topic, data }, subscription))
            });
            Ok(messages.boxed())
        })
    }

    fn topics(&self) -> Answer<'_, Vec<String>> {
        self.ask(|handle| async move { handle.topics().await.map_err(failure) })
    }

    fn topic_peers(&self, topic: String) -> Answer<'_, Vec<String>> {
        self.ask(|handle| async move {
            let peers = handle.topic_peers(Some(topic)).await.map_err(failure)?;
            Ok(peers.iter().map(ToString::to_string).collect())
        })
    }
}

struct BitswapSession(ipfs::Session);

impl Session for BitswapSession {
    fn want(&mut self, cids: Vec<Cid>) -> Answer<'_, ()> {
        Box::pin(async move { self.0.want(cids).await.map_err(failure) })
    }

    fn outstanding(&self) -> usize {
        self.0.outstanding()
    }

    fn next(&mut self) -> Answer<'_, (Cid, Bytes)> {
        Box::pin(async move {
            self.0.next().await.map(|block| (block.cid, block.data)).map_err(failure)
        })
    }
}
