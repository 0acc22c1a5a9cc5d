//! The class and the words of each way in which a job fails.

use std::fmt::Display;
use std::io::{self, ErrorKind};
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

use ipfs_kit_model::task::job::{FailureClass, JobFailure, JobLimits};
use nix::libc;

/// `EX_TEMPFAIL` of `sysexits.h`.
const TRY_AGAIN: i32 = 75;
const REASON_CHARS_MAX: usize = 400;

/// One of a job's limits.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Limit {
    /// [`JobLimits::memory_bytes`].
    Memory,
    /// [`JobLimits::wall_ms`].
    Wall,
    /// [`JobLimits::cpu_ms`].
    Cpu,
    /// [`JobLimits::disk_bytes`].
    Disk,
    /// [`JobLimits::processes`].
    Processes,
    /// [`JobLimits::fuel`].
    Fuel,
}

impl Limit {
    /// The failure of a job that went over this limit.
    pub fn exceeded(self, limits: &JobLimits) -> JobFailure {
        let (amount, unit, name) = match self {
            Self::Memory => (limits.memory_bytes, "bytes of memory", "memory_bytes"),
            Self::Wall => (limits.wall_ms, "ms", "wall_ms"),
            Self::Cpu => (limits.cpu_ms.unwrap_or_default(), "ms of CPU time", "cpu_ms"),
            Self::Disk => (limits.disk_bytes, "bytes of disk", "disk_bytes"),
            Self::Processes => (limits.processes.into(), "processes", "processes"),
            Self::Fuel => (limits.fuel.unwrap_or_default(), "units of fuel", "fuel"),
        };
        resource(format!("the job used more than {amount} {unit}; raise the limit {name}"))
    }
}

/// What a program's exit code means for its job.
pub fn check_exit_code(code: i32) -> Result<(), JobFailure> {
    match code {
        0 => Ok(()),
        TRY_AGAIN => Err(transient("the program requested a retry (code 75); see its log")),
        _ => Err(user(format!("the program exited with code {code}; see its log"))),
    }
}

pub(crate) fn check_status(status: ExitStatus, limits: &JobLimits) -> Result<(), JobFailure> {
    match status.code() {
        Some(code) => check_exit_code(code),
        None => Err(of_signal(status.signal().unwrap_or_default(), limits)),
    }
}

pub(crate) fn of_signal(signal: i32, limits: &JobLimits) -> JobFailure {
    match signal {
        libc::SIGXCPU => Limit::Cpu.exceeded(limits),
        libc::SIGXFSZ => Limit::Disk.exceeded(limits),
        libc::SIGKILL | libc::SIGTERM => transient(format!(
            "the job was killed by signal {signal}; the worker may be stopping or low on memory"
        )),
        _ => user(format!("the program crashed with signal {signal}; see its log")),
    }
}

pub(crate) fn user(reason: impl Into<String>) -> JobFailure {
    JobFailure::new(FailureClass::User, reason)
}

pub(crate) fn transient(reason: impl Into<String>) -> JobFailure {
    JobFailure::new(FailureClass::Transient, reason)
}

pub(crate) fn resource(reason: impl Into<String>) -> JobFailure {
    JobFailure::new(FailureClass::Resource, reason)
}

/// Reasons quote what the task chose, and end up in the replicated table and on terminals.
pub(crate) fn in_one_line(failure: JobFailure) -> JobFailure {
    let plain = failure.reason.chars().map(|c| if c.is_control() { ' ' } else { c });
    JobFailure::new(failure.class, plain.take(REASON_CHARS_MAX).collect::<String>())
}

/// Turns errors of I/O into failures; `action` follows "can't".
pub(crate) trait Blame<T> {
    /// For the executor's own steps, which are never the task's fault.
    fn or_worker(self, action: impl Display) -> Result<T, JobFailure>;
    /// For work on the task's arguments and data, where the error tells whose fault it is.
    fn or_task(self, action: impl Display) -> Result<T, JobFailure>;
}

impl<T, E: Into<io::Error>> Blame<T> for Result<T, E> {
    fn or_worker(self, action: impl Display) -> Result<T, JobFailure> {
        self.map_err(|error| transient(describe(action, &error.into(), "check the worker")))
    }

    fn or_task(self, action: impl Display) -> Result<T, JobFailure> {
        self.map_err(Into::into).map_err(|error| match error.kind() {
            _ if error.raw_os_error() == Some(libc::EMFILE) => {
                resource(describe(action, &error, "raise the limit open_files"))
            }
            ErrorKind::InvalidData
            | ErrorKind::InvalidInput
            | ErrorKind::InvalidFilename
            | ErrorKind::UnexpectedEof
            | ErrorKind::AlreadyExists
            | ErrorKind::NotADirectory
            | ErrorKind::ArgumentListTooLong => {
                user(describe(action, &error, "check the inputs and arguments"))
            }
            _ => transient(describe(action, &error, "check the worker")),
        })
    }
}

fn describe(action: impl Display, error: &io::Error, advice: &str) -> String {
    let mut cause = error.to_string();
    if error.raw_os_error().is_some() {
        cause.make_ascii_lowercase();
    }
    format!("can't {action}: {cause}; {advice}")
}
