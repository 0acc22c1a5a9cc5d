//! The executor: runs one job in a child process, confined and within limits.
//!
//! ```text
//!  node                                    a session of its own
//!  Pool::run --- the job, on a socket -->  serve: confines itself, then works,
//!    watches <-- the outcome ------------         or starts a program and waits for it
//!    log     <-- stdout and stderr ------
//! ```
//!
//! The node watches the limits, since a job can't be trusted to. The child watches the socket: when that closes, the
//! node is gone, and the child kills its session. Confinement can't be undone, so a child serves one job, which
//! it may repeat on other inputs in the same folder.
//!
//! `docs/reference/executors.md` says what is promised, and what is not.

mod child;
mod confine;
mod failure;
mod folder;
mod job;
mod kinds;
mod lease;
mod links;
mod meter;
mod pool;
mod serve;
mod session;
mod shared_inputs;
mod walk;
mod watch;

pub use failure::{Limit, check_exit_code};
pub use job::{GpuAccess, INPUTS, Job, OUTPUT, Program, SCRATCH};
pub use kinds::check_args;
pub use lease::lease_clock_ms;
pub use pool::{IdleChild, Pool};
pub use serve::{serve, serve_engine};
pub use shared_inputs::SharedInputs;
