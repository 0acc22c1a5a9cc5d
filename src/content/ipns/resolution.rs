//! Following IPNS and DNSLink names until a path begins with a CID. The caller looks up each name.

use std::time::Duration;

use crate::limits::MAX_RESOLVE_DEPTH;
use crate::path::{ContentPath, Root};

#[cfg(test)]
mod tests;

/// The recursion limit: a chain of this many names is rejected, which also ends a cycle.
pub const HOPS_MAX: usize = 32;

/// The chain of names, or the path that it builds, exceeds its limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the name leads through too many names")]
pub struct TooDeep;

/// A path that is being resolved. It is done when the root of `path` is a CID.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Resolution {
    /// The path so far.
    pub path: ContentPath,
    /// The names that were followed, each with the index in `path.names` where the path below it begins.
    pub via: Vec<(Root, usize)>,
    /// The shortest TTL of those names, if any has one.
    pub ttl: Option<Duration>,
}

impl Resolution {
    /// Starts at `path`.
    pub fn new(path: ContentPath) -> Self {
        Self { path, via: Vec::new(), ttl: None }
    }

    /// Replaces the root with the path that it points to.
    ///
    /// # Errors
    /// See [`TooDeep`].
    pub fn follow(&mut self, mut next: ContentPath, ttl: Option<Duration>) -> Result<(), TooDeep> {
        let depth = next.names.len() + self.path.names.len();
        if self.via.len() + 1 >= HOPS_MAX || depth > MAX_RESOLVE_DEPTH {
            return Err(TooDeep);
        }
        self.ttl = self.ttl.into_iter().chain(ttl).min();
        self.via.push((self.path.root.clone(), 0));
        self.via.iter_mut().for_each(|(_, start)| *start += next.names.len());
        next.names.append(&mut self.path.names);
        self.path = next;
        Ok(())
    }
}

/// The DNS name whose TXT records hold a domain's DNSLink.
pub fn dnslink_host(domain: &str) -> String {
    format!("_dnslink.{domain}.")
}

/// The DNSLink among TXT records. Of several valid ones, the first in lexicographic order counts.
pub fn dnslink_of(mut records: Vec<String>) -> Option<ContentPath> {
    records.sort();
    records.iter().find_map(|record| {
        ContentPath::parse(record.strip_prefix("dnslink=")?.trim().as_bytes()).ok()
    })
}
