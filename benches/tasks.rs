//! Tasks through Raft, on 3 masters and 3 workers.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use ipfs_kit_client::Client;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::ops::{
    CidRequest, PinStatus, TaskItems, TaskItemsRequest, TaskLs, TaskLsRequest, TaskRun, TaskWait,
    TaskWaitRequest, TasksSubmit, TasksSubmitRequest,
};
use ipfs_kit_core::task::TaskId;
use ipfs_kit_core::task::job::{CHILD_VERB, JobLimits};
use ipfs_kit_core::task::row::TaskState;
use ipfs_kit_core::task::spec::{Kind, Step, TaskSpec};
use ipfs_kit_executor::{INPUTS, Job, Pool};

use crate::commit::UNBOUNDED;
use crate::figure::{Figure, Goal, nearest_rank};
use crate::load::{Ask, Load};
use crate::program::{Node, Program, leader_and_other};
use crate::{Scale, sample};

/// Tasks of one submission.
const BATCH: u64 = 1_000;
/// Submissions for the rate, and for the spread.
const BATCHES: u64 = 100;
const BURST: u64 = 10;
/// Single tasks, and single children.
const SINGLES: u64 = 100;
/// Between two of them, so that each finds everything idle.
const REST: Duration = Duration::from_millis(60);
const DONE_WITHIN: Duration = Duration::from_secs(300);

fn noop() -> TaskSpec {
    TaskSpec::of(Step::of(Kind::Noop, &[]))
}

/// The limit of the rate is the pins that the same cluster commits in a second.
pub fn tasks(program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let place = tempfile::tempdir()?;
    let child = child_ms(program, place.path(), scale.of(SINGLES))?;
    let nodes = program.cluster(place.path(), (3, 3, 0))?;
    let leader = &nodes[leader_and_other(&nodes)?.0];
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let client = Client::of_folder(&leader.folder)?;
        let start = start_ms(&client, scale.of(SINGLES)).await?;
        let (near, elsewhere) = locality(&client, leader, place.path()).await?;
        let first = bulk(&client, BURST).await?;
        let counts = by_worker(&client, (first.0..first.0 + BURST * BATCH).map(TaskId)).await?;
        let even = (BURST * BATCH) as f64 / 3.0;
        let spread = counts.values().map(|count| (count / even - 1.0).abs()).fold(0.0, f64::max);
        let begun = Instant::now();
        bulk(&client, scale.of(BATCHES)).await?;
        let rate = (scale.of(BATCHES) * BATCH) as f64 / begun.elapsed().as_secs_f64();
        let limit =
            Load::on(leader, Ask::Add, 7, scale.of(BATCHES) * BATCH, UNBOUNDED)?.in_process()?;
        Ok(vec![
            Figure::new("tasks", rate, "/s").goal(Goal::AtLeast(10_000.0)).limit(limit),
            Figure::new("tasks_spread", spread * 100.0, "%").goal(Goal::AtMost(10.0)),
            Figure::new("tasks_start_p50", start, "ms").goal(Goal::AtMost(20.0)),
            Figure::new("tasks_child_p50", child, "ms").goal(Goal::AtMost(5.0)),
            Figure::new("tasks_near_data", near, "%").goal(Goal::AtLeast(95.0)),
            Figure::new("tasks_spilled_over", elsewhere, "%").goal(Goal::AtLeast(25.0)),
        ])
    })
}

/// Waits until a task has got so far.
async fn reach(client: &Client, id: TaskId, state: TaskState) -> Result<()> {
    let (begun, after) = (Instant::now(), (!state.is_final()).then_some(0));
    let mut request = TaskWaitRequest { id, after, within_ms: 10_000 };
    loop {
        let task = client.run::<TaskWait>(&request).await?;
        ensure!(task.state <= TaskState::Succeeded && begun.elapsed() < DONE_WITHIN, "{task:?}");
        if task.state >= state {
            return Ok(());
        }
        request.after = after.and(Some(task.revision));
    }
}

/// Submits batches, waits until all have succeeded, and returns the first task.
async fn bulk(client: &Client, batches: u64) -> Result<TaskId> {
    let request = TasksSubmitRequest { tasks: vec![noop(); BATCH as usize], manifest: None };
    let first = client.run::<TasksSubmit>(&request).await?.id;
    for _ in 1..batches {
        client.run::<TasksSubmit>(&request).await?;
    }
    reach(client, TaskId(first.0 + batches * BATCH - 1), TaskState::Succeeded).await?;
    for state in [TaskState::Queued, TaskState::Leased, TaskState::Running, TaskState::Failed] {
        let left = TaskLsRequest { state: Some(state), limit: Some(1), ..TaskLsRequest::default() };
        while let Some(task) = client.run::<TaskLs>(&left).await?.items.first() {
            reach(client, task.id, TaskState::Succeeded).await?;
        }
    }
    Ok(first)
}

async fn by_worker(
    client: &Client,
    tasks: impl Iterator<Item = TaskId>,
) -> Result<BTreeMap<NodeId, f64>> {
    let mut counts = BTreeMap::new();
    for id in tasks {
        for item in client.run::<TaskItems>(&TaskItemsRequest { id, from: 0 }).await?.items {
            *counts.entry(item.node.context("an item ran nowhere")?).or_default() += 1.0;
        }
    }
    Ok(counts)
}

/// From before the submission until its user has heard that it runs.
async fn start_ms(client: &Client, count: u64) -> Result<f64> {
    let mut times_ms = Vec::new();
    for _ in 0..count {
        let begun = Instant::now();
        reach(client, client.run::<TaskRun>(&noop()).await?.id, TaskState::Running).await?;
        times_ms.push(begun.elapsed().as_secs_f64() * 1e3);
        tokio::time::sleep(REST).await;
    }
    Ok(nearest_rank(&times_ms, 50))
}

/// Percent of the items that run on their only holder while it has room for all, and of those that run elsewhere when
/// it has not.
async fn locality(client: &Client, leader: &Node, place: &Path) -> Result<(f64, f64)> {
    let files = place.join("files");
    sample::folder(&files, 1, SINGLES, 4096)?;
    let root = leader.add(&files, &["--replicas", "1"])?;
    let pin = client.run::<PinStatus>(&CidRequest { cid: root.parse()? }).await?;
    let holder = pin.replicas.first().context("nobody holds the inputs")?.node;
    let near = async |cpu_millis| -> Result<f64> {
        let mut spec = TaskSpec::of(Step::of(Kind::Retrieve, &[]));
        (spec.each, spec.schedule.cpu_millis) = (vec![root.clone()], Some(cpu_millis));
        let id = client.run::<TaskRun>(&spec).await?.id;
        reach(client, id, TaskState::Succeeded).await?;
        let counts = by_worker(client, [id].into_iter()).await?;
        Ok(counts.get(&holder).unwrap_or(&0.0) * 100.0 / counts.values().sum::<f64>())
    };
    Ok((near(10).await?, 100.0 - near(1_000).await?))
}

/// A whole job with nothing to do in a child from the pool, which is more than its start.
fn child_ms(program: &Program, place: &Path, count: u64) -> Result<f64> {
    let pool = Pool::new(program.binary().to_owned(), vec![CHILD_VERB.to_owned()], 2);
    let timed = |_| {
        let folder = tempfile::tempdir_in(place)?;
        std::fs::create_dir(folder.path().join(INPUTS))?;
        std::fs::write(folder.path().join(INPUTS).join("empty"), "")?;
        let (program, limits) = (ipfs_kit_executor::Program::Analyze, JobLimits::default());
        let job =
            Job { program, args: Vec::new(), folder: folder.path().to_owned(), limits, gpus: None };
        std::thread::sleep(REST);
        let begun = Instant::now();
        pool.run(&job, &|| false, &mut |_| {})?;
        Ok(begun.elapsed().as_secs_f64() * 1e3)
    };
    Ok(nearest_rank(&(0..count).map(timed).collect::<Result<Vec<f64>>>()?, 50))
}
