//! Wants for blocks that the source does not store, but can fetch from its cluster.
//!
//! They are answered only after the lookup, because a peer that is told DONT_HAVE stops asking this node.

use std::collections::BTreeMap;

use ipfs_kit_content::limits::MAX_BLOCK_LEN_BYTES;
use ipfs_kit_core::content::bitswap::{Action, Entry, server};
use libp2p::PeerId;

use super::Behaviour;
use super::serve::Progress;

/// Wants of one peer that wait for a lookup. Further ones are answered from the store alone.
const PEER_WANTS_MAX: usize = server::PEER_WANTS_MAX;
/// Each peer has one lookup at a time, of at most so many blocks.
const LOOKUP_BLOCKS_MAX: usize = 512;
/// Peers with a lookup, which limits what other peers can ask of the masters.
const LOOKUPS_MAX: usize = 32;

/// The wants of one peer that the server has not seen yet.
#[derive(Debug, Default)]
pub(super) struct Deferred(Vec<Entry>);

impl Behaviour {
    /// Takes the wants that need a lookup out of a wantlist, whose entries have the sizes of the stored blocks.
    pub(super) fn defer(
        &mut self,
        peer: PeerId,
        full: bool,
        entries: &mut Vec<(Entry, Option<u64>)>,
    ) {
        let is_running = self.deferred.contains_key(&peer);
        if !is_running
            && (self.deferred.len() >= LOOKUPS_MAX
                || !self.source.as_ref().is_some_and(|it| it.can_fetch()))
        {
            return;
        }
        let Deferred(wants) = self.deferred.entry(peer).or_default();
        let latest =
            BTreeMap::from_iter(entries.iter().map(|(entry, _)| (entry.cid, entry.action)));
        wants.retain(|it| !full && latest.get(&it.cid) != Some(&Action::Cancel));
        let room = PEER_WANTS_MAX.saturating_sub(wants.len());
        let lacking = entries
            .extract_if(.., |(it, size)| size.is_none() && latest[&it.cid] != Action::Cancel);
        wants.extend(lacking.take(room).map(|(entry, _)| entry));
        if !is_running {
            self.look_up(peer);
        }
    }

    fn look_up(&mut self, peer: PeerId) {
        let wants = self.deferred.get(&peer).into_iter().flat_map(|it| &it.0);
        let cids = Vec::from_iter(wants.take(LOOKUP_BLOCKS_MAX).map(|it| it.cid));
        match self.source.clone().filter(|_| !cids.is_empty()) {
            Some(source) => self.batches.push(Box::pin(async move {
                let mut sizes = BTreeMap::from_iter(cids.iter().map(|cid| (*cid, None)));
                sizes.extend(
                    source.locate(cids).await.into_iter().map(|(cid, size)| (cid, Some(size))),
                );
                Progress::Located(peer, sizes)
            })),
            None => drop(self.deferred.remove(&peer)),
        }
    }

    pub(super) fn located(
        &mut self,
        peer: PeerId,
        sizes: &BTreeMap<ipfs_kit_content::cid::Cid, Option<u64>>,
    ) {
        let Some(Deferred(wants)) = self.deferred.get_mut(&peer) else { return };
        let sized = |entry: Entry| {
            (entry, sizes[&entry.cid].filter(|size| *size <= MAX_BLOCK_LEN_BYTES as u64))
        };
        let entries =
            Vec::from_iter(wants.extract_if(.., |it| sizes.contains_key(&it.cid)).map(sized));
        self.queue_wants(peer, false, entries);
        self.look_up(peer);
    }

    /// Gives wants to the server, unless their peer has gone.
    pub(super) fn queue_wants(
        &mut self,
        peer: PeerId,
        full: bool,
        entries: Vec<(Entry, Option<u64>)>,
    ) {
        let Some(sender) = self.peers.get_mut(&peer).filter(|it| it.is_active()) else { return };
        if self.source.is_some() {
            sender.missing.update(full, &entries);
        }
        self.step_server(server::Input::Wantlist { peer, full, entries });
    }
}
