//! Adapters: the ports over the real world.

// Output goes through the log or the CLI, which escape control characters.
#![warn(clippy::print_stderr, clippy::print_stdout)]

pub mod clock;
pub mod dns;
pub mod entropy;
pub mod executor;
pub mod gateway;
pub mod groups;
pub mod http_client;
pub mod jobs;
pub mod machine;
pub mod network;
pub mod process;
pub mod rival;
pub mod routing;
pub mod service_manager;
pub mod swarm;
pub mod webhook;
