//! The settings of the web dashboard.

use std::path::PathBuf;
use std::time::Duration;

use ipfs_kit_core::quantity;
use serde::{Deserialize, Serialize};

use super::address::{self, ApiAddress};

/// The dashboard that this node serves. `keys` describes each setting.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DashboardSettings {
    /// `None` switches it off.
    #[serde(with = "address::or_none")]
    pub listen: Option<ApiAddress>,
    /// How long a login lasts.
    #[serde(with = "quantity::duration")]
    pub session: Duration,
    /// Empty without TLS.
    pub tls_certificate: PathBuf,
    /// Empty without TLS.
    pub tls_key: PathBuf,
    /// The limit on requests in progress.
    pub requests: usize,
}
