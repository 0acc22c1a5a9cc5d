//! Commands and nodes as processes.

use std::ffi::OsString;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{ExitStatus, Output, Stdio};
use std::time::Duration;

use ipfs_kit_launcher::{self as launcher, INIT, Process, UP, member_options};
use reqwest::{Method, RequestBuilder};
use rustix::process::Signal;
use serde_json::Value;
use tempfile::TempDir;
use tokio::process::Command;
use tokio::time::{Instant, timeout};

/// The binary under test.
pub const KIT: &str = env!("CARGO_BIN_EXE_ipfs-kit");
/// How long anything may take on a busy machine before the test calls it broken.
pub const PATIENCE: Duration = Duration::from_secs(90);
/// Between two looks at a condition.
const LOOK: Duration = Duration::from_millis(20);
/// Among a node's settings: no file of it grows beyond this, as on a disk that fails.
pub const FILES_KIB_MAX: &str = "FILES_KIB_MAX";
/// Among a node's settings: it runs where IPv6 is switched off, and nothing but the loopback is there.
pub const WITHOUT_IPV6: (&str, &str) = ("WITHOUT_IPV6", "1");
/// Settings for an IPFS network on loopback, with a DHT.
pub const NETWORK: [(&str, &str); 3] = [
    ("IPFS_KIT_IPFS_NETWORK", "local"),
    ("IPFS_KIT_IPFS_LISTEN", "/ip4/127.0.0.1/tcp/0"),
    ("IPFS_KIT_IPFS_LOOPBACK_DHT", "true"),
];
/// Default settings of nodes, so that tests do not depend on what the machine lacks.
const ANY_MACHINE: [(&str, &str); 2] =
    [("IPFS_KIT_STORAGE_ALLOW_VOLATILE", "true"), ("IPFS_KIT_TASKS_SANDBOX", "optional")];

/// A test's own folder, gone at its end.
pub struct Place(TempDir);

/// How a command ended.
#[derive(Debug)]
pub struct Ended {
    pub status: ExitStatus,
    pub stdout: String,
    pub stderr: String,
}

impl Place {
    pub fn new() -> Self {
        Self(tempfile::Builder::new().prefix("ipfs-kit-program-").tempdir().unwrap())
    }

    /// One on tmpfs, if this machine has one with enough space; a container's is often too small.
    pub fn in_memory() -> Option<Self> {
        const TMPFS_MAGIC: rustix::fs::FsWord = 0x0102_1994;
        rustix::fs::statfs("/dev/shm").ok().filter(|found| found.f_type == TMPFS_MAGIC)?;
        let space = rustix::fs::statvfs("/dev/shm").ok()?;
        if space.f_bavail * space.f_frsize < 2 << 30 {
            return None;
        }
        tempfile::Builder::new().prefix("ipfs-kit-program-").tempdir_in("/dev/shm").ok().map(Self)
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// Lets other users through to what is in here.
    pub fn open_to_all(&self) {
        set_mode(self.0.path(), 0o755);
    }

    /// A file with some content.
    pub fn file(&self, name: &str, content: impl AsRef<[u8]>) -> PathBuf {
        let path = self.path(name);
        std::fs::write(&path, content).unwrap();
        path
    }

    /// Makes a node of the folder `name` and runs it.
    pub async fn node(&self, name: &str, init: &[&str]) -> Node {
        self.node_with(name, init, &[]).await
    }

    /// [`Place::node`] with settings from its first start.
    pub async fn node_with(&self, name: &str, init: &[&str], settings: &[(&str, &str)]) -> Node {
        let folder = self.path(name);
        let made = kit(&folder, &INIT, &[&["--name", name], init].concat()).await;
        assert!(made.status.success(), "{made:?}");
        Node::up(&folder, settings).await
    }

    /// The first master of a new cluster. A machine has an address that stays, so this one has too.
    pub async fn master(&self, name: &str) -> Node {
        self.node(name, &member_options("master", &free_address(), None)).await
    }

    /// A member that joins with a new token.
    pub async fn worker(&self, name: &str, master: &Node) -> Node {
        self.member(name, master, "worker").await
    }

    /// A member of some role that joins with a new token.
    pub async fn member(&self, name: &str, master: &Node, role: &str) -> Node {
        self.member_with(name, master, role, &[]).await
    }

    /// [`Place::member`] with further options of `init`.
    pub async fn member_with(
        &self,
        name: &str,
        master: &Node,
        role: &str,
        options: &[&str],
    ) -> Node {
        let (token, addr) = (master.token(&["--role", role]).await, free_address());
        let token = self.file(&format!("{name}.token"), token);
        let token = format!("@{}", token.display());
        self.node(name, &[&member_options(role, &addr, Some(&token))[..], options].concat()).await
    }
}

/// See [`launcher::free_address`].
pub fn free_address() -> String {
    launcher::free_address().unwrap()
}

/// Runs a command on a folder to its end.
pub async fn kit(folder: &Path, args: &[&str], more: &[&str]) -> Ended {
    let mut command = command(folder);
    command.args(args).args(more);
    to_its_end(command).await
}

/// A request without credentials to a listener of a node, such as `api` or `kubo`.
pub fn http(node: &Node, listener: &str, method: Method, path: &str) -> RequestBuilder {
    let url = format!("http://{}{path}", read(node, &format!("{listener}.addr")));
    ipfs_kit_api_testkit::http_client().build().unwrap().request(method, url)
}

pub async fn status_and_text(request: RequestBuilder) -> (u16, String) {
    let response = request.send().await.unwrap();
    (response.status().as_u16(), response.text().await.unwrap())
}

/// Sends a body to the native API with the node's own token.
pub async fn http_send(node: &Node, method: Method, path: &str, body: &[u8]) -> (u16, String) {
    let request = http(node, "api", method, path).bearer_auth(read(node, "api.token"));
    status_and_text(request.body(body.to_vec())).await
}

/// What any HTTP client gets from a node's API: status and text.
pub async fn http_get(node: &Node, path: &str, token: Option<&str>) -> (u16, String) {
    let mut request = http(node, "api", Method::GET, path);
    if let Some(token) = token {
        request = request.bearer_auth(token);
    }
    status_and_text(request).await
}

/// What a node's API answers to a body from whoever has the token.
pub async fn http_post(node: &Node, path: &str, body: &str) -> String {
    http_send(node, Method::POST, path, body.as_bytes()).await.1
}

/// As [`kit`], started by another program that takes a command line.
pub async fn kit_through(starter: &[&str], folder: &Path, args: &[&str]) -> Ended {
    to_its_end(wrapped(command(folder).args(args), starter)).await
}

/// As [`kit`], for arguments that are no UTF-8.
pub async fn kit_os(folder: &Path, args: &[OsString]) -> Ended {
    let mut command = command(folder);
    command.args(args);
    to_its_end(command).await
}

/// A command on a folder, for tests that watch it run.
pub fn spawn_kit(folder: &Path, args: &[&str]) -> Command {
    let mut command = command(folder);
    command.args(args);
    command
}

pub async fn to_its_end(mut command: Command) -> Ended {
    command.stdin(Stdio::null());
    let args = format!("{:?}", command.as_std());
    let output = timeout(PATIENCE, command.output()).await;
    let output = output.unwrap_or_else(|_| panic!("{args} did not end")).unwrap();
    Ended::of(output)
}

/// The same command with another program in front of it.
fn wrapped(command: &Command, starter: &[&str]) -> Command {
    let inner = command.as_std();
    let mut outer = Command::new(starter[0]);
    outer.args(&starter[1..]).arg(KIT).args(inner.get_args()).kill_on_drop(true);
    outer.current_dir(inner.get_current_dir().unwrap());
    for (name, value) in inner.get_envs() {
        match value {
            Some(value) => outer.env(name, value),
            None => outer.env_remove(name),
        };
    }
    outer
}

/// The binary without anything that this machine's user has set.
pub fn command(folder: &Path) -> Command {
    let mut command = Command::from(launcher::command(Path::new(KIT), folder));
    let home = folder.parent().unwrap();
    command.env("HOME", home).current_dir(home).kill_on_drop(true);
    command
}

impl Ended {
    /// What a process left behind.
    pub fn of(output: Output) -> Self {
        let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
        Self { status: output.status, stdout: text(output.stdout), stderr: text(output.stderr) }
    }

    /// It failed with this exit code and this stable code, says all of `parts`, and says what to do.
    #[track_caller]
    pub fn refused(&self, exit: i32, code: &str, parts: &[&str]) {
        assert_eq!(self.status.code(), Some(exit), "{self:?}");
        assert!(self.stderr.contains(&format!("  code: {code}\n")), "{self:?}");
        assert!(self.stderr.starts_with("error: "), "{self:?}");
        assert!(self.stderr.contains("  hint: "), "it says what to do: {self:?}");
        for part in parts {
            assert!(self.stderr.contains(part), "{part:?} is not in {self:?}");
        }
    }
}

/// A node that runs; killed when dropped, and by the kernel if this process dies.
pub struct Node {
    pub folder: PathBuf,
    process: Process,
}

impl Node {
    fn spawn(folder: &Path, settings: &[(&str, &str)]) -> Self {
        Self::spawn_with(folder, &[], settings)
    }

    /// Runs `up` with more flags, and does not wait.
    pub fn spawn_with(folder: &Path, flags: &[&str], settings: &[(&str, &str)]) -> Self {
        let mut command = command(folder);
        command.args(UP).args(flags).envs(ANY_MACHINE).envs(settings.iter().copied());
        if let Some((_, kib)) = settings.iter().find(|(name, _)| *name == FILES_KIB_MAX) {
            // The shell becomes the node; a file that grows too large is an error and no signal.
            let limited = format!("trap '' XFSZ; ulimit -f {kib}; exec \"$0\" \"$@\"");
            command = wrapped(&command, &["bash", "-c", &limited]);
        }
        if settings.contains(&WITHOUT_IPV6) {
            // Unshare and the shell become the node.
            let alone = "ip link set lo up; echo 1 > /proc/sys/net/ipv6/conf/all/disable_ipv6; exec \"$0\" \"$@\"";
            command = wrapped(&command, &["unshare", "--net", "bash", "-c", alone]);
        }
        let process = Process::spawn(command.as_std_mut(), folder.with_extension("log")).unwrap();
        Self { folder: folder.to_owned(), process }
    }

    /// Runs the node of a folder and waits until it answers.
    pub async fn up(folder: &Path, settings: &[(&str, &str)]) -> Self {
        let mut node = Self::spawn(folder, settings);
        let answers = async || {
            node.process.check_running().unwrap_or_else(|error| panic!("{error}"));
            node.run(&["status"]).await.status.success()
        };
        assert!(eventually(answers).await, "the node does not answer: {}", node.log());
        node
    }

    /// What it has written to standard output and standard error.
    pub fn log(&self) -> String {
        self.process.log().unwrap()
    }

    /// Runs a command on the node to its end.
    pub async fn run(&self, args: &[&str]) -> Ended {
        kit(&self.folder, args, &[]).await
    }

    /// Runs a command that has to succeed; what it prints.
    pub async fn says(&self, args: &[&str]) -> String {
        let ended = self.run(args).await;
        assert!(ended.status.success(), "{args:?}: {ended:?}, log: {}", self.log());
        ended.stdout
    }

    /// As [`Node::says`], as JSON.
    pub async fn json(&self, args: &[&str]) -> Value {
        let args = [&["--output", "json"], args].concat();
        serde_json::from_str(&self.says(&args).await).unwrap()
    }

    /// Runs a command until it is as wanted, since clusters take a moment to agree.
    pub async fn until(&self, args: &[&str], wanted: impl Fn(&Value) -> bool) -> Value {
        let args = [&["--output", "json"], args].concat();
        let begun = Instant::now();
        loop {
            let ended = self.run(&args).await;
            if let Ok(value) = serde_json::from_str(&ended.stdout)
                && wanted(&value)
            {
                return value;
            }
            assert!(begun.elapsed() < PATIENCE, "{args:?}: {ended:?}, log: {}", self.log());
            pause(begun).await;
        }
    }

    /// A new token for a worker.
    pub async fn token(&self, args: &[&str]) -> String {
        // Right after the start nobody leads yet.
        line(self, &[&["cluster", "token", "create"], args].concat()).await
    }

    /// It takes content and gives it back: whatever went before has left no damage.
    pub async fn works(&self, content: &str) {
        let path = self.folder.with_extension("input");
        std::fs::write(&path, content).unwrap();
        let mut add = vec!["-q", "add"];
        if self.json(&["status"]).await["cluster"].is_string() {
            add.extend(["--replicas", "1"]);
        }
        add.push(path.to_str().unwrap());
        let cid = self.says(&add).await;
        assert_eq!(self.says(&["cat", cid.trim()]).await, content);
    }

    /// Ends it where it is.
    pub async fn kill(mut self) {
        self.process.kill().unwrap();
    }

    /// The same; its folder, for what comes after.
    pub async fn folder_after_kill(self) -> PathBuf {
        let folder = self.folder.clone();
        self.kill().await;
        folder
    }

    /// Its process.
    pub fn pid(&self) -> u32 {
        self.process.pid()
    }

    /// Asks it to stop in order; it ends with success.
    pub async fn stop(self) {
        self.terminate();
        let (status, log) = self.ended().await;
        assert!(status.success(), "{status}: {log}");
    }

    /// Stops it in order; its folder, for the next run.
    pub async fn stopped(self) -> PathBuf {
        let folder = self.folder.clone();
        self.stop().await;
        folder
    }

    /// Asks it to stop in order.
    pub fn terminate(&self) {
        self.process.signal(Signal::TERM).unwrap();
    }

    /// Waits for its end: how it ended, and all that it wrote.
    pub async fn ended(mut self) -> (ExitStatus, String) {
        let has_exited = eventually(async || self.process.exit_status().unwrap().is_some()).await;
        assert!(has_exited, "it runs on: {}", self.log());
        (self.process.exit_status().unwrap().unwrap(), self.log())
    }

    /// Waits until it has written something.
    pub async fn has_written(&self, part: &str) {
        let is_written = eventually(async || self.log().contains(part)).await;
        assert!(is_written, "{part:?} is not in {}", self.log());
    }
}

/// Runs `up`, which is expected to end by itself.
pub async fn up_ends(folder: &Path, settings: &[(&str, &str)]) -> Ended {
    let (status, log) = Node::spawn(folder, settings).ended().await;
    // The log comes before the error.
    let error = log.find("error: ").map_or("", |at| &log[at..]);
    Ended { status, stdout: log.clone(), stderr: error.to_owned() }
}

/// Whether this process may run nodes [`WITHOUT_IPV6`]; that takes a user who may make a network of their own.
pub async fn may_go_without_ipv6() -> bool {
    let mut try_it = Command::new("unshare");
    try_it.args(["--net", "ip", "link", "set", "lo", "up"]).stderr(Stdio::null());
    try_it.status().await.is_ok_and(|status| status.success())
}

/// Polls a condition, and returns whether it held within [`PATIENCE`].
pub async fn eventually(mut holds: impl AsyncFnMut() -> bool) -> bool {
    let begun = Instant::now();
    let polling = async {
        while !holds().await {
            pause(begun).await;
        }
    };
    timeout(PATIENCE, polling).await.is_ok()
}

/// Longer as a wait goes on, because most polls start a process.
async fn pause(begun: Instant) {
    tokio::time::sleep((begun.elapsed() / 6).clamp(LOOK, 20 * LOOK)).await;
}

/// A file in a node's data directory, trimmed.
pub fn read(node: &Node, name: &str) -> String {
    std::fs::read_to_string(node.folder.join(name)).unwrap().trim().to_owned()
}

/// The one value that a command prints with `-q`.
pub async fn line(node: &Node, args: &[&str]) -> String {
    node.says(&[&["-q"][..], args].concat()).await.trim().to_owned()
}

/// Adds a file or directory, and returns its CID.
pub async fn add(node: &Node, path: &Path, options: &[&str]) -> String {
    line(node, &[&["add"], options, &[text(path)]].concat()).await
}

/// The multiaddr at which IPFS peers reach a node.
pub async fn ipfs_address(node: &Node) -> String {
    node.json(&["id"]).await["addrs"][0].as_str().unwrap().to_owned()
}

/// Runs garbage collection once no other one is running.
pub async fn collect_garbage(node: &Node) {
    node.until(&["store", "gc"], |report| report["held_up"] == false).await;
}

/// The number of Raft voters in the output of `node ls`.
pub fn voters(list: &Value) -> usize {
    list.as_array().into_iter().flatten().filter(|node| node["raft"] == "voter").count()
}

/// A path as an argument.
pub fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

pub fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

pub fn set_mode(path: &Path, mode: u32) {
    std::fs::set_permissions(path, PermissionsExt::from_mode(mode)).unwrap();
}

pub fn mode_of(path: &Path) -> u32 {
    std::fs::metadata(path).unwrap().permissions().mode() & 0o777
}
