//! `id`, `swarm`, `routing`, `bitswap` and `pubsub`.

use std::io::Write;
use std::pin::pin;

use data_encoding::BASE64;
use futures_util::StreamExt;
use ipfs_kit_core::ops::{
    self, CidRequest, Nothing, PeerRequest, ProvidersRequest, TopicMessage, TopicPublishRequest,
    TopicRequest,
};
use serde_json::{Value, json};

use super::args::{BitswapCommand, PubsubCommand, RoutingCommand, SwarmCommand};
use super::error::{Done, Halt, VerbResult};
use super::output::{Column, Format, Show};
use super::session::Session;
use super::source::Source;

const MESSAGE_BYTES_MAX: u64 = 512 << 10;

static ID: &[Column] = &[
    Column::text("ID", "/id"),
    Column::text("ADDRESSES", "/addrs"),
    Column::text("NETWORK", "/network"),
    Column::text("SERVES", "/serves"),
    Column::text("REACHABILITY", "/reachability"),
    Column::text("PEERS", "/peers"),
    Column::text("PUBLIC DHT PEERS", "/public_dht_peers"),
    Column::text("LAN DHT PEERS", "/lan_dht_peers"),
    Column::text("ANNOUNCED PINS", "/announcing/roots"),
    Column::text("ANNOUNCED KEYS", "/announcing/keys"),
];
static ADDRS: &[Column] = &[Column::text("PEER", "/peer"), Column::text("ADDRESSES", "/addrs")];
static PEERS: &[Column] = &[
    Column::text("PEER", "/peer"),
    Column::text("ADDRESS", "/addr"),
    Column::text("AGENT", "/agent"),
    Column::shown("LATENCY", "/latency_ms", Show::Millis),
    Column::shown("RECEIVED", "/received_bytes", Show::Size),
    Column::shown("SENT", "/sent_bytes", Show::Size),
];
static ANNOUNCED: &[Column] = &[
    Column::text("CID", "/cid"),
    Column::text("PUBLIC DHT", "/public_dht"),
    Column::text("LAN DHT", "/lan_dht"),
];
static BITSWAP: &[Column] = &[
    Column::text("BLOCKS RECEIVED", "/blocks_received"),
    Column::shown("BYTES RECEIVED", "/bytes_received", Show::Size),
    Column::text("DUPLICATE BLOCKS", "/duplicate_blocks"),
    Column::text("WRONG BLOCKS", "/wrong_blocks"),
    Column::text("TIMEOUTS", "/timeouts"),
    Column::text("BLOCKS SENT", "/blocks_sent"),
    Column::shown("BYTES SENT", "/bytes_sent", Show::Size),
    Column::text("WANTS", "/wants"),
    Column::text("QUEUED WANTS", "/queued_wants"),
    Column::text("DROPPED WANTS", "/dropped_wants"),
    Column::text("PEERS", "/peers"),
];
static TOPICS: &[Column] = &[Column::text("TOPIC", "/topic")];
static SUBSCRIBERS: &[Column] = &[Column::text("PEER", "/peer")];

/// Runs `id`.
pub async fn id<W: Write>(session: &mut Session<W>) -> VerbResult {
    let info = session.client.run::<ops::Id>(&Nothing {}).await?;
    session.print(&info, ID, "/id")?;
    Ok(Done::Fully)
}

/// Runs `swarm`.
pub async fn peers<W: Write>(session: &mut Session<W>, command: SwarmCommand) -> VerbResult {
    let client = &session.client;
    let peer = match command {
        SwarmCommand::Connect { peer } => {
            client.run::<ops::SwarmConnect>(&PeerRequest { peer }).await?
        }
        SwarmCommand::Disconnect { peer } => {
            client.run::<ops::SwarmDisconnect>(&PeerRequest { peer }).await?
        }
        SwarmCommand::Peers => {
            let peers = client.run::<ops::SwarmPeers>(&Nothing {}).await?;
            session.print_all(&peers.items, PEERS)?;
            return Ok(Done::Fully);
        }
    };
    session.print(&peer, ADDRS, "/peer")?;
    Ok(Done::Fully)
}

/// Runs `routing`.
pub async fn routing<W: Write>(session: &mut Session<W>, command: RoutingCommand) -> VerbResult {
    let client = &session.client;
    match command {
        RoutingCommand::Findprovs { cid, limit } => {
            let found =
                client.run::<ops::RoutingFindProviders>(&ProvidersRequest { cid, limit }).await?;
            session.print_all(&found.items, ADDRS)?;
        }
        RoutingCommand::Findpeer { peer } => {
            let found = client.run::<ops::RoutingFindPeer>(&PeerRequest { peer }).await?;
            session.print(&found, ADDRS, "/addrs")?;
        }
        RoutingCommand::Provide { cid } => {
            let announced = client.run::<ops::RoutingProvide>(&CidRequest { cid }).await?;
            session.print(&announced, ANNOUNCED, "/cid")?;
        }
    }
    Ok(Done::Fully)
}

/// Runs `bitswap`.
pub async fn bitswap<W: Write>(
    session: &mut Session<W>,
    BitswapCommand::Stat: BitswapCommand,
) -> VerbResult {
    let stats = session.client.run::<ops::BitswapStat>(&Nothing {}).await?;
    session.print(&stats, BITSWAP, "/blocks_received")?;
    Ok(Done::Fully)
}

/// Runs `pubsub`.
pub async fn pubsub<W: Write>(session: &mut Session<W>, command: PubsubCommand) -> VerbResult {
    let rows = |field: &str, items: Vec<String>| -> Vec<Value> {
        items.into_iter().map(|item| json!({ field: item })).collect()
    };
    let client = &session.client;
    match command {
        PubsubCommand::Pub { topic, file } => {
            let data =
                BASE64.encode(&Source::open(&file)?.read_bounded(MESSAGE_BYTES_MAX, "a message")?);
            let peers = client.run::<ops::PubsubPub>(&TopicPublishRequest { topic, data }).await?;
            if peers.items.is_empty() {
                session.say("no connected peer subscribes to this topic");
            }
        }
        PubsubCommand::Sub { topic, count } => {
            let messages = client.subscribe(&TopicRequest { topic }).await?;
            let mut messages = pin!(messages.take(count.unwrap_or(usize::MAX)));
            while let Some(message) = messages.next().await {
                print_message(session, &message?)?;
            }
        }
        PubsubCommand::Ls => {
            let topics = client.run::<ops::PubsubLs>(&Nothing {}).await?;
            session.print_all(&rows("topic", topics.items), TOPICS)?;
        }
        PubsubCommand::Peers { topic } => {
            let peers = client.run::<ops::PubsubPeers>(&TopicRequest { topic }).await?;
            session.print_all(&rows("peer", peers.items), SUBSCRIBERS)?;
        }
    }
    Ok(Done::Fully)
}

/// One line for each message. Anyone can publish, so only JSON has the exact bytes.
fn print_message<W: Write>(session: &mut Session<W>, message: &TopicMessage) -> Result<(), Halt> {
    let line = match (session.out.format(), BASE64.decode(message.data.as_bytes())) {
        (Format::Table, Ok(data)) => {
            String::from_utf8_lossy(&data).trim_end_matches('\n').to_owned()
        }
        _ => json!(message).to_string(),
    };
    session.out.line(&line)?;
    Ok(session.out.flush()?)
}
