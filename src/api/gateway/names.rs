//! From `/ipns` paths to `/ipfs` paths: IPNS records and DNSLink, within what the gateway may look up.

use std::time::Duration;

use axum::http::StatusCode;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::deny::Denylist;
use ipfs_kit_content::ipns::Name;
use ipfs_kit_content::ipns::resolution::{Resolution, dnslink_host, dnslink_of};
use ipfs_kit_content::path::{ContentPath, Root};
use ipfs_kit_interface::{self as api, Node, Reach};
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::ops::{NameInfo, NameLookup, NameRequest, NameShow};

use crate::options::Options;
use crate::refusal::Refusal;

/// How long a response may be cached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Freshness {
    /// Its path begins with a CID.
    Immutable,
    /// For the shortest TTL of the names on the way, in seconds, if any has one.
    Mutable(Option<u64>),
}

/// An immutable path.
#[derive(Clone, Debug)]
pub struct Target {
    pub root: Cid,
    pub names: Vec<Vec<u8>>,
    /// The IPNS and DNSLink names on the way, each with the index in `names` where the path below it begins.
    pub via: Vec<(Root, usize)>,
    pub freshness: Freshness,
    /// An exception on the denylist names this path, so its root may be read although it is denied.
    pub is_excepted: bool,
}

/// A name's record, and for how many seconds it may be cached. Only a gateway that fetches content asks the DHT.
pub async fn record(
    node: &dyn Node,
    reach: Reach,
    name: &Name,
) -> Result<(NameInfo, u64), Refusal> {
    let request = NameRequest { name: name.to_string() };
    let found = match reach {
        Reach::Anywhere => api::run::<NameLookup>(node, request).await,
        Reach::Node | Reach::Cluster => api::run::<NameShow>(node, request).await,
    };
    match found {
        Ok(info) if info.valid_ms == 0 => {
            Err(Refusal::unusable(format!("the IPNS record for {name} has expired")))
        }
        Ok(info) => {
            let ttl_s = info.ttl_ms.min(info.valid_ms) / 1000;
            Ok((info, ttl_s))
        }
        Err(failure) if failure.code == Code::NotFound => {
            Err(Refusal::unusable(format!("this gateway has no IPNS record for {name}")))
        }
        Err(failure) => Err(failure.into()),
    }
}

/// What a domain points to, with its TTL; `None` if it has no DNSLink.
pub async fn dnslink(
    options: &Options,
    domain: &str,
) -> Result<Option<(ContentPath, Option<Duration>)>, Refusal> {
    if let Some(path) = options.dnslinks.get(domain) {
        return Ok(Some((path.clone(), None)));
    }
    let Some(lookup) = &options.dns else { return Ok(None) };
    let found = tokio::time::timeout(options.timeout, lookup(dnslink_host(domain))).await;
    let (records, ttl) = found.unwrap_or_else(|late| Err(late.to_string())).map_err(|reason| {
        tracing::debug!(domain, reason, "a DNS lookup failed");
        Refusal::new(StatusCode::BAD_GATEWAY, format!("the DNSLink of {domain} can't be looked up"))
    })?;
    Ok(dnslink_of(records).map(|path| (path, Some(ttl))))
}

/// Follows names until the path begins with a CID. Every path on the way has to pass the denylist.
pub async fn resolve(
    node: &dyn Node,
    options: &Options,
    reach: Reach,
    denylist: &Denylist,
    path: ContentPath,
) -> Result<Target, Refusal> {
    let mut resolution = Resolution::new(path);
    loop {
        let allows = denylist.allows_below(&resolution.path.root, &resolution.path.names);
        if allows == Some(false) {
            return Err(Refusal::denied(&"the path"));
        }
        let (next, ttl) = match &resolution.path.root {
            Root::Cid(root) => {
                let root = *root;
                let Resolution { path, via, ttl } = resolution;
                let freshness = match via.is_empty() {
                    true => Freshness::Immutable,
                    false => Freshness::Mutable(ttl.map(|ttl| ttl.as_secs())),
                };
                let is_excepted = allows.is_some();
                return Ok(Target { root, names: path.names, via, freshness, is_excepted });
            }
            Root::Key(name) => {
                let (info, ttl_s) = record(node, reach, name).await?;
                let next = ContentPath::parse(info.value.as_bytes())
                    .map_err(|_| Refusal::unusable(format!("{name} points to no content path")))?;
                (next, Some(Duration::from_secs(ttl_s)))
            }
            Root::Domain(domain) => {
                let unknown =
                    || Refusal::unusable(format!("this gateway knows no DNSLink for {domain}"));
                dnslink(options, domain).await?.ok_or_else(unknown)?
            }
        };
        resolution.follow(next, ttl).map_err(|error| Refusal::unusable(error.to_string()))?;
    }
}
