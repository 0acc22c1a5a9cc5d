//! Lists of peer records: the request's filters, and the two response formats.

use axum::http::header::{ACCEPT, CACHE_CONTROL, CONTENT_TYPE, VARY};
use axum::response::{IntoResponse, Response};
use ipfs_kit_model::ops::{PeerAddrs, SwarmInfo};
use serde_json::{Value, json};

use crate::asked::Asked;

const NDJSON: &str = "application/x-ndjson";
/// In a filter, it admits the peers whose addresses or protocols are not known.
const UNKNOWN: &str = "unknown";
/// Multiaddr protocols that are followed by a value, which a filter must not take for a protocol.
const WITH_VALUE: [&str; 13] = [
    "ip4",
    "ip6",
    "ip6zone",
    "dns",
    "dns4",
    "dns6",
    "dnsaddr",
    "tcp",
    "udp",
    "p2p",
    "sni",
    "certhash",
    "http-path",
];

/// A record of the `peer` schema.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Peer {
    pub id: String,
    pub addrs: Vec<String>,
    /// `None` if it is not known.
    pub protocol: Option<&'static str>,
}

impl From<PeerAddrs> for Peer {
    fn from(found: PeerAddrs) -> Self {
        Self { id: found.peer, addrs: found.addrs, protocol: None }
    }
}

fn has_protocol(addr: &str, wanted: &str) -> bool {
    let mut parts = addr.split('/').skip(1);
    while let Some(name) = parts.next() {
        if name == wanted {
            return true;
        }
        if WITH_VALUE.contains(&name) {
            parts.next();
        }
    }
    false
}

/// An address passes if it has none of the `!` protocols, and one of the others if there are any.
fn passes(addr: &str, filter: &[&str]) -> bool {
    let mut excluded = filter.iter().filter_map(|it| it.strip_prefix('!'));
    let mut wanted = filter.iter().filter(|it| !it.starts_with('!')).peekable();
    !excluded.any(|it| has_protocol(addr, it))
        && (wanted.peek().is_none() || wanted.any(|it| has_protocol(addr, it)))
}

impl Peer {
    /// This node.
    pub fn own(info: &SwarmInfo) -> Self {
        let suffix = format!("/p2p/{}", info.id);
        let addrs = info.addrs.iter().map(|it| it.trim_end_matches(suffix.as_str()).to_owned());
        Self { id: info.id.clone(), addrs: addrs.collect(), protocol: Some("transport-bitswap") }
    }

    /// What `filter-addrs` and `filter-protocols` leave of it. Both are lists in lower case, with commas.
    pub fn filtered(mut self, addrs: &str, protocols: &str) -> Option<Self> {
        let protocol = self.protocol.unwrap_or(UNKNOWN);
        if !protocols.is_empty() && !protocols.split(',').any(|it| it.trim() == protocol) {
            return None;
        }
        let filter: Vec<&str> =
            addrs.split(',').map(str::trim).filter(|it| !it.is_empty()).collect();
        if filter.is_empty() || (self.addrs.is_empty() && filter.contains(&UNKNOWN)) {
            return Some(self);
        }
        self.addrs.retain(|addr| passes(addr, &filter));
        (!self.addrs.is_empty()).then_some(self)
    }

    fn record(self) -> Value {
        let protocols = self.protocol.as_slice();
        json!({ "Schema": "peer", "ID": self.id, "Addrs": self.addrs, "Protocols": protocols })
    }
}

/// The peers that pass the request's filters: a line for each if it accepts NDJSON, or else a list in `field`.
pub fn respond(asked: &Asked<'_>, field: &str, peers: Vec<Peer>) -> Response {
    let filter = |name: &str| asked.parameter(name).unwrap_or_default().to_ascii_lowercase();
    let (addrs, protocols) = (filter("filter-addrs"), filter("filter-protocols"));
    let peers = peers.into_iter().filter_map(|peer| peer.filtered(&addrs, &protocols));
    let records: Vec<Value> = peers.map(Peer::record).collect();
    // Content that nobody has may be added at any moment.
    let caching = if records.is_empty() { "public, max-age=15" } else { "public, max-age=300" };
    let (kind, body) = match asked.items(ACCEPT).any(|item| item.starts_with(NDJSON)) {
        true => (NDJSON, records.iter().map(|it| it.to_string() + "\n").collect::<String>()),
        false => ("application/json", json!({ field: records }).to_string()),
    };
    ([(CONTENT_TYPE, kind), (CACHE_CONTROL, caching), (VARY, "Accept")], body).into_response()
}
