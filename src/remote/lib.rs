//! Clients of remotes: S3, pinning services and Storacha.
//!
//! A node uses [`Clients`], which implements the `RemoteClients` port. The CLI reads and writes ordinary objects through
//! [`s3::open`]. Both take their secrets from [`credentials`].

// Output goes through the log or the CLI, which escape control characters.
#![warn(clippy::print_stderr, clippy::print_stdout)]

mod clients;
pub mod credentials;
pub mod encryption;
mod http;
mod ini;
mod pinning;
pub mod s3;
mod storacha;
#[cfg(feature = "testkit")]
pub mod testkit;

pub use clients::{Clients, TOKENS_DIR};
