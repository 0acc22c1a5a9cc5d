//! Spread and erasure-coded pins.
//!
//! The leader's `driver` has a `builder` make each layout, and releases what that replaces after a `check`. Masters find
//! blocks in parts (`locate`), and every member reads them (`read`), from the other shards if it has to (`shards`).
//! Versions of mutable files `reuse` the parts of earlier ones, and `upkeep` converts and compacts them.

mod builder;
mod check;
mod damage;
mod delegate;
mod driver;
mod inputs;
mod locate;
mod memory;
mod policy;
mod read;
mod reuse;
mod shards;
mod survey;
mod upkeep;

pub use crate::memory::Layouts;
