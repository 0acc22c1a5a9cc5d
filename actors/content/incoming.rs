//! The one loop that fetches a DAG into the store. It walks over what is here, and asks a `Source` for the rest.

use std::collections::BTreeMap;

use bytes::Bytes;
use ipfs_kit_content::cid::{Cid, Multihash};
use ipfs_kit_content::walk::DagWalk;
use ipfs_kit_store::blocks::BlockStore;

use crate::content::base::Base;
use crate::content::fetched::{
    LEAVES, TransferError, Transferred, checked_block, invalid, put, sync, walk_changed,
};
use crate::content::progress::Progress;
use crate::ports::{Executor, WorkLane, work};

/// Where fetched blocks go.
#[derive(Clone, Copy)]
pub struct Destination<'a> {
    pub blocks: &'a BlockStore,
    /// Runs the blocking parts.
    pub executor: &'a dyn Executor,
    pub progress: &'a Progress,
}

/// Verified blocks, in any order; `None` if a source has given up.
pub(crate) type Delivery = Result<Option<Vec<(Cid, Bytes)>>, TransferError>;

/// Members, remotes, gateways or IPFS peers.
pub(crate) trait Source {
    /// Whether it has stored what it delivers, as is faster for concurrent responses.
    const STORES: bool = false;

    /// About how many more blocks it would like to know of.
    fn room(&self) -> usize;

    /// Takes more missing blocks, each named once and in the order of the walk, and waits for some of all of them.
    async fn next(&mut self, more: Vec<Cid>) -> Delivery;
}

/// A DAG on its way in.
pub(crate) struct Incoming {
    walk: DagWalk,
    base: Base,
    /// Missing blocks by multihash, because a source may name one by another CID.
    pub wanted: BTreeMap<Multihash, Vec<Cid>>,
    blocks: BlockStore,
    progress: Progress,
    pub came: Transferred,
}

impl Incoming {
    /// What `root` shares with `earlier`, which the caller guards and knows to be complete, is not looked at.
    pub fn new(
        root: &Cid,
        earlier: Option<Cid>,
        to: Destination<'_>,
    ) -> Result<Self, TransferError> {
        Ok(Self {
            walk: DagWalk::new([*root], LEAVES).map_err(invalid)?,
            base: earlier.map(|earlier| Base::new(*root, earlier)).unwrap_or_default(),
            wanted: BTreeMap::new(),
            blocks: to.blocks.clone(),
            progress: to.progress.clone(),
            came: Transferred::default(),
        })
    }

    /// Ends when the DAG is complete or the source gives up. What is stored of it is then durable.
    pub async fn fetch<S: Source>(
        mut self,
        source: &mut S,
        to: Destination<'_>,
    ) -> Result<Self, TransferError> {
        let mut delivered = Some(Vec::new());
        loop {
            let (room, more);
            room = source.room();
            let step = move |dag: &mut Self| {
                let Some(batch) = delivered else { return sync(&dag.blocks).map(|()| None) };
                batch.iter().try_for_each(|(cid, block)| dag.accept(cid, block).map(drop))?;
                if !S::STORES {
                    dag.store(batch)?;
                }
                let more = dag.look_ahead(room.max(dag.wanted.is_empty().into()))?;
                if dag.wanted.is_empty() {
                    sync(&dag.blocks).map(|()| None)
                } else {
                    Ok(Some(more))
                }
            };
            (self, more) = self.blocking(to, step).await?;
            let Some(more) = more else { return Ok(self) };
            delivered = source.next(more).await?;
        }
    }

    /// Runs a step that reads or writes the store.
    pub async fn blocking<R: Send + 'static>(
        mut self,
        to: Destination<'_>,
        step: impl FnOnce(&mut Self) -> Result<R, TransferError> + Send + 'static,
    ) -> Result<(Self, R), TransferError> {
        let job = move || step(&mut self).map(|result| (self, result));
        work(to.executor, WorkLane::Bulk, job).await.unwrap_or(Err(TransferError::Stopping))
    }

    /// Walks on until about `room` more blocks are wanted, and returns those.
    pub fn look_ahead(&mut self, room: usize) -> Result<Vec<Cid>, TransferError> {
        let mut missing = Vec::new();
        walk_changed(&mut self.walk, &mut self.base, &self.blocks, room, &mut missing)?;
        missing.retain(|cid| {
            let names = self.wanted.entry(*cid.hash()).or_default();
            names.push(*cid);
            names.len() == 1
        });
        Ok(missing)
    }

    /// Takes a verified block. Returns whether it has links; then it must be stored before the walk goes on.
    pub fn accept(&mut self, cid: &Cid, block: &Bytes) -> Result<bool, TransferError> {
        let links_before = self.walk.totals().links;
        for named in self.wanted.remove(cid.hash()).unwrap_or_default() {
            self.base.visit(&self.blocks, &named, block);
            self.walk.visited(&named, Some(block)).map_err(invalid)?;
        }
        self.progress.add(block.len() as u64);
        self.came += Transferred { blocks: 1, bytes: block.len() as u64 };
        Ok(self.walk.totals().links > links_before)
    }

    pub fn store(&self, batch: Vec<(Cid, Bytes)>) -> Result<(), TransferError> {
        put(
            &self.blocks,
            &Vec::from_iter(batch.into_iter().map(|(cid, block)| checked_block(cid, block))),
        )
    }
}
