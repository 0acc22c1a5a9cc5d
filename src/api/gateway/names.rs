//! From `/ipns` paths to `/ipfs` paths: stored IPNS records, and DNSLink.

use std::time::Duration;

use axum::http::StatusCode;
use ipfs_kit_actors::api::{self, Node};
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::deny::Denylist;
use ipfs_kit_content::ipns::Name;
use ipfs_kit_content::limits::MAX_RESOLVE_DEPTH;
use ipfs_kit_content::path::{ContentPath, Root};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{NameInfo, NameRequest, NameShow};

use crate::options::Options;
use crate::refusal::Refusal;

/// Names that may point to each other in a row.
const HOPS_MAX: usize = 32;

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

/// A name's stored record, and for how many seconds it may be cached.
pub async fn record(node: &dyn Node, name: &Name) -> Result<(NameInfo, u64), Refusal> {
    match api::run::<NameShow>(node, NameRequest { name: name.to_string() }).await {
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
    let found = tokio::time::timeout(options.timeout, lookup(format!("_dnslink.{domain}."))).await;
    let (mut records, ttl) =
        found.unwrap_or_else(|late| Err(late.to_string())).map_err(|reason| {
            tracing::debug!(domain, reason, "a DNS lookup failed");
            Refusal::new(
                StatusCode::BAD_GATEWAY,
                format!("the DNSLink of {domain} can't be looked up"),
            )
        })?;
    records.sort();
    let path = |record: &String| {
        ContentPath::parse(record.strip_prefix("dnslink=")?.trim().as_bytes()).ok()
    };
    Ok(records.iter().find_map(path).map(|path| (path, Some(ttl))))
}

/// Follows names until the path begins with a CID. Every path on the way has to pass the denylist.
pub async fn resolve(
    node: &dyn Node,
    options: &Options,
    denylist: &Denylist,
    mut path: ContentPath,
) -> Result<Target, Refusal> {
    let (mut freshness, mut via) = (Freshness::Immutable, Vec::new());
    for _ in 0..HOPS_MAX {
        let allows = denylist.allows_below(&path.root, &path.names);
        if allows == Some(false) {
            return Err(Refusal::denied(&"the path"));
        }
        let (mut next, ttl_s) = match &path.root {
            Root::Cid(root) => {
                return Ok(Target {
                    root: *root,
                    names: path.names,
                    via,
                    freshness,
                    is_excepted: allows.is_some(),
                });
            }
            Root::Key(name) => {
                let (info, ttl_s) = record(node, name).await?;
                let next = ContentPath::parse(info.value.as_bytes());
                (
                    next.map_err(|_| {
                        Refusal::unusable(format!("{name} points to no content path"))
                    })?,
                    Some(ttl_s),
                )
            }
            Root::Domain(domain) => {
                let unknown =
                    || Refusal::unusable(format!("this gateway knows no DNSLink for {domain}"));
                let (next, ttl) = dnslink(options, domain).await?.ok_or_else(unknown)?;
                (next, ttl.map(|ttl| ttl.as_secs()))
            }
        };
        let before_s = if let Freshness::Mutable(before_s) = freshness { before_s } else { None };
        freshness = Freshness::Mutable(before_s.into_iter().chain(ttl_s).min());
        via.push((path.root, 0));
        via.iter_mut().for_each(|(_, start)| *start += next.names.len());
        next.names.append(&mut path.names);
        if next.names.len() > MAX_RESOLVE_DEPTH {
            break;
        }
        path = next;
    }
    Err(Refusal::unusable("the name leads through too many names"))
}
