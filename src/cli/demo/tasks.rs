//! The workers analyze the files while one of them and then the leader are killed, and every result is compared with
//! that of a run on this side.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ipfs_kit_adapters::jobs;
use ipfs_kit_client::Client;
use ipfs_kit_content::name;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{
    ByteRange, ContentLs, ContentStat, LsRequest, PathRequest, TaskInfo, TaskItems,
    TaskItemsRequest, TaskRun, TaskWait, TaskWaitRequest,
};
use ipfs_kit_core::pin::ContentKind;
use ipfs_kit_core::task::TaskId;
use ipfs_kit_core::task::job::JobLimits;
use ipfs_kit_core::task::spec::{Input, Kind, Step, TaskSpec};
use ipfs_kit_executor::{INPUTS, Job, OUTPUT, Pool, Program};
use tokio::time::Instant;

use super::{CliError, LocalCluster, Report, STEP_WITHIN, Story, blocking, leader_of, round};
use crate::task::watch::{failure, patiently};

/// Files of the short form, and the largest of them.
const SOME_FILES: usize = 100;
const SOME_BYTES_MAX: u64 = 16 << 20;
/// What `analyze` writes.
const ANALYSIS: &str = "analysis.jsonl";

pub(super) async fn analyze(
    story: &Story,
    cluster: &mut LocalCluster,
    (source, root): (&Path, &Cid),
    is_long: bool,
    report: &mut Report,
) -> Result<(), CliError> {
    let client = cluster.client(cluster.find("worker-3").unwrap_or(0))?;
    let files = files(&client, root, is_long).await?;
    let Some(largest) = files.iter().map(|(_, bytes)| *bytes).max() else {
        story.say("there is no file to analyze");
        report.tasks_ok = true;
        return Ok(());
    };
    let count = files.len() as u32;
    let mut spec = TaskSpec::of(Step::of(Kind::Analyze, &[]));
    spec.each = if is_long {
        vec![root.to_string()]
    } else {
        files.into_iter().map(|(path, _)| path).collect()
    };
    (spec.limits.disk_bytes, spec.limits.memory_bytes) = (largest + (1 << 20), 128 << 20);
    (spec.results.replicas, spec.timeouts.lease_ms) = (Some(2), 5_000);
    let begun = Instant::now();
    let id = client.run::<TaskRun>(&spec).await?.id;
    story.say(&format!("task {id} analyzes {count} files on three workers"));

    let worker = cluster.find("worker-1").unwrap_or(0);
    // Early, because a few batches finish the short form.
    let done = reach(&client, id, count.div_ceil(100)).await?.succeeded;
    story.say(&format!("kill -9 worker-1, after {done} files"));
    cluster.kill(worker).await?;
    let done = reach(&client, id, count.div_ceil(50)).await?.succeeded;
    let leader = leader_of(cluster).await?;
    story.say(&format!("kill -9 {}, the leader, after {done} files", cluster.nodes()[leader].name));
    cluster.kill(leader).await?;
    if is_long {
        // The worker's leases run out. In the short form it is back before, and gives them up.
        reach(&client, id, count).await?;
    }
    for at in [worker, leader] {
        cluster.spawn(at)?;
        cluster.wait_ready(at).await?;
    }
    report.tasks = reach(&client, id, u32::MAX).await?.succeeded;
    report.tasks_per_s = round(f64::from(count) / begun.elapsed().as_secs_f64());
    let (equal, repeated) = compare(&client, id, source, cluster.path()).await?;
    report.tasks_ok = report.tasks == count && equal == count;
    story.say(&format!(
        "{} results, {} per second; {repeated} files were started twice; {equal} match a local run",
        report.tasks, report.tasks_per_s
    ));
    Ok(())
}

/// Paths and sizes of all files, or of the first small ones whose names are no patterns.
async fn files(client: &Client, root: &Cid, all: bool) -> Result<Vec<(String, u64)>, CliError> {
    let top = client.run::<ContentStat>(&PathRequest { path: root.to_string() }).await?;
    let (mut files, mut open) = (Vec::new(), vec![(root.to_string(), top)]);
    while let Some((path, entry)) = open.pop().filter(|_| all || files.len() < SOME_FILES) {
        let mut skip = (entry.kind == ContentKind::Directory).then_some(0);
        while skip.is_some() {
            let request = LsRequest { path: path.clone(), skip, limit: None, names_only: false };
            let page = client.run::<ContentLs>(&request).await?;
            open.extend(page.items.into_iter().map(|one| (format!("{path}/{}", one.name), one)));
            skip = page.next;
        }
        let bytes = entry.size_bytes.unwrap_or_default();
        if entry.kind == ContentKind::File
            && (all || bytes <= SOME_BYTES_MAX && !path.contains(['*', '?']))
        {
            files.push((path, bytes));
        }
    }
    Ok(files)
}

/// Waits until so many items have succeeded, or the task has ended.
async fn reach(client: &Client, id: TaskId, count: u32) -> Result<TaskInfo, CliError> {
    let mut request = TaskWaitRequest { id, after: Some(0), within_ms: 1_000 };
    let mut moved = Instant::now();
    while moved.elapsed() < STEP_WITHIN {
        let task = patiently::<TaskWait>(client, &request).await?;
        if task.succeeded >= count || task.state.is_final() {
            return failure(&task).map_or(Ok(task), Err);
        }
        if request.after.replace(task.revision) != Some(task.revision) {
            moved = Instant::now();
        }
    }
    Err(CliError::new(Code::Timeout, format!("task {id} is making no progress")))
}

/// How many results equal those of a local run, and how many items were begun more than once.
async fn compare(
    client: &Client,
    id: TaskId,
    source: &Path,
    place: &Path,
) -> Result<(u32, u32), CliError> {
    let read = async |path: String| client.cat(&path, ByteRange::default()).await?.whole().await;
    let failed = |error: &(dyn std::error::Error + 'static)| {
        CliError::new(Code::Verify, "cannot compare the results").because(error)
    };
    let (pool, mut paths) = (Arc::new(jobs::pool()), Vec::<String>::new());
    let (mut equal, mut repeated, mut next) = (0, 0, Some(0));
    while let Some(from) = next {
        let page = patiently::<TaskItems>(client, &TaskItemsRequest { id, from }).await?;
        if let Some(list) = page.list.filter(|_| from == 0) {
            paths =
                serde_json::from_slice(&read(list.to_string()).await?).map_err(|e| failed(&e))?;
        }
        for (item, path) in page.items.iter().zip(paths.iter().skip(from as usize).cloned()) {
            let Some(result) = &item.result else { continue };
            let (pool, source, place) = (Arc::clone(&pool), source.to_owned(), place.to_owned());
            let local = blocking(move || run_here(&pool, &path, &source, &place)).await?;
            equal += u32::from(
                local.map_err(|e| failed(&e))? == read(format!("{result}/{ANALYSIS}")).await?,
            );
            repeated += u32::from(item.attempts > 1);
        }
        next = page.next;
    }
    Ok((equal, repeated))
}

/// Analyzes the file that was added at a path, without the cluster.
fn run_here(pool: &Pool, path: &str, source: &Path, place: &Path) -> std::io::Result<Vec<u8>> {
    let input = Input::parse(0, path).ok_or(std::io::ErrorKind::InvalidInput)?;
    let below: PathBuf =
        input.name.split('/').map(|part| OsString::from_vec(name::parse(part))).collect();
    let folder = tempfile::tempdir_in(place)?;
    let copy = folder.path().join(INPUTS).join(&below);
    copy.parent().map(std::fs::create_dir_all).transpose()?;
    std::fs::copy(if path.contains('/') { source.join(below) } else { source.to_owned() }, copy)?;
    let (program, limits) = (Program::Analyze, JobLimits::default());
    let job =
        Job { program, args: Vec::new(), folder: folder.path().to_owned(), limits, gpus: None };
    pool.run(&job, &|| false, &mut |_| {}).map_err(std::io::Error::other)?;
    std::fs::read(folder.path().join(OUTPUT).join(ANALYSIS))
}
