//! `node …` and `cluster …`: members and join tokens.

use std::io::Write;

use ipfs_kit_config::quantity::display_size;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{
    ClusterLimits, ClusterLimitsSet, ClusterPrograms, NodeCordon, NodeKnown, NodeLeave, NodeLs,
    NodeRequest, NodeRm, NodeRole, NodeRoleRequest, NodeUncordon, Nothing, TokenCreate,
    TokenCreateRequest, TokenLs, TokenRequest, TokenRevoke,
};
use ipfs_kit_core::setting::LeecherLimits;
use serde_json::Value;

use super::args::{ClusterCommand, LimitsCommand, MemberCommand, TokenCommand};
use super::error::{Done, VerbResult, ended};
use super::hint::with_commands;
use super::members::{MEMBER, MEMBERS, find, node_id, whom};
use super::moves;
use super::output::{Column, Format, Show, identifier, text};
use super::progress::Verbosity;
use super::scale;
use super::session::Session;
use super::{describe, export, raft, recovery};

static PROGRAMS: &[Column] = &[
    Column::shown("NODE", "/node", Show::Custom(node_id)),
    Column::text("NAME", "/name"),
    Column::text("VERSION", "/version"),
    Column::text("KNOWS LEVEL", "/level"),
];

static REMOVED: &[Column] =
    &[Column::shown("NODE", "/node", Show::Custom(node_id)), Column::text("INDEX", "/index")];

static TOKEN_MADE: &[Column] = &[
    Column::text("TOKEN", "/token"),
    Column::shown("ID", "/id", Show::Custom(token_id)),
    Column::text("ROLE", "/role"),
    Column::shown("EXPIRES", "/expires_ms", Show::Time),
];

static TOKENS: &[Column] = &[
    Column::shown("ID", "/id", Show::Custom(token_id)),
    Column::text("ROLE", "/role"),
    Column::shown("EXPIRES", "/expires_ms", Show::Time),
    Column::shown("USED BY", "/used_by", Show::Custom(used_by)),
];

static LIMITS: &[Column] = &[
    Column::shown(
        "REPLICAS",
        "/replicas_max",
        Show::Custom(|row| limit(row, "replicas_max", text)),
    ),
    Column::shown("BYTES", "/bytes_max", Show::Custom(|row| limit(row, "bytes_max", size))),
    Column::shown("LIFETIME", "/life_ms_max", Show::Custom(|row| limit(row, "life_ms_max", days))),
];

/// A limit in words; without one there is `none`.
fn limit(row: &Value, name: &str, show: fn(&Value) -> String) -> String {
    if row[name].is_null() { "none".to_owned() } else { show(&row[name]) }
}

fn size(bytes: &Value) -> String {
    display_size(bytes.as_u64().unwrap_or_default())
}

fn days(millis: &Value) -> String {
    format!("{:.1} d", millis.as_f64().unwrap_or_default() / 86_400_000.0)
}

fn token_id(row: &Value) -> String {
    identifier(&row["id"])
}

fn used_by(row: &Value) -> String {
    match (row["used_by"].as_u64(), row["uses"].as_u64()) {
        (Some(number), _) => format!("n{number}"),
        (None, Some(uses @ 2..)) => format!("{} of {uses}", row["used"]),
        (None, _) => "-".to_owned(),
    }
}

async fn programs<W: Write>(session: &mut Session<W>) -> VerbResult {
    let list = session.client.run::<ClusterPrograms>(&Nothing {}).await?;
    if session.out.format() != Format::Table || session.verbosity() == Verbosity::Quiet {
        session.print(&list, &[], "/level")?;
        return Ok(Done::Fully);
    }
    session.print_all(&list.items, PROGRAMS)?;
    session.out.prose(&format!("\nThe cluster version is {}.\n", list.level))?;
    Ok(Done::Fully)
}

/// Runs `node …`.
pub async fn members<W: Write>(session: &mut Session<W>, command: MemberCommand) -> VerbResult {
    match command {
        MemberCommand::Ls => {
            let said = session.client.run::<NodeLs>(&Nothing {}).await;
            let known = session.client.run::<NodeKnown>(&Nothing {});
            let (list, undecided) = session.or_last_known(said, known).await?;
            session.print_all(&list.items, MEMBERS)?;
            return ended(undecided);
        }
        MemberCommand::Show { node } => {
            let info = find(session, node.unwrap_or_default()).await?;
            session.print(&info, MEMBER, "/liveness")?;
        }
        MemberCommand::Promote { node } => return moves::change(session, node, Role::Master).await,
        MemberCommand::Demote { node } => return moves::change(session, node, Role::Worker).await,
        MemberCommand::Join { .. } => unreachable!("it ran before a node was looked for"),
        MemberCommand::Scale { sets, remove } => return scale::run(session, &sets, remove).await,
        MemberCommand::Retire { node } => return scale::retire(session, node).await,
        MemberCommand::Drain { node, deadline } => {
            return moves::drain(session, node.unwrap_or_default(), deadline).await;
        }
        MemberCommand::Cordon { node } => {
            let request = NodeRequest { node: node.unwrap_or_default() };
            let info = session.client.run::<NodeCordon>(&request).await?;
            session.print(&info, MEMBER, "/cordon")?;
        }
        MemberCommand::Uncordon { node } => {
            let request = NodeRequest { node: node.unwrap_or_default() };
            let info = session.client.run::<NodeUncordon>(&request).await?;
            session.print(&info, MEMBER, "/liveness")?;
        }
        MemberCommand::Role { node, role } => {
            let found = find(session, node).await?;
            if found.role == Role::Master && role != Role::Master {
                let what = format!(
                    "the cluster will have one master fewer: {} becomes a {role}.",
                    whom(&found)
                );
                session.confirm_on_terminal(&what, &found.name).await?;
            }
            let request = NodeRoleRequest { node: found.peer, role };
            let info = session.client.run::<NodeRole>(&request).await?;
            session.print(&info, MEMBER, "/role")?;
        }
        MemberCommand::Leave { node } => {
            let found = find(session, node.unwrap_or_default()).await?;
            let what = format!(
                "{} will leave the cluster after its pins have moved to other members.",
                whom(&found)
            );
            session.confirm(&what, &found.name).await?;
            let request = NodeRequest { node: found.peer };
            let info = session.client.run::<NodeLeave>(&request).await?;
            warn(session, &info.warnings);
            session.print(&info, MEMBER, "/liveness")?;
        }
        MemberCommand::Rm { node } => {
            let found = find(session, node).await?;
            let what = format!(
                "{} will be removed immediately and permanently; content that only it holds will be lost.",
                whom(&found)
            );
            session.confirm(&what, &found.name).await?;
            let removed = session.client.run::<NodeRm>(&NodeRequest { node: found.peer }).await?;
            warn(session, &removed.warnings);
            session.print(&removed, REMOVED, "/node")?;
        }
    }
    Ok(Done::Fully)
}

fn warn<W: Write>(session: &Session<W>, warnings: &[String]) {
    for warning in warnings {
        session.say(&format!("warning: {}", with_commands(warning)));
    }
}

/// Runs `cluster …`.
pub async fn run<W: Write>(session: &mut Session<W>, command: ClusterCommand) -> VerbResult {
    let command = match command {
        ClusterCommand::Token(command) => command,
        ClusterCommand::Programs => return programs(session).await,
        ClusterCommand::Config(command) => {
            return super::configuration::config(session, command).await;
        }
        ClusterCommand::Leader(command) => return raft::leader(session, command).await,
        ClusterCommand::Raft(command) => return raft::raft(session, command).await,
        ClusterCommand::Rebalance(command) => return super::rebalance::run(session, command).await,
        ClusterCommand::Time { confirm } => return super::time::run(session, confirm).await,
        ClusterCommand::Export { everywhere } => return export::run(session, everywhere).await,
        ClusterCommand::Describe { bandwidth } => return describe::run(session, bandwidth).await,
        ClusterCommand::Backup(args) => return recovery::backup(session, args).await,
        ClusterCommand::Secret(_)
        | ClusterCommand::Restore(_)
        | ClusterCommand::Recover
        | ClusterCommand::Rejoin { .. } => {
            unreachable!("they ran before a node was looked for")
        }
        ClusterCommand::Limits { set } => {
            let limits = match set {
                None => session.client.run::<ClusterLimits>(&Nothing {}).await?,
                Some(LimitsCommand::Set { replicas, bytes, life }) => {
                    let limits = LeecherLimits {
                        replicas_max: replicas,
                        bytes_max: bytes,
                        life_ms_max: life.map(super::args::millis),
                    };
                    session.client.run::<ClusterLimitsSet>(&limits).await?
                }
            };
            session.print(&limits, LIMITS, "/replicas_max")?;
            return Ok(Done::Fully);
        }
    };
    match command {
        TokenCommand::Create { role, expire, uses } => {
            let expires_in_ms = expire.map(super::args::millis);
            let request = TokenCreateRequest { role, expires_in_ms, uses: Some(uses) };
            let made = session.client.run::<TokenCreate>(&request).await?;
            session.print(&made, TOKEN_MADE, "/token")?;
            session.say(&format!(
                "on the new machine: ipfs-kit init --role {role} --join - && ipfs-kit up (prompts for the token)"
            ));
        }
        TokenCommand::Ls => {
            let list = session.client.run::<TokenLs>(&Nothing {}).await?;
            session.print_all(&list.items, TOKENS)?;
        }
        TokenCommand::Revoke { id } => {
            let info = session.client.run::<TokenRevoke>(&TokenRequest { id }).await?;
            session.print(&info, TOKENS, "/id")?;
        }
    }
    Ok(Done::Fully)
}
