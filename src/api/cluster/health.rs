//! `/health/*`, `/monitor/*` and `/ipfs/gc`, from what the leader and this node know.

use std::collections::{BTreeMap, BTreeSet};

use ipfs_kit_client::ipfs_cluster::Time;
use ipfs_kit_http::garbage;
use ipfs_kit_interface::Failure;
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::member::Role;
use ipfs_kit_model::ops::{self, NodeInfo, Nothing};
use ipfs_kit_model::proto::Usage;
use serde_json::{Value, json};

use crate::call::Call;
use crate::peers::trouble;
use crate::reply::{Outcome, Reply};

pub(crate) const METRICS: [&str; 5] = ["freespace", "numpin", "ping", "reposize", "tag:group"];
/// ipfs-cluster's default TTL of a metric.
const METRIC_TTL_MS: u64 = 30_000;
const BITSWAP: &str = "/ipfs/bitswap/1.2.0";

/// The members as the leader sees them; none on a standalone node.
async fn members(call: &Call) -> Result<Vec<NodeInfo>, Failure> {
    if call.directory.peers(&[]).await?.is_standalone {
        return Ok(Vec::new());
    }
    Ok(call.run::<ops::NodeLs>(Nothing {}).await?.items)
}

/// What one peer has reported.
struct Report<'a> {
    peer: &'a str,
    name: &'a str,
    zone: &'a str,
    usage: Option<&'a Usage>,
    pins: Option<u64>,
    received_ms: u64,
}

impl<'a> Report<'a> {
    fn of(member: &'a NodeInfo, now_ms: u64) -> Self {
        Self {
            peer: &member.peer,
            name: &member.name,
            zone: &member.zone,
            usage: member.usage.as_ref(),
            pins: member.pins,
            received_ms: now_ms.saturating_sub(member.heard_ms_ago.unwrap_or_default()),
        }
    }

    /// ipfs-cluster's `Metric` object; `None` if the value is not known.
    fn metric(&self, name: &str) -> Option<Value> {
        let signed = |number: u64| i64::try_from(number).unwrap_or(i64::MAX);
        // A higher weight means a better place for a replica.
        let cost = |number: u64| (number.to_string(), -signed(number));
        let (value, weight) = match name {
            "freespace" => {
                let usage = self.usage?;
                let free_bytes = usage.max_bytes.saturating_sub(usage.used_bytes);
                (free_bytes.to_string(), signed(free_bytes))
            }
            "numpin" => cost(self.pins?),
            "ping" => (json!({ "peer_name": self.name }).to_string(), 0),
            "reposize" => cost(self.usage?.used_bytes),
            "tag:group" if self.zone.is_empty() => ("default".to_owned(), 0),
            "tag:group" => (self.zone.to_owned(), 0),
            _ => return None,
        };
        let nanoseconds = |millis: u64| signed(millis.saturating_mul(1_000_000));
        Some(json!({
            "name": name,
            "peer": self.peer,
            "value": value,
            "expire": nanoseconds(self.received_ms + METRIC_TTL_MS),
            "valid": true,
            "weight": weight,
            "partitionable": name == "tag:group",
            "received_at": nanoseconds(self.received_ms),
        }))
    }
}

/// One metric of every peer that responds. An unknown name has none, as in ipfs-cluster.
pub(crate) async fn metrics(call: &Call, name: &str) -> Outcome {
    let (members, now_ms) = (members(call).await?, call.now_ms());
    let mut metrics: Vec<Value> = Vec::new();
    if members.is_empty() {
        let status = call.run::<ops::Status>(Nothing {}).await?;
        let report = Report {
            peer: &status.peer,
            name: &status.name,
            zone: "",
            usage: Some(&status.usage),
            pins: None,
            received_ms: now_ms,
        };
        metrics.extend(report.metric(name));
    }
    for member in members.iter().filter(|member| trouble(member).is_none()) {
        metrics.extend(Report::of(member, now_ms).metric(name));
    }
    Reply::json(&metrics)
}

/// An expired `ping` metric for each member that does not respond now.
pub(crate) async fn alerts(call: &Call) -> Outcome {
    let (members, now_ms) = (members(call).await?, call.now_ms());
    let mut alerts = Vec::new();
    for member in members.iter().filter(|member| trouble(member).is_some()) {
        let report = Report::of(member, now_ms);
        if let Some(mut alert) = report.metric("ping") {
            alert["expire"] = alert["received_at"].clone();
            alert["triggered_at"] = json!(Time(Some(report.received_ms)));
            alerts.push(alert);
        }
    }
    Reply::json(&alerts)
}

/// The heartbeat connections, which are those between the leader and the members that respond.
pub(crate) async fn graph(call: &Call) -> Outcome {
    let members = members(call).await?;
    let peers = call.directory.peers(&[]).await?;
    let own = peers.own.peer.as_str();
    let mut names = BTreeMap::from([(own, peers.own.name.as_str())]);
    let mut trusted = BTreeMap::from([(own, true)]);
    let mut links: BTreeMap<&str, Vec<&str>> = BTreeMap::from([(own, Vec::new())]);
    // A member is its own block store, and only this node's ID on the IPFS network is known.
    let mut stores = BTreeMap::from([(own, peers.own.ipfs_peer.as_deref().unwrap_or(own))]);
    let leader = members.iter().find(|member| member.leader).map(|member| member.peer.as_str());
    for member in &members {
        let peer = member.peer.as_str();
        names.insert(peer, member.name.as_str());
        trusted.insert(peer, member.role == Role::Master);
        links.entry(peer).or_default();
        if trouble(member).is_some() {
            continue;
        }
        stores.entry(peer).or_insert(peer);
        if let Some(leader) = leader.filter(|leader| *leader != peer) {
            links.entry(peer).or_default().push(leader);
            links.entry(leader).or_default().push(peer);
        }
    }
    let store_links: BTreeMap<&str, Vec<&str>> =
        stores.values().map(|store| (*store, Vec::new())).collect();
    Reply::json(&json!({
        "cluster_id": own,
        "id_to_peername": names,
        "ipfs_links": store_links,
        "cluster_links": links,
        "cluster_trust_links": trusted,
        "cluster_to_ipfs": stores,
    }))
}

/// The bytes of blocks exchanged with IPFS peers. Rates are means since the node started.
pub(crate) async fn bandwidth(call: &Call) -> Outcome {
    let status = call.run::<ops::Status>(Nothing {}).await?;
    if status.ipfs.is_none() {
        return Reply::json(&json!({}));
    }
    let stats = call.run::<ops::BitswapStat>(Nothing {}).await?;
    let rate = |bytes: u64| bytes as f64 * 1000.0 / status.uptime_ms.max(1) as f64;
    let totals = json!({
        "total_in": stats.bytes_received,
        "total_out": stats.bytes_sent,
        "rate_in": rate(stats.bytes_received),
        "rate_out": rate(stats.bytes_sent),
    });
    Reply::json(&BTreeMap::from([(BITSWAP, totals)]))
}

/// Collects on this node. Without `local`, each other holder gets an error entry that says why it was left out.
pub(crate) async fn collect_garbage(call: &Call) -> Outcome {
    let is_local = call.query.flag("local")?;
    let peers = call.directory.read().await?;
    let removed = garbage::collect(&*call.node, true).await?;
    let removed: BTreeSet<_> = removed.ok_or_else(|| {
        let message = "nothing was deleted, because a corrupt block hides the links of a pin";
        Failure::new(Code::Corrupt, message).hint("run `store.verify`")
    })?;
    let keys: Vec<Value> = removed.iter().map(|cid| json!({ "key": cid })).collect();
    let own = json!({ "peer": peers.own.peer, "peername": peers.own.name, "keys": keys });
    let mut peer_map = BTreeMap::from([(peers.own.peer.as_str(), own)]);
    for member in peers.members.values().filter(|it| !is_local && it.role != Role::Leecher) {
        let error = "not requested: this peer collects garbage by itself, or through its own API";
        let entry =
            json!({ "peer": member.peer, "peername": member.name, "keys": [], "error": error });
        peer_map.entry(member.peer.as_str()).or_insert(entry);
    }
    Reply::json(&json!({ "peer_map": peer_map }))
}
