//! Finding and downloading the backup for `cluster restore --remote`.

use bytes::Bytes;
use ipfs_kit_config::Settings;
use ipfs_kit_core::cluster::backup::BACKUP_BYTES_MAX;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::remote::KeyId;
use ipfs_kit_core::remote::encryption::{Encryption, needed_keys};
use ipfs_kit_core::remote::objects::{BACKUPS, backup_time_ms};
use ipfs_kit_core::state::ClusterState;

use super::stored::{StoredRemote, Unreadable};
use crate::args::RestoreArgs;
use crate::error::CliError;

#[cfg(test)]
mod tests;

/// A backup that has not been parsed yet.
#[derive(Debug)]
pub struct Backup {
    /// The name of the remote that stored it.
    pub remote: String,
    /// The URL of its object.
    pub url: String,
    /// Its content.
    pub bytes: Bytes,
    /// What to do if it cannot be used; it names the older backups.
    pub hint: String,
    /// The encryption keys in the credentials.
    pub keys: Vec<KeyId>,
}

/// For an encrypted remote of a restored state: its current key, and the needed ones that are not `held`.
pub fn keys_of(state: &ClusterState, remote: &str, held: &[KeyId]) -> Option<(KeyId, Vec<String>)> {
    let catalog = state.remotes().get(remote)?;
    let (encryption, _) = Encryption::find(state.records(), &catalog.remote().prefix)?;
    let missing =
        needed_keys(catalog, encryption.key()).into_iter().filter(|it| !held.contains(it));
    Some((encryption.key(), missing.map(String::from).collect()))
}

/// Downloads the backup that `args` select below `url`.
pub async fn download_backup(
    settings: &Settings,
    url: &str,
    args: &RestoreArgs,
) -> Result<Backup, CliError> {
    let remote = StoredRemote::find(settings, url, &args.bucket, args.prefix.as_deref()).await?;
    fetch(&remote, args.backup.as_deref()).await
}

/// Downloads the backup that is named `wanted`, or the newest one.
async fn fetch(remote: &StoredRemote, wanted: Option<&str>) -> Result<Backup, CliError> {
    let mut names = remote.list(BACKUPS).await?;
    names.retain(|name| backup_time_ms(&format!("{BACKUPS}/{name}")).is_some());
    names.reverse();

    let directory_url = remote.url_of(BACKUPS);
    if names.is_empty() {
        return Err(CliError::new(Code::NotFound, format!("{directory_url} has no backups")).hint(
            "check the URL and --prefix, or restore a file written by ipfs-kit cluster backup",
        ));
    }
    // Other commands print the name with its directory.
    let wanted = wanted.and_then(|name| name.rsplit('/').next()).unwrap_or(&names[0]);
    let at = names.iter().position(|name| *name == wanted).ok_or_else(|| {
        CliError::new(Code::NotFound, format!("{directory_url} has no backup {wanted:?}"))
            .hint(format!("the backups are, newest first: {}", names.join(", ")))
    })?;
    let hint = match &names[at + 1..] {
        [] => "the remote has no older backup".to_owned(),
        older => format!("select an older one with --backup; newest first: {}", older.join(", ")),
    };

    let name = format!("{BACKUPS}/{wanted}");
    match remote.read(&name, BACKUP_BYTES_MAX).await {
        Ok(bytes) => {
            let (url, keys) = (remote.url_of(&name), remote.bucket.keys.ids());
            Ok(Backup { remote: remote.name.clone(), url, bytes, hint, keys })
        }
        Err(Unreadable::Object(error)) if error.code() != Code::Config => Err(error.hint(hint)),
        Err(Unreadable::Object(error) | Unreadable::Bucket(error)) => Err(error),
    }
}
