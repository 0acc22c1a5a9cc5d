//! What every network promises its node, as checks that run against the real and the simulated one, so that the
//! simulation can't be kinder than the world.
//!
//! They know nothing but the ports. Each waits for what has to happen, and fails when it does not within
//! `PATIENCE`.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::ops::ControlFlow::{self, Break, Continue};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::future::{AbortHandle, BoxFuture, abortable};
use futures_util::stream::FuturesUnordered;
use ipfs_kit_core::id::{NodeId, PeerKey};
use ipfs_kit_core::member::{RaftStanding, Role};
use ipfs_kit_core::proto::Topic;
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::time::timeout;

use super::{CallError, Inbound, Keep, Network, PeerEntry, Peers, Registry, Verdict};

mod calls;
mod frames;
mod gossip;
mod members;

/// Longer than anything takes, on a busy machine too.
const PATIENCE: Duration = Duration::from_secs(60);
/// Networks that one check starts at most.
const STARTS_MAX: usize = 16;

/// The network of a machine on which nothing runs yet.
pub struct Site {
    /// The identity that it proves to others.
    pub key: PeerKey,
    /// What starts it.
    pub network: Arc<dyn Network>,
    /// What a node does with it.
    pub peers: Arc<dyn Peers>,
}

/// Where the checks run.
pub trait World {
    /// Another machine of the same cluster.
    fn site(&mut self) -> Site;

    /// Who takes connections and never says a word: its identity and its address.
    fn silent(&mut self) -> (PeerKey, String);
}

/// Runs every check, each on machines of its own.
///
/// # Panics
/// When a network breaks a promise.
pub async fn check(world: &mut dyn World) {
    calls::check(world).await;
    frames::check(world).await;
    gossip::check(world).await;
    members::check(world).await;
}

type Driver = BoxFuture<'static, ()>;

/// Runs one check with some nodes whose networks are up, and who know nobody.
async fn with<const N: usize>(world: &mut dyn World, check: impl AsyncFnOnce([Node; N])) {
    let (drivers, begun) = mpsc::channel(STARTS_MAX);
    let play = async {
        let mut nodes = Vec::new();
        for number in 1..=N as u64 {
            nodes.push(Node::start(NodeId(number), world.site(), drivers.clone()).await);
        }
        let nodes = nodes.try_into().unwrap_or_else(|_| unreachable!("there are as many"));
        check(nodes).await;
    };
    tokio::select! {
        biased;
        never = drive(begun) => match never {},
        () = play => {}
    }
}

/// As [`with`], and all of them are members and connected.
async fn with_members<const N: usize>(world: &mut dyn World, check: impl AsyncFnOnce([Node; N])) {
    with(world, async |mut nodes: [Node; N]| {
        connect(&mut nodes).await;
        check(nodes).await;
    })
    .await;
}

/// Keeps the networks running.
async fn drive(mut begun: mpsc::Receiver<Driver>) -> Infallible {
    let mut running = FuturesUnordered::new();
    loop {
        tokio::select! {
            biased;
            Some(driver) = begun.recv() => running.push(driver),
            Some(()) = running.next(), if !running.is_empty() => {}
            else => std::future::pending().await,
        }
    }
}

/// Makes all of them members for each other, and waits until they are connected.
async fn connect(nodes: &mut [Node]) {
    let members: Vec<PeerEntry> = nodes.iter().map(|node| node.master(Keep::Connected)).collect();
    nodes.iter().for_each(|node| node.know(&members));
    for node in nodes {
        for other in members.iter().map(|member| member.node) {
            if other != node.id {
                node.until_connected(other).await;
            }
        }
    }
}

/// A node as its network sees it.
struct Node {
    id: NodeId,
    key: PeerKey,
    network: Arc<dyn Network>,
    peers: Arc<dyn Peers>,
    drivers: mpsc::Sender<Driver>,
    running: AbortHandle,
    inbound: mpsc::Receiver<Inbound>,
    /// What came while something else was awaited, in order.
    passed: VecDeque<Inbound>,
    frames: Arc<Frames>,
}

/// Frames that came in.
#[derive(Default)]
struct Frames {
    taken: Mutex<VecDeque<(NodeId, Bytes)>>,
    news: Notify,
}

/// A call that came in.
struct Asked {
    from: NodeId,
    request: Bytes,
    reply: oneshot::Sender<Bytes>,
}

/// A gossip message that came in.
struct Heard {
    author: NodeId,
    topic: Topic,
    message: Bytes,
    verdict: oneshot::Sender<Verdict>,
}

impl Asked {
    /// Answers with the question.
    fn echo(self) {
        self.reply.send(self.request).expect("the caller waits");
    }
}

impl Frames {
    fn take(&self, from: NodeId, frame: Bytes) {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner).push_back((from, frame));
        self.news.notify_one();
    }

    fn is_empty(&self) -> bool {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner).is_empty()
    }

    /// The next frame; there is one reader.
    async fn next(&self) -> (NodeId, Bytes) {
        loop {
            let next = self.taken.lock().unwrap_or_else(PoisonError::into_inner).pop_front();
            match next {
                Some(next) => return next,
                None => self.news.notified().await,
            }
        }
    }
}

impl Node {
    async fn start(id: NodeId, site: Site, drivers: mpsc::Sender<Driver>) -> Self {
        let Site { key, network, peers } = site;
        let frames = Arc::new(Frames::default());
        let sink = Arc::clone(&frames);
        peers.hand_frames_to(Arc::new(move |from, frame| sink.take(from, frame)));
        let (running, inbound) = begin(&*network, &drivers).await;
        let passed = VecDeque::new();
        Self { id, key, network, peers, drivers, running, inbound, passed, frames }
    }

    /// Ends the network without a word, as a crash does.
    fn stop(&self) {
        self.running.abort();
    }

    /// Starts a network that was stopped.
    async fn start_again(&mut self) {
        (self.running, self.inbound) = begin(&*self.network, &self.drivers).await;
        self.passed.clear();
    }

    /// Its entry in others' registries.
    fn master(&self, keep: Keep) -> PeerEntry {
        let (role, raft) = (Role::Master, RaftStanding::Voter);
        PeerEntry { node: self.id, key: self.key, role, raft, addrs: self.peers.listening(), keep }
    }

    /// The same without a place in Raft.
    fn worker(&self, keep: Keep) -> PeerEntry {
        PeerEntry { role: Role::Worker, raft: RaftStanding::None, ..self.master(keep) }
    }

    fn know(&self, members: &[PeerEntry]) {
        let peers = members.to_vec();
        self.peers.set_registry(Registry { me: Some(self.id), peers, ..Registry::default() });
    }

    /// Waits until what it was told last of the members counts. Who calls somebody new relies on that, and so a call
    /// to the node itself, which is among them and never reached, ends after it.
    async fn registry_is_in_force(&self) {
        let answer = self.call(self.id, "is it me?").await;
        assert!(matches!(answer, Err(CallError::Unreachable { .. })), "{answer:?}");
    }

    fn call(&self, to: NodeId, request: &str) -> BoxFuture<'static, Result<Bytes, CallError>> {
        self.peers.call(to, Bytes::copy_from_slice(request.as_bytes()), PATIENCE)
    }

    /// Waits for something that comes in; the rest keeps its order.
    async fn until<T>(
        &mut self,
        what: &str,
        mut pick: impl FnMut(Inbound) -> ControlFlow<T, Inbound>,
    ) -> T {
        let mut before = VecDeque::new();
        while let Some(event) = self.passed.pop_front() {
            match pick(event) {
                Break(picked) => {
                    before.append(&mut self.passed);
                    self.passed = before;
                    return picked;
                }
                Continue(event) => before.push_back(event),
            }
        }
        self.passed = before;
        loop {
            let event = timeout(PATIENCE, self.inbound.recv()).await;
            let event = event.unwrap_or_else(|_| panic!("{what} never came to {}", self.id));
            match pick(event.unwrap_or_else(|| panic!("{} went down before {what}", self.id))) {
                Break(picked) => return picked,
                Continue(event) => self.passed.push_back(event),
            }
        }
    }

    async fn until_connected(&mut self, to: NodeId) {
        self.until("a connection", |event| match event {
            Inbound::Connected { node } if node == to => Break(()),
            other => Continue(other),
        })
        .await;
    }

    async fn until_disconnected(&mut self, from: NodeId) {
        self.until("the end of a connection", |event| match event {
            Inbound::Disconnected { node, .. } if node == from => Break(()),
            other => Continue(other),
        })
        .await;
    }

    async fn until_call(&mut self) -> Asked {
        self.until("a call", |event| match event {
            Inbound::Call { from, request, reply } => Break(Asked { from, request, reply }),
            other => Continue(other),
        })
        .await
    }

    async fn until_gossip(&mut self) -> Heard {
        self.until("gossip", |event| match event {
            Inbound::Gossip { author, topic, message, verdict } => {
                Break(Heard { author, topic, message, verdict })
            }
            other => Continue(other),
        })
        .await
    }

    async fn until_frame(&self) -> (NodeId, Bytes) {
        let next = timeout(PATIENCE, self.frames.next()).await;
        next.unwrap_or_else(|_| panic!("a frame never came to {}", self.id))
    }
}

/// Starts a network, and has it driven until it is stopped.
async fn begin(
    network: &dyn Network,
    drivers: &mpsc::Sender<Driver>,
) -> (AbortHandle, mpsc::Receiver<Inbound>) {
    let run = network.start().await.expect("the network starts");
    let (driver, running) = abortable(run.driver);
    let driver = async move {
        if let Ok(ended) = driver.await {
            panic!("a network ended by itself: {ended:?}");
        }
    };
    assert!(drivers.send(Box::pin(driver)).await.is_ok(), "networks are driven");
    (running, run.inbound)
}
