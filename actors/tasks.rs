//! Tasks: the leader's [`scheduler`] hands them out, and each worker's [`runner`] sees them done.

pub mod full_store;
pub mod locating;
pub mod messages;
pub mod runner;
pub mod scheduler;
