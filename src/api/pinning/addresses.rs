//! The provider hints: which of a client's origins are kept, and which delegates it is told.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_interface::{self as api, Failure, Node};
use ipfs_kit_model::limits::PIN_METADATA_LEN_BYTES_MAX;
use ipfs_kit_model::ops::{self, Nothing};
use ipfs_kit_model::pin::network::ORIGINS_MAX;
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::error::invalid;

const DELEGATES_MAX: usize = 20;
/// The node's addresses change with its interfaces and relays.
const DELEGATES_TTL: Duration = Duration::from_secs(10);
/// Transports that the swarm does not have.
const UNSUPPORTED: [&str; 5] = ["ws", "wss", "webtransport", "webrtc", "webrtc-direct"];

/// Whether a text has the form of a multiaddr that ends in a peer ID. The swarm parses it when it dials.
pub fn is_peer_address(text: &str) -> bool {
    let has_peer = |(_, id): (&str, &str)| !id.is_empty() && !id.contains('/');
    text.starts_with('/')
        && !text.contains(char::is_whitespace)
        && text.rsplit_once("/p2p/").is_some_and(has_peer)
}

/// The distinct addresses, with those first that another machine is most likely to reach.
fn ranked(mut addresses: Vec<String>) -> Vec<String> {
    let mut seen = BTreeSet::new();
    addresses.retain(|address| seen.insert(address.clone()));
    addresses.sort_by_cached_key(|address| {
        let is_unsupported = address.split('/').any(|part| UNSUPPORTED.contains(&part));
        (is_unsupported, address.starts_with("/ip4/127.") || address.starts_with("/ip6/::1/"))
    });
    addresses
}

/// The value of a claim's origins. Kubo sends all of its addresses, often more than a claim can have, and the
/// specification asks only for a best effort; so the surplus is dropped.
pub(crate) fn origins(given: Vec<String>) -> Result<String, Failure> {
    if let Some(origin) = given.iter().find(|origin| !is_peer_address(origin)) {
        let message = format!("the origin {origin:?} is not a multiaddr that ends in /p2p/PEER_ID");
        return Err(invalid(message, "correct it, or omit it"));
    }
    let (mut kept, mut len_bytes) = (Vec::new(), 0);
    for origin in ranked(given) {
        if kept.len() < ORIGINS_MAX && len_bytes + origin.len() <= PIN_METADATA_LEN_BYTES_MAX {
            len_bytes += origin.len() + 1;
            kept.push(origin);
        }
    }
    Ok(kept.join(" "))
}

type Addresses = Arc<[String]>;

/// The addresses that clients connect to, so that content behind a NAT can be fetched.
pub(crate) struct Delegates {
    node: Arc<dyn Node>,
    configured: Addresses,
    own: Mutex<Option<(Instant, Addresses)>>,
}

impl Delegates {
    pub(crate) fn new(node: Arc<dyn Node>, configured: Vec<String>) -> Self {
        let configured = ranked(configured).into_iter().take(DELEGATES_MAX).collect();
        Self { node, configured, own: Mutex::new(None) }
    }

    /// From 1 to 20 addresses, as the specification requires.
    pub(crate) async fn get(&self) -> Result<Addresses, Failure> {
        if !self.configured.is_empty() {
            return Ok(Arc::clone(&self.configured));
        }
        let mut own = self.own.lock().await;
        if let Some((since, addresses)) = &*own
            && since.elapsed() < DELEGATES_TTL
        {
            return Ok(Arc::clone(addresses));
        }
        let addresses: Addresses =
            ranked(self.look_up().await?).into_iter().take(DELEGATES_MAX).collect();
        *own = Some((Instant::now(), Arc::clone(&addresses)));
        Ok(addresses)
    }

    /// A node that has no address on the IPFS network gives only a peer ID, which clients fail to dial and ignore.
    async fn look_up(&self) -> Result<Vec<String>, Failure> {
        let peer = match api::run::<ops::Id>(&*self.node, Nothing {}).await {
            Ok(swarm) if !swarm.addrs.is_empty() => return Ok(swarm.addrs),
            Ok(swarm) => swarm.id,
            Err(_) => api::run::<ops::Status>(&*self.node, Nothing {}).await?.peer,
        };
        Ok(vec![format!("/p2p/{peer}")])
    }
}
