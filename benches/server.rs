//! Another project's server, which a benchmark compares with: its installation and its process.

use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Result, ensure};
use ipfs_kit_launcher::Process;

use crate::program::wait;

const INSTALLER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/peers/install.sh");
/// The installer's exit code for a peer that it can't install.
const UNAVAILABLE: i32 = 77;

/// The path of a peer's binary; `None`, reported as skipped, if it can't be installed.
pub fn install(name: &str) -> Result<Option<PathBuf>> {
    if Path::new(INSTALLER).is_file() {
        let output = Command::new(INSTALLER).arg(name).stderr(Stdio::inherit()).output()?;
        if output.status.code() != Some(UNAVAILABLE) {
            ensure!(output.status.success(), "installing {name}: {}", output.status);
            return Ok(Some(String::from_utf8(output.stdout)?.trim().into()));
        }
    }
    eprintln!("SKIPPED: the comparison with {name}, which can't be installed");
    Ok(None)
}

/// A running server; killed when dropped.
pub struct Server {
    /// `HOST:PORT`.
    pub address: String,
    process: Process,
}

impl Server {
    /// Starts a server and waits until it accepts connections.
    pub fn start(command: &mut Command, directory: &Path, address: String) -> Result<Self> {
        let mut process = Process::spawn(command, directory.join("bench.log"))?;
        wait("the server listens", || {
            Ok(process.exit_status()?.is_some() || TcpStream::connect(&address).is_ok())
        })?;
        process.check_running()?;
        Ok(Self { address, process })
    }

    pub fn pid(&self) -> u32 {
        self.process.pid()
    }

    /// Waits until a server that was asked to stop has exited.
    pub fn wait_for_exit(mut self) -> Result<()> {
        wait("the server exits", || Ok(self.process.exit_status()?.is_some()))
    }
}
