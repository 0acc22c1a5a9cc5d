//! An import whose blocks go straight into parts, so that it may be larger than this node.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::{Stream, TryStreamExt, stream};
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::ipfs::{Import, Imported};
use ipfs_kit_content::cid::Block;
use ipfs_kit_content::private;
use ipfs_kit_core::constraint::Constraint;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::layout::{self, LAYOUT_KEY, LayoutId, Scheme};
use ipfs_kit_core::ops::{
    self, LayoutBeginRequest, LayoutPlan, LayoutStep, LayoutStepRequest, ReplicaSize,
};
use tokio::sync::mpsc;

use super::writer::{Writer, is_full};
use crate::importing::run_import;
use crate::quotas::max_bytes;
use crate::{Caller, Context, failure};

/// Batches of about 1 MiB between the importer and the writer.
const BATCHES_MAX: usize = 4;
/// The same without hashing threads. The simulator runs a whole import before the writer takes the first batch.
const INLINE_BATCHES_MAX: usize = 16;
/// Limits `storage.gc_grace` for the parts of an interrupted import, which no quota counts.
const TTL_MS: (u64, u64) = (60_000, 600_000);

fn ttl_ms(ctx: &Context) -> u64 {
    ctx.gc_grace_ms.clamp(TTL_MS.0, TTL_MS.1)
}

pub fn random_id(ctx: &Context) -> LayoutId {
    let mut random = [0; 8];
    ctx.entropy.fill(&mut random);
    LayoutId::random(random)
}

async fn begin(
    ctx: &Context,
    (code, constraint): (layout::Code, Constraint),
    (replicas_min, replicas_max): (Option<u16>, Option<u16>),
    size_bytes: Option<u64>,
) -> Result<LayoutPlan, Failure> {
    let (id, ttl_ms) = (random_id(ctx), ttl_ms(ctx));
    let request =
        LayoutBeginRequest { id, code, replicas_min, replicas_max, constraint, ttl_ms, size_bytes };
    ctx.ask::<ops::LayoutBegin>(request).await
}

/// Begins an import for a pinned DAG.
pub async fn begin_import(ctx: &Context, scheme: Scheme) -> Result<LayoutPlan, Failure> {
    let Scheme { code, replicas: (min, max), constraint } = scheme;
    begin(ctx, (code, constraint), (Some(min), Some(max)), None).await
}

/// What the claim on imported content will ask for.
#[derive(Clone, Copy)]
pub(crate) struct LayoutWish<'a> {
    pub(crate) replicas: (Option<u16>, Option<u16>),
    pub(crate) size_bytes: Option<u64>,
    /// Whether the content is copied from parts, and so stays in parts unless this node has room.
    pub(crate) is_split: bool,
    pub(crate) metadata: &'a BTreeMap<String, String>,
    pub(crate) constraint: &'a Constraint,
}

/// Begins the layout of an import that asks for one, or is larger than this node. A leecher is not trusted to build it, and
/// stores the content until a worker has.
pub(crate) async fn begin_layout(
    ctx: &Context,
    wish: LayoutWish<'_>,
) -> Result<Option<LayoutPlan>, Failure> {
    let LayoutWish { replicas, size_bytes, is_split, metadata, constraint } = wish;
    let is_too_large = |bytes: &u64| {
        !metadata.contains_key(LAYOUT_KEY)
            && ctx.blocks.stat().is_ok_and(|it| {
                it.max_bytes.is_some_and(|max| *bytes > max)
                    || is_split && *bytes > it.free_bytes / 2
            })
    };
    let (asked, size_bytes) =
        (metadata.get(LAYOUT_KEY).and_then(|it| it.parse().ok()), size_bytes.filter(is_too_large));
    let is_kept = replicas.1.or(replicas.0) != Some(0);
    let code = asked.or(size_bytes.map(|_| layout::Code::NONE));
    let Some(code) =
        code.filter(|_| is_kept && ctx.standalone.is_none() && ctx.is_trusted(ctx.local_caller()))
    else {
        return Ok(None);
    };
    let size_bytes = size_bytes.filter(|_| asked.is_none());
    match begin(ctx, (code, constraint.clone()), replicas, size_bytes).await {
        // It may still fit here, if many of its blocks are equal.
        Err(_) if asked.is_none() => Ok(None),
        plan => plan.map(Some),
    }
}

/// Returns once the layout is complete. It lasts if a claim wants its scheme soon.
pub(crate) async fn import_into_parts(
    ctx: &Context,
    import: Import,
    plan: &LayoutPlan,
    caller: Caller,
) -> Result<Imported, Failure> {
    let ttl_ms = ttl_ms(ctx);
    let writer =
        Writer { ctx, plan, audience: import.plan.audience, max_bytes: max_bytes(ctx, caller) };
    let batches_max = if import.plan.hash_threads == 0 { INLINE_BATCHES_MAX } else { BATCHES_MAX };
    let (events, (sender, mut batches)) = (import.events.clone(), mpsc::channel(batches_max));
    let build = async {
        let batches = stream::poll_fn(move |cx| batches.poll_recv(cx).map(|batch| batch.map(Ok)));
        let (imported, written) = tokio::try_join!(biased; run_import(ctx, Import { forward: Some(sender), ..import }), writer.write(batches))?;
        let (bytes, kind) = (imported.bytes, imported.kind);
        let size = ReplicaSize {
            block_bytes: written.block_bytes,
            content_bytes_min: bytes,
            content_bytes_max: bytes,
            kind,
        };
        writer.complete(imported.root.clone(), written, size).await?;
        writer.step(LayoutStep::Renew(ttl_ms)).await.map(|_| imported)
    };
    let build = async {
        tokio::select! {
            biased;
            imported = build => imported,
            () = events.closed() => Err(failure(Code::Cancelled, "the caller stopped waiting for the parts".into())),
        }
    };
    while_importing(writer, build).await.map_err(before_claim)
}

/// The same for the blocks of a DAG. They may have any audience.
pub(crate) async fn copy_into_parts(
    ctx: &Context,
    root: &Cid,
    batches: impl Stream<Item = Result<Vec<Block>, Failure>> + Send,
    plan: &LayoutPlan,
    caller: Caller,
) -> Result<(), Failure> {
    let audience = root.audience();
    let writer = Writer { ctx, plan, audience, max_bytes: max_bytes(ctx, caller) };
    let batches = batches.map_ok(move |mut batch| {
        batch.iter_mut().for_each(|it| it.cid = private::key(audience, &it.cid));
        batch
    });
    let build = async {
        let written = writer.write(batches).await?;
        let size = ReplicaSize::of_blocks(written.block_bytes);
        writer.complete(root.clone(), written, size).await?;
        writer.step(LayoutStep::Renew(ttl_ms(ctx))).await.map(drop)
    };
    while_importing(writer, build).await.map_err(before_claim)
}

/// `E_REPLICATION` says that a pin is committed, but an import has no claim yet.
fn before_claim(mut error: Failure) -> Failure {
    if error.code == Code::Replication {
        error.code = if is_full(&error) { Code::Full } else { Code::Unavailable }.into();
    }
    error
}

/// Renews an import until `build` ends.
pub async fn while_importing<T>(
    writer: Writer<'_>,
    build: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    let ttl_ms = ttl_ms(writer.ctx);
    let renew = async {
        loop {
            tokio::time::sleep(Duration::from_millis(ttl_ms / 6)).await;
            if let Err(error) = writer.step(LayoutStep::Renew(ttl_ms)).await {
                return error;
            }
        }
    };
    let built = tokio::select! {
        biased;
        built = build => built,
        error = renew => Err(error),
    };
    if let Err(error) = &built {
        give_up(writer.ctx, writer.plan.id, error).await;
    }
    built
}

/// Frees the parts of an import if repeating it would fail again.
pub(crate) async fn give_up(ctx: &Context, id: LayoutId, error: &Failure) {
    if [Code::Quota, Code::Full, Code::Replication, Code::Denied, Code::Car]
        .iter()
        .any(|code| error.code == *code)
    {
        // Otherwise they end at their deadline.
        drop(
            ctx.ask::<ops::LayoutUpdate>(LayoutStepRequest {
                id,
                step: LayoutStep::Renew(0),
                is_removal: false,
            })
            .await,
        );
    }
}
