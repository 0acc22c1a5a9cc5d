//! `stop`: asks the process that has locked the data directory to shut down, and waits for it.

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use ipfs_kit_config as config;
use ipfs_kit_core::error_code::Code;
use rustix::process::{Pid, Signal, kill_process};

use super::args::Globals;
use super::error::{CliError, Done, VerbResult};
use super::plain::say;

const POLL: Duration = Duration::from_millis(20);

/// Runs the command.
pub async fn run(globals: &Globals) -> VerbResult {
    crate::client::refuse_context(globals)?;
    if globals.is_remote() {
        return Err(CliError::new(Code::Usage, "a node can't be stopped through its API")
            .hint("omit --api and IPFS_KIT_API, and select the data directory with --folder")
            .into());
    }
    let folder =
        config::load(&globals.sources(Vec::new())).map_err(CliError::from)?.settings.folder;
    let failed = |error: io::Error| {
        CliError::new(Code::Io, format!("cannot stop the node in {}", folder.display()))
            .because(&error)
            .hint("run this command as the node's user")
    };
    let lock = folder.join("lock");
    let Some(pid) = holder(&lock).map_err(failed)? else {
        return Err(CliError::new(Code::NoNode, format!("no node is running in {}", folder.display()))
            .hint("select another data directory with --folder; stop a container or service with its own tools")
            .into());
    };
    kill_process(pid, Signal::TERM).map_err(|errno| failed(errno.into()))?;
    if !globals.quiet {
        say(&format!("waiting for process {} to stop", pid.as_raw_pid()));
    }
    while holder(&lock).map_err(failed)? == Some(pid) {
        tokio::time::sleep(POLL).await;
    }
    Ok(Done::Fully)
}

/// The process that holds the lock. The number in the file outlives it, and may then be another process's, so the
/// kernel has to confirm it.
pub(super) fn holder(lock: &Path) -> io::Result<Option<Pid>> {
    let pid = match fs::read_to_string(lock) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        read => read?.trim().to_owned(),
    };
    let inode = format!(":{}", fs::metadata(lock)?.ino());
    let is_it = |line: &str| {
        let fields: Vec<&str> = line.split_ascii_whitespace().collect();
        matches!(fields[..], [_, "FLOCK", _, _, holder, file, ..] if holder == pid && file.ends_with(&inode))
    };
    let is_held = fs::read_to_string("/proc/locks")?.lines().any(is_it);
    Ok(pid.parse().ok().filter(|_| is_held).and_then(Pid::from_raw))
}
