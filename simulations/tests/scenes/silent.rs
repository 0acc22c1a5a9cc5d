//! A leader that is frozen, or that one of the masters does not reach: whoever can reach a quorum, if only by way
//! of another member, is served.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;

use ipfs_kit_actors::api::{self, AddOptions, Node};
use ipfs_kit_core::cluster::follow::View;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::member::Liveness;
use ipfs_kit_core::ops::{
    CidRequest, NodeLs, Nothing, PinAdd, PinAddRequest, PinLs, PinLsRequest, PinRm, PinRmRequest,
    PinStatus, PinsAdd, PinsAddRequest,
};
use ipfs_kit_simulations::checkers::at_rest;
use ipfs_kit_simulations::cluster::Cluster;
use ipfs_kit_simulations::content::Content;
use ipfs_kit_simulations::faults::Fault;
use ipfs_kit_simulations::runner::play_scene;
use ipfs_kit_simulations::scenarios::client::{self, Added};
use ipfs_kit_simulations::scenarios::{LEECHER, MEMBERS, WORKERS, convergence, story};
use ipfs_kit_simulations::stage::{Broken, Stage};
use ipfs_kit_simulations::world::HostId;
use ipfs_kit_simulations::world::net::Outage;

/// How long the trouble lasts, in virtual milliseconds: longer than any deadline of a request.
const LASTS_MS: u64 = 22_000;
/// How long an answer may take from when somebody leads, in virtual milliseconds.
const ANSWER_MS: u64 = 3_000;
/// How long an election may take, in virtual milliseconds.
const ELECT_MS: u64 = 5_000;
/// How long it may take until silent members count as lost, in virtual milliseconds.
const LOST_MS: u64 = 60_000;
/// Between two requests of a user, in virtual milliseconds.
const PAUSE_MS: u64 = 2_500;

/// What a user asked for: when, what, and when it was answered with what.
type Answers = Rc<RefCell<Vec<(u64, String, u64, Result<(), String>)>>>;

const ASKED: [&str; 6] = ["pin.ls", "pin.status", "node.ls", "pin.add", "pin.rm", "add"];

/// Asks one node for one thing after the other, in the background, until the scene has ended.
fn ask_on(stage: &Stage, at: HostId, what: &'static str, known: &Cid, answers: &Answers) {
    let (cluster, ledger, seed) = (stage.cluster.clone(), stage.ledger.clone(), stage.seed);
    let (known, answers) = (known.clone(), Rc::clone(answers));
    let place = ASKED.iter().position(|asked| *asked == what).expect("it is in the list");
    let first = 1_000 * (1 + at.0 * ASKED.len() + place) as u64;
    tokio::task::spawn_local(async move {
        let trace = cluster.borrow().world.trace.clone();
        for number in first..u64::MAX {
            let begun_ms = trace.now_ms();
            let answer = match what {
                "add" | "pin.rm" => {
                    let options = AddOptions {
                        replicas_min: Some(2),
                        replicas_max: Some(2),
                        ..AddOptions::default()
                    };
                    match client::add(&cluster, &ledger, at, Content::of(seed, number), options)
                        .await
                    {
                        Added::Acknowledged(cid) if what == "pin.rm" => {
                            ledger.borrow_mut().begin(&cid);
                            let request = PinRmRequest::of(cid.clone());
                            let again =
                                PinsAddRequest { pins: vec![PinAddRequest::of(cid.clone())] };
                            let rm = |node: Arc<dyn Node>| async move {
                                api::run::<PinsAdd>(&*node, again).await?;
                                api::run::<PinRm>(&*node, request).await
                            };
                            let removed = client::ask(&cluster, at, what, rm).await;
                            removed.map(|removed| ledger.borrow_mut().end(&cid, removed.index))
                        }
                        Added::Acknowledged(_) => Ok(()),
                        Added::Unknown(reason) => Err(reason),
                    }
                }
                _ => {
                    let known = known.clone();
                    let ask = |node: Arc<dyn Node>| async move { ask(&*node, what, known).await };
                    client::ask(&cluster, at, what, ask).await
                }
            };
            let asked = format!("{what} through {at}");
            answers.borrow_mut().push((begun_ms, asked, trace.now_ms(), answer));
            tokio::time::sleep(std::time::Duration::from_millis(PAUSE_MS)).await;
        }
    });
}

async fn ask(node: &dyn Node, what: &str, cid: Cid) -> Result<(), api::Failure> {
    match what {
        "pin.ls" => api::run::<PinLs>(node, PinLsRequest::default()).await.map(drop),
        "pin.status" => api::run::<PinStatus>(node, CidRequest { cid }).await.map(drop),
        "node.ls" => api::run::<NodeLs>(node, Nothing {}).await.map(drop),
        _ => {
            let request = PinAddRequest {
                replicas_min: Some(2),
                replicas_max: Some(2),
                ..PinAddRequest::of(cid)
            };
            api::run::<PinAdd>(node, request).await.map(drop)
        }
    }
}

/// Lets users ask through every node but the silent ones while something lasts. All is answered soon after
/// somebody leads.
async fn all_are_served(
    stage: &mut Stage,
    trouble: &Fault,
    frozen: Option<HostId>,
) -> Result<(), Broken> {
    let known = story::add(stage, HostId(1), 0).await?;
    stage.until("rest before", convergence::REST_MS, at_rest).await?;
    let answers = Answers::default();
    for at in (0..MEMBERS.len()).map(HostId).filter(|at| Some(*at) != frozen) {
        for what in ASKED {
            ask_on(stage, at, what, &known, &answers);
        }
    }
    stage.pass(2 * PAUSE_MS).await?;
    let (begun_ms, before) = (stage.now_ms(), answers.borrow().len());
    stage.apply(trouble);
    let led_ms = match frozen {
        None => begun_ms,
        Some(frozen) => {
            let other = |cluster: &Cluster| match cluster.leader() {
                Some((host, _)) if host != frozen => Ok(()),
                _ => Err("nobody else leads".to_owned()),
            };
            stage.until("another leader", ELECT_MS, other).await?;
            stage.now_ms()
        }
    };
    stage.pass(LASTS_MS).await?;
    let users = (MEMBERS.len() - usize::from(frozen.is_some())) * ASKED.len();
    let answers = answers.borrow();
    let during = &answers[before..];
    let late: Vec<_> = during
        .iter()
        .filter(|(asked_ms, _, answered_ms, answer)| {
            answer.is_err() || *answered_ms > (*asked_ms).max(led_ms) + ANSWER_MS
        })
        .collect();
    assert_eq!(late, Vec::<&_>::new(), "since {begun_ms} ms, and {led_ms} ms with a leader");
    let least = users * (LASTS_MS / (PAUSE_MS + ANSWER_MS)) as usize;
    assert!(during.len() >= least, "{} answers to {users} users", during.len());
    Ok(())
}

fn masters(stage: &Stage) -> (HostId, Vec<HostId>) {
    let (leader, _) = stage.cluster.borrow().leader().expect("a cluster at rest has a leader");
    (leader, (0..3).map(HostId).filter(|host| *host != leader).collect())
}

#[test]
fn a_frozen_leader_is_waited_for_by_nobody() {
    play_scene(40, async |stage| {
        story::gather(stage).await?;
        let (leader, _) = masters(stage);
        all_are_served(stage, &Fault::Freeze { host: leader }, Some(leader)).await?;
        // What it was asked for, and others have done long ago, must not undo what was said since.
        stage.apply(&Fault::Thaw { host: leader });
        stage.pass(LASTS_MS).await
    });
}

#[test]
fn masters_that_do_not_reach_each_other_serve_by_way_of_the_third() {
    for (seed, is_leader_cut) in [(43, true), (44, false)] {
        play_scene(seed, async |stage| {
            story::gather(stage).await?;
            let (leader, followers) = masters(stage);
            let one = if is_leader_cut { leader } else { followers[0] };
            all_are_served(stage, &Fault::Sever { one, other: followers[1] }, None).await
        });
    }
}

#[test]
fn a_member_that_reaches_only_the_new_leader_is_served_as_soon_as_it_hears_of_it() {
    for seed in 46..49 {
        play_scene(seed, async |stage| {
            story::gather(stage).await?;
            let (old, followers) = masters(stage);
            for (one, other) in WORKERS.into_iter().zip(followers.clone()) {
                stage.apply(&Fault::Sever { one, other });
                stage.apply(&Fault::Disconnect { host: one });
            }
            stage.pass(10_000).await?;
            // The election takes longer than two heartbeats.
            stage.apply(&Fault::Freeze { host: followers[0] });
            stage.cluster.borrow_mut().crash(old, Outage::Process);
            stage.pass(3_000).await?;
            stage.apply(&Fault::Thaw { host: followers[0] });
            let leader = |it: &Cluster| Ok(it.leader().ok_or("nobody leads")?.0);
            let new = stage.until("another leader", ELECT_MS, leader).await?;
            stage.pass(100).await?;
            story::add(stage, WORKERS[usize::from(new == followers[0])], 0).await.map(drop)
        });
    }
}

#[test]
fn a_reader_is_told_who_did_not_answer() {
    play_scene(45, async |stage| {
        story::gather(stage).await?;
        let cid = story::add(stage, WORKERS[0], 0).await?;
        stage.until("rest before", convergence::REST_MS, at_rest).await?;
        for worker in WORKERS {
            stage.cluster.borrow_mut().crash(worker, Outage::Process);
        }
        let are_lost = |cluster: &Cluster| {
            let leecher = cluster.machine(LEECHER).handle().ok_or("it is down")?;
            let lost = |view: &View| {
                view.members().values().filter(|m| m.liveness == Liveness::Lost).count()
            };
            let lost = leecher.view(lost).unwrap_or_default();
            if lost == WORKERS.len() { Ok(()) } else { Err(format!("{lost} are lost")) }
        };
        stage.until("the workers are lost", LOST_MS, are_lost).await?;
        let read = client::read_back(stage, LEECHER, &cid).await;
        let reason = read.expect_err("nobody is there who could have it").to_string();
        assert!(reason.contains("3 did not answer"), "{reason}");
        Ok(())
    });
}
