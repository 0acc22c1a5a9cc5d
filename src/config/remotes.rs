//! Where a node finds the credentials of remotes. The remotes themselves are cluster state.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// The default credentials file, in the data directory.
pub const CREDENTIALS_FILE: &str = "remotes.credentials";
/// The prefix of the environment variables that hold credentials. They are not settings.
pub const CREDENTIALS_PREFIX: &str = "IPFS_KIT_REMOTE_";

/// The settings under `remotes`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RemoteSettings {
    /// Empty for the default. Other crates use `Settings::credentials_file`, which resolves that.
    pub(crate) credentials_file: PathBuf,
}
