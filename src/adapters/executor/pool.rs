//! A thread pool that gives each job to its oldest idle thread.
//!
//! A thread that handles blocks keeps several MB of the allocator's pages. Tokio's pool uses its idle threads in turn, so
//! a steady transfer would keep all the threads of its largest burst, and fill the pages of each.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, Thread};
use std::time::Duration;

use tokio::runtime::Handle;

use super::{Job, run_caught};

/// A thread ends after this long without a job.
const IDLE_MAX: Duration = Duration::from_secs(1);

pub(super) struct Pool {
    name: &'static str,
    threads_max: usize,
    /// Jobs run in its context.
    runtime: Handle,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    queue: VecDeque<Job>,
    /// By the order in which they were started.
    idle: BTreeMap<u64, Thread>,
    started: u64,
    threads: usize,
}

impl Pool {
    pub(super) fn new(name: &'static str, threads_max: usize, runtime: Handle) -> Arc<Self> {
        Arc::new(Self { name, threads_max, runtime, state: Mutex::default() })
    }

    pub(super) fn run(self: &Arc<Self>, job: Job) {
        let mut state = self.state();
        state.queue.push_back(job);
        if let Some((_, thread)) = state.idle.pop_first() {
            drop(state);
            thread.unpark();
        } else if state.threads < self.threads_max {
            let (pool, number) = (Arc::clone(self), state.started);
            state.started += 1;
            match thread::Builder::new().name(self.name.into()).spawn(move || pool.work(number)) {
                Ok(_) => state.threads += 1,
                Err(reason) if state.threads > 0 => {
                    tracing::debug!(%reason, "cannot start another thread; the job waits");
                }
                Err(reason) => {
                    // What the job owns may run another one when it is dropped.
                    let _dropped = state.queue.pop_back();
                    drop(state);
                    tracing::error!(%reason, "cannot start a thread; a job was dropped");
                }
            }
        }
    }

    pub(super) fn is_at_rest(&self) -> bool {
        let state = self.state();
        state.idle.len() == state.threads
    }

    fn work(&self, number: u64) {
        let _context = self.runtime.enter();
        loop {
            let mut state = self.state();
            let has_timed_out = state.idle.remove(&number).is_some();
            if let Some(job) = state.queue.pop_front() {
                drop(state);
                run_caught(job);
            } else if has_timed_out {
                state.threads -= 1;
                return;
            } else {
                state.idle.insert(number, thread::current());
                drop(state);
                thread::park_timeout(IDLE_MAX);
            }
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests;
