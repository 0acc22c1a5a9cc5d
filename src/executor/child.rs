//! The node's hold on a child and on the process group that it leads.

use std::io::{self, PipeReader, Read, Write};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{self, Command, ExitStatus};
use std::time::Duration;

use rustix::io::Errno;
use rustix::process::{Pid, Signal, kill_process_group, test_kill_process_group};

use crate::group;

/// How long a child may take to accept a job, and a killed process to go.
const PATIENCE: Duration = Duration::from_secs(30);
const RECHECK: Duration = Duration::from_millis(1);

#[derive(Debug)]
pub(crate) struct Child {
    process: process::Child,
    /// Once it is reaped, its number may be somebody else's and must get no signal.
    is_reaped: bool,
    /// Its standard input: the job goes out, the outcome comes back.
    pub(crate) control: UnixStream,
    /// Its standard output and standard error.
    pub(crate) log: PipeReader,
}

impl Child {
    pub(crate) fn start(program: &Path, args: &[String]) -> io::Result<Self> {
        let (control, other_end) = UnixStream::pair()?;
        control.set_write_timeout(Some(PATIENCE))?;
        let (log, writer) = io::pipe()?;
        rustix::io::ioctl_fionbio(&log, true)?;
        let process = Command::new(program)
            .args(args)
            .env_clear()
            .process_group(0)
            .stdin(OwnedFd::from(other_end))
            .stdout(writer.try_clone()?)
            .stderr(writer)
            .spawn()?;
        Ok(Self { process, is_reaped: false, control, log })
    }

    pub(crate) fn send(&mut self, job: &[u8]) -> io::Result<()> {
        self.control.write_all(job)?;
        self.control.set_nonblocking(true)
    }

    /// Sends a request, and returns what the child answers before it exits.
    pub(crate) fn ask(mut self, request: &[u8]) -> io::Result<Vec<u8>> {
        self.control.set_read_timeout(Some(PATIENCE))?;
        self.control.write_all(request)?;
        let mut answer = Vec::new();
        self.control.read_to_end(&mut answer)?;
        Ok(answer)
    }

    pub(crate) fn group(&self) -> Pid {
        Pid::from_child(&self.process)
    }

    pub(crate) fn signal(&self, signal: Signal) -> io::Result<()> {
        if !self.is_reaped {
            kill_process_group(self.group(), signal)?;
        }
        Ok(())
    }

    /// Kills the group, and returns when none of it runs any more.
    #[expect(clippy::disallowed_methods, reason = "only a parent is told of a process's end")]
    pub(crate) fn end(&mut self) -> io::Result<ExitStatus> {
        self.signal(Signal::KILL)?;
        self.is_reaped = true;
        let status = self.process.wait()?;
        for _ in 0..PATIENCE.as_millis() / RECHECK.as_millis() {
            if test_kill_process_group(self.group()) == Err(Errno::SRCH)
                || !group::members(self.group().as_raw_pid())?.any(|process| process.is_alive())
            {
                return Ok(status);
            }
            std::thread::sleep(RECHECK);
        }
        Err(io::Error::other("a killed process is stuck in the kernel"))
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        if !self.is_reaped {
            // Should this fail, the child still ends its group when the socket closes.
            drop(self.end());
        }
    }
}
