//! Tasks that run only when something happens to the cluster: each fails then, and what happens comes to its end.

use std::sync::Arc;

use bytes::Bytes;
use ipfs_kit_actors::api::{self, Node};
use ipfs_kit_core::level::Level;
use ipfs_kit_core::ops::{
    CidRequest, ClusterPrograms, ContentLs, LsRequest, Nothing, PinAdd, PinAddRequest, PinStatus,
    PinStatusKind,
};
use ipfs_kit_simulations::content::Content;
use ipfs_kit_simulations::faults::Fault;
use ipfs_kit_simulations::ledger::Ends;
use ipfs_kit_simulations::scenarios::{MEMBERS, WORKERS};
use ipfs_kit_simulations::world::net::{Conditions, Outage};
use ipfs_kit_store::disk::{Disk, DiskError, Io, Open};
use ipfs_kit_supervision::TaskInjection::{self, Hang, Panic};

use super::*;
use crate::injection::{failed, tree};
use crate::tasks::unpinned;

/// The tasks whose stories are told here.
pub const TRIED: &[&str] = &[
    "admit",
    "ask-program",
    "checkpoint",
    "commit",
    "dial-back",
    "dial-missing",
    "dirs",
    "find-some",
    "have",
    "hold-feed",
    "pass-on-heartbeat",
    "propose",
    "reassure",
    "receive-snapshot",
    "review-leases",
    "save-damaged",
    "swap",
    "void",
];

/// How long a task may be waited for, in virtual milliseconds.
const SOON_MS: u64 = 60_000;

/// How often a second passes until what an actor does anew after a failure must be done.
const TRIES: usize = 120;

fn path(text: &str) -> ActorPath {
    ActorPath::parse(text).expect("a path")
}

/// Something bad is to happen to a task of a machine's node.
fn arm(
    stage: &Stage,
    host: HostId,
    actor: &str,
    name: &'static str,
    how: TaskInjection,
) -> Result<(), Broken> {
    let tree = tree(&stage.cluster.borrow(), host).map_err(failed)?;
    tree.inject_task(&path(actor), name, how);
    Ok(())
}

async fn has_happened(
    stage: &mut Stage,
    host: HostId,
    actor: &str,
    name: &'static str,
) -> Result<(), Broken> {
    let look = |cluster: &Cluster| match tree(cluster, host)?.waits_for_task(&path(actor), name) {
        true => Err(format!("{name} has not run")),
        false => Ok(()),
    };
    stage.until(&format!("{name} runs on {host}"), SOON_MS, look).await
}

#[test]
fn a_node_joins_at_the_second_try() {
    for how in [Panic, Hang] {
        play_scene(71, async |stage| {
            story::found(stage).await?;
            arm(stage, HostId(0), "/node/network/router", "admit", how)?;
            for host in (1..MEMBERS.len()).map(HostId) {
                story::welcome(stage, host).await?;
            }
            has_happened(stage, HostId(0), "/node/network/router", "admit").await?;
            stage.until("rest", convergence::REST_MS, at_rest).await.map(drop)
        });
    }
}

#[test]
fn a_promoted_worker_gets_its_role_and_its_state() {
    for how in [Panic, Hang] {
        play_scene(72, async |stage| {
            begin(stage).await?;
            arm(stage, WORKER, "/node/cluster/dynamic-role", "swap", how)?;
            arm(stage, OTHER_WORKER, "/node/consensus/raft", "receive-snapshot", how)?;
            change_role(stage, &[WORKER, OTHER_WORKER], Role::Master).await?;
            has_happened(stage, WORKER, "/node/cluster/dynamic-role", "swap").await?;
            has_happened(stage, OTHER_WORKER, "/node/consensus/raft", "receive-snapshot").await
        });
    }
}

#[test]
fn a_lost_member_is_judged_and_a_severed_one_is_heard() {
    for how in [Panic, Hang] {
        play_scene(73, async |stage| {
            begin(stage).await?;
            let monitoring = "/node/cluster/monitoring";
            let leader = Subject::Leader.host(&stage.cluster.borrow()).map_err(failed)?;
            arm(stage, leader, monitoring, "commit", how)?;
            arm(stage, leader, "/node/role/cluster-ctl", "propose", how)?;
            stage.cluster.borrow_mut().crash(WORKER, Outage::Process);
            has_happened(stage, leader, monitoring, "commit").await?;
            has_happened(stage, leader, "/node/role/cluster-ctl", "propose").await?;
            stage.cluster.borrow_mut().start(WORKER);
            stage.until("rest with the worker", convergence::REST_MS, at_rest).await?;

            let leader = Subject::Leader.host(&stage.cluster.borrow()).map_err(failed)?;
            for master in scenarios::shape().masters {
                arm(stage, master, monitoring, "pass-on-heartbeat", how)?;
            }
            // It is heard by way of the others.
            stage.apply(&Fault::Sever { one: leader, other: WORKER });
            let passed_on = |cluster: &Cluster| {
                let waits = |master: HostId| {
                    let tree = tree(cluster, master)?;
                    Ok::<_, String>(tree.waits_for_task(&path(monitoring), "pass-on-heartbeat"))
                };
                let masters = scenarios::shape().masters.into_iter();
                match masters.map(waits).collect::<Result<Vec<_>, _>>()?.contains(&false) {
                    true => Ok(()),
                    false => Err("every heartbeat went to the leader".to_owned()),
                }
            };
            stage.until("another passes its heartbeat on", SOON_MS, passed_on).await?;
            stage.apply(&Fault::Heal);
            stage.until("rest with everybody", convergence::REST_MS, at_rest).await.map(drop)
        });
    }
}

#[test]
fn what_gossip_does_not_bring_is_fed_all_the_same() {
    play_scene(76, async |stage| {
        let cid = begin(stage).await?;
        let silence = Conditions { gossip_loss_per_mille: 1_000, ..Conditions::healthy() };
        stage.apply(&Fault::Conditions(silence));
        let masters = scenarios::shape().masters;
        for master in &masters {
            arm(stage, *master, "/node/cluster/state-sync", "hold-feed", Panic)?;
        }
        let is_waiting = |stage: &Stage, master: &HostId| {
            let tree = tree(&stage.cluster.borrow(), *master).expect("it runs");
            tree.waits_for_task(&path("/node/cluster/state-sync"), "hold-feed")
        };
        let mut number = 1;
        while masters.iter().all(|master| is_waiting(stage, master)) {
            assert!(number < 50, "no feed is held");
            story::add(stage, WORKER, number).await?;
            number += 1;
        }
        stage.apply(&Fault::Conditions(Conditions::healthy()));
        stage.until("rest with gossip", convergence::REST_MS, at_rest).await?;
        client::read_back(stage, LEECHER, &cid).await
    });
}

#[test]
fn a_new_leader_goes_on_after_a_failure_to_dial_the_missing() {
    for how in [Panic, Hang] {
        play_scene(77, async |stage| {
            begin(stage).await?;
            let leader = Subject::Leader.host(&stage.cluster.borrow()).map_err(failed)?;
            let follower = Subject::Follower.host(&stage.cluster.borrow()).map_err(failed)?;
            let monitoring = "/node/cluster/monitoring";
            arm(stage, follower, monitoring, "dial-missing", how)?;
            stage.cluster.borrow_mut().crash(leader, Outage::Process);
            has_happened(stage, follower, monitoring, "dial-missing").await?;
            stage.cluster.borrow_mut().start(leader);
            stage.until("rest", convergence::REST_MS, at_rest).await.map(drop)
        });
    }
}

#[test]
fn the_log_is_made_shorter_and_members_are_dialled_after_a_failure() {
    for how in [Panic, Hang] {
        play_scene(77, async |stage| {
            begin(stage).await?;
            let leader = Subject::Leader.host(&stage.cluster.borrow()).map_err(failed)?;
            let (raft, monitoring) = ("/node/consensus/raft", "/node/cluster/monitoring");
            arm(stage, leader, monitoring, "dial-back", how)?;
            let tree = tree(&stage.cluster.borrow(), leader).map_err(failed)?;
            // A new judge looks at everybody anew.
            tree.inject(&path(monitoring), Injection::Panic).map_err(|e| failed(e.to_string()))?;
            has_happened(stage, leader, monitoring, "dial-back").await?;
            arm(stage, leader, raft, "checkpoint", how)?;
            for number in 1..200 {
                if !tree.waits_for_task(&path(raft), "checkpoint") {
                    break;
                }
                story::add(stage, WORKER, number).await?;
            }
            has_happened(stage, leader, raft, "checkpoint").await?;
            stage.until("rest", convergence::REST_MS, at_rest).await.map(drop)
        });
    }
}

#[test]
fn what_members_run_is_asked_again() {
    for how in [Panic, Hang] {
        play_scene(79, async |stage| {
            begin(stage).await?;
            let leader = Subject::Leader.host(&stage.cluster.borrow()).map_err(failed)?;
            let monitoring = path("/node/cluster/monitoring");
            arm(stage, leader, "/node/cluster/monitoring", "ask-program", how)?;
            let tree = tree(&stage.cluster.borrow(), leader).map_err(failed)?;
            // It asks everybody anew, and somebody's answer gets lost.
            tree.inject(&monitoring, Injection::Panic).map_err(|e| failed(e.to_string()))?;
            has_happened(stage, leader, "/node/cluster/monitoring", "ask-program").await?;
            let cluster = stage.cluster.clone();
            let programs = |node: Arc<dyn Node>| async move {
                api::run::<ClusterPrograms>(&*node, Nothing {}).await
            };
            for _ in 0..TRIES {
                let asked = client::ask(&cluster, LEECHER, "programs", programs);
                let list = stage.during(asked).await?.map_err(failed)?;
                if list.items.iter().all(|member| member.level == Some(Level::KNOWN)) {
                    return Ok(());
                }
                stage.pass(1_000).await?;
            }
            panic!("somebody's program stays unknown");
        });
    }
}

#[test]
fn a_folder_is_listed_at_the_second_try() {
    for how in [Panic, Hang] {
        play_scene(78, async |stage| {
            begin(stage).await?;
            arm(stage, LEECHER, "/node/ipfs", "find-some", how)?;
            let tree = tree(&stage.cluster.borrow(), LEECHER).map_err(failed)?;
            let cluster = stage.cluster.clone();
            let list = |cid: &Cid| {
                let path = cid.to_string();
                let request = LsRequest { path, skip: None, limit: None, names_only: false };
                let list = |node: Arc<dyn Node>| async move {
                    api::run::<ContentLs>(&*node, request).await
                };
                client::ask(&cluster, LEECHER, "list", list)
            };
            for number in 1..50 {
                // Only of files of several blocks is there something to ask for.
                let cid = story::add(stage, WORKER, number).await?;
                let _ = stage.during(list(&cid)).await?;
                if !tree.waits_for_task(&path("/node/ipfs"), "find-some") {
                    let page = stage.during(list(&cid)).await?.map_err(failed)?;
                    assert!(!page.items.is_empty());
                    return Ok(());
                }
            }
            panic!("nothing had to be looked for");
        });
    }
}

#[test]
fn leases_end_after_their_review_has_failed() {
    play_scene(74, async |stage| {
        begin(stage).await?;
        for worker in WORKERS {
            stage.cluster.borrow_mut().crash(worker, Outage::Process);
        }
        arm(stage, LEECHER, "/node/store", "review-leases", Panic)?;
        let cluster = stage.cluster.clone();
        let pin = |node: Arc<dyn Node>| async move {
            let put = node.put(Bytes::from_static(b"held back"), unpinned()).await?;
            api::run::<PinAdd>(&*node, PinAddRequest::of(put.cid.clone())).await?;
            Ok(put.cid)
        };
        let pinned = stage.during(client::ask(&cluster, LEECHER, "pin a block", pin)).await?;
        let cid = pinned.map_err(failed)?;
        // What it is does not matter: nobody reads it here.
        stage.ledger.borrow_mut().ask(&cid, Content::of(stage.seed, 900), Ends::Never);
        has_happened(stage, LEECHER, "/node/store", "review-leases").await?;
        for worker in WORKERS {
            stage.cluster.borrow_mut().start(worker);
        }
        let blocks = cluster.borrow().machine(LEECHER).handle().unwrap().blocks().clone();
        let over = |_: &Cluster| match blocks.leases().len() {
            0 => Ok(()),
            count => Err(format!("{count} leases")),
        };
        stage.until("the leases end", convergence::REST_MS, over).await
    });
}

#[test]
fn a_standalone_node_reports_a_corrupt_replica_although_saving_the_damage_fails() {
    const CONTENT: &[u8] = b"the only copy";
    for how in [Panic, Hang] {
        play_scene(79, async |stage| {
            let (cluster, host) = (stage.cluster.clone(), HostId(0));
            cluster.borrow_mut().start_standalone(host);
            stage.pass(1_000).await?;
            let pin = |node: Arc<dyn Node>| async move {
                let put = node.put(Bytes::from_static(CONTENT), unpinned()).await?;
                api::run::<PinAdd>(&*node, PinAddRequest::of(put.cid)).await
            };
            let cid =
                stage.during(client::ask(&cluster, host, "pin", pin)).await?.map_err(failed)?.cid;
            let disk = cluster.borrow().world.host(host).disk();
            let mut names = disk.list("blocks").unwrap().into_iter().map(|it| it.name);
            let path = format!("blocks/{}", names.find(|it| it.ends_with(".seg")).unwrap());
            let (file, mut bytes) =
                (disk.open(&path, Open::Write, Io::Buffered).unwrap(), vec![0; 1 << 16]);
            file.read_at(0, &mut bytes).unwrap();
            let at = bytes.windows(CONTENT.len()).position(|it| it == CONTENT).unwrap();
            file.write_at(at as u64, b"?").unwrap();
            arm(stage, host, "/node/store", "save-damaged", how)?;
            let handle = cluster.borrow().machine(host).handle().unwrap();
            assert!(handle.blocks().get(cid.to_cid()).is_err());
            let status = stage.during(handle.operate::<PinStatus>(CidRequest { cid })).await?;
            assert_eq!(status.unwrap().status, PinStatusKind::Failed);
            has_happened(stage, host, "/node/store", "save-damaged").await
        });
    }
}

#[test]
fn a_wiped_disk_is_found_although_a_check_of_the_disks_has_failed() {
    play_scene(80, async |stage| {
        let disk = stage.cluster.borrow().world.host(WORKER).disk.clone();
        disk.add_dirs().unwrap();
        story::gather(stage).await?;
        arm(stage, WORKER, "/node/store", "dirs", Panic)?;
        has_happened(stage, WORKER, "/node/store", "dirs").await?;
        disk.wipe_dir().unwrap();
        let failure = |cluster: &Cluster| cluster.machine(WORKER).handle()?.blocks().dir_failure();
        stage
            .until("it is found", SOON_MS, |cluster| failure(cluster).map(drop).ok_or("no".into()))
            .await
    });
}

#[test]
fn a_log_that_may_have_been_cut_is_trusted_again() {
    play_scene(75, async |stage| {
        begin(stage).await?;
        let host = Subject::Follower.host(&stage.cluster.borrow()).map_err(failed)?;
        stage.apply(&Fault::Crash { host, outage: Outage::Process });
        let disk = stage.cluster.borrow().world.host(host).disk();
        tear_log(&*disk).map_err(|error| failed(error.to_string()))?;
        stage.apply(&Fault::Restart { host });
        let is_back = |cluster: &Cluster| tree(cluster, host).map(drop);
        stage.until("it starts", SOON_MS, is_back).await?;
        arm(stage, host, "/node/consensus/raft", "reassure", Panic)?;
        has_happened(stage, host, "/node/consensus/raft", "reassure").await?;
        stage.until("rest", convergence::REST_MS, at_rest).await.map(drop)
    });
}

/// The end of the last record of a Raft log is not there.
fn tear_log(disk: &dyn Disk) -> Result<(), DiskError> {
    let dir = "raft/log";
    let newest = disk.list(dir)?.into_iter().map(|listed| listed.name).max().expect("a segment");
    let file = disk.open(&format!("{dir}/{newest}"), Open::Write, Io::Buffered)?;
    let mut bytes = vec![0; usize::try_from(file.len()?).expect("it fits")];
    let read = file.read_at(0, &mut bytes)?;
    // What follows was only reserved.
    let end = bytes[..read].iter().rposition(|byte| *byte != 0).expect("it has records");
    file.write_at(end as u64 - 3, &[0; 4])?;
    file.sync()
}

#[test]
fn a_block_is_pinned_although_its_only_source_fails_to_say_that_it_has_it() {
    play_scene(79, async |stage| {
        begin(stage).await?;
        arm(stage, WORKER, "/node/ipfs", "have", Panic)?;
        let (cluster, block) = (stage.cluster.clone(), Bytes::from_static(b"only on one worker"));
        let put = |node: Arc<dyn Node>| async move { node.put(block, unpinned()).await };
        let cid = stage.during(client::ask(&cluster, WORKER, "put", put)).await?.unwrap().cid;
        stage.ledger.borrow_mut().expect_crowd([cid.clone()]);
        let request = PinAddRequest { replicas_max: Some(3), ..PinAddRequest::of(cid.clone()) };
        let pin = |node: Arc<dyn Node>| async move { api::run::<PinAdd>(&*node, request).await };
        stage.during(client::ask(&cluster, OTHER_WORKER, "pin", pin)).await?.unwrap();
        has_happened(stage, WORKER, "/node/ipfs", "have").await?;
        stage.until("rest", convergence::REST_MS, at_rest).await?;
        assert!(cluster.borrow().machine(OTHER_WORKER).handle().unwrap().held().contains(&cid));
        Ok(())
    });
}

#[test]
fn an_unused_receipt_is_voided_at_the_second_try() {
    for how in [Panic, Hang] {
        play_scene(80, async |stage| {
            begin(stage).await?;
            arm(stage, WORKER, "/node/role/follow", "void", how)?;
            let root = story::abandon_push(stage).await?;
            has_happened(stage, WORKER, "/node/role/follow", "void").await?;
            let is_released = |cluster: &Cluster| {
                let worker = cluster.machine(WORKER).handle().ok_or("it is down")?;
                if worker.held().contains(&root) { Err("it is held".into()) } else { Ok(()) }
            };
            stage.until("the release", SOON_MS, is_released).await
        });
    }
}
