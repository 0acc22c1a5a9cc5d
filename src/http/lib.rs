//! The server of all APIs, and what more than one of them needs. Each API gives [`serve`] a [`Handler`].

// Output goes through the log or the CLI, which escape control characters.
#![warn(clippy::print_stderr, clippy::print_stdout)]

mod access;
pub mod answers;
pub mod asked;
pub mod body;
pub mod chunked;
mod connections;
pub mod cors;
mod credentials;
pub mod garbage;
mod gate;
mod held;
pub mod leaving;
pub mod limits;
mod listener;
mod listener_meter;
mod meter;
mod metrics;
pub mod multipart;
mod native;
pub mod ndjson;
pub mod origins;
pub mod parts;
mod probes;
pub mod process;
pub mod proxy;
pub mod range;
pub mod slots;
mod socket;
pub mod tar_source;
pub mod tar_writer;
mod tls;
pub mod upload;

pub use access::{Purpose, Tokens};
pub use connections::{CONNECTIONS_MAX, Handler, Transport, serve};
pub use credentials::{Acting, Anonymous, Authenticator, token_of};
pub use gate::Gate;
pub use listener::{ACCEPT_PAUSE, BindError, Exposure, Listener};
pub use listener_meter::ListenerMeter;
pub use native::MetricsAccess;
pub use socket::give_to;
pub use tls::{Tls, TlsError};
