//! The settings of the Pinning Service API.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::address::{self, ApiAddress};

/// The Pinning Service API that this node serves. `keys` describes each setting.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PinningSettings {
    /// `None` switches it off.
    #[serde(with = "address::or_none")]
    pub listen: Option<ApiAddress>,
    /// Empty means this node's addresses on the IPFS network.
    pub delegates: Vec<String>,
    /// Origins whose scripts may call it.
    pub origins: Vec<String>,
    /// Empty without TLS.
    pub tls_certificate: PathBuf,
    /// Empty without TLS.
    pub tls_key: PathBuf,
    /// The limit on requests in progress.
    pub requests: usize,
}
