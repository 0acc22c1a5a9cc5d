//! Adding: import, pin, wait for the copies.

pub mod options;

use futures_util::{StreamExt, stream};
use ipfs_kit_actors::api::{Ack, AddEvent, AddOptions, Added, Failure, ImportSource};
use ipfs_kit_actors::cluster::coordination::refusal_failure;
use ipfs_kit_actors::content::ipfs::{Import, Imported};
use ipfs_kit_actors::content::leases::{
    Flight, LeaseVerdict, grace_deadline, lease_import, lease_unpinned,
};
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Cid, ParsedCid};
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::ops::LayoutPlan;
use ipfs_kit_core::ops::{self, CidRequest, Line, PinAddRequest, PinInfo, PinsStatusRequest};
use ipfs_kit_core::state::check_texts;
use ipfs_kit_store::blocks::{BlockStore, LeaseError, LeaseId};
use tokio::sync::mpsc;

use crate::adding::options::{check_unpinned, plan, wrapped};
use crate::audiences::grant;
use crate::claims::put_claim;
use crate::import_pins::{ImportPins, Kept};
use crate::importing::run_import;
use crate::layouts::import::{LayoutWish, begin_layout, give_up, import_into_parts};
use crate::pin_spec::check_has_members;
use crate::proofs::{Shown, holders_show, may_rely_on_holders};
use crate::pushes::push_pin;
use crate::quotas::{max_bytes, upload_store};
use crate::refusals::{check_reserved, lease_failure};
use crate::remote_claims::{check_remotes_of_add, wait_until_archived};
use crate::replica_wait::{Awaited, wait_for_copies, wait_for_true_copies};
use crate::{Caller, Context, failure};

/// Leases whose holders are asked at once.
const JUDGED_AT_ONCE: usize = 16;

/// Imports a tree and, in a cluster, pins it; see `api::Node::add` for what it promises.
pub async fn add(
    ctx: &Context,
    source: Box<dyn ImportSource>,
    options: AddOptions,
    events: mpsc::Sender<AddEvent>,
    caller: Caller,
) -> Result<Added, Failure> {
    let (import, flight) = prepare(ctx, source, &options, &events, caller).await?;
    let AddOptions { replicas_min, replicas_max, size_bytes, ref metadata, ref constraint, .. } =
        options;
    let wish = LayoutWish {
        replicas: (replicas_min, replicas_max),
        size_bytes,
        is_split: false,
        metadata,
        constraint,
    };
    if !options.only_hash
        && options.pin != Some(false)
        && let Some(plan) = Box::pin(begin_layout(ctx, wish)).await?
    {
        let imported = Box::pin(import_into_parts(ctx, import, &plan, caller)).await?;
        let kept =
            keep_parts(ctx, pin_of(ctx, &imported, &options), &plan, &events, caller).await?;
        return Ok(added(&imported, &kept));
    }
    let imported = run_import(ctx, import).await?;
    if options.only_hash {
        return Ok(added(&imported, &Kept::default()));
    }
    if options.pin == Some(false) {
        // `store.gc` ends the grace period, but must not break a caller that pins or links the root next.
        lease_with(ctx, &imported.root, lease_unpinned).await?;
        return Ok(added(&imported, &Kept::default()));
    }
    keep_imported(ctx, &imported, flight, &options, &events, caller).await
}

/// The first half of an add. Its blocks are kept until the flight ends.
pub(crate) async fn import(
    ctx: &Context,
    source: Box<dyn ImportSource>,
    options: &AddOptions,
    events: &mpsc::Sender<AddEvent>,
    caller: Caller,
) -> Result<(Imported, Flight), Failure> {
    let (import, flight) = prepare(ctx, source, options, events, caller).await?;
    Ok((run_import(ctx, import).await?, flight))
}

async fn prepare(
    ctx: &Context,
    source: Box<dyn ImportSource>,
    options: &AddOptions,
    events: &mpsc::Sender<AddEvent>,
    caller: Caller,
) -> Result<(Import, Flight), Failure> {
    check_unpinned(options)?;
    let (mut plan, source) = (plan(ctx, options)?, wrapped(source, options)?);
    plan.audience = caller.audience();
    plan.params = caller
        .options
        .shape
        .apply(plan.params)
        .map_err(|it| failure(Code::Usage, it.to_string()))?;
    ctx.holders
        .check_placement(options.replicas_max.or(options.replicas_min), &options.constraint)?;
    if !options.only_hash && options.pin != Some(false) {
        // Before anything is read and stored for nothing.
        check_reserved(&options.metadata)?;
        check_has_members(ctx.standalone.is_some(), &options.metadata)?;
        ctx.check_quorum()?;
        check_texts(&options.name, &options.metadata)
            .map_err(|refusal| refusal_failure(&refusal))?;
        check_remotes_of_add(ctx, &options.metadata).await?;
    }
    let flight = ctx.flights.begin(upload_store(ctx, caller));
    Ok((
        Import { source, blocks: flight.blocks(), plan, events: events.clone(), forward: None },
        flight,
    ))
}

/// The second half.
pub(crate) async fn keep_imported(
    ctx: &Context,
    imported: &Imported,
    flight: Flight,
    options: &AddOptions,
    events: &mpsc::Sender<AddEvent>,
    caller: Caller,
) -> Result<Added, Failure> {
    let kept = ctx
        .holders
        .keep(
            ctx,
            ImportPins {
                pins: vec![pin_of(ctx, imported, options)],
                ack: options.ack,
                flight,
                events,
                caller,
            },
        )
        .await?;
    let kept = kept.first().cloned().unwrap_or_default();
    Ok(added(imported, &kept))
}

fn pin_of(ctx: &Context, imported: &Imported, options: &AddOptions) -> PinAddRequest {
    PinAddRequest {
        source: options.source,
        name: options.name.clone(),
        metadata: options.metadata.clone(),
        size_bytes: Some(imported.bytes),
        kind: imported.kind,
        replicas_min: options.replicas_min,
        replicas_max: options.replicas_max,
        expires_in_ms: options.expires_in_ms,
        constraint: options.constraint.clone(),
        private: options.private.filter(|_| ctx.level().has(Feature::Private)),
        ..PinAddRequest::of(imported.root.clone())
    }
}

/// The second half of an import whose layout is complete.
pub(crate) async fn keep_parts(
    ctx: &Context,
    mut wish: PinAddRequest,
    LayoutPlan { id, scheme, .. }: &LayoutPlan,
    events: &mpsc::Sender<AddEvent>,
    caller: Caller,
) -> Result<Kept, Failure> {
    let root = wish.cid.clone();
    wish.origin = Some(ctx.cluster.node);
    if !scheme.code.is_erasure() {
        // The defaults may have changed since the import began.
        (wish.replicas_min, wish.replicas_max) = (Some(scheme.replicas.0), Some(scheme.replicas.1));
    }
    let news = ctx.cluster.pin_news.wait_for(&wish.cid);
    let claim =
        Awaited { owner: ctx.owner(caller)?, source: wish.source, name: wish.name.clone(), news };
    let pin = put_claim(ctx, wish, caller).await;
    if let Err(error) = &pin {
        give_up(ctx, *id, error).await;
    }
    let pin = pin?;
    let (index, claims_beside, dropped) =
        (pin.revision, pin.claim_count.saturating_sub(1), pin.dropped.clone());
    claim.news.knows(index);
    let _ = events.try_send(AddEvent::Committed { index });
    let pin =
        wait_for_copies(ctx, pin, &claim, events).await.map_err(|it| it.after_commit(&root))?;
    let (copies, needed, _) = claim.stands(&pin);
    let layout = pin.split.then_some(scheme.code);
    Ok(Kept { copies, unverified: 0, needed, index: Some(index), claims_beside, dropped, layout })
}

/// Pins roots whose blocks are all durable here. A single small one is pushed. Otherwise all of them are leased before
/// the first is pinned, and a lease ends when its pin can do without. After an error the pins that are committed stay,
/// and the store's shell looks after the leases.
pub(crate) async fn keep(
    ctx: &Context,
    ImportPins { pins: mut wishes, ack, flight, events, caller }: ImportPins<'_>,
) -> Result<Vec<Kept>, Failure> {
    let is_archived = |wish: &PinAddRequest| wish.replicas_max.or(wish.replicas_min) == Some(0);
    state_origins_and_sizes(ctx, &mut wishes, caller).await?;
    grant(ctx, caller.audience(), caller);
    let mut pushed = match &wishes[..] {
        [wish] if ack == Ack::Replicated && !is_archived(wish) => {
            push_pin(ctx, wish, caller).await?
        }
        _ => None,
    };
    // It has too few only if a holder has gone since its receipt.
    if let Some(pin) = pushed.take_if(|pin| pin.durable_copies() >= pin.replicas_min) {
        let (copies, needed, index) = (pin.durable_copies(), pin.replicas_min, pin.revision);
        let _ = events.try_send(AddEvent::Committed { index });
        let _ = events.try_send(AddEvent::Replicated {
            copies,
            needed,
            bytes: None,
            total_bytes: None,
        });
        let claims_beside = pin.claim_count.saturating_sub(1);
        return Ok(vec![Kept {
            copies,
            needed,
            index: Some(index),
            claims_beside,
            ..Kept::default()
        }]);
    }
    let mut leases = Vec::new();
    for wish in &wishes {
        leases.push(lease(ctx, &wish.cid).await?);
    }
    let (roots, mut pins) = (Vec::from_iter(wishes.iter().map(|it| it.cid.clone())), Vec::new());
    for wish in wishes {
        // Before the first copies can be there.
        let news = ctx.cluster.pin_news.wait_for(&wish.cid);
        let claim = Awaited {
            owner: ctx.owner(caller)?,
            source: wish.source,
            name: wish.name.clone(),
            news,
        };
        let is_archived = is_archived(&wish);
        let pin = match pushed.take() {
            Some(pin) => pin,
            None => match put_claim(ctx, wish, caller).await {
                Err(error) if error.code == Code::Quota || error.code == Code::Unauthorised => {
                    release_unpinned(ctx, roots.into_iter().zip(leases).skip(pins.len())).await;
                    return Err(error);
                }
                pin => pin?,
            },
        };
        claim.news.knows(pin.revision);
        // A slow listener misses a step, not the result.
        let _ = events.try_send(AddEvent::Committed { index: pin.revision });
        pins.push((pin, claim, is_archived));
    }
    // From here on the pins speak for the leases.
    drop(flight);
    let mut kept = Vec::new();
    for ((pin, claim, is_archived), lease) in pins.into_iter().zip(leases) {
        let one = wait_until_kept(ctx, pin.clone(), &claim, lease, ack, events).await;
        let mut one = one.map_err(|error| error.after_commit(&pin.cid))?;
        if is_archived && ack == Ack::Replicated {
            wait_until_archived(ctx, pin, (claim.owner, &claim.name), events).await?;
            (one.copies, one.unverified, one.needed) = (0, 0, 0);
        }
        kept.push(one);
    }
    Ok(kept)
}

/// A quota needs the size also of content that is not UnixFS.
async fn state_origins_and_sizes(
    ctx: &Context,
    pins: &mut [PinAddRequest],
    caller: Caller,
) -> Result<(), Failure> {
    for pin in pins {
        pin.origin = Some(ctx.cluster.node);
        if pin.size_bytes.is_none() && max_bytes(ctx, caller).is_some() {
            let root = CidRequest { cid: pin.cid.clone() };
            pin.size_bytes = Some(ctx.ask::<ops::DagStat>(root).await?.size_bytes);
        }
    }
    Ok(())
}

/// Waits for the replicas that `ack` asks for, and ends the lease if the pin can do without it.
async fn wait_until_kept(
    ctx: &Context,
    pin: PinInfo,
    claim: &Awaited,
    lease: LeaseId,
    ack: Ack,
    events: &mpsc::Sender<AddEvent>,
) -> Result<Kept, Failure> {
    let (index, dropped) = (Some(pin.revision), pin.dropped.clone());
    // Now, because later looks at the pin include the claims that the caller may not see.
    let claims_beside = pin.claim_count.saturating_sub(1);
    let (pin, shown) = match ack {
        Ack::Replicated => wait_for_true_copies(ctx, pin, claim, events).await?,
        Ack::Local if pin.durable_copies() == 0 => (pin, Shown::NotAll(0)),
        Ack::Local => {
            let shown = holders_show(ctx, &pin).await;
            (pin, shown)
        }
    };
    // With no copy so far, or none that was shown, the lease stays until there is one, see the store's shell.
    if shown == Shown::All {
        release(ctx, lease).await;
    }
    let (copies, (_, needed, _)) = (pin.durable_copies(), claim.stands(&pin));
    let unverified = match shown {
        Shown::All => 0,
        Shown::NotAll(count) => count,
        // Only with `Ack::Local`, which does not wait for the replacement.
        Shown::Untrue => 1,
    };
    let layout = pin.layouts.first().filter(|_| pin.split).map(|it| it.code);
    Ok(Kept { copies, unverified, needed, index, claims_beside, dropped, layout })
}

/// What the leases of some roots are good for, in their order.
pub async fn judge(ctx: &Context, roots: Vec<Cid>) -> Vec<LeaseVerdict> {
    let count = roots.len();
    let pins = roots.into_iter().map(|cid| CidRequest { cid }).collect();
    match ctx.ask::<ops::PinsStatus>(PinsStatusRequest { pins }).await {
        Ok(looked) if looked.items.len() == count => {
            let judged = looked.items.into_iter().map(|line| judge_lease(ctx, line));
            stream::iter(judged).buffered(JUDGED_AT_ONCE).collect().await
        }
        Ok(_) | Err(_) => vec![LeaseVerdict::Needed; count],
    }
}

async fn judge_lease(ctx: &Context, line: Line<PinInfo>) -> LeaseVerdict {
    match line {
        Line::Done(pin) if pin.durable_copies() < pin.replicas_min => {
            let may_discard = pin.durable_copies() > 0 && ctx.parts.holdings.is_retained(&pin.cid);
            match may_discard && may_rely_on_holders(ctx, &pin).await {
                true => LeaseVerdict::BelowMinimum,
                false => LeaseVerdict::Needed,
            }
        }
        Line::Done(pin) if may_rely_on_holders(ctx, &pin).await => {
            // The replicas of a direct pin lack the children, for which a recursive claim may still be committed.
            if pin.direct { LeaseVerdict::NoPin } else { LeaseVerdict::Done }
        }
        Line::Failed { error } if error.code == Code::NotFound => LeaseVerdict::NoPin,
        Line::Done(_) | Line::Failed { .. } => LeaseVerdict::Needed,
    }
}

/// Until when blocks that are uploaded now without a pin are kept.
pub(crate) fn grace_ends_ms(ctx: &Context) -> Option<u64> {
    grace_deadline(ctx.clock.wall_ms(), ctx.gc_grace_ms)
}

pub(crate) async fn lease(ctx: &Context, root: &Cid) -> Result<LeaseId, Failure> {
    lease_with(ctx, root, lease_import).await
}

async fn lease_with(
    ctx: &Context,
    root: &Cid,
    take: fn(&BlockStore, &ParsedCid) -> Result<LeaseId, LeaseError>,
) -> Result<LeaseId, Failure> {
    let (blocks, root) = (ctx.blocks.clone(), root.to_cid());
    let job = move || take(&blocks, &root);
    let leased = work(&*ctx.executor, WorkLane::Files, job).await;
    let stopping = |_| failure(Code::Busy, "the node is stopping".into());
    leased.map_err(stopping)?.map_err(|error| lease_failure(&error))
}

async fn release(ctx: &Context, lease: LeaseId) {
    let blocks = ctx.blocks.clone();
    let job = move || blocks.release_lease(lease);
    if let Ok(Err(reason)) = work(&*ctx.executor, WorkLane::Files, job).await {
        tracing::warn!(%reason, "an import's lease stays until it is looked at again");
    }
}

/// A refusal may answer the repetition of a command that took effect, so only a look tells that there is no pin.
async fn release_unpinned(ctx: &Context, leases: impl Iterator<Item = (Cid, LeaseId)>) {
    for (cid, lease) in leases {
        let pin = ctx.ask::<ops::PinStatus>(CidRequest { cid }).await;
        if pin.is_err_and(|error| error.code == Code::NotFound) {
            release(ctx, lease).await;
        }
    }
}

fn added(imported: &Imported, kept: &Kept) -> Added {
    Added {
        root: imported.root.clone(),
        files: imported.files,
        directories: imported.directories,
        symlinks: imported.symlinks,
        bytes: imported.bytes,
        blocks: imported.blocks,
        copies: kept.copies,
        unverified: kept.unverified,
        needed: kept.needed,
        index: kept.index,
        claims_beside: kept.claims_beside,
        dropped: kept.dropped.clone(),
        layout: kept.layout,
        private: imported.root.is_private(),
    }
}
