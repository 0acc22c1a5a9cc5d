//! The settings of the Kubo RPC API.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::address::{self, ApiAddress};

/// The Kubo RPC API that this node serves. `keys` describes each setting.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KuboSettings {
    /// `None` switches it off.
    #[serde(with = "address::or_none")]
    pub listen: Option<ApiAddress>,
    /// Whether callers on loopback need a token too.
    pub require_token: bool,
    /// Origins that may call it, besides its own.
    pub origins: Vec<String>,
    /// Empty without TLS.
    pub tls_certificate: PathBuf,
    /// Empty without TLS.
    pub tls_key: PathBuf,
    /// The limit on requests in progress.
    pub requests: usize,
    /// `NAME=VALUE` for Kubo's `Import` settings.
    pub import: Vec<String>,
}
