//! Mutable files. Each change is an edit in one queue, from which the `files` task commits batches.
//!
//! `writer` is that task, `leader` the steps that it asks of the leader, and `tree` runs the pure tree code over this
//! node's blocks.

mod change;
mod edit;
mod import;
mod leader;
pub(super) mod queue;
mod read;
mod replicate;
mod reset;
mod tree;
mod write;
pub(super) mod writer;
