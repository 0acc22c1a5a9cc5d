//! What an interface chooses for all operations of one request.

use std::time::Duration;

use ipfs_kit_content::profile::DagShape;

/// See [`Node::with_options`](crate::Node::with_options). They are not sent to other members.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CallOptions {
    /// Blocks and IPNS records are read only from the cluster and its remotes.
    pub is_offline: bool,
    /// How long the DHT is searched for an IPNS record.
    pub dht_timeout: Option<Duration>,
    /// `name.resolve` returns what a name points to, even if that is another name.
    pub resolves_one_name: bool,
    /// Applies to added content, and to the mutable files that change.
    pub shape: DagShape,
    /// A CAR's incomplete roots are reported as not pinned, and do not fail its import.
    pub skips_incomplete_roots: bool,
}
