//! An entry of `storage.dirs`.

use std::fmt;
use std::path::{Component, Path, PathBuf};
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::quantity::{format_size, parse_size};

/// The only relative path: the store's directory in the data directory.
const OWN: &str = "blocks";
const DRAIN: &str = "drain";
const PATH_BYTES_MAX: usize = 1024;
/// The store keeps 12 MiB of a limit for writes in progress.
const LIMIT_BYTES_MIN: u64 = 32 << 20;

/// `PATH`, `PATH=SIZE` or `PATH=drain`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct StorageDir {
    /// Absolute, or `blocks`.
    pub path: String,
    /// `Some(0)` drains it; `None` leaves the limit to its file system.
    pub max_bytes: Option<u64>,
}

impl FromStr for StorageDir {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (path, max_bytes) = match text.rsplit_once('=') {
            None => (text, None),
            Some((path, DRAIN)) => (path, Some(0)),
            Some((path, size)) => {
                let bytes = parse_size(size).ok().filter(|bytes| *bytes >= LIMIT_BYTES_MIN);
                let least = format_size(LIMIT_BYTES_MIN);
                let wrong = || {
                    format!(
                        "expected {DRAIN} or a size of at least {least} after '=', found {size:?}"
                    )
                };
                (path, Some(bytes.ok_or_else(wrong)?))
            }
        };
        if path.len() > PATH_BYTES_MAX {
            return Err(format!("a path has at most {PATH_BYTES_MAX} bytes"));
        }
        let parts = Path::new(path).components();
        let path = PathBuf::from_iter(parts.clone()).display().to_string();
        let is_plain = !path.contains(char::is_control)
            && parts.into_iter().all(|it| it != Component::ParentDir);
        if !is_plain || !(path.starts_with('/') || path == OWN) {
            return Err(format!(
                "expected an absolute path without '..', or {OWN}, found {path:?}"
            ));
        }
        Ok(Self { path, max_bytes })
    }
}

impl fmt::Display for StorageDir {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.max_bytes {
            None => f.write_str(&self.path),
            Some(0) => write!(f, "{}={DRAIN}", self.path),
            Some(bytes) => write!(f, "{}={}", self.path, format_size(bytes)),
        }
    }
}

impl TryFrom<String> for StorageDir {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<StorageDir> for String {
    fn from(dir: StorageDir) -> Self {
        dir.to_string()
    }
}
