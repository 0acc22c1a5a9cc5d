//! Finding and downloading the backup for `cluster restore --remote`.

use bytes::Bytes;
use ipfs_kit_config::Settings;
use ipfs_kit_core::cluster::backup::BACKUP_BYTES_MAX;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::remote::name_in_prefix;
use ipfs_kit_core::remote::objects::{BACKUPS, backup_time_ms};
use ipfs_kit_remote::credentials::Credentials;
use object_store::GetOptions;

use super::bucket::{Bucket, Location};
use crate::args::{BucketArgs, RestoreArgs};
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
}

/// Downloads the backup that `args` select below `url`.
pub async fn download_backup(
    settings: &Settings,
    url: &str,
    args: &RestoreArgs,
) -> Result<Backup, CliError> {
    let location = Location::parse(url)?;
    let names = Credentials::s3_names(&settings.credentials_file());
    let open = |name: Option<&String>| {
        let credentials = args.bucket.credentials.as_ref().or(name).cloned();
        Bucket::open(settings, location.clone(), &BucketArgs { credentials, ..args.bucket.clone() })
    };
    // The search precedes knowing the remote's name. Trying several would send session tokens to the wrong server.
    let only = names.first().filter(|_| names.len() == 1 && args.prefix.is_none());
    let prefix = match &args.prefix {
        Some(prefix) => prefix.trim_matches('/').to_owned(),
        None => find_prefix(&open(only)?).await?,
    };
    let remote = name_in_prefix(&prefix).ok_or_else(|| {
        CliError::new(Code::Usage, format!("{prefix:?} is not the prefix of a remote"))
            .hint("omit --prefix to search for it")
    })?;
    let bucket = open(names.iter().find(|name| *name == remote).or(only))?;
    fetch(&bucket, &prefix, remote, args.backup.as_deref()).await
}

/// The only prefix below the bucket's path.
async fn find_prefix(bucket: &Bucket) -> Result<String, CliError> {
    let (path, url) = (&bucket.location.path, bucket.location.url());
    let listed = bucket.store.objects.list_with_delimiter(Some(path)).await;
    let listed = listed.map_err(|error| bucket.error("list", path, &error))?;
    let directories = listed.common_prefixes.iter().filter_map(|directory| directory.filename());
    let prefixes: Vec<&str> = directories.filter(|name| name_in_prefix(name).is_some()).collect();
    match prefixes[..] {
        [prefix] => Ok(prefix.to_owned()),
        [] => Err(CliError::new(Code::NotFound, format!("no remote has written to {url}"))
            .hint("use the URL that was given to ipfs-kit remote add")),
        _ => {
            let message = format!("several remotes have written to {url}: {}", prefixes.join(", "));
            Err(CliError::new(Code::Usage, message).hint("select one with --prefix"))
        }
    }
}

/// Downloads the backup that is named `wanted`, or the newest one.
async fn fetch(
    bucket: &Bucket,
    prefix: &str,
    remote: &str,
    wanted: Option<&str>,
) -> Result<Backup, CliError> {
    let directory = bucket.location.key(&format!("{prefix}/{BACKUPS}"))?;
    let listed = bucket.store.objects.list_with_delimiter(Some(&directory)).await;
    let listed = listed.map_err(|error| bucket.error("list", &directory, &error))?;
    let mut names: Vec<&str> =
        listed.objects.iter().filter_map(|object| object.location.filename()).collect();
    names.retain(|name| backup_time_ms(&format!("{BACKUPS}/{name}")).is_some());
    names.sort_unstable();
    names.reverse();

    let directory_url = bucket.location.url_of(&directory);
    if names.is_empty() {
        return Err(CliError::new(Code::NotFound, format!("{directory_url} has no backups")).hint(
            "check the URL and --prefix, or restore a file written by ipfs-kit cluster backup",
        ));
    }
    // Other commands print the name with its directory.
    let wanted = wanted.and_then(|name| name.rsplit('/').next()).unwrap_or(names[0]);
    let at = names.iter().position(|name| *name == wanted).ok_or_else(|| {
        CliError::new(Code::NotFound, format!("{directory_url} has no backup {wanted:?}"))
            .hint(format!("the backups are, newest first: {}", names.join(", ")))
    })?;
    let hint = match &names[at + 1..] {
        [] => "the remote has no older backup".to_owned(),
        older => format!("select an older one with --backup; newest first: {}", older.join(", ")),
    };

    let key = directory.join(wanted);
    let url = bucket.location.url_of(&key);
    let failed = |error: object_store::Error| bucket.error("read", &key, &error);
    let response = bucket.store.objects.get_opts(&key, GetOptions::new()).await.map_err(failed)?;
    if response.meta.size > BACKUP_BYTES_MAX {
        let message = format!("{url} exceeds the limit of {BACKUP_BYTES_MAX} bytes for a backup");
        return Err(CliError::new(Code::TooLarge, message).hint(hint));
    }
    let bytes = response.bytes().await.map_err(failed)?;
    Ok(Backup { remote: remote.to_owned(), url, bytes, hint })
}
