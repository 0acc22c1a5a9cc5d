//! Finds and reads what a remote has stored in a bucket, without a node.

use bytes::Bytes;
use ipfs_kit_config::Settings;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::remote::{ENCRYPTED_SUFFIX, name_in_prefix};
use ipfs_kit_remote::credentials::{Credentials, ENCRYPTION_KEY};
use ipfs_kit_remote::encryption::{EncryptionError, HEADER_BYTES, Keyring, key_of, plain_bytes};
use object_store::GetOptions;

use super::bucket::{Bucket, Location};
use crate::args::BucketArgs;
use crate::error::CliError;

/// The objects below one prefix.
pub(super) struct StoredRemote {
    pub(super) bucket: Bucket,
    pub(super) prefix: String,
    /// The name that the remote had.
    pub(super) name: String,
}

/// Why an object was not read.
pub(super) enum Unreadable {
    /// Other objects may be readable.
    Object(CliError),
    /// The request failed.
    Bucket(CliError),
}

/// The only prefix below the bucket's path.
pub(super) async fn find_prefix(bucket: &Bucket) -> Result<String, CliError> {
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

impl StoredRemote {
    /// The remote with this prefix below `url`, or else the only one.
    pub(super) async fn find(
        settings: &Settings,
        url: &str,
        args: &BucketArgs,
        prefix: Option<&str>,
    ) -> Result<Self, CliError> {
        let location = Location::parse(url)?;
        let names = Credentials::s3_names(&settings.credentials_file());
        let open = |name: Option<&String>| {
            let credentials = args.credentials.as_ref().or(name).cloned();
            Bucket::open(settings, location.clone(), &BucketArgs { credentials, ..args.clone() })
        };
        // The search precedes knowing the remote's name. Trying several would send session tokens to the wrong server.
        let only = names.first().filter(|_| names.len() == 1 && prefix.is_none());
        let prefix = match prefix {
            Some(prefix) => prefix.trim_matches('/').to_owned(),
            None => find_prefix(&open(only)?).await?,
        };
        let name = name_in_prefix(&prefix).map(str::to_owned).ok_or_else(|| {
            CliError::new(Code::Usage, format!("{prefix:?} is not the prefix of a remote"))
                .hint("omit --prefix to search for it")
        })?;
        let has_key = |name: &&String| {
            let credentials = Credentials::load(&settings.credentials_file(), name);
            credentials.is_ok_and(|it| it.get(ENCRYPTION_KEY).is_some())
        };
        // Whoever can write to the bucket chooses the prefix, and with it the section.
        if !prefix.ends_with(ENCRYPTED_SUFFIX)
            && args.credentials.is_none()
            && let Some(other) = names.iter().filter(|it| **it != name).find(has_key)
        {
            let message = format!(
                "{prefix} is not encrypted, but the credentials of [{other}] have an encryption key"
            );
            return Err(CliError::new(Code::Config, message).hint(format!(
                "if the remote {name} was never encrypted, confirm that with --credentials {name}"
            )));
        }
        Ok(Self { bucket: open(names.get(&name).or(only))?, prefix, name })
    }

    pub(super) fn is_encrypted(&self) -> bool {
        self.prefix.ends_with(ENCRYPTED_SUFFIX)
    }

    pub(super) fn url_of(&self, name: &str) -> String {
        let url = format!("{}/{}/{name}", self.bucket.location.url(), self.prefix);
        url.trim_end_matches('/').to_owned()
    }

    /// The names of the objects in a directory, without it, in order.
    pub(super) async fn list(&self, directory: &str) -> Result<Vec<String>, CliError> {
        let directory = self.bucket.location.key(&format!("{}/{directory}", self.prefix))?;
        let listed = self.bucket.store.objects.list_with_delimiter(Some(&directory)).await;
        let listed = listed.map_err(|error| self.bucket.error("list", &directory, &error))?;
        let names = listed.objects.iter().filter_map(|object| object.location.filename());
        let mut names: Vec<String> = names.map(str::to_owned).collect();
        names.sort_unstable();
        Ok(names)
    }

    /// The plain content of an object that has at most `bytes_max`.
    pub(super) async fn read(&self, name: &str, bytes_max: u64) -> Result<Bytes, Unreadable> {
        let (url, keys, full_name) =
            (self.url_of(name), &self.bucket.keys, format!("{}/{name}", self.prefix));
        if !self.is_encrypted() && !keys.ids().is_empty() {
            // Whoever can write to the bucket could otherwise offer a forged, plain backup.
            let message =
                format!("{url} is not encrypted, but the credentials have an encryption key");
            let hint =
                "if this remote was never encrypted, remove encryption_key from its credentials";
            return Err(Unreadable::Bucket(CliError::new(Code::Config, message).hint(hint)));
        }
        let key = self.bucket.location.key(&full_name).map_err(Unreadable::Object)?;
        let failed = |error| Unreadable::Bucket(self.bucket.error("read", &key, &error));
        let undecryptable = |error| Unreadable::Object(self.undecryptable(&url, keys, error));
        let objects = &self.bucket.store.objects;
        if self.is_encrypted() {
            // So that a wrong key does not cost the download of the whole bucket.
            let header = GetOptions::new().with_range(Some(0..HEADER_BYTES as u64));
            if let Ok(response) = objects.get_opts(&key, header).await {
                let id = key_of(&response.bytes().await.map_err(failed)?).map_err(undecryptable)?;
                if !keys.ids().contains(&id) {
                    return Err(undecryptable(EncryptionError::MissingKey(id)));
                }
            }
        }
        let response = objects.get_opts(&key, GetOptions::new()).await.map_err(failed)?;
        let size = response.meta.size;
        if (if self.is_encrypted() { plain_bytes(size) } else { size }) > bytes_max {
            let message = format!("{url} exceeds the limit of {bytes_max} bytes");
            return Err(Unreadable::Object(CliError::new(Code::TooLarge, message)));
        }
        let bytes = response.bytes().await.map_err(failed)?;
        if self.is_encrypted() {
            keys.decrypt(&full_name, bytes).map_err(undecryptable)
        } else {
            Ok(bytes)
        }
    }

    fn undecryptable(&self, url: &str, keys: &Keyring, error: EncryptionError) -> CliError {
        if !matches!(error, EncryptionError::MissingKey(_)) {
            return CliError::new(Code::Corrupt, format!("{url} {error}"));
        }
        let ids: Vec<String> = keys.ids().into_iter().map(String::from).collect();
        let held = if ids.is_empty() { "no key".to_owned() } else { ids.join(", ") };
        CliError::new(Code::Config, format!("{url} {error}; they have {held}")).hint(format!(
            "add it as encryption_key to the section [{}] of remotes.credentials_file",
            self.name
        ))
    }
}
