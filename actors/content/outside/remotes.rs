//! The cluster's own remotes and parts as a source of blocks. Locating a block needs a master, so the operations do the reading.

use std::collections::BTreeSet;
use std::sync::Weak;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::private::Audience;

use crate::content::fetched::{TransferError, Transferred};
use crate::content::incoming::{Delivery, Destination, Incoming, Source};
use crate::content::pace::{Pace, Purpose};
use crate::shared::Shared;

/// Missing blocks that are requested together, so that neighbours in a pack share a request.
const BATCH_BLOCKS: usize = 1024;

/// The limit for what comes from members, as the blocks of parts do.
pub type Paced<'a> = Option<(&'a Pace, Purpose)>;

/// What the remotes have of some blocks.
#[derive(Default)]
pub struct FromRemotes {
    /// Verified, in any order. If the first one is among them, others may be missing only for lack of room.
    pub blocks: Vec<(Cid, Bytes)>,
    /// Whether a remote that has the first one, or may have it, could not be read.
    pub has_failed: bool,
    /// Why the first one did not come from a part that has it, or may have it.
    pub parts: Option<PartsMiss>,
    /// What members have sent for them.
    pub member_bytes: u64,
}

impl FromRemotes {
    pub fn has(&self, wanted: Option<&Cid>) -> bool {
        self.blocks.iter().any(|(cid, _)| Some(cid) == wanted)
    }
}

/// Why a block was not read from the parts of spread and erasure-coded pins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PartsMiss {
    /// No master has said whether it is in one.
    Unlocated,
    /// The master could not read the lists of some parts.
    UnreadLists,
    /// No holder has sent it, and it could not be rebuilt.
    Unavailable,
}

/// Why a block that no member has does not count as public.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PrivateRoot {
    /// It is the root of a private pin that the reader may read.
    Pinned,
    /// No master has said whether it is.
    Unanswered,
}

/// Reads blocks from the remotes.
pub trait RemoteReader: Send + Sync {
    /// Whether there is a remote with packs, or a part.
    fn has_remotes(&self) -> bool;

    /// The first of these blocks and some of the others, from parts only. It gives up soon if no master answers.
    fn part_blocks<'a>(&'a self, cids: &'a [Cid]) -> BoxFuture<'a, FromRemotes>;

    /// The sizes of those that are in parts.
    fn part_sizes<'a>(&'a self, cids: &'a [Cid]) -> BoxFuture<'a, Vec<(Cid, u64)>>;

    /// Those of these blocks that a remote is known to have. None is read.
    fn stored_blocks<'a>(&'a self, cids: &'a [Cid]) -> BoxFuture<'a, Vec<Cid>>;

    /// The first of these blocks and some of the others.
    fn remote_blocks<'a>(&'a self, cids: &'a [Cid]) -> BoxFuture<'a, FromRemotes>;

    /// The same for the blocks of a private pin, which may also be copied from public content in the cluster.
    fn private_blocks<'a>(&'a self, cids: &'a [Cid]) -> BoxFuture<'a, FromRemotes>;

    /// `None` if a master says that none of these audiences has a pin of this root that has had its content.
    fn private_root<'a>(
        &'a self,
        root: &'a Cid,
        audiences: &'a [Audience],
    ) -> BoxFuture<'a, Option<PrivateRoot>>;
}

/// See the module. It has nothing until it is connected; clones share that.
#[derive(Clone, Default)]
pub struct Remotes(Shared<Option<Weak<dyn RemoteReader>>>);

impl Remotes {
    /// The reference is weak because the reader owns this source.
    pub(crate) fn connect(&self, reader: Weak<dyn RemoteReader>) {
        self.0.write(|connected| *connected = Some(reader));
    }

    pub(super) fn is_empty(&self) -> bool {
        !self.0.read(|reader| reader.as_ref()?.upgrade()).is_some_and(|it| it.has_remotes())
    }

    /// See [`RemoteReader::remote_blocks`].
    pub async fn blocks(&self, cids: &[Cid]) -> FromRemotes {
        match self.0.read(|reader| reader.as_ref()?.upgrade()) {
            Some(reader) if !cids.is_empty() && reader.has_remotes() => {
                reader.remote_blocks(cids).await
            }
            _ => FromRemotes::default(),
        }
    }

    /// See [`RemoteReader::part_blocks`].
    pub async fn part_blocks(&self, cids: &[Cid]) -> FromRemotes {
        match self.0.read(|reader| reader.as_ref()?.upgrade()) {
            Some(reader) if reader.has_remotes() => reader.part_blocks(cids).await,
            _ => FromRemotes::default(),
        }
    }

    /// See [`RemoteReader::part_sizes`].
    pub async fn part_sizes(&self, cids: &[Cid]) -> Vec<(Cid, u64)> {
        match self.0.read(|reader| reader.as_ref()?.upgrade()) {
            Some(reader) => reader.part_sizes(cids).await,
            None => Vec::new(),
        }
    }

    /// See [`RemoteReader::stored_blocks`].
    pub async fn stored(&self, cids: &[Cid]) -> Vec<Cid> {
        match self.0.read(|reader| reader.as_ref()?.upgrade()) {
            Some(reader) if reader.has_remotes() => reader.stored_blocks(cids).await,
            _ => Vec::new(),
        }
    }

    /// See [`RemoteReader::private_root`].
    pub async fn private_root(&self, root: &Cid, audiences: &[Audience]) -> Option<PrivateRoot> {
        self.0.read(|reader| reader.as_ref()?.upgrade())?.private_root(root, audiences).await
    }

    async fn for_pin(&self, cids: &[Cid], pace: Paced<'_>) -> FromRemotes {
        let found = match self.0.read(|reader| reader.as_ref()?.upgrade()) {
            Some(reader) if cids.first().and_then(Audience::of).is_some() => {
                reader.private_blocks(cids).await
            }
            _ => self.blocks(cids).await,
        };
        if let Some((pace, purpose)) = pace.filter(|_| found.member_bytes > 0) {
            pace.came(pace.asked(purpose, 0), found.member_bytes);
            while pace.wait(purpose).is_some() {
                pace.pause(purpose).await;
            }
        }
        found
    }

    /// Stores `first`, and then what else is missing below `root` until the remotes lack a block. Returns what came,
    /// and whether a remote has failed.
    pub(super) async fn bring(
        &self,
        root: &Cid,
        first: &Cid,
        to: Destination<'_>,
        pace: Paced<'_>,
    ) -> Result<(Transferred, bool), TransferError> {
        // A standalone node names the root, whichever block is missing.
        let wanted = if first == root && to.blocks.has(*first) { Vec::new() } else { vec![*first] };
        let FromRemotes { blocks, has_failed, .. } = self.for_pin(&wanted, pace).await;
        if self.is_empty() && Audience::of(root).is_none()
            || blocks.is_empty() && !wanted.is_empty()
        {
            return Ok((Transferred::default(), has_failed));
        }
        let store = move |dag: &mut Incoming| {
            blocks.iter().try_for_each(|(cid, block)| dag.accept(cid, block).map(drop))?;
            dag.store(blocks)
        };
        let (dag, ()) = Incoming::new(root, None, to)?.blocking(to, store).await?;
        let mut packs = Packs { remotes: self, wanted: Vec::new(), has_failed, pace };
        Ok((dag.fetch(&mut packs, to).await?.came, packs.has_failed))
    }
}

struct Packs<'a> {
    remotes: &'a Remotes,
    wanted: Vec<Cid>,
    pace: Paced<'a>,
    has_failed: bool,
}

impl Source for Packs<'_> {
    fn room(&self) -> usize {
        BATCH_BLOCKS.saturating_sub(self.wanted.len())
    }

    async fn next(&mut self, more: Vec<Cid>) -> Delivery {
        self.wanted.extend(more);
        let FromRemotes { blocks, has_failed, .. } =
            self.remotes.for_pin(&self.wanted, self.pace).await;
        let came: BTreeSet<&Cid> = blocks.iter().map(|(cid, _)| cid).collect();
        self.wanted.retain(|cid| !came.contains(cid));
        self.has_failed = has_failed;
        Ok(Some(blocks).filter(|blocks| !blocks.is_empty()))
    }
}
