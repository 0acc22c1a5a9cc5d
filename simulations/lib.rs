//! Whole clusters in virtual time from one seed.
//!
//! Only the network, the disk, the clock and entropy are simulated ([`world`]); the actors, Raft and the
//! stores are the product's own. A run is a function of its seed: every event goes into the
//! [`trace`], whose hash is equal for equal seeds, so that a seed is a complete bug report.

pub mod capacity;
pub mod checkers;
pub mod cluster;
pub mod content;
pub mod faults;
pub mod hunt;
pub mod input;
pub mod layout;
pub mod ledger;
pub mod linearizability;
pub mod outcome;
pub mod parallel;
pub mod player;
pub mod recorder;
pub mod report;
pub mod rng;
pub mod runner;
pub mod scenarios;
pub mod spec;
pub mod stage;
pub mod trace;
pub mod world;
