//! What users do to the local tiers: list, fill, move and evict. All of it blocks, and belongs on a work lane.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use ipfs_kit_content::cid::{verify, versions};
use ipfs_kit_content::walk::{DagWalk, WalkError};
use ipfs_kit_core::cache::figures::{Amount, LocalTier};
use ipfs_kit_core::cache::heat::Heat;
use ipfs_kit_core::cache::memory::Reason;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::CacheList;
use ipfs_kit_store::blocks::GetError;
use ipfs_kit_store::disk::DiskError;

use super::Tiers;
use super::memory::OVERHEAD_BYTES;
use crate::content::fetched::LEAVES;

/// Why a tier is not as it was asked to be. What a move was to move is still where it was.
#[derive(Debug, thiserror::Error)]
pub enum PlaceError {
    /// The blocks are more than the tier holds.
    #[error("it exceeds the {max_bytes} bytes of {}", .tier.setting())]
    TooLarge {
        /// The tier.
        tier: LocalTier,
        /// Its bound.
        max_bytes: u64,
    },
    /// The file system has no room to spare.
    #[error("the remaining disk space is reserved for pinned content")]
    NoRoom,
    /// Blocks were evicted or found damaged before the last one had come.
    #[error("{0} was evicted before all of it was cached")]
    Displaced(Cid),
    /// The target did not give back what it was given.
    #[error("{0} could not be read back from the cache")]
    Unverified(Cid),
    /// The disk failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The DAG breaks the rules.
    #[error(transparent)]
    Walk(#[from] WalkError),
}

/// Blocks that are being put into a tier. Dropping it leaves them in both.
pub struct Placing {
    to: LocalTier,
    /// Those that were verified there, with their lengths; no more than the tier holds.
    placed: BTreeMap<Cid, u64>,
    cost_bytes: u64,
}

impl Placing {
    /// None so far.
    pub fn new(to: LocalTier) -> Self {
        Self { to, placed: BTreeMap::new(), cost_bytes: 0 }
    }

    /// Puts a block there, reads it back and checks it against its CID.
    pub fn put(&mut self, tiers: &Tiers, cid: Cid, bytes: Bytes) -> Result<(), PlaceError> {
        if self.placed.contains_key(&cid) {
            return Ok(());
        }
        let (now_ms, len_bytes) = (tiers.now_ms(), bytes.len() as u64);
        self.cost_bytes += match self.to {
            LocalTier::Memory => len_bytes + OVERHEAD_BYTES,
            LocalTier::Disk => tiers.disk.ledger.read(|ledger| ledger.cost_bytes(len_bytes)),
        };
        let max_bytes = tiers.held(self.to).max_bytes;
        if self.cost_bytes > max_bytes {
            return Err(PlaceError::TooLarge { tier: self.to, max_bytes });
        }
        match self.to {
            LocalTier::Memory => {
                let heat = tiers.disk.entry(&cid).map_or(Heat::first(now_ms), |entry| entry.heat);
                tiers.put_in_memory(cid.clone(), bytes, heat, Reason::Wanted);
            }
            LocalTier::Disk => {
                // Drops a damaged file, which would pass for the block.
                tiers.disk.get(&cid);
                if !tiers.disk.put_wanted(now_ms, &cid, &bytes)? {
                    return Err(PlaceError::NoRoom);
                }
            }
        }
        if tiers.verified(self.to, &cid).is_none() {
            return Err(PlaceError::Unverified(cid));
        }
        self.placed.insert(cid, len_bytes);
        Ok(())
    }

    /// The same for a block that is cached. One that is in the target already must stay there like the others.
    pub fn copy(&mut self, tiers: &Tiers, cid: Cid) -> Result<(), PlaceError> {
        let cached =
            [self.to.other(), self.to].into_iter().find_map(|tier| tiers.verified(tier, &cid));
        match cached.or_else(|| tiers.in_passing(&cid)) {
            Some(bytes) => self.put(tiers, cid, bytes),
            None => Err(PlaceError::Displaced(cid)),
        }
    }

    /// What is there in the end, unless later blocks or readers have displaced some of it.
    pub fn arrived(&self, tiers: &Tiers) -> Result<Amount, PlaceError> {
        match self.placed.keys().find(|cid| !tiers.has(self.to, cid)) {
            Some(cid) => Err(PlaceError::Displaced(cid.clone())),
            None => {
                Ok(Amount { blocks: self.placed.len() as u64, bytes: self.placed.values().sum() })
            }
        }
    }

    /// Ends a move: what has arrived leaves the other tier.
    pub fn drop_sources(self, tiers: &Tiers) -> Result<Amount, PlaceError> {
        let arrived = self.arrived(tiers)?;
        tiers.remove(self.to.other(), |cid| self.placed.contains_key(cid))?;
        Ok(arrived)
    }
}

/// One tier, or both.
fn chosen(tier: Option<LocalTier>) -> impl Iterator<Item = LocalTier> {
    LocalTier::ALL.into_iter().filter(move |each| tier.is_none_or(|tier| tier == *each))
}

impl Tiers {
    /// The hottest blocks of a tier, or of both.
    pub fn list(&self, tier: Option<LocalTier>, limit: usize) -> CacheList {
        let now_ms = self.now_ms();
        let hottest = |tier| match tier {
            LocalTier::Memory => self.memory.hottest(now_ms, limit),
            LocalTier::Disk => self.disk.hottest(now_ms, limit),
        };
        let mut items: Vec<_> = chosen(tier).flat_map(hottest).collect();
        items.sort_by(|one, other| other.heat.total_cmp(&one.heat));
        items.truncate(limit);
        CacheList { items, total: chosen(tier).map(|tier| self.held(tier).blocks).sum() }
    }

    /// The cached blocks at and below a root, as far as blocks on this node lead to them. A block may be cached under
    /// either version of its CID.
    pub fn below(&self, root: &Cid) -> Result<BTreeSet<Cid>, PlaceError> {
        let mut walk = DagWalk::new([root.to_cid()], LEAVES)?;
        let mut cached = BTreeSet::new();
        while let Some(link) = walk.next(1).pop() {
            let mut block = None;
            for cid in versions(&link).map(Cid::from) {
                if block.is_none() && !cid.is_raw() {
                    block = self.anywhere(&cid)?;
                }
                if self.in_passing(&cid).is_some() || self.has(LocalTier::Disk, &cid) {
                    cached.insert(cid);
                }
            }
            match block {
                Some(block) => walk.visited(&link, Some(&block))?,
                None => walk.skip(&link)?,
            }
        }
        Ok(cached)
    }

    /// Drops a DAG, or everything, from a tier or from both. A block that was in both counts twice.
    pub fn evict(&self, root: Option<&Cid>, tier: Option<LocalTier>) -> Result<Amount, PlaceError> {
        let named = root.map(|root| self.below(root)).transpose()?;
        if tier != Some(LocalTier::Disk) {
            self.ahead.write(|ahead| match &named {
                Some(named) => named.iter().for_each(|cid| ahead.waste(cid)),
                None => ahead.clear(),
            });
        }
        chosen(tier).try_fold(Amount::default(), |sum, tier| {
            let gone =
                self.remove(tier, |cid| named.as_ref().is_none_or(|all| all.contains(cid)))?;
            Ok(Amount { blocks: sum.blocks + gone.blocks, bytes: sum.bytes + gone.bytes })
        })
    }

    fn anywhere(&self, cid: &Cid) -> Result<Option<Bytes>, DiskError> {
        match self.store.get(cid.to_cid()) {
            Ok(None) | Err(GetError::Corrupt { .. }) => {
                Ok(self.in_passing(cid).or_else(|| self.disk.get(cid)))
            }
            Ok(stored) => Ok(stored),
            Err(GetError::Disk(error)) => Err(error),
        }
    }

    /// A block that is anywhere in memory, if only on its way to the disk.
    fn in_passing(&self, cid: &Cid) -> Option<Bytes> {
        self.peek(cid).or_else(|| self.disk.backlog.read(|backlog| backlog.get(cid)))
    }

    /// Whether a tier has a block.
    pub fn has(&self, tier: LocalTier, cid: &Cid) -> bool {
        match tier {
            LocalTier::Memory => self.memory.has(cid),
            LocalTier::Disk => self.disk.entry(cid).is_some(),
        }
    }

    fn verified(&self, tier: LocalTier, cid: &Cid) -> Option<Bytes> {
        match tier {
            LocalTier::Memory => {
                let (bytes, _) = self.memory.peek(cid)?;
                verify(&cid.to_cid(), &bytes).is_ok().then_some(bytes)
            }
            LocalTier::Disk => self.disk.get(cid),
        }
    }

    fn remove(&self, tier: LocalTier, goes: impl Fn(&Cid) -> bool) -> Result<Amount, DiskError> {
        match tier {
            LocalTier::Memory => Ok(self.memory.remove(goes)),
            LocalTier::Disk => self.disk.remove(goes),
        }
    }
}
