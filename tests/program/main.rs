//! The program as its users have it: the real binary, real processes, real folders and ports.
//!
//! Every test has a folder of its own, waits for conditions with deadlines, and leaves no process and
//! no file behind. Members listen on ports that the kernel chooses, except where a page of the
//! documentation names addresses; such a test waits until nobody else uses them.

#[cfg(test)]
mod alerts;
#[cfg(test)]
mod alone;
#[cfg(test)]
mod announcing;
#[cfg(test)]
mod api;
#[cfg(test)]
mod api_listener;
#[cfg(test)]
mod attributes;
#[cfg(test)]
mod bad_files;
#[cfg(test)]
mod bad_folders;
#[cfg(test)]
mod cache;
#[cfg(test)]
mod claims;
#[cfg(test)]
mod dag;
#[cfg(test)]
mod describe;
#[cfg(test)]
mod disk;
#[cfg(test)]
mod fan_outs;
#[cfg(test)]
mod faulty_peers;
#[cfg(test)]
mod files;
#[cfg(test)]
mod floods;
#[cfg(test)]
mod follows;
#[cfg(test)]
mod foreign;
#[cfg(test)]
mod forged;
#[cfg(test)]
mod gateways;
#[cfg(test)]
mod harness;
#[cfg(test)]
mod hidden_failures;
#[cfg(test)]
mod hostile;
#[cfg(test)]
mod index;
#[cfg(test)]
mod joining;
#[cfg(test)]
mod kubo_rpc;
#[cfg(test)]
mod leadership;
#[cfg(test)]
mod listen;
#[cfg(test)]
mod listings;
#[cfg(test)]
mod logs;
#[cfg(test)]
mod machine;
#[cfg(test)]
mod masters;
#[cfg(test)]
mod missing;
#[cfg(test)]
mod names;
#[cfg(test)]
mod one_identity;
#[cfg(test)]
mod overview;
#[cfg(test)]
mod paths;
#[cfg(test)]
mod pins;
#[cfg(test)]
mod recovery;
#[cfg(test)]
mod releases;
#[cfg(test)]
mod removed;
#[cfg(test)]
mod roles;
#[cfg(test)]
mod routing;
#[cfg(test)]
mod service;
#[cfg(test)]
mod serving;
mod settings;
#[cfg(test)]
mod signals;
#[cfg(test)]
#[path = "../harness/skip.rs"]
mod skip;
#[cfg(test)]
mod streams;
#[cfg(test)]
mod swarm;
#[cfg(test)]
mod tasks;
#[cfg(test)]
mod three_machines;
#[cfg(test)]
mod typed;
#[cfg(test)]
mod undecided;
#[cfg(test)]
mod users;
#[cfg(test)]
mod users_moved;
#[cfg(test)]
mod verbs;
#[cfg(test)]
mod watched;
#[cfg(test)]
mod whom;
#[cfg(test)]
mod wrong_input;
