//! Copies of pins outside the cluster.
//!
//! The leader or a standalone node runs the `driver`, which uploads (`packer`, `upload`, `register`) and tidies up
//! (`release`, `upkeep`). Masters find blocks (`locate`), and every member reads them (`read`).

mod archive;
mod backup;
mod catalogs;
mod check;
mod copies;
pub mod driver;
mod files;
mod integrity;
mod keys;
mod locate;
mod manage;
mod memory;
mod origins;
mod packer;
mod read;
pub mod reads;
mod reconcile;
mod register;
pub mod release;
mod services;
mod upkeep;
mod upload;
mod verify;

pub use crate::memory::Remotes;
