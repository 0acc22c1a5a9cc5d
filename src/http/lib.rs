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
pub mod cors;
mod credentials;
mod door;
mod held;
pub mod leaving;
pub mod limits;
mod listener;
mod listener_meter;
mod meter;
mod metrics;
pub mod multipart;
pub mod ndjson;
mod probes;
pub mod process;
pub mod proxy;
pub mod range;
mod socket;
pub mod tar_source;
pub mod tar_writer;
mod tls;
pub mod upload;
mod watch;

pub use access::{Purpose, Tokens};
pub use api::{Access, Api, Context};
pub use apis::Apis;
pub use connections::{CONNECTIONS_MAX, Handler, Transport, serve, serve_limited, serve_queued};
pub use credentials::{Acting, Anonymous, Authenticator};
pub use door::Door;
pub use listener::{ACCEPT_PAUSE, BindError, Exposure, Listener};
pub use listener_meter::ListenerMeter;
pub use socket::give_to;
pub use tls::{Tls, TlsError};
pub use watch::MetricsAccess;
