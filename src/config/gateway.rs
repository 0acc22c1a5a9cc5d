//! The settings of the HTTP gateway.

use std::path::PathBuf;
use std::time::Duration;

use ipfs_kit_core::quantity;
use serde::{Deserialize, Serialize};

use super::address::{self, ApiAddress};

/// The gateway that this node serves. `keys` describes each setting.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GatewaySettings {
    /// `None` switches it off.
    #[serde(with = "address::or_none")]
    pub listen: Option<ApiAddress>,
    /// Hosts of the subdomain gateway.
    pub domains: Vec<String>,
    /// Where browsers reach the cluster's gateway.
    pub url: Vec<address::GatewayUrl>,
    /// Whether blocks may come from outside the cluster.
    pub fetch: bool,
    /// Whether `/routing/v1` is served.
    pub routing: bool,
    /// Whether DNSLink names are looked up.
    pub dns: bool,
    /// `DOMAIN=PATH` entries.
    pub dnslink: Vec<String>,
    /// For CORS.
    pub origins: Vec<String>,
    /// IP addresses of trusted reverse proxies.
    pub proxies: Vec<String>,
    /// Empty without TLS.
    pub tls_certificate: PathBuf,
    /// Empty without TLS.
    pub tls_key: PathBuf,
    /// For one block, and for a client that does not read.
    #[serde(with = "quantity::duration")]
    pub timeout: Duration,
    /// In progress.
    pub requests: usize,
    /// In progress for one client; 0 means no limit.
    pub client_requests: usize,
    /// A second for one client; 0 means no limit.
    pub client_rate: u64,
    /// Bytes a second; 0 means no limit.
    #[serde(with = "quantity::size")]
    pub bandwidth: u64,
    /// Whether every request is logged.
    pub access_log: bool,
}
