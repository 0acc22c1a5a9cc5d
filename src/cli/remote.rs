//! `remote …`: storage outside the cluster.
//!
//! This file has the commands that configure a remote. The others are in its modules.

use std::io::Write;

use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{
    Nothing, RemoteAdd, RemoteAddRequest, RemoteBackup, RemoteForget, RemoteLs, RemoteOptions,
    RemoteRequest, RemoteRm, RemoteSet, RemoteSetRequest,
};
use ipfs_kit_core::remote::{ENCRYPTED_SUFFIX, Remote, RemoteKind};
use serde_json::Value;

use super::args::{RemoteAddArgs, RemoteCommand, RemoteSetArgs};
use super::error::{CliError, Done, VerbResult};
use super::output::{Column, Show, display_millis, text};
use super::session::Session;

mod bucket;
pub(crate) mod decrypt;
mod export;
mod import;
pub(crate) mod keys;
mod packs;
pub(crate) mod restore;
mod status;
mod stored;
pub(crate) mod watch;

static LIST: &[Column] = &[
    Column::text("NAME", "/name"),
    Column::text("KIND", "/kind"),
    Column::text("URL", "/url"),
    Column::text("ENDPOINT", "/endpoint"),
    Column::text("PREFIX", "/prefix"),
    Column::text("DEFAULT", "/policy/is_default"),
    Column::shown("ENCRYPTED", "/prefix", Show::Custom(encrypted)),
];

static FIELDS: &[Column] = &[
    Column::text("NAME", "/name"),
    Column::text("KIND", "/kind"),
    Column::text("URL", "/url"),
    Column::text("ENDPOINT", "/endpoint"),
    Column::text("REGION", "/region"),
    Column::text("PREFIX", "/prefix"),
    Column::text("DEFAULT", "/policy/is_default"),
    Column::shown("ENCRYPTED", "/prefix", Show::Custom(encrypted)),
    Column::shown("GRACE", "/policy/grace_ms", Show::Millis),
    Column::shown("ARCHIVE AFTER", "/policy/archive_after_ms", Show::Custom(archive_after)),
    Column::shown("BACKUP EVERY", "/policy/backup_every_ms", Show::Custom(backup_every)),
    Column::shown("PACK SIZE", "/policy/pack_bytes", Show::Size),
];

static REMOVED: &[Column] = &[
    Column::text("REMOVED", "/name"),
    Column::text("URL", "/url"),
    Column::text("PREFIX", "/prefix"),
];

static BACKUP: &[Column] = &[
    Column::text("BACKUP", "/name"),
    Column::shown("SIZE", "/bytes", Show::Size),
    Column::text("INDEX", "/index"),
];

fn encrypted(remote: &Value) -> String {
    text(&text(&remote["prefix"]).ends_with(ENCRYPTED_SUFFIX).into())
}

fn archive_after(remote: &Value) -> String {
    interval(&remote["policy"]["archive_after_ms"])
}

fn backup_every(remote: &Value) -> String {
    interval(&remote["policy"]["backup_every_ms"])
}

fn interval(ms: &Value) -> String {
    ms.as_u64().map_or_else(|| "never".to_owned(), display_millis)
}

/// Runs `remote …`.
pub async fn run<W: Write>(session: &mut Session<W>, command: RemoteCommand) -> VerbResult {
    match command {
        RemoteCommand::Add(args) => add(session, args).await,
        RemoteCommand::Set(args) => set(session, args).await,
        RemoteCommand::Ls => {
            let list = session.client.run::<RemoteLs>(&Nothing {}).await?;
            session.print_all(&list.items, LIST)?;
            Ok(Done::Fully)
        }
        RemoteCommand::Rm { name } => rm(session, name, false).await,
        RemoteCommand::Forget { name } => rm(session, name, true).await,
        RemoteCommand::Check { name } => status::check(session, name).await,
        RemoteCommand::Status { name } => status::status(session, name).await,
        RemoteCommand::Backup { name } => {
            let backup = session.client.run::<RemoteBackup>(&RemoteRequest { name }).await?;
            session.print(&backup, BACKUP, "/name")?;
            Ok(Done::Fully)
        }
        RemoteCommand::Verify { name, percent } => packs::verify(session, name, percent).await,
        RemoteCommand::Reconcile(args) => packs::reconcile(session, args).await,
        RemoteCommand::Import(args) => import::run(session, args).await,
        RemoteCommand::Export(args) => export::run(session, args).await,
        RemoteCommand::Key(command) => keys::run(session, command).await,
        RemoteCommand::Decrypt(args) => {
            decrypt::run(&session.globals().clone(), &mut session.out, args).await
        }
    }
}

async fn add<W: Write>(session: &mut Session<W>, args: RemoteAddArgs) -> VerbResult {
    let RemoteAddArgs { name, url, kind, service_did, encrypt, options } = args;
    let (kind, mut options) = (Some(kind.into()), RemoteOptions::from(options));
    if kind == Some(RemoteKind::S3) {
        let (endpoint, region) = ipfs_kit_remote::s3::default_location().map_err(|error| {
            CliError::new(Code::Config, error.reason).hint("correct the file, or unset AWS_PROFILE")
        })?;
        (options.endpoint, options.region) =
            (options.endpoint.or(endpoint), options.region.or(region));
    }
    let request = RemoteAddRequest { name, url, kind, service_did, encrypt, options };
    let remote = session.client.run::<RemoteAdd>(&request).await?;
    session.print(&remote, FIELDS, "/name")?;
    for line in next_steps(&remote) {
        session.say(&line);
    }
    Ok(Done::Fully)
}

/// Where a new remote's credentials go, and how to test them.
fn next_steps(remote: &Remote) -> [String; 4] {
    let keys: &[&str] = match remote.kind {
        RemoteKind::S3 => &["access_key_id", "secret_access_key"],
        RemoteKind::Pinning => &["token"],
        RemoteKind::Storacha => &["key", "delegation_file"],
    };
    let name = &remote.name;
    let variable =
        |key: &&str| format!("IPFS_KIT_REMOTE_{name}_{key}").to_uppercase().replace('-', "_");
    let variables: Vec<String> = keys.iter().map(variable).collect();
    [
        "Every master, or a standalone node, needs credentials for this remote. Set either"
            .to_owned(),
        format!(
            "  {} in the section [{name}] of remotes.credentials in the data directory (mode 600; \
             the setting remotes.credentials_file names another file), or",
            keys.join(" and ")
        ),
        format!("  {} in the node's environment.", variables.join(" and ")),
        format!("Then test them: ipfs-kit remote check {name}"),
    ]
}

async fn set<W: Write>(session: &mut Session<W>, args: RemoteSetArgs) -> VerbResult {
    let mut options = RemoteOptions::from(args.options);
    if args.no_default {
        options.is_default = Some(false);
    }
    if options == RemoteOptions::default() {
        return Err(CliError::new(Code::Usage, "no option to change was given")
            .hint("ipfs-kit help remote set lists the options")
            .into());
    }
    let request = RemoteSetRequest { name: args.name, options };
    let remote = session.client.run::<RemoteSet>(&request).await?;
    session.print(&remote, FIELDS, "/name")?;
    Ok(Done::Fully)
}

async fn rm<W: Write>(session: &mut Session<W>, name: String, is_gone: bool) -> VerbResult {
    let what = format!(
        "The copies on {name} will no longer count, and adding the remote again starts with a new prefix."
    );
    session.confirm_on_terminal(&what, &name).await?;
    let request = RemoteRequest { name };
    let remote = match is_gone {
        true => session.client.run::<RemoteForget>(&request).await?,
        false => session.client.run::<RemoteRm>(&request).await?,
    };
    session.print(&remote, REMOVED, "/name")?;
    let (url, prefix) = (remote.url.trim_end_matches('/'), &remote.prefix);
    let left = match remote.kind {
        RemoteKind::S3 => format!("the objects below {url}/{prefix}"),
        RemoteKind::Pinning => format!("the pins named {prefix}"),
        RemoteKind::Storacha => "the uploads".to_owned(),
    };
    session.say(&format!("nothing was deleted at the service: {left} remain"));
    Ok(Done::Fully)
}

#[cfg(test)]
mod tests;
