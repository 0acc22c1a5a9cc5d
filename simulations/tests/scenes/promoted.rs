//! Roles that have changed outlive restarts: a promoted worker takes part in Raft from its first moment on, or two
//! masters would never decide again, and a demoted master stays out of it.

use std::time::Duration;

use ipfs_kit_actors::api::{self, AddOptions};
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{
    LeaderTransfer, LeaderTransferRequest, NodeLeave, NodeRequest, NodeRole, NodeRoleRequest,
    Nothing, PinKnown, PinKnownRequest, SitePublish, SitePublishRequest, Status,
};
use ipfs_kit_core::records::TableId;
use ipfs_kit_simulations::checkers::at_rest;
use ipfs_kit_simulations::cluster::node::Phase;
use ipfs_kit_simulations::cluster::{self, Cluster, JoinSite, Machine};
use ipfs_kit_simulations::content::Content;
use ipfs_kit_simulations::faults::{Child, ChildFailure, Cut, Fault};
use ipfs_kit_simulations::runner::play_scene_with;
use ipfs_kit_simulations::scenarios::client::{self, Added};
use ipfs_kit_simulations::scenarios::{convergence, story};
use ipfs_kit_simulations::stage::{Broken, Stage};
use ipfs_kit_simulations::world::HostId;
use ipfs_kit_simulations::world::net::Outage;
use ipfs_kit_store::disk::{Disk, Io, ListedKind, Open, join};

const MASTER: HostId = HostId(0);
const OTHER: HostId = HostId(1);

/// Longer than an election and a first start take, in virtual milliseconds.
const A_WHILE_MS: u64 = 20_000;

/// Until a worker has written down how it sees the cluster, in virtual milliseconds.
const REMEMBERED_MS: u64 = 10_000;

/// Has a role committed.
async fn demand(stage: &mut Stage, host: HostId, role: Role) -> Result<(), Broken> {
    let (_, leader) = stage.cluster.borrow().leader().expect("somebody leads");
    let node = stage.cluster.borrow().machine(host).node().expect("it has joined").to_string();
    let changed = leader.operate::<NodeRole>(NodeRoleRequest { node, role });
    stage.during(changed).await?.expect("it may change");
    Ok(())
}

/// Has a role committed and waits until it is taken.
async fn change(stage: &mut Stage, host: HostId, role: Role) -> Result<(), Broken> {
    demand(stage, host, role).await?;
    stage.until("the role is taken", A_WHILE_MS, at_rest).await.map(drop)
}

fn restart(stage: &Stage, hosts: &[HostId], outage: Outage) {
    for host in hosts {
        stage.apply(&Fault::Crash { host: *host, outage });
    }
    for host in hosts {
        stage.apply(&Fault::Restart { host: *host });
    }
}

fn runs_raft(cluster: &Cluster, host: HostId) -> Result<bool, String> {
    let machine: &Machine = cluster.machine(host);
    match machine.run().map(|run| run.phase()) {
        Some(Phase::Running) => Ok(machine.handle().and_then(|handle| handle.raft()).is_some()),
        phase => Err(format!("{host} is {phase:?}")),
    }
}

#[test]
fn a_promoted_worker_is_a_master_after_a_restart() {
    let members = [("m1", Role::Master), ("w1", Role::Worker)];
    for seed in 41..47 {
        play_scene_with(&members, seed, async |stage| {
            story::gather(stage).await?;
            stage.pass(REMEMBERED_MS).await?;
            change(stage, OTHER, Role::Master).await?;
            story::add(stage, MASTER, 0).await?;
            let outage = if seed % 2 == 0 { Outage::Power } else { Outage::Process };
            for (number, hosts) in [(1, &[OTHER][..]), (2, &[MASTER]), (3, &[MASTER, OTHER])] {
                restart(stage, hosts, outage);
                stage.until("rest after a restart", convergence::REST_MS, at_rest).await?;
                story::add(stage, OTHER, number).await?;
            }
            Ok(())
        });
    }
}

#[test]
fn a_promoted_worker_takes_part_in_raft_before_anybody_has_told_it_to() {
    let members = [("m1", Role::Master), ("w1", Role::Worker)];
    play_scene_with(&members, 47, async |stage| {
        story::gather(stage).await?;
        stage.pass(REMEMBERED_MS).await?;
        change(stage, OTHER, Role::Master).await?;
        stage.apply(&Fault::Partition { side: vec![OTHER], cut: Cut::Both });
        restart(stage, &[OTHER], Outage::Power);
        stage.pass(A_WHILE_MS).await?;
        assert_eq!(runs_raft(&stage.cluster.borrow(), OTHER), Ok(true));
        stage.apply(&Fault::Heal);
        stage.until("rest at the end", convergence::REST_MS, at_rest).await.map(drop)
    });
}

#[test]
fn a_demoted_master_stays_out_of_raft_after_a_restart() {
    let members = [("m1", Role::Master), ("m2", Role::Master), ("m3", Role::Master)];
    for seed in 48..52 {
        play_scene_with(&members, seed, async |stage| {
            story::gather(stage).await?;
            // What it writes down only later may be lost.
            stage.apply(&Fault::SlowDisk { host: OTHER, longest_ms: 2_000 });
            demand(stage, OTHER, Role::Worker).await?;
            let left = |cluster: &Cluster| match runs_raft(cluster, OTHER)? {
                true => Err("it runs raft".to_owned()),
                false => Ok(()),
            };
            stage.until("it has left raft", A_WHILE_MS, left).await?;
            stage.apply(&Fault::Partition { side: vec![OTHER], cut: Cut::Both });
            stage.apply(&Fault::SlowDisk { host: OTHER, longest_ms: 1 });
            restart(stage, &[OTHER], Outage::Power);
            stage.until("it starts", A_WHILE_MS, |cluster| runs_raft(cluster, OTHER)).await?;
            for _ in 0..A_WHILE_MS / 100 {
                assert_eq!(runs_raft(&stage.cluster.borrow(), OTHER), Ok(false));
                stage.pass(100).await?;
            }
            stage.apply(&Fault::Heal);
            stage.until("rest at the end", convergence::REST_MS, at_rest).await.map(drop)
        });
    }
}

#[test]
fn members_that_missed_the_exchange_of_all_masters_find_the_new_ones() {
    let members =
        [("m1", Role::Master), ("w1", Role::Worker), ("w2", Role::Worker), ("l1", Role::Leecher)];
    let (cut_off, off) = (HostId(2), HostId(3));
    play_scene_with(&members, 52, async |stage| {
        story::gather(stage).await?;
        stage.pass(REMEMBERED_MS).await?;
        stage.apply(&Fault::Partition { side: vec![cut_off], cut: Cut::Both });
        stage.apply(&Fault::Crash { host: off, outage: Outage::Power });
        stage.pass(A_WHILE_MS).await?;
        for (host, role) in [(OTHER, Role::Master), (MASTER, Role::Worker)] {
            demand(stage, host, role).await?;
            stage.pass(A_WHILE_MS).await?;
        }
        convergence::heal(&mut stage.cluster.borrow_mut());
        stage.until("all follow the new master", 2 * A_WHILE_MS, at_rest).await?;
        story::add(stage, off, 0).await.map(drop)
    });
}

/// Their last known master names the new leader, and is demoted before their view has caught up.
#[test]
fn members_that_know_the_leader_only_as_a_worker_catch_up() {
    for role in [Role::Worker, Role::Leecher] {
        let members = [("m1", Role::Master), ("w1", Role::Worker), ("away", role)];
        play_scene_with(&members, 57, async |stage| {
            story::gather(stage).await?;
            stage.apply(&Fault::Partition { side: vec![HostId(2)], cut: Cut::Both });
            stage.pass(A_WHILE_MS).await?;
            demand(stage, OTHER, Role::Master).await?;
            stage.pass(A_WHILE_MS).await?;
            let (_, leader) = stage.cluster.borrow().leader().unwrap();
            let request = LeaderTransferRequest { node: String::new(), term: None };
            stage.during(leader.operate::<LeaderTransfer>(request)).await?.unwrap();
            stage.cluster.borrow().world.net.lose_requests(story::is_feed);
            stage.apply(&Fault::Heal);
            stage.pass(A_WHILE_MS).await?;
            demand(stage, MASTER, Role::Worker).await?;
            stage.pass(A_WHILE_MS).await?;
            stage.cluster.borrow().world.net.lose_requests(|_| false);
            stage.until("all follow the new master", 2 * A_WHILE_MS, at_rest).await.map(drop)
        });
    }
}

#[test]
fn a_worker_keeps_its_copies_while_it_is_a_leecher_for_a_moment() {
    play_scene_with(&[("m1", Role::Master), ("w1", Role::Worker)], 53, async |stage| {
        story::gather(stage).await?;
        let root = story::add(stage, MASTER, 0).await?;
        let worker = stage.cluster.borrow().machine(OTHER).handle().expect("it runs");
        for moment_ms in (0..40).map(|round| round * 20) {
            stage.apply(&Fault::SlowDisk { host: OTHER, longest_ms: 1 + moment_ms % 3 * 20 });
            for (role, ms) in [(Role::Leecher, moment_ms), (Role::Worker, 1_000)] {
                demand(stage, OTHER, role).await?;
                for _ in 0..ms {
                    tokio::time::sleep(Duration::from_millis(1)).await;
                    assert!(worker.held().contains(&root), "as a {role}, after {moment_ms} ms");
                }
            }
        }
        Ok(())
    });
}

#[test]
fn a_former_worker_releases_a_replica_once_another_member_has_taken_it() {
    let members =
        [("m1", Role::Master), ("w1", Role::Worker), ("w2", Role::Worker), ("w3", Role::Worker)];
    for restarts in [false, true] {
        play_scene_with(&members, 58, async |stage| {
            story::gather(stage).await?;
            let root = story::add(stage, MASTER, 0).await?;
            stage.until("rest", A_WHILE_MS, at_rest).await?;
            let holders = |stage: &Stage| {
                let running = stage.cluster.borrow().running().into_iter();
                Vec::from_iter(running.filter(|it| it.1.held().contains(&root)).map(|it| it.0))
            };
            let before = holders(stage);
            let former = *before.last().unwrap();
            demand(stage, former, Role::Leecher).await?;
            if restarts {
                stage.pass(100).await?;
                restart(stage, &[former], Outage::Power);
            }
            stage.pass(3 * A_WHILE_MS).await?;
            let after = holders(stage);
            assert!(
                after.len() == before.len() && !after.contains(&former),
                "{before:?} {after:?}"
            );
            story::add(stage, former, 1).await.map(drop)
        });
    }
}

/// Its consensus task may be stopped before it has seen its successor.
#[test]
fn a_slow_leader_that_is_demoted_is_not_declared_lost() {
    let members = [("m1", Role::Master), ("m2", Role::Master), ("m3", Role::Master)];
    for seed in 52..56 {
        play_scene_with(&members, seed, async |stage| {
            story::gather(stage).await?;
            let (host, _) = stage.cluster.borrow().leader().expect("somebody leads");
            let node = stage.cluster.borrow().machine(host).node().expect("it has joined");
            stage.apply(&Fault::SlowLog { host, longest_ms: 2_000 });
            demand(stage, host, Role::Worker).await?;
            stage.pass(3 * A_WHILE_MS).await?;
            let (_, leader) = stage.cluster.borrow().leader().expect("another leads");
            assert_eq!(leader.state(|state| state.members()[&node].is_present()), Some(true));
            stage.until("rest at the end", convergence::REST_MS, at_rest).await.map(drop)
        });
    }
}

/// A file that has these bytes in its first 4 MiB.
fn file_with(disk: &dyn Disk, dir: &str, bytes: &[u8]) -> Option<String> {
    disk.list(dir).expect("the disk works").into_iter().find_map(|entry| {
        let path = join(dir, &entry.name);
        if entry.kind == ListedKind::Dir {
            return file_with(disk, &path, bytes);
        }
        let mut content = vec![0; 4 << 20];
        let len = disk
            .open(&path, Open::Read, Io::Buffered)
            .expect("the disk works")
            .read_at(0, &mut content)
            .expect("the disk works");
        content[..len].windows(bytes.len()).any(|it| it == bytes).then_some(path)
    })
}

#[test]
fn a_demoted_master_keeps_no_key_of_a_site_and_gets_it_back_with_its_vote() {
    let members = [("m1", Role::Master), ("m2", Role::Master), ("m3", Role::Master)];
    for (seed, host) in [(56, MASTER), (57, OTHER)] {
        play_scene_with(&members, seed, async |stage| {
            story::gather(stage).await?;
            let root = story::add(stage, host, 1).await?;
            let node = stage.cluster.borrow().machine(host).handle().unwrap();
            let request =
                SitePublishRequest { name: "www".into(), root, keep: None, lifetime_ms: None };
            let site = stage.during(node.operate::<SitePublish>(request)).await?.unwrap();
            stage.pass(1_000).await?;
            let key = node
                .state(|it| it.records().get(TableId::SITE_KEYS, &site.id).unwrap().value.clone())
                .unwrap();
            let on_disk = |stage: &Stage| {
                file_with(&*stage.cluster.borrow().world.host(host).disk(), "", &key)
            };
            for is_restarted in [false, true] {
                assert!(on_disk(stage).is_some());
                change(stage, host, Role::Worker).await?;
                stage.pass(A_WHILE_MS).await?;
                assert_eq!(on_disk(stage), None);
                if is_restarted {
                    restart(stage, &[host], Outage::Power);
                    stage.until("it is back", A_WHILE_MS, at_rest).await?;
                }
                change(stage, host, Role::Master).await?;
            }
            stage.apply(&Fault::Crash { host: HostId(2), outage: Outage::Power });
            restart(stage, &[MASTER, OTHER], Outage::Power);
            let is_led = |cluster: &Cluster| cluster.leader().map(drop).ok_or_else(String::new);
            stage.until("its vote elects a leader", 3 * A_WHILE_MS, is_led).await.map(drop)
        });
    }
}

#[test]
fn a_master_that_is_promoted_again_before_its_raft_has_stopped_keeps_its_log() {
    let members = [("m1", Role::Master), ("m2", Role::Master), ("m3", Role::Master)];
    for seed in 58..64 {
        play_scene_with(&members, seed, async |stage| {
            story::gather(stage).await?;
            stage.apply(&Fault::SlowDisk { host: OTHER, longest_ms: 8_000 });
            stage.apply(&Fault::SlowLog { host: OTHER, longest_ms: 1 });
            demand(stage, OTHER, Role::Worker).await?;
            let node = stage.cluster.borrow().machine(OTHER).handle().unwrap();
            let role = || node.view(|it| it.members()[&node.node().unwrap()].spec.role);
            let has_heard =
                |_: &Cluster| (role() == Some(Role::Worker)).then_some(()).ok_or_else(String::new);
            stage.until("it hears of its demotion", A_WHILE_MS, has_heard).await?;

            demand(stage, OTHER, Role::Master).await?;
            let disk = stage.cluster.borrow().world.host(OTHER).disk();
            let first_segment =
                || disk.list("raft/log").unwrap().into_iter().map(|it| it.name).min();
            let before = first_segment();
            stage.pass(3 * A_WHILE_MS).await?;
            assert_eq!(first_segment(), before);
            stage.apply(&Fault::SlowDisk { host: OTHER, longest_ms: 1 });
            stage.until("rest at the end", convergence::REST_MS, at_rest).await.map(drop)
        });
    }
}

/// The checkers compare the state at every step (LOG-2).
#[test]
fn the_state_does_not_go_back_when_consensus_restarts_or_a_master_is_demoted() {
    play_scene_with(&[("m1", Role::Master), ("m2", Role::Master)], 59, async |stage| {
        story::gather(stage).await?;
        let root = story::add(stage, MASTER, 0).await?;
        stage.apply(&Fault::Partition { side: vec![OTHER], cut: Cut::Both });
        for host in [MASTER, OTHER] {
            let which = Child::At("/node/consensus/raft".into());
            stage.apply(&Fault::ChildFails { host, which, how: ChildFailure::Kill });
        }
        stage.pass(2_000).await?;
        stage.apply(&Fault::Heal);
        for role in [Role::Worker, Role::Master] {
            stage.pass(A_WHILE_MS).await?;
            change(stage, OTHER, role).await?;
        }
        let master = stage.cluster.borrow().machine(OTHER).handle().expect("it runs");
        assert_eq!(master.state(|it| it.pins().contains_key(&root)), Some(true));
        Ok(())
    });
}

#[test]
fn a_former_master_leaves_admission_to_the_others() {
    let members = [("m1", Role::Master), ("m2", Role::Master), ("new", Role::Worker)];
    play_scene_with(&members, 60, async |stage| {
        story::found(stage).await?;
        let token = story::token(stage, Role::Worker).await?;
        story::welcome(stage, OTHER).await?;
        stage.pass(A_WHILE_MS).await?;
        demand(stage, MASTER, Role::Worker).await?;
        stage.pass(A_WHILE_MS).await?;
        let site = JoinSite::of(stage.cluster.borrow().world.host(HostId(2)));
        let spec = stage.cluster.borrow().spec(HostId(2));
        let error = stage.during(cluster::join(&site, &spec, &token)).await?.unwrap_err();
        assert!(error.to_string().contains("not an active master"), "{error}");
        let (_, leader) = stage.cluster.borrow().leader().expect("somebody leads");
        assert_eq!(leader.state(|it| it.members().len()), Some(2));
        Ok(())
    });
}

/// It stays a member for as long as it has the only copy of a pin, and its state stays as it was when Raft dropped it.
#[test]
fn a_leaving_master_does_not_answer_from_its_old_state() {
    let members = [("m1", Role::Master), ("m2", Role::Master), ("w1", Role::Worker)];
    play_scene_with(&members, 61, async |stage| {
        story::gather(stage).await?;
        let (cluster, ledger) = (stage.cluster.clone(), stage.ledger.clone());
        let node = cluster.borrow().machine(OTHER).node().unwrap();
        let mut options = AddOptions::default();
        options.constraint.nodes.insert(node);
        (options.replicas_min, options.replicas_max) = (Some(1), Some(1));
        stage.during(client::add(&cluster, &ledger, OTHER, Content::small(61, 0), options)).await?;
        let (_, leader) = cluster.borrow().leader().unwrap();
        stage
            .during(leader.operate::<NodeLeave>(NodeRequest { node: node.to_string() }))
            .await?
            .unwrap();
        stage.pass(A_WHILE_MS).await?;

        let options = AddOptions { replicas_min: Some(1), ..AddOptions::default() };
        let adding = client::add(&cluster, &ledger, MASTER, Content::small(61, 1), options);
        let Added::Acknowledged(cid) = stage.during(adding).await? else { panic!("not added") };
        stage.pass(A_WHILE_MS).await?;
        for host in (0..members.len()).map(HostId) {
            let request = PinKnownRequest { cid: Some(cid.clone()), ..PinKnownRequest::default() };
            let asked = client::ask(&cluster, host, "show a pin", |node| async move {
                let known = api::run::<PinKnown>(&*node, request).await?;
                Ok((known.items.len(), api::run::<Status>(&*node, Nothing {}).await?.pins.unwrap()))
            });
            let (known, summary) = stage.during(asked).await?.unwrap();
            assert_eq!((known, summary.by_status.total()), (1, 2), "{host}");
        }
        let asked = client::ask(&cluster, OTHER, "take a snapshot", |node| async move {
            api::run::<ipfs_kit_core::ops::RaftSnapshotTake>(&*node, Nothing {}).await
        });
        assert_eq!(stage.during(asked).await?.unwrap().node, node, "its log is still its own");
        Ok(())
    });
}
