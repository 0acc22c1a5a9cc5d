//! Builds the `ipfs-kit` binary, and runs its commands and nodes for tests, trials and benchmarks.
//!
//! Callers wait for a node themselves: benchmarks block, while tests must keep serving their mocks. Trials start their
//! nodes with the demo's `LocalCluster`, which is part of the binary.

use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};

use rustix::process::{Pid, Signal, kill_process};

/// Lets the kernel choose.
pub const ANY_PORT: &str = "127.0.0.1:0";
/// The arguments that create a node.
pub const INIT: [&str; 3] = ["--api", ANY_PORT, "init"];
/// The arguments that run a node. The kernel kills it when the thread that started it exits.
pub const UP: [&str; 2] = ["up", "--with-parent"];
/// Below what Linux and others give to connections, above what services use.
const STEADY_PORTS: Range<u32> = 20_000..32_000;

/// Why a process could not be run or measured.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("can't run {command}")]
    Spawn { command: String, source: io::Error },
    #[error("{command} ended with {status}: {output}")]
    Exited { command: String, status: ExitStatus, output: String },
    #[error("{} is not a file; --binary names the binary", .0.display())]
    NoBinary(PathBuf),
    #[error("no free port")]
    NoPort,
    #[error("the kernel does not report {field} of process {pid}")]
    NotReported { field: &'static str, pid: u32 },
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// The absolute path of a binary, which must exist.
pub fn existing(binary: PathBuf) -> Result<PathBuf, Error> {
    if binary.is_file() { Ok(binary.canonicalize()?) } else { Err(Error::NoBinary(binary)) }
}

/// Runs `cargo build` with these options.
pub fn build(options: &[&str]) -> Result<(), Error> {
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    // `cargo run` sets these. Ring's build script watches them, so everything that depends on ring would be built again.
    let mut cargo = without_variables(cargo, &["CARGO_PKG_", "CARGO_MANIFEST_"]);
    stdout_of(cargo.args(["build", "--quiet"]).args(options).stderr(Stdio::inherit())).map(drop)
}

fn without_variables(program: impl AsRef<OsStr>, prefixes: &[&str]) -> Command {
    let mut command = Command::new(program);
    for (name, _) in std::env::vars_os() {
        if prefixes.iter().any(|prefix| name.to_string_lossy().starts_with(*prefix)) {
            command.env_remove(name);
        }
    }
    command
}

/// A command that does not inherit the user's ipfs-kit settings.
pub fn without_settings(program: &Path) -> Command {
    without_variables(program, &["IPFS_KIT_"])
}

/// The binary on a data directory, [`without_settings`].
pub fn command(binary: &Path, directory: &Path) -> Command {
    let mut command = without_settings(binary);
    command.arg("--folder").arg(directory);
    command
}

/// The options of `init` for a member. Without a join token, it founds a cluster.
pub fn member_options<'a>(role: &'a str, address: &'a str, token: Option<&'a str>) -> Vec<&'a str> {
    let mut options = vec!["--role", role, "--listen", address, "--advertise", address];
    options.extend(token.into_iter().flat_map(|token| ["--join", token]));
    options
}

/// Runs a command that must succeed, and returns its standard output unless that is redirected.
pub fn stdout_of(command: &mut Command) -> Result<String, Error> {
    let ended = command.output();
    let ended = ended.map_err(|source| Error::Spawn { command: format!("{command:?}"), source })?;
    if !ended.status.success() {
        let output = String::from_utf8_lossy(&[ended.stdout, ended.stderr].concat()).into_owned();
        return Err(Error::Exited {
            command: format!("{command:?}"),
            status: ended.status,
            output,
        });
    }
    Ok(String::from_utf8(ended.stdout).map_err(io::Error::other)?)
}

/// An address that nobody listens on, and that stays free while its node is down: the kernel gives its port to
/// no connection and to nobody who asks for any port. No other call in this process gets it.
pub fn free_address() -> Result<String, Error> {
    static TAKEN: AtomicU32 = AtomicU32::new(0);
    let start = std::process::id().wrapping_mul(97);
    let tried = std::iter::repeat_with(|| {
        let at = start.wrapping_add(TAKEN.fetch_add(1, Ordering::Relaxed));
        format!("127.0.0.1:{}", STEADY_PORTS.start + at % STEADY_PORTS.len() as u32)
    });
    let bind = |address: &String| std::net::TcpListener::bind(address).is_ok();
    tried.take(STEADY_PORTS.len()).find(bind).ok_or(Error::NoPort)
}

/// A node or another server; killed when dropped.
pub struct Process {
    child: Child,
    log: PathBuf,
}

impl Process {
    /// Starts a command whose standard output and standard error replace the file `log`.
    pub fn spawn(command: &mut Command, log: PathBuf) -> Result<Self, Error> {
        let file = File::create(&log)?;
        let child = command.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file).spawn()?;
        Ok(Self { child, log })
    }

    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// What it has written so far.
    pub fn log(&self) -> io::Result<String> {
        std::fs::read_to_string(&self.log)
    }

    /// `None` while it runs.
    pub fn exit_status(&mut self) -> io::Result<Option<ExitStatus>> {
        self.child.try_wait()
    }

    /// Fails with its log if it has exited.
    pub fn check_running(&mut self) -> Result<(), Error> {
        let Some(status) = self.exit_status()? else { return Ok(()) };
        let command = format!("the process of {}", self.log.display());
        Err(Error::Exited { command, status, output: self.log()? })
    }

    pub fn signal(&self, signal: Signal) -> io::Result<()> {
        Ok(kill_process(Pid::from_child(&self.child), signal)?)
    }

    /// Sends SIGKILL unless it has exited, and waits for the exit.
    pub fn kill(&mut self) -> io::Result<()> {
        self.child.kill()?;
        self.child.wait().map(drop)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if let Err(error) = self.kill() {
            eprintln!("process {} can't be killed: {error}", self.pid());
        }
    }
}

/// User and system time of a process.
pub struct CpuSeconds {
    /// Of its threads.
    pub own: f64,
    /// Of the child processes that it has waited for.
    pub children: f64,
}

/// The CPU time that a process has used so far.
pub fn cpu_seconds(pid: u32) -> Result<CpuSeconds, Error> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat"))?;
    // After the name, which may hold anything, the 12th to 15th fields count hundredths of a second.
    let fields = stat.rsplit(") ").next().unwrap_or_default().split(' ');
    let ticks: Vec<f64> = fields.skip(11).take(4).filter_map(|text| text.parse().ok()).collect();
    let [user, system, children_user, children_system] = ticks[..] else {
        return Err(Error::NotReported { field: "the CPU time", pid });
    };
    Ok(CpuSeconds {
        own: (user + system) / 100.0,
        children: (children_user + children_system) / 100.0,
    })
}

/// The current resident memory of a process.
pub fn resident_bytes(pid: u32) -> Result<u64, Error> {
    status_bytes(pid, "VmRSS")
}

/// The highest resident memory of a process so far.
pub fn peak_bytes(pid: u32) -> Result<u64, Error> {
    status_bytes(pid, "VmHWM")
}

fn status_bytes(pid: u32, field: &'static str) -> Result<u64, Error> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
    let line = status.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
    let kib = line.and_then(|line| line.trim().strip_suffix(" kB")?.parse::<u64>().ok());
    Ok(kib.ok_or(Error::NotReported { field, pid })? * 1024)
}
