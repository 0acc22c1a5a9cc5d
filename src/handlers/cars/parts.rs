//! A CAR whose blocks go straight into parts, so that it may be larger than this node.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt, TryStreamExt, stream};
use ipfs_kit_actors::api::{AddEvent, Failure};
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_content::cid::{self, Block, identity_data};
use ipfs_kit_content::links::links;
use ipfs_kit_content::private;
use ipfs_kit_core::cache::figures::Tier;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::LayoutPlan;
use ipfs_kit_core::remote::locator::BlockKey;
use tokio::sync::mpsc;

use super::reading::{Car, car_failure};
use crate::dag_batches::dag_batches;
use crate::layouts::blocks_for;
use crate::layouts::import::copy_into_parts;
use crate::refusals::stopping;
use crate::{Caller, Context, failure};

const BATCH_BYTES: usize = 1 << 20;
const BATCH_BLOCKS: usize = 1024;
/// Links that may wait for their blocks. A CAR in the order of a walk has few.
const UNRESOLVED_MAX: usize = 1 << 20;

/// Which links have no block so far. The blocks may come in any order, and none can be read again cheaply.
#[derive(Default)]
struct Links {
    /// With the codec, which decides a block's links.
    seen: BTreeSet<(u64, BlockKey)>,
    unresolved: BTreeMap<(u64, BlockKey), Cid>,
    /// The blocks that nothing links to so far.
    unlinked: BTreeSet<(u64, BlockKey)>,
    blocks: u64,
    bytes: u64,
}

fn key(cid: &cid::Cid) -> (u64, BlockKey) {
    (cid.codec(), BlockKey::of(cid))
}

impl Links {
    fn take(&mut self, Block { cid, data }: &Block) -> Result<(), Failure> {
        let invalid = |error| failure(Code::Content, with_causes(&error));
        // A pack of private content has internal CIDs.
        let cid = private::public(cid);
        (self.blocks, self.bytes) = (self.blocks + 1, self.bytes + data.len() as u64);
        // An inline block counts where it is linked.
        if identity_data(&cid).is_some() && !self.unresolved.contains_key(&key(&cid)) {
            return Ok(());
        }
        if self.seen.insert(key(&cid)) && self.unresolved.remove(&key(&cid)).is_none() {
            self.unlinked.insert(key(&cid));
        }
        let mut open = links(&cid, data).map_err(invalid)?;
        while let Some(link) = open.pop() {
            if let Some(inline) = identity_data(&link) {
                open.extend(links(&link, &inline).map_err(invalid)?);
            } else if self.seen.contains(&key(&link)) {
                self.unlinked.remove(&key(&link));
            } else {
                self.unresolved.insert(key(&link), link.into());
            }
        }
        if self.unresolved.len() > UNRESOLVED_MAX {
            let message =
                format!("more than {UNRESOLVED_MAX} links of the CAR precede their blocks");
            return Err(
                failure(Code::TooLarge, message).hint("nothing was pinned; export it depth first")
            );
        }
        Ok(())
    }
}

fn read_batch(car: &mut Car, links: &Shared<Links>) -> Result<Vec<Block>, Failure> {
    let (mut batch, mut bytes) = (Vec::new(), 0);
    while bytes < BATCH_BYTES
        && batch.len() < BATCH_BLOCKS
        && let Some(block) = car.next_block().map_err(|error| car_failure(&error))?
    {
        links.write(|links| links.take(&block))?;
        bytes += block.data.len();
        batch.push(block);
    }
    // They would count as the root's, for everybody who pins it.
    if let unlinked @ 1.. = links.read(|it| it.unlinked.len())
        && batch.is_empty()
    {
        return Err(failure(
            Code::Car,
            format!("the CAR has {unlinked} blocks that are not below its root"),
        )
        .hint("nothing was pinned; import it without a layout, and convert it with `pin.set`"));
    }
    Ok(batch)
}

/// Returns the number and the bytes of the CAR's blocks once the layout is complete. What they link to besides is read
/// from the cluster.
pub(super) async fn car_into_parts(
    ctx: &Context,
    car: Car,
    root: &Cid,
    plan: &LayoutPlan,
    events: &mpsc::Sender<AddEvent>,
    caller: Caller,
) -> Result<(u64, u64), Failure> {
    let unresolved = [(key(&root.public().to_cid()), root.public())].into();
    let links = &Shared::new(Links { unresolved, ..Links::default() });
    let totals = || links.read(|it| (it.blocks, it.bytes));
    let sent = stream::try_unfold(car, |mut car| async move {
        let (blocks, bytes) = totals();
        // A slow listener misses a step, not the result.
        if let Err(mpsc::error::TrySendError::Closed(_)) =
            events.try_send(AddEvent::Blocks { blocks, bytes })
        {
            return Err(failure(
                Code::Cancelled,
                "the caller stopped waiting for the import".into(),
            ));
        }
        let links = links.clone();
        let read = work(&*ctx.executor, WorkLane::Bulk, move || {
            read_batch(&mut car, &links).map(|batch| (batch, car))
        });
        Ok(Some(read.await.map_err(|_| stopping())??).filter(|it| !it.0.is_empty()))
    });
    let below = |(_, link): (_, Cid)| {
        let missing = move |error: Failure| match error.code {
            code if code == Code::NotFound => {
                failure(Code::Incomplete, format!("the CAR lacks a block: {}", error.message))
                    .hint("nothing was pinned; import a complete CAR")
            }
            _ => error,
        };
        Ok::<_, Failure>(
            dag_batches(blocks_for(ctx, root, Tier::Members), link.to_cid())?.map_err(missing),
        )
    };
    let unresolved = stream::repeat_with(|| links.write(|it| it.unresolved.pop_first()));
    let rest = unresolved.scan((), |(), link| std::future::ready(link.map(below))).try_flatten();
    copy_into_parts(ctx, root, sent.boxed().chain(rest.boxed()), plan, caller).await?;
    Ok(totals())
}
