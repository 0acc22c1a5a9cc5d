//! An add whose blocks go straight into parts, so that it may be larger than this node.

use std::time::Duration;

use futures_util::stream;
use ipfs_kit_actors::api::{AddOptions, Failure};
use ipfs_kit_actors::content::ipfs::{Import, Imported};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::layout::{self, LAYOUT_KEY, LayoutId};
use ipfs_kit_core::ops::{
    self, LayoutBeginRequest, LayoutPlan, LayoutStep, LayoutStepRequest, ReplicaSize,
};
use tokio::sync::mpsc;

use super::writer::Writer;
use crate::importing::run_import;
use crate::quotas::max_bytes;
use crate::{Caller, Context, failure};

/// Batches of about 1 MiB between the importer and the writer.
const BATCHES_MAX: usize = 16;
/// Limits `storage.gc_grace` for the parts of an interrupted import, which no quota counts.
const TTL_MS: (u64, u64) = (60_000, 600_000);

fn ttl_ms(ctx: &Context) -> u64 {
    ctx.gc_grace_ms.clamp(TTL_MS.0, TTL_MS.1)
}

/// Begins the layout of an add that asks for one, or is larger than this node. A leecher is not trusted to build it, and
/// stores the content until a worker has.
pub(crate) async fn begin_layout(
    ctx: &Context,
    options: &AddOptions,
) -> Result<Option<LayoutPlan>, Failure> {
    let AddOptions { replicas_min, replicas_max, size_bytes, ref metadata, .. } = *options;
    let is_too_large = |bytes: &u64| {
        !metadata.contains_key(LAYOUT_KEY)
            && ctx.blocks.stat().is_ok_and(|it| it.max_bytes.is_some_and(|max| *bytes > max))
    };
    let (asked, size_bytes) =
        (metadata.get(LAYOUT_KEY).and_then(|it| it.parse().ok()), size_bytes.filter(is_too_large));
    let is_kept = replicas_max.or(replicas_min) != Some(0)
        && !options.only_hash
        && options.pin != Some(false);
    let code = asked.or(size_bytes.map(|_| layout::Code::NONE));
    let Some(code) =
        code.filter(|_| is_kept && ctx.standalone.is_none() && ctx.is_trusted(ctx.local_caller()))
    else {
        return Ok(None);
    };
    let mut random = [0; 8];
    ctx.entropy.fill(&mut random);
    let (id, constraint, ttl_ms) =
        (LayoutId::random(random), options.constraint.clone(), ttl_ms(ctx));
    let size_bytes = size_bytes.filter(|_| asked.is_none());
    let request =
        LayoutBeginRequest { id, code, replicas_min, replicas_max, constraint, ttl_ms, size_bytes };
    match ctx.ask::<ops::LayoutBegin>(request).await {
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
    let (events, (sender, mut batches)) = (import.events.clone(), mpsc::channel(BATCHES_MAX));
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
    let renew = async {
        loop {
            tokio::time::sleep(Duration::from_millis(ttl_ms / 6)).await;
            if let Err(error) = writer.step(LayoutStep::Renew(ttl_ms)).await {
                return error;
            }
        }
    };
    let imported = tokio::select! {
        biased;
        imported = build => imported,
        error = renew => Err(error),
        () = events.closed() => Err(failure(Code::Cancelled, "the caller stopped waiting for the parts".into())),
    };
    if let Err(error) = &imported {
        give_up(ctx, plan.id, error).await;
    }
    imported
}

/// Frees the parts of an import if repeating it would fail again.
pub(crate) async fn give_up(ctx: &Context, id: LayoutId, error: &Failure) {
    if [Code::Quota, Code::Full, Code::Replication, Code::Denied]
        .iter()
        .any(|code| error.code == *code)
    {
        // Otherwise they end at their deadline.
        drop(
            ctx.ask::<ops::LayoutUpdate>(LayoutStepRequest { id, step: LayoutStep::Renew(0) })
                .await,
        );
    }
}
