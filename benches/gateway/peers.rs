//! The servers that the gateway is compared with, nginx and Kubo, on loopback.

use std::fs::File;
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, bail, ensure};

use super::http::Url;
use crate::program::{free_address, wait};

const NGINX_CONFIG: &str = include_str!("nginx.conf");
/// Debian installs it outside the `PATH` of ordinary users.
const NGINX_BINARIES: [&str; 2] = ["nginx", "/usr/sbin/nginx"];
const INSTALLER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/peers/install.sh");
/// The installer's exit code for a peer that it can't install.
const UNAVAILABLE: i32 = 77;

/// A running server; killed when dropped.
pub struct Server {
    /// `HOST:PORT`.
    pub address: String,
    child: Child,
}

impl Server {
    /// Serves the files below `root`. `None`, reported as skipped, if nginx is not installed.
    pub fn nginx(directory: &Path, root: &Path) -> Result<Option<Self>> {
        let is_installed = |binary: &&str| Command::new(binary).arg("-v").output().is_ok();
        let Some(binary) = NGINX_BINARIES.into_iter().find(is_installed) else {
            eprintln!("SKIPPED: the comparison with nginx, which is not installed");
            return Ok(None);
        };
        let address = free_address()?;
        let root = root.to_str().context("the temporary directory's name is not UTF-8")?;
        let config = NGINX_CONFIG.replace("@ADDRESS@", &address).replace("@ROOT@", root);
        std::fs::create_dir(directory)?;
        std::fs::write(directory.join("nginx.conf"), config)?;
        let mut command = Command::new(binary);
        command.args(["-e", "stderr", "-c", "nginx.conf", "-p"]).arg(directory);
        Self::start(&mut command, directory, address).context("nginx").map(Some)
    }

    /// Serves the content of `cars`, offline. `None`, reported as skipped, if Kubo can't be installed.
    pub fn kubo(directory: &Path, cars: &[Url]) -> Result<Option<Self>> {
        let Some(binary) = install_kubo()? else {
            eprintln!("SKIPPED: the comparison with Kubo, which can't be installed");
            return Ok(None);
        };
        let kubo = |args: &[&str]| {
            let mut command = Command::new(&binary);
            command.env("IPFS_PATH", directory).env("IPFS_TELEMETRY", "off");
            command.args(args).stdin(Stdio::null()).stdout(Stdio::null());
            command
        };
        let run = |args: &[&str]| -> Result<()> {
            let status = kubo(args).status()?;
            ensure!(status.success(), "ipfs {}: {status}", args.join(" "));
            Ok(())
        };
        // The test profile listens on loopback only, and turns off bootstrap peers, mDNS and AutoConf.
        run(&["init", "--profile=test"])?;
        run(&["config", "--json", "Bootstrap", "[]"])?;
        run(&["config", "--json", "Gateway.NoDNSLink", "true"])?;
        for car in cars {
            import(&mut kubo(&["dag", "import", "--offline", "--pin-roots=false"]), car)?;
        }
        let address = free_address()?;
        let listen = format!("/ip4/{}", address.replace(':', "/tcp/"));
        run(&["config", "Addresses.Gateway", &listen])?;
        let mut daemon = kubo(&["daemon", "--offline"]);
        Self::start(&mut daemon, directory, address).context("Kubo").map(Some)
    }

    /// Starts a server and waits until it accepts connections.
    fn start(command: &mut Command, directory: &Path, address: String) -> Result<Self> {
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
}

impl Drop for Server {
    fn drop(&mut self) {
        if let Err(error) = self.child.kill().and_then(|()| self.child.wait()) {
            eprintln!("the server at {} can't be killed: {error}", self.address);
        }
    }
}

/// The path of Kubo's binary; `None` if it can't be installed.
fn install_kubo() -> Result<Option<String>> {
    if !Path::new(INSTALLER).is_file() {
        return Ok(None);
    }
    let output = Command::new(INSTALLER).arg("kubo").stderr(Stdio::inherit()).output()?;
    if output.status.code() == Some(UNAVAILABLE) {
        return Ok(None);
    }
    ensure!(output.status.success(), "installing Kubo: {}", output.status);
    Ok(Some(String::from_utf8(output.stdout)?.trim().to_owned()))
}

/// Pipes a CAR into `command`, so that both gateways serve the same blocks.
fn import(command: &mut Command, car: &Url) -> Result<()> {
    let mut child = command.stdin(Stdio::piped()).spawn()?;
    let mut input = child.stdin.take().context("Kubo has no standard input")?;
    let copied = car.copy_to(&mut input);
    drop(input);
    let status = child.wait()?;
    copied?;
    ensure!(status.success(), "ipfs dag import: {status}");
    Ok(())
}
