//! How a gateway is set up.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use ipfs_kit_content::path::{ContentPath, parse_domain};
use ipfs_kit_interface::Reach;

/// The TXT records of a name, and how long they may be cached. There are none if the name does not exist.
pub type TxtRecords = (Vec<String>, Duration);

/// Asks the DNS. An error says why there is no answer.
pub type TxtLookup =
    Arc<dyn Fn(String) -> BoxFuture<'static, Result<TxtRecords, String>> + Send + Sync>;

/// A gateway's settings.
#[derive(Clone)]
pub struct Options {
    /// Hosts that serve each root on a subdomain of its own, in lower case.
    pub domains: Vec<String>,
    /// DNSLink names that need no lookup.
    pub dnslinks: BTreeMap<String, ContentPath>,
    /// Looks up the other DNSLink names; `None` leaves them unresolved.
    pub dns: Option<TxtLookup>,
    /// Where blocks may come from.
    pub reach: Reach,
    /// Whether `/routing/v1` is served.
    pub routing: bool,
    /// How long one block may take.
    pub timeout: Duration,
    /// Origins whose scripts may read responses; `*` means all.
    pub origins: Vec<String>,
    /// Addresses whose `X-Forwarded-*` headers are believed.
    pub proxies: Vec<ipfs_kit_http::proxy::IpNet>,
}

/// A setting that the gateway can't use.
#[derive(Debug, thiserror::Error)]
#[error("{entry:?} is not {expected}")]
pub struct OptionsError {
    entry: String,
    expected: &'static str,
}

/// Reads host names.
///
/// # Errors
/// An entry is none.
pub fn parse_domains(entries: &[String]) -> Result<Vec<String>, OptionsError> {
    let domain = |entry: &String| {
        // A single label, such as localhost, is a host too.
        let is_host = parse_domain(&format!("a.{entry}")).is_some();
        let wrong = || OptionsError {
            entry: entry.clone(),
            expected: "a host name without a scheme or port",
        };
        is_host.then(|| entry.trim_end_matches('.').to_ascii_lowercase()).ok_or_else(wrong)
    };
    entries.iter().map(domain).collect()
}

/// Reads `DOMAIN=PATH` entries. Kubo's `DOMAIN:PATH` is accepted too.
///
/// # Errors
/// An entry has another form.
pub fn parse_dnslinks(entries: &[String]) -> Result<BTreeMap<String, ContentPath>, OptionsError> {
    let link = |entry: &str| {
        let (domain, path) = entry.split_once(['=', ':'])?;
        Some((parse_domain(domain.trim())?, ContentPath::parse(path.trim().as_bytes()).ok()?))
    };
    let expected = "DOMAIN=/ipfs/CID or DOMAIN=/ipns/NAME";
    entries
        .iter()
        .map(|entry| link(entry).ok_or_else(|| OptionsError { entry: entry.clone(), expected }))
        .collect()
}
