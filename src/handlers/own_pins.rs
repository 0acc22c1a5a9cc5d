//! Pins of a node without a cluster: roots that are kept here. There is one copy, and nobody who would end a pin later.

use std::collections::BTreeMap;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::fetched::{TransferError, is_full};
use ipfs_kit_actors::content::gateways::Destination;
use ipfs_kit_actors::content::guard::{Look, LookError, Whole};
use ipfs_kit_actors::content::holdings::Label;
use ipfs_kit_actors::content::outside::Missed;
use ipfs_kit_actors::node::Parts;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_core::claim::ClaimId;
use ipfs_kit_core::constraint::Constraint;
use ipfs_kit_core::error_code::{Code, Reason};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::{
    CidRequest, FetchSource, PinAddRequest, PinInfo, PinLsRequest, PinPage, PinRemoved,
    PinRmRequest, PinStatusKind,
};
use ipfs_kit_core::pin::{ContentKind, direct, network};

use crate::completeness::first_missing;
use crate::content::size::kind_and_size;
use crate::deny::check_not_denied;
use crate::refusals::{
    DISK_FAILED, DISK_FULL, check_own, check_pinnable, not_pinned, stopping, walk_failure,
};
use crate::remote_claims::own_remote_copies;
use crate::{Context, failure};

/// Bytes that `pin.status` reads in search of a missing block. With raw leaves this covers about a terabyte of files.
const STATUS_READ_BYTES_MAX: u64 = 64 << 20;

pub(crate) async fn own_pin_add(ctx: &Context, request: PinAddRequest) -> Result<PinInfo, Failure> {
    let PinAddRequest { cid, name, metadata, replicas_min, replicas_max, constraint, .. } = request;
    let ends = request.expires_in_ms.or(request.expires_ms).is_some();
    check_own(&name, &metadata, replicas_max.or(replicas_min), ends, &constraint)?;
    check_pinnable(&cid)?;
    check_not_denied(ctx, &cid)?;
    if request.direct {
        hold_direct(ctx, &cid, name, metadata).await?;
    } else {
        let whole = fetch_whole(ctx, &cid, &metadata).await?;
        hold(ctx, whole, name, metadata).await?;
    }
    let label = label_of(ctx, &cid).await?;
    Ok(own_pin_details(ctx, cid, label).await)
}

/// A standalone node has one pin per root, so a direct one must not replace a recursive one.
async fn hold_direct(
    ctx: &Context,
    cid: &Cid,
    name: String,
    metadata: BTreeMap<String, String>,
) -> Result<(), Failure> {
    let guard = ctx.guards.guard(cid.to_cid());
    let _block = fetch_whole(ctx, &direct::scope(cid, true).into(), &metadata).await?;
    let _exclusive = ctx.own_labels.write().await;
    let recursive = ctx.holdings.first_complete(vec![cid.clone()]).await;
    if recursive.map_err(|reason| failure(Code::Busy, reason))?.is_some() {
        return Err(failure(Code::Conflict, format!("{cid} is already pinned recursively"))
            .hint("remove that pin first: `pin.rm`"));
    }
    write_own_pin(ctx, guard.whole(), name, direct::marked(metadata, true)).await
}

pub(crate) async fn own_pin_rm(
    ctx: &Context,
    request: PinRmRequest,
) -> Result<PinRemoved, Failure> {
    let PinRmRequest { cid, name, id, .. } = request;
    let label = label_of(ctx, &cid).await?;
    if id.is_some_and(|id| id != ClaimId::FIRST) {
        return Err(not_pinned(&cid));
    }
    if let Some(name) = name.filter(|name| *name != label.name) {
        let message = format!("{cid} is pinned as {:?}, not as {name:?}", label.name);
        return Err(failure(Code::NotFound, message));
    }
    disown(ctx, &cid).await?;
    Ok(PinRemoved { cid, index: 0, claims_left: 0 })
}

pub(crate) async fn own_pin_ls(ctx: &Context, request: PinLsRequest) -> Result<PinPage, Failure> {
    let limit = request.limit.unwrap_or(limits::PAGE_MAX).clamp(1, limits::PAGE_MAX);
    let possible = [PinStatusKind::Pinned, PinStatusKind::Failed];
    if request.status.is_some_and(|status| !possible.contains(&status)) {
        return Ok(PinPage { items: Vec::new(), next: None });
    }
    let (part, mut after) = (request.name.unwrap_or_default(), request.after);
    // One more tells whether there is a next page.
    let batch = 1 + if request.status.is_some() { limits::PAGE_MAX } else { limit };
    let mut items: Vec<PinInfo> = Vec::new();
    while items.len() <= limit {
        let own = ctx.holdings.own(after, part.clone(), batch).await;
        let own = own.map_err(|reason| failure(Code::Busy, reason))?;
        let is_last = own.len() < batch;
        after = own.last().map(|(cid, _)| cid.clone());
        for (cid, label) in own {
            let pin = own_pin_info(ctx, cid, label);
            if request.status.is_none_or(|status| status == pin.status) {
                items.push(pin);
            }
        }
        if is_last {
            break;
        }
    }
    let is_last = items.len() <= limit;
    items.truncate(limit);
    let next = if is_last { None } else { items.last().map(|pin| pin.cid.clone()) };
    Ok(PinPage { items, next })
}

pub(crate) async fn own_pin_status(ctx: &Context, request: CidRequest) -> Result<PinInfo, Failure> {
    let label = label_of(ctx, &request.cid).await?;
    let root = direct::scope(&request.cid, direct::is_direct(&label.metadata));
    let blocks = ctx.blocks.clone();
    let job = move || first_missing(&blocks, root, STATUS_READ_BYTES_MAX);
    let searched = work(&*ctx.executor, WorkLane::Bulk, job).await;
    let missing = searched.map_err(|_| stopping())?;
    if let Some(block) = missing.map_err(|error| failure(Code::Store, error.to_string()))? {
        ctx.holdings.incomplete.write(|known| known.insert(request.cid.clone(), block.into()));
    }
    Ok(own_pin_details(ctx, request.cid, label).await)
}

async fn own_pin_details(ctx: &Context, cid: Cid, label: Label) -> PinInfo {
    let (kind, size_bytes) = kind_and_size(ctx, &cid).await;
    PinInfo { kind, size_bytes, ..own_pin_info(ctx, cid, label) }
}

/// A pin has failed while its root block, or a block that was found missing below it, is not stored.
pub(crate) fn own_pin_info(ctx: &Context, cid: Cid, label: Label) -> PinInfo {
    let missing = ctx.holdings.incomplete.read(|known| known.get(&cid).cloned());
    let is_stored = |block: &Cid| ctx.blocks.has(block.to_cid());
    let is_complete = is_stored(&cid) && missing.as_ref().is_none_or(is_stored);
    let pin =
        PinInfo { remotes: own_remote_copies(ctx, &cid, &label.metadata), ..kept(cid, label) };
    if is_complete {
        pin
    } else {
        PinInfo { status: PinStatusKind::Failed, replicas_live: 0, unavailable: true, ..pin }
    }
}

/// Writes down that a root is kept here until it is unpinned here. A pin that is there already is changed.
pub async fn hold(
    ctx: &Context,
    whole: Whole,
    name: String,
    metadata: BTreeMap<String, String>,
) -> Result<(), Failure> {
    let _shared = ctx.own_labels.read().await;
    write_own_pin(ctx, whole, name, metadata).await
}

/// [`hold`], for a caller that has locked `own_labels`.
pub async fn write_own_pin(
    ctx: &Context,
    whole: Whole,
    name: String,
    metadata: BTreeMap<String, String>,
) -> Result<(), Failure> {
    let holdings = &ctx.holdings;
    let before = holdings.label(&whole.root().into()).await;
    let before = before.map_err(|reason| failure(Code::Busy, reason))?;
    let created_ms = before.map_or_else(|| ctx.clock.wall_ms(), |label| label.created_ms);
    let label = Label { name, metadata, created_ms };
    let held = holdings.hold_own(label, whole).await;
    ctx.own_pins_changed();
    held.map_err(|reason| {
        failure(Code::Store, format!("can't persist the pin: {reason}")).hint(DISK_FAILED)
    })
}

/// At most `limit` own pins behind a root, in order.
pub async fn own_pins_behind(
    ctx: &Context,
    after: Option<Cid>,
    limit: usize,
) -> Result<Vec<(Cid, Label)>, Failure> {
    let own = ctx.holdings.own(after, String::new(), limit).await;
    own.map_err(|reason| failure(Code::Busy, reason))
}

/// Writes down that a root is not kept for this node's own user any more.
pub async fn disown(ctx: &Context, cid: &Cid) -> Result<(), Failure> {
    ctx.holdings.incomplete.write(|known| known.remove(cid));
    let disowned = ctx.holdings.disown(cid).await;
    ctx.own_pins_changed();
    disowned.map_err(|reason| {
        failure(Code::Store, format!("can't persist the removal of the pin: {reason}"))
    })
}

async fn label_of(ctx: &Context, cid: &Cid) -> Result<Label, Failure> {
    let label = ctx.holdings.label(cid).await;
    label.map_err(|reason| failure(Code::Busy, reason))?.ok_or_else(|| not_pinned(cid))
}

/// Every block below a root is here, and durable; what is missing comes from outside if it can.
pub async fn fetch_whole(
    ctx: &Context,
    root: &Cid,
    metadata: &BTreeMap<String, String>,
) -> Result<Whole, Failure> {
    // Guards what is fetched, too.
    let _guard = ctx.guards.guard(root.to_cid());
    let mut look = inspect_dag(ctx, root).await?;
    let mut missed = Missed::default();
    if matches!(look, Look::Absent(_)) && !ctx.outside.is_empty() {
        missed = bring(ctx, root, network::origins(metadata)).await?;
        look = inspect_dag(ctx, root).await?;
    }
    let absent = match look {
        Look::Whole(whole) => {
            ctx.outside.fetches.finish(whole.root());
            return Ok(whole);
        }
        Look::Absent(absent) => absent,
    };
    let message = format!("{absent}, a block of {root}, is not stored locally");
    if missed.is_uncertain() {
        let message = match missed.gateways.silent {
            0 => message,
            silent => format!("{message}; gateways without a valid response: {silent}"),
        } + &missed.network_text();
        return Err(failure(Code::Unavailable, message).hint("try again; the log has the cause"));
    }
    Err(failure(Code::NotFound, message).reason(Reason::MissingBlock).hint(
        "a standalone node can pin only content it can get: add the files here, \
         configure gateways that have them, set ipfs.network to local or public, or join a cluster",
    ))
}

/// Looks whether everything below a root is here.
pub async fn inspect_dag(ctx: &Context, root: &Cid) -> Result<Look, Failure> {
    let guard = ctx.guards.guard(root.to_cid());
    let looked = work(&*ctx.executor, WorkLane::Bulk, move || guard.look()).await;
    looked.map_err(|_| stopping())?.map_err(|error| match error {
        LookError::Walk(error) => walk_failure(&error),
        LookError::Read(error) => failure(Code::Store, error.to_string()),
        LookError::Sync(error) if is_full(&error) => {
            failure(Code::Full, error.to_string()).hint(DISK_FULL)
        }
        LookError::Sync(error) => failure(Code::Store, error.to_string()),
    })
}

/// Fetches what is missing below a root from outside; says who was asked for a block that did not come.
async fn bring(ctx: &Context, root: &Cid, origins: Vec<String>) -> Result<Missed, Failure> {
    let Parts { blocks, executor, outside, .. } = &ctx.parts;
    let root = root.to_cid();
    let progress = &outside.fetches.start(root, FetchSource::Outside);
    let to = Destination { blocks, executor: &**executor, progress };
    let (_, missed) =
        outside.bring(&root, &root, origins, to).await.map_err(|error| match error {
            TransferError::Store { full: true, reason } => {
                failure(Code::Full, reason).hint(DISK_FULL)
            }
            TransferError::Store { reason, .. } => failure(Code::Store, reason).hint(DISK_FAILED),
            TransferError::Stopping => failure(Code::Busy, error.to_string()),
            TransferError::NotFound { .. } => failure(Code::Unavailable, error.to_string()),
            other => failure(Code::Content, other.to_string()),
        })?;
    Ok(missed)
}

/// A root that is kept here, as users see it.
fn kept(cid: Cid, label: Label) -> PinInfo {
    PinInfo {
        cid,
        name: label.name,
        status: PinStatusKind::Pinned,
        replicas_min: 1,
        replicas_max: 1,
        replicas_live: 1,
        size_bytes: None,
        kind: ContentKind::Unknown,
        revision: 0,
        created_ms: label.created_ms,
        expires_ms: None,
        direct: direct::is_direct(&label.metadata),
        metadata: direct::marked(label.metadata, false),
        replicas: Vec::new(),
        claims: Vec::new(),
        constraint: Constraint::default(),
        claim_count: 1,
        remotes: Vec::new(),
        dropped: Vec::new(),
        unavailable: false,
    }
}
