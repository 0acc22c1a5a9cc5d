//! Another project's server, which a benchmark compares with: its installation and its process.

use std::fs::File;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use anyhow::{Result, bail, ensure};

use crate::program::{status_bytes, wait};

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
    child: Child,
}

impl Server {
    /// Starts a server and waits until it accepts connections.
    pub fn start(command: &mut Command, directory: &Path, address: String) -> Result<Self> {
        let log = directory.join("bench.log");
        let child = command.stderr(File::create(&log)?).spawn()?;
        let mut server = Self { address, child };
        wait("the server listens", || {
            Ok(server.child.try_wait()?.is_some() || TcpStream::connect(&server.address).is_ok())
        })?;
        if let Some(status) = server.child.try_wait()? {
            bail!("it exited with {status}: {}", std::fs::read_to_string(&log)?);
        }
        Ok(server)
    }

    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Waits until a server that was asked to stop has exited.
    pub fn wait_for_exit(mut self) -> Result<()> {
        wait("the server exits", || Ok(self.child.try_wait()?.is_some()))
    }

    pub fn resident_bytes(&self) -> Result<u64> {
        status_bytes(self.pid(), "VmRSS:")
    }

    /// The peak of its resident memory since it started.
    pub fn peak_bytes(&self) -> Result<u64> {
        status_bytes(self.pid(), "VmHWM:")
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if let Err(error) = self.child.kill().and_then(|()| self.child.wait()) {
            eprintln!("the server at {} can't be killed: {error}", self.address);
        }
    }
}
