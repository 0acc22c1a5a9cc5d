//! Signals that end a command: each cleans up alike, and the exit status says which it was.

use std::time::Duration;

use ipfs_kit_core::error_code::Code;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::oneshot;

use super::error::{CliError, finish};
use super::output::Format;

/// How long a command may take to hear that it is to end. One that waits for a terminal or for the reader of a pipe
/// hears nothing.
const HEARS_WITHIN: Duration = Duration::from_secs(2);

/// A signal that ends a command, with its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StopSignal {
    /// The terminal is gone.
    Hangup = 1,
    /// Ctrl-C.
    Interrupt = 2,
    /// `kill`, a service manager, a shutdown.
    Terminate = 15,
}

impl StopSignal {
    /// What shells say of a command that it ended.
    pub fn exit_code(self) -> u8 {
        128 + self as u8
    }

    /// The failure of a command that it ended.
    pub fn error(self) -> CliError {
        CliError::new(Code::Interrupted, "interrupted")
            .hint(
                "an add, dag import or files write leaves nothing behind unless it was committed; remote import keeps \
                 its downloads, and resumes when run again; other operations may still complete",
            )
            .ended_by(self.exit_code())
    }
}

/// SIGINT, SIGTERM and SIGHUP.
pub struct StopSignals {
    interrupt: Signal,
    terminate: Signal,
    /// `None` where whoever started this process wants it to outlive the terminal, as `nohup` does.
    hangup: Option<Signal>,
}

impl StopSignals {
    /// Begins to listen; must run within a runtime.
    pub fn new() -> Result<Self, CliError> {
        let listen = |kind| {
            signal(kind).map_err(|error| {
                CliError::new(Code::Start, "can't install signal handlers").because(&error)
            })
        };
        let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
        let ignored = is_ignored(&status, StopSignal::Hangup);
        Ok(Self {
            interrupt: listen(SignalKind::interrupt())?,
            terminate: listen(SignalKind::terminate())?,
            hangup: if ignored { None } else { Some(listen(SignalKind::hangup())?) },
        })
    }

    /// Waits for any of them.
    pub async fn received(&mut self) -> StopSignal {
        let hangup = async {
            match &mut self.hangup {
                Some(hangup) => hangup.recv().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            _ = self.interrupt.recv() => StopSignal::Interrupt,
            _ = self.terminate.recv() => StopSignal::Terminate,
            _ = hangup => StopSignal::Hangup,
        }
    }

    /// Listens for a command that may not hear: then the process ends where it stands. The future is done when the
    /// command is to end.
    pub fn watch(mut self, format: Format) -> impl Future<Output = StopSignal> {
        let (tell, told) = oneshot::channel::<(StopSignal, oneshot::Sender<()>)>();
        tokio::spawn(async move {
            let signal = self.received().await;
            let (hears, heard) = oneshot::channel();
            // A command that is over needs no word.
            let is_over = tell.send((signal, hears)).is_err();
            if !is_over && tokio::time::timeout(HEARS_WITHIN, heard).await.is_err() {
                let _ = finish(Err(signal.error().into()), format);
                std::process::exit(signal.exit_code().into());
            }
        });
        async {
            match told.await {
                // To take it is to have heard it.
                Ok((signal, _hears)) => signal,
                Err(_) => std::future::pending().await,
            }
        }
    }
}

/// Waits until `--timeout` has passed, if there is one, and returns the failure of the command.
pub(crate) async fn timeout(timeout: Option<Duration>) -> CliError {
    match timeout {
        Some(timeout) => tokio::time::sleep(timeout).await,
        None => std::future::pending().await,
    }
    CliError::new(Code::Timeout, "not finished within --timeout; the operation may still complete")
        .hint("check with ipfs-kit status, or increase --timeout")
}

/// Whether a process ignores a signal, from its `/proc/PID/status`.
fn is_ignored(status: &str, signal: StopSignal) -> bool {
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let mask = mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok()).unwrap_or(0);
    mask >> (signal as u8 - 1) & 1 == 1
}

#[cfg(test)]
mod tests;
