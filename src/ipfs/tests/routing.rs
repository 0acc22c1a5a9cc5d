//! Providers, peers and records on the LAN DHT.

use super::*;
use crate::addr::Scope;
use crate::dht::{Dht, protocol};
use crate::resolver::{Resolver, Trust};
use crate::{DhtMode, Error, Multiaddr};

fn dht_client(mode: Mode) -> Config {
    Config { dht: DhtMode::Client, ..config(mode) }
}

#[tokio::test]
async fn a_batch_is_provided_with_one_lookup() {
    let server = Node::start(config(Mode::Public)).await;
    let provider = Node::join(&server, dht_client(Mode::Public)).await;
    let cids: Vec<Cid> = (0..1000).map(|number| block(number).cid).collect();
    // Spawning proves that the future is `Send`.
    let (handle, batch) = (provider.handle.clone(), cids.clone());
    let provided = tokio::spawn(async move { handle.provide(batch).await }).await.unwrap().unwrap();
    assert_eq!(
        (provided.keys, provided.lan, provided.public, provided.lookups),
        (1000, 1000, 0, 1)
    );
    let alone =
        Node::start(dht_client(Mode::Public)).await.handle.provide(vec![cids[0]]).await.unwrap();
    assert_eq!((provided.missed, alone.missed), (vec![], vec![crate::position(&cids[0])]));
    let seeker = Node::join(&server, dht_client(Mode::Public)).await;
    let expected = Ok(vec![provider.addr.clone()]);
    for cid in cids.into_iter().step_by(100) {
        until(async || seeker.handle.find_providers(cid, 5).await == expected).await;
    }
    assert_eq!(seeker.handle.find_providers(block(1000).cid, 5).await, Ok(Vec::new()));
}

#[tokio::test]
async fn a_dht_client_is_found_through_the_server_it_is_connected_to() {
    let server = Node::start(config(Mode::Public)).await;
    let target = Node::join(&server, dht_client(Mode::Public)).await;
    let seeker = Node::join(&server, dht_client(Mode::Public)).await;
    let bare = PeerAddr { peer: target.addr.peer, addrs: Vec::new() };
    until(async || seeker.handle.connect(bare.clone()).await.is_ok()).await;
    assert_eq!(seeker.handle.find_peer(crate::PeerId::random()).await, Ok(None));
}

#[tokio::test]
async fn local_mode_dials_no_discovered_or_bootstrap_peer() {
    let hub = Node::start(config(Mode::Local)).await;
    let other = Node::start(config(Mode::Local)).await;
    other.handle.connect(hub.addr.clone()).await.unwrap();
    until(async || hub.dht_peers().await == 1).await;
    let (bootstrap, known_peers) = (vec![other.addr.clone()], vec![other.addr.clone()]);
    let node = Node::start(Config { bootstrap, known_peers, ..config(Mode::Local) }).await;
    node.handle.connect(hub.addr.clone()).await.unwrap();
    until(async || node.dht_peers().await == 1).await;
    assert_eq!(node.handle.find_peer(other.addr.peer).await, Ok(Some(other.addr.clone())));
    // This lookup runs to its end, so it has tried every peer that the hub named.
    assert_eq!(node.handle.find_providers(block(0).cid, 1).await, Ok(Vec::new()));
    assert!(!node.is_connected_to(&other).await);
}

#[tokio::test]
async fn the_best_valid_record_wins() {
    let server = Node::start(config(Mode::Public)).await;
    let writer = Node::join(&server, dht_client(Mode::Public)).await;
    let reader = Node::join(&server, dht_client(Mode::Public)).await;
    let key = || b"/ipns/name".to_vec();
    assert_eq!(reader.handle.put_record(key(), vec![1]).await, Ok(1));
    assert_eq!(writer.handle.put_record(key(), vec![3]).await, Ok(1));
    assert_eq!(writer.handle.put_record(key(), vec![2]).await, Err(Error::OutdatedRecord));
    assert_eq!(reader.handle.put_record(key(), vec![2]).await, Ok(0));
    let within = std::time::Duration::from_secs(60);
    assert_eq!(
        reader.handle.get_records(key(), 16, within).await,
        Ok((vec![vec![3], vec![2]], true))
    );
    let invalid = writer.handle.put_record(key(), Vec::new()).await;
    assert!(matches!(invalid, Err(Error::InvalidRecord(_))));
}

/// The far server is in no routing table of the writer, as most are in a large DHT.
#[tokio::test]
async fn a_record_reaches_a_server_that_was_disconnected_during_the_lookup() {
    let (handle, mut driver) = crate::start(config(Mode::Public)).await.unwrap();
    let near = Node::start(config(Mode::Public)).await;
    let far = Node::join(&near, config(Mode::Public)).await;
    let writer = Node::join(&near, dht_client(Mode::Public)).await;
    let forget = async || {
        until(async || writer.dht_peers().await == 3).await;
        far.handle.disconnect(writer.addr.peer).await.unwrap();
        until(async || !writer.is_connected_to(&far).await).await;
        writer.handle.forget(far.addr.peer).await;
    };
    let join = async {
        handle.connect(writer.addr.clone()).await.unwrap();
        writer.handle.connect(far.addr.clone()).await.unwrap();
        forget().await;
    };
    tokio::select! {
        biased;
        ended = &mut driver => panic!("{ended:?}"),
        () = join => {}
    }
    // The lookup lasts while the third server's driver is not polled.
    let meanwhile = async {
        until(async || writer.dht_peers().await == 3).await;
        // By then it has answered.
        for _ in 0..20 {
            writer.handle.ping(far.addr.peer).await.unwrap();
        }
        forget().await;
        tokio::spawn(driver);
    };
    let (stored, ()) =
        tokio::join!(writer.handle.put_record(b"/ipns/name".to_vec(), vec![1]), meanwhile);
    assert_eq!(stored, Ok(3));
}

#[tokio::test]
async fn dropping_a_future_cancels_its_query() {
    let (handle, mut driver) = crate::start(config(Mode::Public)).await.unwrap();
    let join = async {
        let addr = PeerAddr { peer: handle.id(), addrs: handle.status().await.unwrap().addrs };
        Node::join(&Node { handle: handle.clone(), addr }, dht_client(Mode::Public)).await
    };
    let node = tokio::select! {
        biased;
        ended = &mut driver => panic!("{ended:?}"),
        node = join => node,
    };
    // The server's driver is no longer polled, so it answers no query.
    let queries = async || node.handle.status().await.unwrap().lan_dht.unwrap().queries;
    tokio::select! {
        biased;
        found = node.handle.find_providers(block(0).cid, 1) => panic!("{found:?}"),
        () = until(async || queries().await == 1) => {}
    }
    assert_eq!(queries().await, 0);
}

/// The table is not part of a swarm, so none of these addresses is dialled.
#[tokio::test]
async fn the_public_table_limits_a_network_by_the_address_of_the_connection() {
    let config = config(Mode::Public);
    let mut dht = Dht::new(Scope::Public, &config, &Resolver::new(&config).unwrap()).unwrap();
    let addr = |network: u8| format!("/ip4/11.{network}.0.1/tcp/1").parse::<Multiaddr>().unwrap();
    let mut admits = |key: u8, observed: u8, listed: u8| {
        let public_key = Keypair::ed25519_from_bytes([key; 32]).unwrap().public();
        let peer = public_key.to_peer_id();
        let info = libp2p::identify::Info {
            public_key,
            protocol_version: String::new(),
            agent_version: String::new(),
            listen_addrs: vec![addr(listed)],
            protocols: vec![protocol(Scope::Public)],
            observed_addr: Multiaddr::empty(),
            signed_peer_record: None,
        };
        dht.identified(peer, &addr(observed), &info);
        dht.peers().iter().any(|entry| entry.peer == peer)
    };
    assert_eq!([1, 2, 3, 4].map(|key| admits(key, 1, 2)), [true, true, true, false]);
    assert!(admits(1, 1, 2), "an entry does not count against itself");
    assert!(admits(5, 2, 2), "listing a network does not use up its entries");
    assert!(admits(1, 3, 3) && admits(4, 1, 1), "a peer that moves frees its entry");
}

/// The resolver answers for `localhost` without a server.
#[tokio::test]
async fn a_name_from_the_public_network_leads_to_no_private_address() {
    let resolver = Resolver::new(&config(Mode::Public)).unwrap();
    let addrs = ["/dns4/localhost/tcp/1/wss".parse::<Multiaddr>().unwrap()];
    assert!(resolver.resolve(addrs[0].clone()).await.unwrap_err().contains("not public"));
    resolver.trust(&addrs, Trust::Private);
    let resolved = resolver.resolve(addrs[0].clone()).await.unwrap();
    assert_eq!(resolved, ["/ip4/127.0.0.1/tcp/1/sni/localhost/wss".parse().unwrap()]);
}
