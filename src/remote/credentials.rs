//! The credentials of one remote, from an INI file and the environment. No error or `Debug` output contains a value.

use std::collections::BTreeMap;
use std::fmt;
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use ipfs_kit_config::CREDENTIALS_PREFIX;
use ipfs_kit_core::remote::{RemoteError, RemoteFault};

const FILE_BYTES_MAX: u64 = 1 << 20;
/// The permission bits of the group and of other users.
const OTHERS: u32 = 0o077;
/// The keys of S3. Each is also accepted with the prefix `aws_`, as in AWS's own files.
pub(crate) const S3_KEYS: [&str; 3] = ["access_key_id", "secret_access_key", "session_token"];
const OTHER_KEYS: [&str; 4] = ["token", "key", "delegation", "delegation_file"];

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

    fn with_variables(mut self, remote: &str, variable: impl Fn(&str) -> Option<String>) -> Self {
        let value_of = |key: &str| {
            let name = format!("{CREDENTIALS_PREFIX}{remote}_{key}");
            variable(&name.to_ascii_uppercase().replace('-', "_"))
        };
        for key in S3_KEYS.into_iter().chain(OTHER_KEYS) {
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

/// The text of the file. An error continues a sentence about the file.
fn read(file: &Path) -> Result<String, String> {
    let unreadable = |error: io::Error| format!("cannot be read: {error}");
    // Before opening, which would block on a named pipe.
    let metadata = match fs::metadata(file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(String::new()),
        metadata => metadata.map_err(unreadable)?,
    };
    if !metadata.is_file() {
        return Err("is not a regular file".to_owned());
    }
    if metadata.mode() & OTHERS != 0 {
        let mode = metadata.mode() & 0o777;
        return Err(format!("has mode {mode:03o}, so other users can access it; use chmod 600"));
    }
    let mut bytes = Vec::new();
    let opened = File::open(file).map_err(unreadable)?;
    if opened.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes).map_err(unreadable)? as u64
        > FILE_BYTES_MAX
    {
        return Err(format!("has more than {FILE_BYTES_MAX} bytes"));
    }
    String::from_utf8(bytes).map_err(|_| "is not valid UTF-8".to_owned())
}

/// The section of one remote. Unknown keys are ignored, because AWS's files also hold settings.
fn parse(text: &str, remote: &str) -> Result<Credentials, String> {
    let mut values = BTreeMap::new();
    let mut section = None;
    for (number, line) in (1u32..).zip(text.trim_start_matches('\u{feff}').lines().map(str::trim)) {
        if line.is_empty() || line.starts_with(['#', ';']) {
            continue;
        }
        if let Some(name) = line.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
            section = Some(name.trim());
            continue;
        }
        let Some((key, value)) = line.split_once('=') else {
            return Err(format!("has neither [NAME] nor KEY = VALUE in line {number}"));
        };
        let Some(section) = section else {
            return Err(format!("has a key before the first [NAME], in line {number}"));
        };
        if section == remote
            && let Some(key) = known_key(key.trim())
            && values.insert(key.to_owned(), value.trim().to_owned()).is_some()
        {
            return Err(format!("repeats {key} in line {number}"));
        }
    }
    Ok(Credentials(values))
}

fn known_key(key: &str) -> Option<&'static str> {
    let key = key.to_ascii_lowercase();
    match key.strip_prefix("aws_") {
        Some(key) => S3_KEYS.into_iter().find(|known| *known == key),
        None => S3_KEYS.into_iter().chain(OTHER_KEYS).find(|known| *known == key),
    }
}

#[cfg(test)]
mod tests;
