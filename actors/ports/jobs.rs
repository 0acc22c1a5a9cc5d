//! Child processes for tasks, and the folders in which they work.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::limits;
use ipfs_kit_core::machine::Sandbox;
use ipfs_kit_core::task::LeaseId;
use ipfs_kit_core::task::job::{Confinement, FailureClass, JobFailure, JobLimits};
use ipfs_kit_core::task::messages::Capacity;
use ipfs_kit_core::task::spec::Kind;

use crate::api::ImportSource;
use crate::news::News;
use crate::shared::Shared;
use crate::supervision::Signal;

/// Where jobs run.
pub trait Jobs: Send + Sync {
    /// What they may use together.
    fn capacity(&self) -> Capacity;

    /// Whether they are confined as the operator asks.
    fn sandbox(&self) -> Sandbox;

    /// What the system denies that the allowed programs may need.
    fn warnings(&self) -> &[&'static str];

    /// The clock of leases, in milliseconds: monotonic, and going on while the process or the machine stands still.
    fn now_ms(&self) -> u64;

    /// Checks the arguments of a built-in kind without running it.
    fn check_args(&self, kind: Kind, args: &[String]) -> Result<(), JobFailure>;

    /// An empty folder for one job, which goes with its last handle. Blocks.
    fn folder(&self, lease: LeaseId) -> io::Result<Arc<dyn JobFolder>>;
}

/// One job's folder.
pub trait JobFolder: Send + Sync {
    /// Adds to the inputs, with the folders above it. Blocks. It never replaces anything nor follows a link: where a
    /// name is taken, the error is [`io::ErrorKind::AlreadyExists`].
    fn put(&self, path: &[Vec<u8>], part: InputPart) -> io::Result<()>;

    /// Marks the inputs so far as those of every job of its batch. Blocks.
    fn share_inputs(&self) -> io::Result<()>;

    /// Removes all but the shared inputs, and says whether the next job of its batch can use it. Blocks.
    fn recycle(&self) -> bool;

    /// Runs a program for as long as `control` lets it, and ends when nothing of it runs any more.
    fn run(
        self: Arc<Self>,
        launch: Launch,
        control: JobControl,
    ) -> BoxFuture<'static, Result<Ran, JobFailure>>;
}

/// Something among a job's inputs.
pub enum InputPart {
    /// A folder.
    Directory,
    /// A symbolic link to this.
    Symlink(Vec<u8>),
    /// A new file that begins with this.
    File(Bytes),
    /// More of the file that was put last.
    More(Bytes),
    /// The file that was put last may be executed.
    Executable,
}

/// What to run.
#[derive(Clone)]
pub struct Launch {
    /// The job.
    pub lease: LeaseId,
    /// The program.
    pub program: Program,
    /// Its arguments.
    pub args: Vec<String>,
    /// What it may use.
    pub limits: JobLimits,
    /// GPUs to reserve for it.
    pub gpus: u32,
    /// Whether the same launch is likely to follow in this folder, so that its sandbox is worth keeping.
    pub has_next: bool,
    /// The only input, in place of all that is in the folder. Writing it with the run saves a change of threads.
    pub input: Option<InputFile>,
}

/// A small input file.
#[derive(Clone)]
pub struct InputFile {
    /// Its path among the inputs.
    pub path: Vec<Vec<u8>>,
    /// Its content.
    pub bytes: Bytes,
    /// Whether it may be executed.
    pub is_executable: bool,
}

impl InputFile {
    /// Adds it to a folder. Blocks.
    pub fn put(&self, folder: &dyn JobFolder) -> io::Result<()> {
        folder.put(&self.path, InputPart::File(self.bytes.clone()))?;
        if self.is_executable { folder.put(&self.path, InputPart::Executable) } else { Ok(()) }
    }
}

/// How a job fails if its inputs can't be written.
pub fn input_failure(error: &io::Error) -> JobFailure {
    let (class, reason) = match error.kind() {
        io::ErrorKind::AlreadyExists => {
            (FailureClass::User, "two inputs have the same name; rename one with NAME=".to_owned())
        }
        io::ErrorKind::InvalidFilename | io::ErrorKind::InvalidInput => {
            (FailureClass::User, format!("can't write an input as a file: {error}"))
        }
        _ => (FailureClass::Transient, format!("the inputs can't be written: {error}")),
    };
    JobFailure::new(class, reason)
}

/// What a child process can be.
#[derive(Clone)]
pub enum Program {
    /// The kind `analyze`.
    Analyze,
    /// The kind `transform`.
    Transform,
    /// A WebAssembly module, with its bytes.
    Wasm(Cid, Bytes),
    /// A program that the operator has allowed, by name.
    Exec(String),
}

/// A run that has succeeded.
pub struct Ran {
    /// What confined it.
    pub confinement: Confinement,
    /// Its output folder, unless that is empty.
    pub output: Option<Box<dyn ImportSource>>,
    /// Whether the output is in memory, so that the folder may be used again before it is imported.
    pub is_in_memory: bool,
}

/// What a job and its runner share: whether it may go on, and what it has printed. Usable from any thread.
#[derive(Clone)]
pub struct JobControl {
    jobs: Arc<dyn Jobs>,
    until_ms: Arc<AtomicU64>,
    stop: Signal,
    log: Shared<Vec<u8>>,
    news: News,
}

impl JobControl {
    /// For a job whose lease lasts until then.
    pub fn new(jobs: Arc<dyn Jobs>, until_ms: u64) -> Self {
        let (stop, log, news) = Default::default();
        Self { jobs, until_ms: Arc::new(until_ms.into()), stop, log, news }
    }

    /// Whether the job may go on. It looks at the clock itself, so that a runner that is held up holds up no end.
    pub fn may_run(&self) -> bool {
        if self.jobs.now_ms() >= self.until_ms.load(Ordering::Relaxed) {
            self.stop();
        }
        !self.stop.is_raised()
    }

    /// Until when the job may go on, by [`Jobs::now_ms`]; 0 if it is to stop.
    pub fn until_ms(&self) -> u64 {
        if self.may_run() { self.until_ms.load(Ordering::Relaxed) } else { 0 }
    }

    pub(crate) fn renew(&self, until_ms: u64) {
        self.until_ms.store(until_ms, Ordering::Relaxed);
    }

    /// Tells the job to stop, for good.
    pub fn stop(&self) {
        self.stop.raise();
        self.news.tell();
    }

    /// Ends when the job is to stop.
    pub async fn stopped(&self) {
        if self.may_run() {
            self.stop.wait().await;
        }
    }

    /// Adds to the log, as far as any log may grow.
    pub fn print(&self, bytes: &[u8]) {
        self.log.write(|log| {
            let room = limits::TASK_LOG_BYTES_MAX as usize - log.len();
            log.extend_from_slice(&bytes[..bytes.len().min(room)]);
        });
        self.news.tell();
    }

    /// At most so many bytes of the log from an offset on.
    pub fn log(&self, offset: usize, max: usize) -> Bytes {
        self.log.read(|log| {
            let rest = log.get(offset..).unwrap_or_default();
            Bytes::copy_from_slice(&rest[..rest.len().min(max)])
        })
    }

    /// Ends when the log has a whole character beyond an offset, or the job is over.
    pub(crate) async fn printed(&self, offset: usize) {
        let has_text = || {
            let next = self.log(offset, 4);
            let is_cut = |error: std::str::Utf8Error| {
                error.valid_up_to() == 0 && error.error_len().is_none()
            };
            !next.is_empty() && !std::str::from_utf8(&next).is_err_and(is_cut)
        };
        self.news.until(|| (has_text() || self.stop.is_raised()).then_some(())).await;
    }
}
