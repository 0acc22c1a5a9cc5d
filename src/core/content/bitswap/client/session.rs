//! One session: its sources, the wants that each of them could be asked for, and the search for more sources.

use std::collections::{BTreeMap, BTreeSet};

use super::peer::Peer;
use super::want::{Want, WantId};
use crate::id::ParsedCid;

pub(super) const SOURCES_MAX: usize = 8;
const PROVIDERS_MAX: usize = 32;
/// After so many DONT_HAVEs in a row, a source is asked only for what the others lack.
const MISSES_MAX: u64 = 16;
/// The assumed block size before any has arrived: Kubo's default chunk.
const BLOCK_BYTES_INITIAL: u64 = 256 << 10;
/// How long connected peers have to answer before the first provider search. It doubles with each search.
const SEARCH_DELAY_MS: u64 = 1_000;
const SEARCH_DELAY_MAX_MS: u64 = 60_000;

#[derive(Clone, Debug, Default)]
pub(super) struct Source {
    /// The wants without an owner that this peer has not refused.
    pub(super) queue: BTreeSet<WantId>,
    /// DONT_HAVEs since its last block.
    pub(super) misses: u64,
}

#[derive(Clone, Debug)]
pub(super) struct Session<P> {
    pub(super) wants: BTreeSet<WantId>,
    /// All of them are connected.
    pub(super) sources: BTreeMap<P, Source>,
    /// Peers that become sources when they connect.
    pub(super) providers: BTreeSet<P>,
    /// Wants without an owner that are in no source's queue.
    pub(super) orphans: BTreeSet<WantId>,
    /// The orphans that are currently broadcast.
    pub(super) probed: BTreeSet<WantId>,
    /// Where the rotation of broadcasts through the orphans continues.
    next_probe: WantId,
    /// The first block that was wanted.
    pub(super) root: Option<ParsedCid>,
    /// Applies only while there is no `root`.
    pub(super) expires_ms: u64,
    pub(super) search_at_ms: Option<u64>,
    /// Searches since the session last made progress without orphans.
    pub(super) searches: u32,
    /// The expected size of the next block.
    pub(super) block_bytes: u64,
}

impl<P: Copy + Ord> Session<P> {
    pub(super) fn new(expires_ms: u64) -> Self {
        Self {
            wants: BTreeSet::new(),
            sources: BTreeMap::new(),
            providers: BTreeSet::new(),
            orphans: BTreeSet::new(),
            probed: BTreeSet::new(),
            next_probe: 0,
            root: None,
            expires_ms,
            search_at_ms: None,
            searches: 0,
            block_bytes: BLOCK_BYTES_INITIAL,
        }
    }

    /// Puts a want into the queues in which it belongs, and removes it from the others.
    pub(super) fn place(&mut self, id: WantId, want: &Want<P>) {
        let mut is_orphan = want.owner.is_none();
        for (peer, source) in &mut self.sources {
            if want.owner.is_none() && want.may_request(peer) {
                source.queue.insert(id);
                is_orphan = false;
            } else {
                source.queue.remove(&id);
            }
        }
        if is_orphan {
            self.orphans.insert(id);
        } else {
            self.orphans.remove(&id);
            self.probed.remove(&id);
        }
    }

    pub(super) fn place_all(&mut self, wants: &BTreeMap<WantId, Want<P>>) {
        for id in self.wants.clone() {
            if let Some(want) = wants.get(&id) {
                self.place(id, want);
            }
        }
    }

    pub(super) fn forget(&mut self, id: WantId) {
        self.wants.remove(&id);
        self.orphans.remove(&id);
        self.probed.remove(&id);
        for source in self.sources.values_mut() {
            source.queue.remove(&id);
        }
    }

    pub(super) fn add_provider(&mut self, peer: P) {
        if self.providers.len() == PROVIDERS_MAX {
            self.providers.pop_first();
        }
        self.providers.insert(peer);
    }

    /// Returns whether the sources changed. A full set changes only if it lacks some block, or has a stalled peer: peers
    /// that say HAVE and send nothing would otherwise keep out one that has the content.
    pub(super) fn add_source(
        &mut self,
        peer: P,
        may_replace: bool,
        peers: &BTreeMap<P, Peer>,
    ) -> bool {
        if self.sources.contains_key(&peer) {
            return false;
        }
        if self.sources.len() == SOURCES_MAX {
            let is_stalled = |id: &P| peers.get(id).is_some_and(|peer| peer.is_stalled);
            let worst =
                self.sources.iter().max_by_key(|(id, source)| (is_stalled(id), source.misses));
            let is_needed =
                |worst: &P| !self.orphans.is_empty() || (is_stalled(worst) && !is_stalled(&peer));
            let Some(worst) = worst.map(|(id, _)| *id).filter(|id| may_replace && is_needed(id))
            else {
                return false;
            };
            self.sources.remove(&worst);
        }
        self.sources.insert(peer, Source::default());
        true
    }

    pub(super) fn record_block(&mut self, from: P, bytes: u64) {
        // The estimate limits bytes in flight, so it rises at once and falls slowly.
        self.block_bytes = bytes.max((self.block_bytes * 7 + bytes) / 8);
        if let Some(source) = self.sources.get_mut(&from) {
            source.misses = 0;
        }
        if self.orphans.is_empty() {
            self.searches = 0;
            self.search_at_ms = None;
        }
    }

    /// The source that would deliver soonest among those with free capacity, and the want to send it.
    pub(super) fn choose(
        &self,
        peers: &BTreeMap<P, Peer>,
        total_bytes: u64,
    ) -> Option<(P, WantId)> {
        let candidates = self
            .sources
            .iter()
            .filter_map(|(id, source)| Some((*id, source, peers.get(id)?, *source.queue.first()?)));
        let is_reliable =
            |source: &Source, peer: &Peer| source.misses < MISSES_MAX && !peer.is_stalled;
        let has_reliable = candidates.clone().any(|(_, source, peer, _)| is_reliable(source, peer));
        candidates
            .filter(|(_, source, peer, _)| !has_reliable || is_reliable(source, peer))
            .filter(|(_, _, peer, _)| peer.has_capacity(self.block_bytes, total_bytes))
            .min_by_key(|(_, source, peer, _)| peer.expected_us().saturating_mul(source.misses + 1))
            .map(|(id, _, _, want)| (id, want))
    }

    /// Selects more orphans for broadcast, until `limit` are selected, and returns the new ones.
    pub(super) fn select_probes(&mut self, limit: usize) -> Vec<WantId> {
        let count = limit.min(self.orphans.len()).saturating_sub(self.probed.len());
        let (ahead, behind) = (self.next_probe.., ..self.next_probe);
        let rotation = self.orphans.range(ahead).chain(self.orphans.range(behind));
        let selected: Vec<WantId> =
            rotation.filter(|id| !self.probed.contains(*id)).take(count).copied().collect();
        self.next_probe = selected.last().map_or(self.next_probe, |id| id + 1);
        self.probed.extend(selected.iter().copied());
        selected
    }

    /// Advances the search timer. Returns the orphan to search for if a search is due.
    pub(super) fn search_due(&mut self, now_ms: u64, has_peers: bool) -> Option<WantId> {
        let is_due = self.search_at_ms.take_if(|at_ms| *at_ms <= now_ms).is_some();
        let orphan = *self.probed.first().or(self.orphans.first())?;
        let is_due = is_due || (!has_peers && self.searches == 0);
        if is_due {
            self.searches = self.searches.saturating_add(1);
            // Blocks that nobody has must not keep the others from being broadcast.
            self.probed.clear();
        }
        if is_due || self.search_at_ms.is_none() {
            let delay_ms = (SEARCH_DELAY_MS << self.searches.min(16)).min(SEARCH_DELAY_MAX_MS);
            self.search_at_ms = Some(now_ms + delay_ms);
        }
        is_due.then_some(orphan)
    }
}
