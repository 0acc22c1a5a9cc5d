//! Finding blocks for readers: in the store, then in one tier after the other.

use std::collections::BTreeSet;
use std::sync::Arc;

use actix::{Handler, Message};
use bytes::Bytes;
use ipfs_kit_content::cid::{Cid, VerifyError, empty_directory, verifiable};
use ipfs_kit_content::deny::Denylist;
use ipfs_kit_core::cache::figures::Tier;
use ipfs_kit_core::content::fetch::{Asked, Config, FOUND_BYTES_MAX};
use ipfs_kit_core::id::NodeId;
use ipfs_kit_store::blocks::{BlockStore, GetError};

use super::{Deps, IpfsActor};
use crate::causes::with_causes;
use crate::content::members::DagPath;
use crate::content::outside::Missed;
use crate::content::tiers::Purpose;
use crate::content::tiers::sources::{Found, Wanted};
use crate::ports::{WorkLane, work};
use crate::shared::Shared;
use crate::supervision::{Answer, Ctx};

/// A reader asks for blocks, from wherever they are. The first one is needed, the others soon.
#[derive(Message, Debug, Clone)]
#[rtype(result = "Result<Vec<(Cid, Bytes)>, FindError>")]
pub struct FindBlocks {
    /// Which, the needed one first.
    pub cids: Vec<Cid>,
    /// Members that probably have them, best first.
    pub sources: Shared<Vec<NodeId>>,
    /// A path that the only one of them is on. Its later blocks may come too.
    pub path: Option<DagPath>,
    /// Those that it denies are neither returned nor cached.
    pub denylist: Option<Arc<Denylist>>,
    /// For whom.
    pub purpose: Purpose,
    /// The last tier to ask.
    pub farthest: Tier,
    /// No further block is returned after so many bytes. What else has come is only cached.
    pub bytes_max: usize,
}

/// A reader could use blocks and can do without them: those that can be had are the answer.
#[derive(Message, Debug, Clone)]
#[rtype(result = "Result<Vec<(Cid, Bytes)>, FindError>")]
pub struct FindSome(pub FindBlocks);

/// Why a block could not be found. Asking again later may help.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FindError {
    /// Neither this node nor any member that could be asked has it.
    #[error("{cid} is not stored locally, and {}", nobody_of(*.members, *.outside))]
    NotFound {
        /// The block.
        cid: Cid,
        /// Other members that were asked.
        members: Asked,
        /// Sources outside the cluster that were asked.
        outside: Missed,
    },
    /// There is nothing to look for: whatever came could not be checked. Asking again does not help.
    #[error("{}", with_causes(.0))]
    Unverifiable(VerifyError),
    /// The store can't be read.
    #[error("the block store can't be read: {reason}")]
    Store {
        /// Why.
        reason: String,
    },
    /// The node is stopping.
    #[error("the node is stopping")]
    Stopping,
}

impl FindError {
    /// It is not here, and nobody else was asked.
    pub fn not_here(cid: Cid) -> Self {
        Self::NotFound { cid, members: Asked::default(), outside: Missed::default() }
    }
}

fn nobody_of(members: Asked, outside: Missed) -> String {
    let mut text = match members {
        Asked { without: 0, silent: 0 } => "there is no other member to ask".to_owned(),
        Asked { without: 0, .. } => "no member could be reached".to_owned(),
        Asked { without: 1, .. } => {
            "the one other member that was asked does not have it".to_owned()
        }
        Asked { without, .. } => format!("none of {without} members asked has it"),
    };
    if members.silent > 0 {
        text += &format!("; {} did not answer", members.silent);
    }
    if outside.gateways.total() > 0 {
        let Asked { without, silent } = outside.gateways;
        text += &format!("; gateways: {without} without it, {silent} without a valid response");
    }
    text + &outside.network_text()
}

/// The verified bytes of a block that is stored here. One that has decayed counts as absent: another copy is used.
pub fn stored(blocks: &BlockStore, cid: Cid) -> Result<Option<Bytes>, FindError> {
    absent_if_corrupt(blocks.get(cid))
}

/// As [`stored`], for a range of the block.
pub fn stored_range(
    blocks: &BlockStore,
    cid: Cid,
    range: std::ops::Range<usize>,
) -> Result<Option<Bytes>, FindError> {
    absent_if_corrupt(blocks.get_range(cid, range))
}

fn absent_if_corrupt(read: Result<Option<Bytes>, GetError>) -> Result<Option<Bytes>, FindError> {
    match read {
        Ok(block) => Ok(block),
        Err(error @ GetError::Corrupt { .. }) => {
            tracing::error!(%error, "a stored block has decayed; another copy is used");
            Ok(None)
        }
        Err(GetError::Disk(error)) => Err(FindError::Store { reason: error.to_string() }),
    }
}

impl Handler<FindBlocks> for IpfsActor {
    type Result = Answer<Result<Vec<(Cid, Bytes)>, FindError>>;

    fn handle(&mut self, find: FindBlocks, _: &mut Ctx<Self>) -> Self::Result {
        let deps = self.deps.clone();
        Answer::later("find", async move { deps.find(find).await })
    }
}

impl Handler<FindSome> for IpfsActor {
    type Result = Answer<Result<Vec<(Cid, Bytes)>, FindError>>;

    fn handle(&mut self, FindSome(find): FindSome, _: &mut Ctx<Self>) -> Self::Result {
        let deps = self.deps.clone();
        Answer::later(
            "find-some",
            async move { Ok(deps.search(find, Config::OPTIONAL).await?.found) },
        )
    }
}

/// What a search has come to.
struct Search {
    /// `None` if nothing was asked for.
    needed: Option<Cid>,
    found: Vec<(Cid, Bytes)>,
    /// What became of the question for the needed block.
    members: Asked,
    outside: Missed,
}

impl Search {
    fn is_over(&self) -> bool {
        self.needed.is_none_or(|needed| self.found.iter().any(|(cid, _)| *cid == needed))
    }
}

/// Keeps the blocks that were requested first.
fn truncate(found: &mut Vec<(Cid, Bytes)>, requested: &[Cid], bytes_max: usize) {
    let mut bytes: usize = found.iter().map(|(_, block)| block.len()).sum();
    if bytes > bytes_max {
        found.sort_by_cached_key(|(cid, _)| requested.iter().take_while(|it| *it != cid).count());
        while let Some((_, last)) = found.pop_if(|(_, last)| bytes - last.len() >= bytes_max) {
            bytes -= last.len();
        }
    }
}

impl Deps {
    async fn find(&self, find: FindBlocks) -> Result<Vec<(Cid, Bytes)>, FindError> {
        let Some(cid) = find.cids.first().copied() else { return Ok(Vec::new()) };
        verifiable(&cid).map_err(FindError::Unverifiable)?;
        let search = self.search(find, Config::READ).await?;
        if search.is_over() {
            return Ok(search.found);
        }
        let Search { members, outside, .. } = search;
        Err(FindError::NotFound { cid, members, outside })
    }

    /// Looks here, and then elsewhere until the first block is there.
    async fn search(&self, find: FindBlocks, config: Config) -> Result<Search, FindError> {
        let FindBlocks { cids, sources: holders, path, denylist, purpose, farthest, bytes_max } =
            &find;
        let needed = cids.first().copied();
        let cids = cids.iter().copied().filter(|cid| verifiable(cid).is_ok()).collect();
        let (mut found, mut missing) = self.stored(cids, FOUND_BYTES_MAX.min(*bytes_max)).await?;
        missing.retain(|cid| empty_directory(cid).map(|block| found.push((*cid, block))).is_none());
        if let Purpose::Read(figures) = purpose {
            let sizes = found.iter().map(|(_, bytes)| bytes.len() as u64);
            figures.write(|figures| sizes.for_each(|size| figures.store.add(size)));
        }
        let (members, outside) = (Asked::default(), Missed::default());
        let mut search = Search { needed, found, members, outside };
        if missing.is_empty() {
            return Ok(search);
        }
        self.revalidator.note_privacy();
        if !search.is_over() && *farthest >= Tier::Members {
            self.revalidator.revalidate(&missing, holders).await;
        }
        let is_prefetch = matches!(purpose, Purpose::Prefetch(_));
        let names = missing.iter().map(Into::into).collect();
        let _searching = self.tiers.under_way.begin(names, is_prefetch).await;
        for source in &*self.sources {
            let tier = source.tier();
            // What is needed only soon is taken along if it is near, and is not worth a wait for others.
            if missing.is_empty()
                || source.reach() > *farthest
                || (search.is_over() && tier > Tier::Disk)
            {
                break;
            }
            let finding = source.find(Wanted {
                cids: &missing,
                holders,
                path: path.as_ref(),
                config,
                purpose,
            });
            let Found { mut blocks, asked, missed } =
                finding.await.map_err(|_| FindError::Stopping)?;
            match tier {
                Tier::Members => search.members = asked,
                Tier::Remote => {
                    let has_remote_failed =
                        search.outside.has_remote_failed || missed.has_remote_failed;
                    let parts = missed.parts.or(search.outside.parts);
                    search.outside = Missed { has_remote_failed, parts, ..missed };
                }
                Tier::Memory | Tier::Disk => {}
            }
            blocks.retain(|(cid, _)| {
                Some(*cid) == needed || denylist.as_ref().is_none_or(|it| !it.denies(cid))
            });
            if tier >= Tier::Members {
                self.tiers.fetched(&blocks, source.reach() == Tier::Remote);
            }
            self.tiers.came(tier, &blocks, purpose);
            let came: BTreeSet<&Cid> = blocks.iter().map(|(cid, _)| cid).collect();
            missing.retain(|cid| !came.contains(cid));
            search.found.extend(blocks);
        }
        if !search.is_over() {
            self.tiers.nowhere(purpose);
        }
        truncate(&mut search.found, &find.cids, *bytes_max);
        Ok(search)
    }

    async fn stored(
        &self,
        cids: Vec<Cid>,
        bytes_max: usize,
    ) -> Result<(Vec<(Cid, Bytes)>, Vec<Cid>), FindError> {
        if !cids.iter().any(|cid| self.blocks.has(cid)) {
            return Ok((Vec::new(), cids));
        }
        let blocks = self.blocks.clone();
        let job = move || {
            let (mut found, mut missing, mut found_bytes) = (Vec::new(), Vec::new(), 0);
            for cid in cids {
                if found_bytes >= bytes_max {
                    break;
                }
                match stored(&blocks, cid)?.inspect(|it| found_bytes += it.len()) {
                    Some(bytes) => found.push((cid, bytes)),
                    None => missing.push(cid),
                }
            }
            Ok((found, missing))
        };
        work(&*self.executor, WorkLane::Bulk, job).await.unwrap_or(Err(FindError::Stopping))
    }
}

#[cfg(test)]
mod tests;
