//! `cluster leader …` and `cluster raft …`.

use std::io::Write;

use ipfs_kit_core::ops::{
    LeaderShow, LeaderTransfer, LeaderTransferRequest, Nothing, RaftLog, RaftLogRequest,
    RaftPeersShow, RaftSnapshotTake,
};
use serde_json::Value;

use super::args::{LeaderCommand, RaftCommand};
use super::error::{Done, VerbResult};
use super::members::node_id;
use super::output::{Column, Format, Show, text};
use super::progress::Verbosity;
use super::session::Session;

static LEADER: &[Column] = &[
    Column::shown("NODE", "/node", Show::Custom(node_id)),
    Column::text("NAME", "/name"),
    Column::text("TERM", "/term"),
];

static PEERS: &[Column] = &[
    Column::shown("NODE", "/node", Show::Custom(node_id)),
    Column::text("NAME", "/name"),
    Column::shown("RAFT", "/raft", Show::Custom(standing)),
    Column::text("HAS", "/matched"),
    Column::text("BEHIND", "/behind"),
    Column::shown("HEARD", "/heard_ms_ago", Show::Millis),
];

static ENTRIES: &[Column] = &[
    Column::text("INDEX", "/index"),
    Column::text("TERM", "/term"),
    Column::shown("COMMITTED", "/committed", Show::Custom(committed)),
    Column::shown("AT", "/at_ms", Show::Time),
    Column::shown("DOES", "/commands", Show::Custom(commands)),
];

static SNAPSHOT: &[Column] = &[
    Column::shown("NODE", "/node", Show::Custom(node_id)),
    Column::text("UP TO", "/index"),
    Column::text("TERM", "/term"),
    Column::shown("SIZE", "/size_bytes", Show::Size),
];

fn standing(row: &Value) -> String {
    match (&row["leader"], &row["gets_checkpoint"]) {
        (Value::Bool(true), _) => "leader".to_owned(),
        (_, Value::Bool(true)) => format!("{}, receiving a checkpoint", text(&row["raft"])),
        _ => text(&row["raft"]),
    }
}

fn committed(row: &Value) -> String {
    if row["committed"] == Value::Bool(true) { "yes" } else { "not yet" }.to_owned()
}

fn commands(row: &Value) -> String {
    let shown = row["commands"].as_array().map_or(&[][..], Vec::as_slice);
    let more = row["command_count"].as_u64().unwrap_or_default().saturating_sub(shown.len() as u64);
    let shown: Vec<String> = shown.iter().map(text).collect();
    let shown = shown.join("; ");
    if more > 0 { format!("{shown}; and {more} more") } else { shown }
}

/// Runs `cluster leader …`.
pub async fn leader<W: Write>(session: &mut Session<W>, command: LeaderCommand) -> VerbResult {
    let now = session.client.run::<LeaderShow>(&Nothing {}).await?;
    let leader = match command {
        LeaderCommand::Show => now,
        LeaderCommand::Transfer { node } => {
            let request =
                LeaderTransferRequest { node: node.unwrap_or_default(), term: Some(now.term) };
            session.client.run::<LeaderTransfer>(&request).await?
        }
    };
    session.print(&leader, LEADER, "/node")?;
    Ok(Done::Fully)
}

/// Runs `cluster raft …`.
pub async fn raft<W: Write>(session: &mut Session<W>, command: RaftCommand) -> VerbResult {
    match command {
        RaftCommand::Peers => {
            let peers = session.client.run::<RaftPeersShow>(&Nothing {}).await?;
            if session.out.format() != Format::Table || session.verbosity() == Verbosity::Quiet {
                session.print(&peers, &[], "/leader")?;
                return Ok(Done::Fully);
            }
            session.print_all(&peers.items, PEERS)?;
            session.out.prose(&format!(
                "\nTerm {}. The log holds entries {} to {}; committed up to {}.\n",
                peers.term, peers.first, peers.last, peers.committed
            ))?;
        }
        RaftCommand::Log { limit } => {
            let page = session.client.run::<RaftLog>(&RaftLogRequest { limit }).await?;
            session.print_all(&page.items, ENTRIES)?;
        }
        RaftCommand::Snapshot => {
            let taken = session.client.run::<RaftSnapshotTake>(&Nothing {}).await?;
            session.print(&taken, SNAPSHOT, "/index")?;
        }
    }
    Ok(Done::Fully)
}
