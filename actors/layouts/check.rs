//! Collects the evidence for a release: audits of what remains, and a trial decode of each group.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use futures_util::{StreamExt, TryStreamExt, stream};
use ipfs_kit_actors::planted::Bug;
use ipfs_kit_core::content::fetch::Config;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::layout::Check;
use ipfs_kit_core::state::{ClusterState, Releasable};
use ipfs_kit_handlers::Context;

use crate::locate::holders_of;
use crate::shards::{Shards, read_group};

const CHECKED_AT_ONCE: usize = 4;

/// The groups that remain, each with the last change of one of its pins. The root's replicas count as a group.
fn remaining(state: &ClusterState, root: &Cid, releasable: &Releasable) -> Vec<(Vec<Cid>, u64)> {
    let layouts = releasable.targets.iter().filter_map(|id| state.layouts().get(*id));
    let groups = layouts
        .flat_map(|it| it.groups.iter().cloned())
        .chain(releasable.needs_replicas.then(|| vec![root.clone()]));
    let revision = |group: &[Cid]| {
        group.iter().filter_map(|it| Some(state.pins().get(it)?.read().revision)).max()
    };
    groups
        .map(|group| (revision(&group).unwrap_or(u64::MAX), group))
        .map(|(at, group)| (group, at))
        .collect()
}

/// Groups that change meanwhile are checked again. `None` if there is nothing to release any more.
pub(crate) async fn check_release(ctx: &Context, root: &Cid) -> Result<Option<Check>, String> {
    let mut checked = BTreeMap::new();
    loop {
        let check = Check {
            index: ctx.consensus().state.read(ClusterState::index),
            at_ms: ctx.now_committed_ms(),
        };
        let groups = ctx
            .consensus()
            .state
            .read(|state| Some(remaining(state, root, &state.releasable_layouts(root)?)));
        let Some(groups) = groups.filter(|_| ctx.is_leader()) else { return Ok(None) };
        let stale = Vec::from_iter(
            groups
                .iter()
                .filter(|(group, revision)| checked.get(&group[0]) < Some(revision))
                .map(|it| it.0.clone()),
        );
        if ctx.bugs.has(Bug::Parity) {
            return Ok(Some(check));
        }
        if stale.is_empty() {
            return confirm_holders(ctx, groups.iter().flat_map(|it| &it.0))
                .await
                .map(|()| Some(check));
        }
        checked.extend(stale.iter().map(|group| (group[0].clone(), check.index)));
        stream::iter(stale)
            .map(|group| check_group(ctx, group))
            .buffer_unordered(CHECKED_AT_ONCE)
            .try_collect::<()>()
            .await?;
    }
}

/// A large layout takes long to check, and the disks of its first groups may have failed since.
async fn confirm_holders(ctx: &Context, pins: impl Iterator<Item = &Cid>) -> Result<(), String> {
    let holders: BTreeSet<_> = ctx.consensus().state.read(|state| {
        let holders = pins
            .filter_map(|it| state.pins().get(it))
            .flat_map(|it| Vec::from_iter(it.read().pinned_on()));
        holders.filter(|node| state.is_up(*node, &BTreeSet::new())).collect()
    });
    let answers =
        join_all(holders.iter().map(|node| ctx.cluster.auditor.has_reported_losses(*node))).await;
    let doubted = holders.iter().zip(answers).find(|(_, is_sure)| !is_sure);
    doubted.map_or(Ok(()), |(node, _)| Err(format!("{node} does not confirm its replicas")))
}

async fn check_group(ctx: &Context, lists: Vec<Cid>) -> Result<(), String> {
    for list in &lists {
        if !ctx.cluster.auditor.confirms(list).await {
            return Err(format!("a holder of {list} has failed its audit"));
        }
    }
    if lists.len() > 1 { try_decoding(ctx, &lists).await } else { Ok(()) }
}

/// Rebuilds a random block of the first shard, once with each parity shard.
async fn try_decoding(ctx: &Context, lists: &[Cid]) -> Result<(), String> {
    let away = (ctx.judged_away(), ctx.away());
    let parts = ctx.consensus().state.read(|state| holders_of(state, &away, lists));
    let group = read_group(ctx, &parts)
        .await
        .ok_or_else(|| format!("the group of {} cannot be read", lists[0]))?;
    let mut random = [0; 4];
    ctx.entropy.fill(&mut random);
    let entries = Vec::from_iter(group.parts()[0].entries().iter().filter(|it| it.len > 0));
    let Some(lost) = entries.get(u32::from_le_bytes(random) as usize % entries.len().max(1)) else {
        return Ok(());
    };
    let mut shards = Shards::new(ctx, group.clone(), &parts, Config::ALL_HOLDERS);
    for parity in group.code().data()..group.code().shards() {
        shards
            .rebuild(&[lost.cid], |shard| {
                shard == parity || (1..group.code().data()).contains(&shard)
            })
            .await?;
    }
    Ok(())
}
