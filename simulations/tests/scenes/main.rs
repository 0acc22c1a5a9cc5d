//! Whole clusters in virtual time, each led through a situation that drawn seeds meet too seldom.
//!
//! They are one program because each program compiles and links a whole node.

mod alerts;
mod clocks;
mod copies;
mod crowd;
mod disks;
mod flood;
mod full_disk;
mod healthy;
#[cfg(test)]
mod joining;
mod jumps;
#[cfg(test)]
mod layouts;
mod leaving;
mod liar;
mod members;
mod newcomer;
#[cfg(test)]
mod offers;
mod present;
mod private;
mod probes;
mod promoted;
mod raft;
mod rebalance;
mod remotes;
mod removed;
mod rights;
mod round_trips;
mod silent;
mod small_writes;
#[cfg(test)]
mod standalone;
mod tokens;
mod unattended;
