//! Transports, private networks, peering, pruning and stopping.

use super::*;
use crate::{Error, Limits, PeerId, PreSharedKey, StartError};

#[tokio::test]
async fn peers_connect_identify_and_disconnect_on_each_transport() {
    for listen in [TCP, QUIC] {
        let listen = vec![listen.parse().unwrap()];
        let server = Node::start(Config { listen, ..config(Mode::Local) }).await;
        let client = Node::start(config(Mode::Local)).await;
        let wrong = PeerAddr { peer: PeerId::random(), ..server.addr.clone() };
        let other = Node::start(config(Mode::Local)).await;
        assert!(matches!(other.handle.connect(wrong).await, Err(Error::Dial { .. })));
        client.handle.connect(server.addr.clone()).await.unwrap();
        until(async || client.handle.peers().await.unwrap()[0].agent.is_some()).await;
        let info = client.handle.peers().await.unwrap().remove(0);
        assert_eq!((&info.addr, info.is_inbound), (&server.addr.addrs[0], false));
        assert!(info.received_bytes > 0);
        assert!(client.handle.disconnect(server.addr.peer).await.unwrap());
        until(async || !server.is_connected_to(&client).await).await;
    }
}

#[tokio::test]
async fn a_private_network_admits_only_peers_with_its_key() {
    let private = |byte: u8| Config {
        swarm_key: Some(PreSharedKey::new([byte; 32])),
        listen: vec![TCP.parse().unwrap(), QUIC.parse().unwrap()],
        ..config(Mode::Local)
    };
    let server = Node::start(private(1)).await;
    assert_eq!(server.addr.addrs.len(), 1);
    let (member, other) = (Node::start(private(1)).await, Node::start(private(2)).await);
    member.handle.connect(server.addr.clone()).await.unwrap();
    assert!(other.handle.connect(server.addr.clone()).await.is_err());
}

#[tokio::test]
async fn a_peering_peer_is_dialled_again() {
    let server = Node::start(config(Mode::Local)).await;
    let peering = vec![server.addr.clone()];
    // Without a listener, each dial has a new source port.
    let client = Node::start(Config { peering, listen: Vec::new(), ..config(Mode::Local) }).await;
    until(async || server.is_connected_to(&client).await).await;
    let first = server.handle.peers().await.unwrap().remove(0).addr;
    server.handle.disconnect(client.addr.peer).await.unwrap();
    until(async || server.handle.peers().await.unwrap().iter().any(|info| info.addr != first))
        .await;
}

#[tokio::test]
async fn pruning_spares_peering_peers() {
    let (kept, pruned) =
        (Node::start(config(Mode::Local)).await, Node::start(config(Mode::Local)).await);
    let limits = Limits { low_water: 0, high_water: 1, grace: Duration::ZERO, ..Limits::default() };
    let peering = vec![kept.addr.clone()];
    let node = Node::start(Config { limits, peering, ..config(Mode::Local) }).await;
    until(async || node.is_connected_to(&kept).await).await;
    node.handle.connect(pruned.addr.clone()).await.unwrap();
    until(async || !node.is_connected_to(&pruned).await).await;
    assert!(node.is_connected_to(&kept).await);
}

#[tokio::test]
async fn known_peers_replace_a_bootstrap_peer_that_does_not_answer() {
    let server = Node::start(config(Mode::Public)).await;
    let first_run = Node::join(&server, config(Mode::Public)).await;
    assert_eq!(first_run.handle.status().await.unwrap().bootstrap_answered, Some(true));
    let known_peers = first_run.handle.known_peers().await.unwrap();
    let bootstrap = vec![PeerAddr { peer: PeerId::random(), addrs: Vec::new() }];
    let second_run = Node::start(Config { known_peers, bootstrap, ..config(Mode::Public) }).await;
    until(async || second_run.is_connected_to(&server).await).await;
    assert_eq!(second_run.handle.status().await.unwrap().bootstrap_answered, Some(false));
}

#[tokio::test]
async fn a_port_in_use_is_an_error() {
    let first = Node::start(config(Mode::Local)).await;
    let second = crate::start(Config { listen: first.addr.addrs.clone(), ..config(Mode::Local) });
    assert!(matches!(second.await, Err(StartError::Listen { .. })));
}

#[tokio::test]
async fn the_driver_and_the_handle_notice_when_the_other_is_dropped() {
    let (handle, driver) = crate::start(config(Mode::Local)).await.unwrap();
    drop(handle);
    assert_eq!(in_time(driver).await, Ok(()));
    let (handle, driver) = crate::start(config(Mode::Local)).await.unwrap();
    drop(driver);
    assert_eq!(handle.status().await, Err(Error::Stopped));
}
