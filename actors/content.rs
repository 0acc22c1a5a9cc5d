//! Blocks: [`store`] keeps them in order, [`ipfs`] imports, finds and serves them, [`transfer`] brings whole DAGs from
//! members, [`outside`] from elsewhere, [`tiers`] keep what was fetched, tended by [`cache`].
//! Whoever lacks blocks asks [`members`] for them.

pub mod base;
pub mod cache;
pub mod fetched;
pub mod file_bytes;
#[cfg(test)]
mod fixture;
pub mod gateways;
pub mod guard;
pub mod holdings;
pub mod incoming;
pub mod ipfs;
pub mod leases;
pub mod measure;
pub mod members;
pub mod outside;
pub mod pace;
pub mod progress;
pub mod pushed;
pub mod scratch;
pub mod store;
pub mod tiers;
pub mod transfer;
