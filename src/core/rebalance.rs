//! Rebalancing: moves replicas off masters, into distinct zones, and from full members to emptier ones.
//!
//! [`rows`] is the replicated state: the run, and the moves in progress. [`search`] finds moves, a slice of the pins at
//! a time; `pool` has the rules for one move, and `shares` the bytes that each member should hold. [`driver`] carries
//! moves out on the leader, and [`report`] answers operators. `docs/guides/rebalancing.md` describes the behaviour.

pub mod driver;
mod pool;
pub mod report;
pub mod rows;
pub mod search;
mod shares;
#[cfg(test)]
mod tests;
