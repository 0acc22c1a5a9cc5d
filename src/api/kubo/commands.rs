//! The handlers, by group of commands. `table` says which command runs which.

pub(crate) mod add;
pub(crate) mod blocks;
mod claims;
pub(crate) mod config;
pub(crate) mod dag;
pub(crate) mod encodings;
pub(crate) mod files;
pub(crate) mod names;
pub(crate) mod network;
pub(crate) mod node;
pub(crate) mod objects;
pub(crate) mod ping;
pub(crate) mod pins;
pub(crate) mod pubsub;
pub(crate) mod read;
pub(crate) mod remote;
pub(crate) mod shutdown;
pub(crate) mod store;
