//! The index over a real state, without a network.

mod content;
mod queries;
mod workloads;
mod world;
