//! Who belongs to the cluster: members come and go, and everybody else can do nothing but ask to be admitted.

use ipfs_kit_core::limits;
use tokio::join;

use super::*;
use crate::ports::{JoinError, PublishError, SendError};

pub(super) async fn check(world: &mut dyn World) {
    with_members(world, one_that_goes_is_missed_until_it_is_back).await;
    with_members(world, one_that_is_taken_out_is_cut_off).await;
    with(world, a_stranger_can_ask_to_join_and_nothing_else).await;
    with(world, joining_takes_a_master_that_answers).await;
    with_members(world, a_probe_says_who_is_there).await;
}

/// An address at which nobody listens.
const NOWHERE: &str = "127.0.0.1:1";

async fn one_that_goes_is_missed_until_it_is_back([mut one, mut two, three]: [Node; 3]) {
    assert_eq!(one.peers.connected(), [two.id, three.id]);
    two.stop();
    one.until_disconnected(two.id).await;
    assert_eq!(one.peers.connected(), [three.id]);
    two.start_again().await;
    // A network that starts knows nobody, whomever it knew before.
    assert_eq!(two.peers.connected(), []);
    let answer = two.call(one.id, "do you know me?").await;
    assert!(matches!(answer, Err(CallError::Unreachable { .. })), "{answer:?}");
    two.know(&[&one, &two, &three].map(|node| node.master(Keep::Connected)));
    one.until_connected(two.id).await;
    two.until_connected(one.id).await;
    let answer = two.call(one.id, "here I am");
    assert_eq!(join!(answer, async { one.until_call().await.echo() }).0, Ok("here I am".into()));
}

async fn one_that_is_taken_out_is_cut_off([one, mut two, mut three]: [Node; 3]) {
    let peers = [&one, &three].map(|node| node.master(Keep::Connected)).to_vec();
    // A member is one whatever it was before.
    let removed = [two.key, three.key].into();
    one.peers.set_registry(Registry { me: Some(one.id), peers, removed });
    two.until_disconnected(one.id).await;
    assert_eq!(one.peers.connected(), [three.id]);
    // Both ends dial, so a call may still meet a connection that is just being closed.
    let answer = loop {
        match two.call(one.id, "what about me?").await {
            Err(CallError::Broken { .. }) => tokio::task::yield_now().await,
            answer => break answer,
        }
    };
    assert!(matches!(answer, Err(CallError::Unreachable { .. })), "{answer:?}");
    // It dials on, and is told why that is in vain.
    let by = two.until("the reason", |event| match event {
        Inbound::Removed { by } => Break(by),
        other => Continue(other),
    });
    assert_eq!(by.await, one.id);
    assert_eq!(
        join!(one.call(three.id, "and you?"), async { three.until_call().await.echo() }).0,
        Ok("and you?".into())
    );
}

async fn a_stranger_can_ask_to_join_and_nothing_else([mut master, mut stranger]: [Node; 2]) {
    master.know(&[master.master(Keep::Connected)]);
    let addr = master.peers.listening().remove(0);
    let request = Bytes::from(vec![5; limits::JOIN_BYTES_MAX]);
    let join = stranger.peers.join(addr, master.key, request.clone());
    let admit = async {
        let (from, asked, reply) = master.until_join().await;
        assert_eq!((from, asked), (stranger.key, request));
        reply.send("welcome".into()).expect("it waits");
    };
    assert_eq!(join!(join, admit).0, Ok("welcome".into()));
    // That it takes itself for a member makes it none.
    stranger.know(&[master.master(Keep::OnDemand), stranger.master(Keep::OnDemand)]);
    let answer = stranger.call(master.id, "let me in").await;
    assert!(matches!(answer, Err(CallError::Unreachable { .. })), "{answer:?}");
    for node in [&mut master, &mut stranger] {
        node.until_mismatch().await;
    }
    let (frame, message) = ("let me in".into(), "let me in".into());
    assert_eq!(stranger.peers.send(master.id, frame), Err(SendError::NotConnected));
    assert_eq!(stranger.peers.publish(Topic::Status, message), Err(PublishError::NoPeers));
    assert_eq!((stranger.peers.connected(), master.peers.connected()), (vec![], vec![]));
}

async fn joining_takes_a_master_that_answers([mut master, stranger]: [Node; 2]) {
    let addr = master.peers.listening().remove(0);
    let ask = |addr: &str, key, len| stranger.peers.join(addr.into(), key, vec![1; len].into());
    for hopeless in [
        ask(NOWHERE, master.key, 1),
        ask(&addr, PeerKey([1; 32]), 1),
        ask(&addr, master.key, limits::JOIN_BYTES_MAX + 1),
    ] {
        let answer = hopeless.await;
        assert!(matches!(answer, Err(JoinError::Unreachable { .. })), "{answer:?}");
    }
    // None of them was heard.
    let asked = ask(&addr, master.key, 2);
    let refuse = async {
        let (_, request, reply) = master.until_join().await;
        assert_eq!(request.len(), 2);
        drop(reply);
    };
    let answer = join!(asked, refuse).0;
    assert!(matches!(answer, Err(JoinError::Unreachable { .. })), "{answer:?}");
}

async fn a_probe_says_who_is_there([one, two]: [Node; 2]) {
    let addr = two.peers.listening().remove(0);
    assert_eq!(one.peers.probe(two.key, addr.clone()).await, Ok(()));
    assert!(one.peers.probe(PeerKey([1; 32]), addr).await.is_err());
    assert!(one.peers.probe(two.key, NOWHERE.into()).await.is_err());
}

impl Node {
    async fn until_mismatch(&mut self) {
        self.until("word of a refusal", |event| match event {
            Inbound::Mismatch { .. } => Break(()),
            other => Continue(other),
        })
        .await;
    }

    async fn until_join(&mut self) -> (PeerKey, Bytes, oneshot::Sender<Bytes>) {
        self.until("a request to join", |event| match event {
            Inbound::Join { from, request, reply } => Break((from, request, reply)),
            other => Continue(other),
        })
        .await
    }
}
