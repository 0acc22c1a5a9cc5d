//! What a member is made of is seen by everybody's users.

use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{Nothing, RoleInfo, RoleShow, RoleShowRequest, Status};
use ipfs_kit_core::role::floors::Factor;
use ipfs_kit_simulations::cluster::Cluster;
use ipfs_kit_simulations::runner::play_scene;
use ipfs_kit_simulations::scenarios::{LEECHER, WORKERS, story};
use ipfs_kit_simulations::stage::{Broken, Stage};
use ipfs_kit_simulations::world::HostId;

/// How long a change may take until everybody can see it, in virtual milliseconds: the time between two looks at the
/// machine, and a heartbeat.
const SEEN_MS: u64 = 12_000;
/// A disk on which every write would wait, in microseconds.
const SLOW_US: u32 = 180_000;

fn node(stage: &Stage, host: HostId) -> NodeId {
    stage.cluster.borrow().machine(host).node().expect("it has joined")
}

async fn show(
    stage: &mut Stage,
    asked: HostId,
    node: Option<NodeId>,
) -> Result<Vec<RoleInfo>, Broken> {
    let handle = stage.cluster.borrow().machine(asked).handle().expect("it runs");
    let request = RoleShowRequest { node: node.map(|node| node.to_string()) };
    let list = stage.during(handle.operate::<RoleShow>(request)).await?;
    Ok(list.expect("everybody may look").items)
}

fn slow_down(stage: &Stage, host: HostId) {
    let cluster = stage.cluster.borrow();
    cluster.world.host(host).machine.change(|seen| seen.sync_us = Some(SLOW_US));
}

#[test]
fn a_worker_with_a_slow_disk_is_named_as_no_master_and_a_new_leader_knows_it_too() {
    play_scene(41, async |stage| {
        story::gather(stage).await?;
        stage.pass(SEEN_MS).await?;
        let all = show(stage, LEECHER, None).await?;
        assert_eq!(all.len(), stage.cluster.borrow().machines().len());
        for info in &all {
            assert!(info.suits.iter().all(|fit| fit.limit.is_none()), "{info:?}");
            assert!(info.measured.as_ref().unwrap().round_trip_us.is_some(), "{info:?}");
        }
        let uptime_ms = |seen: &[RoleInfo]| seen[0].measured.as_ref().unwrap().uptime_ms;
        let other = node(stage, WORKERS[1]);
        let before_ms = uptime_ms(&show(stage, LEECHER, Some(other)).await?);
        stage.pass(5_000).await?;
        let after_ms = uptime_ms(&show(stage, LEECHER, Some(other)).await?);
        assert!(after_ms >= before_ms + 4_000, "it says so once a minute, but is up all the time");

        slow_down(stage, WORKERS[0]);
        stage.pass(SEEN_MS).await?;
        let slow = node(stage, WORKERS[0]);
        let is_named = |seen: Vec<RoleInfo>| {
            let [info] = &seen[..] else { panic!("one was asked for: {seen:?}") };
            let limits: Vec<_> = info.suits.iter().map(|fit| (fit.role, fit.limit)).collect();
            let master = (Role::Master, Some(Factor::DiskSync));
            assert_eq!(limits, [master, (Role::Worker, None), (Role::Leecher, None)]);
            assert_eq!(info.concern, None, "it is a good worker");
        };
        is_named(show(stage, LEECHER, Some(slow)).await?);

        let (old, leader) = stage.cluster.borrow().leader().expect("somebody leads");
        let next = (0..3).map(HostId).find(|host| *host != old).expect("there are three");
        leader.hand_over(node(stage, next));
        let leads = |cluster: &Cluster| match cluster.leader() {
            Some((host, _)) if host == next => Ok(()),
            _ => Err("it does not lead yet".to_owned()),
        };
        stage.until("another master leads", SEEN_MS, leads).await?;
        stage.pass(SEEN_MS).await?;
        is_named(show(stage, LEECHER, Some(slow)).await?);
        Ok(())
    });
}

#[test]
fn a_master_below_its_floor_is_a_note_in_its_own_status_and_in_the_leaders() {
    play_scene(42, async |stage| {
        story::gather(stage).await?;
        let (at, _) = stage.cluster.borrow().leader().expect("somebody leads");
        let weak = (0..3).map(HostId).find(|host| *host != at).expect("there are three");
        slow_down(stage, weak);
        stage.pass(SEEN_MS).await?;
        let said = format!(
            "{} is below the requirements for a master: slow disk: 180.0 ms per sync",
            node(stage, weak)
        );
        for asked in [at, weak] {
            let handle = stage.cluster.borrow().machine(asked).handle().expect("it runs");
            let status =
                stage.during(handle.operate::<Status>(Nothing {})).await?.expect("it runs");
            assert!(status.notes.len() == 1 && status.notes[0].starts_with(&said), "{status:?}");
            assert_eq!(status.warnings, [""; 0]);
        }
        Ok(())
    });
}
