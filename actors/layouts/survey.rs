//! A walk over a DAG that finds out which of its blocks are in parts, and reads only inner nodes and the other blocks.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_actors::content::base::Base;
use ipfs_kit_actors::content::ipfs::read::Blocks;
use ipfs_kit_content::cid::{self, Block, Codec};
use ipfs_kit_content::links::links;
use ipfs_kit_content::walk::{DagWalk, WalkError};
use ipfs_kit_core::cache::figures::Tier;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::limits::BLOCKS_PER_REQUEST_MAX;
use ipfs_kit_core::ops::{LayoutReuse, PartLocateRequest, PartPlace, ReusablePart};
use ipfs_kit_handlers::content::read_failure;
use ipfs_kit_handlers::dag_batches::LEAVES;
use ipfs_kit_handlers::failure;

use crate::Layouts;

/// What a block takes in a list.
const LINK_BYTES: u64 = 45;
/// Skipped blocks that a walk remembers. Later ones count as often as they are linked.
const SKIPPED_MAX: u64 = 262_144;
/// How long members may take to send blocks that the base has too.
const OLD_WITHIN: Duration = Duration::from_secs(5);

/// What a DAG needs of a part.
pub(crate) struct Needed {
    pub(crate) part_bytes: u64,
    pub(crate) bytes: u64,
    pub(crate) blocks: u64,
}

/// A block that has to be read.
#[derive(Clone, Copy)]
struct Unread {
    cid: cid::Cid,
    /// Whether it has to be stored.
    is_lacking: bool,
    /// Whether it is below the base's root. If it cannot be read then, the new root is no worse off than that one.
    is_old: bool,
}

pub(crate) struct Survey<'a> {
    service: &'a Layouts,
    blocks: &'a Blocks,
    walk: DagWalk,
    base: Base,
    walks_all: bool,
    /// The links of old nodes that are still to come.
    old: BTreeSet<cid::Cid>,
    /// The parts that the layout has. Until they are chosen, any other one counts too.
    kept: &'a BTreeSet<Cid>,
    is_chosen: bool,
    unread: Vec<Unread>,
    pub(crate) needed: BTreeMap<Cid, Needed>,
    /// The bytes of the blocks that are not known to be below the base's root.
    pub(crate) new_bytes: u64,
    /// Those of the others; `None` if some were left out.
    pub(crate) old_bytes: Option<u64>,
}

fn invalid(error: &WalkError) -> Failure {
    failure(Code::Content, with_causes(error))
}

impl<'a> Survey<'a> {
    pub(crate) fn new(
        (service, blocks): (&'a Layouts, &'a Blocks),
        root: &Cid,
        reuse: &LayoutReuse,
        kept: &'a BTreeSet<Cid>,
        is_chosen: bool,
    ) -> Result<Self, Failure> {
        Ok(Self {
            service,
            blocks,
            walk: DagWalk::new([root.to_cid()], LEAVES).map_err(|it| invalid(&it))?,
            base: reuse
                .base
                .as_ref()
                .map(|it| Base::new(root.to_cid(), it.root.to_cid()))
                .unwrap_or_default(),
            walks_all: reuse.walks_all,
            old: BTreeSet::new(),
            kept,
            is_chosen,
            unread: Vec::new(),
            needed: BTreeMap::new(),
            new_bytes: 0,
            old_bytes: Some(0),
        })
    }

    /// The next blocks that no part has; `None` at the end.
    pub(crate) async fn next(&mut self) -> Result<Option<Vec<Block>>, Failure> {
        while self.unread.is_empty() {
            if self.walk.is_done() {
                return Ok(None);
            }
            self.locate().await?;
        }
        let is_old = self.unread[0].is_old;
        let (asked, later): (Vec<_>, _) = self.unread.iter().partition(|it| it.is_old == is_old);
        self.unread = later;
        let (mut found, mut lacking) = (self.read(&asked).await?, Vec::new());
        let has_none = asked.iter().all(|it: &Unread| !found.contains_key(&it.cid));
        for unread in asked {
            match found.remove(&unread.cid) {
                Some(data) => {
                    self.visit(unread, &data).await?;
                    lacking.extend(unread.is_lacking.then_some(Block { cid: unread.cid, data }));
                }
                None if has_none && is_old => self.skip_old(&unread.cid)?,
                None => self.unread.push(unread),
            }
        }
        Ok(Some(lacking))
    }

    async fn read(&self, asked: &[Unread]) -> Result<BTreeMap<cid::Cid, Bytes>, Failure> {
        let cids = asked.iter().map(|it| it.cid).collect();
        if asked[0].is_old {
            let members = Blocks { farthest: Tier::Members, ..self.blocks.clone() };
            return Ok(members.find_some(cids, OLD_WITHIN).await.into_iter().flatten().collect());
        }
        Ok(self
            .blocks
            .find(cids)
            .await
            .map_err(|error| read_failure(&error))?
            .into_iter()
            .collect())
    }

    async fn visit(
        &mut self,
        Unread { cid, is_lacking, is_old }: Unread,
        data: &Bytes,
    ) -> Result<(), Failure> {
        let before = self.walk.totals().links;
        self.walk.visited(&cid, Some(data)).map_err(|it| invalid(&it))?;
        self.count(if is_lacking { data.len() as u64 } else { 0 }, is_old);
        if is_old {
            self.old.extend(links(&cid, data).unwrap_or_default());
        } else if let Some(earlier) =
            self.base.take_earlier(&cid).filter(|_| self.walk.totals().links > before)
        {
            // A version that cannot be read only makes the walk longer.
            let found = self.blocks.find(vec![earlier]).await.unwrap_or_default();
            if let Some((_, block)) = found.iter().find(|it| it.0 == earlier) {
                self.base.compare((&earlier, block), (&cid, data));
            }
        }
        Ok(())
    }

    fn count(&mut self, bytes: u64, is_old: bool) {
        match is_old {
            true => self.old_bytes = self.old_bytes.map(|it| it + bytes),
            false => self.new_bytes += bytes,
        }
    }

    /// Answers the walk's next blocks as far as that needs no read.
    async fn locate(&mut self) -> Result<(), Failure> {
        let mut named = Vec::new();
        for cid in self.walk.next(BLOCKS_PER_REQUEST_MAX) {
            let is_old = self.old.remove(&cid) || self.base.covers(&cid);
            if self.walk.is_repeat(&cid) {
                self.unread.push(Unread { cid, is_lacking: false, is_old: false });
            } else if is_old && !self.walks_all {
                self.skip_old(&cid)?;
            } else {
                named.push(Unread { cid, is_lacking: true, is_old });
            }
        }
        if named.is_empty() {
            return Ok(());
        }
        let cids = named.iter().map(|it| it.cid.into()).collect();
        let located = self
            .service
            .ask_master(PartLocateRequest { cids, waits: true, for_reuse: true })
            .await?;
        let part_at = |PartPlace(group, _, len): &PartPlace| {
            let group = *group as usize;
            Some((
                &located.groups.get(group)?.first()?.list,
                (*located.reusable.get(group)?)?,
                u64::from(*len),
            ))
        };
        for (at, block) in named.into_iter().enumerate() {
            let parts = || located.blocks.get(at).into_iter().flatten().filter_map(part_at);
            let part = parts()
                .find(|it| self.kept.contains(it.0))
                .or_else(|| parts().next().filter(|_| !self.is_chosen));
            let Some((list, ReusablePart { size_bytes, has_only_leaves }, len)) = part else {
                self.unread.push(block);
                continue;
            };
            let needed = self.needed.entry(list.clone()).or_insert(Needed {
                part_bytes: size_bytes,
                bytes: 0,
                blocks: 0,
            });
            (needed.bytes, needed.blocks) = (needed.bytes + len + LINK_BYTES, needed.blocks + 1);
            self.count(len, block.is_old);
            match Codec::of(&block.cid) {
                Some(Codec::Raw) => self.skip(&block.cid)?,
                Some(Codec::DagPb) if has_only_leaves => self.skip(&block.cid)?,
                _ => self.unread.push(Unread { is_lacking: false, ..block }),
            }
        }
        Ok(())
    }

    fn skip_old(&mut self, cid: &cid::Cid) -> Result<(), Failure> {
        self.old_bytes = None;
        self.skip(cid)
    }

    fn skip(&mut self, cid: &cid::Cid) -> Result<(), Failure> {
        self.walk.skip(cid).map_err(|it| invalid(&it))?;
        if self.walk.totals().skipped > SKIPPED_MAX {
            self.walk.forget(cid);
        }
        Ok(())
    }
}
