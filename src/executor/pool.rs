//! Children that are started ahead of time, so that a job need not wait for one.

use std::collections::VecDeque;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use ipfs_kit_model::task::job::{Confinement, JobFailure};

use crate::child::Child;
use crate::confine::shm;
use crate::failure::{Blame, in_one_line};
use crate::folder;
use crate::job::{AGAIN, Job, PROBE, PROBE_SHM, Program, WITH_SHM};
use crate::lease::lease_clock_ms;
use crate::watch::{Watch, cancelled};

/// Runs jobs, as many at once as there are threads that ask. Its spare children end with it.
#[derive(Debug)]
pub struct Pool {
    program: PathBuf,
    args: Vec<String>,
    spares: usize,
    idle: Mutex<VecDeque<Child>>,
    has_private_shm: OnceLock<bool>,
}

/// A confined child whose job has succeeded. Dropping it blocks until it is killed.
#[derive(Debug)]
pub struct IdleChild {
    child: Child,
    job: Job,
    has_program: bool,
}

impl IdleChild {
    /// Makes the output final, as [`Pool::run`] leaves it. A program that waits for the next job could still change it,
    /// so that one is killed. Otherwise the child is returned.
    pub fn finish_output(mut self) -> Result<Option<Self>, JobFailure> {
        if !self.has_program {
            return Ok(Some(self));
        }
        self.child.end().or_worker("kill the job's processes")?;
        let written = folder::reclaim(&self.job).or_task("read the job's files")?;
        written.check_size(&self.job)?;
        written.check_output(&self.job)?;
        written.copy_linked_files(&self.job).map(|()| None)
    }

    fn resume(mut self, job: &Job, until_ms: u64) -> Option<Child> {
        let request = format!("{until_ms}\n{AGAIN}");
        (self.job == *job && self.child.send(request.as_bytes()).is_ok()).then_some(self.child)
    }
}

impl Pool {
    /// A pool whose children are `program` with `args`, which must call [`serve`](fn@crate::serve). From the first
    /// job on, it keeps `spares` of them waiting.
    pub fn new(program: PathBuf, args: Vec<String>, spares: usize) -> Self {
        Self { program, args, spares, idle: Mutex::default(), has_private_shm: OnceLock::new() }
    }

    /// The confinement that jobs get on this system. It blocks while a child tries it: confinement can't be undone,
    /// and a system call filter may kill the process that tries.
    pub fn probe(&self) -> io::Result<Confinement> {
        let answer = Child::start(&self.program, &self.args)?.ask(PROBE.as_bytes())?;
        Ok(serde_json::from_slice(&answer)?)
    }

    /// Whether programs get a `/dev/shm` of their own. The first call blocks while a child tries it.
    pub fn has_private_shm(&self) -> io::Result<bool> {
        if let Some(known) = self.has_private_shm.get() {
            return Ok(*known);
        }
        let answer = Child::start(&self.program, &self.args)?.ask(PROBE_SHM.as_bytes())?;
        Ok(*self.has_private_shm.get_or_init(|| answer == PROBE_SHM.as_bytes()))
    }

    /// Runs a job and blocks until none of its processes is left. On success its output is within the limits and holds
    /// only files, folders and symbolic links, which may point anywhere.
    ///
    /// `log` gets standard output and standard error as they come. Neither it nor `is_cancelled` may block: this
    /// thread also watches the limits.
    pub fn run(
        &self,
        job: &Job,
        is_cancelled: &dyn Fn() -> bool,
        log: &mut dyn FnMut(&[u8]),
    ) -> Result<Confinement, JobFailure> {
        self.run_leased(job, &|| if is_cancelled() { 0 } else { u64::MAX }, log)
    }

    /// The same for a job that is cancelled when [`lease_clock_ms`] reaches `until_ms`, even if this process is frozen.
    pub fn run_leased(
        &self,
        job: &Job,
        until_ms: &dyn Fn() -> u64,
        log: &mut dyn FnMut(&[u8]),
    ) -> Result<Confinement, JobFailure> {
        let (confinement, idle) = self.run_after(None, job, until_ms, log)?;
        idle.map_or(Ok(None), IdleChild::finish_output).map(|_| confinement)
    }

    /// The same in the child of the previous run, if that was of an equal job. Returns the child if it can run another;
    /// the output is then final only after [`IdleChild::finish_output`].
    pub fn run_after(
        &self,
        previous: Option<IdleChild>,
        job: &Job,
        until_ms: &dyn Fn() -> u64,
        log: &mut dyn FnMut(&[u8]),
    ) -> Result<(Confinement, Option<IdleChild>), JobFailure> {
        let told_ms = until_ms();
        if lease_clock_ms() >= told_ms {
            return Err(cancelled());
        }
        let child = match previous.and_then(|idle| idle.resume(job, told_ms)) {
            Some(child) => child,
            None => {
                let job = job.with_absolute_paths().or_worker("find the job's files")?;
                folder::prepare(&job)?;
                self.hand_over(&job, told_ms).map_err(in_one_line)?
            }
        };
        let (confinement, child) =
            Watch::new(job, child, log).finish(until_ms).map_err(in_one_line)?;
        Ok((
            confinement,
            child.map(|(child, has_program)| IdleChild { child, job: job.clone(), has_program }),
        ))
    }

    fn hand_over(&self, job: &Job, until_ms: u64) -> Result<Child, JobFailure> {
        let mut line = Vec::new();
        if shm::suits(job) && self.has_private_shm().or_worker("test for namespaces")? {
            line.extend(WITH_SHM.bytes());
        }
        serde_json::to_writer(&mut line, job).or_worker("encode the job")?;
        line.extend(format!("\n{until_ms}\n").bytes());
        if let Program::Wasm { executor, .. } = &job.program {
            return send_to_new(executor, &[], &line);
        }
        let child = match self.send_to_spare(&line) {
            Some(child) => child,
            None => send_to_new(&self.program, &self.args, &line)?,
        };
        self.refill();
        Ok(child)
    }

    fn send_to_spare(&self, line: &[u8]) -> Option<Child> {
        loop {
            let mut spare = self.idle().pop_front()?;
            // That a spare was killed while it waited is no reason to fail a job.
            if spare.send(line).is_ok() {
                return Some(spare);
            }
        }
    }

    fn refill(&self) {
        let missing = self.spares.saturating_sub(self.idle().len());
        for _ in 0..missing {
            // If the trouble lasts, the first job that finds no spare reports it.
            let Ok(spare) = Child::start(&self.program, &self.args) else { return };
            let mut idle = self.idle();
            if idle.len() < self.spares {
                idle.push_back(spare);
            }
            if idle.len() == self.spares {
                return;
            }
        }
    }

    fn idle(&self) -> MutexGuard<'_, VecDeque<Child>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn send_to_new(program: &Path, args: &[String], line: &[u8]) -> Result<Child, JobFailure> {
    let mut child =
        Child::start(program, args).or_worker(format_args!("start {}", program.display()))?;
    child.send(line).or_worker("hand the job to its process")?;
    Ok(child)
}
