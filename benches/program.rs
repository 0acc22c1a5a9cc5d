//! The program under test: its binary, its nodes and its clusters, as processes.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use ipfs_kit_client::folder;
use ipfs_kit_launcher::{
    self as launcher, ANY_PORT, INIT, Process, UP, free_address, member_options, stdout_of,
};
use serde_json::Value;

/// How long a node may take to answer after its start.
const READY_WITHIN: Duration = Duration::from_secs(60);
/// Between two looks at a condition.
pub const LOOK: Duration = Duration::from_millis(20);

/// The profile of what packages carry.
const PACKAGED: &str = "dist";
/// Profiles as their folders are called.
const PROFILES: [&str; 3] = [PACKAGED, "release", "debug"];

/// The binary.
#[derive(Clone)]
pub struct Program {
    binary: PathBuf,
    /// Another binary to compare with.
    pub baseline: Option<PathBuf>,
    settings: Vec<(&'static str, &'static str)>,
}

/// A running node; killed when dropped.
pub struct Node {
    program: Program,
    pub folder: PathBuf,
    pub process: Process,
}

impl Program {
    /// The given binary, or the one that packages carry, built first if need be.
    pub fn new(binary: Option<PathBuf>) -> Result<Self> {
        let binary = match binary {
            Some(binary) => binary,
            None => {
                launcher::build(&["--profile", PACKAGED, "--package", "ipfs-kit"])?;
                let here = std::env::current_exe()?;
                let target = here.ancestors().nth(2).context("benches run in a target")?;
                target.join(PACKAGED).join("ipfs-kit")
            }
        };
        Ok(Self { binary: launcher::existing(binary)?, baseline: None, settings: Vec::new() })
    }

    /// The program to compare with; by default this one.
    pub fn baseline(&self) -> Result<Self> {
        Self::new(Some(self.baseline.as_ref().unwrap_or(&self.binary).clone()))
    }

    /// Cargo's profile of the binary, by the folder that it lies in.
    pub fn profile(&self) -> &str {
        let folder = self.binary.parent().and_then(Path::file_name).and_then(|name| name.to_str());
        folder.filter(|name| PROFILES.contains(name)).unwrap_or("unknown")
    }

    /// Its file.
    pub fn binary(&self) -> &Path {
        &self.binary
    }

    /// The same with a setting, by the name of its environment variable.
    pub fn with(&self, name: &'static str, value: &'static str) -> Self {
        let mut program = self.clone();
        program.settings.push((name, value));
        program
    }

    fn command(&self, folder: &Path) -> Command {
        let mut command = launcher::command(&self.binary, folder);
        command.envs(self.settings.iter().copied()).stdin(Stdio::null());
        command
    }

    /// Makes a node and starts it.
    pub fn node(&self, folder: &Path, init: &[&str]) -> Result<Node> {
        stdout_of(self.command(folder).args(INIT).args(init))?;
        self.up(folder)
    }

    /// Starts a node that was made before, and waits until it answers.
    pub fn up(&self, folder: &Path) -> Result<Node> {
        let process = Process::spawn(self.command(folder).args(UP), folder.join("bench.log"))?;
        let mut node = Node { program: self.clone(), folder: folder.to_path_buf(), process };
        wait("the node answers", || match node.process.exit_status()? {
            Some(_) => Ok(true),
            None => node.run(&["status"]).map(|_| true),
        })?;
        node.process.check_running()?;
        Ok(node)
    }

    /// A worker in a directory below `place` that joins the cluster of `master`.
    pub fn worker(&self, place: &Path, name: &str, master: &Node) -> Result<Node> {
        let token = master.line(&["cluster", "token", "create"])?;
        self.node(&place.join(name), &["--name", name, "--listen", ANY_PORT, "--join", &token])
    }

    /// A further master for the cluster of `master`.
    pub fn master(&self, folder: &Path, master: &Node) -> Result<Node> {
        let token = master.line(&["cluster", "token", "create", "--role", "master"])?;
        self.node(
            folder,
            &[&member_options("master", &free_address()?, Some(&token))[..], &["--name", "new"]]
                .concat(),
        )
    }

    /// Three masters in folders below `place`.
    pub fn masters(&self, place: &Path) -> Result<Vec<Node>> {
        self.cluster(place, (3, 0, 0))
    }

    /// So many masters, workers and leechers in folders below `place`, in this order.
    pub fn cluster(
        &self,
        place: &Path,
        (masters, workers, leechers): (usize, usize, usize),
    ) -> Result<Vec<Node>> {
        let mut nodes: Vec<Node> = Vec::new();
        for (role, count) in [("master", masters), ("worker", workers), ("leecher", leechers)] {
            for number in 1..=count {
                let (name, address) = (format!("{}{number}", &role[..1]), free_address()?);
                let create = ["cluster", "token", "create", "--role", role];
                let token = nodes.first().map(|first| first.line(&create)).transpose()?;
                let mut init = member_options(role, &address, token.as_deref());
                init.extend(["--name", name.as_str()]);
                nodes.push(self.node(&place.join(&name), &init)?);
            }
        }
        wait("all are there, and the masters vote", || {
            let list = nodes[0].json(&["node", "ls"])?;
            let is_there = |node: &&Value| node["liveness"] == "alive";
            let votes = |node: &&Value| is_there(node) && node["raft"] == "voter";
            let list = list.as_array().map(Vec::as_slice).unwrap_or_default();
            let there = list.iter().filter(is_there).count();
            Ok(there == nodes.len() && list.iter().filter(votes).count() == masters)
        })?;
        Ok(nodes)
    }
}

impl Node {
    /// A client command, not yet started.
    pub fn command(&self, args: &[&str]) -> Command {
        let mut command = self.program.command(&self.folder);
        command.args(args);
        command
    }

    /// Runs a client command and returns what it printed.
    pub fn run(&self, args: &[&str]) -> Result<String> {
        Ok(stdout_of(&mut self.command(args))?)
    }

    /// [`Node::run`], its output thrown away as it comes.
    pub fn run_unheard(&self, args: &[&str]) -> Result<()> {
        stdout_of(self.command(args).stdout(Stdio::null()).stderr(Stdio::inherit()))?;
        Ok(())
    }

    /// The one value that a command prints with `-q`.
    fn line(&self, args: &[&str]) -> Result<String> {
        Ok(self.run(&[&["-q"], args].concat())?.trim().to_owned())
    }

    /// Adds a file or directory, and returns its CID.
    pub fn add(&self, path: &Path, options: &[&str]) -> Result<String> {
        self.line(&[&["add", text(path)?], options].concat())
    }

    /// Runs a client command, copies its output to `out`, and returns the output's length in bytes.
    pub fn run_into(&self, args: &[&str], out: &mut dyn Write) -> Result<u64> {
        read_from(&mut self.command(args), |mut output| Ok(std::io::copy(&mut output, out)?))
    }

    /// A value that a command prints as JSON.
    pub fn json(&self, args: &[&str]) -> Result<Value> {
        Ok(serde_json::from_str(&self.run(&[&["--output", "json"], args].concat())?)?)
    }

    /// Starts it again after it was killed.
    pub fn restart(&mut self) -> Result<()> {
        *self = self.program.up(&self.folder)?;
        Ok(())
    }

    pub fn pid(&self) -> u32 {
        self.process.pid()
    }

    /// The `HOST:PORT` of its native API.
    pub fn api_address(&self) -> Result<String> {
        Ok(folder::read_address(&self.folder)?.context("the node has no address")?.to_string())
    }

    /// The header that authenticates a request to its native API.
    pub fn authorization(&self) -> Result<String> {
        let token = std::fs::read_to_string(self.folder.join(folder::TOKEN_FILE))?;
        Ok(format!("Authorization: Bearer {}", token.trim()))
    }

    /// Waits until a listener has written its address to `file` in the data directory.
    pub fn listener_address(&self, file: &str) -> Result<String> {
        let mut address = String::new();
        wait(&format!("{file} has an address"), || {
            address = std::fs::read_to_string(self.folder.join(file))?.trim().to_owned();
            Ok(!address.is_empty())
        })?;
        Ok(address)
    }
}

/// Waits until something holds.
pub fn wait(what: &str, mut holds: impl FnMut() -> Result<bool>) -> Result<()> {
    let until = Instant::now() + READY_WITHIN;
    loop {
        let now = holds();
        match now {
            Ok(true) => return Ok(()),
            Err(error) if Instant::now() >= until => return Err(error.context(what.to_owned())),
            Ok(false) if Instant::now() >= until => bail!("not in time: {what}"),
            _ => std::thread::sleep(LOOK),
        }
    }
}

/// The master that leads, and another one.
pub fn leader_and_other(nodes: &[Node]) -> Result<(usize, usize)> {
    let mut found = None;
    wait("a leader is known", || {
        for (at, node) in nodes.iter().enumerate() {
            let status = node.json(&["status"])?;
            if !status["node"].is_null() && status["view"]["leader"] == status["node"] {
                found = Some(at);
            }
        }
        Ok(found.is_some())
    })?;
    let leader = found.context("no leader")?;
    Ok((leader, (leader + 1) % nodes.len()))
}

/// The resident memory of the node that has the most.
pub fn largest_bytes(nodes: &[Node]) -> Result<u64> {
    nodes.iter().try_fold(0, |most, node| Ok(launcher::resident_bytes(node.pid())?.max(most)))
}

/// Runs a command that must succeed, with what `feed` writes as its input.
pub fn write_to<T>(
    command: &mut Command,
    feed: impl FnOnce(&mut dyn Write) -> Result<T>,
) -> Result<T> {
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::null()).spawn()?;
    let fed = feed(&mut child.stdin.take().context("the command has no input")?);
    finish(command, child, fed)
}

/// Runs a command that must succeed. Its output is closed when `read` returns, so it also exits if that fails.
pub fn read_from<T>(
    command: &mut Command,
    read: impl FnOnce(ChildStdout) -> Result<T>,
) -> Result<T> {
    let mut child = command.stdout(Stdio::piped()).spawn()?;
    let result = read(child.stdout.take().context("the command has no output")?);
    finish(command, child, result)
}

fn finish<T>(command: &Command, mut child: Child, result: Result<T>) -> Result<T> {
    let status = child.wait()?;
    let value = result?;
    ensure!(status.success(), "{command:?}: {status}");
    Ok(value)
}

/// A path as an argument.
pub fn text(path: &Path) -> Result<&str> {
    path.to_str().context("the temporary directory's name is not UTF-8")
}
