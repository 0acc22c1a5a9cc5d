//! Spread and erasure-coded pins.
//!
//! The leader's `driver` has a `builder` make each layout, and releases what that replaces after a `check`. Masters find
//! blocks in parts (`locate`), and every member reads them (`read`), from the other shards if it has to (`shards`).

mod builder;
mod check;
mod damage;
mod driver;
mod inputs;
mod locate;
mod memory;
mod policy;
mod read;
mod shards;

pub use crate::memory::Layouts;
