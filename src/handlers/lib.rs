//! The handlers for content, pins, members, tasks and the index, and the [`Context`] that they share with the services.
//!
//! They run on the thread of their request, and start no background work. They know neither HTTP nor the command line.

pub mod adding;
pub mod authentication;
mod backup;
mod blocks;
mod cache;
mod callers;
pub mod cars;
pub mod claims;
pub mod completeness;
pub mod content;
pub mod context;
mod dag;
pub mod deny;
mod denylist;
mod describe;
pub mod fetching;
pub mod health;
pub mod here;
pub mod holders;
pub mod import_pins;
pub mod index;
pub mod jobs;
pub mod joining;
mod limits;
pub mod machine;
pub mod many_pins;
pub mod members;
mod moves;
pub mod paths;
mod pin_progress;
pub mod pin_spec;
pub mod pins;
mod proofs;
pub mod quotas;
mod raft;
pub mod reach;
pub mod reader;
mod rebalance;
pub mod records;
pub mod refs;
pub mod refusals;
pub mod remote_claims;
mod replica_progress;
pub mod roles;
mod settings;
mod small_files;
mod streams;
pub mod swarm;
pub mod tasks;
mod time;
mod tokens;

pub use crate::callers::Caller;
pub use crate::context::{Context, Services};
pub use crate::refusals::failure;
