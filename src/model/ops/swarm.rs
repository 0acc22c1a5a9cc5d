//! The IPFS network: peers, routing, bitswap and pubsub.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::id::Cid;

/// How far a node takes part in the IPFS network.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum NetworkMode {
    /// Not at all.
    Off,
    /// It listens, and connects only to peers that are named.
    Local,
    /// It also connects to the bootstrap peers, and to those that it discovers.
    Public,
}

/// Whether peers on the internet can connect to this node.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Reachability {
    /// No peer has tested it yet; in local mode none does.
    Unknown,
    /// They can.
    Public,
    /// They cannot, so the node uses relays.
    Private,
}

/// This node on the IPFS network.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct SwarmInfo {
    /// Its peer ID there, which differs from that in the cluster.
    pub id: String,
    /// Its multiaddrs, each ending in the peer ID.
    pub addrs: Vec<String>,
    /// The setting `ipfs.network`.
    pub network: NetworkMode,
    /// Whether it gives stored blocks to any peer that asks.
    pub serves: bool,
    /// What other peers have found.
    pub reachability: Reachability,
    /// Connected peers.
    pub peers: usize,
    /// Whether a bootstrap peer has answered since the start; `None` if none is used.
    pub bootstrap_answered: Option<bool>,
    /// Peers in the routing table of the public DHT.
    pub public_dht_peers: usize,
    /// Peers in the routing table of the LAN DHT.
    pub lan_dht_peers: usize,
    /// What it announces; `None` if nothing is, or while it lists its pins after a start.
    pub announcing: Option<Announcing>,
}

/// The content that a node announces.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct Announcing {
    /// Pins.
    pub roots: usize,
    /// Their roots, files and directories.
    pub keys: usize,
    /// New keys that are queued.
    pub queued: usize,
    /// Whether part of the key space is due and not yet announced.
    pub is_sweeping: bool,
}

impl SwarmInfo {
    /// Why a public node can't find content, if it can't.
    pub fn warning(&self) -> Option<&'static str> {
        match (self.network, self.bootstrap_answered) {
            (NetworkMode::Public, Some(false)) => {
                Some("no IPFS bootstrap peer has answered; check ipfs.bootstrap and the firewall")
            }
            (NetworkMode::Public, None) if self.peers == 0 => Some(
                "this node has no IPFS peer; list some in ipfs.bootstrap, or set it to auto for the well-known ones",
            ),
            _ => None,
        }
    }
}

/// One IPFS peer.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PeerRequest {
    /// A peer ID, or a multiaddr that ends in `/p2p/PEER_ID`.
    pub peer: String,
}

/// An IPFS peer and its addresses.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct PeerAddrs {
    /// Its peer ID.
    pub peer: String,
    /// Its multiaddrs without the peer ID; empty if none is known.
    pub addrs: Vec<String>,
}

/// An answered ping.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct RoundTrip {
    /// The ID of the peer that answered.
    pub peer: String,
    /// From sending the ping to receiving its echo, in nanoseconds.
    pub time_ns: u64,
}

/// A connected IPFS peer.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct SwarmPeer {
    /// Its peer ID.
    pub peer: String,
    /// The remote address of its oldest connection.
    pub addr: String,
    /// Whether the peer opened that connection.
    pub inbound: bool,
    /// The software that it claims to run; `None` until it has said so.
    pub agent: Option<String>,
    /// The round-trip time of the last ping, in milliseconds.
    pub latency_ms: Option<u64>,
    /// Bytes from it since it connected.
    pub received_bytes: u64,
    /// Bytes to it since it connected.
    pub sent_bytes: u64,
}

/// The connected IPFS peers.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct SwarmPeerList {
    /// Sorted by peer ID.
    pub items: Vec<SwarmPeer>,
}

/// A search for the peers that announce a block.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ProvidersRequest {
    /// The block.
    pub cid: Cid,
    /// The search ends at this many, from 1 to 100; by default 20.
    #[serde(default)]
    pub limit: Option<usize>,
}

/// The peers that announce a block.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct ProviderList {
    /// In the order in which they were found.
    pub items: Vec<PeerAddrs>,
}

/// The result of a lookup in the DHT.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct ClosestPeers {
    /// Up to 20 peers of each DHT, all of which responded.
    pub items: Vec<PeerAddrs>,
}

/// Where a block was announced.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct Announced {
    /// The block.
    pub cid: Cid,
    /// Whether a peer of the public DHT got the announcement.
    pub public_dht: bool,
    /// Whether a peer of the LAN DHT did.
    pub lan_dht: bool,
}

/// Bitswap's state, and its totals since the IPFS swarm started.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct BitswapStats {
    /// Blocks received, including duplicate and wrong ones.
    pub blocks_received: u64,
    /// Their size.
    pub bytes_received: u64,
    /// Blocks that were no longer wanted when they arrived.
    pub duplicate_blocks: u64,
    /// Blocks that matched no request to their sender.
    pub wrong_blocks: u64,
    /// Requests that were not answered in time.
    pub timeouts: u64,
    /// Blocks sent.
    pub blocks_sent: u64,
    /// Their size.
    pub bytes_sent: u64,
    /// Blocks that this node wants now.
    pub wants: u64,
    /// Wants of other peers that wait for their turn or for a block.
    pub queued_wants: u64,
    /// Wants of other peers that were dropped because a queue was full.
    pub dropped_wants: u64,
    /// Connected peers that may speak bitswap.
    pub peers: usize,
}

/// Whose wants to list.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WantlistRequest {
    /// An IPFS peer's ID; by default this node.
    #[serde(default)]
    pub peer: Option<String>,
}

/// Blocks that are wanted through bitswap.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct Wantlist {
    /// For a peer, only the wants that this node has queued.
    pub items: Vec<Cid>,
}

/// A pubsub topic.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TopicRequest {
    /// Its name.
    pub topic: String,
}

/// A message to publish.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TopicPublishRequest {
    /// The topic's name.
    pub topic: String,
    /// The payload in base64; at most 512 KiB, so that it fits a request.
    pub data: String,
}

/// A message of a topic.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct TopicMessage {
    /// The peer ID of its author, who signed it.
    pub from: String,
    /// The topic's name.
    pub topic: String,
    /// The payload in base64.
    pub data: String,
}

/// One line of a subscription.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum TopicLine {
    /// A message has arrived.
    Message(TopicMessage),
    /// The subscription has ended.
    Failed {
        /// Why.
        error: crate::proto::OperationFailure,
    },
}

/// The topics that this node subscribes to.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct TopicList {
    /// Their names, sorted.
    pub items: Vec<String>,
}

/// The connected peers that subscribe to a topic.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct TopicPeers {
    /// Their peer IDs, sorted.
    pub items: Vec<String>,
}
