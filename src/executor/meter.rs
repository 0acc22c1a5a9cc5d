//! Holds what a running job uses against its limits.

use std::time::{Duration, Instant};

use ipfs_kit_model::task::job::JobFailure;
use rustix::process::Pid;

use crate::failure::{Blame, Limit};
use crate::folder;
use crate::job::{Job, Program};
use crate::session::{self, Process};

/// The time between two looks at a job.
pub(crate) const TICK: Duration = Duration::from_millis(10);
/// A large folder is measured less often: the pause is so many times as long as the walk.
const PAUSE_PER_WALK: u32 = 10;
const PAUSE_MAX: Duration = Duration::from_secs(2);

pub(crate) struct Meter<'a> {
    job: &'a Job,
    session: Pid,
    start: Instant,
    next_look: Duration,
    next_walk: Duration,
    was_over: bool,
    was_disk_full: bool,
}

impl<'a> Meter<'a> {
    #[expect(clippy::disallowed_methods, reason = "times real processes, which are not simulated")]
    pub(crate) fn start(job: &'a Job, session: Pid) -> Self {
        let start = Instant::now();
        Self {
            job,
            session,
            start,
            next_look: TICK,
            next_walk: TICK,
            was_over: false,
            was_disk_full: false,
        }
    }

    pub(crate) fn elapsed(&self) -> Duration {
        self.start.elapsed()
    }

    /// Whether the disk is full, or was at an earlier poll: a program may delete its files before it exits.
    pub(crate) fn saw_full_disk(&self) -> bool {
        self.was_disk_full || folder::is_disk_full(self.job)
    }

    /// Costs nothing between two ticks, however often it is called.
    pub(crate) fn check(&mut self) -> Result<(), JobFailure> {
        if self.elapsed() > Duration::from_millis(self.job.limits.wall_ms) {
            return Err(Limit::Wall.exceeded(&self.job.limits));
        }
        if self.elapsed() < self.next_look {
            return Ok(());
        }
        self.was_disk_full = self.saw_full_disk();
        let processes = self.count()?;
        self.check_usage(&processes)?;
        let before = self.elapsed();
        if before >= self.next_walk {
            folder::check_size(self.job, session::deleted_bytes(&processes))?;
            let after = self.elapsed();
            self.next_walk = after + PAUSE_MAX.min((after - before) * PAUSE_PER_WALK);
        }
        self.next_look = self.elapsed() + TICK;
        Ok(())
    }

    fn count(&self) -> Result<Vec<Process>, JobFailure> {
        // The child that only waits for a program is ours, not the job's.
        let ours = usize::from(matches!(self.job.program, Program::Exec { .. }));
        let allowed = self.job.limits.processes as usize + ours;
        let members = session::members(self.session).or_worker("list the job's processes")?;
        let processes: Vec<_> = members.take(allowed + 1).collect();
        if processes.len() > allowed {
            return Err(Limit::Processes.exceeded(&self.job.limits));
        }
        Ok(processes)
    }

    fn check_usage(&mut self, processes: &[Process]) -> Result<(), JobFailure> {
        let limits = &self.job.limits;
        let total = |of: fn(&Process) -> u64| processes.iter().map(of).sum::<u64>();
        let over = if total(Process::memory_bytes) > limits.memory_bytes {
            Some(Limit::Memory)
        } else {
            limits.cpu_ms.is_some_and(|ms| total(Process::cpu_ms) > ms).then_some(Limit::Cpu)
        };
        // One look may count twice: memory between fork and exec, or the time of a child as it is reaped.
        let was_over = std::mem::replace(&mut self.was_over, over.is_some());
        match over {
            Some(limit) if was_over => Err(limit.exceeded(limits)),
            _ => Ok(()),
        }
    }
}
