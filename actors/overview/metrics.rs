//! This node's metrics. Everything is read from counters, except this node's own replicas, which are counted in
//! slices and at a limited rate.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::store::scrub;
use ipfs_kit_actors::node::Cluster;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_alerts::table::alert_counts;
use ipfs_kit_core::access::Visibility;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::metrics::{
    ClusterMetrics, CopyTally, MailboxMetrics, MakingMetrics, NodeMetrics, PartMetrics,
    RaftMetrics, RemoteMetrics, RepairMetrics, RepairedByRepetition, RiskMetrics, StoreMetrics,
    count_members,
};
use ipfs_kit_core::ops::{self, Handles, Nothing, PinSummary};
use ipfs_kit_core::pin::{Pin, SharedPin};
use ipfs_kit_core::query;
use ipfs_kit_core::remote::upkeep;
use ipfs_kit_handlers::health::judge_health;
use ipfs_kit_handlers::{Caller, failure};
use ipfs_kit_supervision::{NodeView, Snapshot, State};
use tokio::time::Instant;

use crate::Monitor;

/// Pins counted between two looks at what else waits; about a millisecond of work.
const SLICE: usize = 4096;

/// Counting takes no more of the time than one part in so many, unless a count would become older than this.
const COUNT_SHARE: u32 = 20;

const COUNT_LASTS: Duration = Duration::from_secs(5);

/// Counts this node's replicas, unless that was done a moment ago.
async fn copies(service: &Monitor, cluster: &Cluster) -> CopyTally {
    let known = service.copy_tally.read(|known| *known);
    if let Some((_, copies)) = known.filter(|(until, _)| Instant::now() < *until) {
        return copies;
    }
    let begun = Instant::now();
    let copies = count_copies(cluster).await;
    let until = Instant::now() + (begun.elapsed() * COUNT_SHARE).min(COUNT_LASTS);
    service.copy_tally.write(|known| *known = Some((until, copies)));
    copies
}

impl Handles<ops::PinSummarize, Caller> for Monitor {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<PinSummary, Failure> {
        let cluster = &self.ctx.cluster;
        all_pins(cluster)
            .ok_or_else(|| failure(Code::NotReady, "this master has no state yet".into()))
    }
}

impl Handles<ops::Metrics, Caller> for Monitor {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<NodeMetrics, Failure> {
        let parts = &self.ctx.parts;
        let tree = parts.tree.snapshot();
        let health = judge_health(&self.ctx, &tree);
        let blocks = parts.blocks.clone();
        let stat = work(&*parts.executor, WorkLane::Bulk, move || blocks.stat()).await;
        let stat = stat.map_err(|error| failure(Code::Unavailable, error.to_string()))?;
        let stat = stat.map_err(|error| failure(Code::Store, error.to_string()))?;
        let scrub = scrub::figures(parts.scrub.read(|progress| *progress), &parts.blocks);
        let cluster = Some(figures(
            &parts.cluster,
            copies(self, &parts.cluster).await,
            alert_counts(&self.alerts.current()),
        ));
        Ok(NodeMetrics {
            version: env!("CARGO_PKG_VERSION").into(),
            role: self.ctx.role.read(|role| *role),
            uptime_ms: parts.started.elapsed().as_millis() as u64,
            live: health.live,
            ready: health.ready,
            store: StoreMetrics {
                blocks: stat.blocks,
                block_bytes: stat.block_bytes,
                used_bytes: stat.used_bytes,
                max_bytes: stat.max_bytes,
                free_bytes: stat.free_bytes,
                disk_free_bytes: stat.disk_free_bytes,
                segments: stat.segments as u64,
                damaged: stat.damaged as u64,
                in_trouble: parts.blocks.trouble().is_some(),
                gc_failing: parts.blocks.gc_failure().is_some(),
                disk_failed: parts.blocks.dir_failure().is_some(),
                scrub_percent: scrub.map(|scrub| scrub.percent),
                scrub_finished_ms: scrub.and_then(|scrub| scrub.finished_ms),
            },
            cache: parts.tiers.figures(),
            cluster,
            parts: parts_of(&tree),
            dead_letters: tree.dead_letters,
            remotes: remotes(&parts.cluster, parts.now_committed_ms()),
        })
    }
}

/// Only the leader reports them, because a master that is cut off has an old state.
fn remotes(cluster: &Cluster, now_ms: u64) -> Vec<RemoteMetrics> {
    if !cluster.consensus.status.read(|status| status.running && status.leading) {
        return Vec::new();
    }
    cluster.consensus.state.read(|state| {
        state.remotes().all().map(|it| upkeep::metrics(it, state.fingerprint(), now_ms)).collect()
    })
}

/// Counts a set in slices: `slice` counts the next ones behind a root and names the last, or ends it.
async fn in_slices(mut slice: impl FnMut(Option<&Cid>) -> Option<Cid>) {
    let mut after = None;
    while let Some(last) = slice(after.as_ref()) {
        after = Some(last);
        tokio::task::yield_now().await;
    }
}

/// All pins by state; `None` unless this node is a master with a current state.
fn all_pins(cluster: &Cluster) -> Option<PinSummary> {
    if !cluster.has_state() {
        return None;
    }
    let away = cluster.outlook.away();
    Some(cluster.consensus.state.read(|state| query::pin_summary(state, &away, Visibility::All)))
}

async fn count_copies(cluster: &Cluster) -> CopyTally {
    let mut tally = CopyTally::default();
    in_slices(|after| {
        cluster.view.read(|view| {
            let from = after.map_or(Bound::Unbounded, Bound::Excluded);
            let pins = view.pins().range::<Cid, _>((from, Bound::Unbounded)).take(SLICE);
            count(pins.map(|(_, pin)| pin), |pin| {
                if let Some(own) = pin.replicas.get(&cluster.node) {
                    tally.add(&own.state);
                }
            })
        })
    })
    .await;
    tally
}

/// Counts each; the last root if the slice was full, so that there may be more.
fn count<'a>(pins: impl Iterator<Item = &'a SharedPin>, mut each: impl FnMut(&Pin)) -> Option<Cid> {
    let mut counted = 0;
    let mut last = None;
    for pin in pins {
        each(&pin.read());
        counted += 1;
        last = Some(pin);
    }
    last.filter(|_| counted == SLICE).map(SharedPin::cid)
}

fn figures(cluster: &Cluster, copies: CopyTally, alerts: BTreeMap<String, u64>) -> ClusterMetrics {
    let arrivals = cluster.arrivals.read(|arrivals| *arrivals);
    let outcomes = cluster.outcomes.arrivals();
    let session = cluster.session.read(|session| *session);
    let raft = cluster.consensus.status.read(|status| {
        status.running.then(|| RaftMetrics {
            term: status.term,
            commit: status.commit,
            applied: status.applied,
            leading: status.leading,
            has_leader: status.leader.is_some(),
            voters: status.voters.len() as u64,
            learners: status.learners.len() as u64,
            read_rounds: status.read_rounds,
        })
    });
    let repair = cluster.planner.read(|status| *status).map(|status| RepairMetrics {
        queued: status.queued as u64,
        under_way: status.repairing as u64,
        paused: status.paused.is_some(),
    });
    let (index, members) =
        cluster.view.read(|view| (view.index(), count_members(view.members().values())));
    let pins = all_pins(cluster);
    ClusterMetrics {
        index,
        session_ms_ago: session.map(|session| session.at.elapsed().as_millis() as u64),
        members,
        raft,
        pins: pins.map(|pins| pins.by_status),
        at_risk: pins.map(|pins| RiskMetrics {
            unavailable_pins: pins.unavailable,
            under_replicated_pins: pins.under_replicated,
            unavailable_files: pins.unavailable_files.count,
            under_replicated_files: pins.under_replicated_files.count,
        }),
        copies,
        making: cluster.making.read(|status| MakingMetrics {
            fetching: status.fetching as u64,
            untried: status.untried as u64,
            slow: status.slow as u64,
        }),
        repair,
        repaired: RepairedByRepetition {
            deltas: arrivals.deltas_by_feed,
            outcomes: outcomes.by_heartbeat,
            plans: cluster.late_plans.read(|late| *late),
        },
        deltas_by_gossip: arrivals.deltas_by_gossip,
        deltas_by_feed: arrivals.deltas_by_feed,
        outcomes_by_gossip: outcomes.by_gossip,
        outcomes_by_heartbeat: outcomes.by_heartbeat,
        alerts,
    }
}

fn parts_of(tree: &Snapshot) -> Vec<PartMetrics> {
    let part = |node: &NodeView| PartMetrics {
        path: node.path.to_string(),
        running: node.state == State::Running,
        restarts: node.restarts,
        swaps: node.swaps,
        stalls: node.stalls,
        mailbox: node.mailbox.map(|mailbox| MailboxMetrics {
            depth: mailbox.depth as u64,
            capacity: mailbox.capacity as u64,
            high_water: mailbox.high_water as u64,
            handled: mailbox.handled,
            rejected: mailbox.rejected,
            expired: mailbox.expired,
            dead: mailbox.dead,
        }),
    };
    tree.nodes().into_iter().map(part).collect()
}
