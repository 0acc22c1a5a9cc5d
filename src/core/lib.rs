//! Pure cluster decisions: no clock, no entropy, no I/O.
//!
//! Each is a synchronous state machine: time, randomness and messages come in as values, and effects go out as values.
//! The actors carry them out.
//!
//! [`command`] is what the log says, [`state`] what it means, [`query`] how it is read, and [`invariant`] what must
//! always hold. [`proto`] is all that members say to each other, and [`rights`] which of them may. The other modules
//! are one subject each. The model's types are re-exported under their own paths.

pub mod accounts;
pub mod alert;
pub mod cache;
pub mod claim;
pub mod cluster;
pub mod codec;
pub mod command;
pub mod content;
pub mod cow;
pub mod event;
pub mod files;
#[cfg(test)]
mod fixture;
pub mod following;
pub mod index;
pub mod invariant;
pub mod layout;
pub mod level;
pub mod machine;
pub mod overview;
pub mod pin;
pub mod private;
pub mod proto;
pub mod query;
pub mod quorum;
pub mod rebalance;
pub mod records;
pub mod remote;
pub mod replicas;
pub mod restart;
pub mod rights;
pub mod role;
pub mod setting;
pub mod site;
pub mod state;
pub mod task;
#[cfg(test)]
mod tests;

pub use ipfs_kit_model::{
    access, constraint, error_code, health, hint, id, limits, member, metrics, operations, ops,
    quantity, table, throttle,
};
