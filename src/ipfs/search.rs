//! Finds and dials sources for a bitswap session. Each search is a task of the driver, and ends with its session.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::{BoxFuture, join, join_all};
use futures_util::stream::FuturesUnordered;
use ipfs_kit_content::cid::Cid;
use tokio::sync::Semaphore;

use crate::addr::PeerAddr;
use crate::bitswap::SessionId;
use crate::client::Client;
use crate::config::Mode;
use crate::dht::query::Progress;
use crate::routing;
use crate::state::{Search, Source};

/// Concurrent provider searches. It must stay below the limit on DHT queries, because a search that holds one query
/// may need another to find a provider's addresses.
pub(crate) const MAX_SEARCHES: usize = 16;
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
        origins.push(add_source(&client, session.id, origin.clone(), Source::Named));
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
                        dials.push(add_source(client, session, found, Source::Discovered));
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
) -> BoxFuture<'static, bool> {
    let (client, peer) = (client.clone(), target.peer);
    Box::pin(async move {
        if routing::connect(&client, target, source).await.is_err() {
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
