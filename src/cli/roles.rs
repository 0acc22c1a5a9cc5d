//! `role …`: what members offer, which roles they could have, and what is decided about them.

use std::collections::BTreeMap;
use std::io::Write;
use std::time::Duration;

use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{
    ClusterConfig, NodeSketch, Nothing, RoleAdvised, RoleShow, RoleShowRequest, RolesDecided,
    RolesPlanned,
};
use serde_json::Value;

use super::args::{PolicyCommand, RoleCommand, SketchArgs};
use super::configuration::{member, set, show};
use super::error::{CliError, Done, VerbResult};
use super::members::node_id;
use super::output::{Column, Format, Show, text};
use super::plain::printable;
use super::session::Session;

static MEMBERS: &[Column] = &[
    Column::shown("NODE", "/node", Show::Custom(node_id)),
    Column::text("NAME", "/name"),
    Column::text("ROLE", "/role"),
    Column::shown("MEMORY", "/measured/memory_total_bytes", Show::Size),
    Column::shown("DISK FREE", "/measured/disk_free_bytes", Show::Size),
    Column::shown("SYNC", "/measured/sync_us", Show::Custom(sync)),
    Column::shown("ROUND TRIP", "/measured/round_trip_us", Show::Custom(round_trip)),
    Column::shown("UPTIME", "/measured/uptime_ms", Show::Millis),
    Column::shown("COULD BE", "/suits", Show::Custom(could_be)),
    Column::shown("LIMITED BY", "/suits", Show::Custom(limited_by)),
];

static MEMBER: &[Column] = &[
    Column::shown("NODE", "/node", Show::Custom(node_id)),
    Column::text("NAME", "/name"),
    Column::text("ROLE", "/role"),
    Column::text("PROCESSORS", "/measured/processors"),
    Column::shown("LOAD", "/measured/load_percent", Show::Custom(load)),
    Column::shown("MEMORY", "/measured/memory_total_bytes", Show::Size),
    Column::shown("MEMORY FREE", "/measured/memory_free_bytes", Show::Size),
    Column::shown("DISK", "/measured/disk_total_bytes", Show::Size),
    Column::shown("DISK FREE", "/measured/disk_free_bytes", Show::Size),
    Column::shown("SYNC", "/measured/sync_us", Show::Custom(sync)),
    Column::shown("ROUND TRIP", "/measured/round_trip_us", Show::Custom(round_trip)),
    Column::shown("BYTES/S", "/measured/bandwidth_bytes_s", Show::Size),
    Column::shown("UPTIME", "/measured/uptime_ms", Show::Millis),
    Column::text("RESTARTS", "/measured/restarts"),
    Column::text("LABELS", "/measured/labels"),
    Column::shown("COULD BE", "/suits", Show::Custom(could_be)),
    Column::shown("LIMITED BY", "/suits", Show::Custom(limited_by)),
];

fn millis(us: &Value) -> String {
    us.as_u64().map_or_else(|| text(us), |us| format!("{:.1}ms", us as f64 / 1_000.0))
}

fn sync(row: &Value) -> String {
    millis(&row["measured"]["sync_us"])
}

fn round_trip(row: &Value) -> String {
    millis(&row["measured"]["round_trip_us"])
}

fn load(row: &Value) -> String {
    let percent = &row["measured"]["load_percent"];
    percent.as_u64().map_or_else(|| text(percent), |load| format!("{:.2}", load as f64 / 100.0))
}

/// `master (810), worker (990), leecher`
fn could_be(row: &Value) -> String {
    let fits = row["suits"].as_array().into_iter().flatten().filter_map(|fit| {
        let (role, points) = (text(&fit["role"]), fit["suitability"].as_u64()?);
        Some(if role == "leecher" { role } else { format!("{role} ({points})") })
    });
    or_dash(&fits.collect::<Vec<_>>().join(", "))
}

/// `master: slow disk: …`
fn limited_by(row: &Value) -> String {
    let limits = row["suits"].as_array().into_iter().flatten().filter_map(|fit| {
        Some(format!("{}: {}", text(&fit["role"]), printable(fit["reason"].as_str()?)))
    });
    or_dash(&limits.collect::<Vec<_>>().join("; "))
}

fn or_dash(words: &str) -> String {
    if words.is_empty() { "-".to_owned() } else { words.to_owned() }
}

static DECISIONS: &[Column] = &[
    Column::shown("TIME", "/at_ms", Show::Time),
    Column::shown("NODE", "/node", Show::Custom(|row| member(&row["node"]))),
    Column::text("FROM", "/from"),
    Column::text("TO", "/role"),
    Column::text("REASON", "/reason"),
];

static ADVICE: &[Column] = &[
    Column::text("ROLE", "/role"),
    Column::text("REASON", "/reason"),
    Column::shown("COULD BE", "/suits", Show::Custom(could_be)),
    Column::shown("LIMITED BY", "/suits", Show::Custom(limited_by)),
];

fn newcomer(sketch: &SketchArgs) -> NodeSketch {
    let us =
        |time: Option<Duration>| time.map(|time| time.as_micros().try_into().unwrap_or(u32::MAX));
    NodeSketch {
        processors: sketch.processors,
        memory_bytes: sketch.memory,
        disk_bytes: sketch.disk,
        sync_us: us(sketch.sync),
        round_trip_us: us(sketch.round_trip),
    }
}

/// What the names of the policy's settings begin with.
const POLICY: &str = "masters.";

/// Runs `role …`.
pub async fn run<W: Write>(session: &mut Session<W>, command: RoleCommand) -> VerbResult {
    match command {
        RoleCommand::Show { node } => {
            let is_one = node.is_some();
            let list = session.client.run::<RoleShow>(&RoleShowRequest { node }).await?;
            match list.items.first().filter(|_| is_one) {
                Some(member) => session.print(member, MEMBER, "/role")?,
                None => session.print_all(&list.items, MEMBERS)?,
            }
        }
        RoleCommand::History => {
            let history = session.client.run::<RolesDecided>(&Nothing {}).await?;
            session.print_all(&history.items, DECISIONS)?;
        }
        RoleCommand::Plan(sketch) if newcomer(&sketch) != NodeSketch::default() => {
            let advice = session.client.run::<RoleAdvised>(&newcomer(&sketch)).await?;
            session.print(&advice, ADVICE, "/role")?;
        }
        RoleCommand::Plan(_) => {
            let plan = session.client.run::<RolesPlanned>(&Nothing {}).await?;
            if session.out.format() != Format::Table {
                session.print(&plan, &[], "/due_in_ms")?;
                return Ok(Done::Fully);
            }
            let next = plan.next.map(|next| {
                let wait_s = plan.due_in_ms.unwrap_or_default().div_ceil(1_000);
                format!("in {wait_s} s {} becomes a {}: {}", next.node, next.role, next.reason)
            });
            if next.is_none() && plan.advice.is_empty() {
                session.out.prose("no role changes are needed\n")?;
            }
            for line in next.iter().chain(&plan.advice) {
                session.out.prose(&format!("{}\n", printable(line)))?;
            }
        }
        RoleCommand::Policy(PolicyCommand::Show) => {
            let info = session.client.run::<ClusterConfig>(&Nothing {}).await?;
            show(session, &info, POLICY)?;
        }
        RoleCommand::Policy(PolicyCommand::Set { wanted, replace_after, cooldown }) => {
            let values = [
                ("masters.wanted", wanted),
                ("masters.replace_after", replace_after),
                ("masters.cooldown", cooldown),
            ];
            let given = values.into_iter().filter_map(|(key, value)| Some((key.into(), value?)));
            let values: BTreeMap<String, String> = given.collect();
            if values.is_empty() {
                let message = "nothing to change".to_owned();
                return Err(CliError::new(Code::Usage, message)
                    .hint("pass --wanted, --replace-after or --cooldown")
                    .into());
            }
            set(session, values, None, POLICY).await?;
        }
        RoleCommand::Policy(PolicyCommand::Off) => {
            let none = |key: &str| (key.to_owned(), "none".to_owned());
            let values = ["masters.wanted", "masters.replace_after"].map(none);
            set(session, values.into(), None, POLICY).await?;
        }
    }
    Ok(Done::Fully)
}
