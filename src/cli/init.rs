//! `init`: a new node's folder, keys and configuration.

use std::io::{self, BufRead, IsTerminal, Read, Write};
use std::path::{Path, PathBuf};

use ipfs_kit_client::folder::ApiToken;
use ipfs_kit_config::{self as config, Entry, Loaded, Origin, Settings};
use ipfs_kit_core::cluster::token::JoinToken;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::PeerKey;
use ipfs_kit_core::member::Role;
use ipfs_kit_engine::init::{self, Place};
use ipfs_kit_engine::{self as engine, EngineError};
use ipfs_kit_store::folder::FolderError;
use serde_json::json;

use super::args::{Globals, InitArgs};
use super::engine_error::engine_error;
use super::error::{CliError, Done, Halt};
use super::output::{Column, Format, Output};
use super::plain::say;
use super::source::Source;

/// Most bytes that are read of a line with a token; no token is as long.
const TOKEN_LINE_BYTES_MAX: u64 = 64 * 1024;

/// A node that was made.
pub struct Made {
    /// Its settings.
    pub settings: Settings,
    /// Its identity.
    pub key: PeerKey,
    /// How it gets its place.
    pub place: Place,
    /// Whether there was a node already, which keeps what it has.
    pub was_there: bool,
}

/// Makes a node from settings and, if it joins, a token's text. A node that is there already and belongs to no cluster
/// gets its place in one.
pub fn make(loaded: &Loaded, join: Option<&str>) -> Result<Made, CliError> {
    let settings = loaded.settings.clone();
    let place = match (join, settings.role) {
        (Some(text), role) => Place::Join(Box::new(check_token(text, role)?)),
        (None, Role::Master) => Place::Found,
        (None, Role::Leecher) => Place::Alone,
        (None, Role::Worker) => {
            return Err(CliError::new(Code::Usage, "a worker must join a cluster").hint(
                "create a join token on a master: ipfs-kit cluster token create --role worker",
            ));
        }
    };
    let file = config::initial_file(loaded);
    let exists = |error: &EngineError| {
        matches!(error, EngineError::Folder { source: FolderError::Exists, .. })
    };
    let (made, was_there) = match init::init(&settings, &place, &file) {
        Err(error) if exists(&error) && !matches!(place, Place::Alone) => {
            (init::enter(&settings, &place, new_settings(loaded)?.as_deref()), true)
        }
        made => (made, false),
    };
    let key = made.map_err(|error| engine_error(&error))?;
    Ok(Made { settings, key, place, was_there })
}

/// The configuration of a node that is there already, with what is given now; `None` if that is nothing new. Its role
/// is the cluster's to say.
fn new_settings(loaded: &Loaded) -> Result<Option<String>, CliError> {
    let is_new = |entry: &&Entry| {
        matches!(entry.origin, Origin::Flag { .. }) && !["role", "folder"].contains(&entry.key.path)
    };
    let Some(first) = loaded.entries.iter().find(is_new) else { return Ok(None) };
    let own = loaded.settings.folder.join(config::FILE_NAME);
    match &loaded.file {
        Some(path) if *path != own => {
            let message = format!("the settings of this node are in {}", path.display());
            Err(CliError::new(Code::Conflict, message).hint(format!(
                "set {} there and omit the flag; nothing was changed",
                first.key.path
            )))
        }
        _ => Ok(Some(config::file_without(loaded, "role"))),
    }
}

pub(super) fn check_token(text: &str, role: Role) -> Result<JoinToken, CliError> {
    let token = JoinToken::from_text(text).map_err(|error| {
        CliError::new(Code::Token, "cannot read the join token")
            .because(&error)
            .hint("copy the whole line that ipfs-kit cluster token create printed")
    })?;
    if role > token.role_cap {
        let message = format!(
            "the token does not allow the {role} role; its highest role is {}",
            token.role_cap
        );
        return Err(CliError::new(Code::Token, message).hint(format!(
            "create one that does with ipfs-kit cluster token create --role {role}"
        )));
    }
    Ok(token)
}

/// A join token, and whether others can read it in the list of processes.
pub(super) struct Token {
    pub(super) text: String,
    is_shown: bool,
}

impl Token {
    /// Says so if others could read it.
    pub(super) fn warn(&self) {
        if self.is_shown {
            say(
                "warning: other users of this machine could read the token in the process list and use it until \
                 this node has joined; - reads it from standard input, @FILE from a file",
            );
        }
    }
}

/// Finds the token that `--join` means, or that the environment has.
pub(super) fn join_token(join: Option<&str>) -> Result<Option<Token>, CliError> {
    let hidden = |text| Ok(Some(Token { text, is_shown: false }));
    let Some(join) = join else {
        let text = std::env::var(config::JOIN_VARIABLE).ok().filter(|text| !text.is_empty());
        return text.map_or(Ok(None), hidden);
    };
    let path = match (join, join.strip_prefix('@')) {
        ("-", _) => "-",
        (_, Some(path)) => path,
        (text, None) => return Ok(Some(Token { text: text.to_owned(), is_shown: true })),
    };
    if path == "-" && io::stdin().is_terminal() {
        say("paste the line that ipfs-kit cluster token create printed, and press Enter:");
    }
    let source = Source::open(Path::new(path))?.into_read().take(TOKEN_LINE_BYTES_MAX);
    let lines = io::BufReader::new(source).lines();
    let mut lines = lines.map(|line| Ok(line?.trim_start_matches('\u{feff}').trim().to_owned()));
    let first: Option<io::Result<String>> =
        lines.find(|line| !line.as_ref().is_ok_and(String::is_empty));
    hidden(first.transpose().map(Option::unwrap_or_default).map_err(|error| {
        CliError::new(Code::Token, "cannot read the join token")
            .because(&error)
            .hint("the token must be the first line of the file or of standard input, in UTF-8")
    })?)
}

/// Runs the command.
pub fn run(
    globals: &Globals,
    args: &InitArgs,
    output: &mut Output<impl Write>,
) -> Result<Done, Halt> {
    let mut flags = args.flags();
    flags.extend(globals.api_flag());
    // A token says which role is meant when nobody else does.
    let join = join_token(args.join.as_deref())?;
    let text = join.as_ref().map(|token| &*token.text);
    if let (None, Some(text)) = (args.role, text) {
        let role = check_token(text, Role::Leecher)?.role_cap;
        flags.push(config::Flag { path: "role", name: "--join", value: role.to_string() });
    }
    let sources = globals.sources(flags);
    let mut loaded = config::load(&sources).map_err(CliError::from)?;
    // The configuration that an interrupted `init` left is nobody's wish.
    if init::discard_unfinished(&loaded.settings.folder).map_err(|error| engine_error(&error))? {
        loaded = config::load(&sources).map_err(CliError::from)?;
    }
    for warning in &loaded.warnings {
        say(&format!("warning: {warning}"));
    }
    let made = make(&loaded, text)?;
    if let Some(token) = &join {
        token.warn();
    }
    let addrs = engine::advertised(&made.settings.listen, &made.settings.advertise);
    if output.format() == Format::Table {
        output.prose(&summary(&made, &addrs))?;
    } else {
        let value = json!({
            "folder": made.settings.folder,
            "role": made.settings.role,
            "name": made.settings.name,
            "peer": made.key.to_string(),
            "addrs": addrs,
        });
        output.record(&value, &[])?;
    }
    Ok(Done::Fully)
}

/// For `up --init`: makes the node unless it exists.
pub(super) fn ensure(settings: &Settings) -> Result<(), CliError> {
    let place = match join_token(None)? {
        _ if settings.folder.join("version").exists() => Place::Alone,
        Some(token) => Place::Join(Box::new(check_token(&token.text, settings.role)?)),
        None if settings.role == Role::Leecher || settings.is_unattended() => Place::Alone,
        None => {
            return Err(CliError::new(Code::Config, format!("a {} needs a cluster, and cluster.seeds is empty", settings.role))
                .hint("set IPFS_KIT_CLUSTER_SEEDS to the masters' addresses; for a single master, IPFS_KIT_CLUSTER_MASTERS=1"));
        }
    };
    init::ensure(settings, &place).map_err(|error| engine_error(&error))
}

/// Runs `cluster secret create`.
pub(super) fn create_secrets(
    files: &[PathBuf],
    output: &mut Output<impl Write>,
) -> Result<Done, Halt> {
    static COLUMNS: &[Column] =
        &[Column::text("FILE", "/file"), Column::text("CREATED", "/created")];
    let mut rows = output.rows(COLUMNS);
    for file in files {
        let is_new = file.symlink_metadata().is_err();
        if is_new {
            ApiToken::replace(file).map_err(|error| {
                CliError::new(Code::Destination, format!("cannot create {}", file.display()))
                    .because_source(&error)
                    .hint("name a file in a writable directory")
            })?;
        }
        if !file.metadata().is_ok_and(|it| it.is_file() && it.len() > 0) {
            let error = CliError::new(
                Code::Destination,
                format!("{} exists, and has no secret", file.display()),
            );
            return Err(error.hint("delete it, or name another file").into());
        }
        rows.push(&json!({ "file": file.to_string_lossy(), "created": is_new }))?;
    }
    rows.finish()?;
    Ok(Done::Fully)
}

fn summary(made: &Made, addrs: &[String]) -> String {
    let settings = &made.settings;
    let folder = settings.folder.display();
    let what = match made.place {
        Place::Alone => "a standalone node",
        Place::Found => "the first master of a new cluster",
        Place::Join(_) => "a node that joins its cluster on first start",
    };
    let mut text = format!("{} is {what}, peer id {}\n", settings.name, made.key);
    text.push_str(&format!("data directory: {folder}\n"));
    if made.was_there {
        text.push_str(
            "it keeps its content, and its pins become cluster pins once it has joined\n",
        );
    }
    if !matches!(made.place, Place::Alone) {
        let ports: Vec<String> = settings.listen.iter().map(|l| l.port.to_string()).collect();
        let mut ports = ports;
        ports.dedup();
        text.push_str(&format!("open to other machines: TCP port {}\n", ports.join(", ")));
        if !addrs.is_empty() {
            text.push_str(&format!("other members will reach it at: {}\n", addrs.join(", ")));
        }
    }
    text.push_str(&format!("next: ipfs-kit --folder {folder} up\n"));
    if matches!(made.place, Place::Found) {
        text.push_str(&format!(
            "then: ipfs-kit --folder {folder} cluster token create --role worker\n"
        ));
    }
    text
}
