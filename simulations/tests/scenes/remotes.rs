//! A remote keeps archived content, serves repair and cleans up after itself; its failures delay nothing else.

use std::collections::BTreeMap;

use ipfs_kit_core::alert::AlertKind;
use ipfs_kit_core::alert::table::AlertTable;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{
    self, CidRequest, ClusterConfigSet, ConfigSetRequest, Operation, PinArchive, PinArchiveRequest,
    PinRestore, PinRm, PinRmRequest, PinStatus, RemoteAdd, RemoteCids, RemoteCopyState,
    RemoteLocate, RemoteOptions,
};
use ipfs_kit_core::remote::marks::{NO_REMOTE, REMOTE_KEY};
use ipfs_kit_core::remote::objects::RemoteObject;
use ipfs_kit_simulations::checkers::at_rest;
use ipfs_kit_simulations::cluster::Cluster;
use ipfs_kit_simulations::content::Content;
use ipfs_kit_simulations::runner::play_scene;
use ipfs_kit_simulations::scenarios::client::{self, Added};
use ipfs_kit_simulations::scenarios::jumps::on_leader;
use ipfs_kit_simulations::scenarios::{LEECHER, WORKERS, convergence, remotes, story};
use ipfs_kit_simulations::stage::{Broken, Stage};
use ipfs_kit_simulations::world::HostId;
use ipfs_kit_simulations::world::net::Outage;
use ipfs_kit_simulations::world::remote::{FailureMode, Method, RemoteFailure, SimRemote};

/// How long anything that is waited for may take, in virtual milliseconds.
const WITHIN_MS: u64 = 120_000;

async fn ask<O: Operation>(stage: &mut Stage, request: O::Request) -> Result<O::Response, Broken> {
    let (_, leader) = stage.cluster.borrow().leader().expect("somebody leads");
    Ok(stage.during(leader.operate::<O>(request)).await?.expect(O::NAME))
}

/// A cluster at rest that has a remote; 0 means no backups.
async fn begin(stage: &mut Stage, backup_every_ms: u64) -> Result<SimRemote, Broken> {
    story::gather(stage).await?;
    stage.pass(2_000).await?;
    let values = [("alerts.after".to_owned(), "5s".to_owned())].into();
    ask::<ClusterConfigSet>(stage, ConfigSetRequest { values, base: None }).await?;
    let options = RemoteOptions {
        grace_ms: Some(10_000),
        pack_bytes: Some(64 << 10),
        backup_every_ms: Some(backup_every_ms),
        ..RemoteOptions::default()
    };
    ask::<RemoteAdd>(stage, remotes::add_request(options)).await?;
    stage.until("rest with the remote", WITHIN_MS, at_rest).await?;
    Ok(stage.cluster.borrow().world.remote.clone())
}

/// Adds a tree with a copy on the remote.
async fn add(stage: &mut Stage, content: Content, replicas: u16) -> Result<Cid, Broken> {
    let (cluster, ledger) = (stage.cluster.clone(), stage.ledger.clone());
    let options = remotes::add_options(&content, replicas);
    match stage.during(client::add(&cluster, &ledger, WORKERS[0], content, options)).await? {
        Added::Acknowledged(cid) => Ok(cid),
        Added::Unknown(reason) => panic!("the add failed: {reason}"),
    }
}

/// The running machines that have a complete replica.
fn holders(cluster: &Cluster, cid: &Cid) -> Vec<HostId> {
    let holding = cluster.running().into_iter().filter(|(_, it)| it.held().contains(cid));
    holding.map(|(host, _)| host).collect()
}

async fn until_held(stage: &mut Stage, cid: &Cid, replicas: usize) -> Result<Vec<HostId>, Broken> {
    let held = |cluster: &Cluster| match holders(cluster, cid) {
        hosts if hosts.len() == replicas => Ok(hosts),
        hosts => Err(format!("{hosts:?} hold it")),
    };
    stage.until(&format!("{replicas} replicas"), WITHIN_MS, held).await
}

/// Waits until no machine has the root's block outside of its cache, so that it can only come from the remote.
async fn until_collected(stage: &mut Stage, cid: &Cid) -> Result<(), Broken> {
    let collected = |cluster: &Cluster| {
        let mut running = cluster.running().into_iter();
        let keeper = running.find(|(_, it)| it.blocks().has(cid.to_cid()));
        keeper.map_or(Ok(()), |(host, _)| Err(format!("{host} has the root")))
    };
    stage.until_every(1_000, "garbage collection", convergence::REST_MS, collected).await
}

async fn until_alert(stage: &mut Stage, is_active: bool) -> Result<(), Broken> {
    let matches = |cluster: &Cluster| {
        let alerts =
            on_leader(cluster, |state| AlertTable::read(state.records()).unwrap_or_default())?;
        let kinds: Vec<AlertKind> = alerts.active.into_keys().map(|key| key.kind).collect();
        match kinds.contains(&AlertKind::RemoteFailing) == is_active {
            true => Ok(()),
            false => Err(format!("the alerts are {kinds:?}")),
        }
    };
    stage.until_every(500, "the remote's alert", WITHIN_MS, matches).await
}

/// The packs in the bucket, with their sizes.
fn packs(remote: &SimRemote) -> BTreeMap<String, usize> {
    remote.objects(|objects| {
        let packs = objects.iter().filter(|(key, _)| key.contains("/packs/"));
        packs.map(|(key, bytes)| (key.clone(), bytes.len())).collect()
    })
}

fn fail(remote: &SimRemote, mode: FailureMode) {
    remote.set_failures(vec![RemoteFailure { mode, per_mille: 1_000, latency_ms: 5_000 }]);
}

#[test]
fn an_archived_pin_is_read_with_and_without_credentials_and_restored() {
    play_scene(451, async |stage| {
        let remote = begin(stage, 0).await?;
        let cid = add(stage, Content::small(451, 0), 2).await?;
        ask::<PinArchive>(stage, PinArchiveRequest { cid: cid.clone(), remote: None }).await?;
        until_held(stage, &cid, 0).await?;
        let info = ask::<PinStatus>(stage, CidRequest { cid: cid.clone() }).await?;
        let states: Vec<RemoteCopyState> = info.remotes.iter().map(|copy| copy.state).collect();
        assert_eq!((info.replicas_max, states), (0, vec![RemoteCopyState::Stored]));

        until_collected(stage, &cid).await?;
        let gets = remote.requests()[&Method::Get];
        client::read_back(stage, LEECHER, &cid).await?;
        assert!(remote.requests()[&Method::Get] > gets, "the blocks come from the remote");
        client::read_back(stage, WORKERS[1], &cid).await?;

        ask::<PinRestore>(stage, CidRequest { cid: cid.clone() }).await?;
        until_held(stage, &cid, 2).await?;
        stage.until("rest after the restore", WITHIN_MS, at_rest).await?;
        fail(&remote, FailureMode::Unreachable);
        client::read_back(stage, HostId(1), &cid).await
    });
}

/// Publishes two versions and archives the first; returns the request that rolls back to it.
async fn archive_a_version(stage: &mut Stage) -> Result<ops::SiteRollbackRequest, Broken> {
    let old = add(stage, Content::small(451, 0), 2).await?;
    for root in [old.clone(), add(stage, Content::small(451, 1), 2).await?] {
        until_held(stage, &root, 2).await?;
        let request =
            ops::SitePublishRequest { name: "www".into(), root, keep: None, lifetime_ms: None };
        ask::<ops::SitePublish>(stage, request).await?;
    }
    ask::<PinArchive>(stage, PinArchiveRequest { cid: old.clone(), remote: None }).await?;
    until_held(stage, &old, 0).await?;
    Ok(ops::SiteRollbackRequest { name: "www".into(), root: old })
}

#[test]
fn a_site_rolls_back_to_an_archived_version() {
    play_scene(451, async |stage| {
        begin(stage, 0).await?;
        let request = archive_a_version(stage).await?;
        let old = request.root.clone();
        assert_eq!(ask::<ops::SiteRollback>(stage, request).await?.versions[0].root, old);
        until_collected(stage, &old).await?;
        client::read_back(stage, LEECHER, &old).await
    });
}

#[test]
fn a_site_does_not_roll_back_to_a_damaged_archive() {
    play_scene(451, async |stage| {
        let remote = begin(stage, 0).await?;
        let rollback = archive_a_version(stage).await?;
        until_collected(stage, &rollback.root).await?;
        packs(&remote).keys().for_each(|key| remote.lose(key));
        let name = remotes::add_request(RemoteOptions::default()).name;
        let request =
            ops::RemoteReconcileRequest { name, action: ops::ReconcileAction::Adopt, after: None };
        assert_ne!(ask::<ops::RemoteReconcile>(stage, request).await?.damaged, []);
        let (_, leader) = stage.cluster.borrow().leader().expect("somebody leads");
        let refused =
            stage.during(leader.operate::<ops::SiteRollback>(rollback)).await?.unwrap_err();
        assert!(refused.message.contains("no intact remote copy"), "{refused:?}");
        Ok(())
    });
}

#[test]
fn a_pin_whose_holders_are_all_lost_is_repaired_from_the_remote() {
    play_scene(452, async |stage| {
        let remote = begin(stage, 0).await?;
        let cid = add(stage, Content::small(452, 0), 1).await?;
        remotes::settle(stage).await?;
        let holder = until_held(stage, &cid, 1).await?[0];
        stage.cluster.borrow_mut().crash(holder, Outage::Power);
        // The machine that imported it may still have the blocks.
        stage.cluster.borrow_mut().crash(WORKERS[0], Outage::Power);
        let gets = remote.requests()[&Method::Get];
        until_held(stage, &cid, 1).await?;
        assert!(remote.requests()[&Method::Get] > gets, "the blocks come from the remote");
        client::read_back(stage, LEECHER, &cid).await
    });
}

#[test]
fn a_failing_remote_raises_an_alert_and_delays_no_add() {
    play_scene(453, async |stage| {
        let remote = begin(stage, 0).await?;
        let modes = [FailureMode::Unreachable, FailureMode::Throttled, FailureMode::Corrupt];
        for (number, mode) in (0..).zip(modes) {
            fail(&remote, mode);
            add(stage, Content::small(453, 2 * number), 2).await?;
            until_alert(stage, true).await?;
            let began_ms = stage.now_ms();
            let cid = add(stage, Content::small(453, 2 * number + 1), 2).await?;
            let took_ms = stage.now_ms() - began_ms;
            assert!(took_ms < 1_000, "{mode:?}: the add took {took_ms} virtual ms");
            let info = ask::<PinStatus>(stage, CidRequest { cid }).await?;
            assert_eq!(info.remotes[0].state, RemoteCopyState::Pending, "{mode:?}");

            remote.set_failures(Vec::new());
            remotes::settle(stage).await?;
            until_alert(stage, false).await?;
        }
        Ok(())
    });
}

#[test]
fn a_hanging_remote_delays_only_the_first_lookup() {
    play_scene(457, async |stage| {
        let remote = begin(stage, 0).await?;
        let cid = add(stage, Content::small(457, 0), 0).await?;
        remotes::settle(stage).await?;
        // The next leader has not loaded the indexes.
        let (old, _) = stage.cluster.borrow().leader().unwrap();
        let hanging =
            RemoteFailure { mode: FailureMode::Slow, per_mille: 1_000, latency_ms: 300_000 };
        remote.set_failures(vec![hanging]);
        stage.cluster.borrow_mut().crash(old, Outage::Power);
        let (_, leader) =
            stage.until("a leader", WITHIN_MS, |it| it.leader().ok_or("none".into())).await?;
        stage.pass(2_000).await?;

        let locate = || leader.operate::<RemoteLocate>(RemoteCids { cids: vec![cid.clone()] });
        stage.during(locate()).await?.unwrap_err();
        for _ in 0..3 {
            let began_ms = stage.now_ms();
            stage.during(locate()).await?.unwrap_err();
            let took_ms = stage.now_ms() - began_ms;
            assert!(took_ms < 1_000, "the lookup took {took_ms} virtual ms");
            stage.pass(3_000).await?;
        }

        remote.set_failures(Vec::new());
        stage.pass(hanging.latency_ms).await?;
        assert_eq!(stage.during(locate()).await?.unwrap().blocks[0].len(), 1);
        Ok(())
    });
}

#[test]
fn an_idle_cluster_makes_no_request() {
    play_scene(454, async |stage| {
        let remote = begin(stage, 10_000).await?;
        add(stage, Content::small(454, 0), 2).await?;
        remotes::settle(stage).await?;
        // For the backup that has this pin.
        stage.pass(30_000).await?;
        assert!(remote.objects(|objects| objects.keys().any(|key| key.ends_with(".backup"))));
        let requests = remote.requests();
        stage.pass(70_000).await?;
        assert_eq!(remote.requests(), requests);
        Ok(())
    });
}

#[test]
fn a_sparse_pack_is_rewritten() {
    play_scene(455, async |stage| {
        let remote = begin(stage, 0).await?;
        let whole = add(stage, Content::of_crumbs(455, 0, 100), 0).await?;
        let before = packs(&remote);
        // Its files are the first five of the other tree, so they are not uploaded again.
        let part = add(stage, Content::of_crumbs(455, 0, 5), 0).await?;
        stage.ledger.borrow_mut().begin(&whole);
        ask::<PinRm>(stage, PinRmRequest { all: true, ..PinRmRequest::of(whole) }).await?;
        remotes::settle(stage).await?;
        let rewritten = |_: &Cluster| match packs(&remote) {
            now if now.keys().any(|key| before.contains_key(key)) => Err(format!("{now:?}")),
            now => Ok(now),
        };
        let after = stage.until_every(500, "the old pack is gone", WITHIN_MS, rewritten).await?;
        assert!(after.values().sum::<usize>() * 4 < before.values().sum::<usize>(), "{after:?}");
        remotes::settle(stage).await?;
        client::read_back(stage, LEECHER, &part).await
    });
}

#[test]
fn the_pack_of_a_crashed_leader_is_deleted() {
    play_scene(456, async |stage| {
        let remote = begin(stage, 0).await?;
        fail(&remote, FailureMode::Slow);
        add(stage, Content::small(456, 0), 2).await?;
        let first_pack = |_: &Cluster| packs(&remote).into_keys().next().ok_or("none".to_owned());
        let orphan = stage.until("the first pack", WITHIN_MS, first_pack).await?;
        let (leader, _) = stage.cluster.borrow().leader().unwrap();
        stage.cluster.borrow_mut().crash(leader, Outage::Power);
        remote.set_failures(Vec::new());
        remotes::settle(stage).await?;
        let packs = packs(&remote);
        assert!(!packs.is_empty() && !packs.contains_key(&orphan), "{orphan} in {packs:?}");
        Ok(())
    });
}

#[test]
fn blocks_of_a_lost_pack_are_uploaded_again_before_replicas_are_released() {
    play_scene(458, async |stage| {
        let remote = begin(stage, 0).await?;
        // By a command, by adding the same tree without replicas, and by adding one that shares its files.
        for (number, files) in (0..).zip([None, Some(5), Some(6)]) {
            let before = packs(&remote);
            let mut cid = add(stage, Content::of_crumbs(458, number, 5), 2).await?;
            remotes::settle(stage).await?;
            packs(&remote)
                .keys()
                .filter(|key| !before.contains_key(*key))
                .for_each(|key| remote.lose(key));
            if let Some(files) = files {
                cid = add(stage, Content::of_crumbs(458, number, files), 0).await?;
            } else {
                ask::<PinArchive>(stage, PinArchiveRequest { cid: cid.clone(), remote: None })
                    .await?;
            }
            until_held(stage, &cid, 0).await?;
            remotes::settle(stage).await?;
            client::read_back(stage, LEECHER, &cid).await?;
        }
        Ok(())
    });
}

#[test]
fn replicas_stay_while_the_remote_fails() {
    play_scene(459, async |stage| {
        let remote = begin(stage, 0).await?;
        for (number, mode) in (0..).zip([FailureMode::Unreachable, FailureMode::Corrupt]) {
            let cid = add(stage, Content::small(459, number), 2).await?;
            remotes::settle(stage).await?;
            fail(&remote, mode);
            ask::<PinArchive>(stage, PinArchiveRequest { cid: cid.clone(), remote: None }).await?;
            until_alert(stage, true).await?;
            assert_eq!(holders(&stage.cluster.borrow(), &cid).len(), 2, "{mode:?}");
            remote.set_failures(Vec::new());
            until_held(stage, &cid, 0).await?;
            until_alert(stage, false).await?;
        }
        Ok(())
    });
}

#[test]
fn adopting_a_pack_keeps_the_pin_of_a_standalone_node() {
    play_scene(71, async |stage| {
        let (cluster, ledger, host) = (stage.cluster.clone(), stage.ledger.clone(), HostId(0));
        cluster.borrow_mut().start_standalone(host);
        stage.pass(1_000).await?;
        let node = cluster.borrow().machine(host).handle().unwrap();
        let bucket = cluster.borrow().world.remote.clone();
        let settle = || tokio::time::sleep(std::time::Duration::from_millis(WITHIN_MS));
        let metadata = |remote: &str| {
            BTreeMap::from([("k".to_owned(), "v".to_owned()), (REMOTE_KEY.into(), remote.into())])
        };
        let steps = async {
            let options = RemoteOptions { backup_every_ms: Some(0), ..RemoteOptions::default() };
            let request = remotes::add_request(options);
            let old = node.operate::<RemoteAdd>(request.clone()).await.unwrap();
            let content = Content::small(71, 0);
            let options = remotes::add_options(&content, 1);
            let added = client::add(&cluster, &ledger, host, content, options).await;
            let Added::Acknowledged(cid) = added else { panic!("the add failed") };
            settle().await;

            // A remote that is added again has another prefix, and does not know the packs that are copied there.
            let objects = bucket.objects(BTreeMap::clone);
            node.operate::<ops::RemoteForget>(ops::RemoteRequest { name: old.name }).await.unwrap();
            let new = node.operate::<RemoteAdd>(request).await.unwrap();
            let s3 = bucket.clients(host).open(&new, None).await.unwrap().unwrap();
            for (key, bytes) in objects {
                let object = RemoteObject::named(key[old.prefix.len() + 1..].to_owned());
                s3.put(&object, bytes).await.unwrap();
            }
            let mut own = ops::PinAddRequest::of(cid.clone());
            (own.name, own.metadata) = ("own".into(), metadata(NO_REMOTE));
            node.operate::<ops::PinAdd>(own).await.unwrap();

            let action = ops::ReconcileAction::Adopt;
            let adopt = ops::RemoteReconcileRequest { name: new.name, action, after: None };
            assert_eq!(node.operate::<ops::RemoteReconcile>(adopt).await.unwrap().pinned, 1);
            settle().await;
            node.operate::<PinStatus>(CidRequest { cid }).await.unwrap()
        };
        let pin = stage.during(Box::pin(steps)).await?;
        assert_eq!((pin.name.as_str(), pin.replicas_max, pin.replicas_live), ("own", 1, 1));
        assert_eq!(pin.metadata, metadata(remotes::NAME));
        Ok(())
    });
}
