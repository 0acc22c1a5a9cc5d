//! Convergence: all faults end, and the cluster must come to rest, show every byte and let go of what nobody
//! needs.

use std::time::Duration;

use ipfs_kit_core::id::Cid;
use ipfs_kit_core::pin::SharedPin;

use super::operator::AtWork;
use super::{client, files, librarian, remotes};
use crate::checkers::last::Below;
use crate::checkers::{alerts, at_rest, last};
use crate::cluster::Cluster;
use crate::stage::{Broken, Stage};
use crate::world::HostId;

/// How long a healed cluster may take to come to rest, in milliseconds: its longest back-offs and leases, and
/// the copies.
pub const REST_MS: u64 = 240_000;
/// How long what nobody needs may be kept, in milliseconds: until the lease of a root that never became
/// a pin ends, and three rounds of the collector.
const COLLECT_MS: u64 = 160_000;

/// How long alerts may take to be raised or cleared, in milliseconds.
const ALERTS_MS: u64 = 150_000;

/// How long the operator may take to end what was begun.
const OPERATOR: Duration = Duration::from_millis(REST_MS);

/// How long a node that ends by itself may take to stop in order, in milliseconds.
const STOP_MS: u64 = 10_000;

/// Ends all faults and waits for it.
pub async fn run(stage: &mut Stage, operator: Option<AtWork>) -> Result<(), Broken> {
    stage.tell("all faults end");
    heal(&mut stage.cluster.borrow_mut());
    if let Some(operator) = operator {
        let begun = stage.during(tokio::time::timeout(OPERATOR, operator.finish())).await?;
        begun.map_err(|_| Broken::new("LIVE-1", "the operator has not come to an end".into()))?;
    }
    stage.until("rest after the churn", REST_MS, at_rest).await?;
    remotes::settle(stage).await?;
    // Archived pins lose their replicas before they are read.
    stage.until("rest after the uploads", REST_MS, at_rest).await?;
    scan(stage)?;
    stage.tell("everything is read");
    let ended = stage.cluster.borrow().ended().len();
    for cid in &pinned(stage)? {
        read(stage, cid, ended).await?;
    }
    if !stage.ledger.borrow().files.is_empty() {
        files::check(stage).await?;
    }
    librarian::check(stage, REST_MS).await?;
    let (before, mut below) = (pinned(stage)?, Below::new());
    let collected = |cluster: &Cluster| collected(cluster, &mut below);
    stage.until_every(1_000, "only what is needed is kept", COLLECT_MS, collected).await?;
    check_privacy(stage, &before).await?;
    stage
        .until_every(1_000, "the alerts match the faults", ALERTS_MS, alerts::match_faults)
        .await?;
    stage.until("rest after the scan", REST_MS, at_rest).await?;
    scan(stage)
}

/// Reads a tree. Two things excuse a failure: the pin has expired meanwhile, or a node ended by itself since the
/// reading began, when `ended` had, because its disk had failed before the faults ended; then it must succeed when that node is
/// back.
async fn read(stage: &mut Stage, cid: &Cid, ended: usize) -> Result<(), Broken> {
    let mut reader = stage.cluster.borrow().reader();
    if cid.is_private() {
        reader = stage.cluster.borrow().running_masters().first().copied().unwrap_or(reader);
    }
    let Err(broken) = client::read_back(stage, reader, cid).await else { return Ok(()) };
    if !pinned(stage)?.contains(cid) {
        return Ok(());
    }
    stage.pass(STOP_MS).await?;
    if stage.cluster.borrow().ended().len() == ended {
        return Err(broken);
    }
    stage.until("rest after a node ended by itself", REST_MS, at_rest).await?;
    client::read_back(stage, reader, cid).await
}

/// READ-4 on every node, also for trees that were public, unless they were still among the roots pinned `before` the
/// last garbage collection.
async fn check_privacy(stage: &mut Stage, before: &[Cid]) -> Result<(), Broken> {
    let (cluster, ledger) = (stage.cluster.clone(), stage.ledger.clone());
    let is_only_private = |cid: &&Cid| cid.is_private() && !before.contains(&cid.public());
    let private = Vec::from_iter(before.iter().filter(is_only_private));
    if private.iter().any(|cid| ledger.borrow().items().contains_key(&cid.public())) {
        let fresh_ms = cluster.borrow().profile.timing.gc_ms;
        stage.pass(fresh_ms).await?;
    }
    let hosts = Vec::from_iter(cluster.borrow().running().into_iter().map(|(host, _)| host));
    for cid in private {
        for host in &hosts {
            // It fails only for a tree without files.
            let _ = stage.during(client::read_without_token(&cluster, &ledger, *host, cid)).await?;
        }
    }
    Ok(())
}

/// Every pin of the users that the leader knows.
fn pinned(stage: &Stage) -> Result<Vec<Cid>, Broken> {
    let cluster = stage.cluster.borrow();
    let (_, leader) =
        cluster.leader().ok_or_else(|| Broken::new("LIVE-1", "nobody leads".into()))?;
    let is_added = |cid: &Cid| stage.ledger.borrow().items().contains_key(cid);
    Ok(leader.state(|state| state.pins().keys().filter(is_added).collect()).unwrap_or_default())
}

/// Ends everything that was wrong, and starts whatever is down.
pub fn heal(cluster: &mut Cluster) {
    cluster.world.calm();
    for (_, handle) in cluster.running() {
        // One that seldom runs would fail after all others.
        handle.tree().spare_tasks();
    }
    for number in 0..cluster.machines().len() {
        cluster.thaw(HostId(number));
        if cluster.machine(HostId(number)).is_wanted() {
            cluster.start(HostId(number));
        }
    }
}

fn scan(stage: &Stage) -> Result<(), Broken> {
    let found = last(&stage.cluster.borrow(), &stage.ledger.borrow());
    if found.is_empty() { Ok(()) } else { Err(Broken { found }) }
}

fn collected(cluster: &Cluster, below: &mut Below) -> Result<(), String> {
    let (_, leader) = cluster.leader().ok_or("nobody leads")?;
    let short = leader.state(|state| {
        let pins = state.pins().values().map(SharedPin::read);
        let short = pins.filter(|pin| pin.pinned_on().count() < pin.spec.replicas_min.into());
        short.map(|pin| pin.spec.cid).collect()
    });
    let short = short.unwrap_or_default();
    let unplaced = leader.state(|state| {
        let is_unplaced =
            |it: &Cid| state.is_shard(it) && state.pins()[it].read().pinned_on().next().is_none();
        Vec::from_iter(state.pins().keys().filter(is_unplaced))
    });
    let unplaced = unplaced.unwrap_or_default();
    for (host, handle) in cluster.running() {
        crate::checkers::last::collected(&handle, &short, &unplaced, below)
            .map_err(|missing| format!("{}: {missing}", cluster.world.host(host).name))?;
    }
    Ok(())
}
