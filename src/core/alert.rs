//! Alerts: conditions that need an operator, each with a cause and a next step.
//!
//! On the leader, [`rules`] finds the conditions that hold now and [`monitor`] decides when to raise and clear their
//! alerts. [`table`] keeps them in the replicated state, and [`webhook`] decides what to send next. [`vitals`] is what
//! only a member knows about itself.

pub use ipfs_kit_model::alert::*;

pub mod monitor;
pub mod names;
pub mod rules;
pub mod table;
#[cfg(test)]
mod tests;
pub mod vitals;
pub mod webhook;
