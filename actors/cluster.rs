//! How a node takes part in its cluster.
//!
//! The children of the tree's `cluster` (ClusterManager): [`coordination`] takes commands and questions to the leader,
//! [`state_sync`] follows the log, [`monitoring`] knows who is there, [`dynamic_role`] swaps the role's children. The rest
//! is what they share: [`rpc`] asks one member, [`guide`] knows whom to ask.

pub mod admission;
pub(crate) mod block_answers;
pub mod coordination;
pub mod dial_back;
pub mod dynamic_role;
pub mod guide;
pub mod masters;
pub mod monitoring;
pub mod outlook;
pub(crate) mod places;
pub mod probing;
pub mod request_ids;
pub mod rpc;
pub mod seeds;
pub mod state_sync;
