//! Reading: cursors over blocks from wherever they are.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_content::cid::{Cid, Codec};
use ipfs_kit_content::deny::Denylist;
use ipfs_kit_content::limits::MAX_RESOLVE_DEPTH;
use ipfs_kit_content::read::{Cursor, ReadError, Step};
use ipfs_kit_core::cache::figures::Tier;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::limits;

use super::{FindBlocks, FindError, FindSome, IpfsActor};
use crate::content::members::DagPath;
use crate::content::tiers::{Purpose, Tiers};
use crate::shared::Shared;
use crate::supervision::{ActorRef, AskError};

mod access;
mod ahead;
pub mod here;

pub use access::{Access, Stored};
pub use ahead::{DagReader, Fetcher, FileReader};

/// Why reading ended. Nothing was changed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The content breaks a rule, or the path leads nowhere.
    #[error(transparent)]
    Content(#[from] ReadError),
    /// Folders are nested deeper than any tree that can be added.
    #[error("{path} is nested deeper than {} directories", limits::TREE_DEPTH_MAX)]
    TooDeep {
        /// Where the bound was met, shortened.
        path: String,
    },
    /// A block can't be found.
    #[error(transparent)]
    Find(#[from] FindError),
    /// The embedded node does not answer.
    #[error(transparent)]
    Busy(#[from] AskError),
}

impl Error {
    /// Whether a remote that may have the block could not be read.
    pub fn has_remote_failed(&self) -> bool {
        matches!(self, Self::Find(FindError::NotFound { outside, .. }) if outside.has_remote_failed)
    }
}

/// Where a reader's blocks come from.
#[derive(Clone)]
pub struct Blocks {
    /// Finds them.
    pub ipfs: ActorRef<IpfsActor>,
    /// Members that probably have them, best first. Each search puts the one that had its blocks first.
    pub sources: Shared<Vec<NodeId>>,
    /// Has some of them at hand.
    pub tiers: Arc<Tiers>,
    /// For whom they are.
    pub purpose: Purpose,
    /// The last tier to ask.
    pub farthest: Tier,
    pub access: Access,
}

impl Blocks {
    /// The blocks that can be had; the first one is among them.
    pub async fn find(&self, cids: Vec<Cid>) -> Result<Vec<(Cid, Bytes)>, Error> {
        self.find_on(cids, None, None).await
    }

    /// [`Blocks::find`]. With a single block that is on `path`, a member sends the later blocks of the path too.
    pub async fn find_on(
        &self,
        cids: Vec<Cid>,
        path: Option<DagPath>,
        denylist: Option<Arc<Denylist>>,
    ) -> Result<Vec<(Cid, Bytes)>, Error> {
        let has_links = cids.iter().any(|cid| Codec::of(cid) != Some(Codec::Raw));
        let path =
            path.filter(|(_, names)| has_links && (1..=MAX_RESOLVE_DEPTH).contains(&names.len()));
        self.ask(FindBlocks { path, denylist, ..self.question(cids) }).await
    }

    async fn ask(&self, find: FindBlocks) -> Result<Vec<(Cid, Bytes)>, Error> {
        self.access.find(find, |find| self.ask_as_named(find)).await
    }

    async fn ask_as_named(&self, find: FindBlocks) -> Result<Vec<(Cid, Bytes)>, Error> {
        // A reader that finds everything in memory never waits, and has to let others have its thread all the same.
        tokio::task::consume_budget().await;
        if let Some(found) = self.tiers.all_in_memory(&find.cids, &self.purpose) {
            return Ok(found);
        }
        Ok(self.ipfs.ask_within(find, Duration::from_secs(60)).await??)
    }

    fn question(&self, cids: Vec<Cid>) -> FindBlocks {
        let (sources, purpose) = (self.sources.clone(), self.purpose.clone());
        FindBlocks {
            cids,
            sources,
            path: None,
            denylist: None,
            purpose,
            farthest: self.farthest,
            bytes_max: usize::MAX,
        }
    }

    /// Those of these blocks that can be had within a time. Others may be had later.
    pub async fn find_some(
        &self,
        cids: Vec<Cid>,
        within: Duration,
    ) -> Result<Vec<(Cid, Bytes)>, Error> {
        let ask = |find| async move { Ok(self.ipfs.ask_within(FindSome(find), within).await??) };
        self.access.find(self.question(cids), ask).await
    }

    /// The next item of a cursor, or `None` at its end.
    pub async fn next<C: Cursor>(&self, cursor: &mut C) -> Result<Option<C::Item>, Error> {
        loop {
            match cursor.step()? {
                Step::Data(item) => return Ok(Some(item)),
                Step::Done => return Ok(None),
                Step::Need(cids) => {
                    for (cid, bytes) in self.find(cids).await? {
                        cursor.provide(cid, bytes)?;
                    }
                }
            }
        }
    }
}
