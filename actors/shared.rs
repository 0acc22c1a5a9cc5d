//! What several actors read and one writes.

use ipfs_kit_core::cluster::follow::View;
use ipfs_kit_core::state::ClusterState;
pub use ipfs_kit_interface::shared::Shared;

/// The replicated state of a master; written by the consensus task only.
pub type SharedState = Shared<ClusterState>;

/// The node's view; written by state-sync only.
pub type SharedView = Shared<View>;
