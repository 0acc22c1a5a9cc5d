//! Routing by host: subdomains, which give each root an origin of its own, and the redirects to them.

use axum::http::StatusCode;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::ipns::{LIBP2P_KEY, Name, base36};
use ipfs_kit_content::path::{parse_cid, parse_domain};
use ipfs_kit_http::proxy::Client;

use crate::asked::{Asked, Site};
use crate::refusal::Refusal;

#[cfg(test)]
mod tests;

const LABEL_LEN_MAX: usize = 63;

/// What a host makes of a request.
#[derive(Debug, PartialEq, Eq)]
pub enum Route {
    /// The content has another origin.
    Moved(String),
    /// The URL's path is below this prefix of a content path.
    Below(Site, String),
    /// The URL's path is a content path.
    Path,
    /// It depends on whether this domain has a DNSLink.
    Unknown(String),
}

/// A host's name, and its port with the colon.
fn split_port(host: &str) -> (&str, &str) {
    let is_port = |at: &usize| host[at + 1..].bytes().all(|byte| byte.is_ascii_digit());
    host.split_at(host.rfind(':').filter(is_port).unwrap_or(host.len()))
}

/// The namespace, the root and the rest of a content path.
pub fn split_root(path: &[u8]) -> Option<(&str, &str, &[u8])> {
    let mut parts = path.strip_prefix(b"/")?.splitn(3, |byte| *byte == b'/');
    let (namespace, root) =
        (str::from_utf8(parts.next()?).ok()?, str::from_utf8(parts.next()?).ok()?);
    matches!(namespace, "ipfs" | "ipns")
        .then(|| (namespace, root, &path[2 + namespace.len() + root.len()..]))
}

/// The DNS label of a root; `None` if it is no root.
fn label_of(namespace: &str, root: &str) -> Result<Option<String>, Refusal> {
    let cid = parse_cid(root).map(|cid| Cid::new_v1(cid.codec(), *cid.hash()));
    let label = match (namespace, cid) {
        ("ipfs", None) => None,
        ("ipfs", Some(cid)) => {
            Some(cid.to_string()).filter(|it| it.len() <= LABEL_LEN_MAX).or(Some(base36(&cid)))
        }
        (_, Some(cid)) => Some(Name::of(&cid).to_string()),
        (_, None) => Name::parse(root)
            .map(|name| name.to_string())
            .or_else(|| Some(parse_domain(root)?.replace('-', "--").replace('.', "-"))),
    };
    if label.as_ref().is_some_and(|label| label.len() > LABEL_LEN_MAX) {
        let message =
            format!("CID incompatible with DNS label length limit of {LABEL_LEN_MAX}: {root}");
        return Err(Refusal::new(StatusCode::BAD_REQUEST, message));
    }
    Ok(label)
}

/// The domain that a single label stands for.
fn domain_of(label: &str) -> String {
    label.split("--").map(|part| part.replace('-', ".")).collect::<Vec<_>>().join("-")
}

/// Routes a request, given the hosts of subdomain gateways.
pub fn route(domains: &[String], client: &Client<'_>, asked: &Asked<'_>) -> Result<Route, Refusal> {
    let (name, port) = split_port(client.host);
    let name = name.strip_suffix('.').unwrap_or(name);
    let moved = |label: &str, namespace: &str, domain: &str, path: &[u8]| {
        let (scheme, path) = (
            if client.is_https { "https" } else { "http" },
            if path.is_empty() { b"/" } else { path },
        );
        Route::Moved(format!("{scheme}://{label}.{namespace}.{domain}{port}{}", asked.url_of(path)))
    };
    let lower = name.to_ascii_lowercase();
    if domains.contains(&lower)
        && let Some((namespace, root, rest)) = split_root(&asked.path)
    {
        let label = label_of(namespace, root)?;
        return Ok(label.map_or(Route::Path, |label| moved(&label, namespace, &lower, rest)));
    }
    for domain in domains {
        let above = lower.strip_suffix(domain).and_then(|rest| rest.strip_suffix('.'));
        let Some((label, namespace @ ("ipfs" | "ipns"))) = above.and_then(|it| it.rsplit_once('.'))
        else {
            continue;
        };
        // As it was sent, since base58 depends on case.
        let label = &name[..label.len()];
        if label.contains('/') {
            return Err(Refusal::bad_request("the host is not valid"));
        }
        let cid = parse_cid(label);
        let is_misspelt = |cid: Cid| {
            label.len() > LABEL_LEN_MAX || (namespace == "ipns" && cid.codec() != LIBP2P_KEY)
        };
        if cid.is_some_and(is_misspelt)
            && let Some(label) = label_of(namespace, label)?
        {
            return Ok(moved(&label, namespace, domain, &asked.path));
        }
        let is_inlined = namespace == "ipns" && !label.contains('.');
        let root = if is_inlined { domain_of(label) } else { label.to_owned() };
        let site = Site::Subdomain { gateway: format!("{domain}{port}") };
        return Ok(Route::Below(site, format!("/{namespace}/{root}")));
    }
    let domain = parse_domain(name).filter(|_| name.parse::<std::net::IpAddr>().is_err());
    Ok(domain.map_or(Route::Path, Route::Unknown))
}
