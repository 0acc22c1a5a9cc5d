//! The index over a real state, without a network.

mod content;
mod exports;
mod meanings;
mod queries;
mod workloads;
mod world;
