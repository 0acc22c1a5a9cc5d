//! `refs`: the links of a DAG, depth first.

use std::sync::Arc;

use futures_util::{StreamExt, stream};
use ipfs_kit_actors::api::{Failure, Io, Items, scratch_failure};
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_actors::content::ipfs::read::DagReader;
use ipfs_kit_actors::content::scratch::new_visited;
use ipfs_kit_content::cid::Codec;
use ipfs_kit_content::dag_pb;
use ipfs_kit_content::limits::MAX_WALK_FRONTIER;
use ipfs_kit_content::links::links;
use ipfs_kit_content::read::{Extent, Lookahead, Scope};
use ipfs_kit_content::walk::{Frontier, Visited};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{self, BlockRef, Opens, PathRequest, RefsOptions};

use crate::content::{blocks_of, content_stat, read_failure};
use crate::paths::{immutable_path, split_path};
use crate::{Caller, Context, failure};

/// The CID that a path leads to. A root need not be UnixFS, and is not read.
pub async fn resolve_cid(ctx: &Context, path: &str, caller: Caller) -> Result<Cid, Failure> {
    let path = immutable_path(ctx, path, caller).await?.to_string();
    let (root, rest) = split_path(&path)?;
    if rest.trim_matches('/').is_empty() {
        return Ok(root);
    }
    let info = content_stat(ctx, PathRequest { path: path.clone() }, caller).await?;
    info.cid.ok_or_else(|| failure(Code::Content, format!("{path} has an invalid CID")))
}

struct Refs {
    dag: DagReader,
    depth_max: u32,
    /// With `unique`: the listed CIDs, each with the least depth at which it was found.
    seen: Option<Visited>,
    /// Links still to list, with their depths.
    pending: Frontier<Vec<(BlockRef, u32)>>,
    /// The link to the block whose links come next.
    unread: Option<(BlockRef, u32)>,
}

impl Refs {
    async fn next(&mut self) -> Result<Option<BlockRef>, Failure> {
        loop {
            tokio::task::consume_budget().await;
            if let Some((link, depth)) = self.unread.take().filter(|it| it.1 < self.depth_max) {
                // Only the root has to exist if it is a leaf.
                if depth == 0 || !link.cid.is_raw() {
                    self.read(link, depth, None).await?;
                }
            }
            let Some(((link, depth), rest)) = self.pending.pop() else { return Ok(None) };
            if rest.is_some() {
                self.read(link, depth, rest).await?;
                continue;
            }
            let mut before = None;
            if let Some(seen) = &mut self.seen {
                before = seen.get(&link.cid.to_cid()).map_err(scratch_failure)?;
                // With a depth limit, a block that is found higher up has more levels to list.
                if before.is_some_and(|before| before <= depth.into() || self.depth_max == u32::MAX)
                {
                    continue;
                }
                seen.set(&link.cid.to_cid(), depth.into()).map_err(scratch_failure)?;
            }
            self.unread = Some((link.clone(), depth));
            if before.is_none() {
                return Ok(Some(link));
            }
        }
    }

    async fn read(
        &mut self,
        parent: BlockRef,
        depth: u32,
        rest: Option<usize>,
    ) -> Result<(), Failure> {
        let cid = parent.cid.to_cid();
        let block = self.dag.block(cid).await.map_err(|error| read_failure(&error))?;
        let below = named_links(&parent.cid, &block)?.into_iter().map(|link| (link, depth + 1));
        self.pending.push((parent, depth), below.collect(), rest);
        if self.pending.depth() > MAX_WALK_FRONTIER {
            let message = format!("the DAG has more than {MAX_WALK_FRONTIER} levels");
            return Err(failure(Code::TooLarge, message).hint("list a part of the DAG"));
        }
        Ok(())
    }
}

fn named_links(from: &Cid, block: &[u8]) -> Result<Vec<BlockRef>, Failure> {
    let link = |cid: Cid, name: &[u8]| BlockRef {
        from: from.clone(),
        cid,
        name: String::from_utf8_lossy(name).into_owned(),
    };
    let cid = from.to_cid();
    if Codec::of(&cid) == Some(Codec::DagPb)
        && let Ok(node) = dag_pb::decode(block)
    {
        let named = node.links.iter().map(|it| link(it.cid.into(), it.name.unwrap_or_default()));
        return Ok(named.collect());
    }
    let below = links(&cid, block).map_err(|error| failure(Code::Content, with_causes(&error)))?;
    Ok(below.into_iter().map(|cid| link(cid.into(), &[])).collect())
}

impl Opens<ops::Refs, Io, Caller> for Context {
    async fn open(
        self: Arc<Self>,
        options: RefsOptions,
        caller: Caller,
    ) -> Result<Items<BlockRef>, Failure> {
        let root = resolve_cid(&self, &options.path, caller).await?;
        let depth_max = if options.recursive { options.max_depth.unwrap_or(u32::MAX) } else { 1 };
        let extent =
            if depth_max == u32::MAX { Extent::Nodes } else { Extent::Selected(Scope::Block) };
        let (blocks, root) = (blocks_of(&self, root.clone(), caller).await, root.public());
        let refs = Refs {
            dag: DagReader::new(
                blocks,
                Lookahead::new(root.to_cid(), extent).distinct(options.unique),
            ),
            depth_max,
            seen: options.unique.then(|| new_visited(&self.blocks)),
            pending: Frontier::default(),
            unread: Some((BlockRef { from: root.clone(), cid: root, name: String::new() }, 0)),
        };
        let links = stream::try_unfold(refs, |mut refs| async move {
            let link = refs.next().await?;
            Ok::<_, Failure>(link.map(|link| (link, refs)))
        });
        Ok(links.boxed())
    }
}
