//! A change of privacy, which copies the content to another audience.

use futures_util::StreamExt;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::ipfs::read::Blocks;
use ipfs_kit_actors::content::ipfs::verified;
use ipfs_kit_actors::content::leases::Flight;
use ipfs_kit_actors::content::tiers::Purpose;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::ops::{self, CidRequest, PinAddRequest};
use ipfs_kit_core::pin::network::PUBLIC_KEY;

use crate::content::blocks_of;
use crate::dag_batches::{dag_batches, stated_bytes};
use crate::layouts::has_layouts;
use crate::layouts::import::{LayoutWish, begin_layout, copy_into_parts};
use crate::private::pins::{audience_in_use, own_form};
use crate::private::{is_stored, locate, writing};
use crate::quotas::upload_store;
use crate::refusals::{put_failure, stopping};
use crate::{Caller, Context};

/// On the caller's node: gives a request the root that its privacy asks for. Content whose privacy changes is copied
/// to this node, and kept until the flight ends.
pub async fn choose_root(
    ctx: &Context,
    pin: &mut PinAddRequest,
    caller: Caller,
) -> Result<Option<Flight>, Failure> {
    let is_announced = pin.metadata.get(PUBLIC_KEY).is_some_and(|it| it == "true");
    let wanted = pin.private.or(is_announced.then_some(false));
    let audience = writing(ctx, caller, wanted).await?.audience();
    pin.cid = pin.cid.for_audience(audience.or(pin.cid.audience()));
    let own = audience_in_use(ctx, caller);
    let source = match pin.private {
        Some(false) => {
            // Older masters do not know the field, and have no private pins.
            pin.private = ctx.level().has(Feature::Private).then_some(false);
            // First, because a public root need not have the rest of its DAG.
            let private = pin.cid.for_audience(own);
            let found = match is_stored(ctx, &private, caller).await {
                true => private,
                false => locate(ctx, &pin.cid, caller).await?,
            };
            pin.cid = found.public();
            Some(found).filter(Cid::is_private)
        }
        // No lease would keep unpinned public blocks until the holders have copied them.
        Some(true) => Some(pin.cid.clone())
            .filter(|it| ctx.blocks.has(it.public().to_cid()) && !ctx.blocks.has(it.to_cid())),
        None => {
            pin.cid = own_form(ctx, &pin.cid, caller).await;
            None
        }
    };
    let Some(source) = source else { return Ok(None) };
    pin.origin = Some(ctx.cluster.node);
    copy(ctx, &source, pin, caller).await.map(Some)
}

/// Stores a private DAG on this node as public content. It is durable, and kept until the flight ends.
pub async fn publish(
    ctx: &Context,
    root: &Cid,
    is_direct: bool,
    caller: Caller,
) -> Result<Flight, Failure> {
    copy(
        ctx,
        root,
        &PinAddRequest { direct: is_direct, ..PinAddRequest::of(root.public()) },
        caller,
    )
    .await
}

/// The same for the audience of any pin. The blocks are read in that of `root`, or else in public. They go straight into
/// parts if the pin asks for a layout, or is larger than this node.
async fn copy(
    ctx: &Context,
    root: &Cid,
    pin: &PinAddRequest,
    caller: Caller,
) -> Result<Flight, Failure> {
    let (flight, to) = (ctx.flights.begin(upload_store(ctx, caller)), pin.cid.audience());
    let top = ipfs_kit_core::pin::direct::scope(&root.public(), pin.direct);
    let blocks = Blocks { purpose: Purpose::Warm, ..blocks_of(ctx, root.clone(), caller).await };
    let size_bytes = stated_bytes(&blocks, top).await;
    let source = CidRequest {
        cid: if root.is_private() && to.is_none() { root.clone() } else { root.public() },
    };
    let is_split =
        has_layouts(ctx) && ctx.ask::<ops::PinStatus>(source).await.is_ok_and(|it| it.split);
    let mut batches = dag_batches(blocks, top)?.boxed();
    let PinAddRequest { replicas_min, replicas_max, ref metadata, ref constraint, .. } = *pin;
    let wish = LayoutWish {
        replicas: (replicas_min, replicas_max),
        size_bytes,
        is_split,
        metadata,
        constraint,
    };
    if !pin.direct
        && let Some(plan) = Box::pin(begin_layout(ctx, wish)).await?
    {
        return Box::pin(copy_into_parts(ctx, &pin.cid, batches, &plan, caller))
            .await
            .map(|()| flight);
    }
    loop {
        let (batch, store) = (batches.next().await.transpose()?, flight.blocks());
        let is_last = batch.is_none();
        let put = move || {
            batch.map_or_else(|| store.sync(), |it| store.put_verified(&verified(to, it)).map(drop))
        };
        let stored = work(&*ctx.executor, WorkLane::Bulk, put).await;
        stored.map_err(|_| stopping())?.map_err(|error| put_failure(&error))?;
        if is_last {
            return Ok(flight);
        }
    }
}
