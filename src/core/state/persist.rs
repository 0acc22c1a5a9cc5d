//! The state as bytes: a sequence of bounded pieces, so that a large state never needs one large buffer.

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};

use super::versions::{Shard, Stamp};
use super::{Claimed, Claims, ClusterState, Pins, Shared, Slot, TokenRecord, Window};
use crate::accounts::activity;
use crate::claim::{ClaimId, Source};
use crate::cluster::delta::SetHash;
use crate::codec::{self, Kind};
use crate::id::{Cid, ClusterId, NodeId, PeerKey, TokenId};
use crate::index::ShardId;
use crate::layout::{Layout, LayoutId};
use crate::level::Feature;
use crate::member::Member;
use crate::pin::SharedPin;
use crate::records::TableId;
use crate::remote::catalog::CatalogPart;
use crate::setting::Setting;
use crate::task::TaskId;
use crate::task::row::{SavedBatching, Task};

/// Items in one piece.
const PIECE_ITEMS_MAX: usize = 1024;
/// Deduplication windows in one piece: each holds thousands of outcomes.
const PIECE_WINDOWS_MAX: usize = 64;
/// Bytes of one piece, envelope included.
const PIECE_BYTES_MAX: usize = 256 * 1024 * 1024;

#[derive(Serialize, Deserialize)]
pub(crate) enum Piece {
    Head {
        cluster: Option<ClusterId>,
        epoch: u64,
        index: u64,
        clock_ms: u64,
        next_node: u64,
        hash: SetHash,
    },
    Members(Vec<Member>),
    Removed(Vec<(PeerKey, NodeId)>),
    Tokens(Vec<(TokenId, TokenRecord)>),
    Windows(Vec<(NodeId, Window)>),
    Pins(Vec<SharedPin>),
    /// The last piece; without it the bytes were cut.
    End {
        /// BLAKE3 of all pieces before: the set hash covers rows of tables only.
        digest: [u8; 32],
    },
    Settings(Vec<Setting>),
    /// Who claims roots, where it is not the cluster alone.
    Claims {
        /// The highest number that was given out.
        last: ClaimId,
        roots: Vec<(Cid, Claimed)>,
    },
    /// Whom the tokens for several nodes admitted.
    SharedTokens(Vec<(TokenId, Shared)>),
    /// Tasks, once there has been one.
    Tasks {
        /// The highest number that was given out.
        last: TaskId,
        rows: Vec<(TaskId, Task)>,
    },
    /// The stamps of the pins, in their order.
    Stamps {
        /// How many came before.
        first: u32,
        stamps: Vec<Stamp>,
    },
    Shard(ShardId, Shard),
    /// Before the claims, whose ledgers are derived from them.
    Sizes(Vec<(Cid, u64)>),
    Activity(Vec<activity::Entry>),
    Remote(CatalogPart),
    /// A task that runs in batches; it is not among the [`Piece::Tasks`].
    BatchedTask(TaskId, Box<Task>, SavedBatching),
    /// Before the claims: their sources, where these are not implied.
    Sources(Vec<((Cid, ClaimId), Source)>),
    /// The root of a successor, and the root and id of a replaced claim that waits for it.
    Replaced(Vec<(Cid, (Cid, ClaimId))>),
    /// Before the pins: the positions of those whose content was lost or never found.
    Stranded(Vec<u32>),
    /// Before the pins: the positions and measured sizes of the verified ones, which are not in [`Piece::Sizes`].
    VerifiedSizes(Vec<(u32, u64)>),
    /// The positions of the pins that have never had a complete replica.
    NeverComplete(Vec<u32>),
    ReceiptsFrom(u64),
    /// After the pins.
    Layout(LayoutId, Box<Layout>),
}

/// Why a saved state could not be read. Nothing was changed; take an older checkpoint or a snapshot.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// A piece could not be decoded.
    #[error("part of the saved state can't be read")]
    Piece(#[from] codec::Error),
    /// The bytes end before the last piece.
    #[error("the saved state is truncated")]
    CutOff,
    /// The bytes or the items do not add up to what was recorded.
    #[error("the saved state does not match its hash")]
    HashMismatch,
}

/// The state at one log index, to be saved on another thread. It lacks the derived indexes, so it answers no queries.
pub struct Snapshot(ClusterState);

impl Snapshot {
    /// Writes the state piece by piece into `sink`, each behind its length as four little-endian bytes.
    pub fn save<E>(&self, sink: impl FnMut(&[u8]) -> Result<(), E>) -> Result<(), E> {
        self.0.save(sink)
    }

    /// The same without the keys of sites.
    #[must_use]
    pub fn without_site_keys(mut self) -> Self {
        let keys = self.0.records().after(TableId::SITE_KEYS, "");
        for key in Vec::from_iter(keys.map(|row| row.key.clone())) {
            // Removals are never refused.
            let _ = self.0.remove_record(TableId::SITE_KEYS, key, &mut Vec::new());
        }
        self
    }

    /// The same without join tokens and the memory of requests.
    #[must_use]
    pub fn without_tokens(self) -> Self {
        let (tokens, shared_tokens, windows) = Default::default();
        Self(ClusterState { tokens, shared_tokens, windows, ..self.0 })
    }
}

impl ClusterState {
    /// It shares the pins, their claims and their remote copies with this state.
    pub fn snapshot(&self) -> Snapshot {
        let mut saved = Self {
            members: self.members.clone(),
            removed: self.removed.clone(),
            tokens: self.tokens.clone(),
            shared_tokens: self.shared_tokens.clone(),
            pins: self.pins.clone(),
            claims: Claims {
                last: self.claims.last,
                roots: self.claims.roots.clone(),
                replaced: self.claims.replaced.clone(),
                sizes: self.claims.sizes.clone(),
                ..Claims::default()
            },
            settings: self.settings.clone(),
            tasks: self.tasks.clone(),
            versions: self.versions.clone(),
            windows: self.windows.clone(),
            activity: self.activity.clone(),
            remotes: self.remotes.without_derived(),
            layouts: self.layouts.without_derived(),
            never_complete: self.never_complete.clone(),
            holdings: Default::default(),
            counters: Default::default(),
            naming_remotes: Default::default(),
            expiries: Default::default(),
            events: Default::default(),
            ..*self
        };
        saved.counters.stranded.clone_from(&self.counters.stranded);
        Snapshot(saved)
    }

    fn save<E>(&self, mut sink: impl FnMut(&[u8]) -> Result<(), E>) -> Result<(), E> {
        let mut hasher = blake3::Hasher::new();
        let mut put = |piece: &Piece| {
            let bytes = codec::seal(Kind::State, piece);
            hasher.update(&bytes);
            write_piece(&bytes, &mut sink)
        };
        put(&Piece::Head {
            cluster: self.cluster,
            epoch: self.epoch,
            index: self.index,
            clock_ms: self.clock_ms,
            next_node: self.next_node,
            hash: self.hash,
        })?;
        put_chunks(self.members.values().cloned(), PIECE_ITEMS_MAX, Piece::Members, &mut put)?;
        put_chunks(
            self.removed.iter().map(|(k, v)| (*k, *v)),
            PIECE_ITEMS_MAX,
            Piece::Removed,
            &mut put,
        )?;
        put_chunks(
            self.tokens.iter().map(|(k, v)| (*k, v.clone())),
            PIECE_ITEMS_MAX,
            Piece::Tokens,
            &mut put,
        )?;
        put_chunks(
            self.windows.iter().map(|(k, v)| (*k, v.clone())),
            PIECE_WINDOWS_MAX,
            Piece::Windows,
            &mut put,
        )?;
        // In the order of the roots: a pin's number differs from master to master.
        let slots = Vec::from_iter(self.pins.slots_after(None));
        self.save_pins(&slots, &mut put)?;
        // None at the first level, whose programs don't know this piece.
        put_chunks(self.settings.values().cloned(), PIECE_ITEMS_MAX, Piece::Settings, &mut put)?;
        self.save_claims(&slots, &mut put)?;
        put_chunks(
            self.shared_tokens.iter().map(|(k, v)| (*k, v.clone())),
            PIECE_ITEMS_MAX,
            Piece::SharedTokens,
            &mut put,
        )?;
        self.save_tasks(&mut put)?;
        self.save_versions(&slots, &mut put)?;
        put_chunks(self.activity.0.iter().cloned(), PIECE_ITEMS_MAX, Piece::Activity, &mut put)?;
        self.remotes.parts().try_for_each(|part| put(&Piece::Remote(part)))?;
        self.layouts
            .iter()
            .try_for_each(|(id, it)| put(&Piece::Layout(id, Box::new(it.clone()))))?;
        if self.receipts_from > 0 {
            put(&Piece::ReceiptsFrom(self.receipts_from))?;
        }
        let end = Piece::End { digest: *hasher.finalize().as_bytes() };
        write_piece(&codec::seal(Kind::State, &end), &mut sink)
    }

    fn save_pins<E>(
        &self,
        slots: &[Slot],
        put: &mut impl FnMut(&Piece) -> Result<(), E>,
    ) -> Result<(), E> {
        let verified = |(at, slot): (u32, &Slot)| Some((at, self.claims.sizes.verified(*slot)?));
        let verified = (0..).zip(slots).filter_map(verified);
        put_chunks(verified, PIECE_ITEMS_MAX, Piece::VerifiedSizes, &mut *put)?;
        let positions = |set: &roaring::RoaringBitmap| {
            Vec::from_iter(
                (0..).zip(slots).filter(|(_, slot)| set.contains(slot.0)).map(|(at, _)| at),
            )
            .into_iter()
        };
        put_chunks(
            positions(&self.never_complete),
            PIECE_ITEMS_MAX,
            Piece::NeverComplete,
            &mut *put,
        )?;
        if self.level().has(Feature::FullHealth) {
            put_chunks(
                positions(&self.counters.stranded),
                PIECE_ITEMS_MAX,
                Piece::Stranded,
                &mut *put,
            )?;
        }
        put_chunks(self.pins.values().cloned(), PIECE_ITEMS_MAX, Piece::Pins, &mut *put)
    }

    fn save_claims<E>(
        &self,
        slots: &[Slot],
        put: &mut impl FnMut(&Piece) -> Result<(), E>,
    ) -> Result<(), E> {
        let last = self.claims.last;
        let cid = |slot: &Slot| self.pins.at(*slot).map(SharedPin::cid);
        let sizes = slots.iter().filter_map(|slot| {
            let size = self
                .claims
                .sizes
                .get(*slot)
                .filter(|_| self.claims.sizes.unverified.contains(slot.0))?;
            Some((cid(slot)?, size))
        });
        put_chunks(sizes, PIECE_ITEMS_MAX, Piece::Sizes, &mut *put)?;
        let roots = slots
            .iter()
            .filter_map(|slot| self.claims.roots.get(slot).and_then(|of| Some((cid(slot)?, of))));
        let sources = roots.clone().flat_map(|(cid, claimed)| {
            claimed
                .explicit_sources()
                .into_iter()
                .map(move |(id, source)| ((cid.clone(), id), source))
        });
        put_chunks(sources, PIECE_ITEMS_MAX, Piece::Sources, &mut *put)?;
        let replaced = self.claims.replaced.iter();
        let replaced =
            replaced.flat_map(|(new, old)| old.iter().map(|old| (new.clone(), old.clone())));
        put_chunks(replaced, PIECE_ITEMS_MAX, Piece::Replaced, &mut *put)?;
        let (mut piece, mut claims) = (Vec::new(), 0);
        for (cid, claimed) in roots {
            claims += claimed.count();
            piece.push((cid, claimed.clone()));
            if claims >= PIECE_ITEMS_MAX {
                put(&Piece::Claims { last, roots: std::mem::take(&mut piece) })?;
                claims = 0;
            }
        }
        // Without any claim there may have been some.
        let is_missing =
            !piece.is_empty() || (self.claims.roots.is_empty() && last != ClaimId::default());
        if is_missing { put(&Piece::Claims { last, roots: piece }) } else { Ok(()) }
    }

    fn save_tasks<E>(&self, put: &mut impl FnMut(&Piece) -> Result<(), E>) -> Result<(), E> {
        let last = self.tasks.last;
        let (mut rows, mut items) = (Vec::new(), 0);
        for (id, entry) in self.tasks.after(TaskId::default()) {
            if let Some(saved) = entry.task.saved_batching() {
                put(&Piece::BatchedTask(id, Box::new(entry.task.clone()), saved))?;
                continue;
            }
            items += entry.task.items.len();
            rows.push((id, entry.task.clone()));
            if items >= PIECE_ITEMS_MAX {
                put(&Piece::Tasks { last, rows: std::mem::take(&mut rows) })?;
                items = 0;
            }
        }
        if last == TaskId::default() { Ok(()) } else { put(&Piece::Tasks { last, rows }) }
    }

    fn save_versions<E>(
        &self,
        slots: &[Slot],
        put: &mut impl FnMut(&Piece) -> Result<(), E>,
    ) -> Result<(), E> {
        if !self.level().has(Feature::Index) {
            return Ok(());
        }
        let firsts = (0..).step_by(PIECE_ITEMS_MAX);
        for (slots, first) in slots.chunks(PIECE_ITEMS_MAX).zip(firsts) {
            let stamps = slots.iter().map(|slot| self.versions.stamp(*slot)).collect();
            put(&Piece::Stamps { first, stamps })?;
        }
        let mut shards = ShardId::all().zip(&self.versions.shards);
        shards.try_for_each(|(id, shard)| put(&Piece::Shard(id, shard.clone())))
    }

    /// The whole saved state in memory.
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut out = Vec::new();
        let Ok(()) = self.snapshot().save(|bytes| {
            out.extend_from_slice(bytes);
            Ok::<(), std::convert::Infallible>(())
        });
        #[cfg(test)]
        {
            let mut rest = &out[..];
            let same = self.save(|bytes| {
                rest.split_off(..bytes.len()).filter(|it| *it == bytes).map(drop).ok_or(())
            });
            assert!(same.is_ok(), "the snapshot lacks something that is saved");
        }
        out
    }

    /// Reads what [`ClusterState::to_bytes`] wrote.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, LoadError> {
        let mut loader = Loader::default();
        loader.push(bytes)?;
        loader.finish()
    }
}

fn write_piece<E>(piece: &[u8], sink: &mut impl FnMut(&[u8]) -> Result<(), E>) -> Result<(), E> {
    let len_bytes = u32::try_from(piece.len())
        .expect("a piece holds 1024 items, each far below a megabyte by the limits");
    sink(&len_bytes.to_le_bytes())?;
    sink(piece)
}

fn put_chunks<T, E>(
    items: impl Iterator<Item = T>,
    items_max: usize,
    piece: impl Fn(Vec<T>) -> Piece,
    put: &mut impl FnMut(&Piece) -> Result<(), E>,
) -> Result<(), E> {
    let mut chunk = Vec::new();
    for item in items {
        chunk.push(item);
        if chunk.len() == items_max {
            put(&piece(std::mem::take(&mut chunk)))?;
        }
    }
    if chunk.is_empty() { Ok(()) } else { put(&piece(chunk)) }
}

/// Reads a saved state from chunks of any size.
#[derive(Default)]
pub struct Loader {
    state: ClusterState,
    older: Pins,
    claimed: SetHash,
    sources: BTreeMap<(Cid, ClaimId), Source>,
    /// Those of pins that have not been read yet.
    sizes: VecDeque<(u32, u64)>,
    pending: Vec<u8>,
    hasher: blake3::Hasher,
    ended: bool,
}

impl Loader {
    /// For a state that is to replace `older`. The pins that they have in common are in memory only once.
    pub fn replacing(older: &ClusterState) -> Self {
        Self { older: older.pins.clone(), ..Self::default() }
    }

    /// Takes the next bytes. After an error the loader is useless.
    pub fn push(&mut self, bytes: &[u8]) -> Result<(), LoadError> {
        self.pending.extend_from_slice(bytes);
        let mut used = 0;
        while let Some((length, rest)) = self.pending[used..].split_first_chunk::<4>() {
            let len_bytes = u32::from_le_bytes(*length) as usize;
            if len_bytes > PIECE_BYTES_MAX {
                return Err(LoadError::Piece(codec::Error::TooLarge {
                    kind: Kind::State,
                    len_bytes,
                    limit_bytes: PIECE_BYTES_MAX,
                }));
            }
            let Some(piece) = rest.get(..len_bytes) else { break };
            used += 4 + len_bytes;
            match codec::open(Kind::State, piece, PIECE_BYTES_MAX)? {
                _ if self.ended => return Err(LoadError::HashMismatch),
                Piece::End { digest } if self.hasher.finalize() == digest => self.ended = true,
                Piece::End { .. } => return Err(LoadError::HashMismatch),
                item => {
                    self.hasher.update(piece);
                    take(self, item);
                }
            }
        }
        self.pending.drain(..used);
        Ok(())
    }

    /// Checks that everything came and belongs together.
    pub fn finish(self) -> Result<ClusterState, LoadError> {
        if !self.ended || !self.pending.is_empty() {
            return Err(LoadError::CutOff);
        }
        let mut state = self.state;
        let none = SetHash::default();
        let members = state.members.values().map(|member| SetHash::of(Some(member)));
        let settings = state.settings.values().map(|setting| SetHash::of(Some(setting)));
        let rows = members.chain(settings);
        state.hash = rows.fold(state.hash, |sum, row| sum.replace(none, row));
        if state.hash != self.claimed {
            return Err(LoadError::HashMismatch);
        }
        state.derive_remotes();
        state.begin_events();
        Ok(state)
    }
}

fn take_pin(state: &mut ClusterState, sizes: &mut VecDeque<(u32, u64)>, pin: SharedPin) {
    let (read, hash) = (pin.read(), SetHash::of(Some(&pin)));
    let (slot, twice) = state.pins.insert(pin);
    // Two pins of one root have two hashes, and one of them is missing in the sum.
    state.hash = state.hash.replace(SetHash::of(twice.as_ref()), hash);
    let size = sizes.pop_front_if(|(at, _)| *at == slot.0).map(|(_, size)| size);
    state.claims.sizes.set(slot, size);
    state.claims.sizes.unverified.extend(size.is_none().then_some(slot.0));
    state.counters.change(slot, None, Some(&read), size);
    state.index_pin(slot, &read);
    state.touch(slot, &read.spec.cid, Some(&read), Some(&read));
}

fn take(Loader { state, older, claimed, sources, sizes, .. }: &mut Loader, piece: Piece) {
    match piece {
        Piece::Head { cluster, epoch, index, clock_ms, next_node, hash } => {
            state.cluster = cluster;
            state.epoch = epoch;
            state.index = index;
            state.clock_ms = clock_ms;
            state.next_node = next_node;
            state.versions.reset(index);
            *claimed = hash;
        }
        Piece::Members(items) => state.members.extend(items.into_iter().map(|m| (m.id, m))),
        Piece::Removed(items) => state.removed.extend(items),
        Piece::Tokens(items) => state.tokens.extend(items),
        Piece::Windows(items) => {
            let weighed = |(node, window): (NodeId, Window)| (node, window.weighed());
            state.windows.extend(items.into_iter().map(weighed));
        }
        Piece::Pins(items) => {
            for pin in items {
                let shared = older.get(&pin.cid()).filter(|old| **old == pin).cloned();
                take_pin(state, sizes, shared.unwrap_or(pin));
            }
        }
        Piece::Settings(items) => state.settings.extend(items.into_iter().map(|s| (s.key(), s))),
        Piece::Claims { last, roots } => {
            state.claims.last = last;
            for (cid, mut claimed) in roots {
                claimed.load_sources(|id| sources.get(&(cid.clone(), id)).copied());
                if let Some((slot, pin)) = state.pin_at(&cid) {
                    state.claims.restore(slot, claimed, &pin);
                    state.touch(slot, &cid, Some(&pin), Some(&pin));
                }
            }
        }
        Piece::SharedTokens(items) => state.shared_tokens.extend(items),
        Piece::Tasks { last, rows } => {
            state.tasks.last = last;
            rows.into_iter().for_each(|(id, task)| state.tasks.insert(id, task));
        }
        Piece::BatchedTask(id, task, saved) => state.tasks.insert(id, task.with_batching(saved)),
        Piece::Stamps { first, stamps } => {
            // Pins that are loaded get their numbers in the order in which they were saved.
            for (slot, stamp) in (first..state.pins.len() as u32).zip(stamps) {
                *state.versions.stamp_mut(Slot(slot)) = stamp;
            }
        }
        Piece::Shard(id, shard) => state.versions.restore(id, shard),
        Piece::Sizes(sizes) => {
            let known = |(cid, size): (Cid, u64)| Some((state.pins.slot(&cid)?, size));
            let sizes: Vec<(Slot, u64)> = sizes.into_iter().filter_map(known).collect();
            sizes.into_iter().for_each(|(slot, size)| state.set_size(slot, Some(size)));
        }
        Piece::VerifiedSizes(items) => sizes.extend(items),
        Piece::Activity(items) => items.into_iter().for_each(|entry| state.activity.push(entry)),
        Piece::Remote(part) => state.remotes.load(part),
        Piece::Stranded(slots) => state.counters.stranded.extend(slots),
        Piece::Layout(id, layout) => state.load_layout(id, *layout),
        Piece::ReceiptsFrom(index) => state.receipts_from = index,
        Piece::NeverComplete(slots) => state.never_complete.extend(slots),
        Piece::Sources(items) => sources.extend(items),
        Piece::Replaced(items) => {
            for (new, old) in items {
                state.claims.replaced.entry(new).or_default().insert(old);
            }
        }
        Piece::End { .. } => {}
    }
}
