//! Bitswap 1.2, 1.1 and 1.0 as a libp2p behaviour: fetches blocks for sessions, and serves a [`BlockSource`].
//!
//! The decisions are in [`ipfs_kit_core::content::bitswap`], and [`Behaviour`] carries out their effects. The swarm's task does
//! nothing slow: connections encode and decode on their own tasks, and hashing and store reads use the blocking pool.

use std::collections::{BTreeMap, VecDeque};
use std::pin::Pin;
use std::sync::Arc;
use std::task::Waker;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use ipfs_kit_content::cid::{Cid, verifiable};
use ipfs_kit_content::hash::IDENTITY;
use ipfs_kit_content::limits::MAX_BLOCK_LEN_BYTES;
use ipfs_kit_core::content::bitswap::client::{self, Client};
use ipfs_kit_core::content::bitswap::server::{self, Server};
use libp2p::PeerId;
use libp2p::swarm::ToSwarm;
use tokio::sync::Semaphore;
use tokio::time::{Instant, Sleep};

mod effects;
mod elsewhere;
mod handler;
mod inbound;
mod missing;
mod outbound;
mod peers;
mod protocol;
mod serve;
#[cfg(test)]
mod tests;
pub mod wire;

pub use ipfs_kit_core::content::bitswap::client::SessionId;

/// Most CIDs in [`Stat::wantlist`].
const STAT_WANTS_MAX: usize = 1_024;

/// The blocks that this node serves. The implementation applies the denylist.
pub trait BlockSource: Send + Sync + 'static {
    /// The size of a stored block, which may be a denied one. It is called on the swarm's task and must not wait.
    fn size(&self, cid: &Cid) -> Option<u64>;
    /// Whether peers may be told that a stored block is here. It may block the thread.
    fn allows(&self, _cid: &Cid) -> bool {
        true
    }
    /// The bytes of a block that is served. It may block the thread.
    fn read(&self, cid: &Cid) -> Option<Bytes>;

    /// Whether [`BlockSource::locate`] may find anything. It must not wait.
    fn can_fetch(&self) -> bool {
        false
    }

    /// The sizes of those of these blocks that are not stored, and can be fetched.
    fn locate(&self, _cids: Vec<Cid>) -> BoxFuture<'_, Vec<(Cid, u64)>> {
        Box::pin(async { Vec::new() })
    }

    /// The first of such blocks and some of the others, which may be denied ones.
    fn fetch(&self, _cids: Vec<Cid>) -> BoxFuture<'_, Vec<(Cid, Bytes)>> {
        Box::pin(async { Vec::new() })
    }
}

/// The settings of a [`Behaviour`].
#[derive(Clone, Default)]
pub struct Config {
    /// `None` makes the node a client only, which answers wants with DONT_HAVE.
    pub source: Option<Arc<dyn BlockSource>>,
    /// The upload limit for all peers together; 0 is unlimited.
    pub bandwidth_bytes_per_s: u64,
}

/// What a [`Behaviour`] reports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A wanted block has arrived, which ends the want.
    Block {
        /// The session that wanted it.
        session: SessionId,
        /// The CID under which the session wanted it.
        cid: Cid,
        /// Verified. It holds the receive memory of its whole message, so copy it in order to keep it.
        data: Bytes,
        /// The sender.
        from: PeerId,
    },
    /// No connected peer delivers a block. It repeats with a backoff; answer with [`Behaviour::add_provider`].
    FindProviders {
        /// The session that lacks a source.
        session: SessionId,
        /// The missing block, or the session's first.
        cid: Cid,
    },
    /// A peer sent a wrong block or an invalid message, and is being disconnected.
    Misbehaved {
        /// The sender.
        peer: PeerId,
        /// What it sent, for the log.
        reason: String,
    },
}

/// The current state, and totals since the start.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stat {
    /// Blocks received, including duplicate and wrong ones.
    pub blocks_received: u64,
    /// The size of those blocks.
    pub bytes_received: u64,
    /// Blocks that were no longer wanted when they arrived.
    pub duplicate_blocks: u64,
    /// The size of those blocks.
    pub duplicate_bytes: u64,
    /// Blocks that matched no request to their sender.
    pub wrong_blocks: u64,
    /// Block requests that were not answered in time.
    pub timeouts: u64,
    /// Blocks sent.
    pub blocks_sent: u64,
    /// The size of those blocks.
    pub bytes_sent: u64,
    /// Wants of other peers that are queued or wait for a block.
    pub queued_wants: u64,
    /// Wants of other peers that were dropped because a queue was full.
    pub dropped_wants: u64,
    /// Open sessions.
    pub sessions: u64,
    /// Blocks that this node wants.
    pub wants: u64,
    /// The oldest of them, at most 1,024.
    pub wantlist: Vec<Cid>,
    /// Connected peers, except those known not to speak Bitswap.
    pub peers: Vec<PeerId>,
}

/// The Bitswap client and server of one swarm. It must be polled in a Tokio runtime.
pub struct Behaviour {
    client: Client<PeerId>,
    server: Server<PeerId>,
    client_needs_tick: bool,
    server_needs_tick: bool,
    source: Option<Arc<dyn BlockSource>>,
    peers: BTreeMap<PeerId, peers::Peer>,
    /// The peer with which the next recheck of missing blocks starts; `None` is the first.
    recheck_from: Option<PeerId>,
    actions: VecDeque<ToSwarm<Event, (handler::Channel, outbound::Outgoing)>>,
    /// The peers for which blocks are being located.
    deferred: BTreeMap<PeerId, elsewhere::Deferred>,
    /// The server's batches and those lookups, while they are in flight.
    batches: FuturesUnordered<BoxFuture<'static, serve::Progress>>,
    readers: Arc<Semaphore>,
    receive_memory: Arc<Semaphore>,
    /// Time 0 of the state machines.
    started: Instant,
    timer: Option<Pin<Box<Sleep>>>,
    waker: Option<Waker>,
}

impl Behaviour {
    /// Starts without sessions or peers.
    pub fn new(config: Config) -> Self {
        Self {
            client: Client::default(),
            server: Server::new(config.bandwidth_bytes_per_s, config.source.is_some()),
            client_needs_tick: false,
            server_needs_tick: false,
            source: config.source,
            peers: BTreeMap::new(),
            recheck_from: None,
            deferred: BTreeMap::new(),
            actions: VecDeque::new(),
            batches: FuturesUnordered::new(),
            readers: Arc::new(Semaphore::new(serve::READERS)),
            receive_memory: Arc::new(Semaphore::new(inbound::SHARED_BYTES)),
            started: Instant::now(),
            timer: None,
            waker: None,
        }
    }

    /// See [`Client::after_restart`].
    #[must_use]
    pub fn after_restart(self) -> Self {
        Self { client: Client::after_restart(), ..self }
    }

    /// Fetches blocks, the most urgent first, and opens the session on first use.
    ///
    /// A want never fails, so the caller limits how many are open and for how long. A few hundred keep a fast peer busy.
    /// Identity CIDs and CIDs that cannot be verified are ignored.
    pub fn want(&mut self, session: SessionId, mut cids: Vec<Cid>) {
        cids.retain(|cid| cid.hash().code() != IDENTITY && verifiable(cid).is_ok());
        self.step_client(client::Input::Want(session, cids));
    }

    /// Withdraws wants. A block that has already arrived may still be reported.
    pub fn cancel(&mut self, session: SessionId, cids: Vec<Cid>) {
        self.step_client(client::Input::Cancel(session, cids));
    }

    /// Ends a session and withdraws its wants.
    pub fn close(&mut self, session: SessionId) {
        self.step_client(client::Input::Close(session));
    }

    /// Makes a peer a source of the session once it is connected. The caller dials it.
    pub fn add_provider(&mut self, session: SessionId, peer: PeerId) {
        self.step_client(client::Input::Provider(session, peer));
    }

    /// Answers the peers that wait for these blocks, which the source now serves.
    fn stored(&mut self, cids: Vec<Cid>) {
        for cid in cids {
            for (want, wanted) in self.server.waiting_for(&cid) {
                if let Some(size) = self.size(&wanted) {
                    self.step_server(server::Input::Available(want, size));
                }
            }
        }
    }

    /// The statistics for `bitswap stat`.
    pub fn stat(&self) -> Stat {
        let (received, sent) = (self.client.counters(), self.server.counters());
        let active = self.peers.iter().filter(|(_, peer)| peer.is_active());
        Stat {
            blocks_received: received.blocks,
            bytes_received: received.bytes,
            duplicate_blocks: received.duplicate_blocks,
            duplicate_bytes: received.duplicate_bytes,
            wrong_blocks: received.wrong_blocks,
            timeouts: received.timeouts,
            blocks_sent: sent.blocks,
            bytes_sent: sent.bytes,
            queued_wants: self.server.queued() as u64,
            dropped_wants: sent.dropped_wants,
            sessions: self.client.sessions() as u64,
            wants: self.client.wantlist().len() as u64,
            wantlist: self.client.wantlist().take(STAT_WANTS_MAX).collect(),
            peers: active.map(|(id, _)| *id).collect(),
        }
    }

    /// What this node wants, or what it has queued of a peer's wants.
    pub fn wantlist(&self, peer: Option<PeerId>) -> Vec<Cid> {
        match peer {
            Some(peer) => self.server.wantlist(peer),
            None => self.client.wantlist().collect(),
        }
    }

    /// A larger block would make its receiver disconnect us.
    fn size(&self, cid: &Cid) -> Option<u64> {
        self.source.as_ref()?.size(cid).filter(|size| *size <= MAX_BLOCK_LEN_BYTES as u64)
    }
}
