//! A disk with part of the only replica is away for a long time.

use ipfs_kit_actors::api::AddOptions;
use ipfs_kit_simulations::checkers::at_rest;
use ipfs_kit_simulations::cluster::Cluster;
use ipfs_kit_simulations::content::Content;
use ipfs_kit_simulations::faults::{Cut, Fault};
use ipfs_kit_simulations::runner::play_scene;
use ipfs_kit_simulations::scenarios::{LEECHER, client, convergence, jumps, story};
use ipfs_kit_simulations::world::net::Outage;
use ipfs_kit_store::disk::DirFault;

#[test]
fn the_only_replica_is_reported_at_once_and_comes_back_with_its_disk() {
    lose_disk_of_only_replica(false);
}

/// Its holder finds it complete under the old assignment, and only then hears that this has ended.
#[test]
fn the_only_replica_survives_a_release_that_took_it_for_incomplete() {
    lose_disk_of_only_replica(true);
}

fn lose_disk_of_only_replica(returns_unreachable: bool) {
    play_scene(16, async |stage| {
        let (cluster, ledger) = (stage.cluster.clone(), stage.ledger.clone());
        cluster.borrow().world.hosts().iter().for_each(|host| host.disk.add_dirs().expect("disks"));
        story::gather(stage).await?;
        let options =
            AddOptions { replicas_min: Some(1), replicas_max: Some(1), ..AddOptions::default() };
        let adding = client::add(
            &cluster,
            &ledger,
            LEECHER,
            Content::of_size(stage.seed, 0, 5 << 20),
            options,
        );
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
        stage.pass(if returns_unreachable { 1_000 } else { 120_000 }).await?;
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
        cluster.borrow_mut().start(host);
        if returns_unreachable {
            let holds = |expected| {
                let root = root.clone();
                move |cluster: &Cluster| {
                    let is_held =
                        cluster.machine(host).handle().map(|it| it.held().contains(&root));
                    (is_held == Some(expected)).then_some(()).ok_or("no".to_owned())
                }
            };
            stage.apply(&Fault::Partition { side: vec![host], cut: Cut::Both });
            stage.until("it is complete", 60_000, holds(true)).await?;
            stage.apply(&Fault::Heal);
            stage.until("it is released", 60_000, holds(false)).await?;
            stage.apply(&Fault::Collect { host });
        }
        stage.until("it is back", 3_600_000, |cluster| holder(cluster)?.ok_or("no".into())).await?;
        stage.until("rest", convergence::REST_MS, at_rest).await?;
        client::read_back(stage, LEECHER, &root).await
    });
}
