//! Members as the commands about them find and show them.

use std::io::Write;

use ipfs_kit_client::Error;
use ipfs_kit_config::quantity::display_size;
use ipfs_kit_core::member::Cordon;
use ipfs_kit_core::ops::{NodeInfo, NodeRequest, NodeShow};
use serde::Deserialize;
use serde_json::Value;

use super::output::{Column, Show, text};
use super::session::Session;

/// Columns of a list.
pub static MEMBERS: &[Column] = &[
    Column::shown("NODE", "/node", Show::Custom(node_id)),
    Column::text("NAME", "/name"),
    Column::shown("ROLE", "/role", Show::Custom(role)),
    Column::text("RAFT", "/raft"),
    Column::shown("STATE", "", Show::Custom(liveness)),
    Column::shown("HEARD", "/heard_ms_ago", Show::Millis),
    Column::text("PINS", "/pins"),
    Column::shown("USED", "/usage", Show::Custom(usage)),
    Column::text("ZONE", "/zone"),
    Column::text("ADDRESSES", "/addrs"),
];

/// What is shown of one.
pub static MEMBER: &[Column] = &[
    Column::shown("NODE", "/node", Show::Custom(node_id)),
    Column::text("NAME", "/name"),
    Column::text("PEER", "/peer"),
    Column::shown("ROLE", "/role", Show::Custom(role)),
    Column::text("RAFT", "/raft"),
    Column::shown("STATE", "", Show::Custom(liveness)),
    Column::shown("HEARD", "/heard_ms_ago", Show::Millis),
    Column::text("PINS", "/pins"),
    Column::shown("USED", "/usage", Show::Custom(usage)),
    Column::text("ZONE", "/zone"),
    Column::text("ADDRESSES", "/addrs"),
    Column::text("UNREACHABLE", "/unreachable"),
];

/// `n3`, as commands take it.
pub fn node_id(row: &Value) -> String {
    row["node"].as_u64().map_or_else(|| text(&row["node"]), |number| format!("n{number}"))
}

fn role(row: &Value) -> String {
    let role = text(&row["role"]);
    if row["leader"] == Value::Bool(true) { format!("{role} (leader)") } else { role }
}

/// Who is silent and does not count as lost yet is `away`. Who gets nothing new is so in the second place.
fn liveness(row: &Value) -> String {
    let is_away = row["away"] == Value::Bool(true);
    let state = if is_away { "away".to_owned() } else { text(&row["liveness"]) };
    match Option::<Cordon>::deserialize(&row["cordon"]) {
        Ok(Some(cordon)) => format!("{state}, {cordon}"),
        Ok(None) | Err(_) => state,
    }
}

fn usage(row: &Value) -> String {
    match (row["usage"]["used_bytes"].as_u64(), row["usage"]["max_bytes"].as_u64()) {
        (Some(used), Some(max)) => format!("{} of {}", display_size(used), display_size(max)),
        _ => "-".to_owned(),
    }
}

/// Whom a word means. What follows is asked of its peer id, so that it concerns nobody else, whatever happens to
/// names meanwhile.
pub async fn find<W: Write>(session: &Session<W>, node: String) -> Result<NodeInfo, Error> {
    session.client.run::<NodeShow>(&NodeRequest { node }).await
}

/// `n3 (w1, worker, lost, 12 pins)`.
pub fn whom(member: &NodeInfo) -> String {
    let NodeInfo { node, name, role, liveness, .. } = member;
    let pins = member.pins.map(|pins| format!(", {pins} pins")).unwrap_or_default();
    format!("{node} ({}, {role}, {liveness}{pins})", name.escape_debug())
}
