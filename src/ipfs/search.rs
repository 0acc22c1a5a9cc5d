//! Finds and dials sources for a bitswap session. Each search is a task of the driver, and ends with its session.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::{BoxFuture, join, join_all};
use futures_util::stream::FuturesUnordered;
use ipfs_kit_content::cid::Cid;
use libp2p::Multiaddr;
use libp2p::multiaddr::Protocol;
use tokio::sync::Semaphore;

use crate::addr::{PeerAddr, is_dialable};
use crate::bitswap::SessionId;
use crate::client::Client;
use crate::config::Mode;
use crate::dht::query::Progress;
use crate::routing;
use crate::state::{Search, Source};

/// Concurrent searches that are their session's first. One that finds nothing takes 10 s if any DHT server is silent.
/// All searches together must stay below the limit on DHT queries, because they need more to find providers' addresses.
pub(crate) const MAX_FIRST_SEARCHES: usize = 48;
/// Later searches are mostly for content that nobody has, so they have their own limit.
pub(crate) const MAX_LATER_SEARCHES: usize = 12;
/// Providers of one search that are looked up if their listed addresses fail. Most such providers are offline.
const MAX_MOVED_PROVIDERS: usize = 4;
/// A search ends when it has connected to this many providers.
const ENOUGH_PROVIDERS: usize = 10;
/// Many provider records are stale, so more providers are dialled than needed.
const MAX_DIALS: usize = 40;
const SEARCH_TIMEOUT: Duration = Duration::from_secs(90);

pub(crate) async fn run(client: Client, slots: Arc<Semaphore>, search: Search) {
    let Search { session, cid } = search;
    // Bitswap asks again while a block is missing.
    let Ok(_slot) = session.search_slots.try_acquire() else { return };
    let mut origins = Vec::new();
    for origin in &session.origins {
        origins.push(add_source(&client, session.id, origin.clone(), Source::Named, true));
    }
    let work = join(join_all(origins), add_providers(&client, &slots, session.id, cid));
    tokio::select! {
        biased;
        () = session.blocks.closed() => {}
        _ = tokio::time::timeout(SEARCH_TIMEOUT, work) => {}
    }
}

async fn add_providers(client: &Client, slots: &Semaphore, session: SessionId, cid: Option<Cid>) {
    // Local mode could not dial them, and bitswap already asks the connected peers.
    let (Some(cid), Mode::Public) = (cid, client.mode) else { return };
    let Ok(_slot) = slots.acquire().await else { return };
    let Ok(mut providers) = routing::providers(client, cid).await else { return };
    let mut dials: FuturesUnordered<BoxFuture<'static, bool>> = FuturesUnordered::new();
    let mut tried = BTreeSet::new();
    let (mut connected, mut is_searching) = (0, true);
    while connected < ENOUGH_PROVIDERS {
        tokio::select! {
            biased;
            Some(is_connected) = dials.next() => connected += usize::from(is_connected),
            found = providers.next(), if is_searching && tried.len() < MAX_DIALS => match found {
                // One server may know a provider's addresses although another does not.
                Some(Progress::Peer(found)) if found.peer != client.id => {
                    if tried.insert((found.peer, found.addrs.is_empty())) {
                        let may_have_moved = tried.len() <= MAX_MOVED_PROVIDERS;
                        dials.push(add_source(client, session, found, Source::Discovered, may_have_moved));
                    }
                }
                Some(_) => {}
                None => is_searching = false,
            },
            else => break,
        }
    }
}

/// Connects to a peer and adds it to the session. Returns whether that succeeded.
fn add_source(
    client: &Client,
    session: SessionId,
    target: PeerAddr,
    source: Source,
    may_have_moved: bool,
) -> BoxFuture<'static, bool> {
    let (client, peer) = (client.clone(), target.peer);
    Box::pin(async move {
        let is_http =
            |addr: &Multiaddr| addr.iter().any(|it| matches!(it, Protocol::Http | Protocol::Https));
        let is_unusable = !target.addrs.is_empty()
            && !target.addrs.iter().any(|it| is_dialable(it) || is_http(it));
        if let Err(error) = routing::connect(&client, target, source, may_have_moved).await {
            if is_unusable {
                tracing::warn!(%error, "a provider has no TCP, QUIC or WebSocket address");
            }
            return false;
        }
        let added = client.tell(move |state| {
            if let Some(bitswap) = state.bitswap_for(session) {
                bitswap.add_provider(session, peer);
            }
        });
        added.await.is_ok()
    })
}
