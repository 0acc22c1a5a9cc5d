//! Kubo repositories whose daemons stay on loopback, without bootstrap peers or telemetry.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, Result};
use ipfs_kit_launcher::{free_address, stdout_of};

use crate::program::write_to;
use crate::server::{Server, install};

/// An installed Kubo.
pub struct Kubo {
    binary: PathBuf,
}

/// The `ipfs` command with its repository.
pub struct Repo {
    binary: PathBuf,
    pub directory: PathBuf,
}

impl Kubo {
    /// `None`, reported as skipped, if Kubo can't be installed.
    pub fn install() -> Result<Option<Self>> {
        Ok(install("kubo")?.map(|binary| Self { binary }))
    }

    /// Runs commands that have `--api`. Nothing is created in `directory`; it keeps the user's repository out of use.
    pub fn client(&self, directory: &Path) -> Repo {
        Repo { binary: self.binary.clone(), directory: directory.to_path_buf() }
    }

    pub fn init(&self, directory: &Path) -> Result<Repo> {
        let repo = self.client(directory);
        // The test profile listens on loopback only, and turns off bootstrap peers, mDNS and AutoConf.
        repo.run(&["init", "--profile=test"])?;
        repo.run(&["config", "--json", "Bootstrap", "[]"])?;
        repo.run(&["config", "--json", "Gateway.NoDNSLink", "true"])?;
        Ok(repo)
    }
}

impl Repo {
    /// A command without input, whose output is discarded.
    pub fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(&self.binary);
        command.env("IPFS_PATH", &self.directory).env("IPFS_TELEMETRY", "off");
        command.args(args).stdin(Stdio::null()).stdout(Stdio::null());
        command
    }

    /// Runs a command and returns what it printed.
    pub fn run(&self, args: &[&str]) -> Result<String> {
        Ok(stdout_of(self.command(args).stdout(Stdio::piped()))?)
    }

    /// Imports the CAR that `feed` writes, so that Kubo has the same blocks as the node it is compared with.
    pub fn import(&self, feed: impl FnOnce(&mut dyn Write) -> Result<u64>) -> Result<()> {
        let mut command = self.command(&["dag", "import", "--offline", "--pin-roots=false"]);
        write_to(&mut command, feed).map(drop)
    }

    /// Starts the daemon. The server's address is that of `listener`, a setting such as `Addresses.API`.
    pub fn daemon(&self, listener: &str, flags: &[&str]) -> Result<Server> {
        let address = free_address()?;
        self.run(&["config", listener, &format!("/ip4/{}", address.replace(':', "/tcp/"))])?;
        let mut command = self.command(&["daemon"]);
        Server::start(command.args(flags), &self.directory, address).context("Kubo")
    }
}
