//! The node's hold on a child and on the session that it leads.

use std::io::{self, PipeReader, Read, Write};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::{self, Command, ExitStatus};
use std::time::Duration;

use rustix::io::retry_on_intr;
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process_group, waitid};

use crate::session;

/// How long a child may take to accept a job.
const PATIENCE: Duration = Duration::from_secs(30);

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

    /// The session that the child creates before it reads its job.
    pub(crate) fn session(&self) -> Pid {
        Pid::from_child(&self.process)
    }

    /// Kills the session, and returns when none of it runs any more.
    pub(crate) fn end(&mut self) -> io::Result<ExitStatus> {
        self.process.kill()?;
        session::unless_gone(kill_process_group(self.session(), Signal::KILL))?;
        // It is reaped last, so that no other session can get its number meanwhile.
        let unreaped = WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
        retry_on_intr(|| waitid(WaitId::Pid(self.session()), unreaped))?;
        let killed = session::kill(self.session());
        self.is_reaped = true;
        killed.and(self.process.wait())
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        if !self.is_reaped {
            // Should this fail, the child still ends its session when the socket closes.
            drop(self.end());
        }
    }
}
