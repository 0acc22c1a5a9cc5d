//! The example word count with `exec`, `wasm` and `kit.map`, while a worker and then the leader are killed. The counts
//! must be exact, and both kills must happen while the fan-out is in progress.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use ipfs_kit_cli::local_cluster::{LocalCluster, SHAPE, Timing};
use ipfs_kit_cli::task::watch::{failure, patiently};
use ipfs_kit_client::Client;
use ipfs_kit_core::ops::{
    ByteRange, TaskInfo, TaskLs, TaskLsRequest, TaskRun, TaskWait, TaskWaitRequest,
};
use ipfs_kit_core::task::TaskId;
use ipfs_kit_core::task::spec::{Kind, Step, TaskSpec};
use ipfs_kit_launcher::without_settings;
use serde_json::json;
use tokio::process::{Child, Command};
use tokio::time::Instant;

use crate::cluster::{plain, start, up, with_cluster};
use crate::rng::Rng;

/// The time limit of each stage of a count.
const WITHIN: Duration = Duration::from_secs(600);
const POLL_MS: u64 = 50;
/// Enough files to leave seconds of work after the last kill. WebAssembly and Python take longer per item.
const NATIVE_FILES: u32 = 10_000;
const WASM_FILES: u32 = 3_000;
const MAP_FILES: u32 = 1_000;
const MAP_SCRIPT: &str = include_str!("../../examples/wordcount/map.py");
/// The name that the script gives its task.
const MAP_TASK: &str = "wordcount";

/// What a run does.
#[derive(clap::Args)]
pub struct Plan {
    /// The ipfs-kit binary; for --module, ipfs-kit-wasm must be in the same directory
    #[arg(long, value_name = "FILE")]
    binary: PathBuf,
    /// Count with exec and this native program
    #[arg(long, value_name = "FILE", required_unless_present_any = ["module", "python"])]
    native: Option<PathBuf>,
    /// Count with wasm and this module
    #[arg(long, value_name = "FILE")]
    module: Option<PathBuf>,
    /// Count with kit.map and this interpreter, which must have the ipfskit wheel installed
    #[arg(long, value_name = "FILE")]
    python: Option<PathBuf>,
    /// Number of files; by default 10000 for exec, 3000 for wasm and 1000 for kit.map
    #[arg(long, value_parser = clap::value_parser!(u32).range(10..=100_000))]
    files: Option<u32>,
}

/// How a count is submitted.
enum Method<'a> {
    /// As a fan-out with a reduce step, of this kind and program.
    Task(Kind, String),
    /// By `kit.map` in this interpreter.
    Map(&'a Path),
}

/// Fails unless every count is exact.
pub async fn run(plan: Plan) -> Result<bool> {
    let runtime = plan.binary.canonicalize().context("--binary")?.with_file_name("ipfs-kit-wasm");
    ensure!(plan.module.is_none() || runtime.is_file(), "{} is missing", runtime.display());
    with_cluster(plan.binary.clone(), async |cluster| count_all(&plan, cluster).await).await?;
    Ok(true)
}

async fn count_all(plan: &Plan, cluster: &mut LocalCluster) -> Result<()> {
    allow_programs(plan, cluster).await?;
    start(cluster, &SHAPE, Timing::Brisk).await?;
    let submitter = cluster.find("worker-3").context("no third worker")?;
    if let Some(native) = &plan.native {
        let name = native.file_name().context("the program has no name")?.to_string_lossy();
        let method = Method::Task(Kind::Exec, name.into_owned());
        count(cluster, submitter, method, plan.files.unwrap_or(NATIVE_FILES)).await?;
    }
    if let Some(module) = &plan.module {
        let client = cluster.client(submitter).map_err(plain)?;
        let module = add(&client, &std::path::absolute(module)?).await?;
        let method = Method::Task(Kind::Wasm, module);
        count(cluster, submitter, method, plan.files.unwrap_or(WASM_FILES)).await?;
    }
    if let Some(python) = &plan.python {
        count(cluster, submitter, Method::Map(python), plan.files.unwrap_or(MAP_FILES)).await?;
    }
    Ok(())
}

async fn allow_programs(plan: &Plan, cluster: &mut LocalCluster) -> Result<()> {
    let mut programs = Vec::new();
    for program in plan.native.iter().chain(&plan.python) {
        programs.push(std::path::absolute(program)?.to_string_lossy().into_owned());
    }
    if !programs.is_empty() {
        cluster.set("tasks.programs", &programs.join(","));
    }
    if let Some(python) = &plan.python {
        let script = "import ipfs_kit, sys; print(*{sys.prefix, sys.base_prefix}, sep=',')";
        let prefixes = output_of(spawn_python(python, script, &[])?).await?;
        cluster.set("tasks.readable", prefixes.trim());
    }
    Ok(())
}

async fn count(
    cluster: &mut LocalCluster,
    submitter: usize,
    method: Method<'_>,
    files: u32,
) -> Result<()> {
    let client = cluster.client(submitter).map_err(plain)?;
    let name = match &method {
        Method::Task(kind, _) => kind.to_string(),
        Method::Map(_) => "kit.map".to_owned(),
    };
    let texts = cluster.path().join(&name);
    let expected = write_texts(&texts, files, &mut Rng::new(0, &name))?;
    let root = add(&client, &texts).await?;
    println!("{name}: counting the words of {files} files");
    let begun = Instant::now();
    let (id, caller) = match method {
        Method::Task(kind, program) => {
            let step = |verb| Step { program: program.clone(), ..Step::of(kind, &[verb]) };
            let mut spec = TaskSpec { reduce: Some(step("reduce")), ..TaskSpec::of(step("map")) };
            (spec.each, spec.timeouts.lease_ms) = (vec![root], 5_000);
            (client.run::<TaskRun>(&spec).await?.id, None)
        }
        Method::Map(python) => {
            let directory = cluster.nodes()[submitter].folder().to_string_lossy();
            let mut caller = spawn_python(python, MAP_SCRIPT, &[&directory, &root])?;
            (task_of(&client, &mut caller).await?, Some(caller))
        }
    };

    reach(&client, id, files / 5).await?;
    let worker = kill(cluster, &client, id, files, "worker-1").await?;
    reach(&client, id, files * 2 / 5).await?;
    let members = cluster.members().await.map_err(plain)?;
    let leader = members.items.iter().find(|node| node.leader).context("there is no leader")?;
    let leader = kill(cluster, &client, id, files, &leader.name).await?;

    if let Some(caller) = caller {
        ensure!(output_of(caller).await? == expected, "kit.map returned wrong counts");
    } else {
        let result = reach(&client, id, u32::MAX).await?.result.context("there is no result")?;
        let counts = client.cat(&format!("{result}/counts.tsv"), ByteRange::default()).await?;
        ensure!(counts.whole().await? == expected.as_bytes(), "{result} has wrong counts");
    }
    let seconds = begun.elapsed().as_secs_f64();
    println!("{name}: all {} counts are exact after {seconds:.1} s", expected.lines().count());
    for at in [leader, worker] {
        up(cluster, at).await?;
    }
    Ok(())
}

/// Kills a node and returns its index. Fails unless a quarter of the items was unfinished just before, and some still
/// are afterwards. The latter is not enough, because a killed worker's items stay unfinished until their leases expire.
async fn kill(
    cluster: &mut LocalCluster,
    client: &Client,
    id: TaskId,
    files: u32,
    name: &str,
) -> Result<usize> {
    let victim = cluster.find(name).with_context(|| format!("there is no node {name}"))?;
    let before = reach(client, id, 0).await?.succeeded;
    cluster.kill(victim).await.map_err(plain)?;
    let after = reach(client, id, 0).await?.succeeded;
    println!("killed {name}: {before} items had succeeded before, and {after} afterwards");
    ensure!(before <= files * 3 / 4 && after < files, "{name} was killed too late; raise --files");
    Ok(victim)
}

/// Uses isolated mode, so that only the installed package can be imported.
fn spawn_python(python: &Path, script: &str, args: &[&str]) -> Result<Child> {
    let mut command = Command::from(without_settings(python));
    command.args(["-I", "-c", script]).args(args).stdin(Stdio::null()).stdout(Stdio::piped());
    command.kill_on_drop(true).spawn().with_context(|| format!("can't run {}", python.display()))
}

async fn output_of(python: Child) -> Result<String> {
    let finished = tokio::time::timeout(WITHIN, python.wait_with_output()).await;
    let output = finished.context("Python timed out")??;
    ensure!(output.status.success(), "Python failed: {}", output.status);
    Ok(String::from_utf8(output.stdout)?)
}

/// Waits until the script has submitted its task.
async fn task_of(client: &Client, caller: &mut Child) -> Result<TaskId> {
    let begun = Instant::now();
    while begun.elapsed() < WITHIN {
        let page = patiently::<TaskLs>(client, &TaskLsRequest::default()).await.map_err(plain)?;
        if let Some(task) = page.items.iter().find(|task| task.name == MAP_TASK) {
            return Ok(task.id);
        }
        if let Some(status) = caller.try_wait()? {
            bail!("Python exited before it submitted a task: {status}");
        }
        tokio::time::sleep(Duration::from_millis(POLL_MS)).await;
    }
    bail!("Python did not submit a task in time")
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
    let (begun, request) =
        (Instant::now(), TaskWaitRequest { id, after: None, within_ms: POLL_MS });
    loop {
        let task = patiently::<TaskWait>(client, &request).await.map_err(plain)?;
        if task.succeeded >= count || task.state.is_final() {
            return failure(&task).map(plain).map_or(Ok(task), Err);
        }
        ensure!(begun.elapsed() < WITHIN, "it does not get on: {task:?}");
    }
}
