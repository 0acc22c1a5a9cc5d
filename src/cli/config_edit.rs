//! `config set` and `config unset`.

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::Path;

use ipfs_kit_actors::node::journal::MEMBERSHIP_FILE;
use ipfs_kit_config::{self as config, Entry, Origin};
use ipfs_kit_core::error_code::Code;
use serde_json::{Value, json};

use crate::args::Globals;
use crate::error::{CliError, Done, VerbResult};
use crate::output::{Column, Output};
use crate::{client, stop};

static CHANGES: &[Column] = &[
    Column::text("KEY", "/key"),
    Column::text("VALUE", "/value"),
    Column::text("EFFECT", "/effect"),
];

fn refused(message: String) -> CliError {
    CliError::new(Code::Config, message)
        .hint("nothing was changed; ipfs-kit help config describes the settings")
}

/// Applies all changes or none. A key without a value is removed, even an unknown one.
pub fn edit<W: Write>(
    globals: &Globals,
    out: &mut Output<W>,
    changes: &[(&str, Option<&str>)],
) -> VerbResult {
    client::refuse_context(globals)?;
    if globals
        .api
        .as_ref()
        .is_some_and(|it| !it.parse::<config::ApiAddress>().is_ok_and(|it| it.leads_here()))
    {
        return Err(refused("the file of a node on another machine cannot be edited".into()).into());
    }
    let sources = globals.sources(Vec::new());
    let path = config::locate(&sources).map_err(CliError::from)?;
    let failed = |error: io::Error| {
        CliError::new(Code::Config, format!("cannot edit {}", path.display())).because(&error)
            .hint("nothing was changed; this needs a writable file and free disk space; ipfs-kit init creates the file")
    };
    let target = fs::canonicalize(&path).map_err(failed)?;
    // The directory is locked, because the file is replaced.
    let directory = File::open(target.parent().unwrap_or(&target)).map_err(failed)?;
    directory.lock().map_err(failed)?;
    let mut old = String::new();
    File::open(&target)
        .and_then(|it| it.take(config::FILE_LEN_BYTES_MAX + 1).read_to_string(&mut old))
        .map_err(failed)?;
    // A file with a wrong value can be repaired, but not one that cannot be read whole.
    let before = match config::load(&sources) {
        Err(config::ConfigError::Invalid { .. }) => Vec::new(),
        loaded => loaded.map_err(CliError::from)?.entries,
    };
    let new =
        changes.iter().try_fold(old.clone(), |text, (key, value)| changed(&text, key, *value))?;
    let after = config::load_edited(&sources, &path, &new).map_err(CliError::from)?;
    ipfs_kit_engine::check_settings(&after.settings).map_err(|it| refused(it.to_string()))?;
    if new != old {
        replace(&target, &new).and_then(|()| directory.sync_all()).map_err(failed)?;
    }
    let mut rows = out.rows(CHANGES);
    for entry in
        after.entries.iter().filter(|it| changes.iter().any(|(key, _)| *key == it.key.path))
    {
        let is_same =
            before.iter().any(|it| it.key.path == entry.key.path && it.value == entry.value);
        let (restart, effect) = effect_of(entry, is_same, &after.settings.folder);
        rows.push(&json!({ "key": entry.key.path, "value": entry.value, "restart": restart, "effect": effect }))?;
    }
    rows.finish()?;
    Ok(Done::Fully)
}

fn changed(text: &str, path: &str, value: Option<&str>) -> Result<String, CliError> {
    let key = config::keys::find(path).ok_or_else(|| config::unknown_key(path));
    let value: Result<Option<Value>, String> =
        value.map(|it| key.clone()?.form.read_text(it)).transpose();
    let value = value.map_err(|reason| refused(format!("{path}: {reason}")))?;
    let new = config::with_setting(text, path, value.as_ref()).ok_or_else(|| {
        CliError::new(Code::Config, format!("{path} is not written in plain block style"))
            .hint("nothing was changed; edit the file that ipfs-kit config path names")
    })?;
    match key {
        Err(reason) if new == text => Err(refused(format!("{path}: {reason}"))),
        _ => Ok(new),
    }
}

/// Keeps the owner and the mode.
fn replace(path: &Path, text: &str) -> io::Result<()> {
    let old = File::options().append(true).open(path)?.metadata()?;
    let mut new = tempfile::NamedTempFile::new_in(path.parent().unwrap_or(path))?;
    new.write_all(text.as_bytes())?;
    fchown(&new, Some(old.uid()), Some(old.gid()))?;
    new.as_file().set_permissions(old.permissions())?;
    new.as_file().sync_all()?;
    new.persist(path).map(drop).map_err(|it| it.error)
}

/// Whether the change needs a restart, and the same in words.
fn effect_of(entry: &Entry, is_same: bool, folder: &Path) -> (bool, String) {
    let is_member = folder.join(MEMBERSHIP_FILE).exists();
    let effect = match (&entry.origin, config::keys::cluster_wide(entry.key.path)) {
        (_, Some(key)) if is_member => {
            format!("none on a member; use ipfs-kit cluster config set {key}")
        }
        _ if is_member && entry.key.path == "role" => {
            "none on a member; use ipfs-kit node role".into()
        }
        (origin @ (Origin::Environment { .. } | Origin::Flag { .. }), _) => {
            format!("none while the {origin} is set")
        }
        _ if is_same => "unchanged".into(),
        _ if matches!(stop::holder(&folder.join("lock")), Ok(None)) => {
            "applies when the node starts".into()
        }
        _ => {
            return (
                true,
                format!("restart the node; {} would override it", entry.key.environment_name()),
            );
        }
    };
    (false, effect)
}
