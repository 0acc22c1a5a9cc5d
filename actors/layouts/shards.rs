//! Fetching from the holders of a group's parts, and rebuilding what they lack.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use futures_util::future::join_all;
use ipfs_kit_actors::content::ipfs::stored;
use ipfs_kit_actors::content::tiers::sources::from_members;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_content::cid::{Block, Cid};
use ipfs_kit_core::content::fetch::Config;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::ops::PartHolders;
use ipfs_kit_core::remote::locator::BlockKey;
use ipfs_kit_handlers::Context;
use ipfs_kit_parts::{Group, Rebuild};

/// Those of these blocks that these members have. This node reads its own.
async fn from_holders(
    ctx: &Context,
    holders: &[NodeId],
    mut cids: Vec<Cid>,
    config: Config,
) -> Vec<(Cid, Bytes)> {
    let mut found = Vec::new();
    if holders.contains(&ctx.cluster.node) {
        let (blocks, all) = (ctx.blocks.clone(), cids.clone());
        let read = move || {
            Vec::from_iter(
                all.into_iter().filter_map(|cid| Some((cid, stored(&blocks, cid).ok()??))),
            )
        };
        found = work(&*ctx.executor, WorkLane::Bulk, read).await.unwrap_or_default();
        let here = BTreeSet::from_iter(found.iter().map(|(cid, _)| *cid));
        cids.retain(|cid| !here.contains(cid));
    }
    found.extend(from_members(&ctx.cluster.members, &*ctx.executor, holders, &cids, config).await);
    found
}

/// Those of these blocks that the holders of their shards have. All shards are asked concurrently.
pub(crate) async fn from_shards(
    ctx: &Context,
    parts: &[PartHolders],
    wanted: &[(usize, Cid)],
    config: Config,
) -> BTreeMap<Cid, Bytes> {
    let mut fetches = Vec::new();
    for (shard, part) in parts.iter().enumerate() {
        let cids = Vec::from_iter(wanted.iter().filter(|it| it.0 == shard).map(|it| it.1));
        fetches.extend((!cids.is_empty()).then(|| from_holders(ctx, &part.holders, cids, config)));
    }
    join_all(fetches).await.into_iter().flatten().collect()
}

/// A list is also in a part with nodes, and on its builder until that is replicated. So any member may have it.
async fn read_list(ctx: &Context, part: &PartHolders) -> Option<Block> {
    let (cid, holders) = (part.list.to_cid(), [&part.holders[..], &[ctx.cluster.node]].concat());
    let mut found = from_holders(ctx, &holders, vec![cid], Config::HOLDERS).await;
    if found.is_empty() {
        found = from_members(&ctx.cluster.members, &*ctx.executor, &[], &[cid], Config::READ).await;
    }
    found.pop().map(|(cid, data)| Block { cid, data })
}

pub(crate) async fn read_group(ctx: &Context, parts: &[PartHolders]) -> Option<Group> {
    let lists: Vec<Block> = join_all(parts.iter().map(|it| read_list(ctx, it)))
        .await
        .into_iter()
        .collect::<Option<_>>()?;
    let group = work(&*ctx.executor, WorkLane::Compute, move || Group::read(&lists)).await.ok()?;
    group
        .inspect_err(
            |error| tracing::error!(%error, list = %parts[0].list, "a group of parts is not valid"),
        )
        .ok()
}

/// What one reader has, and lacks, of a group.
pub(crate) struct Shards<'a> {
    ctx: &'a Context,
    group: Group,
    parts: &'a [PartHolders],
    config: Config,
    /// The blocks that the reader has anyway.
    pub(crate) given: BTreeMap<BlockKey, Bytes>,
    /// The other inputs of the last range, some of which the next one needs too.
    inputs: BTreeMap<BlockKey, Bytes>,
    /// The blocks that a shard's holders did not send.
    pub(crate) absent: BTreeSet<(usize, BlockKey)>,
    pub(crate) fetched_bytes: u64,
}

impl<'a> Shards<'a> {
    pub(crate) fn new(
        ctx: &'a Context,
        group: Group,
        parts: &'a [PartHolders],
        config: Config,
    ) -> Self {
        Self {
            ctx,
            group,
            parts,
            config,
            given: BTreeMap::new(),
            inputs: BTreeMap::new(),
            absent: BTreeSet::new(),
            fetched_bytes: 0,
        }
    }

    /// Makes these the inputs, each from the holders of its shard. Returns whether all came.
    async fn fetch(&mut self, wanted: &[(usize, Cid)]) -> bool {
        let (earlier, mut lacking) = (std::mem::take(&mut self.inputs), Vec::new());
        for (shard, cid) in wanted {
            let key = BlockKey::of(cid);
            match self.given.get(&key).or(earlier.get(&key)) {
                Some(block) => drop(self.inputs.insert(key, block.clone())),
                None => lacking.push((*shard, *cid)),
            }
        }
        let fetched = from_shards(self.ctx, self.parts, &lacking, self.config).await;
        self.fetched_bytes += fetched.values().map(|it| it.len() as u64).sum::<u64>();
        self.inputs.extend(fetched.iter().map(|(cid, block)| (BlockKey::of(cid), block.clone())));
        lacking.retain(|(_, cid)| !fetched.contains_key(cid));
        self.absent.extend(lacking.iter().map(|(shard, cid)| (*shard, BlockKey::of(cid))));
        lacking.is_empty()
    }

    /// Rebuilds the first of the `lost` blocks, and those that lie next to it, from the shards that `may_use` allows.
    pub(crate) async fn rebuild(
        &mut self,
        lost: &[Cid],
        may_use: impl Fn(usize) -> bool,
    ) -> Result<Vec<Block>, String> {
        let group = self.group.clone();
        let needed = lost.first().ok_or("nothing is lost")?;
        loop {
            let is_available = |shard: usize, cid: &Cid| {
                may_use(shard)
                    && !self.parts[shard].holders.is_empty()
                    && !self.absent.contains(&(shard, BlockKey::of(cid)))
            };
            let plan = Rebuild::plan(&group, needed, lost, is_available)
                .map_err(|error| error.to_string())?;
            let inputs = Vec::from_iter(plan.inputs().map(|(shard, entry)| (shard, entry.cid)));
            if self.fetch(&inputs).await {
                let used = self.inputs.clone();
                let decode = move || plan.run(|cid| used.get(&BlockKey::of(cid)).cloned());
                let decoded = work(&*self.ctx.executor, WorkLane::Compute, decode)
                    .await
                    .map_err(|error| error.to_string())?;
                return decoded.map_err(|error| error.to_string());
            }
        }
    }
}
