//! Where replicas go, and how they are made, checked, repaired and moved off a member.

pub mod audit;
pub mod drain;
pub mod explain;
pub mod groups;
pub mod measuring;
pub mod pin_tracker;
pub mod placement;
pub mod replication;
pub mod right_of_way;
