//! Builds the layout of a version of mutable files, and stores only the blocks that no suitable part has.
//!
//! A first walk finds out how much of each existing part the DAG needs, and a second stores what the chosen parts lack.
//! Neither reads the leaves that are in parts, or anything that the DAG shares with its base at the same path.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use futures_util::stream;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_actors::content::base::Base;
use ipfs_kit_actors::content::ipfs::read::Blocks;
use ipfs_kit_content::cid::{self, Block, Codec};
use ipfs_kit_content::walk::{DagWalk, WalkError};
use ipfs_kit_core::content::fetch::Config;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::layout::Scheme;
use ipfs_kit_core::limits::BLOCKS_PER_REQUEST_MAX;
use ipfs_kit_core::ops::{
    LayoutBase, LayoutManifest, LayoutReuse, PartLocateRequest, PartPlace, ReplicaSize,
    ReusablePart,
};
use ipfs_kit_handlers::content::read_failure;
use ipfs_kit_handlers::dag_batches::{LEAVES, stated_bytes};
use ipfs_kit_handlers::layouts::import::{begin_import, while_importing};
use ipfs_kit_handlers::layouts::recovery::open_manifest;
use ipfs_kit_handlers::layouts::writer::Writer;
use ipfs_kit_handlers::{Context, failure};
use ipfs_kit_parts::FIRST_PART_BYTES;

use crate::Layouts;
use crate::shards::{from_shards, read_group};

/// What a block takes in a list.
const LINK_BYTES: u64 = 45;
/// A part with fewer blocks has not ended because of their number.
const FEW_BLOCKS: u64 = 1024;
/// Skipped blocks that a walk remembers. Later ones count as often as they are linked.
const SKIPPED_MAX: u64 = 262_144;

/// What a DAG needs of a part.
struct Needed {
    part_bytes: u64,
    bytes: u64,
    blocks: u64,
}

/// One walk over the blocks that are not known to be in the base.
struct Pass<'a> {
    service: &'a Layouts,
    blocks: &'a Blocks,
    walk: DagWalk,
    base: Base,
    /// The parts that the layout has. Until they are chosen, any other one counts too.
    kept: &'a BTreeSet<Cid>,
    is_chosen: bool,
    /// Blocks to read, and whether they have to be stored.
    unread: Vec<(cid::Cid, bool)>,
    needed: BTreeMap<Cid, Needed>,
    block_bytes: u64,
}

fn invalid(error: WalkError) -> Failure {
    failure(Code::Content, with_causes(&error))
}

impl Pass<'_> {
    async fn advance(mut self) -> Result<Option<(Vec<Block>, Self)>, Failure> {
        Ok(self.next().await?.map(|batch| (batch, self)))
    }

    /// The next blocks that no part has; `None` at the end.
    async fn next(&mut self) -> Result<Option<Vec<Block>>, Failure> {
        while self.unread.is_empty() {
            if self.walk.is_done() {
                return Ok(None);
            }
            self.locate().await?;
        }
        let cids = self.unread.iter().map(|it| it.0).collect();
        let found = self.blocks.find(cids).await.map_err(|error| read_failure(&error))?;
        let (mut found, mut lacking) = (BTreeMap::from_iter(found), Vec::new());
        for (cid, is_lacking) in std::mem::take(&mut self.unread) {
            let Some(data) = found.remove(&cid) else {
                self.unread.push((cid, is_lacking));
                continue;
            };
            let links = self.walk.totals().links;
            self.walk.visited(&cid, Some(&data)).map_err(invalid)?;
            // A version that cannot be read only makes the walk longer.
            if let Some(earlier) =
                self.base.take_earlier(&cid).filter(|_| self.walk.totals().links > links)
                && let Ok(before) = read(self.blocks, earlier).await
            {
                self.base.compare((&earlier, &before), (&cid, &data));
            }
            if is_lacking {
                self.block_bytes += data.len() as u64;
                lacking.push(Block { cid, data });
            }
        }
        Ok(Some(lacking))
    }

    /// Answers the walk's next blocks as far as that needs no read.
    async fn locate(&mut self) -> Result<(), Failure> {
        let mut cids = Vec::new();
        for cid in self.walk.next(BLOCKS_PER_REQUEST_MAX) {
            if self.walk.is_repeat(&cid) {
                self.unread.push((cid, false));
            } else if self.base.covers(&cid) {
                self.skip(&cid)?;
            } else {
                cids.push(cid);
            }
        }
        if cids.is_empty() {
            return Ok(());
        }
        let request = PartLocateRequest {
            cids: cids.iter().map(Into::into).collect(),
            waits: true,
            for_reuse: true,
        };
        let located = self.service.ask_master(request).await?;
        let part_at = |PartPlace(group, _, len): &PartPlace| {
            let group = *group as usize;
            Some((
                &located.groups.get(group)?.first()?.list,
                (*located.reusable.get(group)?)?,
                u64::from(*len),
            ))
        };
        for (at, cid) in cids.into_iter().enumerate() {
            let parts = || located.blocks.get(at).into_iter().flatten().filter_map(part_at);
            let part = parts()
                .find(|it| self.kept.contains(it.0))
                .or_else(|| parts().next().filter(|_| !self.is_chosen));
            let Some((list, ReusablePart { size_bytes, has_only_leaves }, len)) = part else {
                self.unread.push((cid, true));
                continue;
            };
            let needed = self.needed.entry(list.clone()).or_insert(Needed {
                part_bytes: size_bytes,
                bytes: 0,
                blocks: 0,
            });
            (needed.bytes, needed.blocks) = (needed.bytes + len + LINK_BYTES, needed.blocks + 1);
            self.block_bytes += len;
            match Codec::of(&cid) {
                Some(Codec::Raw) => self.skip(&cid)?,
                Some(Codec::DagPb) if has_only_leaves => self.skip(&cid)?,
                _ => self.unread.push((cid, false)),
            }
        }
        Ok(())
    }

    fn skip(&mut self, cid: &cid::Cid) -> Result<(), Failure> {
        self.walk.skip(cid).map_err(invalid)?;
        if self.walk.totals().skipped > SKIPPED_MAX {
            self.walk.forget(cid);
        }
        Ok(())
    }
}

async fn read(blocks: &Blocks, cid: cid::Cid) -> Result<Bytes, Failure> {
    let found = blocks.find(vec![cid]).await.map_err(|error| read_failure(&error))?;
    let block = found.into_iter().find(|it| it.0 == cid).map(|it| it.1);
    block.ok_or_else(|| failure(Code::NotFound, format!("{cid} was not found")))
}

async fn read_manifest(ctx: &Context, base: &LayoutBase) -> Option<LayoutManifest> {
    let holders = std::slice::from_ref(&base.manifest);
    let group = read_group(ctx, holders).await?;
    let (mut bytes, part) = (Vec::new(), group.parts().first().filter(|it| it.is_manifest())?);
    for entry in part.entries() {
        bytes.extend_from_slice(
            from_shards(ctx, holders, &[(0, entry.cid)], Config::ALL_HOLDERS)
                .await
                .get(&entry.cid)?,
        );
    }
    open_manifest(&bytes).ok().filter(|it| it.root == base.root)
}

/// Returns once a layout keeps `root`. After a failure, the next attempt finds the parts of this one.
pub(crate) async fn build_with_reuse(
    service: &Layouts,
    blocks: Blocks,
    root: &Cid,
    scheme: &Scheme,
    reuse: &LayoutReuse,
) -> Result<(), Failure> {
    let ctx = &*service.ctx;
    let plan = begin_import(ctx, scheme.clone()).await?;
    let writer = Writer { ctx, plan: &plan, audience: root.audience(), max_bytes: None };
    let build = async {
        let base = match &reuse.base {
            // Without its manifest, the parts are found like those of any other layout.
            Some(base) => read_manifest(ctx, base).await.map(|manifest| (base.id, manifest)),
            None => None,
        };
        let earlier = base.as_ref().map(|it| &it.1).filter(|_| !reuse.measures);
        let mut kept = BTreeSet::from_iter(
            base.iter().flat_map(|it| it.1.groups.iter().flatten()).map(|it| it.0.clone()),
        );
        let start = (service, &blocks, root, earlier.map(|it| &it.root));

        let mut survey = begin(start, &kept, false)?;
        while survey.next().await?.is_some() {}
        let (needed, walked) = (survey.needed, survey.block_bytes);
        let small = plan.part_bytes_max.min(FIRST_PART_BYTES) / 4;
        let is_worth = |it: &Needed| {
            100 * it.bytes >= it.part_bytes * u64::from(reuse.needed_percent)
                && !(reuse.merges && it.part_bytes < small && it.blocks < FEW_BLOCKS)
        };
        let chosen =
            needed.into_iter().filter(|(list, it)| is_worth(it) && kept.insert(list.clone()));
        let chosen = Vec::from_iter(chosen.map(|(list, it)| (list, it.part_bytes)));
        writer.keep(chosen.clone()).await?;

        let mut written =
            writer.write(stream::try_unfold(begin(start, &kept, true)?, Pass::advance)).await?;
        let block_bytes = match earlier {
            Some(earlier) => estimate(&blocks, earlier, root, walked).await,
            None => walked,
        };
        (written.kept, written.base) = (chosen, base);
        writer.complete(root.clone(), written, ReplicaSize::of_blocks(block_bytes)).await
    };
    while_importing(writer, build).await
}

fn begin<'a>(
    (service, blocks, root, earlier): (&'a Layouts, &'a Blocks, &Cid, Option<&Cid>),
    kept: &'a BTreeSet<Cid>,
    is_chosen: bool,
) -> Result<Pass<'a>, Failure> {
    Ok(Pass {
        service,
        blocks,
        walk: DagWalk::new([root.to_cid()], LEAVES).map_err(invalid)?,
        base: earlier.map(|it| Base::new(root.to_cid(), it.to_cid())).unwrap_or_default(),
        kept,
        is_chosen,
        unread: Vec::new(),
        needed: BTreeMap::new(),
        block_bytes: 0,
    })
}

/// What was removed is known only from the links. Too low an estimate brings on a compaction, which measures.
async fn estimate(blocks: &Blocks, earlier: &LayoutManifest, root: &Cid, walked: u64) -> u64 {
    let stated = stated_bytes(blocks, earlier.root.to_cid())
        .await
        .zip(stated_bytes(blocks, root.to_cid()).await);
    let removed =
        stated.map_or(0, |(before, now)| before.saturating_add(walked).saturating_sub(now));
    earlier.size.block_bytes.saturating_sub(removed).saturating_add(walked)
}
