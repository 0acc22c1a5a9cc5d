//! The IPFS network: `id`, `swarm/*`, `routing/*`, `bitswap/stat` and `stats/bw`.

use std::collections::BTreeMap;
use std::time::Duration;

use data_encoding::BASE64;
use futures_util::TryStreamExt;
use ipfs_kit_content::hash::IDENTITY;
use ipfs_kit_content::ipns::Name;
use ipfs_kit_interface as api;
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::ops::{
    self, CidRequest, Nothing, PeerAddrs, PeerRequest, ProvidersRequest, RefsOptions, SwarmPeer,
    WantlistRequest,
};
use serde_json::{Value, json};

use super::node::{KUBO_VERSION, PROGRAM};
use crate::call::Call;
use crate::error::{Error, failed};
use crate::formats::{self, PeerStyle};
use crate::reply::{Outcome, Reply};

/// Types of routing events.
const PEER_RESPONSE_EVENT: u8 = 1;
const FINAL_PEER_EVENT: u8 = 2;
const QUERY_ERROR_EVENT: u8 = 3;
const PROVIDER_EVENT: u8 = 4;
/// The most providers that one search returns.
const PROVIDERS_MAX: usize = 100;
/// How long the first rates of `stats/bw` are measured, and the shortest interval between later ones.
const SAMPLE: Duration = Duration::from_millis(100);

async fn connected(call: &Call) -> Result<Vec<SwarmPeer>, Error> {
    match call.run::<ops::SwarmPeers>(Nothing {}).await {
        // With the network off there are none. WebUI and Companion would take an error for a node that is down.
        Err(error) if error.is(Code::NotRunning) => Ok(Vec::new()),
        peers => Ok(peers?.items),
    }
}

/// A multiaddr without the peer ID at its end.
fn transport<'a>(address: &'a str, peer: &str) -> &'a str {
    address.strip_suffix(peer).and_then(|rest| rest.strip_suffix("/p2p/")).unwrap_or(address)
}

fn identity(id: &str, style: PeerStyle, mut addresses: Vec<String>, agent: &str) -> Value {
    // The ID of an Ed25519 key contains it.
    let hash =
        Name::parse(id).map(|name| *name.cid().hash()).filter(|hash| hash.code() == IDENTITY);
    let key = hash.map(|hash| BASE64.encode(hash.digest())).unwrap_or_default();
    addresses.sort();
    json!({
        "ID": style.text(id),
        "PublicKey": key,
        "Addresses": addresses,
        "AgentVersion": agent,
        "Protocols": [],
    })
}

pub(crate) async fn id(call: Call) -> Outcome {
    let style = PeerStyle::named(call.text("peerid-base").unwrap_or_default())?;
    let (own, addresses) = match call.run::<ops::Id>(Nothing {}).await {
        Ok(info) => (info.id, info.addrs),
        // Clients call this to see whether the daemon is up.
        Err(error) if error.is(Code::NotRunning) => {
            (call.run::<ops::Status>(Nothing {}).await?.peer, Vec::new())
        }
        Err(error) => return Err(error),
    };
    let peer = match call.arguments.first() {
        Some(text) => Name::parse(text).ok_or_else(|| failed("invalid peer id"))?.peer_id(),
        None => own.clone(),
    };
    if peer == own {
        // aioipfs chooses its wire format by the second part.
        let agent = format!("ipfs-kit/{KUBO_VERSION}/{PROGRAM}");
        return Ok(Reply::Value(identity(&own, style, addresses, &agent)));
    }
    let bare = call.run::<ops::SwarmConnect>(PeerRequest { peer: peer.clone() }).await?;
    // A peer that does not listen has no addresses.
    let found =
        call.run::<ops::RoutingFindPeer>(PeerRequest { peer: peer.clone() }).await.unwrap_or(bare);
    let agent =
        connected(&call).await?.into_iter().find(|it| it.peer == peer).and_then(|it| it.agent);
    let addresses = found.addrs.iter().map(|address| format!("{address}/p2p/{peer}")).collect();
    Ok(Reply::Value(identity(&peer, style, addresses, &agent.unwrap_or_default())))
}

pub(crate) async fn peers(call: Call) -> Outcome {
    let mut peers = connected(&call).await?;
    peers.sort_by(|a, b| a.addr.cmp(&b.addr));
    let shows = |option: &str| call.flag("verbose") || call.flag(option);
    let describe = |peer: &SwarmPeer| {
        let mut value = json!({ "Addr": transport(&peer.addr, &peer.peer), "Peer": peer.peer });
        if shows("latency") {
            value["Latency"] =
                json!(peer.latency_ms.map_or_else(|| "n/a".to_owned(), |ms| format!("{ms}ms")));
        }
        if shows("direction") {
            value["Direction"] = json!(2 - u8::from(peer.inbound));
        }
        if call.flag("verbose") {
            // Streams are not tracked, but clients iterate over this field.
            value["Streams"] = json!([]);
        }
        value["Identify"] = json!({ "ID": "", "PublicKey": "", "Addresses": null, "AgentVersion": "", "Protocols": null });
        if shows("identify") {
            value["Identify"] = json!({ "ID": peer.peer, "AgentVersion": peer.agent });
        }
        value
    };
    let peers: Vec<Value> = peers.iter().map(describe).collect();
    Ok(Reply::Value(json!({ "Peers": peers })))
}

pub(crate) async fn addrs(call: Call) -> Outcome {
    let peers = connected(&call).await?;
    let own = call.run::<ops::Id>(Nothing {}).await?;
    let mut addresses =
        BTreeMap::from_iter(peers.iter().map(|it| (&it.peer, vec![transport(&it.addr, &it.peer)])));
    addresses.insert(&own.id, own.addrs.iter().map(|it| transport(it, &own.id)).collect());
    Ok(Reply::Value(json!({ "Addrs": addresses })))
}

pub(crate) async fn local_addrs(call: Call) -> Outcome {
    let info = call.run::<ops::Id>(Nothing {}).await?;
    let mut addresses = Vec::new();
    for address in &info.addrs {
        addresses.push(if call.flag("id") {
            address.as_str()
        } else {
            transport(address, &info.id)
        });
    }
    addresses.sort_unstable();
    Ok(Reply::Value(json!({ "Strings": addresses })))
}

/// A peer's address as operations take it, and its ID.
pub(super) fn peer_address(text: &str) -> (PeerRequest, &str) {
    let id = text.trim_end_matches('/').rsplit('/').next().unwrap_or_default();
    let peer = text.replace("/ipfs/", "/p2p/");
    let is_only_id = peer.strip_prefix("/p2p/") == Some(id);
    (PeerRequest { peer: if is_only_id { id.to_owned() } else { peer } }, id)
}

pub(crate) async fn connect(call: Call) -> Outcome {
    let mut lines = Vec::new();
    for address in &call.arguments {
        let (request, id) = peer_address(address);
        let found = call.run::<ops::SwarmConnect>(request).await;
        let id = Name::parse(id).map_or(address.as_str(), |_| id);
        let found = found.map_err(|error| failed(format!("connect {id} failure: {error}")))?;
        lines.push(format!("connect {} success", found.peer));
    }
    Ok(Reply::Value(json!({ "Strings": lines })))
}

pub(crate) async fn disconnect(call: Call) -> Outcome {
    let mut lines = Vec::new();
    for address in &call.arguments {
        let (request, id) = peer_address(address);
        lines.push(match call.run::<ops::SwarmDisconnect>(request).await {
            Ok(found) => format!("disconnect {} success", found.peer),
            Err(error) if error.is(Code::NotFound) => {
                format!("disconnect {id} failure: not connected")
            }
            Err(error) => return Err(error),
        });
    }
    Ok(Reply::Value(json!({ "Strings": lines })))
}

fn event(kind: u8, peer: &PeerAddrs) -> Value {
    json!({ "Type": kind, "ID": "", "Extra": "", "Responses": [{ "ID": peer.peer, "Addrs": peer.addrs }] })
}

fn parse_cid(text: &str) -> Result<Cid, Error> {
    let parsed = text.strip_prefix("/ipfs/").unwrap_or(text).parse::<Cid>();
    parsed.map_err(|error| failed(format!("invalid cid: {error}")))
}

pub(crate) async fn find_peer(call: Call) -> Outcome {
    let request = PeerRequest { peer: call.argument(0).to_owned() };
    match call.run::<ops::RoutingFindPeer>(request).await {
        Ok(found) if !found.addrs.is_empty() => {
            Ok(Reply::values([event(FINAL_PEER_EVENT, &found)]))
        }
        Err(error) if !error.is(Code::NotFound) => Err(error),
        // Kubo reports this twice: as an event, and in the trailer.
        _ => {
            Ok(Reply::lines(|out| async move {
                let text = "routing: not found";
                out.send(json!({ "Type": QUERY_ERROR_EVENT, "ID": "", "Extra": text, "Responses": null })).await;
                Err(failed(text))
            }))
        }
    }
}

/// Each of the closest peers has responded, and is a result. What it responded with is not known.
pub(crate) async fn query(call: Call) -> Outcome {
    let request = PeerRequest { peer: call.argument(0).to_owned() };
    let peers = call.run::<ops::RoutingClosest>(request).await?.items;
    let mut events = Vec::new();
    for kind in [PEER_RESPONSE_EVENT, FINAL_PEER_EVENT] {
        for peer in &peers {
            events.push(json!({ "Type": kind, "ID": peer.peer, "Extra": "", "Responses": null }));
        }
    }
    Ok(Reply::values(events))
}

pub(crate) async fn find_providers(call: Call) -> Outcome {
    let too_few = "number of providers must be greater than 0";
    let limit: Option<usize> = call.number("num-providers", too_few)?;
    let limit = limit.filter(|limit| *limit > 0).ok_or_else(|| failed(too_few))?;
    let request = ProvidersRequest {
        cid: parse_cid(call.argument(0))?,
        limit: Some(limit.min(PROVIDERS_MAX)),
    };
    let providers = call.run::<ops::RoutingFindProviders>(request).await?.items;
    Ok(Reply::values(providers.iter().map(|peer| event(PROVIDER_EVENT, peer))))
}

pub(crate) async fn provide(call: Call) -> Outcome {
    for text in &call.arguments {
        let root = parse_cid(text)?;
        provide_block(&call, root.clone()).await?;
        if call.flag("recursive") {
            let path = root.to_string();
            let options = RefsOptions { path, recursive: true, unique: true, max_depth: None };
            let mut links = api::open::<ops::Refs>(call.node(), options).await?;
            while let Some(link) = links.try_next().await? {
                provide_block(&call, link.cid).await?;
            }
        }
    }
    Ok(Reply::Empty)
}

async fn provide_block(call: &Call, cid: Cid) -> Result<(), Error> {
    match call.run::<ops::RoutingProvide>(CidRequest { cid: cid.clone() }).await {
        Ok(announced) if announced.public_dht || announced.lan_dht => Ok(()),
        Ok(_) => Err(failed("cannot provide, no connected peers")),
        Err(error) if error.is(Code::NotFound) => {
            Err(failed(format!("block {cid} not found locally, cannot provide")))
        }
        Err(error) => Err(error),
    }
}

/// The wants of the peer that the caller named, or of this node.
async fn wants(call: &Call) -> Result<Vec<Value>, Error> {
    let request = WantlistRequest { peer: call.text("peer").map(str::to_owned) };
    Ok(call.run::<ops::BitswapWantlist>(request).await?.items.iter().map(formats::link).collect())
}

pub(crate) async fn wantlist(call: Call) -> Outcome {
    let keys = wants(&call).await?;
    Ok(Reply::Value(json!({ "Keys": keys })))
}

pub(crate) async fn bitswap_stat(call: Call) -> Outcome {
    let wantlist = wants(&call).await?;
    let stats = call.run::<ops::BitswapStat>(Nothing {}).await?;
    let peers: Vec<String> = connected(&call).await?.into_iter().map(|it| it.peer).collect();
    Ok(Reply::Value(json!({
        "Wantlist": wantlist,
        "Peers": peers,
        "BlocksReceived": stats.blocks_received,
        "DataReceived": stats.bytes_received,
        "DupBlksReceived": stats.duplicate_blocks,
        "DupDataReceived": 0,
        "BlocksSent": stats.blocks_sent,
        "DataSent": stats.bytes_sent,
    })))
}

/// Bytes from and to the connected peers, or the one that the caller named.
async fn traffic(call: &Call) -> Result<(u64, u64), Error> {
    let peers = connected(call).await?;
    let counted = peers.iter().filter(|it| call.text("peer").is_none_or(|peer| peer == it.peer));
    Ok(counted
        .fold((0, 0), |(received, sent), it| (received + it.received_bytes, sent + it.sent_bytes)))
}

pub(crate) async fn bandwidth(call: Call) -> Outcome {
    let interval = formats::duration(call.text("interval").unwrap_or_default())?.max(SAMPLE);
    Ok(Reply::lines(|out| async move {
        let (mut before, mut pause) = (traffic(&call).await?, SAMPLE);
        loop {
            tokio::time::sleep(pause).await;
            let now = traffic(&call).await?;
            let rate_in = now.0.saturating_sub(before.0) as f64 / pause.as_secs_f64();
            let rate_out = now.1.saturating_sub(before.1) as f64 / pause.as_secs_f64();
            out.send(json!({ "TotalIn": now.0, "TotalOut": now.1, "RateIn": rate_in, "RateOut": rate_out })).await;
            if !call.flag("poll") {
                return Ok(());
            }
            (before, pause) = (now, interval);
        }
    }))
}
