//! `/id` and `/peers`. Every member is a peer, and a standalone node is a cluster of one.

use std::net::IpAddr;
use std::time::Duration;

use ipfs_kit_client::address::{Host, HostPort};
use ipfs_kit_http::parts::Upload;
use ipfs_kit_interface::Failure;
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::id::PeerKey;
use ipfs_kit_model::member::Liveness;
use ipfs_kit_model::ops::{self, NodeInfo, NodeRequest, NodeStatus, Nothing};
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::call::Call;
use crate::directory::Peers;
use crate::query::usage;
use crate::reply::{Outcome, Reply, write_line};

/// The version of ipfs-cluster whose API this is, with ours as build metadata.
pub(crate) const VERSION: &str = concat!("1.1.6+ipfs-kit.", env!("CARGO_PKG_VERSION"));
const BODY_BYTES_MAX: usize = 4096;
/// Every peer's entry repeats the list of all, so that list is cut in a larger cluster.
const PEERS_REPEATED_MAX: usize = 256;
/// How long a removal waits for the member's replicas to move.
const LEAVE_WITHIN: Duration = Duration::from_secs(45);
const LEAVE_POLL: Duration = Duration::from_millis(250);

/// The multiaddrs for a member's `host:port` addresses.
fn multiaddrs(addrs: &[String], peer: &str) -> Vec<String> {
    let multiaddr = |HostPort { host, port }: HostPort| match host {
        Host::Ip(IpAddr::V4(ip)) => format!("/ip4/{ip}/tcp/{port}/p2p/{peer}"),
        Host::Ip(IpAddr::V6(ip)) => format!("/ip6/{ip}/tcp/{port}/p2p/{peer}"),
        Host::Dns(name) => format!("/dns/{name}/tcp/{port}/p2p/{peer}"),
    };
    addrs.iter().filter_map(|text| text.parse::<HostPort>().ok()).map(multiaddr).collect()
}

/// Why a member does not respond; `None` if it does.
pub(crate) fn trouble(member: &NodeInfo) -> Option<&'static str> {
    match member.liveness {
        Liveness::Lost => Some("the peer is lost"),
        _ => member.away.then_some("the peer is not responding"),
    }
}

/// ipfs-cluster's `ID` object, for a peer that responds and whose place on the IPFS network is not known.
fn entry(peers: &Peers, peer: &str, name: &str, addrs: &[String]) -> Value {
    let others = peers.members.values().filter(|member| member.peer != peer);
    let (mut ids, mut addresses) = (vec![peer], Vec::new());
    for other in others.take(PEERS_REPEATED_MAX) {
        ids.push(&other.peer);
        addresses.extend(multiaddrs(&other.addrs, &other.peer));
    }
    json!({
        "id": peer,
        "addresses": multiaddrs(addrs, peer),
        "cluster_peers": ids,
        "cluster_peers_addresses": addresses,
        "version": VERSION,
        "commit": "",
        "rpc_protocol_version": "",
        "error": "",
        "ipfs": { "addresses": [], "error": "" },
        "peername": name,
    })
}

fn own_entry(peers: &Peers, status: &NodeStatus) -> Value {
    let mut entry = entry(peers, &status.peer, &status.name, &status.addrs);
    if let Some(swarm) = &status.ipfs {
        entry["ipfs"] = json!({ "id": swarm.id, "addresses": swarm.addrs, "error": "" });
    }
    entry
}

fn member_entry(peers: &Peers, member: &NodeInfo) -> Value {
    let mut entry = entry(peers, &member.peer, &member.name, &member.addrs);
    entry["error"] = json!(trouble(member).unwrap_or_default());
    entry
}

pub(crate) async fn id(call: &Call) -> Outcome {
    let status = call.run::<ops::Status>(Nothing {}).await?;
    let peers = call.directory.read().await?;
    Reply::json(&own_entry(&peers, &status))
}

/// From this node's last known state, so it also works without a quorum.
pub(crate) async fn list(call: &Call) -> Outcome {
    let status = call.run::<ops::Status>(Nothing {}).await?;
    let peers = call.directory.read().await?;
    let mut text = Vec::new();
    write_line(&mut text, &own_entry(&peers, &status))?;
    for member in peers.members.values().filter(|member| member.peer != status.peer) {
        write_line(&mut text, &member_entry(&peers, member))?;
    }
    Ok(Reply::lines(text))
}

/// Succeeds only for a peer that is a member already. A node cannot be made one without its own request.
pub(crate) async fn add(call: &Call, mut upload: Upload) -> Outcome {
    let body = upload.raw("the request", BODY_BYTES_MAX).await?;
    let body: Value = serde_json::from_slice(&body).unwrap_or_default();
    let peer = body["peer_id"].as_str();
    let peer = peer.ok_or_else(|| usage("the body is not a JSON object with peer_id"))?;
    let peers = call.directory.read().await?;
    if peer == peers.own.peer {
        return id(call).await;
    }
    match peers.members.values().find(|member| member.peer == peer) {
        Some(member) => Reply::json(&member_entry(&peers, member)),
        None => Err(usage(format!("{peer:?} is not a member, and cannot be added by its peer ID"))
            .hint(
                "create a join token with `cluster.token.create`, and join with it on that node",
            )),
    }
}

/// Moves the member's replicas first, because they may be the only ones. A lost member is removed at once.
pub(crate) async fn remove(call: &Call, peer: String) -> Outcome {
    // Operations would also take it for a member's name or number.
    if peer.parse::<PeerKey>().is_err() {
        return Err(usage(format!("{peer:?} is not the peer ID of a member")));
    }
    let request = NodeRequest { node: peer };
    let is_own = call.directory.peers(&[]).await?.own.peer == request.node;
    if call.run::<ops::NodeShow>(request.clone()).await?.liveness == Liveness::Lost {
        call.run::<ops::NodeRm>(request).await?;
        return Ok(Reply::Empty);
    }
    call.run::<ops::NodeLeave>(request.clone()).await?;
    if is_own {
        return Ok(Reply::Accepted);
    }
    let deadline = Instant::now() + LEAVE_WITHIN;
    while Instant::now() < deadline {
        match call.find::<ops::NodeShow>(request.clone()).await {
            Ok(None) => return Ok(Reply::Empty),
            // A leader that leaves causes an election.
            Err(failure) if !failure.code.is_retryable() => return Err(failure),
            Ok(Some(_)) | Err(_) => {}
        }
        tokio::time::sleep(LEAVE_POLL).await;
    }
    Err(Failure::new(Code::Timeout, "the peer is leaving, and its replicas are still being moved")
        .hint("it is removed when they are; `node.moving` shows what is left"))
}
