//! Providers against a bitswap that is silent, slow or fast, in paused time.

use std::future::pending;
use std::io::Read;
use std::sync::atomic::{AtomicUsize, Ordering};

use ipfs_kit_content::cid::cid_v1_raw;
use ipfs_kit_content::hash::matches;
use ipfs_kit_store::blocks::{BlockStore, BlockStoreOptions, VerifiedBlock};
use ipfs_kit_store::disk::SimDisk;

use super::*;
use crate::content::fetched::put;
use crate::content::progress::Progress;
use crate::ports::{Executor, GatewayError};

const TIMEOUT: Duration = Duration::from_secs(30);

struct Inline;

impl Executor for Inline {
    fn run(&self, _: WorkLane, job: Box<dyn FnOnce() + Send>) {
        job();
    }
}

/// Has the blocks `a` and `b`, and counts requests. The one named `liar` sends wrong bytes.
struct Server(&'static str, AtomicUsize);

impl Gateway for Server {
    fn name(&self) -> &str {
        self.0
    }

    fn block(&self, cid: Cid) -> BoxFuture<'static, Result<Option<Bytes>, GatewayError>> {
        self.1.fetch_add(1, Ordering::Relaxed);
        let block = ["a", "b"].into_iter().find(|it| cid_of(it) == cid);
        let block = if self.0 == "liar" { Some("wrong") } else { block };
        Box::pin(async move { Ok(block.map(Bytes::from)) })
    }

    fn car(
        &self,
        _: Cid,
    ) -> BoxFuture<'static, Result<Option<Box<dyn Read + Send>>, GatewayError>> {
        Box::pin(async { Ok(None) })
    }
}

/// Names its servers for the block `a` only, and never ends a lookup.
struct Router(Vec<Arc<Server>>);

impl HttpProviders for Router {
    fn gateways_for(&self, cid: Cid) -> BoxStream<'static, Arc<dyn Gateway>> {
        let named = self.0.iter().filter(|_| cid == cid_of("a"));
        let named: Vec<_> = named.map(|it| Arc::clone(it) as Arc<dyn Gateway>).collect();
        stream::iter(named).chain(stream::pending()).boxed()
    }
}

fn cid_of(text: &str) -> Cid {
    cid_v1_raw(text.as_bytes())
}

fn providers(names: &[&'static str]) -> (Providers, Vec<Arc<Server>>) {
    let servers: Vec<_> =
        names.iter().map(|it| Arc::new(Server(it, AtomicUsize::new(0)))).collect();
    (Providers::new(Arc::new(Router(servers.clone())), TIMEOUT), servers)
}

fn store() -> BlockStore {
    let options = BlockStoreOptions::new([7; 16], matches);
    BlockStore::open(Arc::new(SimDisk::new(1)), "blocks", options).unwrap().0
}

async fn read(providers: &Providers, text: &str) -> Vec<(Cid, Bytes)> {
    let silent = |_: Vec<Cid>| sleep(TIMEOUT).map(|()| Vec::new());
    providers.blocks(vec![cid_of(text)], silent).await
}

#[tokio::test(start_paused = true)]
async fn a_read_gets_announced_and_related_blocks_before_bitswap_gives_up() {
    let (providers, _) = providers(&["honest"]);
    assert!(read(&providers, "b").await.is_empty());
    assert_eq!(read(&providers, "a").await, [(cid_of("a"), Bytes::from("a"))]);
    assert_eq!(read(&providers, "b").await, [(cid_of("b"), Bytes::from("b"))]);
}

#[tokio::test(start_paused = true)]
async fn a_provider_that_sends_wrong_bytes_is_not_asked_again() {
    let (providers, servers) = providers(&["liar"]);
    assert!(read(&providers, "a").await.is_empty() && read(&providers, "a").await.is_empty());
    assert_eq!(servers[0].1.load(Ordering::Relaxed), 1);
}

#[tokio::test(start_paused = true)]
async fn a_pin_from_a_provider_does_not_wait_for_bitswap() {
    let ((providers, _), blocks) = (providers(&["liar", "honest"]), store());
    let progress = &Progress::default();
    let to = Destination { blocks: &blocks, executor: &Inline, progress };
    let came = timeout(TIMEOUT, providers.bring(&cid_of("a"), to, pending())).await;
    assert_eq!(came.unwrap().unwrap().blocks, 1);
    assert!(blocks.has(cid_of("a")));
}

#[tokio::test(start_paused = true)]
async fn a_pin_from_bitswap_does_not_wait_for_the_routers() {
    let ((providers, _), blocks) = (providers(&[]), store());
    let progress = &Progress::default();
    let to = Destination { blocks: &blocks, executor: &Inline, progress };
    let bitswap = async {
        sleep(2 * HEAD_START).await;
        let block = VerifiedBlock::already_checked(cid_of("a"), Bytes::from("a"));
        put(&blocks, &[block]).map(|()| Transferred { blocks: 1, bytes: 1 })
    };
    let came = timeout(TIMEOUT / 2, providers.bring(&cid_of("a"), to, bitswap)).await;
    assert_eq!(came.unwrap().unwrap().blocks, 1);
}
