//! Tasks: the leader takes them and explains them, any master shows them.

use std::time::Duration;

use ipfs_kit_actors::api::{AddOptions, Failure};
use ipfs_kit_actors::cluster::coordination::refusal_failure;
use ipfs_kit_actors::tasks::scheduler::{Survey, TasksChanged, Tenure};
use ipfs_kit_core::command::{Op, Outcome};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::limits;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{
    self, Explanation, Handles, ItemInfo, ItemPage, KindList, Nothing, TaskEvents,
    TaskEventsRequest, TaskInfo, TaskItemsRequest, TaskLsRequest, TaskPage, TaskRequest,
    TaskSubmitted, TaskWaitRequest, TasksSubmitRequest,
};
use ipfs_kit_core::rights::Right;
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_core::task::messages::TaskOp;
use ipfs_kit_core::task::spec::TaskSpec;
use ipfs_kit_core::task::table::{Entry, Tasks};
use ipfs_kit_core::task::{TaskId, TaskRefusal};

use super::{Asker, Operations, busy, failure, no_cluster, not_leader};

mod logs;
mod preparing;

/// Longest wait of one request, in milliseconds.
const WAIT_MS_MAX: u64 = 10_000;

fn refused(refusal: TaskRefusal) -> Failure {
    refusal_failure(&refusal.into())
}

impl Operations {
    /// Looks at a task as it is after everything that was acknowledged.
    async fn task<R>(&self, id: TaskId, look: impl FnOnce(&Entry) -> R) -> Result<R, Failure> {
        self.linearizable(|state| state.tasks().get(id).map(look)).await?.map_err(refused)
    }

    /// Whether the asker has submitted a task, or may manage everybody's.
    async fn check_own_task(&self, id: TaskId, asker: Asker) -> Result<(), Failure> {
        let by = self.task(id, |entry| entry.task.by).await?;
        if asker.member == Some(by) {
            Ok(())
        } else {
            self.check_right(Right::ManageAllTasks, asker)
        }
    }

    /// Waits until the table is so, another leads, or the time is up.
    async fn until_tasks(&self, within_ms: u64, is_so: impl Fn(&Tasks) -> bool) {
        self.until_state(within_ms, |state| is_so(state.tasks())).await;
    }

    async fn until_state(&self, within_ms: u64, is_so: impl Fn(&ClusterState) -> bool) {
        let Some(consensus) = self.parts.consensus() else { return };
        let leader = consensus.leader();
        let look = || (consensus.state.read(&is_so) || consensus.leader() != leader).then_some(());
        tokio::select! {
            biased;
            () = consensus.until(look) => {}
            () = tokio::time::sleep(Duration::from_millis(within_ms.min(WAIT_MS_MAX))) => {}
        }
    }

    /// Whether every member knows tasks. A new cluster needs a moment to find that out.
    pub(super) async fn check_level(&self, feature: Feature, what: &str) -> Result<(), Failure> {
        let has_it = |state: &ClusterState| state.level().has(feature);
        self.until_state(WAIT_MS_MAX / 2, has_it).await;
        if self.parts.consensus().is_some_and(|consensus| consensus.state.read(has_it)) {
            return Ok(());
        }
        Err(failure(Code::Conflict, format!("not all members support {what} yet"))
            .hint("upgrade the other members first; `cluster.programs` shows their versions"))
    }

    /// The command that submits these for the asker.
    async fn submission(&self, mut specs: Vec<TaskSpec>, asker: Asker) -> Result<TaskOp, Failure> {
        self.check_level(Feature::Tasks, "tasks").await?;
        let (by, role) = self.standing(asker)?;
        for spec in &mut specs {
            if let chunker @ Some(_) = spec.results.chunker.clone() {
                self.plan(&AddOptions { chunker, ..AddOptions::default() })?;
            }
            if role == Role::Leecher {
                // One share, however many names it thinks of.
                spec.schedule.namespace = by.to_string();
            }
        }
        Ok(TaskOp::Submit { by, specs })
    }

    async fn change_tasks(&self, op: TaskOp, asker: Asker) -> Result<Outcome, Failure> {
        let cluster = self.parts.cluster.as_ref().ok_or_else(no_cluster)?;
        let outcome = self.submit(Op::Task(op), asker).await?;
        if let Err(reason) = cluster.scheduler.tell(TasksChanged) {
            tracing::debug!(%reason, "the scheduler finds the change by itself");
        }
        Ok(outcome)
    }

    async fn manage_task(&self, id: TaskId, op: TaskOp, asker: Asker) -> Result<TaskInfo, Failure> {
        self.check_own_task(id, asker).await?;
        self.change_tasks(op, asker).await?;
        self.task(id, |entry| TaskInfo::of(id, entry)).await
    }

    async fn survey(&self) -> Result<Tenure, Failure> {
        let cluster = self.parts.cluster.as_ref().ok_or_else(no_cluster)?;
        self.check_level(Feature::Tasks, "tasks").await?;
        cluster.scheduler.ask(Survey).await.map_err(|error| busy(&error))?.ok_or_else(not_leader)
    }
}

impl Handles<ops::TasksSubmit, Asker> for Operations {
    async fn handle(
        &self,
        request: TasksSubmitRequest,
        asker: Asker,
    ) -> Result<TaskSubmitted, Failure> {
        let op = self.submission(request.tasks, asker).await?;
        match self.change_tasks(op, asker).await? {
            Outcome::Submitted { first, index } => {
                Ok(TaskSubmitted { id: first, index, skipped_symlinks: 0 })
            }
            other => Err(failure(
                Code::Protocol,
                format!("unexpected outcome of the submission: {other:?}"),
            )),
        }
    }
}

impl Handles<ops::TaskForecast, Asker> for Operations {
    async fn handle(&self, spec: TaskSpec, asker: Asker) -> Result<Explanation, Failure> {
        let op = self.submission(vec![spec.clone()], asker).await?;
        self.linearizable(|state| state.judge_task(&op)).await?.map_err(refused)?;
        Ok(self.survey().await?.foresee(&spec))
    }
}

impl Handles<ops::TaskCancel, Asker> for Operations {
    async fn handle(
        &self,
        TaskRequest { id }: TaskRequest,
        asker: Asker,
    ) -> Result<TaskInfo, Failure> {
        self.manage_task(id, TaskOp::Cancel(id), asker).await
    }
}

impl Handles<ops::TaskRetry, Asker> for Operations {
    async fn handle(
        &self,
        TaskRequest { id }: TaskRequest,
        asker: Asker,
    ) -> Result<TaskInfo, Failure> {
        let is_stopping = |entry: &Entry| entry.task.end.is_some() && entry.leased > 0;
        self.until_tasks(WAIT_MS_MAX, |tasks| !tasks.get(id).is_ok_and(is_stopping)).await;
        self.manage_task(id, TaskOp::Retry(id), asker).await
    }
}

impl Handles<ops::TaskShow, Asker> for Operations {
    async fn handle(&self, TaskRequest { id }: TaskRequest, _: Asker) -> Result<TaskInfo, Failure> {
        self.task(id, |entry| TaskInfo::of(id, entry)).await
    }
}

impl Handles<ops::TaskSpecShow, Asker> for Operations {
    async fn handle(
        &self,
        TaskRequest { id }: TaskRequest,
        asker: Asker,
    ) -> Result<TaskSpec, Failure> {
        self.check_own_task(id, asker).await?;
        self.task(id, |entry| entry.task.spec.clone()).await
    }
}

impl Handles<ops::TaskWait, Asker> for Operations {
    async fn handle(&self, request: TaskWaitRequest, _: Asker) -> Result<TaskInfo, Failure> {
        let TaskWaitRequest { id, after, within_ms } = request;
        let is_same = |Entry { task, .. }: &Entry| {
            task.end.is_none() && after.is_none_or(|after| task.revision <= after)
        };
        self.until_tasks(within_ms, |tasks| !tasks.get(id).is_ok_and(is_same)).await;
        self.task(id, |entry| TaskInfo::of(id, entry)).await
    }
}

impl Handles<ops::TaskChanges, Asker> for Operations {
    async fn handle(&self, request: TaskEventsRequest, _: Asker) -> Result<TaskEvents, Failure> {
        let known = (request.revision, request.id);
        self.until_tasks(request.within_ms, |tasks| tasks.changed_after(known).next().is_some())
            .await;
        self.linearizable(|state| {
            let changed = state.tasks().changed_after(known).take(limits::PAGE_MAX);
            let items: Vec<_> = changed.map(|(id, entry)| TaskInfo::of(id, entry)).collect();
            let (revision, id) = items.last().map_or(known, |last| (last.revision, last.id));
            TaskEvents { items, next: TaskEventsRequest { revision, id, ..request } }
        })
        .await
    }
}

impl Handles<ops::TaskLs, Asker> for Operations {
    async fn handle(&self, request: TaskLsRequest, _: Asker) -> Result<TaskPage, Failure> {
        let limit = request.limit.unwrap_or(limits::PAGE_MAX).clamp(1, limits::PAGE_MAX);
        let is_wanted = |(_, entry): &(TaskId, &Entry)| {
            request.state.is_none_or(|state| state == entry.state())
                && request.namespace.as_ref().is_none_or(|name| *name == entry.needs.namespace)
        };
        self.linearizable(|state| {
            let mut wanted =
                state.tasks().after(request.after.unwrap_or_default()).filter(is_wanted);
            let page = wanted.by_ref().take(limit);
            let items: Vec<_> = page.map(|(id, entry)| TaskInfo::of(id, entry)).collect();
            TaskPage { next: wanted.next().and(items.last()).map(|last| last.id), items }
        })
        .await
    }
}

impl Handles<ops::TaskItems, Asker> for Operations {
    async fn handle(&self, request: TaskItemsRequest, _: Asker) -> Result<ItemPage, Failure> {
        self.task(request.id, |Entry { task, .. }| {
            let mut rest = (0..).zip(&task.items).skip(request.from as usize);
            let page = rest.by_ref().take(limits::PAGE_MAX);
            ItemPage {
                items: page.map(|(number, item)| ItemInfo::of(task, number, item)).collect(),
                list: task.spec.fan_out.as_ref().map(|fan_out| fan_out.list.clone()),
                next: rest.next().map(|(number, _)| number),
            }
        })
        .await
    }
}

impl Handles<ops::TaskExplain, Asker> for Operations {
    async fn handle(
        &self,
        TaskRequest { id }: TaskRequest,
        _: Asker,
    ) -> Result<Explanation, Failure> {
        self.task(id, |_| ()).await?;
        self.survey().await?.explain(id).map_err(refused)
    }
}

impl Handles<ops::TaskKinds, Asker> for Operations {
    async fn handle(&self, _: Nothing, _: Asker) -> Result<KindList, Failure> {
        Ok(KindList { items: self.survey().await?.kinds() })
    }
}
