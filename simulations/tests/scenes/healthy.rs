//! In a healthy cluster of any shape nothing waits for a repetition: each operation is over as soon as messages and
//! disks allow, through every node, whoever leads, and no message had to be said twice.

use ipfs_kit_actors::api::{Ack, AddOptions};
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{
    NodeLeave, NodeRequest, NodeRole, NodeRoleRequest, PinAdd, PinAddRequest, PinInfo, PinRm,
    PinRmRequest, PinStatusKind, PinWait, PinWaitRequest,
};
use ipfs_kit_simulations::checkers::at_rest;
use ipfs_kit_simulations::cluster::Cluster;
use ipfs_kit_simulations::cluster::node::Handle;
use ipfs_kit_simulations::content::Content;
use ipfs_kit_simulations::runner::play_scene_with;
use ipfs_kit_simulations::scenarios::client::{self, Added};
use ipfs_kit_simulations::scenarios::{faultless, story};
use ipfs_kit_simulations::stage::{Broken, Stage};
use ipfs_kit_simulations::world::HostId;

/// What an operation may take, in virtual milliseconds: a change of role waits for two of Raft's heartbeats, which come
/// every 200 ms. The first repetition of anything comes after a second.
const AT_ONCE_MS: u64 = 500;
/// How long content lives that ends by itself, in milliseconds.
const LIFE_MS: u64 = 3_000;

const MASTERS: [(&str, Role); 3] =
    [("m1", Role::Master), ("m2", Role::Master), ("m3", Role::Master)];
const WORKERS: [(&str, Role); 3] =
    [("w1", Role::Worker), ("w2", Role::Worker), ("w3", Role::Worker)];

fn shape(masters: usize, workers: usize, leechers: usize) -> Vec<(&'static str, Role)> {
    let leecher = [("l1", Role::Leecher)];
    [&MASTERS[..masters], &WORKERS[..workers], &leecher[..leechers]].concat()
}

fn handle(stage: &Stage, at: HostId) -> Handle {
    stage.cluster.borrow().machine(at).handle().expect("nothing fails here")
}

/// Runs something that must be over at once.
async fn at_once<T>(
    stage: &mut Stage,
    what: &str,
    request: impl Future<Output = T>,
) -> Result<T, Broken> {
    let begun_ms = stage.now_ms();
    let answer = stage.during(request).await?;
    let took_ms = stage.now_ms() - begun_ms;
    match took_ms <= AT_ONCE_MS {
        true => Ok(answer),
        false => Err(Broken::new("WAIT-2", format!("{what} took {took_ms} ms"))),
    }
}

/// Waits until the pin has all its copies.
async fn copied(node: &Handle, mut pin: PinInfo) -> PinInfo {
    while pin.status != PinStatusKind::Pinned {
        pin = node.operate::<PinWait>(PinWaitRequest::after(&pin)).await.expect("it is pinned");
    }
    pin
}

async fn add(
    stage: &mut Stage,
    at: HostId,
    number: u64,
    life_ms: Option<u64>,
) -> Result<Cid, Broken> {
    let options = AddOptions {
        name: format!("tree-{number}"),
        expires_in_ms: life_ms,
        ack: Ack::Replicated,
        ..AddOptions::default()
    };
    let (cluster, ledger, seed) = (stage.cluster.clone(), stage.ledger.clone(), stage.seed);
    let adding = client::add(&cluster, &ledger, at, Content::of(seed, number), options);
    match at_once(stage, &format!("a default add through {at}"), adding).await? {
        Added::Acknowledged(cid) => Ok(cid),
        Added::Unknown(reason) => Err(Broken::new("WAIT-3", reason)),
    }
}

/// Every operation on pins, through one node.
async fn everything(stage: &mut Stage, at: HostId, number: u64) -> Result<(), Broken> {
    let node = handle(stage, at);
    let cid = add(stage, at, number, None).await?;
    let holders =
        stage.cluster.borrow().machines().iter().filter(|m| m.role != Role::Leecher).count();
    let all = holders.min(3) as u16;
    let more = PinAddRequest {
        name: format!("tree-{number}"),
        replicas_min: Some(all),
        replicas_max: Some(all),
        ..PinAddRequest::of(cid.clone())
    };
    let topped_up = async {
        let pin = node.operate::<PinAdd>(more).await.expect("more copies are wanted");
        copied(&node, pin).await
    };
    at_once(stage, &format!("a top-up to {all} copies through {at}"), topped_up).await?;
    stage.ledger.borrow_mut().begin(&cid);
    let ended = node.operate::<PinRm>(PinRmRequest::of(cid.clone()));
    let ended = at_once(stage, &format!("the end of a pin through {at}"), ended).await?;
    stage.ledger.borrow_mut().end(&cid, ended.expect("it was pinned").index);

    let brief = add(stage, at, number + 1, Some(LIFE_MS)).await?;
    stage.pass(LIFE_MS - AT_ONCE_MS).await?;
    let gone = |cluster: &Cluster| {
        let (_, leader) = cluster.leader().ok_or("nobody leads")?;
        let is_there = leader.state(|state| state.pins().contains_key(&brief));
        if is_there == Some(false) { Ok(()) } else { Err(format!("{brief} is still pinned")) }
    };
    stage.until("a pin ends in time", 2 * AT_ONCE_MS, gone).await
}

/// Hands the leadership to the next master, if there is one.
async fn lead_elsewhere(stage: &mut Stage) -> Result<(), Broken> {
    let (host, leader) = stage.cluster.borrow().leader().expect("somebody leads");
    let next: Option<NodeId> = {
        let cluster = stage.cluster.borrow();
        let masters = cluster.machines().iter().filter(|m| m.role == Role::Master);
        masters.filter(|m| m.host != host).find_map(|m| m.node())
    };
    let Some(next) = next else { return Ok(()) };
    leader.hand_over(next);
    stage
        .until("the next master leads", 2_000, |cluster| {
            let (host, _) = cluster.leader().ok_or("nobody leads")?;
            let leads = cluster.machine(host).node() == Some(next);
            if leads { Ok(()) } else { Err("the old one leads".to_owned()) }
        })
        .await?;
    stage.until("everybody knows it", 2_000, at_rest).await?;
    Ok(())
}

/// The last member becomes a leecher and what it was again, and leaves.
async fn moves(stage: &mut Stage, at: HostId, number: u64) -> Result<(), Broken> {
    let (role, node) = {
        let cluster = stage.cluster.borrow();
        (cluster.machine(at).role, cluster.machine(at).node().expect("it has joined").to_string())
    };
    let (_, leader) = stage.cluster.borrow().leader().expect("somebody leads");
    for role in [Role::Leecher, role] {
        let request = NodeRoleRequest { node: node.clone(), role };
        let changed = leader.operate::<NodeRole>(request);
        at_once(stage, "a change of role", changed).await?.expect("it may change");
        stage.until("the role is taken", 2_000, at_rest).await?;
        everything(stage, HostId(0), number + u64::from(role != Role::Leecher) * 2).await?;
    }
    let leaves = leader.operate::<NodeLeave>(NodeRequest { node: node.clone() });
    at_once(stage, "a leave", leaves).await?.expect("it may leave");
    let gone = |cluster: &Cluster| {
        let (_, leader) = cluster.leader().ok_or("nobody leads")?;
        let is_there =
            leader.state(|state| state.members().keys().any(|member| member.to_string() == node));
        if is_there == Some(false) { Ok(()) } else { Err(format!("{node} is still a member")) }
    };
    stage.until("a member that nothing is asked of is let go", AT_ONCE_MS, gone).await
}

fn nothing_waits(masters: usize, workers: usize, leechers: usize) {
    let members = shape(masters, workers, leechers);
    play_scene_with(&members, 31, async |stage| {
        story::gather(stage).await?;
        let took_ms = stage.now_ms();
        assert!(took_ms <= members.len() as u64 * AT_ONCE_MS, "they joined in {took_ms} ms");
        let mut number = 0;
        for _ in 0..2 {
            for at in 0..members.len() {
                everything(stage, HostId(at), number).await?;
                number += 2;
            }
            lead_elsewhere(stage).await?;
        }
        if masters + workers > 1 {
            moves(stage, HostId(masters + workers - 1), number).await?;
        }
        faultless::nothing_was_repeated(stage).await
    });
}

#[test]
fn one_master() {
    nothing_waits(1, 0, 0);
}

#[test]
fn one_master_and_one_worker() {
    nothing_waits(1, 1, 0);
}

#[test]
fn one_of_each() {
    nothing_waits(1, 1, 1);
}

#[test]
fn two_masters_and_one_worker() {
    nothing_waits(2, 1, 0);
}

#[test]
fn three_masters() {
    nothing_waits(3, 0, 0);
}

#[test]
fn three_masters_three_workers_and_a_leecher() {
    nothing_waits(3, 3, 1);
}

/// How often a majority has confirmed the leader for a read.
fn read_rounds(stage: &Stage) -> u64 {
    let (_, leader) = stage.cluster.borrow().leader().expect("somebody leads");
    leader.raft().expect("it runs Raft").read_rounds
}

#[test]
fn a_pin_costs_one_commit_and_no_round_besides() {
    const WORKER: HostId = HostId(3);
    play_scene_with(&shape(3, 1, 0), 37, async |stage| {
        story::gather(stage).await?;
        let before = read_rounds(stage);
        let cid = add(stage, WORKER, 0, None).await?;
        assert_eq!(read_rounds(stage) - before, 0, "the copies are committed with the pin");
        let (leader, _) = stage.cluster.borrow().leader().expect("somebody leads");
        for (at, name) in [(leader, "at the leader"), (WORKER, "passed on by a worker")] {
            let before = read_rounds(stage);
            let named = PinAddRequest { name: name.into(), ..PinAddRequest::of(cid.clone()) };
            let pin = stage.during(handle(stage, at).operate::<PinAdd>(named)).await?;
            let newest = pin.expect("it may be claimed once more").claims.pop();
            assert_eq!(
                newest.map(|claim| claim.name).as_deref(),
                Some(name),
                "not as it was before"
            );
            assert_eq!(read_rounds(stage) - before, 0, "{name}");
        }
        Ok(())
    });
}
