//! Blocking work on real threads: one for small files, pools for blocks and for computing, one for consensus and its
//! log, one for what can wait.

use std::sync::mpsc::{SyncSender, sync_channel};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use ipfs_kit_actors::ports::{ApartTask, Executor, WorkLane};

mod apart;
mod pool;

use apart::Apart;
use pool::Pool;

type Job = Box<dyn FnOnce() + Send>;

/// Jobs that may wait in one ordered lane; more is a bug of the callers, who wait for their results.
const LANE_JOBS_MAX: usize = 1024;

/// These jobs may wait for a disk, a client or a child process.
const BULK_THREADS_MAX: usize = 512;

/// The lowest priority that Unix has.
const LEAST_URGENT: i32 = 19;

/// Runs jobs on threads. A lane's thread ends when the executor is dropped and its queue is done.
pub struct Threads {
    files: Mutex<SyncSender<Job>>,
    idle: Mutex<SyncSender<Job>>,
    bulk: Arc<Pool>,
    compute: Arc<Pool>,
    apart: Apart,
}

impl Threads {
    /// Starts the threads; jobs of the pools run in the context of the runtime.
    pub fn start(runtime: tokio::runtime::Handle) -> std::io::Result<Self> {
        let apart = Apart::start("consensus")?;
        let (files, idle) =
            (Mutex::new(lane("files", || ())?), Mutex::new(lane("idle", step_back)?));
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let bulk = Pool::new("bulk", BULK_THREADS_MAX, runtime.clone());
        Ok(Self { files, idle, bulk, compute: Pool::new("compute", cores, runtime), apart })
    }
}

impl Threads {
    /// The runtime of the thread apart. What is spawned there goes on while a task runs there.
    pub fn apart_runtime(&self) -> tokio::runtime::Handle {
        self.apart.runtime()
    }

    /// Ends once no bulk job runs or waits. The process does not wait for them when it exits.
    pub async fn bulk_done(&self) {
        while !self.bulk.is_at_rest() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }
}

/// Lets every other thread have the processor and the disk first.
fn step_back() {
    // Without a process id it is about the calling thread. The work is as right without it.
    if let Err(reason) = rustix::process::setpriority_process(None, LEAST_URGENT) {
        tracing::debug!(%reason, "cannot lower the priority of background work");
    }
}

/// A job that panics has dropped its answer, which its caller sees; the thread goes on.
fn run_caught(job: Job) {
    if std::panic::catch_unwind(std::panic::AssertUnwindSafe(job)).is_err() {
        tracing::error!("a job panicked");
    }
}

fn lane(name: &str, begin: fn()) -> std::io::Result<SyncSender<Job>> {
    let (sender, jobs) = sync_channel::<Job>(LANE_JOBS_MAX);
    std::thread::Builder::new().name(name.to_owned()).spawn(move || {
        begin();
        jobs.into_iter().for_each(run_caught);
    })?;
    Ok(sender)
}

impl Executor for Threads {
    fn run(&self, lane: WorkLane, job: Job) {
        match lane {
            // Consensus has a thread to itself and waits for its log anyway: handing the job to another
            // thread and its result back would take longer than many a sync.
            WorkLane::Log => job(),
            WorkLane::Files | WorkLane::Idle => {
                let queue = if lane == WorkLane::Files { &self.files } else { &self.idle };
                let queue = queue.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
                // Full or gone: the job is dropped, and whoever waits for its result sees that.
                if queue.try_send(job).is_err() {
                    tracing::error!(?lane, "a blocking work queue is full; a job was dropped");
                }
            }
            WorkLane::Bulk => self.bulk.run(job),
            WorkLane::Compute => self.compute.run(job),
        }
    }

    fn apart(&self, task: ApartTask) -> LocalBoxFuture<'static, ()> {
        self.apart.run(task)
    }

    fn give_way(&self) {
        std::thread::yield_now();
    }
}

#[cfg(test)]
mod tests;
