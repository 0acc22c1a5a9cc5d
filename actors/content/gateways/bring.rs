//! A whole DAG from outside. One request for a CAR brings it at the speed of the line; what a CAR leaves
//! out, or a gateway that makes none, is asked for block by block.

use std::io::{BufReader, Read};
use std::sync::{Arc, Weak};

use futures_util::future::join_all;
use ipfs_kit_content::car::{CarError, CarReader};
use ipfs_kit_content::cid::{Cid, Codec};
use ipfs_kit_core::content::fetch::Asked;
use ipfs_kit_core::content::fetch::gateways::{Answer, Fault, Round};

use super::{Gateways, REQUESTS_MAX, fault_of};
use crate::content::fetched::{TransferError, Transferred};
use crate::content::incoming::{Delivery, Destination, Incoming, Source};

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
    let (mut dag, _) =
        Incoming::new(root, None, *to)?.blocking(*to, |dag| dag.look_ahead(WANTED_MAX)).await?;
    let single = &gateways.with_own_turn();
    if Codec::of(root) != Some(Codec::Raw) {
        dag = as_cars(single, root, to, dag).await?;
    }
    let wanted = dag.wanted.values().map(|names| names[0]).collect();
    let mut source = BlockByBlock { gateways, single, wanted, missed: None };
    Ok((dag.fetch(&mut source, *to).await?.came, source.missed.unwrap_or_default()))
}

struct BlockByBlock<'a> {
    gateways: &'a Gateways,
    /// For one request at a time.
    single: &'a Gateways,
    wanted: Vec<Cid>,
    missed: Option<Asked>,
}

impl Source for BlockByBlock<'_> {
    fn room(&self) -> usize {
        WANTED_MAX.saturating_sub(self.wanted.len())
    }

    async fn next(&mut self, more: Vec<Cid>) -> Delivery {
        if self.missed.is_some() {
            return Ok(None);
        }
        self.wanted.extend(more);
        let batch: Vec<Cid> = self.wanted.drain(..REQUESTS_MAX.min(self.wanted.len())).collect();
        let gateways = if batch.len() == 1 { self.single } else { self.gateways };
        let answers = join_all(batch.iter().map(|cid| gateways.block(*cid))).await;
        self.missed = answers.iter().find_map(|answer| answer.clone().err());
        Ok(Some(
            batch.into_iter().zip(answers).filter_map(|(cid, it)| Some((cid, it.ok()?))).collect(),
        ))
    }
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
        let taken;
        (incoming, taken) =
            incoming.blocking(*to, move |dag| Ok(take_car(dag, car, &watched))).await?;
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

/// Takes in a CAR until it ends or nothing is wanted any more.
fn take_car(
    dag: &mut Incoming,
    car: Box<dyn Read + Send>,
    waiting: &Weak<()>,
) -> Result<(), CarFault> {
    let mut car = CarReader::open(BufReader::with_capacity(READ_AHEAD_BYTES, car))?;
    let (mut batch, mut batch_bytes) = (Vec::new(), 0);
    let (mut useful, mut unneeded) = (0, 0);
    let mut end = Ok(());
    while !dag.wanted.is_empty() {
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
        if !dag.wanted.contains_key(block.cid.hash()) {
            unneeded += (len_bytes + block.cid.encoded_len()) as u64;
            if unneeded > UNNEEDED_BYTES_MAX + useful / 2 {
                break;
            }
            continue;
        }
        useful += len_bytes as u64;
        let has_links = dag.accept(&block.cid, &block.data)?;
        // The reader has just checked it.
        batch.push((block.cid, block.data));
        batch_bytes += len_bytes;
        if has_links || batch_bytes >= BATCH_BYTES || batch.len() >= BATCH_BLOCKS {
            dag.store(batch)?;
            (batch, batch_bytes) = (Vec::new(), 0);
        }
        dag.look_ahead(WANTED_MAX.saturating_sub(dag.wanted.len()))?;
    }
    dag.store(batch)?;
    end
}
