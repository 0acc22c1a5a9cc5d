//! A disk with part of the only replica is away for a long time.

use ipfs_kit_actors::api::AddOptions;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::member::Role;
use ipfs_kit_simulations::checkers::at_rest;
use ipfs_kit_simulations::cluster::Cluster;
use ipfs_kit_simulations::content::Content;
use ipfs_kit_simulations::faults::{Cut, Fault};
use ipfs_kit_simulations::runner::play_scene_with;
use ipfs_kit_simulations::scenarios::{LEECHER, MEMBERS, client, convergence, jumps, story};
use ipfs_kit_simulations::stage::{Broken, Stage};
use ipfs_kit_simulations::world::HostId;
use ipfs_kit_simulations::world::net::Outage;
use ipfs_kit_store::disk::{DirFault, Disk};

#[test]
fn the_only_replica_is_reported_at_once_and_comes_back_with_its_disk() {
    lose_disk_of_only_replica(&MEMBERS, Return::Normally);
}

/// Its holder finds it complete under the old assignment, and only then hears that this has ended.
#[test]
fn the_only_replica_survives_a_release_that_took_it_for_incomplete() {
    lose_disk_of_only_replica(&MEMBERS, Return::Unreachable);
}

#[test]
fn the_only_replica_survives_if_an_earlier_release_dropped_its_record() {
    lose_disk_of_only_replica(&MEMBERS, Return::Upgraded);
    let masters = ["m1", "m2", "m3", "m4", "m5"].map(|name| (name, Role::Master));
    lose_disk_of_only_replica(&[&masters[..], &[MEMBERS[LEECHER.0]]].concat(), Return::Upgraded);
}

#[derive(Clone, Copy, PartialEq)]
enum Return {
    Normally,
    Unreachable,
    Upgraded,
}

fn drop_holdings(disk: &dyn Disk) {
    for file in disk.list("holdings").expect("the first start wrote it") {
        disk.remove(&format!("holdings/{}", file.name)).expect("it was listed");
    }
    disk.remove("holdings.checked").expect("the first start wrote it");
}

fn lose_disk_of_only_replica(members: &[(&str, Role)], returns: Return) {
    let user = HostId(members.len() - 1);
    play_scene_with(members, 16, async |stage| {
        let (cluster, ledger) = (stage.cluster.clone(), stage.ledger.clone());
        cluster.borrow().world.hosts().iter().for_each(|host| host.disk.add_dirs().expect("disks"));
        story::gather(stage).await?;
        let options =
            AddOptions { replicas_min: Some(1), replicas_max: Some(1), ..AddOptions::default() };
        let adding =
            client::add(&cluster, &ledger, user, Content::of_size(stage.seed, 0, 5 << 20), options);
        let client::Added::Acknowledged(root) = stage.during(adding).await? else { panic!() };
        stage.pass(60_000).await?;
        let holder = |cluster: &Cluster| {
            jumps::on_leader(cluster, |state| state.pins()[&root].read().pinned_on().next())
        };
        let node = holder(&cluster.borrow()).expect("a leader").expect("a holder");
        let host = cluster.borrow().host_of(node).expect("a host");
        let disk = cluster.borrow().world.host(host).disk.clone();
        disk.fail_dir(Some(DirFault::Unmounted));
        let reported =
            |cluster: &Cluster| holder(cluster)?.map_or(Ok(()), |it| Err(format!("{it} has it")));
        stage.until("it is reported", 3_000, reported).await?;
        // After a short time it has not given up the repair, and resumes it at its next start.
        let repair_ms = match returns {
            Return::Unreachable => 1_000,
            Return::Upgraded => 60_000,
            Return::Normally => 120_000,
        };
        stage.pass(repair_ms).await?;
        assert_eq!((holder(&cluster.borrow()), cluster.borrow().ended()), (Ok(None), &[][..]));
        // It is switched off until its replica is assigned to others.
        cluster.borrow_mut().crash(host, Outage::Power);
        let is_assigned = |cluster: &Cluster| {
            jumps::on_leader(cluster, |state| state.pins()[&root].is_asked_of(node))
        };
        stage
            .until("it is replaced", convergence::REST_MS, |it| {
                (!is_assigned(it)?).then_some(()).ok_or("no".into())
            })
            .await?;
        stage.pass(300_000).await?;
        disk.fail_dir(None);
        restart(stage, host, &root, returns).await?;
        stage.until("it is back", 3_600_000, |cluster| holder(cluster)?.ok_or("no".into())).await?;
        stage.until("rest", convergence::REST_MS, at_rest).await?;
        client::read_back(stage, user, &root).await
    });
}

async fn restart(
    stage: &mut Stage,
    host: HostId,
    root: &Cid,
    returns: Return,
) -> Result<(), Broken> {
    if returns == Return::Upgraded {
        drop_holdings(stage.cluster.borrow().world.host(host).disk.sim());
    }
    stage.cluster.borrow_mut().start(host);
    if returns == Return::Unreachable {
        let holds = |expected| {
            let root = root.clone();
            move |cluster: &Cluster| {
                let is_held = cluster.machine(host).handle().map(|it| it.held().contains(&root));
                (is_held == Some(expected)).then_some(()).ok_or("no".to_owned())
            }
        };
        stage.apply(&Fault::Partition { side: vec![host], cut: Cut::Both });
        stage.until("it is complete", 60_000, holds(true)).await?;
        stage.apply(&Fault::Heal);
        stage.until("it is released", 60_000, holds(false)).await?;
        stage.apply(&Fault::Collect { host });
    } else if returns == Return::Upgraded {
        stage.pass(2_000).await?;
        stage.apply(&Fault::Collect { host });
    }
    Ok(())
}
