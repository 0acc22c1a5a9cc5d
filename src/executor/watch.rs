//! Follows a running job to its end: its log, its limits, and the wish to cancel it.

use std::io::{ErrorKind, Read, Write};
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::time::Duration;

use ipfs_kit_model::limits::TASK_LOG_BYTES_MAX;
use ipfs_kit_model::task::job::{Confinement, FailureClass, JobFailure};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::io::Errno;

use crate::child::Child;
use crate::failure::{Blame, of_signal, transient};
use crate::job::{Job, Outcome, PROGRAM_WAITS, WAITING};
use crate::lease::{GRACE, lease_clock_ms};
use crate::meter::{Meter, TICK};
use crate::{folder, session};

const READ_BYTES: usize = 16 << 10;
const REPORT_BYTES_MAX: u64 = 4 << 10;
const TRUNCATED: &[u8] = b"\n[the log is truncated; raise the limit log_bytes]\n";

pub(crate) fn cancelled() -> JobFailure {
    JobFailure::new(FailureClass::NodeLost, "the job was cancelled on its worker")
}

pub(crate) struct Watch<'a> {
    job: &'a Job,
    child: Child,
    meter: Meter<'a>,
    log: &'a mut dyn FnMut(&[u8]),
    /// `None` once the log is truncated.
    log_bytes_left: Option<u64>,
    is_log_open: bool,
    report: Vec<u8>,
    cancelled_at: Option<Duration>,
}

impl<'a> Watch<'a> {
    pub(crate) fn new(job: &'a Job, child: Child, log: &'a mut dyn FnMut(&[u8])) -> Self {
        Self {
            job,
            meter: Meter::start(job, child.session()),
            child,
            log,
            log_bytes_left: Some(
                job.limits.log_bytes.min(TASK_LOG_BYTES_MAX - TRUNCATED.len() as u64),
            ),
            is_log_open: true,
            report: Vec::new(),
            cancelled_at: None,
        }
    }

    /// Also returns the child if it waits for another run, and whether its program does.
    pub(crate) fn finish(
        mut self,
        until_ms: &dyn Fn() -> u64,
    ) -> Result<(Confinement, Option<(Child, bool)>), JobFailure> {
        let followed = self.follow(until_ms);
        let drained = if self.is_waiting() { self.drain_log() } else { Ok(()) };
        // The rest of a truncated log is still in the pipe.
        let is_reusable = self.is_waiting() && self.log_bytes_left.is_some();
        let status = match is_reusable {
            true => ExitStatus::default(),
            false => self.child.end().or_worker("kill the job's processes")?,
        };
        let drained = drained.and_then(|()| if is_reusable { Ok(()) } else { self.drain_log() });
        let reclaimed = folder::reclaim(self.job).or_task("read the job's files");
        if self.cancelled_at.is_some() {
            return Err(cancelled());
        }
        let written = followed.and(drained).and(reclaimed)?;
        // Before the outcome: a program whose write was refused at the limit just says that it failed.
        written.check_size(self.job)?;
        // Also after a success: a program may ignore a failed write, and leave an incomplete result.
        if self.meter.saw_full_disk() {
            return Err(transient(
                "the worker's disk was full while the job ran; free some space there",
            ));
        }
        let confinement = self.outcome(status)?;
        written.check_output(self.job)?;
        let has_program = is_reusable && self.report.ends_with(&[PROGRAM_WAITS, WAITING]);
        if !has_program {
            written.copy_linked_files(self.job)?;
        }
        Ok((confinement, is_reusable.then_some((self.child, has_program))))
    }

    fn is_waiting(&self) -> bool {
        self.report.last() == Some(&WAITING)
    }

    fn follow(&mut self, until_ms: &dyn Fn() -> u64) -> Result<(), JobFailure> {
        let mut told_ms = 0;
        loop {
            self.wait()?;
            self.pass_log()?;
            let until_ms = until_ms();
            let is_over = lease_clock_ms() >= until_ms;
            if self.read_report()? {
                // Without a report, it has ended itself with its lease.
                if is_over && self.report.is_empty() {
                    self.cancelled_at = Some(self.meter.elapsed());
                }
                return Ok(());
            }
            match self.cancelled_at {
                Some(at) if self.meter.elapsed() > at + GRACE => return Ok(()),
                None if is_over => {
                    self.cancelled_at = Some(self.meter.elapsed());
                    session::terminate(self.child.session()).or_worker("signal the job")?;
                }
                // A child that takes no line now has ended, or is told at the next turn.
                None if until_ms != told_ms && self.renew(until_ms) => told_ms = until_ms,
                _ => {}
            }
            self.meter.check()?;
        }
    }

    fn renew(&self, until_ms: u64) -> bool {
        (&self.child.control).write_all(format!("{until_ms}\n").as_bytes()).is_ok()
    }

    fn wait(&self) -> Result<(), JobFailure> {
        let mut sources = vec![PollFd::new(&self.child.control, PollFlags::IN)];
        sources.extend(self.is_log_open.then(|| PollFd::new(&self.child.log, PollFlags::IN)));
        let tick = Timespec { tv_sec: 0, tv_nsec: TICK.subsec_nanos().into() };
        match poll(&mut sources, Some(&tick)) {
            Ok(_) | Err(Errno::INTR) => Ok(()),
            Err(error) => Err(error).or_worker("wait for the job"),
        }
    }

    /// Passes on one piece of the log, and says whether there was one.
    fn pass_log(&mut self) -> Result<bool, JobFailure> {
        let mut buffer = [0; READ_BYTES];
        let read = match self.child.log.read(&mut buffer) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(false),
            read => read.or_worker("read the job's log")? as u64,
        };
        self.is_log_open = read > 0;
        let Some(left) = self.log_bytes_left else { return Ok(self.is_log_open) };
        let allowed = read.min(left);
        self.log_bytes_left = left.checked_sub(read);
        if allowed > 0 {
            (self.log)(&buffer[..allowed as usize]);
        }
        if allowed < read {
            (self.log)(TRUNCATED);
        }
        Ok(self.is_log_open)
    }

    fn drain_log(&mut self) -> Result<(), JobFailure> {
        while self.log_bytes_left.is_some() && self.pass_log()? {}
        Ok(())
    }

    /// Says whether the child has ended its report, which it does by exiting or by saying that it waits.
    fn read_report(&mut self) -> Result<bool, JobFailure> {
        let room = REPORT_BYTES_MAX - self.report.len() as u64;
        match (&self.child.control).take(room).read_to_end(&mut self.report) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(self.is_waiting()),
            Err(error) if error.kind() == ErrorKind::ConnectionReset => Ok(true),
            read => read.map(|_| true).or_worker("read the job's outcome"),
        }
    }

    fn outcome(&self, status: ExitStatus) -> Outcome {
        match (serde_json::from_slice(&self.report), status.signal()) {
            (Ok(outcome), _) => outcome,
            (Err(_), Some(signal)) => Err(of_signal(signal, &self.job.limits)),
            (Err(_), None) => {
                Err(transient(format!("the executor gave no outcome ({status}); see the log")))
            }
        }
    }
}
