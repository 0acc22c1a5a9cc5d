//! The end of a job's lease. The child watches it too, since a node that is frozen stops nothing.
//!
//! After the job, each line on the socket is a new end, or the request to run it again.

use std::io::{self, BufRead, ErrorKind, StdinLock};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;
use rustix::time::{ClockId, clock_gettime};

use crate::job::AGAIN;

/// The time between SIGTERM and SIGKILL.
pub(crate) const GRACE: Duration = Duration::from_secs(2);
/// How often the child looks at the socket and the clock.
const LOOK: Timespec = Timespec { tv_sec: 0, tv_nsec: 200_000_000 };

/// The clock of leases, in milliseconds. Unlike the monotonic one, it goes on while the machine is suspended.
pub fn lease_clock_ms() -> u64 {
    let now = clock_gettime(ClockId::Boottime);
    now.tv_sec as u64 * 1_000 + now.tv_nsec as u64 / 1_000_000
}

/// In the child: the latest end that it has read.
static UNTIL_MS: AtomicU64 = AtomicU64::new(u64::MAX);

/// Reads the lines that have arrived, and says whether they end with a request. The node writes whole lines.
fn read_lines(socket: &mut StdinLock) -> io::Result<bool> {
    loop {
        let mut line = String::new();
        match socket.read_line(&mut line) {
            Ok(0) => return Err(ErrorKind::UnexpectedEof.into()),
            Ok(_) if line == AGAIN => return Ok(true),
            Ok(_) => UNTIL_MS.store(line.trim().parse().unwrap_or(0), Ordering::SeqCst),
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(false),
            Err(error) => return Err(error),
        }
    }
}

fn wait_for(event: PollFlags, timeout: Option<&Timespec>) -> io::Result<()> {
    match poll(&mut [PollFd::new(&io::stdin(), event)], timeout) {
        Ok(_) | Err(Errno::INTR) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// In the child: waits for the request to run again; an error means that the node is gone. The caller has locked the
/// socket before it sent its outcome, so that [`outlast`] neither reads the request nor ends an idle child.
pub(crate) fn await_request(mut socket: StdinLock) -> io::Result<()> {
    loop {
        wait_for(PollFlags::IN, None)?;
        if read_lines(&mut socket)? {
            return Ok(());
        }
    }
}

/// In the child: returns when the node is gone, or the lease and its grace are over.
pub(crate) fn outlast() {
    // It does not wake for lines, of which a batch has two for each item.
    while read_lines(&mut io::stdin().lock()).is_ok()
        && lease_clock_ms()
            < UNTIL_MS.load(Ordering::SeqCst).saturating_add(GRACE.as_millis() as u64)
        && wait_for(PollFlags::RDHUP, Some(&LOOK)).is_ok()
    {}
}
