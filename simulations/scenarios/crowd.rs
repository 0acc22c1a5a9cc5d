//! A crowd: users pin very much at once, some of it content that nobody has, while others add a little and wait for it.
//! Nothing goes wrong meanwhile, and nobody starves.

use std::cell::RefCell;
use std::rc::Rc;

use futures_util::future::join_all;
use ipfs_kit_actors::api;
use ipfs_kit_content::cid::cid_v1_raw;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{
    Line, PinAdd, PinAddRequest, PinRm, PinRmRequest, PinsAdd, PinsAddRequest,
};
use tokio::task::spawn_local;

use super::{client, convergence, story};
use crate::checkers::at_rest;
use crate::cluster::Cluster;
use crate::content::Content;
use crate::ledger::Ledger;
use crate::rng::Rng;
use crate::stage::{Broken, Stage};
use crate::world::HostId;

/// The first tree of a crowd; the ones before are the story's, those of the churn come later.
const FIRST_TREE: u64 = 50;
/// Most pins that one of the crowd asks for.
const PINS_MAX: u64 = 400;
/// Requests that one of them has under way.
const AT_ONCE: usize = 32;
/// Pins in a batch, of one who sends all batches at once.
const BATCH: usize = 100;
/// Adds by others meanwhile.
const ADDS: u64 = 5;
/// How long such an add may take, in milliseconds: its holders hear after 25 that somebody waits for it, and of the places
/// for what is waited for the members get theirs in turns.
const ADD_MS: u64 = 1_000;
/// How long until everything was tried once, in milliseconds: no more than some hundred blocks go before any.
const TRIED_MS: u64 = 10_000;

/// Plays it.
pub async fn play(stage: &mut Stage, rng: &mut Rng) -> Result<(), Broken> {
    let (mut bulks, mut trees) = (Vec::new(), Vec::new());
    for number in 0..rng.within(1..=3) {
        let count = rng.within(50..=PINS_MAX);
        let pins = match rng.chance(500) {
            true => {
                let (tree, blocks) = {
                    let at = any(stage, rng);
                    here(stage, at, FIRST_TREE + number, count).await?
                };
                trees.push(tree);
                blocks
            }
            false => nowhere(rng, count),
        };
        stage.ledger.borrow_mut().expect_crowd(pins.iter().cloned());
        bulks.push((any(stage, rng), pins));
    }
    stage.tell("a crowd comes");
    let asking: Vec<_> = bulks
        .iter()
        .map(|(at, pins)| match rng.chance(500) {
            true => spawn_local(pin(stage.cluster.clone(), *at, pins.clone())),
            false => spawn_local(pin_in_batches(stage.cluster.clone(), *at, pins.clone())),
        })
        .collect();
    for number in 0..ADDS {
        let (at, begun_ms) = (any(stage, rng), stage.now_ms());
        story::add(stage, at, FIRST_TREE + 10 + number).await?;
        let took_ms = stage.now_ms() - begun_ms;
        if took_ms > ADD_MS {
            let detail = format!("an add through {at} beside a crowd took {took_ms} ms");
            return Err(Broken::new("CROWD-1", detail));
        }
        stage.pass(rng.within(0..=300)).await?;
    }
    for asked in asking {
        let asked = stage.during(asked).await?;
        asked.expect("it does not panic").map_err(|reason| Broken::new("CROWD-2", reason))?;
    }
    stage.until("every copy has been tried", TRIED_MS, tried).await?;
    stage.tell("the crowd goes");
    for pins in bulks.into_iter().map(|(_, pins)| pins).chain([trees]) {
        let (cluster, ledger) = (stage.cluster.clone(), stage.ledger.clone());
        let unpinned = stage.during(unpin(cluster, ledger, pins)).await?;
        unpinned.map_err(|reason| Broken::new("CROWD-2", reason))?;
    }
    stage.until("rest after the crowd", convergence::REST_MS, at_rest).await.map(drop)
}

/// Any master or worker.
fn any(stage: &Stage, rng: &mut Rng) -> HostId {
    let cluster = stage.cluster.borrow();
    let hosts: Vec<HostId> =
        cluster.members().filter(|m| m.role != Role::Leecher).map(|m| m.host).collect();
    rng.pick(&hosts).copied().unwrap_or(HostId(0))
}

/// A tree that members have, and the blocks below it.
async fn here(
    stage: &mut Stage,
    at: HostId,
    number: u64,
    count: u64,
) -> Result<(Cid, Vec<Cid>), Broken> {
    let content = Content::of_crumbs(stage.seed, number, count);
    let blocks = content.files().map(|(_, bytes)| Cid::from(&cid_v1_raw(&bytes))).collect();
    Ok((story::add_content(stage, at, content).await?, blocks))
}

/// Blocks that nobody has.
fn nowhere(rng: &mut Rng, count: u64) -> Vec<Cid> {
    let block = |_| {
        let mut bytes = [0; 16];
        rng.fill(&mut bytes);
        Cid::from(&cid_v1_raw(&bytes))
    };
    (0..count).map(block).collect()
}

fn request(root: &Cid) -> PinAddRequest {
    PinAddRequest {
        replicas_min: Some(1),
        replicas_max: Some(2),
        ..PinAddRequest::of(root.clone())
    }
}

async fn pin(cluster: Rc<RefCell<Cluster>>, at: HostId, roots: Vec<Cid>) -> Result<(), String> {
    for some in roots.chunks(AT_ONCE) {
        let pins = some.iter().map(|cid| {
            let request = request(cid);
            client::ask(&cluster, at, "pin", |node| async move {
                api::run::<PinAdd>(&*node, request).await
            })
        });
        join_all(pins).await.into_iter().try_for_each(|pinned| pinned.map(drop))?;
    }
    Ok(())
}

async fn pin_in_batches(
    cluster: Rc<RefCell<Cluster>>,
    at: HostId,
    roots: Vec<Cid>,
) -> Result<(), String> {
    let batches = roots.chunks(BATCH).map(|some| {
        let batch = PinsAddRequest { pins: some.iter().map(request).collect() };
        client::ask(&cluster, at, "pin many", |node| async move {
            api::run::<PinsAdd>(&*node, batch).await
        })
    });
    for answer in join_all(batches).await {
        for line in answer?.items {
            if let Line::Failed { error } = line {
                return Err(error.message);
            }
        }
    }
    Ok(())
}

async fn unpin(
    cluster: Rc<RefCell<Cluster>>,
    ledger: Rc<RefCell<Ledger>>,
    roots: Vec<Cid>,
) -> Result<(), String> {
    for some in roots.chunks(AT_ONCE) {
        let ends = some.iter().map(|cid| {
            ledger.borrow_mut().begin(cid);
            let request = PinRmRequest { all: true, ..PinRmRequest::of(cid.clone()) };
            client::ask(&cluster, HostId(0), "unpin", |node| async move {
                api::run::<PinRm>(&*node, request).await
            })
        });
        for (cid, ended) in some.iter().zip(join_all(ends).await) {
            ledger.borrow_mut().end(cid, ended?.index);
        }
    }
    Ok(())
}

/// Whether no copy waits for its first try.
fn tried(cluster: &Cluster) -> Result<(), String> {
    for (host, handle) in cluster.running() {
        let making = handle.making();
        if making.untried > 0 {
            return Err(format!("{host} has still to try {}", making.untried));
        }
    }
    Ok(())
}
