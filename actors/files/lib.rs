//! Mutable files. Each change is an edit in its namespace's queue, from which the `files` actor commits batches.
//!
//! `writer` does that, `leader` has the steps that it asks of the leader, and `tree` runs the pure tree code over this
//! node's blocks.

mod change;
mod edit;
pub mod import;
mod leader;
mod private;
mod queue;
mod read;
mod replicate;
mod reset;
mod tree;
mod write;
mod writer;

pub use crate::queue::Files;
