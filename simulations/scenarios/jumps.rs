//! Jumps of the masters' clocks during the churn: clocks that are wrong for a while, or a month in which the masters are
//! off. Neither may expire a pin early or stop cluster time, and only the month has to be confirmed.

use std::collections::BTreeSet;

use ipfs_kit_actors::api;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{ClusterTimeConfirm, PinAdd, PinAddRequest, TimeConfirmRequest};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_core::task::TaskId;

use super::{client, convergence};
use crate::checkers::at_rest;
use crate::cluster::Cluster;
use crate::faults::{Fault, Planned, Shape};
use crate::rng::Rng;
use crate::stage::{Broken, Stage};
use crate::world::HostId;
use crate::world::net::Outage;

/// Of a thousand runs so many have a jump.
const CHANCE: u32 = 400;
const HOUR_MS: i64 = 3_600_000;
const MONTH_MS: i64 = 30 * 24 * HOUR_MS;
/// Each is longer than the TTL of the watched pin.
const JUMPS_MS: [i64; 3] = [14 * HOUR_MS, MONTH_MS, 12 * MONTH_MS];
const WATCHED_TTL_MS: u64 = 12 * HOUR_MS as u64;
/// How long a short TTL, or a confirmation, may take to have its effect.
const EFFECT_MS: u64 = 30_000;

/// What happens to the clocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Case {
    /// The clocks of some masters are wrong, and are corrected.
    WrongClocks,
    /// The masters are off for a month.
    LongOutage,
}

/// Inline content, which every holder has.
fn root(text: &str) -> Cid {
    text.parse().expect("it is a CID")
}

fn watched() -> Cid {
    root("bafkqaalb")
}

/// Draws whether the run has a jump, and if so pins what must outlast it.
pub async fn prepare(stage: &mut Stage, is_forced: bool) -> Result<Option<Case>, Broken> {
    let mut rng = Rng::new(stage.seed, "jump");
    if !rng.chance(CHANCE) && !is_forced {
        return Ok(None);
    }
    pin(stage, watched(), WATCHED_TTL_MS).await?;
    Ok(Some(if rng.chance(600) { Case::WrongClocks } else { Case::LongOutage }))
}

/// The faults of a case, between two moments.
#[must_use]
pub fn faults(case: Case, seed: u64, shape: &Shape, from_ms: u64, until_ms: u64) -> Vec<Planned> {
    let mut rng = Rng::new(seed, "jump faults");
    let half_ms = (until_ms - from_ms) / 2;
    let at_ms = from_ms + rng.within(0..=half_ms / 2);
    let end_ms = at_ms + rng.within(half_ms / 8..=half_ms);
    let mut masters = shape.masters.clone();
    let mut faults = Vec::new();
    let mut plan = |at_ms, fault| faults.push(Planned { at_ms, fault });
    if case == Case::LongOutage {
        for &host in &masters {
            plan(at_ms, Fault::Crash { host, outage: Outage::Process });
            plan(at_ms + rng.within(100..=2_000), Fault::Restart { host });
        }
        plan(at_ms, Fault::TimePasses { skipped_ms: MONTH_MS });
        return faults;
    }
    rng.shuffle(&mut masters);
    masters.truncate(rng.within(1..=masters.len() as u64) as usize);
    let size_ms = rng.pick(&JUMPS_MS).copied().unwrap_or(MONTH_MS);
    let jump_ms = if rng.chance(700) { size_ms } else { -size_ms };
    for host in masters {
        plan(at_ms, Fault::ClockJump { host, jump_ms });
        plan(end_ms, Fault::ClockJump { host, jump_ms: 0 });
    }
    faults
}

/// Checks a cluster that is at rest after the churn.
pub async fn check(stage: &mut Stage, case: Case) -> Result<(), Broken> {
    stage.tell("cluster time is checked");
    let short = root("bafkqaalc");
    pin(stage, short.clone(), 2_000).await?;
    stage.until("a short TTL ends", EFFECT_MS, |cluster| is_gone(cluster, &short)).await?;
    let look =
        |state: &ClusterState| (state.pins().contains_key(&watched()), state.time().ahead_ms());
    let (is_kept, ahead_ms) =
        stage.until("a leader", EFFECT_MS, |cluster| on_leader(cluster, look)).await?;
    if !is_kept {
        return Err(Broken::new("TIME-1", format!("a pin expired early after {case:?}")));
    }
    let passed_ms = if case == Case::LongOutage { MONTH_MS } else { 0 };
    if ahead_ms.abs_diff(passed_ms) > HOUR_MS as u64 {
        let detail = format!("after {case:?} the clocks count as {ahead_ms} ms ahead");
        return Err(Broken::new("TIME-2", detail));
    }
    if case == Case::LongOutage {
        let (tasks, roots) = stage
            .until("a leader", EFFECT_MS, |cluster| on_leader(cluster, older_than_jump))
            .await?;
        stage.ledger.borrow_mut().old_tasks = tasks;
        stage.ledger.borrow_mut().old_roots = roots;
        confirm(stage, ahead_ms).await?;
        let expired = |cluster: &Cluster| is_gone(cluster, &watched());
        stage.until("a pin expires after the confirmation", EFFECT_MS, expired).await?;
    }
    stage.until("rest after the jump", convergence::REST_MS, at_rest).await?;
    Ok(())
}

/// The tasks that ended before the jump, and the roots that were pinned before it.
fn older_than_jump(state: &ClusterState) -> (BTreeSet<TaskId>, BTreeSet<Cid>) {
    let since_ms = state.time().jump.map_or(0, |jump| jump.since_ms);
    let tasks = state.tasks().after(TaskId::default());
    let tasks =
        tasks.filter(|(_, entry)| entry.task.end.as_ref().is_some_and(|end| end.at_ms < since_ms));
    let roots = state.pins().keys();
    let roots =
        roots.filter(|cid| state.claims(cid).iter().all(|claim| claim.created_ms < since_ms));
    (tasks.map(|(id, _)| id).collect(), roots.collect())
}

async fn leader(stage: &mut Stage) -> Result<HostId, Broken> {
    let host =
        |cluster: &Cluster| cluster.leader().map(|(host, _)| host).ok_or("nobody leads".into());
    stage.until("a leader", EFFECT_MS, host).await
}

/// Confirms a jump through the leader.
pub async fn confirm(stage: &mut Stage, ahead_ms: i64) -> Result<(), Broken> {
    let (cluster, at) = (stage.cluster.clone(), leader(stage).await?);
    let asked = client::ask(&cluster, at, "confirm the time", |node| async move {
        api::run::<ClusterTimeConfirm>(&*node, TimeConfirmRequest { ahead_ms }).await
    });
    stage.during(asked).await?.map(drop).map_err(|reason| Broken::new("TIME-3", reason))
}

/// Pins inline content for a while.
pub async fn pin(stage: &mut Stage, cid: Cid, ttl_ms: u64) -> Result<(), Broken> {
    stage.ledger.borrow_mut().expect_crowd([cid.clone()]);
    let request = PinAddRequest {
        replicas_min: Some(1),
        replicas_max: Some(1),
        expires_in_ms: Some(ttl_ms),
        ..PinAddRequest::of(cid)
    };
    let (cluster, at) = (stage.cluster.clone(), leader(stage).await?);
    let asked = client::ask(&cluster, at, "pin for a while", |node| async move {
        api::run::<PinAdd>(&*node, request).await
    });
    stage.during(asked).await?.map(drop).map_err(|reason| Broken::new("TIME-3", reason))
}

/// Looks at the leader's state.
///
/// # Errors
/// Nobody leads.
pub fn on_leader<T>(cluster: &Cluster, look: impl FnOnce(&ClusterState) -> T) -> Result<T, String> {
    cluster.leader().and_then(|(_, leader)| leader.state(look)).ok_or_else(|| "nobody leads".into())
}

/// Whether a root is not pinned any more.
///
/// # Errors
/// It is.
pub fn is_gone(cluster: &Cluster, cid: &Cid) -> Result<(), String> {
    match on_leader(cluster, |state| state.pins().contains_key(cid))? {
        true => Err(format!("{cid} is still pinned")),
        false => Ok(()),
    }
}
