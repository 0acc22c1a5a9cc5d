//! Cluster time after wrong clocks, or after a long time in which the masters were off. Neither may expire a pin early
//! or stop cluster time, and only the long time has to be confirmed.

use std::collections::BTreeSet;

use ipfs_kit_actors::api;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{ClusterTimeConfirm, PinAdd, PinAddRequest, TimeConfirmRequest};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_core::task::TaskId;

use super::{client, convergence};
use crate::checkers::at_rest;
use crate::cluster::Cluster;
use crate::stage::{Broken, Stage};
use crate::world::HostId;

const HOUR_MS: i64 = 3_600_000;
const WATCHED_TTL_MS: u64 = 12 * HOUR_MS as u64;
/// How long a short TTL, or a confirmation, may take to have its effect.
const EFFECT_MS: u64 = 30_000;

/// Inline content, which every holder has.
fn root(text: &str) -> Cid {
    text.parse().expect("it is a CID")
}

fn watched() -> Cid {
    root("bafkqaalb")
}

/// Pins what must outlast the jumps.
pub async fn prepare(stage: &mut Stage) -> Result<(), Broken> {
    pin(stage, watched(), WATCHED_TTL_MS).await
}

/// Checks a cluster at rest whose clocks are right again, and have skipped `passed_ms`.
pub async fn check(stage: &mut Stage, passed_ms: i64) -> Result<(), Broken> {
    stage.tell("cluster time is checked");
    let short = root("bafkqaalc");
    pin(stage, short.clone(), 2_000).await?;
    stage.until("a short TTL ends", EFFECT_MS, |cluster| is_gone(cluster, &short)).await?;
    let look =
        |state: &ClusterState| (state.pins().contains_key(&watched()), state.time().ahead_ms());
    let (is_kept, ahead_ms) =
        stage.until("a leader", EFFECT_MS, |cluster| on_leader(cluster, look)).await?;
    if !is_kept {
        return Err(Broken::new("TIME-1", "a pin expired early".into()));
    }
    if ahead_ms.abs_diff(passed_ms) > HOUR_MS as u64 {
        let detail =
            format!("{passed_ms} ms were skipped, and the clocks count as {ahead_ms} ms ahead");
        return Err(Broken::new("TIME-2", detail));
    }
    if passed_ms > WATCHED_TTL_MS.cast_signed() {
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
