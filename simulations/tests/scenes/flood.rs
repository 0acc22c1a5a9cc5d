//! A member with a changed program that says far too much: the log and the others do not notice.

use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_core::cluster::follow::Scope;
use ipfs_kit_core::cluster::token::JoinToken;
use ipfs_kit_core::codec::{self, Kind};
use ipfs_kit_core::command::{Command, Op, RequestId};
use ipfs_kit_core::id::{Incarnation, NodeId, TokenId};
use ipfs_kit_core::level::Level;
use ipfs_kit_core::limits;
use ipfs_kit_core::member::{MemberSpec, Role};
use ipfs_kit_core::ops::{self, Nothing};
use ipfs_kit_core::proto::{
    Heartbeat, HeartbeatReply, JoinReply, JoinRequest, Request, Response, Usage,
};
use ipfs_kit_simulations::cluster::node::Handle;
use ipfs_kit_simulations::runner::play_scene;
use ipfs_kit_simulations::scenarios::{LEECHER, story};
use ipfs_kit_simulations::stage::{Broken, Stage};
use ipfs_kit_simulations::world::HostId;

const ANSWER_WITHIN: Duration = Duration::from_secs(5);

fn node(stage: &Stage, host: HostId) -> NodeId {
    stage.cluster.borrow().machine(host).node().expect("it has joined")
}

fn leader(stage: &Stage) -> (HostId, Handle) {
    stage.cluster.borrow().leader().expect("somebody leads")
}

fn commit(handle: &Handle) -> u64 {
    handle.raft().expect("it leads").commit
}

/// What the leecher says to the leader without asking its own node.
async fn say(stage: &mut Stage, to: NodeId, request: &Request) -> Result<Response, Broken> {
    let request = Bytes::from(codec::seal(Kind::Request, request));
    let peers = stage.cluster.borrow().world.host(LEECHER).peers();
    let answer = stage.during(peers.call(to, request, ANSWER_WITHIN)).await?;
    let answer = answer.expect("the leader can be reached");
    Ok(codec::open(Kind::Response, &answer, limits::RESPONSE_BYTES_MAX).expect("an answer"))
}

/// What the leader answers to a heartbeat of the leecher that says this of itself.
async fn beat(stage: &mut Stage, to: NodeId, spec: &MemberSpec) -> Result<Response, Broken> {
    let (node, incarnation) = {
        let cluster = stage.cluster.borrow();
        let machine = cluster.machine(LEECHER);
        (machine.node().expect("it has joined"), machine.incarnation())
    };
    let (spec, usage, reports) = (spec.clone(), Usage::default(), Vec::new());
    let heartbeat = Heartbeat { node, incarnation, spec, index: 0, wall_ms: 0, usage, reports };
    say(stage, to, &Request::Heartbeat(heartbeat)).await
}

/// The leader, and what it knows of the leecher.
fn known(stage: &Stage) -> (NodeId, Handle, MemberSpec) {
    let (at, handle) = leader(stage);
    let me = node(stage, LEECHER);
    let spec = handle.state(|state| state.members()[&me].spec.clone()).expect("it leads");
    (node(stage, at), handle, spec)
}

#[test]
fn what_is_out_of_bounds_is_never_in_the_log() {
    play_scene(17, async |stage| {
        story::gather(stage).await?;
        let (to, handle, own) = known(stage);
        let (me, before) = (node(stage, LEECHER), commit(&handle));
        let addrs = (1..=1_000).map(|port| format!("10.0.0.1:{port}")).collect();
        let long = MemberSpec { name: "x".repeat(900 * 1024), ..own.clone() };
        let wide = MemberSpec { addrs, ..own.clone() };
        for seq in 1..=20 {
            let request = RequestId { node: me, incarnation: Incarnation(u64::MAX), seq };
            let op = Op::Register { node: me, spec: long.clone() };
            let commands = vec![Command { request, op }];
            let answer = say(stage, to, &Request::Propose { commands }).await?;
            assert!(matches!(answer, Response::Refused { .. }), "{answer:?}");
            for (spec, what) in [(&long, "node name"), (&wide, "addresses")] {
                let answer = beat(stage, to, spec).await?;
                let Response::Heartbeat(HeartbeatReply::Welcome { refused, .. }) = answer else {
                    panic!("{answer:?}")
                };
                assert!(refused.expect("it is refused").contains(what));
            }
        }
        stage.pass(2_000).await?;
        let grown = commit(&handle) - before;
        assert!(grown < 5, "{grown} entries");
        assert_eq!(known(stage).2, own);
        Ok(())
    });
}

#[test]
fn a_member_that_is_called_otherwise_with_every_heartbeat_is_registered_now_and_then() {
    play_scene(18, async |stage| {
        story::gather(stage).await?;
        let (to, handle, own) = known(stage);
        let before = commit(&handle);
        for at in 0..500 {
            beat(stage, to, &MemberSpec { name: format!("x{at}"), ..own.clone() }).await?;
        }
        let grown = commit(&handle) - before;
        assert!((1..20).contains(&grown), "{grown} entries");
        Ok(())
    });
}

#[test]
fn a_token_that_nobody_made_is_never_in_the_log() {
    play_scene(19, async |stage| {
        story::gather(stage).await?;
        let (to, handle, own) = known(stage);
        let master = handle.state(|state| state.members()[&to].spec.clone()).expect("it leads");
        let (cluster, epoch) =
            handle.state(|state| (state.cluster(), state.epoch())).expect("it leads");
        let before = commit(&handle);
        for at in 0..50 {
            let token = JoinToken {
                cluster: cluster.expect("it is founded"),
                epoch,
                token: TokenId([at; 8]),
                secret: [at; 16],
                role_cap: Role::Master,
                expires_ms: u64::MAX,
                masters: Vec::new(),
                level: Level::KNOWN,
            };
            let request = JoinRequest { token, spec: own.clone() };
            let request = Bytes::from(codec::seal(Kind::Join, &request));
            let peers = stage.cluster.borrow().world.host(LEECHER).peers();
            let asked = peers.join(master.addrs[0].clone(), master.key, request);
            let answer = stage.during(asked).await?.expect("the leader can be reached");
            match codec::open(Kind::Join, &answer, limits::JOIN_BYTES_MAX).expect("an answer") {
                JoinReply::Refused { code, .. } => assert_eq!(code, "E_TOKEN"),
                other => panic!("{other:?}"),
            }
        }
        let grown = commit(&handle) - before;
        assert!(grown < 5, "{grown} entries");
        Ok(())
    });
}

#[test]
fn questions_that_are_held_keep_nobodys_heartbeat_out() {
    play_scene(20, async |stage| {
        story::gather(stage).await?;
        let (to, handle, _) = known(stage);
        let greedy = [LEECHER, HostId(3), HostId(4)];
        let mut asking = Vec::new();
        for host in greedy {
            let peers = stage.cluster.borrow().world.host(host).peers();
            // A few are left for its own node.
            for _ in 0..250 {
                let (peers, handle) = (peers.clone(), handle.clone());
                asking.push(tokio::task::spawn_local(async move {
                    loop {
                        let now = handle.state(|state| (state.index(), state.epoch()));
                        let Some((from, epoch)) = now else { return };
                        let scope = Scope::MembersOnly;
                        let feed = Request::Feed { from, epoch, scope, wait_ms: 60_000 };
                        let feed = Bytes::from(codec::seal(Kind::Request, &feed));
                        // Refused or not, it is asked again.
                        let _ = peers.call(to, feed, ANSWER_WITHIN).await;
                        tokio::time::sleep(Duration::from_millis(200)).await;
                    }
                }));
            }
        }
        let mut unheard = 0;
        for _ in 0..30 {
            stage.pass(1_000).await?;
            let status = stage.during(handle.operate::<ops::Status>(Nothing {})).await?;
            let status = status.expect("it answers").view.expect("it is a member");
            unheard += status.away + status.lost;
        }
        asking.iter().for_each(tokio::task::JoinHandle::abort);
        assert_eq!(unheard, 0, "members were not heard of");
        Ok(())
    });
}
