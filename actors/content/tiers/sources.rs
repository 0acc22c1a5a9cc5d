//! The four tiers as a search asks them, one after the other, behind one trait.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::{FutureExt, LocalBoxFuture, try_join_all};
use futures_util::stream::{FuturesUnordered, StreamExt};
use ipfs_kit_content::cid::Cid;
use ipfs_kit_core::cache::figures::Tier;
use ipfs_kit_core::content::fetch::{Asked, Asks, Config, FOUND_BYTES_MAX, Kind, Next};
use ipfs_kit_core::id::NodeId;

use super::{Purpose, Tiers};
use crate::content::members::{DagPath, Members, Reply, check, with_unknown};
use crate::content::outside::remotes::{FromRemotes, Remotes};
use crate::content::outside::{Missed, Outside};
use crate::ports::{Executor, WorkDropped, WorkLane, work};
use crate::shared::Shared;

/// Files that one job reads, one after the other; a disk is faster with several jobs side by side.
const READ_AT_ONCE: usize = 32;
/// From this size on, verifying a response would hold up the actors.
const HASHED_APART_BYTES: usize = 128 << 10;

/// What a tier is asked for.
#[derive(Clone, Copy)]
pub struct Wanted<'a> {
    /// The first one is needed, the others soon.
    pub cids: &'a [Cid],
    /// Members that probably have them, best first. The one that has them moves to the front.
    pub holders: &'a Shared<Vec<NodeId>>,
    /// A path that the only one of them is on.
    pub path: Option<&'a DagPath>,
    /// How much effort they are worth.
    pub config: Config,
    /// For whom.
    pub purpose: &'a Purpose,
}

impl Wanted<'_> {
    fn has_first(&self, blocks: &[(Cid, Bytes)]) -> bool {
        blocks.iter().any(|(cid, _)| Some(cid) == self.cids.first())
    }
}

/// What it has of that.
#[derive(Default)]
pub struct Found {
    /// Each checked against its CID.
    pub blocks: Vec<(Cid, Bytes)>,
    /// The members that were asked in vain for the first one.
    pub asked: Asked,
    /// The same for the sources outside the cluster.
    pub missed: Missed,
}

/// The answer of a tier. One that is out of order has nothing; an error means that the node is stopping.
pub type Finding<'a> = LocalBoxFuture<'a, Result<Found, WorkDropped>>;

/// Somewhere that blocks can be had from.
pub trait Source {
    /// The tier that it belongs to.
    fn tier(&self) -> Tier;
    /// How far a search has to go to ask it.
    fn reach(&self) -> Tier {
        self.tier()
    }
    /// Looks for blocks, and may stop once it has the first.
    fn find<'a>(&'a self, wanted: Wanted<'a>) -> Finding<'a>;
}

/// A node's sources, nearest first.
pub fn all(
    tiers: &Arc<Tiers>,
    executor: Arc<dyn Executor>,
    members: Option<Members>,
    outside: Outside,
) -> Vec<Box<dyn Source>> {
    let disk = OnDisk { tiers: Arc::clone(tiers), executor: Arc::clone(&executor) };
    let mut all: Vec<Box<dyn Source>> = vec![Box::new(InMemory(Arc::clone(tiers))), Box::new(disk)];
    if let Some(members) = members {
        all.push(Box::new(OnMembers { members, executor, parts: outside.remotes.clone() }));
    }
    all.push(Box::new(outside.remotes.clone()));
    if outside.has_public_source() {
        all.push(Box::new(outside));
    }
    all
}

struct InMemory(Arc<Tiers>);

impl Source for InMemory {
    fn tier(&self) -> Tier {
        Tier::Memory
    }

    fn find<'a>(&'a self, wanted: Wanted<'a>) -> Finding<'a> {
        let get = |cid: &Cid| Some((*cid, self.0.in_memory(&cid.into(), wanted.purpose)?));
        let blocks = wanted.cids.iter().filter_map(get).collect();
        std::future::ready(Ok(Found { blocks, ..Found::default() })).boxed_local()
    }
}

struct OnDisk {
    tiers: Arc<Tiers>,
    executor: Arc<dyn Executor>,
}

impl Source for OnDisk {
    fn tier(&self) -> Tier {
        Tier::Disk
    }

    fn find<'a>(&'a self, wanted: Wanted<'a>) -> Finding<'a> {
        Box::pin(async move {
            let disk = &self.tiers.disk;
            let (mut there, mut bytes) = (Vec::new(), 0);
            for cid in wanted.cids.iter().filter(|cid| self.tiers.is_fresh(&(*cid).into())) {
                if let Some(entry) = disk.entry(&cid.into()).filter(|_| bytes < FOUND_BYTES_MAX) {
                    bytes += entry.len_bytes as usize;
                    there.push(*cid);
                }
            }
            let read = |cids: &[Cid]| {
                let (disk, cids) = (Arc::clone(disk), cids.to_vec());
                let get = move |cid: Cid| Some((cid, disk.get(&cid.into())?));
                let job = move || cids.into_iter().filter_map(get).collect::<Vec<_>>();
                work(&*self.executor, WorkLane::Bulk, job)
            };
            let blocks = try_join_all(there.chunks(READ_AT_ONCE).map(read)).await?.concat();
            Ok(Found { blocks, ..Found::default() })
        })
    }
}

struct OnMembers {
    members: Members,
    executor: Arc<dyn Executor>,
    parts: Remotes,
}

impl Source for OnMembers {
    fn tier(&self) -> Tier {
        Tier::Members
    }

    fn find<'a>(&'a self, wanted: Wanted<'a>) -> Finding<'a> {
        Box::pin(ask_members(&self.members, &*self.executor, wanted, Some(&self.parts)))
    }
}

pub(super) fn prefer(holders: &Shared<Vec<NodeId>>, node: NodeId) {
    holders.write(|all| {
        all.retain(|other| *other != node);
        all.insert(0, node);
    });
}

/// What members send of these blocks, past the cache. Unless `config` asks others than `holders`, it tries for all of them.
pub async fn from_members(
    members: &Members,
    executor: &dyn Executor,
    holders: &[NodeId],
    cids: &[Cid],
    config: Config,
) -> Vec<(Cid, Bytes)> {
    let wanted = Wanted {
        cids,
        holders: &Shared::new(holders.to_vec()),
        path: None,
        config,
        purpose: &Purpose::Warm,
    };
    ask_members(members, executor, wanted, None).await.unwrap_or_default().blocks
}

/// A node that has just started does not know every holder yet. It asks those it knows, and again once it has caught up.
async fn ask_members(
    members: &Members,
    executor: &dyn Executor,
    wanted: Wanted<'_>,
    parts: Option<&Remotes>,
) -> Result<Found, WorkDropped> {
    let ask = || ask_known(members, executor, wanted, parts);
    let had_caught_up = members.outlook.has_caught_up();
    let found = ask().await?;
    let is_enough = || match wanted.config.asks {
        Asks::Everybody => wanted.has_first(&found.blocks),
        _ => found.blocks.len() >= wanted.cids.len(),
    };
    if had_caught_up || is_enough() {
        return Ok(found);
    }
    match members.caught_up().await {
        true => ask().await,
        false => Ok(Found { asked: with_unknown(found.asked), ..found }),
    }
}

/// Asks members until the blocks that the search needs have arrived or none is left to ask. `parts` is tried after the
/// known holders and before all other members.
async fn ask_known(
    members: &Members,
    executor: &dyn Executor,
    wanted: Wanted<'_>,
    mut parts: Option<&Remotes>,
) -> Result<Found, WorkDropped> {
    let mut fetch = members.fetch(wanted.config, &wanted.holders.read(Vec::clone));
    fetch.want(wanted.cids.to_vec());
    let (mut found, mut under_way) = (Found::default(), FuturesUnordered::new());
    while !(wanted.config.asks == Asks::Everybody && wanted.has_first(&found.blocks)) {
        match members.next(&mut fetch, false) {
            Next::Ask(questions) => {
                if let Some(parts) =
                    parts.take_if(|_| questions.iter().any(|it| it.kind == Kind::Have))
                {
                    let came = BTreeSet::from_iter(found.blocks.iter().map(|it| it.0));
                    let missing =
                        Vec::from_iter(wanted.cids.iter().copied().filter(|it| !came.contains(it)));
                    let blocks = parts.part_blocks(&missing).await.blocks;
                    if wanted.has_first(&blocks) {
                        // No single member has the next blocks either.
                        wanted.holders.write(Vec::clear);
                        found.blocks.extend(blocks);
                        break;
                    }
                }
                under_way.extend(
                    questions.into_iter().map(|question| members.ask(question, wanted.path)),
                );
            }
            Next::Wait => match under_way.next().await {
                Some((question, Ok(Reply::Has(has)))) => fetch.said(&question, &has),
                Some((question, Ok(Reply::Blocks(blocks)))) => {
                    let (node, bytes) =
                        (question.node, blocks.iter().flatten().map(Bytes::len).sum::<usize>());
                    let job = move || check(node, question.blocks, blocks);
                    let (came, given) = match bytes < HASHED_APART_BYTES {
                        true => job(),
                        false => work(executor, WorkLane::Compute, job).await?,
                    };
                    if !came.is_empty() {
                        prefer(wanted.holders, node);
                    }
                    fetch.gave(node, given);
                    found.blocks.extend(came);
                }
                Some((question, Err(reason))) => {
                    tracing::debug!(source = %question.node, %reason, "no answer from there");
                    fetch.unanswered(question);
                }
                None => break,
            },
            Next::Nobody { .. } if wanted.config.asks != Asks::Everybody => fetch.go_without(),
            Next::Nobody { members: asked, .. } => return Ok(Found { asked, ..found }),
            // That is the next tier.
            Next::Outside(_) => break,
        }
    }
    Ok(found)
}

impl Source for Remotes {
    fn tier(&self) -> Tier {
        Tier::Remote
    }

    /// Archived content is the cluster's own, also for a gateway that fetches nothing else.
    fn reach(&self) -> Tier {
        Tier::Members
    }

    fn find<'a>(&'a self, wanted: Wanted<'a>) -> Finding<'a> {
        Box::pin(async move {
            let FromRemotes { blocks, has_failed, parts, .. } = self.blocks(wanted.cids).await;
            let missed = Missed { has_remote_failed: has_failed, parts, ..Missed::default() };
            Ok(Found { blocks, missed, ..Found::default() })
        })
    }
}

impl Source for Outside {
    fn tier(&self) -> Tier {
        Tier::Remote
    }

    fn find<'a>(&'a self, wanted: Wanted<'a>) -> Finding<'a> {
        let cids = &wanted.cids[..wanted.cids.len().min(wanted.config.outside_max)];
        self.blocks(cids)
            .map(|(blocks, missed)| Ok(Found { blocks, missed, ..Found::default() }))
            .boxed_local()
    }
}
