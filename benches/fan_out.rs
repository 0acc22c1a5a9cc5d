//! Fan-outs that store one result per item, on 1 master and 2 workers, compared with Ray, Dask and `xargs`.
//!
//! Inputs and results have 2 replicas. A run is timed from its submission until it has succeeded. Adding the inputs and
//! verifying the results are not timed.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use ipfs_kit_client::Client;
use ipfs_kit_core::ops::{TaskItems, TaskItemsRequest, TaskRun, TaskWait, TaskWaitRequest};
use ipfs_kit_core::task::row::TaskState;
use ipfs_kit_core::task::spec::{Kind, Step, TaskSpec};
use ipfs_kit_launcher::peak_bytes;

use crate::Scale;
use crate::figure::{Figure, Goal};
use crate::program::{Node, Program};

mod inputs;
mod peers;

use inputs::{FIRST_ROW, Inputs, SHELL};

const WARM_UP_ITEMS: u64 = 200;
const ITEMS: u64 = 10_000;
const LARGE_ITEMS: u64 = 100_000;
const REPLICAS: u16 = 2;
const TIMEOUT: Duration = Duration::from_secs(1_800);

struct Cluster<'a> {
    /// Receives the submissions.
    master: &'a Node,
    /// Adds inputs and downloads results, so that neither counts towards the master's memory.
    worker: &'a Node,
    /// The most pins that one fan-out has left behind.
    pins_max: usize,
}

/// A fan-out that has succeeded.
struct Run {
    seconds: f64,
    /// Items that were not reused.
    executed: usize,
    result: String,
}

impl Run {
    fn rate(&self) -> f64 {
        self.executed as f64 / self.seconds
    }
}

/// The rows of Ray and Dask are omitted if they are not installed.
pub fn fan_out(program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let mut inputs = Inputs::generate("base", scale.of(ITEMS))?;
    let ray = peers::python_rate("ray", &inputs)?;
    let dask = peers::python_rate("dask", &inputs)?;
    let xargs = peers::xargs_rate(&inputs)?;

    let directory = tempfile::tempdir()?;
    let program = program.with("IPFS_KIT_TASKS_PROGRAMS", SHELL);
    let nodes = program.cluster(directory.path(), (1, 2, 0))?;
    let mut cluster = Cluster { master: &nodes[0], worker: &nodes[1], pins_max: 0 };
    cluster.analyze(&Inputs::generate("warm-up", scale.of(WARM_UP_ITEMS))?)?;
    let first = cluster.analyze(&inputs)?;
    let exec = cluster.exec(&inputs)?;
    let changed = inputs.change_one_percent()? as f64;
    let rerun = cluster.analyze(&inputs)?;
    let large = cluster.analyze(&Inputs::generate("large", scale.of(LARGE_ITEMS))?)?;
    let peak_mb = peak_bytes(cluster.master.pid())? as f64 / 1e6;

    let mut figures = vec![figure("analyze", first.rate(), "items/s", &[])];
    figures.extend(ray.map(|rate| compared("vs_ray", &first, rate, &[Goal::Ratio(2.0)])));
    figures.extend(dask.map(|rate| compared("vs_dask", &first, rate, &[])));
    let only_changed = [Goal::AtLeast(changed), Goal::AtMost(changed)];
    figures.extend([
        compared("exec_vs_xargs", &exec, xargs, &[Goal::Ratio(0.5)]),
        compared("10x_items", &large, first.rate(), &[Goal::Ratio(0.8)]),
        figure("master_peak", peak_mb, "MB", &[Goal::AtMost(300.0)]),
        figure("pins_left", cluster.pins_max as f64, "pins", &[Goal::AtMost(4.0)]),
        figure("rerun_time", 100.0 * rerun.seconds / first.seconds, "%", &[Goal::AtMost(5.0)]),
        figure("rerun_items", rerun.executed as f64, "items", &only_changed),
    ]);
    Ok(figures)
}

fn figure(name: &str, value: f64, unit: &'static str, goals: &[Goal]) -> Figure {
    Figure { name: format!("fan_out_{name}"), value, unit, limit: None, goals: goals.to_vec() }
}

fn compared(name: &str, run: &Run, baseline: f64, goals: &[Goal]) -> Figure {
    Figure { limit: Some(baseline), ..figure(name, run.rate(), "items/s", goals) }
}

impl Cluster<'_> {
    fn analyze(&mut self, inputs: &Inputs) -> Result<Run> {
        self.run(Step::of(Kind::Analyze, &[]), inputs, |results| {
            inputs.verify_analyses(|file| results.join(&file.path).join("analysis.jsonl"))
        })
    }

    fn exec(&mut self, inputs: &Inputs) -> Result<Run> {
        let step = Step::of(Kind::Exec, &["-c", FIRST_ROW, "sh", "inputs/*/*"]);
        self.run(Step { program: "sh".to_owned(), ..step }, inputs, |results| {
            inputs.verify_first_rows(|file| results.join(&file.path).join(&file.name))
        })
    }

    fn run(
        &mut self,
        step: Step,
        inputs: &Inputs,
        verify: impl FnOnce(&Path) -> Result<()>,
    ) -> Result<Run> {
        let root = self.worker.add(inputs.path(), &["--replicas", &REPLICAS.to_string()])?;
        let mut spec = TaskSpec { each: vec![root], ..TaskSpec::of(step) };
        spec.results.replicas = Some(REPLICAS);
        let pins_before = self.pins()?;
        // Otherwise the nodes' syncs would also pay for the files that the benchmark wrote.
        rustix::fs::sync();

        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let run = runtime.block_on(measure(&self.master.folder, &spec))?;
        eprintln!("{}: {} items ran in {:.2} s", spec.run.kind, run.executed, run.seconds);

        let directory = tempfile::tempdir()?;
        let results = directory.path().join("results");
        self.worker.run(&["get", &run.result, "--to", &results.to_string_lossy()])?;
        verify(&results)?;
        let pins_left = self.pins()?.difference(&pins_before).count();
        self.pins_max = self.pins_max.max(pins_left);
        Ok(run)
    }

    fn pins(&self) -> Result<BTreeSet<String>> {
        let listing = self.master.json(&["pin", "ls", "--all"])?;
        let pins = listing.as_array().context("pin ls did not print a list")?;
        Ok(pins.iter().map(|pin| pin["cid"].to_string()).collect())
    }
}

async fn measure(data_directory: &Path, spec: &TaskSpec) -> Result<Run> {
    let client = Client::of_folder(data_directory)?;
    let started = Instant::now();
    let id = client.run::<TaskRun>(spec).await?.id;
    let request = TaskWaitRequest { id, after: None, within_ms: 10_000 };
    let task = loop {
        let task = client.run::<TaskWait>(&request).await?;
        if task.state.is_final() || task.failed > 0 || started.elapsed() > TIMEOUT {
            break task;
        }
    };
    let seconds = started.elapsed().as_secs_f64();
    ensure!(task.state == TaskState::Succeeded, "the fan-out did not succeed: {task:?}");
    let result = task.result.context("the fan-out has no result directory")?.to_string();

    let (mut executed, mut next) = (0, Some(0));
    while let Some(from) = next {
        let page = client.run::<TaskItems>(&TaskItemsRequest { id, from }).await?;
        executed += page.items.iter().filter(|item| item.attempts > 0).count();
        next = page.next;
    }
    Ok(Run { seconds, executed, result })
}
