//! The cluster's own remotes as a source of blocks. Locating a block needs a master, so the operations do the reading.

use std::collections::BTreeSet;
use std::sync::Weak;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::walk::DagWalk;

use crate::content::fetched::{
    LEAVES, TransferError, Transferred, checked_block, invalid, put, sync, walk_present,
};
use crate::content::gateways::Destination;
use crate::ports::{WorkLane, work};
use crate::shared::Shared;

/// Missing blocks that are requested together, so that neighbours in a pack share a request.
const BATCH_BLOCKS: usize = 1024;

/// What the remotes have of some blocks.
#[derive(Default)]
pub struct FromRemotes {
    /// Verified, in any order. If the first one is among them, others may be missing only for lack of room.
    pub blocks: Vec<(Cid, Bytes)>,
    /// Whether a remote that has the first one, or may have it, could not be read.
    pub has_failed: bool,
}

/// Reads blocks from the remotes.
pub trait RemoteReader: Send + Sync {
    /// Whether there is a remote with packs.
    fn has_remotes(&self) -> bool;

    /// The first of these blocks and some of the others.
    fn remote_blocks<'a>(&'a self, cids: &'a [Cid]) -> BoxFuture<'a, FromRemotes>;
}

/// See the module. It has nothing until it is connected; clones share that.
#[derive(Clone, Default)]
pub struct Remotes(Shared<Option<Weak<dyn RemoteReader>>>);

impl Remotes {
    /// The reference is weak because the reader owns this source.
    pub(crate) fn connect(&self, reader: Weak<dyn RemoteReader>) {
        self.0.write(|connected| *connected = Some(reader));
    }

    pub(super) fn is_empty(&self) -> bool {
        !self.0.read(|reader| reader.as_ref()?.upgrade()).is_some_and(|it| it.has_remotes())
    }

    /// See [`RemoteReader::remote_blocks`].
    pub async fn blocks(&self, cids: &[Cid]) -> FromRemotes {
        match self.0.read(|reader| reader.as_ref()?.upgrade()) {
            Some(reader) if !cids.is_empty() && reader.has_remotes() => {
                reader.remote_blocks(cids).await
            }
            _ => FromRemotes::default(),
        }
    }

    /// Stores `first`, and then what else is missing below `root` until the remotes lack a block. Returns what came,
    /// and whether a remote has failed.
    pub(super) async fn bring(
        &self,
        root: &Cid,
        first: &Cid,
        to: Destination<'_>,
    ) -> Result<(Transferred, bool), TransferError> {
        let mut came = Transferred::default();
        // A standalone node names the root, whichever block is missing.
        let wanted = if first == root && to.blocks.has(*first) { Vec::new() } else { vec![*first] };
        let FromRemotes { blocks, mut has_failed } = self.blocks(&wanted).await;
        if blocks.is_empty() && !wanted.is_empty() {
            return Ok((came, has_failed));
        }
        let mut walk = DagWalk::new([*root], LEAVES).map_err(invalid)?;
        let (mut arrived, mut missing) = (blocks, Vec::new());
        while !self.is_empty() {
            let bytes = arrived.iter().map(|(_, block)| block.len() as u64).sum();
            came += Transferred { blocks: arrived.len() as u64, bytes };
            to.progress.add(bytes);
            (walk, missing) = advance(walk, missing, arrived, to).await?;
            if missing.is_empty() {
                break;
            }
            FromRemotes { blocks: arrived, has_failed } = self.blocks(&missing).await;
            if arrived.is_empty() {
                break;
            }
        }
        if came.blocks > 0 {
            let blocks = to.blocks.clone();
            let synced = work(to.executor, WorkLane::Bulk, move || sync(&blocks)).await;
            synced.map_err(|_| TransferError::Stopping)??;
        }
        Ok((came, has_failed))
    }
}

/// Stores the blocks that have arrived, and walks on until a batch is missing again.
async fn advance(
    mut walk: DagWalk,
    mut missing: Vec<Cid>,
    arrived: Vec<(Cid, Bytes)>,
    to: Destination<'_>,
) -> Result<(DagWalk, Vec<Cid>), TransferError> {
    let blocks = to.blocks.clone();
    let job = move || {
        let verified = arrived.iter().map(|(cid, it)| checked_block(*cid, it.clone()));
        put(&blocks, &verified.collect::<Vec<_>>())?;
        let mut outstanding: BTreeSet<Cid> = missing.iter().copied().collect();
        for (cid, block) in &arrived {
            if outstanding.remove(cid) {
                walk.visited(cid, Some(block)).map_err(invalid)?;
            }
        }
        missing.retain(|cid| outstanding.contains(cid));
        walk_present(&mut walk, &blocks, BATCH_BLOCKS, &mut missing)?;
        Ok((walk, missing))
    };
    work(to.executor, WorkLane::Bulk, job).await.map_err(|_| TransferError::Stopping)?
}
