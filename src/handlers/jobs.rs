//! A job on its worker: fetch the inputs, run, store the result and the log.

pub mod batch;
mod directories;
mod in_node;
mod inputs;
mod merge;
mod outputs;
mod slot;

use std::time::Duration;

use futures_util::FutureExt;
use ipfs_kit_actors::api::{AddOptions, Failure, ImportSource};
use ipfs_kit_actors::ports::jobs::{JobControl, Launch, Program};
use ipfs_kit_actors::tasks::runner::Job;
use ipfs_kit_core::access::task_owner;
use ipfs_kit_core::claim::Source;
use ipfs_kit_core::error_code::{Class, Code, Reason};
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::{CidRequest, PinStatus};
use ipfs_kit_core::task::job::{FailureClass, JobFailure};
use ipfs_kit_core::task::messages::{Ending, TaskResult, Work};
use ipfs_kit_core::task::shared_claim_name;
use ipfs_kit_core::task::spec::{Kind, Step, TaskSpec};

use crate::adding::{import, keep_imported};
use crate::jobs::in_node::run_in_node;
use crate::jobs::inputs::fill_folder;
use crate::private::{is_default, own_audience};
use crate::small_files::{OneFile, load_list, read_small, store, unwatched};
use crate::{Caller, Context, Privacy};

/// How long the log of a job that was stopped may take to be stored: somebody may wait to start it again.
const LAST_LOG_WITHIN: Duration = Duration::from_secs(2);

/// What a run has made.
type Output = Option<Box<dyn ImportSource>>;

/// Whose fault a failed operation is. A missing block may be on a member that comes back.
fn classed(failure: Failure) -> JobFailure {
    let is_content =
        [Code::Content, Code::NotUnixfs, Code::Quota].iter().any(|code| failure.code == *code);
    let is_users = is_content
        || failure.reason == Some(Reason::NoSuchPath)
        || matches!(failure.code.class(), Class::Usage | Class::Role);
    let class = if is_users { FailureClass::User } else { FailureClass::Transient };
    JobFailure::new(class, failure.message)
}

/// A stage that ends with its lease or its time.
async fn stage<T>(
    job: &Job,
    (what, within_ms): (&str, u64),
    stage: impl Future<Output = Result<T, JobFailure>>,
) -> Result<T, JobFailure> {
    let late =
        |_| JobFailure::new(FailureClass::Transient, format!("{what} took over {within_ms} ms"));
    tokio::select! {
        biased;
        () = job.control.stopped() => Err(stopped()),
        done = tokio::time::timeout(Duration::from_millis(within_ms), stage) => done.map_err(late)?,
    }
}

/// Storing that ends with its time, or shortly after its job was stopped.
async fn unless_given_up<T>(
    control: &JobControl,
    spec: &TaskSpec,
    store: impl Future<Output = Result<T, Failure>>,
) -> Result<T, JobFailure> {
    let given_up = async {
        let within = Duration::from_millis(spec.timeouts.publish_ms);
        if tokio::time::timeout(within, control.stopped()).await.is_err() {
            return JobFailure::new(FailureClass::Transient, "timed out");
        }
        tokio::time::sleep(LAST_LOG_WITHIN).await;
        stopped()
    };
    tokio::select! {
        biased;
        stored = store => stored.map_err(|it| if control.may_run() { classed(it) } else { stopped() }),
        failure = given_up => Err(failure),
    }
}

fn lose_log(ending: &mut Ending, cause: &JobFailure) {
    let reason = format!("{}: {}", Ending::LOG_NOT_STORED, cause.reason);
    tracing::warn!("{reason}");
    // An earlier failure keeps its class, but must not hide that the log is gone.
    ending.failure = Some(match ending.failure.take() {
        Some(first) => JobFailure::new(first.class, format!("{reason}; {}", first.reason)),
        None => JobFailure::new(cause.class, reason),
    });
}

pub(crate) fn runs_in_child(step: &Step) -> bool {
    step.kind.is_child() && !(step.kind == Kind::Analyze && step.args == ["dag"])
}

fn stopped() -> JobFailure {
    JobFailure::new(
        FailureClass::NodeLost,
        "the job was stopped: it was cancelled or its lease expired",
    )
}

/// For whom a job reads its inputs and claims its outputs. Only a job whose outputs are private reads private content.
fn job_caller(ctx: &Context, work: &Work) -> Caller {
    let results = work.results.iter().any(|(_, result)| match result {
        TaskResult::Whole(cid) => cid.as_ref().is_some_and(Cid::is_private),
        TaskResult::Items(items) => items.iter().any(|(_, cid)| cid.is_private()),
    });
    caller_of(ctx, &work.spec, results || work.spec.names_private_content())
}

fn caller_of(ctx: &Context, spec: &TaskSpec, is_private: bool) -> Caller {
    let namespace = &spec.schedule.namespace;
    let caller = ctx.caller_for(task_owner(namespace).user());
    // That is the namespace of a leecher's callers without a user.
    let may_be_private = namespace.parse::<NodeId>().is_err();
    let is_private = may_be_private && (is_private || is_default(ctx, caller));
    let audience = is_private.then(|| own_audience(ctx, caller)).flatten();
    Caller { privacy: audience.map_or(Privacy::Public, Privacy::Within), ..caller }
}

/// How what a job has made is claimed, under a name that tasks share: any number of them may print the same.
fn claimed(Work { lease, spec, .. }: &Work, what: &str) -> AddOptions {
    let keep_ms = spec.keep_ms(lease.item.number);
    AddOptions {
        name: shared_claim_name(what, keep_ms, spec.results.replicas),
        source: Source::Task,
        // The same CID on every worker, whatever their own settings.
        profile: Some("unixfs-v1-2025".to_owned()),
        chunker: spec.results.chunker.clone(),
        replicas_min: spec.results.replicas,
        replicas_max: spec.results.replicas,
        expires_in_ms: Some(keep_ms),
        ..AddOptions::default()
    }
}

pub async fn do_job(ctx: &Context, job: &Job) -> Ending {
    let (step, mut ending) = (job.work.spec.step(job.work.lease.item.number), Ending::default());
    if step.kind != Kind::Noop {
        // Boxed, so that a job with nothing to do is not as large as one with everything.
        ending.failure = attempt(ctx, job, step, &mut ending).boxed().await.err();
        store_log(ctx, job, &mut ending).boxed().await;
    }
    ending
}

async fn attempt(
    ctx: &Context,
    job: &Job,
    step: &Step,
    ending: &mut Ending,
) -> Result<(), JobFailure> {
    let spec = &job.work.spec;
    let output = if runs_in_child(step) {
        let fetch = async {
            let launch = launch(ctx, &job.work, step).await.map_err(classed)?;
            Ok((launch, fill_folder(ctx, job, None, None).await?.0.folder))
        };
        let fetched = stage(job, ("fetching the inputs", spec.timeouts.start_ms), fetch).await;
        let (launch, folder) = fetched?;
        if !job.control.may_run() {
            return Err(stopped());
        }
        let ran = folder.run(launch, job.control.clone()).await?;
        ending.confinement = Some(ran.confinement);
        ran.output
    } else {
        stage(job, ("running the job", spec.limits.wall_ms), run_in_node(ctx, job, None)).await?
    };
    let Some(output) = output else { return Ok(()) };
    (job.publishing)();
    let store = async { store_result(ctx, &job.work, output).await.map_err(classed) };
    ending.result =
        Some(stage(job, ("storing the result", spec.timeouts.publish_ms), store).await?);
    Ok(())
}

/// Under its task's name, unless it is only for a reduce step.
async fn store_result(
    ctx: &Context,
    work: &Work,
    output: Box<dyn ImportSource>,
) -> Result<Cid, Failure> {
    let (item, mut options) = (work.lease.item, claimed(work, "result"));
    let caller = job_caller(ctx, work);
    unwatched(|events| async move {
        let (imported, flight) = import(ctx, output, &options, &events, caller).await?;
        if work.spec.last_item().is_none_or(|last| last == item.number) {
            options = result_claim(ctx, work, &imported.root).await?;
        }
        keep_imported(ctx, &imported, flight, &options, &events, caller).await
    })
    .await
    .map(|added| added.root)
}

/// Under its task's name, unless very many have claimed the same.
async fn result_claim(ctx: &Context, work: &Work, root: &Cid) -> Result<AddOptions, Failure> {
    let claims = match ctx.ask::<PinStatus>(CidRequest { cid: root.clone() }).await {
        Err(failure) if failure.code == Code::NotFound => 0,
        pin => pin?.claim_count,
    };
    let mut options = claimed(work, "result");
    if claims < limits::TASK_CLAIMS_MAX as u64 {
        options.name = work.lease.item.task.claim_name(&work.spec.name);
    }
    Ok(options)
}

async fn launch(ctx: &Context, work: &Work, step: &Step) -> Result<Launch, Failure> {
    let caller = job_caller(ctx, work);
    let program = match step.kind {
        Kind::Wasm => {
            let (cid, bytes) =
                read_small(ctx, &step.program, limits::TASK_MODULE_BYTES_MAX, caller).await?;
            Program::Wasm(cid, bytes)
        }
        Kind::Exec => Program::Exec(step.program.clone()),
        Kind::Transform => Program::Transform,
        _ => Program::Analyze,
    };
    let args = match &step.args_file {
        Some(file) => load_list(ctx, file, limits::REQUEST_BYTES_MAX, caller).await?,
        None => step.args.clone(),
    };
    Ok(Launch {
        program,
        args,
        limits: work.spec.limits,
        gpus: work.spec.gpus(step),
        has_next: false,
        input: None,
        lease: work.lease,
    })
}

/// What a job prints may be all that it is run for, so it has not succeeded unless that is stored too.
async fn store_log(ctx: &Context, job: &Job, ending: &mut Ending) {
    let bytes = job.control.log(0, usize::MAX);
    if bytes.is_empty() {
        return;
    }
    (job.publishing)();
    let (options, caller) = (claimed(&job.work, "log"), job_caller(ctx, &job.work));
    let store = store(ctx, Box::new(OneFile { name: "", bytes }), options, caller);
    match unless_given_up(&job.control, &job.work.spec, store).await {
        Ok(log) => ending.log = Some(log),
        Err(failure) => lose_log(ending, &failure),
    }
}
