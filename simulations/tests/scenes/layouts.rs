//! Spread and erasure-coded pins.

use std::collections::BTreeSet;
use std::time::Duration;

use ipfs_kit_actors::api::{self, AddOptions};
use ipfs_kit_content::cid::{cid_v1_raw, versions};
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::id::{Cid, ParsedCid};
use ipfs_kit_core::layout::{LAYOUT_KEY, is_split};
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{
    CidRequest, ClusterConfigSet, ConfigSetRequest, NodeRequest, NodeRm, Nothing, PinStatus, Status,
};
use ipfs_kit_core::pin::ReplicaState;
use ipfs_kit_simulations::checkers::at_rest;
use ipfs_kit_simulations::content::Content;
use ipfs_kit_simulations::runner::{play_scene, play_scene_with};
use ipfs_kit_simulations::scenarios::client::{self, Added};
use ipfs_kit_simulations::scenarios::convergence::{self, REST_MS};
use ipfs_kit_simulations::scenarios::files::{FILE, FileWriter};
use ipfs_kit_simulations::scenarios::{LEECHER, WORKERS, story};
use ipfs_kit_simulations::stage::{Broken, Stage};
use ipfs_kit_simulations::world::HostId;
use ipfs_kit_simulations::world::net::{Conditions, Outage};
use ipfs_kit_store::disk::DirFault;

/// After this long only the holders have a block.
const COLLECTED_MS: u64 = 200_000;
const ONE_MASTER: [(&str, Role); 4] =
    [("m1", Role::Master), ("w1", Role::Worker), ("w2", Role::Worker), ("w3", Role::Worker)];

/// The codes of a pin's layouts, and whether it is split.
fn form(stage: &Stage, cid: &Cid) -> (Vec<String>, bool) {
    let (_, leader) = stage.cluster.borrow().leader().unwrap();
    let form = leader.state(|state| {
        let codes = state.layouts().of(cid).map(|(_, it)| it.scheme.code.to_string()).collect();
        (codes, is_split(&state.pins()[cid].read().spec.metadata))
    });
    form.unwrap()
}

async fn add(stage: &mut Stage, at: HostId, content: Content, code: &str) -> Result<Cid, Broken> {
    let options =
        AddOptions { metadata: [(LAYOUT_KEY.into(), code.into())].into(), ..AddOptions::default() };
    let (cluster, ledger) = (stage.cluster.clone(), stage.ledger.clone());
    match stage.during(client::add(&cluster, &ledger, at, content, options)).await? {
        Added::Acknowledged(cid) => Ok(cid),
        Added::Unknown(reason) => panic!("{reason}"),
    }
}

/// After the first, the second, and every further log entry of a conversion, all machines lose power.
fn convert_with_crashes(from: Option<&str>, to: Option<&'static str>) {
    play_scene_with(&ONE_MASTER, 7, async |stage| {
        story::gather(stage).await?;
        let cluster = stage.cluster.clone();
        for entries in 0.. {
            let content = Content::of_crumbs(stage.seed, entries, 8);
            let cid = match from {
                Some(code) => add(stage, HostId(1), content, code).await?,
                None => story::add_content(stage, HostId(1), content).await?,
            };
            stage.until("rest before the conversion", REST_MS, at_rest).await?;
            stage.during(client::convert(&cluster, HostId(0), &cid, to, 2)).await?.unwrap();
            let wanted = (Vec::from_iter(to.map(str::to_owned)), to.is_some());
            let (until, deadline_ms) =
                (stage.checkers().newest() + entries, stage.now_ms() + REST_MS);
            while stage.checkers().newest() < until
                && form(stage, &cid) != wanted
                && stage.now_ms() < deadline_ms
            {
                stage.step().await?;
            }
            let was_done = form(stage, &cid) == wanted;
            (0..ONE_MASTER.len())
                .for_each(|host| cluster.borrow_mut().crash(HostId(host), Outage::Power));
            convergence::heal(&mut cluster.borrow_mut());
            stage.until("rest after the crash", REST_MS, at_rest).await?;
            assert_eq!(form(stage, &cid), wanted, "after {entries} entries");
            if was_done {
                assert!(entries > 0, "no crash has met the conversion");
                break;
            }
        }
        convergence::run(stage, None).await
    });
}

#[test]
fn replicas_become_shards_despite_a_crash_at_any_step() {
    convert_with_crashes(None, Some("2+1"));
}

#[test]
fn a_spread_pin_becomes_shards_despite_a_crash_at_any_step() {
    convert_with_crashes(Some("spread"), Some("2+1"));
}

#[test]
fn shards_become_replicas_despite_a_crash_at_any_step() {
    convert_with_crashes(Some("2+1"), None);
}

#[test]
fn what_a_leecher_has_added_is_read_without_any_one_worker() {
    play_scene(8, async |stage| {
        story::gather(stage).await?;
        for (number, worker) in (0..).zip(WORKERS) {
            let cid =
                add(stage, LEECHER, Content::of_crumbs(stage.seed, number, 40), "2+1").await?;
            stage.until("rest after the add", REST_MS, at_rest).await?;
            assert_eq!(form(stage, &cid), (vec!["2+1".to_owned()], true));
            stage.pass(COLLECTED_MS).await?;
            stage.cluster.borrow_mut().crash(worker, Outage::Process);
            client::read_back(stage, HostId(0), &cid).await?;
            stage.cluster.borrow_mut().start(worker);
            stage.until("rest with the worker", REST_MS, at_rest).await?;
        }
        convergence::run(stage, None).await
    });
}

/// The masters are in the workers' zones, and stand in for them.
#[test]
fn the_shards_of_one_lost_worker_after_the_other_are_rebuilt() {
    play_scene(9, async |stage| {
        story::gather(stage).await?;
        let cid = add(stage, HostId(0), Content::of_crumbs(stage.seed, 0, 40), "2+1").await?;
        for worker in WORKERS {
            stage.pass(COLLECTED_MS).await?;
            stage.cluster.borrow_mut().crash(worker, Outage::Power);
        }
        client::read_back(stage, LEECHER, &cid).await
    });
}

/// Each round commits until a crash, which comes one log entry later than the one before. That also reaches compactions.
#[test]
fn spread_files_keep_every_write_despite_a_crash_at_any_step() {
    play_scene_with(&ONE_MASTER, 10, async |stage| {
        story::gather(stage).await?;
        let cluster = stage.cluster.clone();
        let request = ConfigSetRequest {
            values: [("files.spread_above".into(), "0B".into())].into(),
            base: None,
        };
        let set = client::ask(&cluster, HostId(0), "spread the files", |node| async move {
            api::run::<ClusterConfigSet>(&*node, request).await
        });
        stage.during(set).await?.unwrap();
        let (mut layouts, mut groups_max) = (BTreeSet::new(), 0);
        for entries in 0..36 {
            let (at, writer) = (HostId(entries % 4), FileWriter::new(stage, 0));
            stage.during(writer.write(at, format!("{FILE}-{entries}"))).await?;
            let until = stage.checkers().newest() + entries as u64;
            let write = tokio::task::spawn_local(async move {
                writer.write(at, format!("{FILE}-{entries}-cut")).await
            });
            while stage.checkers().newest() < until && !write.is_finished() {
                stage.step().await?;
            }
            (0..ONE_MASTER.len())
                .for_each(|host| cluster.borrow_mut().crash(HostId(host), Outage::Power));
            convergence::heal(&mut cluster.borrow_mut());
            stage.until("rest after the crash", REST_MS, at_rest).await?;
            let (_, leader) = cluster.borrow().leader().unwrap();
            let layout = leader.state(|state| {
                let root = state.namespace(Owner::Cluster).unwrap().root().unwrap().clone();
                state.layouts().of(&root).map(|(id, it)| (id, it.groups.len())).next().unwrap()
            });
            let (id, groups) = layout.unwrap();
            layouts.insert(id);
            groups_max = groups_max.max(groups);
        }
        assert!(stage.ledger.borrow().files.len() >= 36);
        assert!((2..12).contains(&layouts.len()) && groups_max < 50, "{layouts:?}, {groups_max}");
        convergence::run(stage, None).await
    });
}

/// What `pin status` says of the pin's only layout, if it answers.
async fn tolerated(stage: &mut Stage, at: HostId, cid: &Cid) -> Result<Option<u16>, Broken> {
    let (cluster, request) = (stage.cluster.clone(), CidRequest { cid: cid.clone() });
    let asked = client::ask(&cluster, at, "show the pin", |node| async move {
        api::run::<PinStatus>(&*node, request).await
    });
    Ok(stage.during(asked).await?.ok().map(|it| it.layouts[0].tolerates.expect("it is readable")))
}

/// For longer than a lease, and less long than it takes to lose the holder, every master that answers counts it as down.
async fn assert_none_tolerated(stage: &mut Stage, cid: &Cid) -> Result<(), Broken> {
    let (until_ms, mut answers) = (stage.now_ms() + 14_000, 0);
    while stage.now_ms() < until_ms {
        let masters = stage.cluster.borrow().running_masters();
        for master in masters {
            let said = tolerated(stage, master, cid).await?;
            assert!(said.is_none_or(|it| it == 0), "{master}, {} ms", stage.now_ms());
            answers += said.iter().count();
        }
        stage.pass(100).await?;
    }
    assert!(answers > 20, "{answers}");
    Ok(())
}

#[test]
fn a_new_leader_does_not_count_a_holder_that_was_away() {
    play_scene(11, async |stage| {
        story::gather(stage).await?;
        let cid = add(stage, HostId(0), Content::of_crumbs(stage.seed, 0, 8), "2+1").await?;
        stage.until("rest after the add", REST_MS, at_rest).await?;
        assert_eq!(tolerated(stage, HostId(0), &cid).await?, Some(1));
        // Its connections stay.
        stage.cluster.borrow().freeze(WORKERS[0]);
        stage.pass(13_000).await?;
        let (leader, _) = stage.cluster.borrow().leader().unwrap();
        stage.cluster.borrow_mut().crash(leader, Outage::Process);
        assert_none_tolerated(stage, &cid).await
    });
}

#[test]
fn a_master_that_was_paused_revives_no_holder_with_an_old_heartbeat() {
    play_scene(11, async |stage| {
        story::gather(stage).await?;
        let cid = add(stage, HostId(0), Content::of_crumbs(stage.seed, 0, 8), "2+1").await?;
        stage.until("rest after the add", REST_MS, at_rest).await?;
        let cluster = stage.cluster.clone();
        let (leader, _) = cluster.borrow().leader().unwrap();
        let (relay, third) = (HostId((leader.0 + 1) % 3), HostId((leader.0 + 2) % 3));
        for master in [leader, third] {
            cluster.borrow().world.net.block(WORKERS[0], master);
        }
        stage.pass(30_000).await?;
        assert_eq!(tolerated(stage, leader, &cid).await?, Some(1));
        cluster.borrow().freeze(relay);
        stage.pass(5_000).await?;
        cluster.borrow_mut().crash(WORKERS[0], Outage::Process);
        stage.pass(8_000).await?;
        cluster.borrow().thaw(relay);
        stage.pass(3_000).await?;
        assert_eq!(tolerated(stage, leader, &cid).await?, Some(0));
        Ok(())
    });
}

#[test]
fn a_master_that_has_just_started_calls_no_pin_damaged() {
    play_scene_with(&ONE_MASTER, 17, async |stage| {
        story::gather(stage).await?;
        let (master, cluster) = (HostId(0), stage.cluster.clone());
        let cid = add(stage, HostId(1), Content::of_crumbs(stage.seed, 0, 8), "2+1").await?;
        stage.until("rest after the add", REST_MS, at_rest).await?;
        cluster.borrow_mut().crash(master, Outage::Power);
        stage.pass(5_000).await?;
        let slow = Conditions { delay_min_ms: 50, delay_max_ms: 50, ..Conditions::healthy() };
        cluster.borrow().world.net.set_conditions(slow);
        cluster.borrow_mut().start(master);
        stage.until("a leader", REST_MS, |it| it.leader().ok_or("nobody leads".into())).await?;
        assert_eq!(tolerated(stage, master, &cid).await?, Some(1));
        Ok(())
    });
}

/// No member is silent, and without the lists the master knows no place of any block.
#[test]
fn a_pin_whose_lists_are_lost_is_unavailable_and_other_content_is_absent() {
    play_scene_with(&ONE_MASTER, 18, async |stage| {
        story::gather(stage).await?;
        let cluster = stage.cluster.clone();
        let cid = add(stage, HostId(1), Content::of_crumbs(stage.seed, 0, 8), "2+1").await?;
        stage.pass(COLLECTED_MS).await?;
        let (_, leader) = cluster.borrow().leader().unwrap();
        for worker in (1..ONE_MASTER.len()).map(HostId) {
            let node = cluster.borrow().machine(worker).node().unwrap();
            cluster.borrow_mut().may_go(node);
            cluster.borrow_mut().crash(worker, Outage::Process);
            stage.pass(15_000).await?;
            let request = NodeRequest { node: node.to_string() };
            stage.during(leader.operate::<NodeRm>(request)).await?.unwrap();
        }
        cluster.borrow_mut().crash(HostId(0), Outage::Process);
        cluster.borrow_mut().start(HostId(0));
        stage.pass(30_000).await?;
        let mut read = async |cid: ParsedCid| {
            let read = client::ask(&cluster, HostId(0), "read", |node| async move {
                client::read_file(&*node, cid.to_string()).await
            });
            stage.during(read).await.map(Result::unwrap_err)
        };
        let roots = Vec::from_iter(versions(&cid.to_cid()));
        assert_eq!(roots.len(), 2);
        for root in roots {
            let said = read(root).await?;
            assert!(said.starts_with("E_UNAVAILABLE") && said.contains("part lists"), "{said}");
        }
        let said = read(cid_v1_raw(b"in no pin")).await?;
        assert!(said.starts_with("E_NOT_FOUND"), "{said}");
        Ok(())
    });
}

#[test]
fn a_restarted_master_does_not_count_a_holder_that_is_down() {
    play_scene_with(&ONE_MASTER, 12, async |stage| {
        story::gather(stage).await?;
        let (master, cluster) = (HostId(0), stage.cluster.clone());
        let cid = add(stage, master, Content::of_crumbs(stage.seed, 0, 8), "2+1").await?;
        stage.until("rest after the add", REST_MS, at_rest).await?;
        cluster.borrow_mut().crash(master, Outage::Process);
        cluster.borrow_mut().crash(HostId(1), Outage::Process);
        cluster.borrow_mut().start(master);
        assert_none_tolerated(stage, &cid).await
    });
}

/// The workers have long since backed off from dialling it.
#[test]
fn a_restarted_master_counts_the_workers_that_are_up() {
    play_scene(14, async |stage| {
        story::gather(stage).await?;
        let cluster = stage.cluster.clone();
        let follower = HostId((cluster.borrow().leader().unwrap().0.0 + 1) % 3);
        cluster.borrow_mut().crash(follower, Outage::Process);
        stage.pass(20_000).await?;
        cluster.borrow_mut().start(follower);
        stage.pass(2_500).await?;
        let asked = client::ask(&cluster, follower, "show its status", |node| async move {
            api::run::<Status>(&*node, Nothing {}).await
        });
        assert_eq!(stage.during(asked).await?.unwrap().view.unwrap().away, 0);
        Ok(())
    });
}

#[test]
fn a_worker_stays_away_for_the_others_when_the_only_master_restarts() {
    let workers = (1..=12).map(|it| (&*format!("w{it}").leak(), Role::Worker));
    let members = Vec::from_iter([("m1", Role::Master)].into_iter().chain(workers));
    play_scene_with(&members, 15, async |stage| {
        story::gather(stage).await?;
        let cluster = stage.cluster.clone();
        cluster.borrow_mut().crash(HostId(1), Outage::Process);
        stage.pass(5_000).await?;
        cluster.borrow_mut().crash(HostId(0), Outage::Process);
        cluster.borrow_mut().start(HostId(0));
        stage.pass(5_000).await?;
        for host in (2..members.len()).map(HostId) {
            let asked = client::ask(&cluster, host, "show its status", |node| async move {
                api::run::<Status>(&*node, Nothing {}).await
            });
            assert_eq!(stage.during(asked).await?.unwrap().view.unwrap().away, 1);
        }
        Ok(())
    });
}

#[test]
fn a_worker_that_reaches_a_new_leader_through_another_master_is_not_away() {
    play_scene(16, async |stage| {
        story::gather(stage).await?;
        stage.pass(2_000).await?;
        let cluster = stage.cluster.clone();
        let (leader, _) = cluster.borrow().leader().unwrap();
        cluster.borrow_mut().crash(WORKERS[0], Outage::Process);
        stage.pass(100).await?;
        cluster.borrow().world.net.block(leader, WORKERS[0]);
        cluster.borrow().world.net.block(WORKERS[0], leader);
        cluster.borrow_mut().start(WORKERS[0]);
        stage.pass(7_500).await?;
        let asked = client::ask(&cluster, WORKERS[1], "show its status", |node| async move {
            api::run::<Status>(&*node, Nothing {}).await
        });
        assert_eq!(stage.during(asked).await?.unwrap().view.unwrap().away, 0);
        Ok(())
    });
}

/// A paused leader applies both at once, so the checkers get no step between the two here.
#[test]
fn a_loss_right_after_a_release_is_no_early_release() {
    play_scene_with(&ONE_MASTER, 13, async |stage| {
        let cluster = stage.cluster.clone();
        cluster.borrow().world.hosts().iter().for_each(|host| host.disk.add_dirs().unwrap());
        story::gather(stage).await?;
        let cid =
            story::add_content(stage, HostId(0), Content::of_crumbs(stage.seed, 0, 8)).await?;
        stage.until("rest before the conversion", REST_MS, at_rest).await?;
        let slow = Conditions { delay_min_ms: 20, delay_max_ms: 20, ..Conditions::healthy() };
        cluster.borrow().world.net.set_conditions(slow);
        stage.during(client::convert(&cluster, HostId(0), &cid, Some("2+1"), 2)).await?.unwrap();
        stage.step().await?;
        assert_eq!(form(stage, &cid), (vec!["2+1".to_owned()], false));
        let (_, leader) = cluster.borrow().leader().unwrap();
        let lacks_holder = || {
            leader.state(|state| {
                let mut parts = state.layouts().of(&cid).flat_map(|(_, it)| it.parts());
                parts.any(|it| {
                    state.pins()[it]
                        .read()
                        .replicas
                        .values()
                        .all(|it| it.state == ReplicaState::Assigned)
                })
            }) == Some(true)
        };
        let without_steps = async |is_done: &dyn Fn() -> bool| {
            for _ in 0..REST_MS {
                if is_done() {
                    return;
                }
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
            panic!("it did not happen");
        };
        without_steps(&|| form(stage, &cid).1).await;
        cluster.borrow().world.host(HostId(1)).disk.fail_dir(Some(DirFault::Unmounted));
        without_steps(&lacks_holder).await;
        stage.step().await
    });
}
