//! From a pin to its copies: [`cluster_ctl`] plans on the leader, [`follow`] holds what this node is asked to hold,
//! [`outcomes`] brings word back, [`auditor`] has it shown that a copy is there.

pub mod auditor;
pub mod cluster_ctl;
pub mod follow;
pub mod free_space;
pub mod outcomes;
pub mod pin_news;
pub mod pusher;
pub mod right_of_way;
