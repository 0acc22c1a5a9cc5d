//! How a pin is shown in a table.

use ipfs_kit_core::constraint::Constraint;
use ipfs_kit_core::ops::{LayoutInfo, LayoutState};
use ipfs_kit_core::quantity::display_size;
use serde::Deserialize;
use serde_json::Value;

use super::{progress, remotes};
use crate::output::{Column, Show, display_time, text};

pub(super) static LIST: &[Column] = &[
    Column::text("CID", "/cid"),
    Column::shown("STATUS", "/status", Show::Custom(status)),
    Column::shown("COPIES", "/replicas_live", Show::Custom(all_copies)),
    Column::shown("SIZE", "/size_bytes", Show::Size),
    Column::text("NAME", "/name"),
    Column::text("CLAIMS", "/claim_count"),
];

pub(super) static FIELDS: &[Column] = &[
    Column::text("CID", "/cid"),
    Column::text("NAME", "/name"),
    Column::shown("STATUS", "/status", Show::Custom(status)),
    Column::shown("COPIES", "/replicas_live", Show::Custom(copies)),
    Column::text("TYPE", "/kind"),
    Column::shown("SIZE", "/size_bytes", Show::Size),
    Column::shown("CREATED", "/created_ms", Show::Custom(created)),
    Column::shown("EXPIRES", "/expires_ms", Show::Time),
    Column::shown("HOLDERS", "/replicas", Show::Custom(holders)),
    Column::shown("LAYOUT", "/layouts", Show::Custom(layouts)),
    Column::shown("REMOTES", "/remotes", Show::Custom(remotes::detailed)),
    Column::shown("CLAIMS", "/claims", Show::Custom(claims)),
];

fn status(row: &Value) -> String {
    let status = match (row["unavailable"] == true, row["status"] == "failed") {
        (true, true) => "failed, unavailable".to_owned(),
        (true, false) => "unavailable".to_owned(),
        (false, _) => remotes::status(row),
    };
    if row["private"] == true { status + ", private" } else { status }
}

fn layouts(row: &Value) -> String {
    text(&layouts_text(&Vec::deserialize(&row["layouts"]).unwrap_or_default()).into())
}

/// `4+2: 96 parts, 6 GiB, tolerates 2 more failures`.
pub(crate) fn layouts_text(listed: &[LayoutInfo]) -> String {
    let each = listed.iter().map(|it| {
        let state = match (it.state, it.tolerates) {
            (LayoutState::Building, _) => "being built".to_owned(),
            (LayoutState::Failed, _) => {
                format!("failed: {}", it.error.as_deref().unwrap_or_default())
            }
            (LayoutState::Complete, None) => {
                "too many holders are down; `pin damage` names the files".to_owned()
            }
            (LayoutState::Complete, Some(1)) => "tolerates 1 more failure".to_owned(),
            (LayoutState::Complete, Some(count)) => format!("tolerates {count} more failures"),
        };
        let replaced = if it.replaced { " (being replaced)" } else { "" };
        format!("{}{replaced}: {} parts, {}, {state}", it.code, it.parts, display_size(it.bytes))
    });
    if listed.is_empty() { "-".to_owned() } else { each.collect::<Vec<_>>().join("; ") }
}

/// `2 of 2-3`: live copies, then what was asked for. A split pin has its code instead.
pub(super) fn copies(row: &Value) -> String {
    if row["split"] == true {
        return text(&row["layouts"][0]["code"]);
    }
    let (live, min, max) = (&row["replicas_live"], &row["replicas_min"], &row["replicas_max"]);
    if min == max { format!("{live} of {max}") } else { format!("{live} of {min}-{max}") }
}

/// `2 of 2-3 + offsite`: the replicas, then the remote copies.
pub(super) fn all_copies(row: &Value) -> String {
    remotes::short(row).fold(copies(row), |all, copy| format!("{all} + {copy}"))
}

/// A node without a cluster writes no times down.
fn created(row: &Value) -> String {
    match row["created_ms"].as_u64() {
        Some(0) | None => "-".to_owned(),
        Some(ms) => display_time(ms),
    }
}

/// `a (pinned), b (failed: why)`.
pub(super) fn holders(row: &Value) -> String {
    let replicas = row["replicas"].as_array().map(Vec::as_slice).unwrap_or_default();
    let each = replicas.iter().map(|replica| {
        let id = format!("n{}", replica["node"]);
        let name = match replica["name"].as_str() {
            Some(name) if !name.is_empty() => text(&replica["name"]),
            _ => id,
        };
        let state = match &replica["state"] {
            Value::Object(state) => state
                .iter()
                .map(|(state, details)| format!("{state}: {}", text(&details["reason"])))
                .collect(),
            state => text(state) + &progress::fetched(&replica["fetch"]),
        };
        match replica["liveness"].as_str() {
            Some("alive") if replica["away"] == Value::Bool(true) => {
                format!("{name} ({state}, away)")
            }
            Some("alive") => format!("{name} ({state})"),
            liveness => format!("{name} ({state}, {})", liveness.unwrap_or("gone")),
        }
    });
    let all = each.collect::<Vec<_>>().join(", ");
    if all.is_empty() { "-".to_owned() } else { all }
}

/// `backup (cluster, 3, for ever), photo (n7, 1, until …)`.
fn claims(row: &Value) -> String {
    let listed = row["claims"].as_array().map(Vec::as_slice).unwrap_or_default();
    let mut each: Vec<String> = listed.iter().map(claim).collect();
    let count = row["claim_count"].as_u64().unwrap_or_default();
    if let Some(more @ 1..) = count.checked_sub(listed.len() as u64).filter(|_| !listed.is_empty())
    {
        each.push(format!("{more} more"));
    }
    if each.is_empty() { "-".to_owned() } else { each.join(", ") }
}

fn claim(claim: &Value) -> String {
    let name = match claim["name"].as_str() {
        None | Some("") => "no name".to_owned(),
        Some(_) => text(&claim["name"]),
    };
    let owner = match (claim["owner"]["node"].as_u64(), claim["owner"]["user"].as_u64()) {
        (Some(node), _) => format!("n{node}"),
        (_, Some(user)) => format!("u{user}"),
        (None, None) => "cluster".to_owned(),
    };
    let (min, max) = (&claim["replicas_min"], &claim["replicas_max"]);
    let copies = if min == max { max.to_string() } else { format!("{min}-{max}") };
    let copies = match claim["layout"].as_str() {
        Some("spread") => format!("{copies}, spread"),
        code => code.map_or(copies, str::to_owned),
    };
    let end = claim["expires_ms"].as_u64().map(|at_ms| format!(", until {}", display_time(at_ms)));
    let (end, place) = (end.unwrap_or_default(), place(&claim["constraint"]));
    format!("{name} ({owner}, {copies}{place}{end})")
}

/// ` in zone eu or n4`, where that matters.
fn place(constraint: &Value) -> String {
    let constraint = Constraint::deserialize(constraint).unwrap_or_default();
    if constraint == *Constraint::ANYWHERE {
        return String::new();
    }
    format!(" in {constraint}")
}
