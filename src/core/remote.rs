//! Remotes: storage outside the cluster that keeps copies of pins.
//!
//! A [`Remote`] says where one is. [`marks`] is how a claim asks for a copy there, [`catalog`] what each remote holds
//! and lacks, and [`upkeep`] what to delete or rewrite. [`locator`] finds a block in the packs, and [`ranges`] merges
//! reads of neighbouring blocks.

pub use ipfs_kit_model::remote::*;

pub mod catalog;
pub mod catalogs;
pub mod encryption;
pub mod evidence;
pub mod files;
pub mod locator;
pub mod op;
pub mod ranges;
pub mod rows;
#[cfg(test)]
mod tests;
pub mod upkeep;
