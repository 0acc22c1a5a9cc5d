//! A whole DAG from outside. One request for a CAR brings it at the speed of the line; what a CAR leaves
//! out, or a gateway that makes none, is asked for block by block.

use std::collections::BTreeMap;
use std::io::{BufReader, Read};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use futures_util::future::join_all;
use ipfs_kit_content::car::{CarError, CarReader};
use ipfs_kit_content::cid::{Cid, Codec, Multihash};
use ipfs_kit_content::walk::DagWalk;
use ipfs_kit_core::content::fetch::Asked;
use ipfs_kit_core::content::fetch::gateways::{Answer, Fault, Round};
use ipfs_kit_store::blocks::BlockStore;

use super::{Destination, Gateways, REQUESTS_MAX, fault_of};
use crate::content::fetched::{
    LEAVES, TransferError, Transferred, checked_block, invalid, put, sync, walk_present,
};
use crate::content::progress::Progress;
use crate::ports::{WorkLane, work};

/// Blocks named by the walk and not here, at most.
const WANTED_MAX: usize = 1_536;
/// Blocks and bytes of a CAR that are put together.
const BATCH_BLOCKS: usize = 1_024;
const BATCH_BYTES: usize = 4 * 1024 * 1024;
/// A CAR also brings what is here already. It is left once that is more than this and half of what was of use;
/// the rest is then cheaper block by block.
const UNNEEDED_BYTES_MAX: u64 = 1024 * 1024;
/// Bytes that are read from a CAR at once.
const READ_AHEAD_BYTES: usize = 64 * 1024;

/// Why a CAR was left before the DAG was whole.
#[derive(Debug, thiserror::Error)]
enum CarFault {
    #[error("its CAR is invalid")]
    Car(#[from] CarError),
    #[error(transparent)]
    Here(#[from] TransferError),
}

pub(super) async fn bring(
    gateways: &Gateways,
    root: &Cid,
    to: &Destination<'_>,
) -> Result<(Transferred, Asked), TransferError> {
    let walk = DagWalk::new([*root], LEAVES).map_err(invalid)?;
    let (blocks, progress) = (to.blocks.clone(), to.progress.clone());
    let (wanted, came) = (BTreeMap::new(), Transferred::default());
    let mut incoming = Incoming { walk, wanted, blocks, came, progress };
    incoming = on_bulk(to, incoming, Incoming::look_ahead).await?;
    let single = &gateways.with_own_turn();
    if Codec::of(root) != Some(Codec::Raw) {
        incoming = as_cars(single, root, to, incoming).await?;
    }
    let mut missed = None;
    while missed.is_none() && !incoming.wanted.is_empty() {
        let batch: Vec<Cid> = incoming.wanted.values().map(|it| it[0]).take(REQUESTS_MAX).collect();
        let gateways = if batch.len() == 1 { single } else { gateways };
        let answers = join_all(batch.iter().map(|cid| gateways.block(*cid))).await;
        missed = answers.iter().find_map(|answer| answer.clone().err());
        let found = batch.into_iter().zip(answers).filter_map(|(cid, it)| Some((cid, it.ok()?)));
        let found = found.collect();
        incoming = on_bulk(to, incoming, move |incoming| incoming.take(found)).await?;
    }
    let incoming = on_bulk(to, incoming, |incoming| sync(&incoming.blocks)).await?;
    Ok((incoming.came, missed.unwrap_or_default()))
}

/// Asks one gateway after the other for a CAR, until one has sent all that it is good for.
async fn as_cars(
    gateways: &Gateways,
    root: &Cid,
    to: &Destination<'_>,
    mut incoming: Incoming,
) -> Result<Incoming, TransferError> {
    let mut round = Round::new(gateways.now_ms());
    while !incoming.wanted.is_empty()
        && let Some((at, _turn)) = gateways.next(&mut round).await
    {
        let car = match gateways.all[at].car(*root).await {
            Ok(Some(car)) => car,
            Ok(None) => {
                gateways.answered(&mut round, at, Answer::Without);
                continue;
            }
            Err(error) => {
                gateways.blame(&mut round, at, error.fault, &error);
                continue;
            }
        };
        // The job can't be called back, but it looks whether somebody still waits.
        let waiting = Arc::new(());
        let watched = Arc::downgrade(&waiting);
        let job = move || {
            let taken = incoming.take_car(car, &watched);
            (incoming, taken)
        };
        let done = work(to.executor, WorkLane::Bulk, job).await;
        let (back, taken) = done.map_err(|_| TransferError::Stopping)?;
        incoming = back;
        match taken {
            Ok(()) => {
                gateways.answered(&mut round, at, Answer::Gave);
                break;
            }
            Err(CarFault::Here(error)) => return Err(error),
            Err(CarFault::Car(CarError::Block { source, .. })) => {
                gateways.blame(&mut round, at, fault_of(&source), &source);
            }
            Err(fault) => gateways.blame(&mut round, at, Fault::Request, &fault),
        }
    }
    Ok(incoming)
}

async fn on_bulk(
    to: &Destination<'_>,
    mut incoming: Incoming,
    step: impl FnOnce(&mut Incoming) -> Result<(), TransferError> + Send + 'static,
) -> Result<Incoming, TransferError> {
    let job = move || step(&mut incoming).map(|()| incoming);
    work(to.executor, WorkLane::Bulk, job).await.unwrap_or(Err(TransferError::Stopping))
}

/// A DAG on its way in.
struct Incoming {
    walk: DagWalk,
    /// Blocks that the walk has named and that are not here, by multihash: a gateway may name one by another CID.
    wanted: BTreeMap<Multihash, Vec<Cid>>,
    blocks: BlockStore,
    came: Transferred,
    progress: Progress,
}

impl Incoming {
    /// Walks over what is here.
    fn look_ahead(&mut self) -> Result<(), TransferError> {
        let room = WANTED_MAX.saturating_sub(self.wanted.len());
        let mut missing = Vec::new();
        walk_present(&mut self.walk, &self.blocks, room, &mut missing)?;
        for cid in missing {
            self.wanted.entry(*cid.hash()).or_default().push(cid);
        }
        Ok(())
    }

    /// Stores what came, each block checked already.
    fn take(&mut self, found: Vec<(Cid, Bytes)>) -> Result<(), TransferError> {
        let mut batch = Vec::new();
        for (cid, bytes) in found {
            self.accept(&cid, &bytes)?;
            batch.push(checked_block(cid, bytes));
        }
        put(&self.blocks, &batch)?;
        self.look_ahead()
    }

    fn accept(&mut self, cid: &Cid, bytes: &Bytes) -> Result<(), TransferError> {
        for named in self.wanted.remove(cid.hash()).unwrap_or_default() {
            self.walk.visited(&named, Some(bytes)).map_err(invalid)?;
        }
        self.progress.add(bytes.len() as u64);
        self.came.blocks += 1;
        self.came.bytes += bytes.len() as u64;
        Ok(())
    }

    /// Takes in a CAR until it ends or nothing is wanted any more.
    fn take_car(&mut self, car: Box<dyn Read + Send>, waiting: &Weak<()>) -> Result<(), CarFault> {
        let mut car = CarReader::open(BufReader::with_capacity(READ_AHEAD_BYTES, car))?;
        let (mut batch, mut batch_bytes) = (Vec::new(), 0);
        let (mut useful, mut unneeded) = (0, 0);
        let mut end = Ok(());
        while !self.wanted.is_empty() {
            let block = match car.next_block() {
                Ok(Some(block)) => block,
                Ok(None) => break,
                // What came before it is good.
                Err(error) => {
                    end = Err(error.into());
                    break;
                }
            };
            if waiting.strong_count() == 0 {
                return Err(TransferError::Stopping.into());
            }
            let len_bytes = block.data.len();
            if !self.wanted.contains_key(block.cid.hash()) {
                unneeded += (len_bytes + block.cid.encoded_len()) as u64;
                if unneeded > UNNEEDED_BYTES_MAX + useful / 2 {
                    break;
                }
                continue;
            }
            useful += len_bytes as u64;
            let links_before = self.walk.totals().links;
            self.accept(&block.cid, &block.data)?;
            // The reader has just checked it.
            batch.push(checked_block(block.cid, block.data));
            batch_bytes += len_bytes;
            // The walk may read a node again.
            let has_links = self.walk.totals().links > links_before;
            if has_links || batch_bytes >= BATCH_BYTES || batch.len() >= BATCH_BLOCKS {
                put(&self.blocks, &batch)?;
                (batch, batch_bytes) = (Vec::new(), 0);
            }
            self.look_ahead()?;
        }
        put(&self.blocks, &batch)?;
        end
    }
}
