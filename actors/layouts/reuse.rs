//! Builds the layout of a version of mutable files, and stores only the blocks that no suitable part has.
//!
//! A first survey finds out how much of each existing part the DAG needs, and a second gives what the chosen parts lack.

use std::collections::BTreeSet;

use futures_util::stream;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::ipfs::read::Blocks;
use ipfs_kit_content::cid::Block;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::layout::LayoutId;
use ipfs_kit_core::ops::{LayoutBase, LayoutPlan, LayoutReuse, LayoutStep, ReplicaSize};
use ipfs_kit_handlers::dag_batches::stated_bytes;
use ipfs_kit_handlers::layouts::import::{begin_import, while_importing};
use ipfs_kit_handlers::layouts::writer::Writer;
use ipfs_kit_parts::FIRST_PART_BYTES;

use crate::Layouts;
use crate::survey::{Needed, Survey};

/// A part with fewer blocks has not ended because of their number.
const FEW_BLOCKS: u64 = 1024;

/// Returns once a layout keeps `root`. After a failure, the next attempt finds the parts of this one.
pub(crate) async fn build_with_reuse(
    service: &Layouts,
    blocks: Blocks,
    root: &Cid,
    (wanted, max_bytes): (&LayoutPlan, Option<u64>),
    reuse: &LayoutReuse,
) -> Result<(), Failure> {
    let ctx = &*service.ctx;
    let plan = LayoutPlan {
        is_removal: wanted.is_removal,
        ..begin_import(ctx, wanted.scheme.clone()).await?
    };
    let writer = Writer { ctx, plan: &plan, audience: root.audience(), max_bytes };
    let build = async {
        let base = match &reuse.base {
            Some(base) => Some((base.id, parts_of(writer, base.id).await?)),
            None => None,
        };
        let mut kept = BTreeSet::from_iter(base.iter().flat_map(|it| &it.1).map(|it| it.0.clone()));
        let mut first = Survey::new((service, &blocks), root, reuse, &kept, false)?;
        while first.next().await?.is_some() {}
        let Survey { needed, new_bytes, old_bytes, .. } = first;

        let small = plan.part_bytes_max.min(FIRST_PART_BYTES) / 4;
        let is_worth = |it: &Needed| {
            100 * it.bytes >= it.part_bytes * u64::from(reuse.needed_percent)
                && !(reuse.merges && it.part_bytes < small && it.blocks < FEW_BLOCKS)
        };
        let chosen =
            needed.into_iter().filter(|(list, it)| is_worth(it) && kept.insert(list.clone()));
        let chosen = Vec::from_iter(chosen.map(|(list, it)| (list, it.part_bytes)));
        writer.keep(chosen.clone()).await?;

        let second = Survey::new((service, &blocks), root, reuse, &kept, true)?;
        let mut written = writer.write(stream::try_unfold(second, advance)).await?;
        (written.kept, written.base) = (chosen, base);
        let old_bytes = match (old_bytes, &reuse.base) {
            (None, Some(base)) => estimate_old(&blocks, base, root, new_bytes).await,
            (old_bytes, _) => old_bytes.unwrap_or(0),
        };
        let size = ReplicaSize::of_blocks(old_bytes.saturating_add(new_bytes));
        writer.complete(root.clone(), written, size).await
    };
    while_importing(writer, build).await
}

async fn advance(mut survey: Survey<'_>) -> Result<Option<(Vec<Block>, Survey<'_>)>, Failure> {
    Ok(survey.next().await?.map(|batch| (batch, survey)))
}

async fn parts_of(writer: Writer<'_>, id: LayoutId) -> Result<Vec<(Cid, u64)>, Failure> {
    let (plan, mut parts) = (&LayoutPlan { id, ..writer.plan.clone() }, Vec::<(Cid, u64)>::new());
    loop {
        let after = parts.last().map(|it| it.0.clone());
        let page = Writer { plan, ..writer }.step(LayoutStep::List(after)).await?.listed;
        if page.is_empty() {
            return Ok(parts);
        }
        parts.extend(page);
    }
}

/// What was removed is known only from the links. Too low an estimate brings on a compaction, which measures.
async fn estimate_old(blocks: &Blocks, base: &LayoutBase, root: &Cid, new_bytes: u64) -> u64 {
    let stated = stated_bytes(blocks, base.root.to_cid())
        .await
        .zip(stated_bytes(blocks, root.to_cid()).await);
    let removed =
        stated.map_or(0, |(before, now)| before.saturating_add(new_bytes).saturating_sub(now));
    base.block_bytes.saturating_sub(removed)
}
