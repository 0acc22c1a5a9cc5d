//! Verbs that need no running node: `config`, `version`, `help`, `call --list`.

use std::collections::BTreeMap;
use std::io::Write;

use ipfs_kit_config as config;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops;
use serde_json::{Value, json};

use super::args::{self, ConfigCommand, Globals, HelpArgs};
use super::config_edit;
use super::error::{CliError, Done, VerbResult, errors_text, exit_codes_text};
use super::output::{Column, Format, Output, Show, text};
use super::session::{to_value, warn};

static SETTINGS: &[Column] = &[Column::text("KEY", "/key"), Column::text("VALUE", "/value")];

static SETTINGS_WITH_ORIGIN: &[Column] = &[
    Column::text("KEY", "/key"),
    Column::text("VALUE", "/value"),
    Column::text("ORIGIN", "/origin"),
    // A member goes by this one.
    Column::text("SETTING OF THE CLUSTER", "/cluster"),
];

static OPERATIONS: &[Column] = &[
    Column::text("NAME", "/name"),
    Column::shown("FOR", "/roles", Show::Custom(roles)),
    Column::text("RUNS ON", "/site"),
    Column::text("NEEDS", "/component"),
    Column::text("WHAT", "/summary"),
    Column::text("EXAMPLE", "/example"),
];

fn roles(row: &Value) -> String {
    match row["roles"].as_array() {
        Some(roles) if roles.len() == 3 => "everyone".to_owned(),
        _ => text(&row["roles"]),
    }
}

/// Runs `config …`.
pub fn config<W: Write>(
    globals: &Globals,
    out: &mut Output<W>,
    command: &ConfigCommand,
) -> VerbResult {
    if globals.context.is_some() {
        crate::client::refuse_context(globals)?;
    }
    let load = || {
        config::load(&globals.sources(Vec::new()))
            .inspect(|it| warn(globals, it))
            .map_err(CliError::from)
    };
    match command {
        ConfigCommand::Set { pairs } => {
            let pairs = crate::configuration::key_values(pairs)?;
            return config_edit::edit(
                globals,
                out,
                &Vec::from_iter(pairs.iter().map(|[key, value]| (&**key, Some(&**value)))),
            );
        }
        ConfigCommand::Unset { keys } => {
            return config_edit::edit(
                globals,
                out,
                &Vec::from_iter(keys.iter().map(|key| (&**key, None))),
            );
        }
        ConfigCommand::Show { origin } => {
            let loaded = load()?;
            let columns = if *origin { SETTINGS_WITH_ORIGIN } else { SETTINGS };
            let mut rows = out.rows(columns);
            for entry in &loaded.entries {
                let mut row = json!({ "key": entry.key.path, "value": entry.value });
                if *origin {
                    row["origin"] = entry.origin.to_string().into();
                    row["cluster"] = config::keys::cluster_wide(entry.key.path).into();
                }
                rows.push(&row)?;
            }
            rows.finish()?;
        }
        ConfigCommand::Path => {
            let loaded = load()?;
            let (path, exists) = match &loaded.file {
                Some(path) => (path.clone(), true),
                None => (loaded.settings.folder.join(config::FILE_NAME), false),
            };
            if out.format() == Format::Table {
                out.line(&path.to_string_lossy())?;
            } else {
                let path = path.to_string_lossy();
                out.record(&json!({ "path": path, "exists": exists }), &[])?;
            }
        }
    }
    Ok(Done::Fully)
}

/// Runs `version`.
pub fn version<W: Write>(out: &mut Output<W>) -> VerbResult {
    let versions = json!({
        "version": env!("CARGO_PKG_VERSION"),
        "wire": ipfs_kit_net::WIRE_VERSION,
        "messages": ipfs_kit_core::codec::Kind::Request.versions().end(),
        "level": ipfs_kit_core::level::Level::KNOWN,
        "folder": ipfs_kit_store::folder::FOLDER_VERSION,
        "platform": format!("{}-{}", std::env::consts::OS, std::env::consts::ARCH),
    });
    match out.format() {
        Format::Table => out.prose(&format!(
            "ipfs-kit {}\nwire {}, messages {}, level {}, folder {}, {}\n",
            text(&versions["version"]),
            versions["wire"],
            versions["messages"],
            versions["level"],
            versions["folder"],
            text(&versions["platform"]),
        ))?,
        _ => out.record(&versions, &[])?,
    }
    Ok(Done::Fully)
}

/// Runs `call --list --schema`: one object, by operation.
pub fn schemas<W: Write>(out: &mut Output<W>) -> VerbResult {
    let all =
        ops::ALL.iter().filter_map(|info| Some((info.name, ipfs_kit_client::schemas(info.name)?)));
    let all = to_value(&all.collect::<BTreeMap<_, _>>())?;
    match out.format() {
        Format::Table => out.prose(&format!("{all:#}\n"))?,
        Format::Json | Format::Ndjson => out.record(&all, &[])?,
    }
    Ok(Done::Fully)
}

/// Runs `call --list`.
pub fn operations<W: Write>(out: &mut Output<W>) -> VerbResult {
    let mut rows = out.rows(OPERATIONS);
    for info in ops::ALL.iter() {
        rows.push(&to_value(info)?)?;
    }
    rows.finish()?;
    Ok(Done::Fully)
}

/// Runs `help`.
pub fn help<W: Write>(out: &mut Output<W>, args: &HelpArgs) -> VerbResult {
    let topic = args.topic.join(" ");
    let text = match topic.as_str() {
        "config" => config::help_text(),
        "exit-codes" => exit_codes_text(),
        "errors" => errors_text(),
        _ => command_help(&args.topic)?,
    };
    out.prose(&text)?;
    Ok(Done::Fully)
}

fn command_help(path: &[String]) -> Result<String, CliError> {
    let command = args::for_help();
    let found = path.iter().try_fold(&command, |command, name| command.find_subcommand(name));
    let words = ["ipfs-kit"].into_iter().chain(path.iter().map(String::as_str)).chain(["--help"]);
    let shown = found.and_then(|_| args::for_help().try_get_matches_from(words).err());
    shown.map(|help| help.to_string()).ok_or_else(|| {
        CliError::new(Code::Usage, format!("there is no help on {:?}", path.join(" ")))
            .hint("ipfs-kit help lists commands; topics are config, exit-codes and errors")
    })
}
