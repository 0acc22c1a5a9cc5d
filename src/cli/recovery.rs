//! `cluster backup`, `restore`, `recover` and `rejoin`. All but the first act on the folder of a node that is stopped.

use std::io::Write;
use std::path::Path;

use ipfs_kit_client::staging::refuse_existing;
use ipfs_kit_config::{self as config, Settings};
use ipfs_kit_core::cluster::backup::{self, BACKUP_BYTES_MAX};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::files::SET_ASIDE;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::state::{ClusterState, FormerMember, LeftBehind, RestoredFiles};
use ipfs_kit_engine::history::{self, Membership, Remains};
use serde_json::{Value, json};

use super::args::{BackupArgs, ClusterCommand, Globals, RestoreArgs};
use super::download;
use super::engine_error::engine_error;
use super::error::{CliError, Done, Halt, VerbResult};
use super::init;
use super::members::node_id;
use super::output::{Column, Format, Output, Show, display_time, text};
use super::plain::say;
use super::progress::Verbosity;
use super::remote::restore::{Backup, download_backup, keys_of};
use super::session::{Session, confirm, to_value, warn};
use super::source::Source;

static BACKUP: &[Column] = &[
    Column::text("FILE", "/file"),
    Column::shown("SIZE", "/bytes", Show::Size),
    Column::text("CLUSTER", "/cluster"),
    Column::shown("STATE OF", "/at_ms", Show::Time),
    Column::text("PINS", "/pins"),
    Column::shown("MEMBERS", "/members", Show::Custom(|row| count(&row["members"]))),
];

static HOLDERS: &[Column] = &[
    Column::shown("NODE", "/node", Show::Custom(node_id)),
    Column::text("NAME", "/name"),
    Column::text("ROLE", "/role"),
    Column::text("ZONE", "/zone"),
    Column::text("PINS", "/pins"),
];

fn count(list: &Value) -> String {
    list.as_array().map_or_else(|| text(list), |list| list.len().to_string())
}

/// Runs `cluster backup`.
pub async fn backup<W: Write>(session: &mut Session<W>, args: BackupArgs) -> VerbResult {
    let file = args.file;
    refuse_existing(&file)?;
    let mut download = session.client.backup().await?;
    let label = format!("writing {}", file.display());
    let bytes = download::keep(session, &mut download, &file, label).await?;
    // What can't be read back is no backup.
    let state = read(&file)?;
    let summary = backup::summary(&state);
    let mut report = to_value(&summary)?;
    if let Some(report) = report.as_object_mut() {
        report.insert("file".into(), json!(file.to_string_lossy()));
        report.insert("bytes".into(), json!(bytes));
    }
    session.print(&report, BACKUP, "/file")?;
    if session.out.format() == Format::Table && session.verbosity() > Verbosity::Quiet {
        session.out.prose(
            "\nThe backup does not include content. These members hold it; keep their disks, or back up the \
             content separately:\n",
        )?;
        session.print_all(&holders(summary.members), HOLDERS)?;
    }
    Ok(Done::Fully)
}

fn holders(members: Vec<FormerMember>) -> Vec<FormerMember> {
    members.into_iter().filter(|member| member.pins > 0).collect()
}

fn read(file: &Path) -> Result<ClusterState, CliError> {
    let bytes = Source::open(file)?.read_bounded(BACKUP_BYTES_MAX, "a backup")?;
    let hint = "specify a complete file written by ipfs-kit cluster backup";
    parse(&bytes, &file.to_string_lossy(), Code::Usage, hint)
}

/// `foreign` is the code for bytes that are no backup at all: a wrong file, but a corrupt object.
fn parse(bytes: &[u8], source: &str, foreign: Code, hint: &str) -> Result<ClusterState, CliError> {
    backup::read(bytes).map_err(|error| {
        let code = match error {
            backup::BackupError::Newer => Code::Version,
            backup::BackupError::Foreign | backup::BackupError::Empty => foreign,
            backup::BackupError::Damaged | backup::BackupError::State(_) => Code::Corrupt,
        };
        CliError::new(code, format!("{source} can't be used")).because(&error).hint(hint)
    })
}

/// A configured name wins over the stored one, which another member may have by now.
fn rejoin_settings(loaded: config::Loaded) -> Settings {
    let is_named = loaded
        .entries
        .iter()
        .any(|it| it.key.path == "name" && it.origin != config::Origin::Default);
    if is_named { loaded.settings } else { history::with_stored_name(loaded.settings) }
}

/// Runs what acts on a folder; `None`: the command talks to a node.
pub async fn offline<W: Write>(
    globals: &Globals,
    output: &mut Output<W>,
    command: &ClusterCommand,
) -> Option<VerbResult> {
    let load = || -> Result<config::Loaded, CliError> {
        crate::client::refuse_context(globals)?;
        let loaded = config::load(&globals.sources(Vec::new()))?;
        warn(globals, &loaded);
        Ok(loaded)
    };
    let settings = || load().map(|it| it.settings);
    match command {
        ClusterCommand::Restore(args) => Some(match settings() {
            Ok(settings) => restore(globals, output, &settings, args).await,
            Err(error) => Err(error.into()),
        }),
        ClusterCommand::Recover => Some(match settings().map(history::with_stored_name) {
            Ok(settings) => recover(globals, output, &settings).await,
            Err(error) => Err(error.into()),
        }),
        ClusterCommand::Rejoin { join } => Some(match (load().map(rejoin_settings), join) {
            (Ok(settings), None) => rejoin(globals, output, &settings).await,
            (Ok(settings), Some(token)) => rejoin_with(globals, output, &settings, token).await,
            (Err(error), _) => Err(error.into()),
        }),
        _ => None,
    }
}

/// A result for programs, or prose for people.
fn tell<W: Write>(
    globals: &Globals,
    output: &mut Output<W>,
    result: &Value,
    prose: &str,
) -> Result<(), Halt> {
    match output.format() {
        Format::Table if globals.verbosity() == Verbosity::Quiet => {}
        Format::Table => output.prose(prose)?,
        Format::Json | Format::Ndjson => output.record(result, &[])?,
    }
    Ok(())
}

const AFTER_CLUSTER: &str = "ipfs-kit cluster token create --uses N\n\
    then: on each surviving worker, stop the node and run ipfs-kit cluster rejoin --join TOKEN";
const AFTER_STANDALONE: &str = "pin again what was added or extended since the backup; all blocks that are stored now stay until \
    you run ipfs-kit store gc";

async fn restore<W: Write>(
    globals: &Globals,
    output: &mut Output<W>,
    settings: &Settings,
    args: &RestoreArgs,
) -> VerbResult {
    let mut keys = None;
    let (mut state, origin) = match (&args.file, &args.remote) {
        (Some(file), _) => (read(file)?, None),
        (None, Some(url)) => {
            let Backup { remote, url, bytes, hint, keys: held } =
                download_backup(settings, url, args).await?;
            let state = parse(&bytes, &url, Code::Corrupt, &hint)?;
            keys = keys_of(&state, &remote, &held);
            (state, Some((remote, url)))
        }
        (None, None) => return Err(CliError::new(Code::Usage, "no backup is given").into()),
    };
    let (pins, at_ms) = (state.pins().len(), state.clock_ms());
    let remotes: Vec<_> = state.remotes().all().map(|it| it.remote().name.clone()).collect();
    let restored = history::restore_standalone(settings, &mut state).and_then(|left| match left {
        Some(left) => Ok((left, AFTER_STANDALONE)),
        None => history::restore(settings, state).map(|left| (left, AFTER_CLUSTER)),
    });
    let (left, next) = restored.map_err(|error| engine_error(&error))?;
    let folder = settings.folder.display();
    let mut prose = format!(
        "{} has {pins} pins, with all their claims, and the settings, as of {} (UTC)\n",
        settings.name,
        display_time(at_ms)
    );
    prose.push_str(&not_restored(&left, origin.as_ref().map(|(remote, _)| remote.as_str())));
    prose.push_str(&format!("next: ipfs-kit --folder {folder} up, then {next}\n"));
    for remote in remotes {
        prose.push_str(&format!(
            "then: ipfs-kit remote reconcile {remote}; until it has run with --adopt or --delete, nothing is deleted \
             from the remote or backed up to it, and mutable files are not copied there\n"
        ));
    }
    let mut result = to_value(&left)?;
    if let Some(result) = result.as_object_mut() {
        result.insert("pins".into(), json!(pins));
        result.insert("at_ms".into(), json!(at_ms));
    }
    if let Some((remote, url)) = origin {
        prose = format!("restored from {url}\n{prose}");
        result["remote"] = json!(remote);
        result["backup"] = json!(url);
    }
    let mut done = Done::Fully;
    if let Some((current, missing)) = keys {
        prose.push_str(&format!(
            "new objects use the key {current}; if it was rotated since, rotate it again\n"
        ));
        if !missing.is_empty() {
            let ids = missing.join(", ");
            prose.push_str(&format!(
                "not readable: the packs with the keys {ids}; add those to the credentials\n"
            ));
            done = Done::Degraded;
        }
        (result["key"], result["missing_keys"]) = (json!(current), json!(missing));
    }
    tell(globals, output, &result, &prose)?;
    Ok(done)
}

/// What the backup has and the new cluster has not.
fn not_restored(left: &LeftBehind, remote: Option<&str>) -> String {
    let member = |member: &FormerMember| format!("{} ({})", member.name, member.role);
    let members: Vec<String> = left.members.iter().map(member).collect();
    let content = match remote {
        None => "not restored: content; it returns with the workers that rejoin, or when you add it again"
            .to_owned(),
        Some(remote) => format!(
            "content that has a copy on the remote {remote} comes back from there once the node is up with its \
             credentials; other content returns with the workers that rejoin, or when you add it again"
        ),
    };
    let mut lines =
        vec![content, format!("not restored: join tokens, and the members {}", members.join(", "))];
    if members.is_empty() {
        lines = vec![
            "content that is neither stored here nor on a remote has to be added again".to_owned(),
        ];
    }
    lines.push(
        "not restored: the private IPNS keys of single nodes; import them again with ipfs-kit key import".to_owned(),
    );
    if remote.is_some() && left.uncopied_count > 0 {
        let roots: Vec<String> = left.uncopied.iter().map(ToString::to_string).collect();
        let unless = if members.is_empty() { ", unless it is stored here" } else { "" };
        lines.push(format!(
            "not restored{unless}: the content of {} pins that had no remote copy, including {}",
            left.uncopied_count,
            roots.join(", ")
        ));
    }
    lines.extend(left.files.iter().map(|files| files_line(files, members.is_empty())));
    for (name, root) in &left.files_pinned {
        let namespace = match name.split_once(SET_ASIDE) {
            Some((namespace, _)) => format!("{namespace} before an earlier restore"),
            None => name.clone(),
        };
        let request =
            json!({"from": format!("/ipfs/{}", root.public()), "to": "/", "replace": true});
        lines.push(format!(
            "this node had another root of the mutable files of {namespace}, which is pinned; if it is newer than the \
             backup, their owner gets it back with ipfs-kit call files.cp '{request}'"
        ));
    }
    for site in &left.sites {
        lines.push(format!("the name of the site {site} will expire without its key: ipfs-kit site key import {site} FILE"));
    }
    for (node, claims) in &left.owners {
        lines.push(format!(
            "{claims} claims belong to users of {node}, which is not a member; unless it rejoins, ipfs-kit pin adopt {node} \
             transfers them to the cluster"
        ));
    }
    if left.bound_count > 0 {
        let roots: Vec<String> = left.bound.iter().map(ToString::to_string).collect();
        lines.push(format!(
            "{} pins require replicas on former members; unless those rejoin, pin them again with other placement constraints: {}",
            left.bound_count,
            roots.join(", ")
        ));
    }
    lines.join("\n") + "\n"
}

fn files_line(
    RestoredFiles { namespace, revision, copied_revision }: &RestoredFiles,
    is_standalone: bool,
) -> String {
    match copied_revision {
        Some(copied) => format!(
            "the mutable files of {namespace} have a remote copy of revision {copied} of {revision}; before you \
             change them, ipfs-kit remote reconcile --adopt brings back the newest copy"
        ),
        None if is_standalone => format!(
            "the mutable files of {namespace} had no remote copy; if they are not stored here, their owner can start \
             again with ipfs-kit files reset"
        ),
        None => format!(
            "not restored: the mutable files of {namespace}, which had no remote copy; unless they return with a \
             worker, their owner can start again with ipfs-kit files reset"
        ),
    }
}

async fn recover<W: Write>(
    globals: &Globals,
    output: &mut Output<W>,
    settings: &Settings,
) -> VerbResult {
    let remains = Remains::of(settings).map_err(|error| engine_error(&error))?;
    let (node, name) = (remains.node(), &settings.name);
    let others: Vec<String> =
        remains.others().iter().map(|m| format!("{} ({})", m.id, m.spec.name)).collect();
    let folder = settings.folder.display();
    let next = format!("next: ipfs-kit --folder {folder} up\n");
    if others.is_empty() {
        let prose = format!("{node} ({name}) is the only master already\n{next}");
        tell(globals, output, &json!({ "node": node, "recovered": false }), &prose)?;
        return Ok(Done::Fully);
    }
    let (last, term, at_ms) =
        (remains.has().state.index(), remains.has().term, remains.has().state.clock_ms());
    let cut = if remains.has().is_cut {
        " The end of its log is corrupt or was erased, so more entries may be missing."
    } else {
        ""
    };
    let risk = format!(
        "{node} ({name}) will continue without {}, which must be permanently lost. It has the log up to entry \
         {last} of term {term}; its last change is from {} (UTC).{cut} Any change acknowledged later will be lost. If another master \
         survives, choose the one with the higher term, then the higher entry.",
        others.join(", "),
        display_time(at_ms),
    );
    if globals.yes {
        say(&risk);
    }
    confirm(globals, &risk, name).await?;
    let epoch = remains.go_on().map_err(|error| engine_error(&error))?;
    let prose = format!(
        "{node} ({name}) is the only master now\n\
         {next}then: workers and leechers follow automatically; on masters that come back, run ipfs-kit cluster \
         rejoin; remove the others with ipfs-kit node rm, and add new masters\n"
    );
    let result = json!({
        "node": node, "recovered": true, "epoch": epoch, "index": last, "term": term, "at_ms": at_ms,
        "without": others,
    });
    tell(globals, output, &result, &prose)?;
    Ok(Done::Fully)
}

async fn rejoin<W: Write>(
    globals: &Globals,
    output: &mut Output<W>,
    settings: &Settings,
) -> VerbResult {
    let what = format!(
        "{} will discard its log from the old epoch and become a worker. Changes acknowledged only in that \
         epoch will be lost.",
        settings.name
    );
    confirm(globals, &what, &settings.name).await?;
    let newer = history::rejoin(settings).map_err(|error| engine_error(&error))?;
    let prose = format!(
        "{} now follows {} and keeps its content\nnext: ipfs-kit --folder {} up\n",
        settings.name,
        newer.by,
        settings.folder.display()
    );
    tell(globals, output, &json!({ "epoch": newer.epoch, "master": newer.by }), &prose)?;
    Ok(Done::Fully)
}

async fn rejoin_with<W: Write>(
    globals: &Globals,
    output: &mut Output<W>,
    settings: &Settings,
    token: &str,
) -> VerbResult {
    let token = init::join_token(Some(token))?
        .ok_or_else(|| CliError::new(Code::Token, "no join token was given"))?;
    token.warn();
    let token = init::check_token(&token.text, Role::Leecher)?;
    let joined = history::rejoin_with(settings, &token).await;
    let Membership { cluster, epoch, node, .. } = joined.map_err(|error| engine_error(&error))?;
    let prose = format!(
        "{} is {node} of cluster {cluster} and keeps its content\nnext: ipfs-kit --folder {} up\n",
        settings.name,
        settings.folder.display()
    );
    tell(globals, output, &json!({ "cluster": cluster, "epoch": epoch, "node": node }), &prose)?;
    Ok(Done::Fully)
}
