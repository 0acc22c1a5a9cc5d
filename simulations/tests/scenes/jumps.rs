//! The only master's clock jumps: it is wrong for a while, or the master was off for a month.

use ipfs_kit_core::id::Cid;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{Nothing, Status, TokenCreate, TokenCreateRequest};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_simulations::runner::play_scene_with;
use ipfs_kit_simulations::scenarios::jumps::{confirm, is_gone, on_leader, pin};
use ipfs_kit_simulations::scenarios::story;
use ipfs_kit_simulations::stage::{Broken, Stage};
use ipfs_kit_simulations::world::HostId;
use ipfs_kit_simulations::world::net::Outage;

const MACHINES: [(&str, Role); 3] =
    [("m", Role::Master), ("w", Role::Worker), ("late", Role::Worker)];
const MASTER: HostId = HostId(0);
const WORKER: HostId = HostId(1);
const HOUR_MS: u64 = 3_600_000;
const MONTH_MS: i64 = 30 * 24 * HOUR_MS as i64;
const WITHIN_MS: u64 = 30_000;

/// Inline content.
fn root(last: char) -> Cid {
    format!("bafkqaal{last}").parse().expect("a CID")
}

/// A master and a worker, a pin of root `b` for 12 hours, and a token for one.
async fn begin(stage: &mut Stage) -> Result<(), Broken> {
    story::found(stage).await?;
    story::welcome(stage, WORKER).await?;
    let master = stage.cluster.borrow().machine(MASTER).handle().expect("it runs");
    stage
        .during(master.operate::<TokenCreate>(TokenCreateRequest::of(Role::Worker)))
        .await?
        .expect("it succeeds");
    stage.pass(3_000).await?;
    pin(stage, root('b'), 12 * HOUR_MS).await
}

/// Restarts the master with its clock so far ahead, and waits until the state has a jump that `fits`.
async fn restart(stage: &mut Stage, jump_ms: i64, fits: fn(i64) -> bool) -> Result<i64, Broken> {
    {
        let mut cluster = stage.cluster.borrow_mut();
        cluster.crash(MASTER, Outage::Process);
        cluster.world.host(MASTER).clock.set_jump_ms(jump_ms);
        cluster.start(MASTER);
    }
    let noted = stage.until("the jump is noted", WITHIN_MS, |cluster| {
        let ahead_ms = on_leader(cluster, |state| state.time().ahead_ms())?;
        fits(ahead_ms).then_some(ahead_ms).ok_or(format!("it is {ahead_ms} ms"))
    });
    let ahead_ms = noted.await?;
    stage.pass(5_000).await?;
    Ok(ahead_ms)
}

fn look<T>(stage: &Stage, look: impl FnOnce(&ClusterState) -> T) -> T {
    on_leader(&stage.cluster.borrow(), look).expect("the master leads")
}

fn remaining_ms(stage: &Stage, cid: &Cid) -> u64 {
    look(stage, |state| state.pins()[cid].read().spec.expires_ms.expect("a TTL") - state.clock_ms())
}

async fn time_advances(stage: &mut Stage) -> Result<(), Broken> {
    pin(stage, root('c'), 2_000).await?;
    stage.until("a short TTL ends", 5_000, |cluster| is_gone(cluster, &root('c'))).await
}

async fn warns(stage: &mut Stage, at: HostId) -> Result<bool, Broken> {
    let node = stage.cluster.borrow().machine(at).handle().expect("it runs");
    let status = stage.during(node.operate::<Status>(Nothing {})).await?.expect("it succeeds");
    Ok(status.warnings.iter().any(|warning| warning.contains("cluster.time.confirm")))
}

#[test]
fn a_wrong_clock_of_the_only_master_expires_nothing_and_does_not_stop_time() {
    for jump_ms in [12 * MONTH_MS, -12 * MONTH_MS] {
        play_scene_with(&MACHINES, 1, async |stage| {
            begin(stage).await?;
            restart(stage, jump_ms, |ahead_ms| ahead_ms != 0).await?;
            assert!(warns(stage, MASTER).await? && warns(stage, WORKER).await?);
            time_advances(stage).await?;
            restart(stage, 0, |ahead_ms| ahead_ms == 0).await?;
            assert!(!warns(stage, MASTER).await?);
            time_advances(stage).await?;
            assert_eq!(remaining_ms(stage, &root('b')) / HOUR_MS, 11);
            Ok(())
        });
    }
}

#[test]
fn after_a_month_tokens_have_expired_and_pins_wait_for_the_confirmation() {
    play_scene_with(&MACHINES, 2, async |stage| {
        begin(stage).await?;
        let ahead_ms = restart(stage, MONTH_MS, |ahead_ms| ahead_ms != 0).await?;
        assert_eq!(look(stage, |state| state.tokens().len()), 0);
        story::welcome(stage, HostId(2)).await?;
        pin(stage, root('d'), 2 * HOUR_MS).await?;
        assert!(look(stage, |state| state.pins().contains_key(&root('b'))));
        confirm(stage, ahead_ms).await?;
        stage.until("the old pin expires", WITHIN_MS, |it| is_gone(it, &root('b'))).await?;
        assert_eq!(remaining_ms(stage, &root('d')) / HOUR_MS, 1, "it was made after the outage");
        assert!(!warns(stage, MASTER).await?);
        time_advances(stage).await
    });
}

#[test]
fn a_jump_that_was_confirmed_by_mistake_is_undone() {
    play_scene_with(&MACHINES, 3, async |stage| {
        begin(stage).await?;
        let before_ms = look(stage, ClusterState::clock_ms);
        let ahead_ms = restart(stage, 12 * MONTH_MS, |ahead_ms| ahead_ms > 0).await?;
        confirm(stage, ahead_ms).await?;
        pin(stage, root('d'), 2 * HOUR_MS).await?;
        let ahead_ms = restart(stage, 0, |ahead_ms| ahead_ms < 0).await?;
        time_advances(stage).await?;
        confirm(stage, ahead_ms).await?;
        time_advances(stage).await?;
        assert!(look(stage, ClusterState::clock_ms) - before_ms < HOUR_MS);
        assert_eq!(remaining_ms(stage, &root('d')) / HOUR_MS, 1);
        Ok(())
    });
}

#[test]
fn an_idle_leader_commits_the_time() {
    play_scene_with(&MACHINES[..1], 4, async |stage| {
        story::found(stage).await?;
        let before_ms = look(stage, ClusterState::clock_ms);
        for _ in 0..12 {
            stage.cluster.borrow().world.host(MASTER).clock.skip_ms(HOUR_MS as i64 / 12);
            stage.pass(2_000).await?;
        }
        assert!(look(stage, ClusterState::clock_ms) - before_ms >= HOUR_MS);
        Ok(())
    });
}
