//! The parts of large pins, without any I/O. `docs/internals/decisions/0065-large-pins.md` has the format and its reasons.
//!
//! A [`Splitter`] cuts a DAG's blocks into [`Group`]s, and computes their parity. A group has one [`Part`] for each shard of
//! its [`Code`]. A [`Rebuild`] recovers lost blocks from the other parts.

mod code;
mod error;
mod group;
mod group_writer;
mod part;
mod rebuild;
mod splitter;
#[cfg(test)]
mod tests;

pub use error::Error;
pub use group::Group;
pub use group_writer::{FIRST_PART_BYTES, group_count};
pub use ipfs_kit_model::layout::Code;
pub use part::{Entry, Part};
pub use rebuild::Rebuild;
pub use splitter::{Output, Splitter, is_leaf};
