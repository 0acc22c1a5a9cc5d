//! Tasks.

pub mod job;
