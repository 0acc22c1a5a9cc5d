//! What a user asks for.

use std::collections::BTreeSet;
use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::job::JobLimits;
use super::{TaskId, TaskRefusal};
use crate::codec;
use crate::id::Cid;
use crate::limits;

mod encoding;
mod input;
mod kind;

pub use input::{Input, Source};
pub use kind::Kind;

const MINUTE_MS: u64 = 60_000;

/// A task.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Debug)]
#[serde(deny_unknown_fields)]
pub struct TaskSpec {
    /// What is run.
    pub run: Step,
    /// A display name, also given to the claims on its results.
    #[serde(default)]
    pub name: String,
    /// What every item gets: `CID`, `CID/path` or `task:NUMBER`, each optionally after `NAME=`.
    #[serde(default)]
    pub inputs: Vec<String>,
    /// Makes it a fan-out, with an item for each file at or below these paths; `*`, `?` and `**` choose among them.
    #[serde(default)]
    pub each: Vec<String>,
    /// The expansion of `each`; `task.run` fills it in.
    #[serde(default)]
    pub fan_out: Option<FanOut>,
    /// What is run on the results of all items of a fan-out.
    #[serde(default)]
    pub reduce: Option<Step>,
    /// Where it runs and when.
    #[serde(default, with = "encoding")]
    #[schemars(with = "Schedule")]
    pub schedule: Schedule,
    /// Resource limits of each run. Its memory and disk space are reserved on the worker.
    #[serde(default)]
    pub limits: JobLimits,
    /// How long the stages around a run may take.
    #[serde(default)]
    pub timeouts: Timeouts,
    /// How results are stored.
    #[serde(default)]
    pub results: Results,
}

/// A program with its arguments.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Debug)]
#[serde(deny_unknown_fields)]
pub struct Step {
    /// What kind of work it is.
    pub kind: Kind,
    /// For `wasm` the path of the module, for `exec` the name of a program that workers allow.
    #[serde(default)]
    pub program: String,
    /// The arguments.
    #[serde(default)]
    pub args: Vec<String>,
    /// A file with the arguments as a JSON list; `task.run` moves them there if they are over 4 KiB.
    #[serde(default)]
    pub args_file: Option<Cid>,
}

/// The items of a fan-out.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Debug)]
#[serde(deny_unknown_fields)]
pub struct FanOut {
    /// A file with their paths as a JSON list.
    pub list: Cid,
    /// Number of items.
    pub count: u32,
    /// The roots that contain them; workers that hold these are preferred.
    pub roots: Vec<Cid>,
}

/// Where a task runs and when.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Debug)]
#[serde(default, deny_unknown_fields)]
pub struct Schedule {
    /// Namespaces get equal shares of the workers.
    pub namespace: String,
    /// Within a namespace, each point counts as a minute of waiting.
    pub priority: u8,
    /// Thousandths of a CPU to reserve for each run. Default: depends on the kind.
    pub cpu_millis: Option<u32>,
    /// GPUs to reserve for each run of an `exec` step. Default: none.
    #[serde(skip_serializing_if = "encoding::is_zero")]
    pub gpus: u32,
    /// Labels that a worker must have.
    pub labels: BTreeSet<String>,
    /// Maximum concurrent items on one worker.
    pub per_worker: Option<u32>,
    /// How often an item is tried again after a transient failure.
    pub retries: u8,
    /// An item that may have started is never started again, unless somebody asks for a retry.
    pub at_most_once: bool,
}

impl Default for Schedule {
    fn default() -> Self {
        Self {
            namespace: "default".to_owned(),
            priority: 0,
            cpu_millis: None,
            gpus: 0,
            labels: BTreeSet::new(),
            per_worker: None,
            retries: 3,
            at_most_once: false,
        }
    }
}

/// How long the stages around a run may take, in milliseconds.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Debug)]
#[serde(default, deny_unknown_fields)]
pub struct Timeouts {
    /// Until the first item starts; after that the task expires.
    pub queue_ms: Option<u64>,
    /// For fetching the inputs.
    pub start_ms: u64,
    /// For storing the result.
    pub publish_ms: u64,
    /// How long a worker continues without contact with a leader.
    pub lease_ms: u64,
}

impl Default for Timeouts {
    fn default() -> Self {
        let (start_ms, publish_ms) = (10 * MINUTE_MS, 10 * MINUTE_MS);
        Self { queue_ms: None, start_ms, publish_ms, lease_ms: MINUTE_MS / 2 }
    }
}

/// How results are stored.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema, Debug)]
#[serde(default, deny_unknown_fields)]
pub struct Results {
    /// How long the claims on results and logs last, in milliseconds.
    pub keep_ms: u64,
    /// Number of replicas. Default: the cluster setting.
    pub replicas: Option<u16>,
    /// The chunker for result files: `size-BYTES`, `rabin`, `rabin-AVG`, `rabin-MIN-AVG-MAX` or `buzhash`.
    pub chunker: Option<String>,
    /// Whether to reuse the result of an identical task instead of running this one, if its kind is deterministic.
    pub reuse: bool,
}

impl Default for Results {
    fn default() -> Self {
        Self { keep_ms: limits::TASK_RETENTION_MS, replicas: None, chunker: None, reuse: true }
    }
}

/// Equal for tasks that must have equal results.
pub type ReuseKey = [u8; 32];

impl Step {
    /// One without a program of the user's.
    pub fn of(kind: Kind, args: &[&str]) -> Self {
        let args = args.iter().map(|&arg| arg.to_owned()).collect();
        Self { kind, program: String::new(), args, args_file: None }
    }

    /// Whether its arguments are too long for the table.
    pub fn has_long_args(&self) -> bool {
        codec::encoded_len(&self.args) > limits::TASK_ARGS_BYTES_MAX
    }

    fn check(&self) -> Result<(), TaskRefusal> {
        let kind = self.kind;
        match kind {
            Kind::Wasm => require(
                input::root_of(&self.program).is_some(),
                "the program of wasm is a module's CID or CID/path",
            )?,
            Kind::Exec => require(is_name(&self.program), "the program of exec is a plain name")?,
            _ => require(self.program.is_empty(), format_args!("{kind} takes no program"))?,
        }
        let has_args = !self.args.is_empty() || self.args_file.is_some();
        require(kind.is_child() || !has_args, format_args!("{kind} takes no arguments"))?;
        require(self.args.is_empty() || self.args_file.is_none(), "give args or args_file")?;
        require(!self.has_long_args(), "arguments over 4 KiB need `task.run`")
    }
}

impl TaskSpec {
    /// A task with all defaults.
    pub fn of(run: Step) -> Self {
        Self {
            run,
            name: String::new(),
            inputs: Vec::new(),
            each: Vec::new(),
            fan_out: None,
            reduce: None,
            schedule: Schedule::default(),
            limits: JobLimits::default(),
            timeouts: Timeouts::default(),
            results: Results::default(),
        }
    }

    /// Its items, the reduce step included.
    pub fn item_count(&self) -> u32 {
        self.map_count() + u32::from(self.reduce.is_some())
    }

    /// Its items without the reduce step.
    pub fn map_count(&self) -> u32 {
        self.fan_out.as_ref().map_or(1, |fan_out| fan_out.count)
    }

    /// The item whose result is the task's; none in a fan-out without a reduce step.
    pub fn last_item(&self) -> Option<u32> {
        (self.fan_out.is_none() || self.reduce.is_some()).then(|| self.item_count() - 1)
    }

    /// How long an item's result is kept. What a reduce step takes has to last until that has run.
    pub fn keep_ms(&self, item: u32) -> u64 {
        let is_interim = self.reduce.is_some() && item < self.map_count();
        self.results.keep_ms.max(if is_interim { limits::TASK_RETENTION_MS } else { 0 })
    }

    /// How long a batch is kept while its task is unfinished. It has to last until the merge.
    pub fn batch_keep_ms(&self) -> u64 {
        self.results.keep_ms.max(limits::TASK_RETENTION_MS)
    }

    /// Whether it is a fan-out whose items can have outputs, and so gain from batches.
    pub fn is_batchable(&self) -> bool {
        self.fan_out.is_some() && self.run.kind.is_child()
    }

    /// The GPUs that a step gets.
    pub fn gpus(&self, step: &Step) -> u32 {
        if step.kind == Kind::Exec { self.schedule.gpus } else { 0 }
    }

    /// What an item runs.
    pub fn step(&self, item: u32) -> &Step {
        self.reduce.as_ref().filter(|_| item == self.map_count()).unwrap_or(&self.run)
    }

    /// All that it runs.
    pub fn steps(&self) -> impl Iterator<Item = &Step> {
        [&self.run].into_iter().chain(&self.reduce)
    }

    /// Its inputs; all of them, once it is checked.
    pub fn parsed_inputs(&self) -> impl Iterator<Item = Input> {
        self.inputs.iter().enumerate().filter_map(|(at, text)| Input::parse(at, text))
    }

    /// The tasks whose results it takes.
    pub fn references(&self) -> impl Iterator<Item = TaskId> {
        self.parsed_inputs().filter_map(|input| match input.source {
            Source::Task(task) => Some(task),
            Source::Content { .. } => None,
        })
    }

    /// `None` unless it has one result that follows from the specification alone.
    pub fn reuse_key(&self) -> Option<ReuseKey> {
        self.last_item()?;
        let versions: Vec<u32> =
            self.steps().map(|step| step.kind.version()).collect::<Option<_>>()?;
        let work = (&self.run, &self.reduce, versions, &self.inputs, &self.fan_out);
        let all = (&self.schedule.namespace, work, self.limits, &self.results.chunker);
        Some(*blake3::hash(&codec::seal(codec::Kind::Item, &all)).as_bytes())
    }

    /// Whether it reads content by an internal CID, which makes its outputs private.
    pub fn names_private_content(&self) -> bool {
        let paths = self.inputs.iter().chain(self.steps().map(|step| &step.program));
        let lists = self.steps().filter_map(|step| step.args_file.as_ref());
        let roots = paths.filter_map(|path| match Input::parse(0, path)?.source {
            Source::Content { root, .. } => Some(root),
            Source::Task(_) => None,
        });
        let lists = lists.chain(self.fan_out.iter().map(|it| &it.list)).cloned();
        roots.chain(lists).any(|root| root.is_private())
    }

    /// Whether it may stand in the table.
    ///
    /// # Errors
    /// The first rule that it breaks.
    pub fn check(&self) -> Result<(), TaskRefusal> {
        self.steps().try_for_each(Step::check)?;
        self.check_inputs()?;
        self.check_numbers()?;
        let Schedule { namespace, labels, .. } = &self.schedule;
        require(codec::encoded_len(self) <= limits::TASK_SPEC_BYTES_MAX, "it is over 32 KiB")?;
        require(
            self.name.len() <= limits::PIN_NAME_LEN_BYTES_MAX / 2
                && !self.name.contains(char::is_control),
            "a name is one line of at most 127 bytes",
        )?;
        require(
            is_name(namespace) && labels.iter().all(|label| is_name(label)),
            "namespaces and labels are 1 to 64 letters, digits, '.', '_', '+' and '-'",
        )?;
        require(labels.len() <= limits::LABELS_MAX, "it has more than 16 labels")
    }

    fn check_inputs(&self) -> Result<(), TaskRefusal> {
        require(self.each.is_empty(), "a fan-out that is not listed yet needs `task.run`")?;
        require(self.inputs.len() <= limits::TASK_INPUTS_MAX, "it has more than 64 inputs")?;
        for (at, text) in self.inputs.iter().enumerate() {
            let forms = "CID, CID/path or task:NUMBER, optionally after NAME=";
            let is_valid = Input::parse(at, text).is_some();
            require(is_valid, format_args!("input {} is not {forms}", at + 1))?;
        }
        let kind = self.run.kind;
        let Some(FanOut { count, roots, .. }) = &self.fan_out else {
            require(self.reduce.is_none(), "only a fan-out has a reduce step")?;
            let has_enough = !kind.needs_input() || !self.inputs.is_empty();
            return require(has_enough, format_args!("{kind} needs an input"));
        };
        require((1..=limits::TASK_ITEMS_MAX).contains(count), "a fan-out has 1 to 100000 items")?;
        require(roots.len() <= limits::TASK_INPUTS_MAX, "a fan-out names at most 64 roots")
    }

    fn check_numbers(&self) -> Result<(), TaskRefusal> {
        let Timeouts { queue_ms, start_ms, publish_ms, lease_ms } = self.timeouts;
        let JobLimits { memory_bytes, wall_ms, cpu_ms, disk_bytes, log_bytes, .. } = self.limits;
        let times = [start_ms, publish_ms, wall_ms].into_iter().chain(queue_ms).chain(cpu_ms);
        for time_ms in times.chain([self.results.keep_ms]) {
            let is_valid = (1..=limits::TASK_TIME_MS_MAX).contains(&time_ms);
            require(is_valid, "times are between 1 ms and 3650 days")?;
        }
        require(self.results.keep_ms >= MINUTE_MS, "results are kept for at least a minute")?;
        require((1_000..=60 * MINUTE_MS).contains(&lease_ms), "a lease lasts 1 s to 1 h")?;
        require(log_bytes <= limits::TASK_LOG_BYTES_MAX, "a log has at most 16 MiB")?;
        require(
            memory_bytes.min(disk_bytes) > 0
                && self.limits.processes.min(self.limits.open_files) > 0,
            "the limits on memory, disk, processes and open files are above 0",
        )?;
        require(self.schedule.per_worker != Some(0), "per_worker is at least 1")?;
        let uses_gpus = self.steps().any(|step| self.gpus(step) == self.schedule.gpus);
        require(uses_gpus, "only exec can use GPUs")?;
        let copies = self.results.replicas.unwrap_or(1);
        require((1..=limits::REPLICAS_MAX).contains(&copies), "results have 1 to 64 copies")
    }
}

/// Whether a text can be the name of a namespace, a label or a program.
pub fn is_name(text: &str) -> bool {
    (1..=limits::NODE_NAME_LEN_BYTES_MAX).contains(&text.len())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._+-".contains(&byte))
}

pub fn require(holds: bool, rule: impl fmt::Display) -> Result<(), TaskRefusal> {
    if holds { Ok(()) } else { Err(TaskRefusal::Invalid { rule: rule.to_string() }) }
}
