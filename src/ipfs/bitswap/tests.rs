//! Two swarms in one process, over the memory transport with Noise and Yamux.

use std::sync::Mutex;
use std::time::Duration;

use futures_util::StreamExt;
use ipfs_kit_content::cid::cid_v1_raw;
use libp2p::core::transport::MemoryTransport;
use libp2p::core::upgrade::Version;
use libp2p::identity::Keypair;
use libp2p::swarm::SwarmEvent;
use libp2p::{Swarm, Transport};

use super::*;

const SESSION: SessionId = SessionId(1);

#[derive(Default)]
struct Store(Mutex<BTreeMap<Cid, Bytes>>);

impl Store {
    fn put(&self, cid: Cid, data: Vec<u8>) -> Cid {
        self.0.lock().unwrap().insert(cid, data.into());
        cid
    }

    fn add(&self, data: Vec<u8>) -> Cid {
        self.put(cid_v1_raw(&data), data)
    }
}

impl BlockSource for Store {
    fn size(&self, cid: &Cid) -> Option<u64> {
        self.read(cid).map(|data| data.len() as u64)
    }

    fn read(&self, cid: &Cid) -> Option<Bytes> {
        self.0.lock().unwrap().get(cid).cloned()
    }
}

fn swarm(source: Option<Arc<dyn BlockSource>>) -> Swarm<Behaviour> {
    let key = Keypair::generate_ed25519();
    let transport = MemoryTransport::default()
        .upgrade(Version::V1)
        .authenticate(libp2p::noise::Config::new(&key).unwrap())
        .multiplex(libp2p::yamux::Config::default())
        .boxed();
    let behaviour = Behaviour::new(Config { source, bandwidth_bytes_per_s: 0 });
    let config = libp2p::swarm::Config::with_tokio_executor();
    Swarm::new(transport, behaviour, key.public().to_peer_id(), config)
}

struct Pair {
    client: Swarm<Behaviour>,
    server: Swarm<Behaviour>,
    store: Arc<Store>,
}

impl Pair {
    async fn connected() -> Self {
        let store = Arc::new(Store::default());
        let source: Arc<dyn BlockSource> = store.clone();
        let (mut client, mut server) = (swarm(None), swarm(Some(source)));
        server.listen_on("/memory/0".parse().unwrap()).unwrap();
        let SwarmEvent::NewListenAddr { address, .. } = server.select_next_some().await else {
            panic!("the server does not listen");
        };
        client.dial(address).unwrap();
        let mut pair = Self { client, server, store };
        while !matches!(pair.next().await, SwarmEvent::ConnectionEstablished { .. }) {}
        pair
    }

    /// Runs both swarms until the client has an event.
    async fn next(&mut self) -> SwarmEvent<Event> {
        let next = async {
            loop {
                tokio::select! {
                    biased;
                    _ = self.server.select_next_some() => {}
                    event = self.client.select_next_some() => return event,
                }
            }
        };
        tokio::time::timeout(Duration::from_secs(30), next).await.expect("an event in time")
    }

    /// Runs only the server, so the client cannot ask again.
    async fn serve_until(&mut self, condition: impl Fn(&Stat) -> bool) {
        let serving = async {
            while !condition(&self.server.behaviour().stat()) {
                let _ = tokio::time::timeout(Duration::from_millis(10), self.server.next()).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(30), serving).await.expect("the state in time");
    }

    async fn event(&mut self) -> Event {
        loop {
            if let SwarmEvent::Behaviour(event) = self.next().await {
                return event;
            }
        }
    }
}

#[tokio::test]
async fn blocks_of_every_size_arrive_once() {
    let mut pair = Pair::connected().await;
    let small = (0..1_500_u32).map(|number| number.to_be_bytes().repeat(300));
    let others = [Vec::new(), vec![1; 100_000], vec![2; MAX_BLOCK_LEN_BYTES]];
    let mut cids: Vec<Cid> = small.chain(others).map(|data| pair.store.add(data)).collect();
    pair.client.behaviour_mut().want(SESSION, cids.clone());
    while !cids.is_empty() {
        if let Event::Block { cid, data, from, .. } = pair.event().await {
            assert_eq!((cid_v1_raw(&data), &from), (cid, pair.server.local_peer_id()));
            cids.remove(cids.iter().position(|open| *open == cid).unwrap());
        }
    }
    let stat = pair.client.behaviour().stat();
    assert_eq!((stat.blocks_received - stat.duplicate_blocks, stat.wants), (1_503, 0));
}

#[tokio::test]
async fn a_missing_block_starts_a_search_and_arrives_once_it_is_stored() {
    let mut pair = Pair::connected().await;
    let cid = cid_v1_raw(&[7; 5_000]);
    pair.client.behaviour_mut().want(SESSION, vec![cid]);
    assert_eq!(pair.event().await, Event::FindProviders { session: SESSION, cid });
    pair.serve_until(|stat| stat.queued_wants == 1).await;
    pair.server.behaviour_mut().recheck_missing();
    pair.store.add(vec![7; 5_000]);
    pair.server.behaviour_mut().recheck_missing();
    // The server's answer is a HAVE, and it ends the want.
    pair.serve_until(|stat| stat.queued_wants == 0).await;
    while !matches!(pair.event().await, Event::Block { .. }) {}
}

#[tokio::test]
async fn a_wrong_block_names_and_disconnects_its_sender() {
    let mut pair = Pair::connected().await;
    let cid = pair.store.put(cid_v1_raw(b"right"), b"wrong".to_vec());
    pair.client.behaviour_mut().want(SESSION, vec![cid]);
    let (peer, reason) = loop {
        if let Event::Misbehaved { peer, reason } = pair.event().await {
            break (peer, reason);
        }
    };
    assert_eq!(&peer, pair.server.local_peer_id());
    assert!(reason.contains(&cid_v1_raw(b"wrong").to_string()), "{reason}");
    while !matches!(pair.next().await, SwarmEvent::ConnectionClosed { .. }) {}
    assert_eq!(pair.client.behaviour().stat().wantlist, [cid]);
}

/// Stores every block, and denies them all.
struct Denying;

impl BlockSource for Denying {
    fn size(&self, _: &Cid) -> Option<u64> {
        Some(5_000)
    }

    fn allows(&self, _: &Cid) -> bool {
        false
    }

    fn read(&self, _: &Cid) -> Option<Bytes> {
        None
    }
}

#[tokio::test]
async fn a_denied_block_is_reported_as_absent() {
    let cid = cid_v1_raw(b"denied");
    let presences = vec![ipfs_kit_core::content::bitswap::Presence { cid, has: true }];
    let batch =
        server::Batch { peer: PeerId::random(), blocks: Vec::new(), presences, reserved_bytes: 0 };
    let source: Arc<dyn BlockSource> = Arc::new(Denying);
    let progress = serve::read(batch, Some(source), Arc::new(Semaphore::new(1))).await;
    let serve::Progress::Read(_, message) = progress else { panic!("the batch was not read") };
    assert_eq!(message.presences.iter().map(|it| it.has).collect::<Vec<_>>(), [false]);
}
