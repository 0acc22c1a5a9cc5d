//! Pins: what the cluster has promised to keep, and who keeps it.

pub use ipfs_kit_model::pin::*;

mod shared;

pub use shared::SharedPin;

#[cfg(test)]
mod tests;
