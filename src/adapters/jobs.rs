//! Jobs in child processes of this very program, each in a folder below the node's.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ipfs_kit_actors::ports::Executor;
use ipfs_kit_actors::ports::jobs::{JobFolder, Jobs};
use ipfs_kit_config::Settings;
use ipfs_kit_core::machine::Sandbox;
use ipfs_kit_core::role::probe::Probe;
use ipfs_kit_core::task::LeaseId;
use ipfs_kit_core::task::job::{CHILD_VERB, Confinement, JobFailure};
use ipfs_kit_core::task::messages::{Capacity, Resources, WASM_LABEL};
use ipfs_kit_core::task::spec::{Kind, is_name};
use ipfs_kit_executor::{Pool, lease_clock_ms};

mod folder;
mod gpus;
pub mod leftovers;
mod output;
mod programs;
mod system;
#[cfg(test)]
mod tests;

use folder::Folder;
use gpus::Gpus;
use programs::Programs;

/// The executable that runs WebAssembly, beside this program.
const WASM_EXECUTOR: &str = "ipfs-kit-wasm";
/// Below the node's folder: the folders of jobs.
const JOBS: &str = "jobs";
/// Below the node's folder: compiled modules.
const MODULES: &str = "modules";
/// Children that wait for a job, once there has been one.
const SPARES: usize = 2;

/// Children of this program. Its file may be replaced by an upgrade; what runs is still there.
#[must_use]
pub fn pool() -> Pool {
    Pool::new("/proc/self/exe".into(), vec![CHILD_VERB.to_owned()], SPARES)
}

/// See the module.
pub struct ChildJobs {
    capacity: Capacity,
    sandbox: Sandbox,
    warnings: Vec<&'static str>,
    place: PathBuf,
    programs: Arc<Programs>,
    executor: Arc<dyn Executor>,
}

impl ChildJobs {
    /// Those of a node on a machine like this. [`leftovers::remove`] must have run.
    pub fn new(settings: &Settings, machine: &Probe, executor: Arc<dyn Executor>) -> Self {
        let (tasks, place) = (&settings.tasks, settings.folder.join(JOBS));
        let beside = std::env::current_exe().ok().map(|own| own.with_file_name(WASM_EXECUTOR));
        let wasm = beside.filter(|path| path.is_file());
        let mut labels: BTreeSet<String> =
            settings.labels.iter().filter(|label| *label != WASM_LABEL).cloned().collect();
        labels.extend(wasm.as_ref().map(|_| WASM_LABEL.to_owned()));
        let programs = Programs {
            pool: pool(),
            allowed: tasks.programs.iter().filter_map(|path| allowed(path)).collect(),
            readable: tasks.readable.clone(),
            wasm,
            gpus: Gpus::find(&tasks.gpu_directories),
            modules: settings.folder.join(MODULES),
        };
        let or_half = |bytes, of: Option<u64>| if bytes > 0 { bytes } else { of.unwrap_or(0) / 2 };
        let resources = Resources {
            gpus: programs.gpus.count,
            cpu_millis: tasks.cpus.or(machine.processors).unwrap_or(1).saturating_mul(1_000),
            memory_bytes: or_half(tasks.memory_bytes, machine.memory_total_bytes),
            disk_bytes: or_half(tasks.disk_bytes, machine.disk_free_bytes),
        };
        let capacity =
            Capacity { resources, labels, programs: programs.allowed.keys().cloned().collect() };
        if !capacity.runs_children() {
            tracing::warn!(
                "the machine's memory is unknown; set tasks.memory to run jobs in child processes"
            );
        }
        let available = programs.pool.probe().unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot test the job sandbox; it counts as unavailable");
            Confinement::default()
        });
        let sandbox = Sandbox::judge(tasks.sandbox, available);
        let capacity = sandbox.offer(capacity);
        let mut warnings = Vec::new();
        let has_programs = !programs.allowed.is_empty();
        if has_programs || programs.wasm.is_some() {
            warnings.extend(system::jit_warning());
        }
        // Without Landlock, jobs use the machine's `/dev/shm`.
        if has_programs && available.landlock {
            warnings.extend(system::shm_warning(&programs.pool));
        }
        Self { capacity, sandbox, warnings, place, programs: Arc::new(programs), executor }
    }
}

/// A program by its name, if it is there: a worker must not draw tasks that it can only fail.
fn allowed(path: &Path) -> Option<(String, PathBuf)> {
    let name = path.file_name().and_then(|name| name.to_str());
    let name = name.filter(|name| is_name(name) && path.is_file());
    if name.is_none() {
        tracing::warn!(path = %path.display(), "ignoring an entry of tasks.programs: not a file with a valid name");
    }
    Some((name?.to_owned(), path.to_owned()))
}

impl Jobs for ChildJobs {
    fn capacity(&self) -> Capacity {
        self.capacity.clone()
    }

    fn sandbox(&self) -> Sandbox {
        self.sandbox
    }

    fn warnings(&self) -> &[&'static str] {
        &self.warnings
    }

    fn now_ms(&self) -> u64 {
        lease_clock_ms()
    }

    fn check_args(&self, kind: Kind, args: &[String]) -> Result<(), JobFailure> {
        ipfs_kit_executor::check_args(kind, args)
    }

    fn folder(&self, LeaseId { item, token }: LeaseId) -> io::Result<Arc<dyn JobFolder>> {
        // The leader may have assigned the job by the capacity of an earlier run.
        if let Sandbox::Refused(missing) = self.sandbox {
            return Err(io::Error::other(format!("this worker refuses jobs without {missing}")));
        }
        let path = self.place.join(format!("{}-{}-{token}", item.task, item.number));
        let folder = Folder {
            path,
            idle: Default::default(),
            input: Default::default(),
            shared: Default::default(),
            programs: Arc::clone(&self.programs),
            executor: Arc::clone(&self.executor),
        };
        fs::create_dir_all(folder.path.join(ipfs_kit_executor::INPUTS))?;
        Ok(Arc::new(folder))
    }
}
