//! Guards: what is here and about to be held is not collected meanwhile.
//!
//! A collection keeps what is below the roots that it finds when it begins, and deletes what nobody has
//! touched since. So whoever makes blocks that are here into held ones takes a [`Guard`] first, looks at
//! every block by way of [`BlockStore::keep`], and lets go once the root is written down. A collection that
//! begins later finds the guard among its roots; one that is under way finds each block touched, or has
//! deleted it before the look, and then the look says so.
//!
//! [`Whole`] is the proof that this was done, and nothing enters the records of what is held without one.

use std::collections::BTreeMap;
use std::sync::Weak;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use ipfs_kit_content::cid::{Cid, Codec};
use ipfs_kit_content::walk::{DagWalk, LeafMemory, WalkError};
use ipfs_kit_core::id;
use ipfs_kit_core::pin::direct;
use ipfs_kit_store::blocks::{BlockStore, GetError, PutError};

use crate::content::leases::Flight;
use crate::shared::Shared;

/// Blocks that a look names at once.
const WALK_BATCH: usize = 512;
/// Leaves that a look remembers; beyond it a leaf that is linked often is looked at often.
const LEAVES: LeafMemory = LeafMemory::First(1_000_000);

/// The roots that are guarded now, with how often; clones are handles to the same ones.
#[derive(Clone)]
pub struct Guards {
    blocks: BlockStore,
    /// In the form that takes less.
    roots: Arc<Mutex<BTreeMap<id::Cid, usize>>>,
    proofs: Shared<BTreeMap<id::Cid, Vec<Weak<Guard>>>>,
}

/// Keeps what is below a root from collections that begin while it lives.
pub struct Guard {
    guards: Guards,
    root: Cid,
    /// What the collector is given.
    kept: Cid,
}

/// Every block below a root is here and durable, and stays so while this lives.
#[derive(Clone)]
pub struct Whole {
    guard: Arc<Guard>,
}

/// What a look at everything below a root found.
pub enum Look {
    /// All of it.
    Whole(Whole),
    /// This block is not here.
    Absent(Cid),
}

/// Why there was no look to the end. The store is as it was.
#[derive(Debug, thiserror::Error)]
pub enum LookError {
    /// What is below the root can't be known.
    #[error(transparent)]
    Walk(#[from] WalkError),
    /// The store can't be read.
    #[error(transparent)]
    Read(#[from] GetError),
    /// The store can't make durable what is here.
    #[error(transparent)]
    Sync(#[from] PutError),
}

impl Guards {
    /// No guards over these blocks so far.
    #[must_use]
    pub fn new(blocks: BlockStore) -> Self {
        Self { blocks, roots: Arc::default(), proofs: Shared::default() }
    }

    /// Guards a root.
    #[must_use]
    pub fn guard(&self, root: Cid) -> Guard {
        self.guard_as(root, root)
    }

    /// Guards only the block of a root whose DAG other members hold.
    #[must_use]
    pub fn guard_block(&self, root: Cid) -> Guard {
        self.guard_as(root, direct::scope(&root.into(), true))
    }

    fn guard_as(&self, root: Cid, kept: Cid) -> Guard {
        *self.table().entry(kept.into()).or_default() += 1;
        Guard { guards: Self { blocks: self.blocks.watching(), ..self.clone() }, root, kept }
    }

    /// The guarded roots, for the collector. To be read before anything that outlives guards: what was let
    /// go before this is written down there.
    #[must_use]
    pub fn roots(&self) -> Vec<Cid> {
        self.table().keys().map(id::Cid::to_cid).collect()
    }

    /// The newest proof that somebody holds now.
    pub fn proof(&self, root: Cid) -> Option<Whole> {
        let guard =
            self.proofs.read(|all| all.get(&root.into())?.iter().rev().find_map(Weak::upgrade))?;
        Some(Whole { guard })
    }

    fn table(&self) -> MutexGuard<'_, BTreeMap<id::Cid, usize>> {
        self.roots.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Guard {
    /// Looks at every block below the root, and makes what is here durable. Blocks, so it belongs on a
    /// thread for that.
    ///
    /// # Errors
    /// See [`LookError`].
    pub fn look(self) -> Result<Look, LookError> {
        let blocks = &self.guards.blocks;
        let mut walk = DagWalk::new([self.root], LEAVES)?;
        loop {
            let named = walk.next(WALK_BATCH);
            if named.is_empty() {
                blocks.sync()?;
                return Ok(Look::Whole(self.whole()));
            }
            for cid in named {
                if !blocks.keep(cid).map_err(GetError::Disk)? {
                    return Ok(Look::Absent(cid));
                }
                if Codec::of(&cid) == Some(Codec::Raw) {
                    walk.visited(&cid, None)?;
                    continue;
                }
                match blocks.get(cid) {
                    Ok(Some(bytes)) => walk.visited(&cid, Some(&bytes))?,
                    Ok(None) | Err(GetError::Corrupt { .. }) => return Ok(Look::Absent(cid)),
                    Err(error) => return Err(error.into()),
                }
            }
        }
    }

    /// Keeps what is here below the root from a collection that is under way, however much that is. Blocks, as
    /// [`Guard::look`].
    ///
    /// # Errors
    /// See [`LookError`]; what was looked at before is kept.
    pub fn keep_present(&self) -> Result<(), LookError> {
        let blocks = &self.guards.blocks;
        let mut walk = DagWalk::new([self.root], LEAVES)?;
        loop {
            let named = walk.next(WALK_BATCH);
            if named.is_empty() {
                return Ok(());
            }
            for cid in named {
                let is_here = blocks.keep(cid).map_err(GetError::Disk)?;
                if is_here && Codec::of(&cid) == Some(Codec::Raw) {
                    walk.visited(&cid, None)?;
                    continue;
                }
                match if is_here { blocks.get(cid) } else { Ok(None) } {
                    Ok(Some(bytes)) => walk.visited(&cid, Some(&bytes))?,
                    Ok(None) | Err(GetError::Corrupt { .. }) => walk.missing(&cid)?,
                    Err(error) => return Err(error.into()),
                }
            }
        }
    }

    /// For what an import has put, which its flight has kept until now.
    #[must_use]
    pub fn imported(self, flight: &Flight) -> Whole {
        self.written_through(&flight.blocks()).whole()
    }

    /// For what was put through an upload's handle before this guard was taken.
    #[must_use]
    pub fn written_through(mut self, upload: &BlockStore) -> Self {
        self.guards.blocks = upload.watching();
        self
    }

    /// See [`Whole::check`].
    pub fn check(&self) -> Result<(), PutError> {
        self.guards.blocks.check()
    }

    /// The root.
    #[must_use]
    pub fn root(&self) -> &Cid {
        &self.root
    }

    /// For whoever has looked at every block by way of [`BlockStore::keep`], and synced.
    pub fn whole(self) -> Whole {
        let guard = Arc::new(self);
        guard.guards.proofs.write(|all| {
            let proofs = all.entry(guard.kept.into()).or_default();
            proofs.retain(|proof| proof.strong_count() > 0);
            proofs.push(Arc::downgrade(&guard));
        });
        Whole { guard }
    }
}

impl Whole {
    /// Whoever records the root calls this.
    ///
    /// # Errors
    /// A disk has failed since the work began, so this proves nothing.
    pub fn check(&self) -> Result<(), PutError> {
        self.guard.check()
    }

    /// The root.
    #[must_use]
    pub fn root(&self) -> &Cid {
        &self.guard.root
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        let root = id::Cid::from(&self.kept);
        let mut roots = self.guards.table();
        if let Some(count) = roots.get_mut(&root) {
            *count -= 1;
            if *count == 0 {
                roots.remove(&root);
                self.guards.proofs.write(|all| all.remove(&root));
            }
        }
    }
}

#[cfg(test)]
mod tests;
