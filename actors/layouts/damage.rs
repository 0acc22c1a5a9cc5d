//! Names the files of a pin that cannot be read. It reads blocks with links, and only locates the others.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::try_join_all;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_actors::content::ipfs::read::Blocks;
use ipfs_kit_actors::content::tiers::Purpose;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_content::cid::{Cid, Codec, identity_data};
use ipfs_kit_content::import::EntryKind;
use ipfs_kit_content::links::links;
use ipfs_kit_content::read::{Cursor, DirectoryCursor, Resolved, Step};
use ipfs_kit_content::{dag_pb, name, private};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id;
use ipfs_kit_core::limits::{BLOCKS_PER_REQUEST_MAX, PAGE_MAX, TREE_DEPTH_MAX};
use ipfs_kit_core::member::{Liveness, Role};
use ipfs_kit_core::ops::{
    self, CidRequest, DamagePage, DamagedPath, Handles, PartHolders, PartPlace, PinDamageRequest,
    ReplicaInfo,
};
use ipfs_kit_core::pin::ReplicaState;
use ipfs_kit_core::proto::{Request, Response};
use ipfs_kit_core::remote::locator::BlockKey;
use ipfs_kit_handlers::content::{blocks_of, read_failure};
use ipfs_kit_handlers::{Caller, failure};
use ipfs_kit_parts::{Group, Rebuild};
use tokio::time::Instant;

use crate::Layouts;
use crate::shards::read_group;

/// A page ends with the first entry after this long.
const PAGE_TIME: Duration = Duration::from_secs(5);
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// Damaged groups that one page remembers.
const GROUPS_MAX: usize = 256;

/// A CID, and the size of its DAG if its parent states that.
type Link = (Cid, Option<u64>);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Found {
    Lost,
    Leaf,
    /// It can be read, and may have links.
    Node,
}

enum Work {
    Check(Found),
    /// A directory of which so many entries have been listed.
    List(u64, Box<DirectoryCursor>),
}

struct Search<'a> {
    service: &'a Layouts,
    blocks: Blocks,
    /// The root, if a holder of the pin itself is up. Those keep the root's block besides its part.
    held_root: Option<Cid>,
    /// For each damaged group that was met, by its first list, so that the lists are read once.
    rebuildable: Shared<BTreeMap<id::Cid, BTreeSet<BlockKey>>>,
}

fn invalid(error: &dyn std::error::Error) -> Failure {
    failure(Code::Content, with_causes(error))
}

/// The blocks of lost shards that can still be read. One beyond the end of the other lost shards needs fewer holders.
fn rebuildable(group: &Group, parts: &[PartHolders]) -> BTreeSet<BlockKey> {
    let lost = group.parts().iter().zip(parts).filter(|(_, it)| !it.is_held);
    let has_plan =
        |cid: &Cid| Rebuild::plan(group, cid, &[], |shard, _| parts[shard].is_held).is_ok();
    let blocks = lost.flat_map(|(part, _)| part.entries()).map(|it| it.cid);
    blocks.filter(has_plan).map(|cid| BlockKey::of(&cid)).collect()
}

impl Search<'_> {
    async fn find(&self, links: &[Link]) -> Result<Vec<Found>, Failure> {
        let mut found = Vec::new();
        for links in links.chunks(BLOCKS_PER_REQUEST_MAX) {
            let cids = Vec::from_iter(
                links.iter().map(|it| private::key(self.blocks.access.audience(), &it.0)),
            );
            let located =
                self.service.locate(&cids, true).await.filter(|it| it.blocks.len() == links.len());
            let located = located.ok_or_else(|| {
                failure(Code::Unavailable, "no master has said where the blocks are".into())
            })?;
            // The master cannot locate the blocks of a group whose lists it lacks. Readers then ask every member.
            let unlocated = cids.iter().zip(&located.blocks).filter(|it| it.1.is_empty());
            let stored = self.stored(&Vec::from_iter(unlocated.map(|it| *it.0))).await?;
            for (((cid, dag_bytes), key), places) in links.iter().zip(&cids).zip(&located.blocks) {
                let mut is_readable = identity_data(cid).is_some()
                    || self.held_root == Some(*cid)
                    || stored.contains(key);
                for PartPlace(group, shard, _) in places {
                    let parts = located.groups.get(*group as usize).map_or(&[][..], Vec::as_slice);
                    is_readable = is_readable
                        || parts.get(usize::from(*shard)).is_some_and(|it| it.is_held)
                        || self.can_rebuild(key, parts).await?;
                }
                let is_leaf = Codec::of(cid) == Some(Codec::Raw)
                    || places.first().is_some_and(|it| *dag_bytes == Some(it.2.into()));
                found.push(match (is_readable, is_leaf) {
                    (false, _) => Found::Lost,
                    (true, true) => Found::Leaf,
                    (true, false) => Found::Node,
                });
            }
        }
        Ok(found)
    }

    /// Those of these blocks that a master or worker that is up has in its store.
    async fn stored(&self, cids: &[Cid]) -> Result<BTreeSet<Cid>, Failure> {
        let (ctx, mut stored) = (&self.service.ctx, BTreeSet::new());
        if cids.is_empty() {
            return Ok(stored);
        }
        let (cluster, away) = (&ctx.cluster, ctx.away());
        let others = ctx.view().read(|view| {
            let up = view.members().values().filter(|it| it.is_present() && !away.contains(&it.id));
            let others = up.filter(|it| it.spec.role != Role::Leecher && it.id != cluster.node);
            Vec::from_iter(others.map(|it| it.id))
        });
        let ask = async |node| {
            let request = Request::Have { cids: cids.iter().map(Into::into).collect() };
            let request = cluster.members.with_token(node, request);
            match cluster.rpc.call(node, &request, ANSWER_WITHIN).await {
                Ok(Response::Have(has)) if has.len() == cids.len() => Ok(has),
                _ => Err(failure(
                    Code::Unavailable,
                    format!("{node} has not said which blocks it has"),
                )
                .hint("try again once it answers or counts as away")),
            }
        };
        for has in try_join_all(others.into_iter().map(ask)).await? {
            stored.extend(cids.iter().zip(has).filter(|it| it.1).map(|it| *it.0));
        }
        let (blocks, all) = (ctx.blocks.clone(), cids.to_vec());
        let here = move || Vec::from_iter(all.into_iter().filter(|cid| blocks.has(*cid)));
        let here = work(&*ctx.executor, WorkLane::Bulk, here).await;
        stored.extend(here.map_err(|error| failure(Code::Unavailable, with_causes(&error)))?);
        Ok(stored)
    }

    async fn can_rebuild(&self, cid: &Cid, parts: &[PartHolders]) -> Result<bool, Failure> {
        let [first, .., _] = parts else { return Ok(false) };
        if !self.rebuildable.read(|known| known.contains_key(&first.list)) {
            // Not from the readers' cache, which would hide a lost list.
            let group = read_group(&self.service.ctx, parts).await;
            if group.is_none() {
                self.confirm_lost_list(parts).await?;
            }
            let blocks = group.map(|it| rebuildable(&it, parts)).unwrap_or_default();
            self.rebuildable.write(|known| {
                if known.len() >= GROUPS_MAX {
                    known.clear();
                }
                known.insert(first.list.clone(), blocks)
            });
        }
        Ok(self.rebuildable.read(|known| known[&first.list].contains(&BlockKey::of(cid))))
    }

    /// Fails unless every member that is up denies having one of the lists. A read also fails when one is slow.
    async fn confirm_lost_list(&self, parts: &[PartHolders]) -> Result<(), Failure> {
        let lists = Vec::from_iter(parts.iter().map(|it| it.list.to_cid()));
        let stored = self.stored(&lists).await?;
        if lists.iter().all(|list| stored.contains(list)) {
            let message = format!("cannot read the lists of the group of part {}", parts[0].list);
            return Err(failure(Code::Unavailable, message).hint("try again"));
        }
        Ok(())
    }

    async fn read(&self, cid: Cid) -> Result<Bytes, Failure> {
        let found = self.blocks.find(vec![cid]).await.map_err(|error| read_failure(&error))?;
        let block = found.into_iter().find(|it| it.0 == cid).map(|it| it.1);
        block.ok_or_else(|| failure(Code::Unavailable, format!("{cid} was not sent")))
    }

    /// Whether a block below this one is lost.
    async fn is_damaged(&self, mut cid: Cid, mut block: Bytes) -> Result<bool, Failure> {
        let (mut unread, mut seen) = (Vec::new(), BTreeSet::new());
        loop {
            let children = match Codec::of(&cid) {
                Some(Codec::DagPb) => {
                    let node = dag_pb::decode(&block).map_err(|it| invalid(&it))?;
                    Vec::from_iter(node.links.iter().map(|it| (it.cid, it.tsize)))
                }
                _ => links(&cid, &block)
                    .map_err(|it| invalid(&it))?
                    .into_iter()
                    .map(|it| (it, None))
                    .collect(),
            };
            for (child, found) in children.iter().zip(self.find(&children).await?) {
                match found {
                    Found::Lost => return Ok(true),
                    Found::Node if seen.insert(child.0) => unread.push(child.0),
                    Found::Node | Found::Leaf => {}
                }
            }
            let Some(next) = unread.pop() else { return Ok(false) };
            (cid, block) = (next, self.read(next).await?);
        }
    }

    /// The next entries of a directory; `None` if it cannot be listed any further.
    async fn entries(
        &self,
        cursor: &mut DirectoryCursor,
    ) -> Result<Option<Vec<(String, Link)>>, Failure> {
        let mut entries = Vec::new();
        while entries.len() < BLOCKS_PER_REQUEST_MAX {
            match cursor.step().map_err(|it| invalid(&it))? {
                Step::Data(entry) => entries
                    .extend(entry.cid.map(|cid| (name::text(&entry.name), (cid, entry.tsize)))),
                Step::Need(cids) => {
                    let found =
                        self.find(&Vec::from_iter(cids.iter().map(|it| (*it, None)))).await?;
                    if found[0] == Found::Lost {
                        return Ok(Some(entries).filter(|it| !it.is_empty()));
                    }
                    let readable = cids.into_iter().zip(found).filter(|it| it.1 != Found::Lost);
                    let blocks = self.blocks.find(readable.map(|it| it.0).collect()).await;
                    for (cid, block) in blocks.map_err(|error| read_failure(&error))? {
                        cursor.provide(cid, block).map_err(|it| invalid(&it))?;
                    }
                }
                Step::Done => break,
            }
        }
        Ok(Some(entries))
    }

    /// Depth first, from the entry at the position `from`.
    async fn page(&self, root: Cid, from: &[u64]) -> Result<DamagePage, Failure> {
        let found = self.find(&[(root, None)]).await?[0];
        let mut stack = vec![(Vec::new(), root.to_string(), root, Work::Check(found))];
        let (mut page, mut until) = (DamagePage::default(), Instant::now() + PAGE_TIME);
        while let Some((position, path, cid, work)) = stack.pop() {
            if *position == *from && matches!(work, Work::Check(_)) {
                // Listing up to here may have taken all the time.
                until = Instant::now() + PAGE_TIME;
            }
            let is_full = page.items.len() >= PAGE_MAX || Instant::now() >= until;
            let is_damaged = match work {
                Work::Check(_) if is_full && *position > *from => {
                    return Ok(DamagePage { next: Some(position), ..page });
                }
                Work::Check(Found::Leaf) => false,
                Work::Check(Found::Lost) => true,
                Work::Check(Found::Node) => {
                    let block = self.read(cid).await?;
                    let is_directory = Resolved::of_block(cid, &block)
                        .is_ok_and(|it| it.kind == EntryKind::Directory);
                    if is_directory && position.len() < TREE_DEPTH_MAX {
                        stack.push((
                            position,
                            path,
                            cid,
                            Work::List(0, Box::new(DirectoryCursor::new(cid))),
                        ));
                        continue;
                    }
                    self.is_damaged(cid, block).await?
                }
                Work::List(listed, mut cursor) => match self.entries(&mut cursor).await? {
                    None => true,
                    Some(entries) if entries.is_empty() => false,
                    Some(entries) => {
                        let rest = Work::List(listed + entries.len() as u64, cursor);
                        let entries =
                            (listed..).map(|at| [&position[..], &[at]].concat()).zip(entries);
                        let entries = Vec::from_iter(
                            entries.filter(|(at, _)| **at >= *from || from.starts_with(at)),
                        );
                        let found =
                            self.find(&Vec::from_iter(entries.iter().map(|(_, it)| it.1))).await?;
                        stack.push((position, path.clone(), cid, rest));
                        let check = |((at, (name, (cid, _))), found)| {
                            (at, format!("{path}/{name}"), cid, Work::Check(found))
                        };
                        stack.extend(entries.into_iter().zip(found).rev().map(check));
                        continue;
                    }
                },
            };
            page.items.extend(is_damaged.then(|| DamagedPath { path, cid: cid.into() }));
        }
        Ok(page)
    }
}

impl Handles<ops::PinDamage, Caller> for Layouts {
    async fn handle(
        &self,
        PinDamageRequest { cid, after }: PinDamageRequest,
        caller: Caller,
    ) -> Result<DamagePage, Failure> {
        let pin =
            self.ctx.ask_for::<ops::PinStatus>(CidRequest { cid: cid.clone() }, caller).await?;
        if !pin.unavailable || pin.layouts.is_empty() {
            let all = pin
                .unavailable
                .then(|| DamagedPath { path: cid.public().to_string(), cid: cid.public() });
            return Ok(DamagePage { items: all.into_iter().collect(), next: None });
        }
        let is_up = |it: &ReplicaInfo| {
            it.state == ReplicaState::Pinned
                && !it.away
                && it.liveness.is_some_and(|it| it != Liveness::Lost)
        };
        let root = cid.public().to_cid();
        let search = Search {
            service: self,
            held_root: pin.replicas.iter().any(is_up).then_some(root),
            blocks: Blocks {
                purpose: Purpose::Warm,
                ..blocks_of(&self.ctx, pin.cid, caller).await
            },
            rebuildable: Shared::default(),
        };
        Box::pin(search.page(root, &after.unwrap_or_default())).await
    }
}
