//! A master whose disk is full stands still, is no leader any more, and goes on when there is room. A holder
//! that a pin has filled frees its space.

use std::sync::Arc;

use ipfs_kit_actors::api::{self, Ack, AddOptions, Node};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::health::ReasonCode;
use ipfs_kit_core::ops::{Health, Nothing, RaftSnapshotTake, Status};
use ipfs_kit_simulations::checkers::at_rest;
use ipfs_kit_simulations::content::Content;
use ipfs_kit_simulations::runner::play_scene;
use ipfs_kit_simulations::scenarios::{LEECHER, WORKERS, client, convergence, story};
use ipfs_kit_simulations::stage::{Broken, Stage};
use ipfs_kit_simulations::world::HostId;
use ipfs_kit_simulations::world::net::Outage;
use ipfs_kit_store::disk::Full;

/// How long an election may take, in virtual milliseconds.
const ELECT_MS: u64 = 20_000;

async fn reasons(stage: &mut Stage, host: HostId) -> Result<Vec<ReasonCode>, Broken> {
    let judge = |node: Arc<dyn Node>| async move { api::run::<Health>(&*node, Nothing {}).await };
    let cluster = stage.cluster.clone();
    let health = stage.during(client::ask(&cluster, host, "its health", judge)).await?;
    let reasons = health.expect("a node always says how it is").reasons;
    Ok(reasons.into_iter().map(|reason| reason.code).collect())
}

#[test]
fn a_leader_whose_disk_is_full_is_replaced_and_comes_back() {
    play_scene(14, async |stage| {
        story::gather(stage).await?;
        story::add(stage, HostId(0), 0).await?;
        stage.until("rest before", convergence::REST_MS, at_rest).await?;
        let (full, _) = stage.cluster.borrow().leader().expect("a cluster at rest has a leader");
        let disk = stage.cluster.borrow().world.host(full).disk.sim().clone();
        disk.fill_after(0, Full::Everything);
        // What is added is what the leader's log has no room for.
        let other = if full == HostId(1) { HostId(2) } else { HostId(1) };
        let tree = story::add(stage, other, 1).await?;
        stage
            .until("another leader", ELECT_MS, |cluster| match cluster.leader() {
                Some((host, _)) if host != full => Ok(()),
                other => Err(format!("{:?} leads", other.map(|(host, _)| host))),
            })
            .await?;
        assert!(reasons(stage, full).await?.contains(&ReasonCode::RaftStalled));
        stage.pass(ELECT_MS).await?;
        let stalled = stage.cluster.borrow().machine(full).handle().unwrap();
        let warnings =
            stage.during(stalled.operate::<Status>(Nothing {})).await?.unwrap().warnings.join("; ");
        assert!(
            warnings.contains("cannot write its Raft log") && warnings.contains("is behind"),
            "{warnings}"
        );
        assert_eq!(stage.cluster.borrow().ended(), [], "no node gave up");
        disk.make_room();
        stage.until("rest after", convergence::REST_MS, at_rest).await?;
        assert_eq!(reasons(stage, full).await?, []);
        client::read_back(stage, LEECHER, &tree).await?;
        assert_eq!(stage.cluster.borrow().ended(), [], "no node gave up");
        Ok(())
    });
}

#[test]
fn a_checkpoint_that_does_not_fit_fails_and_can_be_repeated() {
    play_scene(14, async |stage| {
        story::gather(stage).await?;
        story::add(stage, HostId(0), 0).await?;
        stage.until("rest", convergence::REST_MS, at_rest).await?;
        let (host, leader) = stage.cluster.borrow().leader().expect("somebody leads");
        let disk = stage.cluster.borrow().world.host(host).disk.sim().clone();
        disk.fill_after(0, Full::Everything);
        let failure = stage.during(leader.operate::<RaftSnapshotTake>(Nothing {})).await?;
        assert_eq!(failure.unwrap_err().code, Code::Full);
        disk.make_room();
        stage.during(leader.operate::<RaftSnapshotTake>(Nothing {})).await?.unwrap();
        Ok(())
    });
}

#[test]
fn a_partial_replica_that_does_not_fit_is_deleted_although_its_holder_crashes() {
    play_scene(15, async |stage| {
        let (cluster, ledger, small) = (stage.cluster.clone(), stage.ledger.clone(), WORKERS[0]);
        story::found(stage).await?;
        cluster.borrow_mut().storage_bytes_max = 5 << 20;
        story::welcome(stage, small).await?;
        stage.pass(5_000).await?;
        let (replicas_min, replicas_max) = (Some(2), Some(2));
        let options =
            AddOptions { replicas_min, replicas_max, ack: Ack::Local, ..AddOptions::default() };
        let adding = client::add(
            &cluster,
            &ledger,
            HostId(0),
            Content::of_size(stage.seed, 0, 9 << 20),
            options,
        );
        let client::Added::Acknowledged(large) = stage.during(adding).await? else { panic!() };
        stage
            .until("it is released", ELECT_MS, |cluster| {
                let (_, leader) = cluster.leader().ok_or("nobody leads")?;
                let pin = leader.state(|state| state.pins()[&large].read()).unwrap();
                pin.replicas
                    .values()
                    .any(|it| it.state.is_discarded())
                    .then_some(())
                    .ok_or(format!("{pin:?}"))
            })
            .await?;
        cluster.borrow_mut().crash(small, Outage::Process);
        cluster.borrow_mut().start(small);
        stage
            .until("it is deleted", convergence::REST_MS, |cluster| {
                let stat =
                    cluster.machine(small).handle().ok_or("it is down")?.blocks().stat_unmeasured();
                (stat.block_bytes < 1 << 20).then_some(()).ok_or(format!("{stat:?}"))
            })
            .await?;
        story::add_content(stage, HostId(0), Content::of_size(stage.seed, 1, 4 << 20)).await?;
        client::read_back(stage, HostId(0), &large).await
    });
}
