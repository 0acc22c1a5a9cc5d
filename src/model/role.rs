//! What a role requires of a machine, and why roles were changed.

pub mod decision;
pub mod floors;
pub mod probe;
