//! The node itself: `version`, `commands`, `diag/sys` and `repo/*`.

use std::collections::BTreeSet;

use futures_util::TryStreamExt;
use ipfs_kit_interface::VerifyLine;
use ipfs_kit_model::ops::{self, Nothing};
use serde_json::{Value, json};

use crate::call::{Call, Command};
use crate::error::failed;
use crate::reply::{Outcome, Reply};

/// The release of Kubo whose API this is. Clients choose their wire format by it.
pub(super) const KUBO_VERSION: &str = "0.40.1";
pub(super) const PROGRAM: &str = concat!("ipfs-kit-", env!("CARGO_PKG_VERSION"));

pub(crate) async fn version(_: Call) -> Outcome {
    let system = format!("{}/{}", std::env::consts::ARCH, std::env::consts::OS);
    Ok(Reply::Value(json!({
        "Version": KUBO_VERSION,
        "Commit": PROGRAM,
        "Repo": PROGRAM,
        "System": system,
        "Golang": "",
    })))
}

pub(crate) async fn commands(call: Call) -> Outcome {
    Ok(Reply::Value(command_tree(call.shared.commands, "ipfs", "")))
}

/// The command at `path` with those below it.
fn command_tree(table: &[Command], name: &str, path: &str) -> Value {
    let prefix = if path.is_empty() { String::new() } else { format!("{path}/") };
    let paths = table.iter().flat_map(|command| command.paths);
    let children: BTreeSet<&str> =
        paths.filter_map(|it| it.strip_prefix(prefix.as_str())?.split('/').next()).collect();
    let subcommands: Vec<Value> = children
        .iter()
        .map(|child| command_tree(table, child, &format!("{prefix}{child}")))
        .collect();
    let own = table.iter().filter(|command| command.paths.contains(&path));
    let options: Vec<Value> = own
        .flat_map(|command| command.options)
        .map(|option| {
            let names: Vec<&str> = option.names().collect();
            json!({ "Names": names })
        })
        .collect();
    json!({ "Name": name, "Subcommands": subcommands, "Options": options })
}

pub(crate) async fn system(call: Call) -> Outcome {
    let store = call.run::<ops::StoreStat>(Nothing {}).await?;
    let cpus = std::thread::available_parallelism().map_or(1, usize::from);
    Ok(Reply::Value(json!({
        "diskinfo": { "free_space": store.free_bytes },
        "environment": { "IPFS_PATH": call.shared.config.directory },
        "ipfs_commit": PROGRAM,
        "ipfs_version": KUBO_VERSION,
        "net": { "online": !call.shared.config.is_offline },
        "runtime": { "arch": std::env::consts::ARCH, "os": std::env::consts::OS, "numcpu": cpus },
    })))
}

pub(crate) async fn repo_stat(call: Call) -> Outcome {
    let store = call.run::<ops::StoreStat>(Nothing {}).await?;
    let max_bytes = store.max_bytes.unwrap_or(store.used_bytes.saturating_add(store.free_bytes));
    let (blocks, path, version) = match call.flag("size-only") {
        true => (0, "", ""),
        false => (store.blocks, call.shared.config.directory.as_str(), PROGRAM),
    };
    Ok(Reply::Value(json!({
        "RepoSize": store.used_bytes,
        "StorageMax": max_bytes,
        "NumObjects": blocks,
        "RepoPath": path,
        "Version": version,
    })))
}

pub(crate) async fn repo_version(_: Call) -> Outcome {
    Ok(Reply::Value(json!({ "Version": PROGRAM })))
}

pub(crate) async fn repo_verify(call: Call) -> Outcome {
    let mut lines = call.node().verify();
    let message = |text: String| json!({ "Msg": text, "Progress": 0 });
    Ok(Reply::lines(|out| async move {
        while let Some(line) = lines.try_next().await? {
            match line {
                VerifyLine::Progress { blocks, .. } => {
                    out.send(json!({ "Msg": "", "Progress": blocks })).await
                }
                VerifyLine::Damaged { cid, missing_from, .. } => {
                    let why = missing_from.map_or_else(
                        || "its data does not match its hash".to_owned(),
                        |root| format!("it is missing below {root}"),
                    );
                    out.send(message(format!("block {cid} was corrupt ({why})"))).await;
                }
                VerifyLine::Done { bad: 0, .. } => {
                    out.send(message("verify complete, all blocks validated.".to_owned())).await;
                    return Ok(());
                }
                VerifyLine::Done { bad, .. } => {
                    return Err(failed(format!("verify complete, {bad} blocks corrupt")));
                }
                VerifyLine::Failed { error } => return Err(error.into()),
            }
        }
        Err(failed("the verification ended without a result"))
    }))
}
