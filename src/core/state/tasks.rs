//! Commands about tasks, as far as they concern the rest of the state: who may submit what.

use super::ClusterState;
use crate::cluster::delta::Change;
use crate::command::Outcome;
use crate::id::NodeId;
use crate::member::Role;
use crate::setting::config::{Config, Key};
use crate::task::TaskRefusal;
use crate::task::job::JobLimits;
use crate::task::messages::TaskOp;
use crate::task::row::Task;
use crate::task::spec::{Kind, TaskSpec, Timeouts, require};
use crate::task::table::{Moment, Tasks};

mod claims;

impl ClusterState {
    /// All tasks.
    pub fn tasks(&self) -> &Tasks {
        &self.tasks
    }

    pub(super) fn moment(&self) -> Moment {
        Moment { index: self.index, clock_ms: self.clock_ms }
    }

    /// Whether a command about tasks may take effect now.
    ///
    /// # Errors
    /// Why not.
    pub fn judge_task(&self, op: &TaskOp) -> Result<(), TaskRefusal> {
        match op {
            TaskOp::Submit { by, specs } => self.judge_submit(*by, specs),
            TaskOp::SubmitBatched(asked) => {
                require(asked.spec.is_batchable(), "only a fan-out with outputs has a manifest")?;
                self.judge_submit(asked.by, std::slice::from_ref(&asked.spec))
            }
            TaskOp::Cancel(task) => self.tasks.judge_cancel(*task),
            TaskOp::Retry(task) => {
                self.tasks.judge_retry(*task)?;
                let task = &self.tasks.get(*task)?.task;
                self.check_task_quota(std::slice::from_ref(&task.spec))?;
                self.judge_leecher(task.by, std::slice::from_ref(&task.spec))
            }
            TaskOp::Round(_) => Ok(()),
        }
    }

    fn judge_submit(&self, by: NodeId, specs: &[TaskSpec]) -> Result<(), TaskRefusal> {
        self.tasks.judge_submit(by, specs)?;
        self.check_task_quota(specs)?;
        self.judge_leecher(by, specs)
    }

    /// Workers act for the cluster, so a task must not do for a leecher what its own users may not.
    fn judge_leecher(&self, by: NodeId, specs: &[TaskSpec]) -> Result<(), TaskRefusal> {
        if self.members.get(&by).is_none_or(|member| member.spec.role != Role::Leecher) {
            return Ok(());
        }
        let refuse = |what: String| Err(TaskRefusal::NotForLeechers { what });
        let max = self.config().and_then(|config| config.get(Key::LeecherTasks)).unwrap_or(0);
        let items: u64 = specs.iter().map(|spec| u64::from(spec.item_count())).sum();
        if self.tasks.unfinished_of(by) + items > max {
            let setting = Key::LeecherTasks.info().name;
            return refuse(format!("have more than {max} unfinished items of tasks ({setting})"));
        }
        let caps = self.leecher_limits();
        for spec in specs {
            let mut kinds = spec.steps().map(|step| step.kind);
            if let Some(kind) = kinds.find(|k| matches!(k, Kind::Pin | Kind::Unpin | Kind::Exec)) {
                return refuse(format!("run tasks of the kind {kind}"));
            }
            let (times, usual) = (spec.timeouts, Timeouts::default());
            if !spec.limits.is_within(&JobLimits::default())
                || times.start_ms > usual.start_ms
                || times.publish_ms > usual.publish_ms
                || spec.schedule.cpu_millis.is_some()
                || spec.results.chunker.is_some()
            {
                return refuse(
                    "raise the limits of a task, or choose its cpu or chunker".to_owned(),
                );
            }
            if caps.replicas_max.is_some_and(|max| self.result_copies(spec).1 > max)
                || caps.life_ms_max.is_some_and(|max_ms| spec.keep_ms(0) > max_ms)
            {
                return refuse("keep results longer or in more copies than pins".to_owned());
            }
        }
        Ok(())
    }

    fn result_copies(&self, spec: &TaskSpec) -> (u16, u16) {
        let default = self.config().map_or((1, 1), Config::replicas);
        spec.results.replicas.map_or(default, |copies| (copies, copies))
    }

    pub(super) fn execute_task(&mut self, op: &TaskOp, out: &mut Vec<Change>) -> Outcome {
        let (now, first) = (self.moment(), self.tasks.next_id());
        match op {
            TaskOp::Submit { by, specs } => {
                for spec in specs {
                    let mut task = Task::queued(now, *by, spec);
                    self.reuse_task(&mut task, out);
                    self.tasks.submit(now, task);
                }
            }
            TaskOp::SubmitBatched(asked) => {
                let task = self.batched_task(asked, out);
                self.tasks.submit(now, task);
                self.settle_batches(out);
            }
            TaskOp::Cancel(task) => self.tasks.cancel(now, *task),
            TaskOp::Retry(task) => {
                self.renew_batches(*task, out);
                self.tasks.retry(now, *task, |cid| self.pins.contains_key(cid));
            }
            TaskOp::Round(round) => self.tasks.apply_round(now, round),
        }
        if matches!(op, TaskOp::Submit { .. } | TaskOp::SubmitBatched(_)) {
            self.tasks.sweep(now);
            return Outcome::Submitted { first, index: self.index };
        }
        self.settle_batches(out);
        Outcome::Done { index: self.index }
    }
}
