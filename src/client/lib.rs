//! A client of a node, and its local HTTP API as both ends know it.
//!
//! [`Client`] does what users ask of a node, [`Error`] says why not, and [`walk`] brings it local files.
//!
//! The contract: [`wire`] is what travels, [`folder`] what a node leaves for its clients, [`address`] where it is
//! reached, [`proof`] how both ends know each other. Content goes as [`tarball`], or open from hand to hand:
//! [`handover`].

pub mod address;
pub mod calls;
mod client;
pub mod commands;
pub mod connection;
pub mod context;
mod error;
mod failover;
pub mod folder;
pub mod handover;
pub mod ipfs_cluster;
pub mod left_out;
pub mod link;
pub mod login;
pub mod open_folder;
pub mod pipe;
pub mod proof;
pub mod reading;
mod request;
pub mod socket;
pub mod sse;
pub mod staging;
pub mod tarball;
pub mod trust;
pub mod unpack;
pub mod users;
pub mod walk;
pub mod wire;

pub use client::{Client, Download, Target, schemas};
pub use error::{Error, Innermost, Unsent};

#[cfg(test)]
#[path = "../../tests/harness/skip.rs"]
mod skip;
