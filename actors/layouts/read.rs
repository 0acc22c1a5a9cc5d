//! Reads blocks from parts: a master names their holders, and what those do not send is rebuilt.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::outside::remotes::{FromRemotes, PartsMiss};
use ipfs_kit_content::cid::Cid;
use ipfs_kit_core::content::fetch::{Config, FOUND_BYTES_MAX};
use ipfs_kit_core::limits::BLOCKS_PER_REQUEST_MAX;
use ipfs_kit_core::ops::{self, PartHolders, PartLocateRequest, PartLocations, PartPlace};
use ipfs_kit_core::remote::locator::BlockKey;
use ipfs_kit_handlers::layouts::has_layouts;
use ipfs_kit_handlers::private::granted_caller;
use ipfs_kit_parts::Group;
use tokio::time::Instant;

use crate::Layouts;
use crate::shards::{Shards, from_shards, read_group};

/// How long a master may take while there are other members to ask, and once there are none.
const LOCATE_WITHIN: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(10)];
const UNLOCATED_FOR: Duration = Duration::from_secs(10);
/// The lists of a group take up to 1.5 MB for each shard.
const GROUPS_KEPT: usize = 4;

impl Layouts {
    pub(crate) async fn ask_master(
        &self,
        request: PartLocateRequest,
    ) -> Result<PartLocations, Failure> {
        let caller = granted_caller(&self.ctx, request.cids.first().and_then(|it| it.audience()));
        self.ctx.ask_for::<ops::LayoutLocate>(request, caller).await
    }

    /// `None` if no master has answered.
    pub(crate) async fn locate(&self, cids: &[Cid], waits: bool) -> Option<PartLocations> {
        if cids.is_empty() || !has_layouts(&self.ctx) {
            return Some(PartLocations::default());
        }
        if !waits && self.unlocated_until.read(|until| *until > Some(Instant::now())) {
            return None;
        }
        let cids = cids.iter().take(BLOCKS_PER_REQUEST_MAX).map(Into::into).collect();
        let asked = self.ask_master(PartLocateRequest { cids, waits, for_reuse: false });
        let asked = tokio::time::timeout(LOCATE_WITHIN[usize::from(waits)], asked);
        let located = asked.await.ok().and_then(Result::ok);
        self.unlocated_until
            .write(|until| *until = located.is_none().then(|| Instant::now() + UNLOCATED_FOR));
        located
    }

    /// The sizes of those of these blocks that are in parts.
    pub async fn sizes(&self, cids: &[Cid]) -> Vec<(Cid, u64)> {
        let located = self.locate(cids, false).await.unwrap_or_default();
        let sized = |(cid, places): (&Cid, Vec<PartPlace>)| Some((*cid, places.first()?.2.into()));
        cids.iter().zip(located.blocks).filter_map(sized).collect()
    }

    /// The first of these blocks and some of the others. It `waits` for a master only if there is no other way to find them.
    pub async fn blocks(&self, cids: &[Cid], waits: bool) -> FromRemotes {
        let Some(PartLocations { groups, blocks: places, has_unread_lists, .. }) =
            self.locate(cids, waits).await
        else {
            return FromRemotes { parts: Some(PartsMiss::Unlocated), ..FromRemotes::default() };
        };
        if places.first().is_none_or(Vec::is_empty) {
            let parts = has_unread_lists.then_some(PartsMiss::UnreadLists);
            return FromRemotes { parts, ..FromRemotes::default() };
        }
        let (mut bytes, mut distinct) = (0, BTreeSet::new());
        let fits = |(_, places): &(Cid, Vec<PartPlace>)| {
            bytes += places.first().map_or(0, |it| it.2 as usize);
            bytes <= FOUND_BYTES_MAX
        };
        let mut missing = Vec::from_iter(
            cids.iter()
                .copied()
                .zip(places)
                .filter(|(cid, _)| distinct.insert(*cid))
                .take_while(fits),
        );
        let (mut found, member_bytes) = (BTreeMap::new(), AtomicU64::new(0));
        let attempts = [Config::HOLDERS, Config::ALL_HOLDERS]
            .map(|config| (0..missing[0].1.len()).map(move |nth| (config, nth)));
        for (config, nth) in attempts.into_iter().flatten() {
            let mut by_group = BTreeMap::<u32, Vec<(usize, Cid)>>::new();
            for (cid, PartPlace(group, shard, _)) in
                missing.iter().filter_map(|(cid, places)| Some((cid, places.get(nth)?)))
            {
                by_group.entry(*group).or_default().push(((*shard).into(), *cid));
            }
            let read = |(group, wanted): (u32, Vec<_>)| {
                Some(self.read_from(groups.get(group as usize)?, wanted, config, &member_bytes))
            };
            found.extend(
                join_all(Vec::from_iter(by_group.into_iter().filter_map(read)))
                    .await
                    .into_iter()
                    .flatten(),
            );
            missing.retain(|(cid, _)| !found.contains_key(cid));
            if found.contains_key(&cids[0]) {
                break;
            }
        }
        let parts = (!found.contains_key(&cids[0])).then_some(PartsMiss::Unavailable);
        FromRemotes {
            blocks: found.into_iter().collect(),
            has_failed: false,
            parts,
            member_bytes: member_bytes.into_inner(),
        }
    }

    async fn read_from(
        &self,
        parts: &[PartHolders],
        wanted: Vec<(usize, Cid)>,
        config: Config,
        member_bytes: &AtomicU64,
    ) -> BTreeMap<Cid, Bytes> {
        let mut found = from_shards(&self.ctx, parts, &wanted, config).await;
        member_bytes.fetch_add(found.values().map(|it| it.len() as u64).sum(), Ordering::Relaxed);
        let lost = Vec::from_iter(wanted.iter().filter(|(_, cid)| !found.contains_key(cid)));
        if lost.is_empty() || parts.len() == 1 {
            return found;
        }
        let Some(group) = self.group(parts).await else { return found };
        let _permit = self.rebuilds.acquire().await;
        let mut shards = Shards::new(&self.ctx, group, parts, config);
        shards.given.extend(found.iter().map(|(cid, block)| (BlockKey::of(cid), block.clone())));
        shards.absent.extend(lost.iter().map(|(shard, cid)| (*shard, BlockKey::of(cid))));
        let mut lost = Vec::from_iter(lost.iter().map(|it| it.1));
        while !lost.is_empty() {
            match shards.rebuild(&lost, |_| true).await {
                Ok(rebuilt) => found.extend(rebuilt.into_iter().map(|it| (it.cid, it.data))),
                Err(reason) => {
                    tracing::debug!(%reason, "a block was not rebuilt");
                    break;
                }
            }
            lost.retain(|cid| !found.contains_key(cid));
        }
        member_bytes.fetch_add(shards.fetched_bytes, Ordering::Relaxed);
        found
    }

    async fn group(&self, parts: &[PartHolders]) -> Option<Group> {
        let first = &parts.first()?.list;
        let cell = self.groups.write(|groups| {
            let known =
                groups.iter().position(|(list, _)| list == first).and_then(|at| groups.remove(at));
            let entry = known.unwrap_or_else(|| (first.clone(), Arc::default()));
            groups.push_front(entry.clone());
            groups.truncate(GROUPS_KEPT);
            entry.1
        });
        cell.get_or_try_init(async || read_group(&self.ctx, parts).await.ok_or(()))
            .await
            .ok()
            .cloned()
    }
}
