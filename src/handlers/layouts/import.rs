//! An add whose blocks go straight into parts, so that it may be larger than this node.

use std::time::Duration;

use futures_util::stream;
use ipfs_kit_actors::api::{AddOptions, Failure};
use ipfs_kit_actors::content::ipfs::{Import, Imported};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::layout::{self, LayoutId};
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

/// The code with which this node builds the layout of an add. A leecher is not trusted to, and stores the content until a
/// worker has.
pub(crate) fn streamed_code(ctx: &Context, options: &AddOptions) -> Option<layout::Code> {
    let is_archived = options.replicas_max.or(options.replicas_min) == Some(0);
    layout::Code::of(&options.metadata)
        .filter(|_| !options.only_hash && !is_archived && ctx.is_trusted(ctx.local_caller()))
}

/// Returns once the layout is complete. It lasts if a claim wants its scheme soon.
pub(crate) async fn import_into_parts(
    ctx: &Context,
    import: Import,
    code: layout::Code,
    options: &AddOptions,
    caller: Caller,
) -> Result<(Imported, LayoutPlan), Failure> {
    let (mut random, ttl_ms) = ([0; 8], ctx.gc_grace_ms.clamp(TTL_MS.0, TTL_MS.1));
    ctx.entropy.fill(&mut random);
    let AddOptions { replicas_min, replicas_max, .. } = *options;
    let (id, constraint) = (LayoutId::random(random), options.constraint.clone());
    let plan = ctx
        .ask::<ops::LayoutBegin>(LayoutBeginRequest {
            id,
            code,
            replicas_min,
            replicas_max,
            constraint,
            ttl_ms,
        })
        .await?;
    let writer = Writer {
        ctx,
        plan: &plan,
        audience: import.plan.audience,
        max_bytes: max_bytes(ctx, caller),
    };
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
        give_up(ctx, id, error).await;
    }
    Ok((imported?, plan.clone()))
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
