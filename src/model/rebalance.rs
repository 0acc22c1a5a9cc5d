//! Rebalancing, as users see it.

pub mod rows;
