//! The process of another project's server, which a benchmark compares with.

use std::fs::File;
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command};

use anyhow::{Result, bail};

use crate::program::{status_bytes, wait};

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
        status_bytes(&self.child, "VmRSS:")
    }

    /// The peak of its resident memory since it started.
    pub fn peak_bytes(&self) -> Result<u64> {
        status_bytes(&self.child, "VmHWM:")
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        if let Err(error) = self.child.kill().and_then(|()| self.child.wait()) {
            eprintln!("the server at {} can't be killed: {error}", self.address);
        }
    }
}
