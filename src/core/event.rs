//! Events: what a commit changed, in the form that users see.
//!
//! Every master derives the same events from the log while it applies it, so an [`EventId`] from one master resumes
//! the stream on any other. [`log`] keeps the latest ones.

pub use ipfs_kit_model::event::*;

pub mod log;
#[cfg(test)]
mod tests;
