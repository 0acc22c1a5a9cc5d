//! What the import needs from Kubo, whether it reads a repository or asks a daemon.

use ipfs_kit_content::cid::Cid as ParsedCid;
use ipfs_kit_content::ipns::Name;
use ipfs_kit_content::ipns::key::PrivateKey;
use ipfs_kit_core::id::Cid;

use super::report::LeftOut;
use crate::error::CliError;

/// The inner error says why one item is unavailable, and the import continues. The outer error ends it.
pub type Attempt<T> = Result<Result<T, String>, CliError>;

/// Kubo's blocks. The methods block, so they run outside the runtime's threads.
pub trait Source: Send {
    /// Reads a block without verifying it.
    fn read(&mut self, cid: &ParsedCid) -> Attempt<Vec<u8>>;

    /// The size of a block in bytes.
    fn size(&mut self, cid: &ParsedCid) -> Attempt<u64>;

    /// The number of stored blocks.
    fn count(&mut self) -> Result<u64, CliError>;

    /// How many of the next blocks to announce with [`Source::prefetch`].
    fn look_ahead(&self) -> usize {
        0
    }

    /// Announces that a block will probably be read soon.
    fn prefetch(&mut self, _cid: &ParsedCid) {}
}

/// A root to keep.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pin {
    /// The root, in the CID version that Kubo has pinned.
    pub cid: Cid,
    /// May be empty.
    pub name: String,
    /// Whether only the root block is kept.
    pub direct: bool,
}

/// An IPNS key, or the node's identity.
pub struct Key {
    /// Kubo's name for it; `self` for the identity.
    pub label: String,
    /// The IPNS name that it signs for.
    pub name: Name,
    /// The private key, or why it can't be carried over.
    pub secret: Result<PrivateKey, String>,
    /// The last signed record; `None` if nothing was published.
    pub record: Option<Vec<u8>>,
}

/// Everything that Kubo has besides blocks.
pub struct Inventory {
    /// Recursive and direct pins.
    pub pins: Vec<Pin>,
    /// The root of the mutable files; `None` if Kubo never created one.
    pub files_root: Option<Cid>,
    /// The keys other than the identity.
    pub keys: Vec<Key>,
    /// The identity.
    pub own_key: Key,
    /// What is already known not to be carried over.
    pub left_out: Vec<LeftOut>,
}
