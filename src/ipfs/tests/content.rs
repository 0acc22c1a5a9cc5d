//! Bitswap sessions and pubsub.

use futures_util::future::BoxFuture;

use super::*;
use crate::{DhtMode, Error, MAX_MESSAGE_BYTES, MAX_WANTS, Router};

fn serving(blocks: &[Block], mut config: Config) -> Config {
    config.bitswap.source = Some(Arc::new(Blocks(blocks.to_vec())));
    config
}

async fn fetch(node: &Node, origins: Vec<PeerAddr>, blocks: &[Block]) {
    let mut session = node.handle.session(origins).await.unwrap();
    session.want(blocks.iter().map(|block| block.cid).collect()).await.unwrap();
    for _ in blocks {
        assert!(blocks.contains(&in_time(session.next()).await.unwrap()));
    }
    assert_eq!(session.outstanding(), 0);
    drop(session);
    until(async || node.handle.status().await.unwrap().sessions == 0).await;
}

#[tokio::test]
async fn a_session_fetches_from_its_origin_on_each_transport() {
    let mut blocks: Vec<Block> = (0..50).map(block).collect();
    blocks.push(Block::raw(Bytes::from(vec![7_u8; 1 << 20])));
    for listen in [TCP, QUIC] {
        let listen = vec![listen.parse().unwrap()];
        let origin = Node::start(serving(&blocks, Config { listen, ..config(Mode::Local) })).await;
        let node = Node::start(config(Mode::Local)).await;
        fetch(&node, vec![origin.addr.clone()], &blocks).await;
    }
}

#[tokio::test]
async fn a_session_finds_its_provider_in_the_dht() {
    let blocks = [block(1)];
    let server = Node::start(config(Mode::Public)).await;
    let client = || Config { dht: DhtMode::Client, ..config(Mode::Public) };
    let provider = Node::join(&server, serving(&blocks, client())).await;
    assert_eq!(provider.handle.provide(vec![blocks[0].cid]).await.unwrap().lan, 1);
    fetch(&Node::join(&server, client()).await, Vec::new(), &blocks).await;
}

struct Fixed(PeerAddr);

impl Router for Fixed {
    fn find_providers(&self, _: Cid) -> BoxFuture<'static, Vec<PeerAddr>> {
        Box::pin(std::future::ready(vec![self.0.clone()]))
    }
}

#[tokio::test]
async fn a_session_finds_its_provider_through_the_router() {
    let blocks = [block(1)];
    let provider = Node::start(serving(&blocks, config(Mode::Local))).await;
    let mut settings = Config { dht: DhtMode::Off, ..config(Mode::Public) };
    settings.router = Some(Arc::new(Fixed(provider.addr.clone())));
    let node = Node::start(settings).await;
    fetch(&node, Vec::new(), &blocks).await;
    assert!(matches!(node.handle.provide(Vec::new()).await, Err(Error::Disabled(_))));
}

#[tokio::test]
async fn a_session_limits_its_wants() {
    let node = Node::start(config(Mode::Local)).await;
    let mut session = node.handle.session(Vec::new()).await.unwrap();
    let cids = (0..=MAX_WANTS as u32).map(|number| block(number).cid).collect();
    assert!(matches!(session.want(cids).await, Err(Error::Limit { .. })));
    session.want(vec![block(0).cid; 2]).await.unwrap();
    assert_eq!(session.outstanding(), 1);
    session.cancel(vec![block(0).cid]).await.unwrap();
    assert_eq!(session.outstanding(), 0);
}

#[tokio::test]
async fn a_message_reaches_remote_and_local_subscribers() {
    let (a, b) = (Node::start(config(Mode::Local)).await, Node::start(config(Mode::Local)).await);
    a.handle.connect(b.addr.clone()).await.unwrap();
    let topic = || "news".to_owned();
    let mut local = a.handle.subscribe(topic()).await.unwrap();
    let mut remote = b.handle.subscribe(topic()).await.unwrap();
    until(async || a.handle.topic_peers(Some(topic())).await == Ok(vec![b.addr.peer])).await;
    let data = Bytes::from(vec![1_u8; MAX_MESSAGE_BYTES]);
    a.handle.publish(topic(), data.clone()).await.unwrap();
    let received = in_time(remote.next()).await.unwrap();
    assert!(received.from == a.addr.peer && received.data == data);
    assert!(local.next().await.is_some_and(|own| own == received));
    let too_large = a.handle.publish(topic(), Bytes::from(vec![1_u8; MAX_MESSAGE_BYTES + 1])).await;
    assert!(matches!(too_large, Err(Error::Limit { .. })));
    assert_eq!(b.handle.topics().await, Ok(vec![topic()]));
    drop(remote);
    until(async || a.handle.topic_peers(Some(topic())).await == Ok(Vec::new())).await;
}

#[tokio::test]
async fn a_provider_that_has_moved_is_looked_up() {
    let blocks = [block(1)];
    let server = Node::start(config(Mode::Public)).await;
    let client = || Config { dht: DhtMode::Client, ..config(Mode::Public) };
    let provider = Node::join(&server, serving(&blocks, client())).await;
    let other = Node::start(config(Mode::Local)).await;
    let stale = Fixed(PeerAddr { peer: provider.addr.peer, ..other.addr.clone() });
    let node = Node::join(&server, Config { router: Some(Arc::new(stale)), ..client() }).await;
    fetch(&node, Vec::new(), &blocks).await;
}

/// Never answers, and records what it was asked for.
#[derive(Default)]
struct Silent(std::sync::Mutex<Vec<Cid>>);

impl Router for Silent {
    fn find_providers(&self, cid: Cid) -> BoxFuture<'static, Vec<PeerAddr>> {
        self.0.lock().unwrap().push(cid);
        Box::pin(std::future::pending())
    }
}

#[tokio::test]
async fn repeated_searches_do_not_delay_a_first_one() {
    let router = Arc::new(Silent::default());
    let node = Node::start(Config { router: Some(router.clone()), ..config(Mode::Public) }).await;
    tokio::time::pause();
    let mut sessions = Vec::new();
    for (numbers, seconds) in [(0..40, 20), (40..41, 3)] {
        for number in numbers {
            sessions.push(node.handle.session(Vec::new()).await.unwrap());
            sessions.last_mut().unwrap().want(vec![block(number).cid]).await.unwrap();
        }
        tokio::time::sleep(Duration::from_secs(seconds)).await;
    }
    assert!(router.0.lock().unwrap().contains(&block(40).cid));
}
