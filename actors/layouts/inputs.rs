//! On the leader: finds the holders of the parts that tasks read, so that the scheduler can prefer them.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use ipfs_kit_content::cid::{Cid, Codec};
use ipfs_kit_content::links::links;
use ipfs_kit_core::cache::figures::Tier;
use ipfs_kit_core::id;
use ipfs_kit_core::limits::{BLOCKS_PER_REQUEST_MAX, TASK_MANIFEST_BYTES_MAX};
use ipfs_kit_core::ops::{PartHolders, PartPlace, PathRequest};
use ipfs_kit_core::task::TaskId;
use ipfs_kit_core::task::scheduler::locality::{ItemHolders, is_in_parts};
use ipfs_kit_core::task::spec::Source;
use ipfs_kit_handlers::content::content_stat;
use ipfs_kit_handlers::layouts::blocks_for;
use ipfs_kit_handlers::small_files::load_list;

use crate::Layouts;

const LOCATED_AT_ONCE: usize = 8;
const WITHIN: Duration = Duration::from_secs(30);
/// Of a larger fan-out, evenly spaced items stand for the others.
const ITEMS_MAX: usize = 8192;
/// A larger block is taken for a leaf without reading it.
const NODE_BYTES_MAX: u32 = 64 << 10;
const DEPTH_MAX: usize = 8;
/// Smaller inputs go with their group, because batching them saves more than placing them.
const ALONE_BYTES_MIN: u32 = 256 << 10;

/// The first list of a leaf's group, its part, and its size.
type Leaf = (id::Cid, PartHolders, u32);

pub(crate) async fn locate_inputs(service: &Layouts) {
    let locating = &service.ctx.cluster.locating;
    let locate = async |task| {
        let located = tokio::time::timeout(WITHIN, Box::pin(holders_of(service, task))).await;
        // Without them the task is placed as if it read the whole pin.
        locating.tell(task, located.ok().flatten().unwrap_or_default());
    };
    let wanted = stream::repeat(()).then(|()| locating.wanted()).flat_map(stream::iter);
    wanted.for_each_concurrent(LOCATED_AT_ONCE, locate).await;
}

/// The root of a split pin, and the input below it of each item. Without a fan-out, the first such input counts.
async fn inputs_of(service: &Layouts, task: TaskId) -> Option<(id::Cid, Vec<id::Cid>)> {
    let (ctx, state) = (&service.ctx, &service.ctx.consensus().state);
    let (root, path, manifest) = state.read(|state| {
        let task = &state.tasks().get(task).ok()?.task;
        if let Some(fan_out) = &task.spec.fan_out {
            let root = fan_out.roots.iter().find(|root| is_in_parts(state, root))?;
            return Some((
                root.clone(),
                String::new(),
                Some(task.batching.as_ref()?.manifest.clone()),
            ));
        }
        task.spec.parsed_inputs().find_map(|input| match input.source {
            Source::Content { root, path } if is_in_parts(state, &root) => Some((root, path, None)),
            _ => None,
        })
    })?;
    let Some(manifest) = manifest else {
        let input = content_stat(ctx, PathRequest { path }, ctx.local_caller()).await.ok()?.cid?;
        // The holders of most parts suit the whole pin best.
        return (input.public() != root.public()).then_some((root, vec![input]));
    };
    let lines =
        load_list(ctx, &manifest, TASK_MANIFEST_BYTES_MAX, ctx.local_caller()).await.ok()?;
    Some((
        root,
        lines.iter().map(|line| line.split(' ').next()?.parse().ok()).collect::<Option<_>>()?,
    ))
}

/// The leaf in the middle of each of these DAGs, as far as it is in a part.
async fn middle_leaves(
    service: &Layouts,
    root: &id::Cid,
    mut open: Vec<(u32, Cid)>,
) -> Option<BTreeMap<u32, Leaf>> {
    let (blocks, mut leaves) = (blocks_for(&service.ctx, root, Tier::Members), BTreeMap::new());
    for _ in 0..DEPTH_MAX {
        let located = service.locate(&Vec::from_iter(open.iter().map(|it| it.1)), true).await?;
        let mut nodes = Vec::new();
        for ((item, cid), places) in std::mem::take(&mut open).into_iter().zip(located.blocks) {
            let Some(&PartPlace(group, shard, len)) = places.first() else { continue };
            let parts = located.groups.get(group as usize)?;
            leaves.insert(
                item,
                (parts.first()?.list.clone(), parts.get(usize::from(shard))?.clone(), len),
            );
            nodes.extend(
                (Codec::of(&cid) != Some(Codec::Raw) && len <= NODE_BYTES_MAX)
                    .then_some((item, cid)),
            );
        }
        while !nodes.is_empty() {
            let found =
                BTreeMap::from_iter(blocks.find(nodes.iter().map(|it| it.1).collect()).await.ok()?);
            found.get(&nodes[0].1)?;
            for (item, cid) in nodes.extract_if(.., |it| found.contains_key(&it.1)) {
                let links = links(&cid, &found[&cid]).ok()?;
                open.extend(links.get(links.len() / 2).map(|link| (item, *link)));
            }
        }
    }
    Some(leaves)
}

async fn holders_of(service: &Layouts, task: TaskId) -> Option<ItemHolders> {
    let (root, inputs) = inputs_of(service, task).await?;
    let sample = (0..).zip(&inputs).step_by(inputs.len().div_ceil(ITEMS_MAX).max(1));
    let sample = Vec::from_iter(
        sample.map(|(item, cid)| (item, cid.for_audience(root.audience()).to_cid())),
    );
    let (mut ranges, mut last) = (ItemHolders::new(), None);
    for some in sample.chunks(BLOCKS_PER_REQUEST_MAX) {
        for (item, (group, part, len)) in middle_leaves(service, &root, some.to_vec()).await? {
            let is_elsewhere = ranges.last_key_value().is_none_or(|it| *it.1 != part.holders);
            if is_elsewhere && (len >= ALONE_BYTES_MIN || last.as_ref() != Some(&group)) {
                ranges.insert(item, part.holders);
            }
            last = Some(group);
        }
    }
    Some(ranges)
}
