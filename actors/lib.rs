//! Supervised shells around the pure machines, and the role trees.
//!
//! ```text
//! /node  rest-for-one
//!   store                       the block store's order: garbage, usage
//!   network/   one-for-all      swarm  router
//!   ipfs                        the embedded IPFS node
//!   cluster/   one-for-one      coordination  state-sync  monitoring  dynamic-role  alerts
//!   consensus/ one-for-one      raft (while the node is a master)
//!   role/      one-for-one      see [`node::roles`]
//!   accounts files overview …   one [`service`] for each feature; like the interfaces, each restarts alone
//!   …                           interfaces: started last, stopped first
//! ```
//!
//! How to read it: [`ports`] is the world as the shells need it, [`api`] what interfaces hold; [`node`] puts a node
//! together, [`supervision`] keeps it alive; [`cluster`], [`consensus`], [`pins`], [`tasks`] and [`content`] are its concerns.

pub mod cluster;
pub mod consensus;
pub mod content;
mod deadlines;
pub mod events;
pub mod index;
pub mod naming;
mod news;
pub mod node;
pub mod pins;
pub mod planted;
pub mod ports;
pub mod service;
pub mod shared;
pub mod tasks;

pub use ipfs_kit_interface::{self as api, causes};
pub use ipfs_kit_supervision as supervision;
