//! Commands about tasks, as far as they concern the rest of the state: who may submit what, and claims on reused
//! results.

use super::ClusterState;
use crate::claim::Owner;
use crate::command::{Outcome, Placed, PlacedClaim};
use crate::constraint::Constraint;
use crate::delta::Change;
use crate::id::NodeId;
use crate::limits;
use crate::member::{Member, Role};
use crate::pin::PinSpec;
use crate::setting::config::{Config, Key};
use crate::task::job::JobLimits;
use crate::task::messages::TaskOp;
use crate::task::spec::{Kind, TaskSpec, Timeouts};
use crate::task::table::{Moment, Tasks};
use crate::task::{TaskId, TaskRefusal, shared_claim_name};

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
            TaskOp::Submit { by, specs } => {
                self.tasks.judge_submit(*by, specs)?;
                self.check_task_quota(specs)?;
                self.judge_leecher(*by, specs)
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
        let now = self.moment();
        match op {
            TaskOp::Submit { by, specs } => {
                let first = self.tasks.next_id();
                for spec in specs {
                    let equal = self.claim_equal(spec, out);
                    self.tasks.submit(now, *by, spec, equal);
                }
                self.tasks.sweep(now);
                return Outcome::Submitted { first, index: self.index };
            }
            TaskOp::Cancel(task) => self.tasks.cancel(now, *task),
            TaskOp::Retry(task) => self.tasks.retry(now, *task, |cid| self.pins.contains_key(cid)),
            TaskOp::Round(round) => self.tasks.apply_round(now, round),
        }
        Outcome::Done { index: self.index }
    }

    /// An equal task whose result is as durable as the next task wants it, and is claimed for that one now.
    fn claim_equal(&mut self, spec: &TaskSpec, out: &mut Vec<Change>) -> Option<TaskId> {
        let equal = self.tasks.reusable(spec.reuse_key().filter(|_| spec.results.reuse)?)?;
        let pin = self.pins.get(self.tasks.get(equal).ok()?.task.result()?)?.read();
        let (min, replicas_max) = self.result_copies(spec);
        // A cluster that is too small for its default has lowered the minimum.
        let replicas_min = spec.results.replicas.unwrap_or(min.min(pin.spec.replicas_min.max(1)));
        let is_present = |node: &NodeId| self.members.get(node).is_some_and(Member::is_present);
        if pin.pinned_on().filter(is_present).count() < replicas_min.into() {
            return None;
        }
        let name = match self.claim_count(&pin.spec.cid) < limits::TASK_CLAIMS_MAX {
            true => self.tasks.next_id().claim_name(&spec.name),
            false => shared_claim_name("result", spec.results.keep_ms, spec.results.replicas),
        };
        let spec = PinSpec {
            name,
            metadata: Default::default(),
            replicas_min,
            replicas_max,
            expires_ms: Some(self.clock_ms.saturating_add(spec.results.keep_ms)),
            ..pin.spec
        };
        let placed = Placed { spec, holders: Vec::new() };
        let claim = PlacedClaim { placed, constraint: Constraint::default() };
        self.judge_claim(Owner::Cluster, &claim).ok()?;
        self.claim(Owner::Cluster, &claim, out);
        Some(equal)
    }
}
