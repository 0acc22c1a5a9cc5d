//! The server of all APIs, and what more than one of them needs. It knows none of them: [`Api`] says what it has to know.

// Output goes through the log or the CLI, which escape control characters.
#![warn(clippy::print_stderr, clippy::print_stdout)]

mod access;
pub mod answers;
mod api;
mod apis;
pub mod asked;
pub mod body;
mod connections;
mod door;
mod held;
pub mod leaving;
mod listener;
mod meter;
mod metrics;
pub mod ndjson;
mod probes;
pub mod process;
pub mod range;
mod socket;
pub mod tar_source;
pub mod tar_writer;
pub mod upload;
mod watch;

pub use access::{Purpose, Tokens};
pub use api::{Access, Api, Context};
pub use apis::Apis;
pub use connections::{CONNECTIONS_MAX, serve};
pub use door::Door;
pub use listener::{ACCEPT_PAUSE, BindError, Exposure, Listener};
pub use socket::give_to;
pub use watch::MetricsAccess;
