//! The program as its users have it: the real binary, real processes, real folders and ports.
//!
//! Every test has a folder of its own, waits for conditions with deadlines, and leaves no process and
//! no file behind. Members listen on ports that the kernel chooses, except where a page of the
//! documentation names addresses; such a test waits until nobody else uses them.
#![cfg(test)]

mod alerts;
mod alone;
mod announcing;
mod api;
mod api_listener;
mod attributes;
mod bad_files;
mod bad_folders;
mod cache;
mod claims;
mod collection;
mod dag;
mod describe;
mod dirs;
mod disk;
mod fan_outs;
mod faulty_peers;
mod files;
mod floods;
mod follows;
mod foreign;
mod forged;
mod gateways;
mod harness;
mod hidden_failures;
mod hostile;
mod index;
mod joining;
mod kubo_rpc;
mod laptop;
mod leadership;
mod listen;
mod listings;
mod logs;
mod machine;
mod masters;
mod missing;
mod names;
mod one_identity;
mod overview;
mod paths;
mod pins;
mod recovery;
mod releases;
mod removed;
mod roles;
mod routing;
mod service;
mod serving;
mod settings;
mod signals;
mod sites;
mod sizes;
#[path = "../harness/skip.rs"]
mod skip;
mod streams;
mod swarm;
mod tasks;
mod three_machines;
mod typed;
mod unattended;
mod undecided;
mod users;
mod users_moved;
mod verbs;
mod watched;
mod whom;
mod wrong_input;
