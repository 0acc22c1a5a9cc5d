//! CARs: taking in blocks and pinning roots, giving out whole DAGs.

mod parts;
mod reading;

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;

use bytes::{Bytes, BytesMut};
use futures_util::stream::{self, BoxStream, StreamExt};
use ipfs_kit_actors::api::{AddEvent, CarImported, CarOptions, CarRoot, Failure};
use ipfs_kit_actors::content::fetched::checked_block;
use ipfs_kit_actors::content::guard::Look;
use ipfs_kit_actors::content::ipfs::read::{Blocks, DagReader};
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_content::car::{self, CarReader};
use ipfs_kit_content::cid::{self, Block};
use ipfs_kit_content::private::{self, Audience};
use ipfs_kit_content::read::{Extent, Lookahead};
use ipfs_kit_content::walk::{DagWalk, LeafMemory};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::hint::Step;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::ops::PinAddRequest;
use ipfs_kit_store::blocks::{BlockStore, Key, PutError, VerifiedBlock};
use tokio::sync::mpsc;

use self::parts::car_into_parts;
use self::reading::{Car, car_failure};
use crate::adding::{grace_ends_ms, keep_parts};
use crate::completeness::walk_until_missing;
use crate::content::kind_and_size;
use crate::content::{blocks_of, read_failure};
use crate::fetching::inspect_import;
use crate::import_pins::ImportPins;
use crate::layouts::import::{LayoutWish, begin_layout};
use crate::quotas::upload_store;
use crate::refusals::put_failure;
use crate::refusals::{stopping, walk_failure};
use crate::{Caller, Context, failure};

/// Bytes of a CAR that go out together.
const CHUNK_LEN_BYTES: usize = 256 * 1024;

/// Bytes of blocks that are put together.
const BATCH_BYTES: usize = 4 * 1024 * 1024;

/// Blocks that are put together.
const BATCH_BLOCKS: usize = 1024;

/// Most roots of a CAR that are pinned: each takes a lease and a commit.
const ROOTS_MAX: usize = 256;

/// Blocks of a CAR that are compared with its roots, in memory. Any further ones count as unpinned.
const COMPARED_MAX: usize = 131_072;

/// Leaves that a walk remembers; beyond it a leaf that is linked often may be written often.
const LEAVES: LeafMemory = LeafMemory::First(1_000_000);

/// Takes in a CAR; see `api::Node::import_car`.
pub async fn import_car(
    ctx: &Context,
    car: Box<dyn Read + Send>,
    options: CarOptions,
    events: mpsc::Sender<AddEvent>,
    caller: Caller,
) -> Result<CarImported, Failure> {
    ctx.holders
        .check_placement(options.replicas_max.or(options.replicas_min), &options.constraint)?;
    let car = work(&*ctx.executor, WorkLane::Bulk, move || CarReader::open(car)).await;
    let car = car.map_err(|_| stopping())?.map_err(|error| car_failure(&error))?;
    let CarOptions { replicas_min, replicas_max, ref metadata, ref constraint, .. } = options;
    let wish = LayoutWish {
        replicas: (replicas_min, replicas_max),
        size_bytes: None,
        is_split: false,
        metadata,
        constraint,
    };
    if let [root] = *car.roots()
        && options.pin_roots
        && cid::identity_data(&root).is_none()
        && let Some(plan) = Box::pin(begin_layout(ctx, wish)).await?
    {
        let root = Cid::from(private::key(caller.audience(), &root));
        let (blocks, bytes) =
            Box::pin(car_into_parts(ctx, car, &root, &plan, &events, caller)).await?;
        let kept =
            keep_parts(ctx, pin_of(ctx, root.clone(), &options), &plan, &events, caller).await?;
        let root = CarRoot {
            pinned: true,
            copies: kept.copies,
            index: kept.index,
            dropped: kept.dropped,
            layout: kept.layout,
            ..loose(&root)
        };
        return Ok(CarImported { roots: vec![root], blocks, bytes, stored_blocks: blocks });
    }
    let flight = ctx.flights.begin(upload_store(ctx, caller));
    let (blocks, told) = (flight.blocks(), events.clone());
    let (pins_roots, until_ms) = (options.pin_roots, grace_ends_ms(ctx));
    let job = move || take_in(car, &blocks, &told, pins_roots, until_ms, caller.audience());
    let taken = work(&*ctx.executor, WorkLane::Bulk, job).await;
    let taken = taken.map_err(|_| stopping())??;
    let mut imported = CarImported {
        roots: taken.roots.iter().map(loose).collect(),
        blocks: taken.blocks,
        bytes: taken.bytes,
        stored_blocks: taken.stored,
    };
    if !options.pin_roots || taken.roots.is_empty() {
        return Ok(imported);
    }
    let distinct: BTreeSet<Cid> = taken.roots.iter().cloned().collect();
    // The roots may link to stored blocks that the CAR does not have.
    let _guards = Vec::from_iter(distinct.iter().map(|root| ctx.guards.guard(root.to_cid())));
    let wishes = wishes(ctx, distinct, &options, caller).await?;
    if wishes.is_empty() {
        return Ok(imported);
    }
    let roots: Vec<Cid> = wishes.iter().map(|wish| wish.cid.clone()).collect();
    let kept = ctx
        .holders
        .keep(ctx, ImportPins { pins: wishes, ack: options.ack, flight, events: &events, caller })
        .await?;
    let kept: BTreeMap<Cid, _> = roots.into_iter().zip(kept).collect();
    for root in &mut imported.roots {
        if let Some(kept) = kept.get(&root.cid.for_audience(caller.audience())) {
            (root.pinned, root.copies, root.index) = (true, kept.copies, kept.index);
            (root.unverified, root.layout) = (kept.unverified, kept.layout);
            root.dropped.clone_from(&kept.dropped);
        }
    }
    Ok(imported)
}

/// What to pin, after a look that every root is whole here.
async fn wishes(
    ctx: &Context,
    roots: BTreeSet<Cid>,
    options: &CarOptions,
    caller: Caller,
) -> Result<Vec<PinAddRequest>, Failure> {
    if roots.len() > ROOTS_MAX {
        let message = format!("the CAR has {} roots, more than {ROOTS_MAX}", roots.len());
        return Err(failure(Code::TooLarge, message)
            .hint(format!("{}, and pin what is needed", Step::PinNoRoots)));
    }
    let mut wishes = Vec::new();
    for cid in roots {
        if let Look::Absent(absent) = inspect_import(ctx, &cid).await? {
            if caller.options.skips_incomplete_roots {
                continue;
            }
            let message = format!("{absent}, a block below the root {cid}, is missing");
            return Err(failure(Code::Incomplete, message).hint(format!(
                "nothing was pinned; import a complete CAR, or {}",
                Step::PinNoRoots
            )));
        }
        let (kind, size_bytes) = kind_and_size(ctx, &cid).await;
        wishes.push(PinAddRequest { size_bytes, kind, ..pin_of(ctx, cid, options) });
    }
    Ok(wishes)
}

fn pin_of(ctx: &Context, root: Cid, options: &CarOptions) -> PinAddRequest {
    PinAddRequest {
        source: options.source,
        name: options.name.clone(),
        metadata: options.metadata.clone(),
        replicas_min: options.replicas_min,
        replicas_max: options.replicas_max,
        expires_in_ms: options.expires_in_ms,
        constraint: options.constraint.clone(),
        private: options.private.filter(|_| ctx.level().has(Feature::Private)),
        ..PinAddRequest::of(root)
    }
}

/// Gives out a DAG; see `api::Node::export_car`.
pub async fn export_car(
    ctx: &Context,
    root: Cid,
    caller: Caller,
) -> BoxStream<'static, Result<Bytes, Failure>> {
    let blocks = blocks_of(ctx, root.clone(), caller).await;
    match Export::new(root.public().to_cid(), blocks) {
        Err(failure) => stream::iter([Err(failure)]).boxed(),
        Ok(export) => stream::unfold(Some(export), |export| async move {
            let mut export = export?;
            match export.next_chunk().await {
                Ok(chunk) if chunk.is_empty() => None,
                Ok(chunk) => Some((Ok(chunk), Some(export))),
                Err(failure) => Some((Err(failure), None)),
            }
        })
        .boxed(),
    }
}

fn loose(cid: &Cid) -> CarRoot {
    CarRoot {
        cid: cid.public(),
        pinned: false,
        copies: 0,
        unverified: 0,
        index: None,
        dropped: Vec::new(),
        layout: None,
    }
}

/// What was in a CAR; every block is durable.
#[derive(Debug)]
struct Taken {
    roots: Vec<Cid>,
    blocks: u64,
    bytes: u64,
    stored: u64,
}

/// Stores every block of a CAR that is not here. Those that no pin will keep are kept until `until_ms`. Runs on a
/// thread for blocking work.
fn take_in(
    mut car: Car,
    blocks: &BlockStore,
    events: &mpsc::Sender<AddEvent>,
    pins_roots: bool,
    until_ms: Option<u64>,
    audience: Option<Audience>,
) -> Result<Taken, Failure> {
    // An empty identity CID is the usual placeholder for a root.
    let is_pinned = pins_roots && car.roots().iter().any(|root| root.hash().size() > 0);
    let mut compared = BTreeMap::new();
    let mut put = |batch: &[VerifiedBlock]| {
        let is_compared = is_pinned && until_ms.is_some() && compared.len() < COMPARED_MAX;
        compared.extend(batch.iter().filter(|_| is_compared).map(|it| (*it.key(), false)));
        let report = blocks.put_until(batch, until_ms.filter(|_| !is_compared));
        report.map(|it| it.stored as u64).map_err(|error| put_failure(&error))
    };
    // A pack of private content has internal CIDs, which are imported like public ones.
    let roots = Vec::from_iter(car.roots().iter().map(|root| private::key(audience, root)));
    let mut taken =
        Taken { roots: roots.iter().map(Cid::from).collect(), blocks: 0, bytes: 0, stored: 0 };
    let (mut batch, mut batch_bytes) = (Vec::new(), 0);
    while let Some(block) = car.next_block().map_err(|error| car_failure(&error))? {
        let Block { cid, data } = block;
        taken.blocks += 1;
        taken.bytes += data.len() as u64;
        batch_bytes += data.len();
        // The reader has just checked it.
        batch.push(checked_block(private::key(audience, &cid), data));
        if batch_bytes >= BATCH_BYTES || batch.len() >= BATCH_BLOCKS {
            if events.is_closed() {
                return Err(failure(
                    Code::Cancelled,
                    "the caller stopped waiting for the import".into(),
                ));
            }
            taken.stored += put(&batch)?;
            (batch, batch_bytes) = (Vec::new(), 0);
            // A slow listener misses a step, not the result.
            let _ = events.try_send(AddEvent::Blocks { blocks: taken.blocks, bytes: taken.bytes });
        }
    }
    taken.stored += put(&batch)?;
    if let Some(until_ms) = until_ms.filter(|_| is_pinned) {
        keep_unpinned(blocks, &roots, compared, until_ms).map_err(|it| put_failure(&it))?;
    }
    blocks.sync().map_err(|error| put_failure(&error))?;
    Ok(taken)
}

/// Starts the grace period of the blocks that are below no root, or of all if the roots cannot be pinned.
fn keep_unpinned(
    blocks: &BlockStore,
    roots: &[cid::Cid],
    mut is_reached: BTreeMap<Key, bool>,
    until_ms: u64,
) -> Result<(), PutError> {
    let roots = BTreeSet::from_iter(roots);
    let mut can_pin = roots.len() <= ROOTS_MAX;
    for root in roots {
        let reach = |cid: cid::Cid| _ = is_reached.entry(cid.into()).and_modify(|it| *it = true);
        can_pin = can_pin && walk_until_missing(blocks, *root, u64::MAX, reach)?.is_none();
    }
    is_reached.retain(|_, is_reached| !can_pin || !*is_reached);
    if is_reached.is_empty() { Ok(()) } else { blocks.keep_until(is_reached.keys(), until_ms) }
}

/// A DAG on its way out, depth first in the order of the links, so that the same DAG gives the same bytes
/// on every node.
struct Export {
    dag: DagReader,
    walk: DagWalk,
    out: BytesMut,
}

impl Export {
    fn new(root: cid::Cid, blocks: Blocks) -> Result<Self, Failure> {
        let walk = DagWalk::new([root], LEAVES).map_err(|error| walk_failure(&error))?;
        let header =
            car::header(&[root]).map_err(|error| failure(Code::TooLarge, error.to_string()))?;
        Ok(Self {
            dag: DagReader::new(blocks, Lookahead::new(root, Extent::ALL).distinct(true)),
            walk,
            out: header[..].into(),
        })
    }

    /// The next bytes; none at the end.
    async fn next_chunk(&mut self) -> Result<Bytes, Failure> {
        while self.out.len() < CHUNK_LEN_BYTES
            && let Some(cid) = self.walk.next(1).pop()
        {
            let block = self.dag.block(cid).await.map_err(|error| read_failure(&error))?;
            if !self.walk.is_repeat(&cid) {
                self.out.extend_from_slice(&car::section_head(&cid, block.len()));
                self.out.extend_from_slice(&block);
            }
            self.walk.visited(&cid, Some(&block)).map_err(|error| walk_failure(&error))?;
        }
        Ok(self.out.split().freeze())
    }
}
