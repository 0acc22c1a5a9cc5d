//! `status` and `actors`: looking at a node.

use std::io::Write;

use ipfs_kit_config::quantity::display_size;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{Actors, Health, Nothing, Status};
use ipfs_kit_supervision::Snapshot;
use serde_json::Value;

use super::error::{CliError, Done, VerbResult};
use super::hint::with_commands;
use super::output::{Column, Format, Output, Show, identifier, text};
use super::session::Session;

static STATUS: &[Column] = &[
    Column::text("NAME", "/name"),
    Column::text("VERSION", "/version"),
    Column::text("ROLE", "/role"),
    Column::text("PEER", "/peer"),
    Column::text("ADDRESSES", "/addrs"),
    Column::shown("UPTIME", "/uptime_ms", Show::Millis),
    Column::shown("STORED", "/usage", Show::Custom(stored)),
    Column::shown("CLUSTER", "/cluster", Show::Custom(cluster)),
    Column::shown("LEADER", "/view/leader", Show::Custom(leader)),
    Column::shown("MEMBERS", "/view", Show::Custom(members)),
    Column::shown("PINS", "/view/pins", Show::Custom(pins)),
    Column::shown("STATE", "/view", Show::Custom(state)),
    Column::shown("NEWS", "/view", Show::Custom(news)),
    Column::shown("IPFS", "/ipfs", Show::Custom(ipfs)),
    Column::shown("WARNINGS", "/warnings", Show::Custom(warnings)),
    Column::text("NOTES", "/notes"),
];

fn stored(row: &Value) -> String {
    let number = |name: &str| row["usage"][name].as_u64().unwrap_or(0);
    let (used, max) = (display_size(number("used_bytes")), display_size(number("max_bytes")));
    format!("{used} of {max} in {} blocks", number("blocks"))
}

fn ipfs(row: &Value) -> String {
    let ipfs = &row["ipfs"];
    let (Some(network), Some(reachability)) =
        (ipfs["network"].as_str(), ipfs["reachability"].as_str())
    else {
        return "-".to_owned();
    };
    format!("{network}, {} peers, reachability {reachability}", ipfs["peers"])
}

fn cluster(row: &Value) -> String {
    match (&row["cluster"], row["node"].as_u64()) {
        (Value::Null, _) => "none".to_owned(),
        (cluster, Some(node)) => format!("{} as n{node}", identifier(cluster)),
        (cluster, None) => identifier(cluster),
    }
}

/// A figure of the view, or nothing without a cluster.
fn viewed(row: &Value, describe: impl FnOnce(&Value) -> String) -> String {
    let view = &row["view"];
    if view.is_null() { "-".to_owned() } else { describe(view) }
}

fn leader(row: &Value) -> String {
    viewed(row, |view| match view["leader"].as_u64() {
        Some(node) => format!("n{node} in term {}", view["term"]),
        None => format!("none; the last one was in term {}", view["term"]),
    })
}

fn members(row: &Value) -> String {
    viewed(row, |view| {
        let (alive, away, lost) = (&view["alive"], &view["away"], &view["lost"]);
        format!("{alive} alive, {away} away, {lost} lost")
    })
}

fn pins(row: &Value) -> String {
    let Some(by_status) = row["pins"]["by_status"].as_object() else {
        return viewed(row, |view| view["pins"].to_string());
    };
    let archived = row["pins"]["archived"].as_u64().unwrap_or(0);
    let counts = by_status
        .iter()
        .filter_map(|(state, count)| {
            Some((
                state.as_str(),
                count.as_u64()?.saturating_sub(if state == "pinned" { archived } else { 0 }),
            ))
        })
        .chain([("archived", archived)]);
    let total: u64 = counts.clone().map(|(_, count)| count).sum();
    let each =
        counts.filter(|(_, count)| *count > 0).map(|(state, count)| format!("{count} {state}"));
    let unavailable = row["pins"]["unavailable"].as_u64().filter(|count| *count > 0);
    let unavailable = unavailable.map(|count| format!("; {count} unavailable")).unwrap_or_default();
    if total == 0 {
        "0".into()
    } else {
        format!("{total} ({}){unavailable}", each.collect::<Vec<_>>().join(", "))
    }
}

fn state(row: &Value) -> String {
    viewed(row, |view| {
        format!("index {}, hash {}", view["index"], view["hash"].as_str().unwrap_or("-"))
    })
}

fn warnings(row: &Value) -> String {
    with_commands(&text(&row["warnings"]))
}

fn news(row: &Value) -> String {
    viewed(row, |view| {
        format!("{} by gossip first, {} fetched", view["deltas_by_gossip"], view["deltas_by_feed"])
    })
}

/// Runs `status`.
pub async fn status<W: Write>(session: &mut Session<W>) -> VerbResult {
    let status = session.client.run::<Status>(&Nothing {}).await?;
    session.print(&status, STATUS, "/role")?;
    Ok(Done::Fully)
}

/// Runs `status --ready`. Container engines accept no exit code but 0 and 1.
pub async fn ready<W: Write>(globals: &crate::args::Globals, out: Output<W>) -> VerbResult {
    let check = async {
        let health = Session::open(globals, out)?.client.run::<Health>(&Nothing {}).await?;
        let reasons = Vec::from_iter(health.reasons.iter().map(|it| &*it.message)).join("; ");
        health.ready.then_some(Done::Fully).ok_or_else(|| CliError::new(Code::NotReady, reasons))
    };
    check.await.map_err(|error| error.ended_by(1).into())
}

/// Runs `actors`.
pub async fn actors<W: Write>(session: &mut Session<W>) -> VerbResult {
    let tree = session.client.run::<Actors>(&Nothing {}).await?;
    if session.out.format() == Format::Table {
        let snapshot: Snapshot = serde_json::from_value(tree).map_err(|error| {
            CliError::new(Code::Protocol, "cannot parse the node's supervision tree")
                .because(&error)
                .hint("ipfs-kit actors --output json shows the raw response")
        })?;
        session.out.prose(&snapshot.render())?;
    } else {
        session.out.record(&tree, &[])?;
    }
    Ok(Done::Fully)
}

#[cfg(test)]
mod tests;
