//! Finding peers, providers and records. This runs on the caller's task, with queries on both DHTs at once.

use std::time::Duration;

use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt, StreamExt};
use ipfs_kit_content::cid::Cid;
use libp2p::PeerId;
use tokio::time::{Instant, timeout_at};

use crate::addr::{PeerAddr, merged, normalized};
use crate::client::Client;
use crate::config::Mode;
use crate::dht::query::{Progress, Request};
use crate::dht::store::validate;
use crate::error::Error;
use crate::resolver::Trust;
use crate::state::Source;

const ROUTER_TIMEOUT: Duration = Duration::from_secs(30);

/// Dials a peer. In public mode it is then looked up, if it has no addresses or `may_have_moved`.
pub(crate) async fn connect(
    client: &Client,
    target: PeerAddr,
    source: Source,
    may_have_moved: bool,
) -> Result<(), Error> {
    if source == Source::Named {
        client.resolver.trust(&target.addrs, Trust::User);
    }
    let may_look_up = client.mode == Mode::Public && (may_have_moved || target.addrs.is_empty());
    let (peer, tried) = (target.peer, target.addrs.clone());
    let dialled = client.dial(target, source).await;
    if dialled.is_ok() || !may_look_up {
        return dialled;
    }
    match find_peer(client, peer).await {
        Ok(Some(found)) if found.addrs != tried => client.dial(found, Source::Discovered).await,
        Ok(_) | Err(Error::Unanswered) => dialled,
        Err(error) => Err(error),
    }
}

/// Those of both DHTs.
pub(crate) async fn closest_peers(client: &Client, peer: PeerId) -> Result<Vec<PeerAddr>, Error> {
    let mut results = client.query(None, Request::Closest(peer.to_bytes())).await?;
    let mut found = Vec::new();
    while let Some(progress) = results.next().await {
        if let Progress::Closest { peers, .. } = progress {
            found.extend(peers);
        }
    }
    client.check_running()?;
    Ok(merged(found))
}

pub(crate) async fn find_peer(client: &Client, peer: PeerId) -> Result<Option<PeerAddr>, Error> {
    if let Some(connected) = client.ask(move |state| state.peers.find(peer)).await? {
        return Ok(Some(connected));
    }
    let mut results = client.query(None, Request::Peer(peer)).await?;
    let mut is_answered = false;
    while let Some(progress) = results.next().await {
        is_answered |= matches!(progress, Progress::Answered);
        if let Progress::Peer(found) = progress {
            return Ok(Some(found));
        }
    }
    // The lookup may have reached the peer through the routing table, without any other peer naming it.
    let found = client.ask(move |state| state.peers.find(peer)).await?;
    if found.is_some() || is_answered { Ok(found) } else { Err(Error::Unanswered) }
}

/// Providers from the DHTs and the router as they arrive, with repetitions.
pub(crate) async fn providers(
    client: &Client,
    cid: Cid,
) -> Result<BoxStream<'static, Progress>, Error> {
    let results = client.query(None, Request::Providers(cid.hash().to_bytes())).await?;
    let from_dht =
        stream::unfold(
            results,
            |mut results| async move { Some((results.next().await?, results)) },
        );
    let Some(router) = client.router.clone() else { return Ok(from_dht.boxed()) };
    let resolver = client.resolver.clone();
    let from_router = tokio::time::timeout(ROUTER_TIMEOUT, router.find_providers(cid))
        .map(|found| stream::iter(found.unwrap_or_default()))
        .flatten_stream()
        .inspect(move |found| {
            if router.is_private(found) {
                resolver.trust(&found.addrs, Trust::Private);
            }
        })
        .map(|found| {
            Progress::Peer(PeerAddr { peer: found.peer, addrs: normalized(&found.addrs) })
        });
    Ok(stream::select(from_dht, from_router).boxed())
}

pub(crate) async fn find_providers(
    client: &Client,
    cid: Cid,
    limit: usize,
) -> Result<Vec<PeerAddr>, Error> {
    let mut arriving = providers(client, cid).await?;
    let mut found: Vec<PeerAddr> = Vec::new();
    let mut is_answered = false;
    while found.len() < limit {
        let Some(progress) = arriving.next().await else { break };
        is_answered |= matches!(progress, Progress::Answered);
        if let Progress::Peer(provider) = progress {
            found.push(provider);
            found = merged(found);
        }
    }
    client.check_running()?;
    if found.is_empty() && limit > 0 && !is_answered { Err(Error::Unanswered) } else { Ok(found) }
}

pub(crate) async fn get_records(
    client: &Client,
    key: Vec<u8>,
    quorum: usize,
    within: Duration,
) -> Result<(Vec<Vec<u8>>, bool), Error> {
    let deadline = Instant::now() + within;
    let mut results = client.query(None, Request::GetRecord(key.clone())).await?;
    let mut values: Vec<Vec<u8>> = Vec::new();
    let (mut valid, mut is_answered) = (0, false);
    while valid < quorum {
        let Ok(Some(progress)) = timeout_at(deadline, results.next()).await else { break };
        is_answered |= matches!(progress, Progress::Answered);
        let Progress::Record(value) = progress else { continue };
        if validate(&*client.validator, &key, &value).is_ok() {
            valid += 1;
            if !values.contains(&value) {
                values.push(value);
            }
        }
    }
    values.sort_by(|a, b| client.validator.compare(&key, b, a));
    client.check_running().map(|()| (values, is_answered || valid == quorum))
}

pub(crate) async fn put_record(
    client: &Client,
    key: Vec<u8>,
    value: Vec<u8>,
) -> Result<usize, Error> {
    validate(&*client.validator, &key, &value).map_err(Error::InvalidRecord)?;
    let mut results = client.query(None, Request::PutRecord(key, value)).await?;
    let mut stored = 0;
    while let Some(progress) = results.next().await {
        match progress {
            Progress::Stored(peers) => stored += peers,
            Progress::Outdated => return Err(Error::OutdatedRecord),
            _ => {}
        }
    }
    client.check_running().map(|()| stored)
}
