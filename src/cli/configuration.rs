//! `cluster config …`: what holds for the whole cluster.

use std::collections::BTreeMap;
use std::io::Write;

use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{
    ClusterConfig, ClusterConfigHistory, ClusterConfigRollback, ClusterConfigSet, ConfigInfo,
    ConfigRollbackRequest, ConfigSetRequest, Nothing,
};
use serde_json::Value;

use super::args::ClusterConfigCommand;
use super::error::{CliError, Done, Halt, VerbResult};
use super::output::{Column, Format, Show, text};
use super::session::Session;

static VALUES: &[Column] = &[
    Column::text("SETTING", "/name"),
    Column::text("VALUE", "/value"),
    Column::text("DEFAULT", "/default"),
    Column::text("MEANING", "/help"),
];

static REVISIONS: &[Column] = &[
    Column::text("REVISION", "/revision"),
    Column::shown("TIME", "/at_ms", Show::Time),
    Column::shown("BY", "/by", Show::Custom(|row| member(&row["by"]))),
    Column::shown("CAUSE", "/cause", Show::Custom(cause)),
    Column::text("CHANGES", "/changes"),
];

pub(super) fn member(number: &Value) -> String {
    number.as_u64().map_or_else(|| text(number), |number| format!("n{number}"))
}

fn cause(row: &Value) -> String {
    match &row["cause"]["rolled_back"] {
        Value::Null => text(&row["cause"]),
        revision => format!("rolled back to {revision}"),
    }
}

/// Runs `cluster config …`.
pub async fn config<W: Write>(
    session: &mut Session<W>,
    command: ClusterConfigCommand,
) -> VerbResult {
    match command {
        ClusterConfigCommand::Get { key } => {
            let info = session.client.run::<ClusterConfig>(&Nothing {}).await?;
            match key {
                None => show(session, &info, "")?,
                Some(key) => {
                    let item = info.items.iter().find(|item| item.name == key);
                    let item = item.ok_or_else(|| {
                        let message = format!("the cluster has no setting {key:?}");
                        CliError::new(Code::Usage, message)
                            .hint("`ipfs-kit cluster config get` lists them")
                    })?;
                    session.print(item, VALUES, "/value")?;
                }
            }
        }
        ClusterConfigCommand::Set { pairs, base } => {
            let pairs = key_values(&pairs)?.iter().cloned().map(<(String, String)>::from);
            set(session, pairs.collect(), base, "").await?;
        }
        ClusterConfigCommand::History => {
            let history = session.client.run::<ClusterConfigHistory>(&Nothing {}).await?;
            session.print_all(&history.items, REVISIONS)?;
        }
        ClusterConfigCommand::Rollback { revision } => {
            let request = ConfigRollbackRequest { revision };
            let info = session.client.run::<ClusterConfigRollback>(&request).await?;
            show(session, &info, "")?;
        }
    }
    Ok(Done::Fully)
}

pub(super) fn key_values(words: &[String]) -> Result<&[[String; 2]], CliError> {
    match words.as_chunks() {
        (_, [odd]) => Err(CliError::new(Code::Usage, format!("{odd:?} has no value"))
            .hint("give a value after each name, such as `pins.replicas_max 4`")),
        (pairs, _) => Ok(pairs),
    }
}

/// Sets values and shows what holds then.
pub(super) async fn set<W: Write>(
    session: &mut Session<W>,
    values: BTreeMap<String, String>,
    base: Option<u64>,
    shown: &str,
) -> VerbResult {
    let request = ConfigSetRequest { values, base };
    let info = session.client.run::<ClusterConfigSet>(&request).await?;
    show(session, &info, shown)?;
    Ok(Done::Fully)
}

/// Shows the values whose names begin like that.
pub(super) fn show<W: Write>(
    session: &mut Session<W>,
    info: &ConfigInfo,
    prefix: &str,
) -> Result<(), Halt> {
    if session.out.format() != Format::Table {
        return session.print(info, &[], "/revision");
    }
    let items: Vec<_> = info.items.iter().filter(|item| item.name.starts_with(prefix)).collect();
    session.print_all(&items, VALUES)
}
