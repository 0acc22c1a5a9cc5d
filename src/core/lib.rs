//! Pure cluster decisions: no clock, no entropy, no I/O.
//!
//! Every decision is a synchronous state machine: time, randomness and messages come in as values,
//! wishes go out as values. The shells around them live in the actors' package.
//!
//! How to read it: [`id`], [`member`], [`pin`] and [`setting`] are the nouns, and rows of a replicated [`table`]; a pin is what the
//! [`claim`]s on a root come to;
//! [`command`] is what the log says and
//! [`state`] what it means; [`delta`] and [`follow`] carry that to the followers; [`proto`] is all that
//! members say to each other, [`rights`] which of them may, [`level`] since when; [`ops`] is all that users may ask, [`error_code`] how it may fail,
//! [`hint`] what to do then. [`limits`] bounds every
//! one of them.
//!
//! The machines decide: [`sync`] how a view keeps up with the log, [`whom`] is asked for what belongs elsewhere,
//! [`fetch`] who for blocks, [`silence`] who after the others, [`placement`] who holds a pin,
//! [`replication`] what has to be repaired, [`drain`] what a member can't get rid of, [`failure`] who is there, [`connections`] who stays connected, [`quorum`] whether anything can be decided,
//! [`history`] who goes over to a cluster that was recovered, [`backup`] what outlives all masters,
//! [`pin_tracker`] what a holder does, [`role`] what a node runs, [`restart`] what a
//! supervisor does, [`cache`] what is cached, [`providing`] when keys are announced to the DHT,
//! [`scrub`] when what is stored is read again. [`index`] and [`query`] answer questions, [`health`]
//! and [`metrics`] say how a node is, and [`invariant`] says what must hold whatever happens.
//! supervisor does, [`cache`] what is cached, [`scrub`] when what is stored is read again. [`index`] and [`query`] answer questions, [`health`]
//! and [`metrics`] say how a node is, and [`invariant`] says what must hold whatever happens. [`bitswap`] schedules the
//! exchange of blocks with IPFS peers, [`following`] the pins that follow a name, and [`files`] the commits of mutable
//! files. [`event`] is what commits change, for users, and [`alert`] what needs an operator.
//! [`rebalance`] moves replicas to where they should be, and [`explain`] says why they are where they are.
//! [`remote`] keeps copies of pins outside the cluster.

pub mod access;
pub mod accounts;
mod address;
pub mod alert;
pub mod announced;
pub mod audit;
pub mod backup;
pub mod bitswap;
pub mod cache;
pub mod claim;
pub mod codec;
pub mod command;
pub mod connections;
pub mod constraint;
pub mod delta;
pub mod drain;
pub mod error_code;
pub mod event;
pub mod explain;
pub mod failure;
pub mod fetch;
pub mod files;
#[cfg(test)]
mod fixture;
pub mod follow;
pub mod following;
pub mod health;
pub mod hint;
pub mod history;
pub mod id;
pub mod index;
pub mod invariant;
pub mod level;
pub mod limits;
pub mod machine;
pub mod masters_clock;
pub mod member;
pub mod metrics;
pub mod ops;
pub mod overview;
pub mod pin;
pub mod pin_tracker;
pub mod placement;
pub mod proto;
pub mod providing;
pub mod quantity;
pub mod query;
pub mod quorum;
pub mod rebalance;
pub mod records;
pub mod remote;
pub mod replication;
pub mod restart;
pub mod restored;
pub mod right_of_way;
pub mod rights;
pub mod role;
pub mod scrub;
pub mod setting;
pub mod shares;
pub mod silence;
pub mod state;
pub mod sync;
pub mod table;
pub mod task;
pub mod throttle;
pub mod time;
pub mod timekeeper;
pub mod token;
pub mod whom;
