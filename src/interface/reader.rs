//! Reading blocks for an interface that follows links by itself.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::deny::Denylist;
use ipfs_kit_content::read::Lookahead;
use ipfs_kit_content::walk::{ScratchError, Visited};
use ipfs_kit_model::access::Secret;
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::proto::OperationFailure as Failure;

/// How far a read may go for a block.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reach {
    /// This node's store and cache.
    Node,
    /// Also the other members.
    Cluster,
    /// Also the sources outside the cluster.
    Anywhere,
}

/// The unit in which the store reads and checks a part of a block.
pub const CHUNK_BYTES: usize = 16 << 10;

/// Verified public blocks, and the rules about serving them. Usable from any thread.
pub trait Reader: Send + Sync {
    /// A block that is in memory or in the page cache. It never waits.
    fn at_hand(&self, cid: &Cid) -> Option<Bytes>;

    /// Notes that a path below this root is read, which keeps its pin from being archived.
    fn note_read(&self, _root: &Cid) {}

    /// The length of a block in this node's store.
    fn stored_len(&self, cid: &Cid) -> Option<usize>;

    /// A stored block for a peer, which verifies it; only its checksum is checked. It blocks the thread.
    fn stored_for_peer(&self, cid: &Cid) -> Option<Bytes>;

    /// Whether the cluster has spread or erasure-coded pins, whose blocks no single node stores.
    fn has_parts(&self) -> bool {
        false
    }

    /// The sizes of those of these blocks that are in their parts.
    fn part_sizes(&self, _cids: Vec<Cid>) -> BoxFuture<'_, Vec<(Cid, u64)>> {
        Box::pin(async { Vec::new() })
    }

    /// The first of such blocks and some of the others, past the cache.
    fn part_blocks(&self, _cids: Vec<Cid>) -> BoxFuture<'_, Vec<(Cid, Bytes)>> {
        Box::pin(async { Vec::new() })
    }

    /// Bytes of a stored block, which do not keep the rest of it in memory. `None`: it is no longer stored.
    fn stored_range(
        &self,
        cid: Cid,
        range: Range<usize>,
    ) -> BoxFuture<'_, Result<Option<Bytes>, Failure>>;

    /// The first of these blocks below `root`, and those of the others that came along. For a single block on the
    /// path `names`, those may be the later blocks of the path.
    fn find(
        &self,
        root: Cid,
        names: Vec<Vec<u8>>,
        cids: Vec<Cid>,
        reach: Reach,
    ) -> BoxFuture<'_, Result<Vec<(Cid, Bytes)>, Failure>>;

    /// For many blocks below `root`. From the first one that is not stored, it fetches what `ahead` predicts, except
    /// denied blocks.
    fn read_ahead(self: Arc<Self>, root: Cid, ahead: Lookahead, reach: Reach)
    -> Arc<dyn ReadAhead>;

    /// An empty map that overflows into the data directory.
    fn new_visited(&self) -> Visited;

    /// The root that the secret of a share leads to, and a reader for what is below it.
    ///
    /// # Errors
    /// `E_NOT_FOUND` if there is no such share, or it has expired.
    fn shared(&self, _secret: &Secret) -> Result<(Cid, Arc<dyn Reader>), Failure> {
        Err(Failure::new(Code::NotFound, "this node has no shares"))
    }

    /// The denylist as this node has it now.
    ///
    /// # Errors
    /// The node has not received the cluster's state yet.
    fn denylist(&self) -> Result<Arc<Denylist>, Failure>;
}

/// See [`Reader::read_ahead`].
pub trait ReadAhead: Send + Sync {
    /// The reader's next block.
    fn block(&self, cid: Cid) -> BoxFuture<'_, Result<Bytes, Failure>>;
}

/// What a user is told when a [`Visited`] fails.
pub fn scratch_failure(error: ScratchError) -> Failure {
    Failure::new(Code::TooLarge, error.to_string())
        .hint("free space in the node's data directory, or ask for a part of the DAG")
}
