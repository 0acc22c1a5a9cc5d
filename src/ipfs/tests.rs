//! Real swarms on loopback. This file has the fixtures; the tests wait for conditions and assert no timing.

use std::cmp::Ordering;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_content::cid::{Block, Cid};

use crate::bitswap::{self, BlockSource};
use crate::{Config, Handle, Keypair, Mode, PeerAddr, Validator};

mod connections;
mod content;
mod routing;

const TCP: &str = "/ip4/127.0.0.1/tcp/0";
const QUIC: &str = "/ip4/127.0.0.1/udp/0/quic-v1";
/// Ends a test that hangs.
const DEADLINE: Duration = Duration::from_secs(120);

/// A record is one byte, and the larger one is better.
pub(crate) struct Numbered;

impl Validator for Numbered {
    fn validate(&self, _: &[u8], value: &[u8]) -> Result<(), String> {
        if value.len() == 1 { Ok(()) } else { Err("not one byte".to_owned()) }
    }

    fn compare(&self, _: &[u8], a: &[u8], b: &[u8]) -> Ordering {
        a.cmp(b)
    }
}

struct Blocks(Vec<Block>);

impl BlockSource for Blocks {
    fn size(&self, cid: &Cid) -> Option<u64> {
        self.read(cid).map(|data| data.len() as u64)
    }

    fn read(&self, cid: &Cid) -> Option<Bytes> {
        self.0.iter().find(|block| block.cid == *cid).map(|block| block.data.clone())
    }
}

fn block(number: u32) -> Block {
    Block::raw(Bytes::from(number.to_be_bytes().repeat(16)))
}

fn config(mode: Mode) -> Config {
    let bitswap = bitswap::Config { source: None, bandwidth_bytes_per_s: 1 << 30 };
    let mut config = Config::new(mode, Keypair::generate_ed25519(), bitswap, Arc::new(Numbered));
    config.listen = vec![TCP.parse().unwrap()];
    config.loopback_on_lan = true;
    config
}

/// A running swarm, which stops when this is dropped.
struct Node {
    handle: Handle,
    addr: PeerAddr,
}

impl Node {
    async fn start(config: Config) -> Self {
        let (handle, driver) = crate::start(config).await.unwrap();
        tokio::spawn(driver);
        let addr = PeerAddr { peer: handle.id(), addrs: handle.status().await.unwrap().addrs };
        Self { handle, addr }
    }

    /// Starts a node that knows only `bootstrap`, and waits until they are in each other's routing tables.
    async fn join(bootstrap: &Self, mut config: Config) -> Self {
        let before = bootstrap.dht_peers().await;
        let is_server = config.dht != crate::DhtMode::Client;
        config.bootstrap = vec![bootstrap.addr.clone()];
        let node = Self::start(config).await;
        until(async || node.dht_peers().await > 0).await;
        until(async || !is_server || bootstrap.dht_peers().await > before).await;
        node
    }

    async fn dht_peers(&self) -> usize {
        self.handle.status().await.unwrap().lan_dht.unwrap().peers
    }

    async fn is_connected_to(&self, other: &Self) -> bool {
        self.handle.peers().await.unwrap().iter().any(|info| info.peer == other.addr.peer)
    }
}

async fn in_time<T>(work: impl Future<Output = T>) -> T {
    tokio::time::timeout(DEADLINE, work).await.expect("the test hangs")
}

async fn until(condition: impl AsyncFn() -> bool) {
    in_time(async {
        while !condition().await {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
}
