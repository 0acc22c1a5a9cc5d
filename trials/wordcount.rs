//! The word count of the examples, as WebAssembly and as a native program, while a worker and then the leader are
//! killed. Its result has to equal what was written.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use ipfs_kit_cli::local_cluster::{Addresses, LocalCluster, SHAPE, Timing};
use ipfs_kit_cli::task::watch::{failure, patiently};
use ipfs_kit_client::Client;
use ipfs_kit_core::ops::{ByteRange, TaskInfo, TaskRun, TaskWait, TaskWaitRequest};
use ipfs_kit_core::task::TaskId;
use ipfs_kit_core::task::spec::{Kind, Step, TaskSpec};
use serde_json::json;
use tokio::time::Instant;

use crate::ending::end;
use crate::kill::Kill;
use crate::kill_loop::plain;
use crate::rng::Rng;

/// How long a part of the count may take.
const WITHIN: Duration = Duration::from_secs(600);

/// What a run does.
#[derive(clap::Args)]
pub struct Plan {
    /// The program, with ipfs-kit-wasm beside it
    #[arg(long, value_name = "FILE")]
    binary: PathBuf,
    /// The word count as WebAssembly
    #[arg(long, value_name = "FILE")]
    module: PathBuf,
    /// The word count as a native program
    #[arg(long, value_name = "FILE")]
    native: PathBuf,
    /// How many files
    #[arg(long, default_value_t = 1_000)]
    files: u32,
}

/// Says whether both counts are right.
pub async fn run(plan: Plan) -> Result<bool> {
    let mut cluster = LocalCluster::of(plan.binary.clone(), Addresses::Fixed).map_err(plain)?;
    let outcome = both(&plan, &mut cluster).await;
    end(&mut cluster, outcome.is_ok()).await;
    outcome.map(|()| true)
}

async fn both(plan: &Plan, cluster: &mut LocalCluster) -> Result<()> {
    cluster.set("tasks.programs", &std::path::absolute(&plan.native)?.to_string_lossy());
    cluster.start(&SHAPE, Timing::Brisk, &mut |line| println!("{line}")).await.map_err(plain)?;
    let client =
        cluster.client(cluster.find("worker-3").context("no third worker")?).map_err(plain)?;
    let name = plan.native.file_name().context("the program has no name")?.to_string_lossy();
    for (kind, program) in
        [(Kind::Exec, name.into()), (Kind::Wasm, add(&client, &plan.module).await?)]
    {
        let (texts, mut rng) =
            (cluster.path().join(kind.to_string()), Rng::new(kind as u64, "words"));
        let expected = write_texts(&texts, plan.files, &mut rng)?;
        let step = |verb| Step { program: program.clone(), ..Step::of(kind, &[verb]) };
        let mut spec = TaskSpec { reduce: Some(step("reduce")), ..TaskSpec::of(step("map")) };
        (spec.each, spec.timeouts.lease_ms) = (vec![add(&client, &texts).await?], 5_000);
        let begun = Instant::now();
        let id = client.run::<TaskRun>(&spec).await?.id;

        let worker = cluster.find("worker-1").context("no first worker")?;
        let first = reach(&client, id, plan.files / 4).await?.succeeded;
        cluster.kill(worker).await.map_err(plain)?;
        let second = reach(&client, id, plan.files / 2).await?.succeeded;
        let leader = Kill::Leader.victims(cluster, &mut rng).await;
        cluster.kill_at_once(&leader).await.map_err(plain)?;
        let result = reach(&client, id, u32::MAX).await?.result.context("there is no result")?;

        let counts = client.cat(&format!("{result}/counts.tsv"), ByteRange::default()).await?;
        ensure!(counts.whole().await? == expected.as_bytes(), "{result} has other counts");
        println!(
            "{kind}: {} files in {:.1} s, a worker killed after {first}, the leader after {second}; all {} counts are right",
            plan.files,
            begun.elapsed().as_secs_f64(),
            expected.lines().count()
        );
        for at in leader.into_iter().chain([worker]) {
            cluster.spawn(at).map_err(plain)?;
            cluster.wait_ready(at).await.map_err(plain)?;
        }
    }
    Ok(())
}

/// Returns the counts as the example writes them.
fn write_texts(folder: &Path, files: u32, rng: &mut Rng) -> Result<String> {
    std::fs::create_dir(folder)?;
    let mut counts = BTreeMap::<String, u64>::new();
    for file in 0..files {
        let words: Vec<_> =
            (0..rng.within(0..=400)).map(|_| format!("w{}", rng.within(1..=5_000))).collect();
        std::fs::write(folder.join(format!("{file}.txt")), words.join(" "))?;
        words.into_iter().for_each(|word| *counts.entry(word).or_default() += 1);
    }
    Ok(counts.iter().map(|(word, count)| format!("{word}\t{count}\n")).collect())
}

async fn add(client: &Client, path: &Path) -> Result<String> {
    let added = client.call("add", &json!({ "path": path })).await?;
    Ok(added["root"].as_str().context("an add has a root")?.to_owned())
}

/// Waits until so many items have succeeded, or all.
async fn reach(client: &Client, id: TaskId, count: u32) -> Result<TaskInfo> {
    let (begun, request) = (Instant::now(), TaskWaitRequest { id, after: None, within_ms: 100 });
    loop {
        let task = patiently::<TaskWait>(client, &request).await.map_err(plain)?;
        if task.succeeded >= count || task.state.is_final() {
            return failure(&task).map(plain).map_or(Ok(task), Err);
        }
        ensure!(begun.elapsed() < WITHIN, "it does not get on: {task:?}");
    }
}
