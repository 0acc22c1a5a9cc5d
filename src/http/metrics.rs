//! `/metrics`: the node, its API and its process in OpenMetrics text, which Prometheus and its relatives
//! read. Only what was counted or measured; the names are listed in `docs/guides/monitoring.md`.

use std::fmt;
use std::sync::Arc;

use axum::extract::State;
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use ipfs_kit_interface as api;
use ipfs_kit_model::cache::figures::{CacheFigures, Held, PrefetchFigures, TierFigures};
use ipfs_kit_model::member::Liveness;
use ipfs_kit_model::metrics::{
    ClusterMetrics, MailboxMetrics, NodeMetrics, PartMetrics, RaftMetrics, RemoteMetrics,
    RiskMetrics, StoreMetrics,
};
use ipfs_kit_model::ops::{self, Nothing};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::text::encode;
use prometheus_client::encoding::{
    DescriptorEncoder, EncodeCounterValue, EncodeGaugeValue, NoLabelSet,
};
use prometheus_client::metrics::MetricType;
use prometheus_client::registry::Registry;

use super::answers::failure_response;
use super::meter::Meter;
use crate::process::{self, ProcessFigures};

/// Where they are.
pub const PATH: &str = "/metrics";
/// What every name of ours begins with.
const PREFIX: &str = "ipfs_kit";
const CONTENT_TYPE: HeaderValue =
    HeaderValue::from_static("application/openmetrics-text; version=1.0.0; charset=utf-8");

/// Everything, as it is now.
pub async fn metrics(State((node, meter)): State<(Arc<dyn api::Node>, Meter)>) -> Response {
    let figures = match api::run::<ops::Metrics>(&*node, Nothing {}).await {
        Ok(figures) => figures,
        Err(failure) => return failure_response(&failure),
    };
    match render(figures, &meter, process::figures()) {
        Ok(text) => (StatusCode::OK, [(header::CONTENT_TYPE, CONTENT_TYPE)], text).into_response(),
        Err(error) => {
            tracing::error!(%error, "cannot encode the metrics");
            StatusCode::INTERNAL_SERVER_ERROR.into_response()
        }
    }
}

fn render(
    figures: NodeMetrics,
    meter: &Meter,
    process: ProcessFigures,
) -> Result<String, fmt::Error> {
    let mut registry = Registry::default();
    let ours = registry.sub_registry_with_prefix(PREFIX);
    ours.register_collector(Box::new(Node(figures)));
    meter.register(ours);
    registry.register_collector(Box::new(Process(process)));
    let mut text = String::new();
    encode(&mut text, &registry)?;
    Ok(text)
}

/// Writes one kind of figure after the other.
struct Page<'a>(DescriptorEncoder<'a>);

impl Page<'_> {
    fn gauge(&mut self, name: &str, help: &str, value: impl EncodeGaugeValue) -> fmt::Result {
        let mut metric = self.0.encode_descriptor(name, help, None, MetricType::Gauge)?;
        metric.encode_gauge(&value)
    }

    fn counter(&mut self, name: &str, help: &str, value: impl EncodeCounterValue) -> fmt::Result {
        let mut metric = self.0.encode_descriptor(name, help, None, MetricType::Counter)?;
        metric.encode_counter::<NoLabelSet, _, u64>(&value, None)
    }

    fn gauges<const N: usize>(
        &mut self,
        name: &str,
        help: &str,
        rows: impl IntoIterator<Item = ([(&'static str, String); N], u64)>,
    ) -> fmt::Result {
        let mut metric = self.0.encode_descriptor(name, help, None, MetricType::Gauge)?;
        rows.into_iter()
            .try_for_each(|(labels, value)| metric.encode_family(&labels)?.encode_gauge(&value))
    }

    fn counters<const N: usize>(
        &mut self,
        name: &str,
        help: &str,
        rows: impl IntoIterator<Item = ([(&'static str, String); N], u64)>,
    ) -> fmt::Result {
        let mut metric = self.0.encode_descriptor(name, help, None, MetricType::Counter)?;
        rows.into_iter().try_for_each(|(labels, value)| {
            metric.encode_family(&labels)?.encode_counter::<NoLabelSet, _, u64>(&value, None)
        })
    }
}

#[derive(Debug)]
struct Node(NodeMetrics);

impl Collector for Node {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let (node, mut page) = (&self.0, Page(encoder));
        let about = [("version", node.version.clone()), ("role", node.role.to_string())];
        page.gauges("build_info", "Always 1; the labels identify the build", [(about, 1)])?;
        let uptime_seconds = node.uptime_ms as f64 / 1000.0;
        page.gauge("uptime_seconds", "Time since the node started", uptime_seconds)?;
        page.gauge("live", "Whether /healthz reports healthy", u64::from(node.live))?;
        page.gauge("ready", "Whether /readyz reports ready", u64::from(node.ready))?;
        store(&mut page, &node.store)?;
        cache(&mut page, &node.cache)?;
        if let Some(cluster) = &node.cluster {
            member(&mut page, cluster)?;
            let alerts =
                cluster.alerts.iter().map(|(kind, count)| ([("kind", kind.clone())], *count));
            page.gauges("alerts", "Active alerts that are not silenced, by kind", alerts)?;
        }
        remotes(&mut page, &node.remotes)?;
        parts(&mut page, &node.parts)?;
        page.counter("dead_letters", "Messages accepted and never handled", node.dead_letters)
    }
}

fn remotes(page: &mut Page<'_>, remotes: &[RemoteMetrics]) -> fmt::Result {
    // A remote's name has only letters, digits and `-`, so it needs no escaping.
    let label = |remote: &RemoteMetrics| [("remote", remote.name.clone())];
    let rows = remotes.iter().map(|it| (label(it), it.pending_pins));
    page.gauges("remote_pending_pins", "Pins that wait for their copy on a remote", rows)?;
    let rows = remotes.iter().filter_map(|it| Some((label(it), it.backup_age_ms? / 1000)));
    page.gauges("remote_backup_age_seconds", "Time since the latest backup on a remote", rows)?;
    let rows = remotes.iter().map(|it| (label(it), u64::from(it.backup_due)));
    page.gauges("remote_backup_due", "Whether a scheduled backup has yet to be stored", rows)
}

fn at_risk(page: &mut Page<'_>, risks: &RiskMetrics) -> fmt::Result {
    let rows = [("pins", risks.unavailable_pins), ("files", risks.unavailable_files)];
    page.gauges(
        "unavailable",
        "Unavailable pins and file namespaces; on masters only",
        by("kind", rows),
    )?;
    let rows = [("pins", risks.under_replicated_pins), ("files", risks.under_replicated_files)];
    page.gauges(
        "under_replicated",
        "Under-replicated pins and file namespaces; on masters only",
        by("kind", rows),
    )
}

fn store(page: &mut Page<'_>, store: &StoreMetrics) -> fmt::Result {
    page.gauge("store_blocks", "Blocks held", store.blocks)?;
    page.gauge("store_block_bytes", "Bytes of the blocks held", store.block_bytes)?;
    page.gauge(
        "store_used_bytes",
        "Disk space used by the block store, in bytes",
        store.used_bytes,
    )?;
    if let Some(max_bytes) = store.max_bytes {
        page.gauge("store_max_bytes", "Size limit of the block store, in bytes", max_bytes)?;
    }
    page.gauge(
        "store_free_bytes",
        "Bytes still available to the block store, given its limit and the reserve",
        store.free_bytes,
    )?;
    page.gauge("store_segments", "Segment files of the block store", store.segments)?;
    page.gauge("store_damaged_blocks", "Blocks known to be corrupt", store.damaged)?;
    page.gauge(
        "store_trouble",
        "Whether the disk is currently rejecting block writes",
        u64::from(store.in_trouble),
    )?;
    page.gauge(
        "store_gc_failing",
        "Whether garbage collection keeps failing",
        u64::from(store.gc_failing),
    )?;
    page.gauge(
        "store_disk_failed",
        "Whether a directory of storage.dirs has failed",
        u64::from(store.disk_failed),
    )?;
    if let Some(percent) = store.scrub_percent {
        let part = f64::from(percent) / 100.0;
        page.gauge(
            "store_scrub_progress",
            "Fraction of blocks verified in the current scrub",
            part,
        )?;
    }
    if let Some(finished_ms) = store.scrub_finished_ms {
        let seconds = finished_ms as f64 / 1000.0;
        let help = "Unix time of the last completed scrub, in seconds";
        page.gauge("store_scrub_finished_timestamp_seconds", help, seconds)?;
    }
    page.gauge(
        "disk_free_bytes",
        "Bytes free on the node's file system, the reserve included",
        store.disk_free_bytes,
    )
}

fn cache(page: &mut Page<'_>, cache: &CacheFigures) -> fmt::Result {
    let label = |tier: &TierFigures| [("tier", tier.tier.name().to_owned())];
    let all = |of: fn(&TierFigures) -> u64| cache.tiers.iter().map(move |t| (label(t), of(t)));
    page.counters("cache_hits", "Cache hits, in blocks per tier", all(|tier| tier.hits))?;
    page.counters("cache_hit_bytes", "Bytes served from a tier", all(|tier| tier.hit_bytes))?;
    page.counters("cache_misses", "Cache misses, in blocks per tier", all(|tier| tier.misses))?;
    let held = |of: fn(Held) -> u64| {
        cache.tiers.iter().filter_map(move |tier| Some((label(tier), of(tier.held?))))
    };
    page.gauges("cache_blocks", "Blocks in a tier", held(|held| held.blocks))?;
    page.gauges("cache_used_bytes", "Bytes used by a tier", held(|held| held.used_bytes))?;
    page.gauges("cache_max_bytes", "Size limit of a tier, in bytes", held(|held| held.max_bytes))?;
    page.gauges(
        "cache_age_seconds",
        "Mean age of the blocks in a tier",
        held(|held| held.age_ms / 1000),
    )?;
    page.counters("cache_evictions", "Blocks evicted to free space", held(|held| held.evictions))?;
    page.gauge("cache_unwritten_blocks", "Blocks waiting for the disk", cache.unwritten_blocks)?;
    page.counter("cache_skipped_blocks", "Blocks not written to the disk", cache.skipped_blocks)?;
    let stall_seconds = cache.stall_us as f64 / 1e6;
    page.counter("read_stall_seconds", "Time that readers waited for blocks", stall_seconds)?;
    let ahead = |of: fn(&PrefetchFigures) -> u64| {
        cache.prefetch.iter().map(move |row| ([("pattern", row.pattern.name().into())], of(row)))
    };
    page.counters("prefetch_bytes", "Bytes prefetched", ahead(|row| row.prefetched_bytes))?;
    page.counters(
        "prefetch_used_bytes",
        "Bytes prefetched and then read",
        ahead(|row| row.used_bytes),
    )?;
    page.counters(
        "prefetch_wasted_bytes",
        "Bytes prefetched and never read",
        ahead(|row| row.wasted_bytes),
    )?;
    page.gauges(
        "prefetch_stopped",
        "Whether prefetching is suspended for an access pattern",
        ahead(|row| row.stopped.into()),
    )
}

fn member(page: &mut Page<'_>, cluster: &ClusterMetrics) -> fmt::Result {
    page.gauge("view_index", "Last log index that this node has", cluster.index)?;
    if let Some(ms) = cluster.session_ms_ago {
        let seconds = ms as f64 / 1000.0;
        page.gauge("session_age_seconds", "Time since a leader answered this node", seconds)?;
    }
    let members = cluster.members.iter().map(|row| {
        let liveness = match row.liveness {
            Liveness::Alive => "alive",
            Liveness::Lost => "lost",
            Liveness::Draining => "draining",
        };
        ([("role", row.role.to_string()), ("liveness", liveness.to_owned())], row.count)
    });
    page.gauges("members", "Members of the cluster as this node knows them", members)?;
    if let Some(raft_metrics) = &cluster.raft {
        raft(page, raft_metrics)?;
    }
    if let Some(pins) = &cluster.pins {
        let rows = [
            ("pinned", pins.pinned),
            ("partial", pins.partial),
            ("pinning", pins.pinning),
            ("surplus", pins.surplus),
            ("failed", pins.failed),
        ];
        page.gauges("pins", "Pins of the cluster by status; on masters only", by("status", rows))?;
    }
    if let Some(risks) = &cluster.at_risk {
        at_risk(page, risks)?;
    }
    let copies = &cluster.copies;
    let rows =
        [("assigned", copies.assigned), ("pinned", copies.pinned), ("failed", copies.failed)];
    page.gauges("copies", "Replicas assigned to this node, by state", by("state", rows))?;
    let making = &cluster.making;
    let rows = [("fetching", making.fetching), ("untried", making.untried), ("slow", making.slow)];
    page.gauges("copies_to_make", "Replicas that this node has yet to create", by("state", rows))?;
    if let Some(repair) = &cluster.repair {
        page.gauge("repair_queued_pins", "Pins waiting for repair; on the leader", repair.queued)?;
        page.gauge("repair_active_pins", "Pins being replicated; on the leader", repair.under_way)?;
        page.gauge(
            "repair_paused",
            "Whether repair is paused because many holders were lost at once; on the leader",
            u64::from(repair.paused),
        )?;
    }
    let repaired = &cluster.repaired;
    let rows =
        [("delta", repaired.deltas), ("outcome", repaired.outcomes), ("plan", repaired.plans)];
    page.counters(
        "repaired_by_repetition",
        "Updates recovered by retransmission; zero in a healthy cluster with gossip",
        by("what", rows),
    )?;
    let rows = [("gossip", cluster.deltas_by_gossip), ("feed", cluster.deltas_by_feed)];
    page.counters(
        "deltas",
        "State updates, by the path that delivered them first",
        by("path", rows),
    )?;
    let rows =
        [("gossip", cluster.outcomes_by_gossip), ("heartbeat", cluster.outcomes_by_heartbeat)];
    page.counters(
        "outcomes",
        "Pin outcomes received from holders while leader, by the path that delivered them first",
        by("path", rows),
    )
}

fn raft(page: &mut Page<'_>, raft: &RaftMetrics) -> fmt::Result {
    page.gauge("raft_term", "Current Raft term", raft.term)?;
    page.gauge("raft_commit_index", "Last committed index", raft.commit)?;
    page.gauge("raft_applied_index", "Last applied index", raft.applied)?;
    page.gauge("raft_leader", "Whether this node is the leader", u64::from(raft.leading))?;
    page.gauge("raft_has_leader", "Whether a leader is known", u64::from(raft.has_leader))?;
    page.gauge("raft_voters", "Voting masters", raft.voters)?;
    page.gauge("raft_learners", "Non-voting masters (learners)", raft.learners)?;
    page.counter(
        "raft_read_rounds",
        "Times a quorum confirmed the leader, to prevent stale reads",
        raft.read_rounds,
    )
}

fn parts(page: &mut Page<'_>, parts: &[PartMetrics]) -> fmt::Result {
    let of = |part: &PartMetrics| [("actor", part.path.clone())];
    let each = |value: fn(&PartMetrics) -> u64| parts.iter().map(move |p| (of(p), value(p)));
    page.gauges(
        "actor_up",
        "Whether a component is running",
        each(|part| u64::from(part.running)),
    )?;
    page.counters(
        "actor_restarts",
        "Restarts of a component after a failure",
        each(|part| part.restarts),
    )?;
    page.counters(
        "actor_swaps",
        "Planned restarts of a component, such as for a role change",
        each(|part| part.swaps),
    )?;
    page.counters(
        "actor_stalls",
        "Times a component blocked the thread for longer than its budget",
        each(|part| part.stalls),
    )?;
    let boxes: Vec<(&PartMetrics, MailboxMetrics)> =
        parts.iter().filter_map(|part| Some((part, part.mailbox?))).collect();
    let each = |value: fn(&MailboxMetrics) -> u64| {
        boxes.iter().map(move |(part, mailbox)| (of(part), value(mailbox)))
    };
    page.gauges("actor_mailbox_messages", "Queued messages", each(|mailbox| mailbox.depth))?;
    page.gauges(
        "actor_mailbox_capacity",
        "Capacity of the message queue",
        each(|mailbox| mailbox.capacity),
    )?;
    page.gauges(
        "actor_mailbox_high_water",
        "Peak number of queued messages",
        each(|mailbox| mailbox.high_water),
    )?;
    let results = boxes.iter().flat_map(|(part, mailbox)| {
        let results = [
            ("handled", mailbox.handled),
            ("rejected", mailbox.rejected),
            ("expired", mailbox.expired),
            ("dead", mailbox.dead),
        ];
        let [actor] = of(part);
        results.map(|(result, count)| ([actor.clone(), ("result", result.to_owned())], count))
    });
    page.counters("actor_messages", "Messages by outcome", results)
}

/// Rows that differ in one label.
fn by<const N: usize>(
    label: &'static str,
    rows: [(&'static str, u64); N],
) -> [([(&'static str, String); 1], u64); N] {
    rows.map(|(value, count)| ([(label, value.to_owned())], count))
}

/// The names that every Prometheus client library uses for a process.
#[derive(Debug)]
struct Process(ProcessFigures);

impl Collector for Process {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let (figures, mut page) = (&self.0, Page(encoder));
        if let Some(bytes) = figures.resident_bytes {
            page.gauge("process_resident_memory_bytes", "Resident memory", bytes)?;
        }
        if let Some(seconds) = figures.cpu_seconds {
            page.counter("process_cpu_seconds", "CPU time, user and system", seconds)?;
        }
        if let Some(open) = figures.open_files {
            page.gauge("process_open_fds", "Open file descriptors", open)?;
        }
        if let Some(max) = figures.files_max {
            page.gauge("process_max_fds", "Maximum number of open file descriptors", max)?;
        }
        Ok(())
    }
}

#[cfg(test)]
pub mod tests;
