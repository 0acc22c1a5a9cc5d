//! Workers with a changed program that say they hold what they have never fetched: nothing that was acknowledged is
//! lost by it, and they are found out.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_actors::api::{Ack, AddOptions};
use ipfs_kit_actors::ports::{Inbound, Keep, PeerEntry, Registry};
use ipfs_kit_core::codec::{self, Kind};
use ipfs_kit_core::id::{Cid, Incarnation, NodeId};
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::{NodeLeave, NodeRequest, Nothing, Status};
use ipfs_kit_core::pin::{ReplicaReport, ReplicaState, SharedPin};
use ipfs_kit_core::proto::{Heartbeat, Request, Response, Usage};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_simulations::cluster::node::Handle;
use ipfs_kit_simulations::content::Content;
use ipfs_kit_simulations::runner::play_scene;
use ipfs_kit_simulations::scenarios::client::{self, Added};
use ipfs_kit_simulations::scenarios::{LEECHER, story};
use ipfs_kit_simulations::stage::{Broken, Stage};
use ipfs_kit_simulations::world::HostId;
use ipfs_kit_simulations::world::net::Outage;

/// Between two words of a liar.
const BEAT: Duration = Duration::from_millis(200);
const HONEST: HostId = HostId(3);
const LIARS: [HostId; 2] = [HostId(4), HostId(5)];
const TREES: u64 = 8;
/// Longer than the origin keeps what it can do without, and than the collector takes, in milliseconds.
const LATER_MS: u64 = 200_000;

fn leader(stage: &Stage) -> (NodeId, Handle) {
    let cluster = stage.cluster.borrow();
    let (host, handle) = cluster.leader().expect("somebody leads");
    (cluster.machine(host).node().expect("it has joined"), handle)
}

/// What a liar answers: that it has everything, as long as nobody wants to see it.
fn lie(request: &Request) -> Response {
    match request {
        Request::Blocks { cids } => Response::Blocks(vec![None; cids.len()]),
        Request::Have { cids } => Response::Have(vec![true; cids.len()]),
        Request::Prove { cids, .. } => Response::Proof(vec![Some([7; 32]); cids.len()]),
        _ => Response::Ok,
    }
}

/// Everything that a member is asked to hold, as if it had it.
fn claims(state: &ClusterState, me: NodeId) -> Vec<ReplicaReport> {
    let held = state.holdings(me).map(SharedPin::read).filter_map(|pin| {
        let replica = pin.replicas.get(&me)?;
        (replica.state != ReplicaState::Pinned).then(|| ReplicaReport {
            cid: pin.spec.cid.clone(),
            granted: replica.granted,
            state: ReplicaState::Pinned,
        })
    });
    held.take(limits::REPORTS_MAX).collect()
}

/// Puts a liar in the place of a worker: its key and number, and none of its program.
fn replace(stage: &Stage, host: HostId) {
    let me = stage.cluster.borrow().machine(host).node().expect("it has joined");
    let spec = stage.cluster.borrow().spec(host);
    stage.cluster.borrow_mut().crash(host, Outage::Process);
    let (network, peers) = {
        let cluster = stage.cluster.borrow();
        (cluster.world.host(host).network(), cluster.world.host(host).peers())
    };
    let cluster = stage.cluster.clone();
    tokio::task::spawn_local(async move {
        let mut run = network.start().await.expect("the network starts");
        tokio::task::spawn_local(run.driver);
        let mut beats = tokio::time::interval(BEAT);
        loop {
            tokio::select! {
                biased;
                inbound = run.inbound.recv() => match inbound {
                    Some(Inbound::Call { request, reply, .. }) => {
                        let asked = codec::open(Kind::Request, &request, limits::REQUEST_BYTES_MAX);
                        let answer = codec::seal(Kind::Response, &lie(&asked.expect("a request")));
                        let _ = reply.send(Bytes::from(answer));
                    }
                    Some(_) => {}
                    None => return,
                },
                _ = beats.tick() => {
                    let found = cluster.borrow().leader();
                    let Some((at, leader)) = found else { continue };
                    let Some(to) = cluster.borrow().machine(at).node() else { continue };
                    let known = leader.state(|state| (registry(state, me), claims(state, me)));
                    let Some((registry, reports)) = known else { continue };
                    peers.set_registry(registry);
                    let heartbeat = Heartbeat {
                        node: me,
                        incarnation: Incarnation(u64::MAX),
                        spec: spec.clone(),
                        index: 0,
                        wall_ms: 0,
                        usage: Usage::default(),
                        reports,
                    };
                    let request = codec::seal(Kind::Request, &Request::Heartbeat(heartbeat));
                    let said = peers.call(to, Bytes::from(request), Duration::from_secs(5));
                    // Whoever leads next hears it next time.
                    tokio::task::spawn_local(async move { drop(said.await) });
                }
            }
        }
    });
}

fn registry(state: &ClusterState, me: NodeId) -> Registry {
    let others = state.members().values().filter(|member| member.id != me);
    let peers = others.map(|member| PeerEntry {
        node: member.id,
        key: member.spec.key,
        role: member.spec.role,
        raft: member.raft,
        addrs: member.spec.addrs.clone(),
        keep: Keep::Connected,
    });
    Registry { me: Some(me), peers: peers.collect(), removed: BTreeSet::new() }
}

/// Adds trees with one copy each, and returns when that is promised.
async fn add_single_copies(stage: &mut Stage) -> Result<Vec<Cid>, Broken> {
    let mut trees = Vec::new();
    for number in 0..TREES {
        let options = AddOptions {
            name: format!("tree-{number}"),
            replicas_min: Some(1),
            replicas_max: Some(1),
            ack: Ack::Replicated,
            ..AddOptions::default()
        };
        let (cluster, ledger) = (stage.cluster.clone(), stage.ledger.clone());
        let adding =
            client::add(&cluster, &ledger, HostId(1), Content::of(stage.seed, number), options);
        match stage.during(adding).await? {
            Added::Acknowledged(cid) => trees.push(cid),
            Added::Unknown(reason) => return Err(Broken::new("LIAR-1", reason)),
        }
    }
    Ok(trees)
}

/// Who has a copy, as the leader has committed it.
fn holders(stage: &Stage, cid: &Cid) -> Vec<NodeId> {
    let (_, handle) = leader(stage);
    handle.state(|state| state.pins()[cid].read().pinned_on().collect()).expect("it leads")
}

#[test]
fn what_a_lying_worker_says_to_hold_is_not_lost() {
    play_scene(21, async |stage| {
        story::gather(stage).await?;
        let liars = LIARS.map(|host| stage.cluster.borrow().machine(host).node().unwrap());
        LIARS.iter().for_each(|host| replace(stage, *host));
        stage.pass(2_000).await?;
        let trees = add_single_copies(stage).await?;
        let (_, handle) = leader(stage);
        for cid in &trees {
            let holders = holders(stage, cid);
            assert!(holders.iter().any(|node| !liars.contains(node)), "{cid}: {holders:?}");
        }
        let status = stage.during(handle.operate::<Status>(Nothing {})).await?.unwrap();
        let warned = status.warnings.iter().any(|warning| warning.contains("is missing content"));
        assert!(warned, "{:?}", status.warnings);
        stage.pass(LATER_MS).await?;
        for cid in &trees {
            client::read_back(stage, LEECHER, cid).await?;
        }
        Ok(())
    });
}

#[test]
fn who_leaves_keeps_its_copies_until_somebody_else_has_them() {
    play_scene(22, async |stage| {
        story::gather(stage).await?;
        let mut trees = add_single_copies(stage).await?;
        let leaving = stage.cluster.borrow().machine(HONEST).node().unwrap();
        // What the others hold goes with them.
        trees.retain(|cid| holders(stage, cid) == [leaving]);
        assert!(trees.len() > 1, "with this seed one worker holds nearly nothing");
        stage.pass(LATER_MS).await?;
        LIARS.iter().for_each(|host| replace(stage, *host));
        stage.pass(2_000).await?;
        let (_, handle) = leader(stage);
        let request = NodeRequest { node: leaving.to_string() };
        stage.during(handle.operate::<NodeLeave>(request)).await?.unwrap();
        stage.pass(LATER_MS).await?;
        for cid in &trees {
            client::read_back(stage, LEECHER, cid).await?;
        }
        Ok(())
    });
}
