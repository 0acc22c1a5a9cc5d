//! The story that every seed tells: add, lose a holder, lose the leader, get them back, read
//! everything.

use std::collections::BTreeSet;

use ipfs_kit_actors::api::{Ack, AddOptions};
use ipfs_kit_core::cluster::token::JoinToken;
use ipfs_kit_core::codec::{self, Kind};
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::limits;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{TokenCreate, TokenCreateRequest};
use ipfs_kit_core::proto::Request;

use super::client::{self, Added};
use super::{convergence, faultless};
use crate::checkers::at_rest;
use crate::cluster::{Cluster, JoinSite, Sabotage, join};
use crate::content::Content;
use crate::layout::MACHINES_MAX;
use crate::rng::Rng;
use crate::stage::{Broken, Stage};
use crate::world::HostId;
use crate::world::net::{Conditions, Outage};

/// How long an election or a first start may take, in milliseconds.
const ELECT_MS: u64 = 20_000;
/// How long a new member may take until all know it, in milliseconds.
const JOIN_MS: u64 = 60_000;
/// How long the loss of a holder may take to be repaired: lease, grace and the copy, in milliseconds.
const REPAIR_MS: u64 = 90_000;
/// Trees that are added while nothing is wrong.
const TREES: u64 = 3;

/// Tells it to a cluster that has been [gathered](gather).
pub async fn run(stage: &mut Stage, sabotage: &BTreeSet<Sabotage>) -> Result<(), Broken> {
    let mut rng = Rng::new(stage.seed, "story");
    stage.tell("users add");
    let masters = stage.cluster.borrow().running_masters().len() as u64;
    let mut trees = Vec::new();
    for number in 0..TREES {
        let at = HostId(rng.within(0..=masters - 1) as usize);
        trees.push(add(stage, at, number).await?);
    }
    // An unattended start has had faults already.
    if stage.cluster.borrow().seeds.is_empty() {
        faultless::nothing_was_repeated(stage).await?;
    }
    if sabotage.contains(&Sabotage::Feed) {
        stage.tell("sabotage: the feed is lost");
        stage.cluster.borrow().world.net.lose_requests(is_feed);
    }
    let holder = lose_holder(stage, &trees[0], &mut rng).await?;
    let holds_as_master = stage.cluster.borrow().machine(holder).role == Role::Master;
    if holds_as_master {
        // The others may be no majority without it and the leader.
        stage.cluster.borrow_mut().start(holder);
        stage.until("rest with the holder", convergence::REST_MS, at_rest).await?;
    }
    let old_leader = lose_leader(stage, masters == 1, &mut rng).await?;
    let at = stage.cluster.borrow().leader().map_or(HostId(1), |(host, _)| host);
    trees.push(add(stage, at, TREES).await?);
    stage.tell("the lost ones come back");
    stage.cluster.borrow_mut().start(holder);
    stage.cluster.borrow_mut().start(old_leader);
    stage.until("rest after the story", convergence::REST_MS, at_rest).await?;
    stage.tell("somebody else reads");
    let reader = stage.cluster.borrow().reader();
    for tree in &trees {
        client::read_back(stage, reader, tree).await?;
    }
    Ok(())
}

/// Kills the leader between the receipts of its own small add and the commit. Returns the root.
pub async fn abandon_push(stage: &mut Stage) -> Result<Cid, Broken> {
    let (cluster, ledger) = (stage.cluster.clone(), stage.ledger.clone());
    let (leader, _) =
        stage.until("a leader", ELECT_MS, |c| c.leader().ok_or("nobody leads".into())).await?;
    // The receipts take longer than a step.
    let slow = Conditions { delay_min_ms: 100, delay_max_ms: 100, ..Conditions::healthy() };
    cluster.borrow().world.net.set_conditions(slow);
    let content = Content::small(stage.seed, stage.now_ms());
    let stored = |cluster: &Cluster| {
        let mut held = cluster.running().into_iter().flat_map(|(_, node)| node.held());
        let is_it =
            |root: &Cid| ledger.borrow().items().get(root).is_some_and(|it| it.content == content);
        held.find(is_it).ok_or("nobody holds it".into())
    };
    let root = tokio::select! {
        biased;
        root = stage.until("a receipt", ELECT_MS, stored) => root?,
        _ = client::add(&cluster, &ledger, leader, content.clone(), AddOptions::default()) => {
            return Err(Broken::new("STORY-3", "the add has ended before its first receipt".into()));
        }
    };
    cluster.borrow_mut().crash(leader, Outage::Process);
    cluster.borrow_mut().start(leader);
    cluster.borrow().world.net.set_conditions(Conditions::healthy());
    Ok(root)
}

/// Whether somebody asks a master what happened.
#[must_use]
pub fn is_feed(request: &[u8]) -> bool {
    let request = codec::open(Kind::Request, request, limits::REQUEST_BYTES_MAX);
    matches!(request, Ok(Request::Feed { .. }))
}

/// Founds the cluster and lets everybody join with a token of their own.
pub async fn gather(stage: &mut Stage) -> Result<(), Broken> {
    found(stage).await?;
    let others: Vec<HostId> = stage.cluster.borrow().members().skip(1).map(|m| m.host).collect();
    // Each join costs every running node work for every member, so a large cluster starts most nodes at the end.
    let (first, later) = others.split_at(if others.len() < MACHINES_MAX {
        others.len()
    } else {
        limits::MASTERS_MAX
    });
    for host in first {
        welcome(stage, *host).await?;
    }
    for host in later {
        admit(stage, *host).await?;
    }
    later.iter().for_each(|host| stage.cluster.borrow_mut().start(*host));
    stage.until("all have joined", JOIN_MS, at_rest).await?;
    Ok(())
}

/// Founds the cluster on the first machine.
pub async fn found(stage: &mut Stage) -> Result<(), Broken> {
    stage.tell("the cluster is founded");
    let founded = stage.cluster.borrow_mut().found(HostId(0));
    founded.map_err(|refusal| Broken::new("STORY-1", format!("founding: {refusal}")))?;
    stage.until("the founder leads", ELECT_MS, |c| c.leader().ok_or("nobody leads".into())).await?;
    Ok(())
}

/// Lets a machine join with a token of its own and starts its node.
pub async fn welcome(stage: &mut Stage, host: HostId) -> Result<(), Broken> {
    admit(stage, host).await?;
    stage.cluster.borrow_mut().start(host);
    Ok(())
}

async fn admit(stage: &mut Stage, host: HostId) -> Result<(), Broken> {
    let role = stage.cluster.borrow().machine(host).role;
    let token = token(stage, role).await?;
    let (site, spec) = {
        let cluster = stage.cluster.borrow();
        (JoinSite::of(cluster.world.host(host)), cluster.spec(host))
    };
    let admitted = stage.during(join(&site, &spec, &token)).await?;
    let membership = admitted
        .map_err(|error| Broken::new("STORY-2", format!("{host} could not join: {error}")))?;
    stage.cluster.borrow_mut().admit(host, membership);
    Ok(())
}

/// A join token from the founder.
pub async fn token(stage: &mut Stage, role: Role) -> Result<JoinToken, Broken> {
    let handle = stage.cluster.borrow().machine(HostId(0)).handle();
    let handle = handle.ok_or_else(|| Broken::new("STORY-3", "the founder is down".into()))?;
    let request = TokenCreateRequest::of(role);
    let created = stage.during(handle.operate::<TokenCreate>(request)).await?;
    let created =
        created.map_err(|f| Broken::new("STORY-3", format!("no token: {}", f.message)))?;
    JoinToken::from_text(&created.token).map_err(|e| Broken::new("STORY-3", e.to_string()))
}

/// Adds a tree with two copies while nothing is wrong, so that it must succeed.
pub async fn add(stage: &mut Stage, at: HostId, number: u64) -> Result<Cid, Broken> {
    let content = Content::of(stage.seed, number);
    add_content(stage, at, content).await
}

/// As [`add`], with any content.
pub async fn add_content(stage: &mut Stage, at: HostId, content: Content) -> Result<Cid, Broken> {
    let name = content.name();
    let options = AddOptions {
        name: name.clone(),
        replicas_min: Some(2),
        replicas_max: Some(2),
        ack: Ack::Replicated,
        ..AddOptions::default()
    };
    let (cluster, ledger) = (stage.cluster.clone(), stage.ledger.clone());
    let adding = client::add(&cluster, &ledger, at, content, options);
    match stage.during(adding).await? {
        Added::Acknowledged(cid) => Ok(cid),
        Added::Unknown(reason) => {
            let detail = format!("adding {name} through {at}: {reason}");
            Err(Broken::new("STORY-4", detail))
        }
    }
}

/// Live, durable copies of a pin, as the leader has committed it.
fn copies(cluster: &Cluster, cid: &Cid, without: Option<NodeId>) -> Result<Vec<NodeId>, String> {
    let (_, leader) = cluster.leader().ok_or("nobody leads")?;
    let copies = leader.state(|state| {
        let pin = state.pins().get(cid)?.read();
        let is_there = |node: &NodeId| {
            Some(*node) != without && state.members().get(node).is_some_and(|m| m.is_present())
        };
        Some(pin.pinned_on().filter(is_there).collect::<Vec<_>>())
    });
    copies.flatten().ok_or_else(|| format!("{cid} is not pinned"))
}

/// A machine with a copy dies; the cluster makes another one elsewhere.
async fn lose_holder(stage: &mut Stage, cid: &Cid, rng: &mut Rng) -> Result<HostId, Broken> {
    let holders = {
        let cluster = stage.cluster.borrow();
        copies(&cluster, cid, None).map_err(|missing| Broken::new("STORY-5", missing))?
    };
    let victim = rng.pick(&holders).copied();
    let host = victim.and_then(|node| stage.cluster.borrow().host_of(node));
    let host = host.ok_or_else(|| Broken::new("STORY-5", format!("{cid} has no holder")))?;
    stage.tell(&format!("{host} dies, which holds a copy"));
    stage.cluster.borrow_mut().crash(host, outage(rng));
    stage
        .until("two live copies after the loss of a holder", REPAIR_MS, |cluster| {
            let copies = copies(cluster, cid, victim)?;
            if copies.len() >= 2 { Ok(()) } else { Err(format!("{cid} is on {copies:?}")) }
        })
        .await?;
    Ok(host)
}

/// The leader dies; another one is elected, or the only master comes back.
async fn lose_leader(stage: &mut Stage, is_only: bool, rng: &mut Rng) -> Result<HostId, Broken> {
    let leader = stage.cluster.borrow().leader().map(|(host, _)| host);
    let old = leader.ok_or_else(|| Broken::new("STORY-6", "nobody leads".into()))?;
    stage.tell(&format!("{old} dies, which leads"));
    stage.cluster.borrow_mut().crash(old, outage(rng));
    if is_only {
        stage.cluster.borrow_mut().start(old);
    }
    stage
        .until("another leader", ELECT_MS, |cluster| {
            cluster.leader().map(|(host, _)| host).ok_or("nobody leads".into())
        })
        .await?;
    Ok(old)
}

fn outage(rng: &mut Rng) -> Outage {
    if rng.chance(500) { Outage::Power } else { Outage::Process }
}
