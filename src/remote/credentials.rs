//! The credentials of one remote, from an INI file and the environment. No error or `Debug` output contains a value.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use ipfs_kit_config::CREDENTIALS_PREFIX;
use ipfs_kit_core::remote::{RemoteError, RemoteFault, is_name};

use crate::ini;

/// The permission bits of the group and of other users.
const OTHERS: u32 = 0o077;
/// The keys of S3. Each is also accepted with the prefix `aws_`, as in AWS's own files.
pub(crate) const S3_KEYS: [&str; 3] = ["access_key_id", "secret_access_key", "session_token"];
/// The keys of S3 that are not secret, and that a command takes as arguments.
pub const S3_OPTIONS: [&str; 8] = [
    "auth",
    "profile",
    "addressing_style",
    "storage_class",
    "server_side_encryption",
    "sse_kms_key_id",
    "request_payer",
    "ca_bundle",
];
/// The only key that may repeat. Its values are joined with commas.
pub const ENCRYPTION_KEY: &str = "encryption_key";
const OTHER_KEYS: [&str; 5] = ["token", "key", "delegation", "delegation_file", ENCRYPTION_KEY];

/// Secrets by their keys, such as `access_key_id` or `token`.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Credentials(BTreeMap<String, String>);

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}

impl Credentials {
    /// Reads the remote's section of a file; an absent file is empty. For each key, the variable
    /// `IPFS_KIT_REMOTE_<NAME>_<KEY>` takes precedence. It blocks.
    ///
    /// # Errors
    /// The file is unreadable, malformed, too large, or accessible to other users.
    pub fn load(file: &Path, remote_name: &str) -> Result<Self, RemoteError> {
        let parsed = read(file).and_then(|text| parse(&text, remote_name));
        let credentials = parsed.map_err(|reason| {
            let reason = format!("the credentials file {} {reason}", file.display());
            RemoteError::new(RemoteFault::Credentials, reason)
        })?;
        Ok(credentials.with_variables(remote_name, variable))
    }

    /// Credentials with exactly these keys and values.
    pub fn of(pairs: &[(&str, &str)]) -> Self {
        Self(pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect())
    }

    /// The value of a key. An empty value counts as absent.
    pub fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// Replaces the value of a key.
    pub fn set(&mut self, key: &str, value: &str) {
        self.0.insert(key.to_owned(), value.to_owned());
    }

    /// The names of the remotes that have S3 credentials or encryption keys in the file or in variables. It blocks.
    pub fn s3_names(file: &Path) -> BTreeSet<String> {
        let variables = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
        let variables = variables.filter(|name| variable(name).is_some());
        // `load` reports an unusable file.
        s3_names_in(&read(file).unwrap_or_default(), variables)
    }

    fn with_variables(mut self, remote: &str, variable: impl Fn(&str) -> Option<String>) -> Self {
        let value_of = |key: &str| {
            let name = format!("{CREDENTIALS_PREFIX}{remote}_{key}");
            variable(&name.to_ascii_uppercase().replace('-', "_"))
        };
        for key in S3_KEYS.into_iter().chain(S3_OPTIONS).chain(OTHER_KEYS) {
            let prefixed = S3_KEYS.contains(&key).then(|| format!("aws_{key}"));
            if let Some(value) = value_of(key).or_else(|| value_of(&prefixed?)) {
                self.0.insert(key.to_owned(), value);
            }
        }
        self
    }
}

/// An environment variable without surrounding white space, unless it is empty.
pub(crate) fn variable(name: &str) -> Option<String> {
    let value = std::env::var_os(name)?.to_string_lossy().trim().to_owned();
    (!value.is_empty()).then_some(value)
}

fn s3_names_in(text: &str, variables: impl Iterator<Item = String>) -> BTreeSet<String> {
    let keys = ["aws_access_key_id", "access_key_id", "auth", "profile", ENCRYPTION_KEY];
    let entries = ini::entries(text).unwrap_or_default();
    let in_file = entries
        .iter()
        .filter(|it| !it.value.is_empty() && keys.contains(&&*it.key.to_ascii_lowercase()));
    let named = variables.filter_map(|variable| {
        let rest = variable.strip_prefix(CREDENTIALS_PREFIX)?.to_ascii_lowercase();
        Some(
            keys.iter()
                .find_map(|key| rest.strip_suffix(key)?.strip_suffix('_'))?
                .replace('_', "-"),
        )
    });
    in_file.map(|it| it.section.to_owned()).chain(named).filter(|name| is_name(name)).collect()
}

/// The text of the file. An error continues a sentence about the file.
fn read(file: &Path) -> Result<String, String> {
    ini::read(file, |metadata| check_mode(metadata.mode() & 0o777, metadata.uid()))
}

fn check_mode(mode: u32, owner: u32) -> Result<(), String> {
    // The latter is how Kubernetes and systemd hand a secret to a service.
    if mode & OTHERS == 0 || (mode, owner) == (0o440, 0) {
        return Ok(());
    }
    Err(format!(
        "has mode {mode:03o}, so other users can access it; use chmod 600, or 440 if root owns it"
    ))
}

/// The section of one remote. Unknown keys are ignored, because AWS's files also hold settings, but a misspelt
/// option would silently turn encryption off.
pub(crate) fn parse(text: &str, remote: &str) -> Result<Credentials, String> {
    let mut values = BTreeMap::<String, String>::new();
    for entry in ini::entries(text)?.iter().filter(|entry| entry.section == remote) {
        let is_near =
            |option: &&&str| option.len() > 10 && strsim::levenshtein(option, entry.key) <= 2;
        if let (None, Some(option)) =
            (known_key(entry.key), S3_OPTIONS.iter().chain([&ENCRYPTION_KEY]).find(is_near))
        {
            return Err(format!(
                "has an unknown key in line {}; did you mean {option}?",
                entry.line
            ));
        }
        if let (Some(ENCRYPTION_KEY), Some(keys)) =
            (known_key(entry.key), values.get_mut(ENCRYPTION_KEY))
        {
            keys.extend([",", entry.value]);
        } else if let Some(key) = known_key(entry.key)
            && values.insert(key.to_owned(), entry.value.to_owned()).is_some()
        {
            return Err(format!("repeats {key} in line {}", entry.line));
        }
    }
    Ok(Credentials(values))
}

fn known_key(key: &str) -> Option<&'static str> {
    let key = key.to_ascii_lowercase().replace('-', "_");
    match key.strip_prefix("aws_") {
        Some(key) => S3_KEYS.into_iter().chain(S3_OPTIONS).find(|known| *known == key),
        None => S3_KEYS.into_iter().chain(S3_OPTIONS).chain(OTHER_KEYS).find(|known| *known == key),
    }
}

#[cfg(test)]
mod tests;
