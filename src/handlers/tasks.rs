//! Tasks: the leader takes them and explains them, any master shows them.

mod logs;
mod preparing;
mod reuse;

use std::collections::{BTreeMap, BTreeSet};

use ipfs_kit_actors::api::{AddOptions, Failure};
use ipfs_kit_actors::cluster::coordination::refusal_failure;
use ipfs_kit_actors::tasks::scheduler::{Survey, TasksChanged, Tenure};
use ipfs_kit_content::profile::{Boundaries, Chunker};
use ipfs_kit_core::access::{Scope, task_namespace, task_owner};
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::command::{Op, Outcome};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::limits;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{
    self, Explanation, Handles, ItemPage, KindList, Nothing, TaskEvents, TaskEventsRequest,
    TaskInfo, TaskItemsRequest, TaskLsRequest, TaskPage, TaskRequest, TaskSubmitted,
    TaskWaitRequest, TasksSubmitRequest,
};
use ipfs_kit_core::query::tasks::{item_info, task_info};
use ipfs_kit_core::rights::Right;
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_core::task::batch::BatchedSubmission;
use ipfs_kit_core::task::messages::TaskOp;
use ipfs_kit_core::task::spec::{Input, Kind, Source, TaskSpec};
use ipfs_kit_core::task::table::{Entry, Tasks};
use ipfs_kit_core::task::{TaskId, TaskRefusal};

use crate::adding::options::plan;
use crate::paths::split_path;
use crate::private::{locate, own_audience};
use crate::refusals::{busy, not_leader};
use crate::tasks::reuse::reusable;
use crate::waiting::{WAIT_MS_MAX, check_level, until_state};
use crate::{Caller, Context, failure};

fn refused(refusal: TaskRefusal) -> Failure {
    refusal_failure(&refusal.into())
}

/// Whether a chunker cuts by content. Workers of earlier releases only know `size-BYTES`.
fn is_rolling(chunker: &str) -> bool {
    chunker.parse::<Chunker>().is_ok_and(|chunker| chunker.boundaries != Boundaries::Fixed)
}

fn is_visible(entry: &Entry, caller: Caller) -> bool {
    caller.principal.visibility().shows(task_owner(&entry.needs.namespace))
}

/// A task that the caller may not see is unknown.
fn find(state: &ClusterState, id: TaskId, caller: Caller) -> Result<&Entry, Failure> {
    let visible = state.tasks().get(id).ok().filter(|entry| is_visible(entry, caller));
    visible.ok_or_else(|| refused(TaskRefusal::Unknown { task: id }))
}

/// Workers run jobs with the cluster's rights, so a task must not do what its caller could not do directly.
fn check_kinds(spec: &TaskSpec, caller: Caller) -> Result<(), Failure> {
    for kind in spec.steps().map(|step| step.kind) {
        let scope = match kind {
            Kind::Pin | Kind::Unpin if caller.principal.user().is_none() => Scope::Pin,
            Kind::Pin | Kind::Unpin | Kind::Exec => Scope::Admin,
            _ => continue,
        };
        caller.check_scope(scope, &format!("run tasks of the kind {kind}"))?;
    }
    Ok(())
}

/// Looks at a task as it is after everything that was acknowledged.
async fn find_task<R>(
    ctx: &Context,
    id: TaskId,
    caller: Caller,
    look: impl FnOnce(&Entry) -> R,
) -> Result<R, Failure> {
    ctx.linearizable(|state| find(state, id, caller).map(look)).await?
}

async fn show_task(ctx: &Context, id: TaskId, caller: Caller) -> Result<TaskInfo, Failure> {
    ctx.linearizable(|state| Ok(task_info(state, id, find(state, id, caller)?))).await?
}

/// Whether the caller has submitted a task, or may manage everybody's.
async fn check_own_task(ctx: &Context, id: TaskId, caller: Caller) -> Result<(), Failure> {
    let whose = |entry: &Entry| (entry.task.by, task_owner(&entry.needs.namespace));
    let (by, owner) = find_task(ctx, id, caller, whose).await?;
    if caller.member == by || caller.principal.user().map(Owner::User) == Some(owner) {
        Ok(())
    } else {
        ctx.check_right(Right::ManageAllTasks, caller)
    }
}

/// Waits until the table is so, another leads, or the time is up.
async fn until_tasks(ctx: &Context, within_ms: u64, is_so: impl Fn(&Tasks) -> bool) {
    until_state(ctx, within_ms, |state| is_so(state.tasks())).await;
}

/// Names the private inputs of a task by their internal CIDs. A job reads no others.
async fn locate_inputs(
    ctx: &Context,
    spec: &mut TaskSpec,
    located: &mut BTreeMap<Cid, Cid>,
    caller: Caller,
) -> Result<(), Failure> {
    let steps = [&mut spec.run].into_iter().chain(&mut spec.reduce);
    let modules = steps.filter(|step| step.kind == Kind::Wasm).map(|step| &mut step.program);
    for text in spec.inputs.iter_mut().chain(modules) {
        let Some(Input { source: Source::Content { root, path }, .. }) = Input::parse(0, text)
        else {
            continue;
        };
        if !located.contains_key(&root) {
            located.insert(root.clone(), locate(ctx, &root, caller).await?);
        }
        if located[&root].audience().is_some_and(|it| Some(it) != own_audience(ctx, caller)) {
            let message =
                format!("{} is private, and a task reads only its own user's", root.public());
            return Err(failure(Code::NotPermitted, message).hint("use a token of its owner"));
        }
        if located[&root] != root {
            let (name, rest) = (&text[..text.len() - path.len()], split_path(&path)?.1);
            *text = format!("{name}{}/{rest}", located[&root]).trim_end_matches('/').to_owned();
        }
    }
    Ok(())
}

/// The command that submits these for the caller.
async fn submission(
    ctx: &Context,
    TasksSubmitRequest { tasks: mut specs, manifest }: TasksSubmitRequest,
    caller: Caller,
) -> Result<TaskOp, Failure> {
    check_level(ctx, Feature::Tasks, "tasks").await?;
    let (by, role) = ctx.standing(caller)?;
    let mut located = BTreeMap::new();
    for spec in &mut specs {
        if let chunker @ Some(_) = spec.results.chunker.clone() {
            plan(ctx, &AddOptions { chunker, ..AddOptions::default() })?;
        }
        if spec.results.chunker.as_deref().is_some_and(is_rolling) {
            let what = "the rabin and buzhash chunkers in tasks";
            check_level(ctx, Feature::RollingChunkers, what).await?;
        }
        if spec.schedule.gpus > 0 {
            check_level(ctx, Feature::Gpus, "GPUs").await?;
        }
        check_kinds(spec, caller)?;
        locate_inputs(ctx, spec, &mut located, caller).await?;
        if !caller.principal.has(Scope::Admin) {
            let earlier: BTreeSet<TaskId> = spec.references().collect();
            for id in earlier {
                find_task(ctx, id, caller, |_| ()).await?;
            }
        }
        if let Some(user) = caller.principal.user() {
            spec.schedule.namespace = task_namespace(user);
        } else if task_owner(&spec.schedule.namespace) != Owner::Cluster {
            let message = format!("the namespace {} belongs to a user", spec.schedule.namespace);
            return Err(failure(Code::Usage, message).hint("choose another namespace"));
        } else if role == Role::Leecher {
            // One share, however many names it thinks of.
            spec.schedule.namespace = by.to_string();
        }
    }
    let Some(manifest) = manifest else { return Ok(TaskOp::Submit { by, specs }) };
    check_level(ctx, Feature::Batches, "batches").await?;
    let Ok([spec]) = <[TaskSpec; 1]>::try_from(specs) else {
        return Err(failure(Code::Usage, "a manifest belongs to exactly one task".into())
            .hint("submit fan-outs with `task.run`"));
    };
    let reused = reusable(ctx, &spec, &manifest).await.unwrap_or_default();
    Ok(TaskOp::SubmitBatched(Box::new(BatchedSubmission { by, spec, manifest, reused })))
}

async fn change_tasks(ctx: &Context, op: TaskOp, caller: Caller) -> Result<Outcome, Failure> {
    let cluster = &ctx.cluster;
    let outcome = ctx.submit(Op::Task(op), caller).await?;
    if let Err(reason) = cluster.scheduler.tell(TasksChanged) {
        tracing::debug!(%reason, "the scheduler finds the change by itself");
    }
    Ok(outcome)
}

async fn manage_task(
    ctx: &Context,
    id: TaskId,
    op: TaskOp,
    caller: Caller,
) -> Result<TaskInfo, Failure> {
    check_own_task(ctx, id, caller).await?;
    change_tasks(ctx, op, caller).await?;
    show_task(ctx, id, caller).await
}

async fn survey(ctx: &Context) -> Result<Tenure, Failure> {
    let cluster = &ctx.cluster;
    check_level(ctx, Feature::Tasks, "tasks").await?;
    cluster.scheduler.ask(Survey).await.map_err(|error| busy(&error))?.ok_or_else(not_leader)
}

impl Handles<ops::TasksSubmit, Caller> for Context {
    async fn handle(
        &self,
        request: TasksSubmitRequest,
        caller: Caller,
    ) -> Result<TaskSubmitted, Failure> {
        let op = submission(self, request, caller).await?;
        match change_tasks(self, op, caller).await? {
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

impl Handles<ops::TaskForecast, Caller> for Context {
    async fn handle(&self, spec: TaskSpec, caller: Caller) -> Result<Explanation, Failure> {
        let request = TasksSubmitRequest { tasks: vec![spec.clone()], manifest: None };
        let op = submission(self, request, caller).await?;
        self.linearizable(|state| state.judge_task(&op)).await?.map_err(refused)?;
        Ok(survey(self).await?.foresee(&spec))
    }
}

impl Handles<ops::TaskCancel, Caller> for Context {
    async fn handle(
        &self,
        TaskRequest { id }: TaskRequest,
        caller: Caller,
    ) -> Result<TaskInfo, Failure> {
        manage_task(self, id, TaskOp::Cancel(id), caller).await
    }
}

impl Handles<ops::TaskRetry, Caller> for Context {
    async fn handle(
        &self,
        TaskRequest { id }: TaskRequest,
        caller: Caller,
    ) -> Result<TaskInfo, Failure> {
        let spec = find_task(self, id, caller, |entry| entry.task.spec.clone()).await?;
        check_kinds(&spec, caller)?;
        let is_stopping = |entry: &Entry| entry.task.end.is_some() && entry.leased > 0;
        until_tasks(self, WAIT_MS_MAX, |tasks| !tasks.get(id).is_ok_and(is_stopping)).await;
        manage_task(self, id, TaskOp::Retry(id), caller).await
    }
}

impl Handles<ops::TaskShow, Caller> for Context {
    async fn handle(
        &self,
        TaskRequest { id }: TaskRequest,
        caller: Caller,
    ) -> Result<TaskInfo, Failure> {
        show_task(self, id, caller).await
    }
}

impl Handles<ops::TaskSpecShow, Caller> for Context {
    async fn handle(
        &self,
        TaskRequest { id }: TaskRequest,
        caller: Caller,
    ) -> Result<TaskSpec, Failure> {
        check_own_task(self, id, caller).await?;
        find_task(self, id, caller, |entry| entry.task.spec.clone()).await
    }
}

impl Handles<ops::TaskWait, Caller> for Context {
    async fn handle(&self, request: TaskWaitRequest, caller: Caller) -> Result<TaskInfo, Failure> {
        let TaskWaitRequest { id, after, within_ms } = request;
        let is_same = |Entry { task, .. }: &Entry| {
            task.end.is_none() && after.is_none_or(|after| task.revision <= after)
        };
        until_tasks(self, within_ms, |tasks| !tasks.get(id).is_ok_and(is_same)).await;
        show_task(self, id, caller).await
    }
}

impl Handles<ops::TaskChanges, Caller> for Context {
    async fn handle(
        &self,
        request: TaskEventsRequest,
        caller: Caller,
    ) -> Result<TaskEvents, Failure> {
        let known = (request.revision, request.id);
        until_tasks(self, request.within_ms, |tasks| tasks.changed_after(known).next().is_some())
            .await;
        self.linearizable(|state| {
            let changed: Vec<_> =
                state.tasks().changed_after(known).take(limits::PAGE_MAX).collect();
            // The cursor passes the tasks of others too.
            let (revision, id) =
                changed.last().map_or(known, |(id, entry)| (entry.task.revision, *id));
            let visible = changed.into_iter().filter(|(_, entry)| is_visible(entry, caller));
            let items = visible.map(|(id, entry)| task_info(state, id, entry)).collect();
            TaskEvents { items, next: TaskEventsRequest { revision, id, ..request } }
        })
        .await
    }
}

impl Handles<ops::TaskLs, Caller> for Context {
    async fn handle(&self, request: TaskLsRequest, caller: Caller) -> Result<TaskPage, Failure> {
        let limit = request.limit.unwrap_or(limits::PAGE_MAX).clamp(1, limits::PAGE_MAX);
        let is_wanted = |(_, entry): &(TaskId, &Entry)| {
            is_visible(entry, caller)
                && request.state.is_none_or(|state| state == entry.state())
                && request.namespace.as_ref().is_none_or(|name| *name == entry.needs.namespace)
        };
        self.linearizable(|state| {
            let mut wanted =
                state.tasks().after(request.after.unwrap_or_default()).filter(is_wanted);
            let page = wanted.by_ref().take(limit);
            let items: Vec<_> = page.map(|(id, entry)| task_info(state, id, entry)).collect();
            TaskPage { next: wanted.next().and(items.last()).map(|last| last.id), items }
        })
        .await
    }
}

impl Handles<ops::TaskItems, Caller> for Context {
    async fn handle(&self, request: TaskItemsRequest, caller: Caller) -> Result<ItemPage, Failure> {
        self.linearizable(|state| {
            let task = &find(state, request.id, caller)?.task;
            let mut rest = (0..).zip(task.visible_items()).skip(request.from as usize);
            let page = rest.by_ref().take(limits::PAGE_MAX);
            Ok(ItemPage {
                items: page.map(|(number, item)| item_info(state, task, number, item)).collect(),
                list: task.spec.fan_out.as_ref().map(|fan_out| fan_out.list.clone()),
                next: rest.next().map(|(number, _)| number),
            })
        })
        .await?
    }
}

impl Handles<ops::TaskExplain, Caller> for Context {
    async fn handle(
        &self,
        TaskRequest { id }: TaskRequest,
        caller: Caller,
    ) -> Result<Explanation, Failure> {
        find_task(self, id, caller, |_| ()).await?;
        survey(self).await?.explain(id).map_err(refused)
    }
}

impl Handles<ops::TaskKinds, Caller> for Context {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<KindList, Failure> {
        Ok(KindList { items: survey(self).await?.kinds() })
    }
}
