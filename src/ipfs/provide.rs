//! Announces a batch of keys with a few lookups per region of the key space, instead of one per key.
//!
//! The keys are sorted by position. A lookup of the first one shows how large its region is, and a survey finds all
//! peers in it. Each of those peers then gets its keys on a single stream.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::{AsyncWriteExt, FutureExt, StreamExt, stream};
use ipfs_kit_content::cid::Cid;
use ipfs_kit_core::content::providing::keyspace::{Region, Survey, closest};
use libp2p::{PeerId, Stream};
use ring::digest::{SHA256, digest};
use tokio::sync::oneshot;
use tokio::time::timeout;

use crate::addr::{PeerAddr, Scope};
use crate::client::Client;
use crate::dht::protocol;
use crate::dht::query::{Progress, Request};
use crate::dht::store::MAX_KEY_BYTES;
use crate::error::Error;
use crate::state::Source;

#[cfg(test)]
mod tests;

const CONCURRENT_REGIONS: usize = 8;
const CONCURRENT_PEERS: usize = 20;
/// A region with fewer keys is not surveyed, because a lookup for each key is no more expensive.
const MIN_SURVEY_KEYS: usize = 3;
/// A survey usually takes one or two more lookups. Peers with crafted IDs could demand many.
const MAX_SURVEY_LOOKUPS: usize = 8;
/// Finding a key with a longer prefix takes too many hashes. This is enough for half a million DHT servers.
const MAX_GAP_BITS: u32 = 16;
/// Keys per stream, which limits memory and the time to wait for the peer.
const MAX_REGION_KEYS: usize = 16_384;
/// Keys per write, and per command to the driver.
const CHUNK_KEYS: usize = 256;
const STALL_TIMEOUT: Duration = Duration::from_secs(30);
const IDENTITY_HASH: u64 = 0;

/// The outcome of announcing a batch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Provided {
    /// Distinct multihashes in the batch, without inline ones and those that are too long for the DHT.
    pub keys: usize,
    /// Keys that reached at least one peer of the public DHT.
    pub public: usize,
    /// Keys that reached at least one peer of the LAN DHT.
    pub lan: usize,
    /// The positions of the keys that did not reach the public DHT, or the LAN DHT if none reached the former.
    pub missed: Vec<u64>,
    /// DHT lookups that it took.
    pub lookups: usize,
}

/// Where a CID lies in the DHT's key space, for listing the keys of a [`Region`].
pub fn position(cid: &Cid) -> u64 {
    position_of(&cid.hash().to_bytes())
}

fn position_of(key: &[u8]) -> u64 {
    let hash = digest(&SHA256, key);
    hash.as_ref().first_chunk::<8>().map_or(0, |bytes| u64::from_be_bytes(*bytes))
}

/// A key in `region`, in the form of a peer ID. `FIND_NODE` takes a key and hashes it, so a position will not do.
fn key_in(region: Region) -> Vec<u8> {
    let mut key = vec![0x12_u8, 0x20];
    key.resize(34, 0);
    let mut counter = 0_u64;
    while !region.contains(position_of(&key)) {
        counter += 1;
        key[2..10].copy_from_slice(&counter.to_be_bytes());
    }
    key
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    position: u64,
    multihash: Vec<u8>,
}

#[derive(Default)]
struct Tally {
    /// Positions of keys.
    delivered: BTreeSet<u64>,
    lookups: usize,
}

pub(crate) async fn provide(client: &Client, cids: Vec<Cid>) -> Result<Provided, Error> {
    let keys = sorted_keys(cids);
    let (public, lan) = futures_util::future::try_join(
        provide_to(client, Scope::Public, &keys),
        provide_to(client, Scope::Lan, &keys),
    )
    .await?;
    client.check_running()?;
    let lookups = public.lookups + lan.lookups;
    let reached = if public.delivered.is_empty() { &lan } else { &public };
    let missed =
        keys.iter().map(|key| key.position).filter(|it| !reached.delivered.contains(it)).collect();
    Ok(Provided {
        keys: keys.len(),
        public: public.delivered.len(),
        lan: lan.delivered.len(),
        missed,
        lookups,
    })
}

fn sorted_keys(cids: Vec<Cid>) -> Vec<Key> {
    let stored = cids.into_iter().filter(|cid| cid.hash().code() != IDENTITY_HASH);
    let mut keys: Vec<Key> = stored
        .map(|cid| cid.hash().to_bytes())
        .filter(|multihash| multihash.len() <= MAX_KEY_BYTES)
        .map(|multihash| Key { position: position_of(&multihash), multihash })
        .collect();
    keys.sort_unstable();
    keys.dedup();
    keys
}

async fn provide_to(client: &Client, scope: Scope, keys: &[Key]) -> Result<Tally, Error> {
    let addrs = client.ask(move |state| {
        let addrs = state.own_addrs();
        state.swarm.behaviour_mut().dht(scope).map(|dht| dht.filter.apply(&addrs))
    });
    let addrs = addrs.await?.unwrap_or_default();
    // Kubo rejects a provider without addresses, and nobody could fetch from it.
    if addrs.is_empty() || keys.is_empty() {
        return Ok(Tally::default());
    }
    let provider = PeerAddr { peer: client.id, addrs };
    let announcer = Announcer { client, scope, provider_field: provider_field(&provider) };
    announcer.store_locally(&provider, keys).await?;
    let mut total = Tally::default();
    let Some((count, region)) = announcer.first_region(keys, &mut total).await? else {
        return Ok(total);
    };
    // The first region shows how large regions are. Groups of twice that size seldom split one.
    let mut groups = Vec::new();
    let mut rest = &keys[count..];
    while let Some(first) = rest.first() {
        let group = Region::around(first.position, region.bits().saturating_sub(1));
        let (inside, after) = rest.split_at(count_in(group, rest));
        groups.push(announcer.all_regions(inside).boxed());
        rest = after;
    }
    for tally in concurrently(groups, CONCURRENT_REGIONS).await {
        let tally = tally?;
        total.delivered.extend(tally.delivered);
        total.lookups += tally.lookups;
    }
    Ok(total)
}

/// How many of the sorted `keys` are in `region`, which contains the first.
fn count_in(region: Region, keys: &[Key]) -> usize {
    keys.partition_point(|key| region.contains(key.position))
}

/// Boxed, because the compiler cannot prove that a future which holds these combinators is `Send`.
fn concurrently<'a, T: Send + 'a>(
    work: Vec<BoxFuture<'a, T>>,
    limit: usize,
) -> BoxFuture<'a, Vec<T>> {
    Box::pin(stream::iter(work).buffer_unordered(limit).collect::<Vec<T>>())
}

struct Announcer<'a> {
    client: &'a Client,
    scope: Scope,
    /// The encoded provider, which is the same in every message.
    provider_field: Vec<u8>,
}

impl Announcer<'_> {
    /// In a small network, this node may be the only server that a client can ask.
    async fn store_locally(&self, provider: &PeerAddr, keys: &[Key]) -> Result<(), Error> {
        for chunk in keys.chunks(CHUNK_KEYS) {
            let (scope, provider, chunk) = (self.scope, provider.clone(), multihashes(chunk));
            let stored = self.client.ask(move |state| {
                let dht = state.swarm.behaviour_mut().dht(scope).filter(|dht| dht.is_server());
                let Some(dht) = dht else { return false };
                dht.add_provider(&provider, chunk);
                true
            });
            if !stored.await? {
                break;
            }
        }
        Ok(())
    }

    async fn all_regions(&self, keys: &[Key]) -> Result<Tally, Error> {
        let (mut tally, mut done) = (Tally::default(), 0);
        while let Some((count, _)) = self.first_region(&keys[done..], &mut tally).await? {
            done += count;
        }
        Ok(tally)
    }

    /// Announces the first key, and usually the others of its region. Returns their number and the region, or `None`
    /// if there is no key or no peer responds.
    async fn first_region(
        &self,
        keys: &[Key],
        tally: &mut Tally,
    ) -> Result<Option<(usize, Region)>, Error> {
        let Some(first) = keys.first() else { return Ok(None) };
        let mut peers = BTreeMap::new();
        let (found, timed_out) = self.look_up(first.multihash.clone(), &mut peers, tally).await?;
        if found.is_empty() {
            return Ok(None);
        }
        let mut survey = Survey::new(first.position, &found);
        let mut count = count_in(survey.region(), keys).min(MAX_REGION_KEYS);
        if timed_out || (count < MIN_SURVEY_KEYS && !survey.is_complete()) {
            count = 1;
        }
        for _ in 0..MAX_SURVEY_LOOKUPS {
            let Some(gap) = survey.next_gap().filter(|_| count > 1) else { break };
            if gap.bits() <= MAX_GAP_BITS {
                let target = key_in(gap);
                let (found, _) = self.look_up(target.clone(), &mut peers, tally).await?;
                survey.record(gap, position_of(&target), &found);
            }
        }
        tally.delivered.extend(self.distribute(&keys[..count], peers).await);
        Ok(Some((count, survey.region())))
    }

    /// Adds the closest peers of `key` to `peers`. Returns their positions, and whether the lookup timed out.
    async fn look_up(
        &self,
        key: Vec<u8>,
        peers: &mut BTreeMap<u64, PeerAddr>,
        tally: &mut Tally,
    ) -> Result<(Vec<u64>, bool), Error> {
        tally.lookups += 1;
        let mut results = self.client.query(Some(self.scope), Request::Closest(key)).await?;
        let Some(Progress::Closest { peers: found, timed_out }) = results.next().await else {
            return Err(Error::Stopped);
        };
        let mut positions = Vec::new();
        for peer in found {
            let position = position_of(&peer.peer.to_bytes());
            positions.push(position);
            peers.insert(position, peer);
        }
        Ok((positions, timed_out))
    }

    /// Sends each key to its closest peers, and returns the positions of those that reached at least one.
    async fn distribute(&self, keys: &[Key], peers: BTreeMap<u64, PeerAddr>) -> BTreeSet<u64> {
        let shares = shares(keys, &peers);
        let mut sends = Vec::new();
        for (peer, share) in peers.into_values().zip(shares) {
            if !share.is_empty() {
                sends.push(self.send(peer, keys, share).boxed());
            }
        }
        let delivered = concurrently(sends, CONCURRENT_PEERS).await;
        delivered.into_iter().flatten().map(|index| keys[index].position).collect()
    }

    /// Sends the keys at the indexes in `share`, and returns those that arrived: all or none.
    async fn send(&self, peer: PeerAddr, keys: &[Key], share: Vec<usize>) -> Vec<usize> {
        let id = peer.peer;
        let result = self.try_send(peer, keys, &share).await;
        if let Err(error) = result {
            tracing::debug!(peer = %id, %error, "cannot send provider records");
            return Vec::new();
        }
        share
    }

    async fn try_send(&self, peer: PeerAddr, keys: &[Key], share: &[usize]) -> io::Result<()> {
        let id = peer.peer;
        self.client.dial(peer, Source::Discovered).await.map_err(io::Error::other)?;
        let mut stream = self.open(id).await?;
        for chunk in share.chunks(CHUNK_KEYS) {
            let mut messages = Vec::new();
            for index in chunk {
                add_provider(&mut messages, &keys[*index].multihash, &self.provider_field);
            }
            timeout(STALL_TIMEOUT, stream.write_all(&messages)).await??;
        }
        timeout(STALL_TIMEOUT, stream.close()).await??;
        // `ADD_PROVIDER` has no response, but the peer closes its side after it has read everything.
        let mut sink = futures_util::io::sink();
        timeout(STALL_TIMEOUT, futures_util::io::copy(stream, &mut sink)).await??;
        Ok(())
    }

    async fn open(&self, peer: PeerId) -> io::Result<Stream> {
        let ((reply, stream), protocol) = (oneshot::channel(), protocol(self.scope));
        self.client
            .tell(move |state| state.swarm.behaviour_mut().streams.open(peer, protocol, reply))
            .await
            .map_err(io::Error::other)?;
        stream.await.map_err(|_| io::Error::other("the peer accepted no DHT stream"))
    }
}

fn multihashes(keys: &[Key]) -> Vec<Vec<u8>> {
    keys.iter().map(|key| key.multihash.clone()).collect()
}

/// For each peer, the indexes of the keys that it should store.
fn shares(keys: &[Key], peers: &BTreeMap<u64, PeerAddr>) -> Vec<Vec<usize>> {
    let positions: Vec<u64> = peers.keys().copied().collect();
    let mut shares = vec![Vec::new(); peers.len()];
    for (index, key) in keys.iter().enumerate() {
        for peer in closest(key.position, &positions) {
            shares[peer].push(index);
        }
    }
    shares
}

/// The `providerPeers` field (9) of a DHT message: an `id` (1) and its `addrs` (2).
fn provider_field(provider: &PeerAddr) -> Vec<u8> {
    let (mut peer, mut encoded) = (Vec::new(), Vec::new());
    bytes_field(&mut peer, 1, &provider.peer.to_bytes());
    for addr in &provider.addrs {
        bytes_field(&mut peer, 2, &addr.to_vec());
    }
    bytes_field(&mut encoded, 9, &peer);
    encoded
}

/// Appends a length-prefixed message with the `type` (1) `ADD_PROVIDER` and a `key` (2).
fn add_provider(out: &mut Vec<u8>, key: &[u8], provider_field: &[u8]) {
    let mut message = vec![1 << 3, 2];
    bytes_field(&mut message, 2, key);
    message.extend_from_slice(provider_field);
    length_prefixed(out, &message);
}

fn bytes_field(out: &mut Vec<u8>, number: u8, bytes: &[u8]) {
    out.push((number << 3) | 2);
    length_prefixed(out, bytes);
}

fn length_prefixed(out: &mut Vec<u8>, bytes: &[u8]) {
    let mut buffer = unsigned_varint::encode::usize_buffer();
    out.extend_from_slice(unsigned_varint::encode::usize(bytes.len(), &mut buffer));
    out.extend_from_slice(bytes);
}
