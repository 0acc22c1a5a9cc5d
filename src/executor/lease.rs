//! The end of a job's lease. The child watches it too, since a node that is frozen stops nothing.
//!
//! After the job, each line on the socket is a new end, or the request to run it again.

use std::io::{self, BufRead, ErrorKind};
use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

use crate::job::AGAIN;

/// The time between SIGTERM and SIGKILL.
pub(crate) const GRACE: Duration = Duration::from_secs(2);
/// How long the child waits for a line before it looks at the clock again.
pub(crate) const LOOK: Duration = Duration::from_millis(200);

/// The clock of leases, in milliseconds. Unlike the monotonic one, it goes on while the machine is suspended.
pub fn lease_clock_ms() -> u64 {
    let now = clock_gettime(ClockId::Boottime);
    now.tv_sec as u64 * 1_000 + now.tv_nsec as u64 / 1_000_000
}

/// In the child: returns when the node is gone, or the lease and its grace are over.
pub(crate) fn outlast(again: impl Fn()) {
    let (mut until_ms, mut line) = (u64::MAX, String::new());
    loop {
        match io::stdin().lock().read_line(&mut line) {
            Ok(1..) if line == AGAIN => {
                line.clear();
                again();
            }
            Ok(1..) => until_ms = line.split_off(0).trim().parse().unwrap_or(0),
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                if lease_clock_ms() >= until_ms.saturating_add(GRACE.as_millis() as u64) {
                    return;
                }
            }
            // Both mean the same, and nobody is left to be told.
            Ok(0) | Err(_) => return,
        }
    }
}
