//! Membership, time, and how the state reaches every member.

pub(crate) mod address;
pub mod announced;
pub mod backup;
pub mod bootstrap;
pub mod connections;
pub mod delta;
pub mod failure;
pub mod follow;
pub mod history;
pub mod masters_clock;
pub mod restored;
pub mod secret;
pub mod sync;
pub mod time;
pub mod timekeeper;
pub mod token;
pub mod whom;
