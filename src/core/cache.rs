//! What the cache decides. [`memory`] and [`disk`] say what stays in those tiers, [`heat`] how much a block is in use,
//! [`guess`] what will be read next, and [`ahead`] whether fetching that pays. [`figures`] is what users see of it.
//!
//! The machines decide; whoever owns the bytes drops what they say.

pub use ipfs_kit_model::cache::*;

pub mod ahead;
pub mod disk;
pub mod guess;
pub mod heat;
pub mod memory;
