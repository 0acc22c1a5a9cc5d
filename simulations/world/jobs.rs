//! Child processes in virtual time, and the record of what they did.
//!
//! There is one program. It takes the milliseconds that it runs, and how it ends; its output names the lease under which
//! it was made. It stands still with its node, as on a machine that is suspended.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use ipfs_kit_actors::api::{Attributes, ImportError, ImportSink, ImportSource};
use ipfs_kit_actors::ports::jobs::{InputPart, JobControl, JobFolder, Jobs, Launch, Ran};
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_content::cid::cid_v1_raw;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::invariant::Violation;
use ipfs_kit_core::machine::Sandbox;
use ipfs_kit_core::task::job::{Confinement, FailureClass, JobFailure};
use ipfs_kit_core::task::messages::{Capacity, Resources};
use ipfs_kit_core::task::spec::Kind;
use ipfs_kit_core::task::{ItemId, LeaseId};

use crate::trace::Trace;

/// The program that every machine allows.
pub const PROGRAM: &str = "work";
/// Its second argument if it is to fail for good.
pub const FAILS: &str = "fails";
/// Its second argument if its first run is to fail transiently.
pub const FLAKY: &str = "flaky";
/// Between two things that a job does to the world, in milliseconds.
const ACT_MS: u64 = 200;

/// What all jobs of a run did.
#[derive(Debug, Default)]
pub struct JobRecord {
    /// The tokens under which each item was started, in order.
    pub starts: BTreeMap<ItemId, Vec<u64>>,
    /// What must not be.
    pub violations: Vec<Violation>,
}

/// What the job of a lease makes.
#[must_use]
pub fn result_of(lease: LeaseId) -> Cid {
    Cid::from(&cid_v1_raw(Output(lease).text().as_bytes()))
}

/// One machine's jobs.
#[derive(Clone, Debug)]
pub struct SimJobs {
    trace: Trace,
    record: Shared<JobRecord>,
    /// Milliseconds that its clock has missed, and since when it stands.
    pauses: Shared<(u64, Option<u64>)>,
}

impl SimJobs {
    /// Those of a machine that writes to this record.
    #[must_use]
    pub fn new(trace: Trace, record: Shared<JobRecord>) -> Self {
        Self { trace, record, pauses: Shared::default() }
    }

    /// Stops the clock of leases, which no pause may do.
    pub fn stop_clock(&self) {
        self.pauses.write(|(_, since_ms)| _ = since_ms.get_or_insert(self.trace.now_ms()));
    }

    /// Lets it go on.
    pub fn start_clock(&self) {
        self.pauses.write(|(missed_ms, since_ms)| {
            *missed_ms += since_ms.take().map_or(0, |since_ms| self.trace.now_ms() - since_ms);
        });
    }
}

impl Jobs for SimJobs {
    fn warnings(&self) -> &[&'static str] {
        &[]
    }

    fn sandbox(&self) -> Sandbox {
        Sandbox::Sufficient
    }

    fn capacity(&self) -> Capacity {
        let resources =
            Resources { cpu_millis: 4_000, memory_bytes: 1 << 34, disk_bytes: 1 << 40, gpus: 0 };
        Capacity { resources, programs: [PROGRAM.to_owned()].into(), ..Capacity::default() }
    }

    fn now_ms(&self) -> u64 {
        self.pauses
            .read(|(missed_ms, since_ms)| since_ms.unwrap_or(self.trace.now_ms()) - missed_ms)
    }

    fn check_args(&self, _: Kind, _: &[String]) -> Result<(), JobFailure> {
        Ok(())
    }

    fn folder(&self, lease: LeaseId) -> io::Result<Arc<dyn JobFolder>> {
        Ok(Arc::new(Folder { jobs: self.clone(), lease }))
    }
}

struct Folder {
    jobs: SimJobs,
    lease: LeaseId,
}

impl Folder {
    /// How often its item has been started now.
    fn start(&self) -> usize {
        self.jobs.trace.event(format_args!("job {:?} starts", self.lease));
        self.jobs.record.write(|record| {
            let starts = record.starts.entry(self.lease.item).or_default();
            starts.push(self.lease.token);
            starts.len()
        })
    }

    /// TASK-2: a lease starts one job, which does nothing once one under a later lease has started.
    fn act(&self) {
        self.jobs.record.write(|record| {
            let starts = &record.starts[&self.lease.item];
            if starts.iter().filter(|token| **token >= self.lease.token).count() > 1 {
                let detail = format!("{:?} runs, and {starts:?} were started", self.lease);
                record.violations.push(Violation { id: "TASK-2", detail });
            }
        });
    }
}

impl JobFolder for Folder {
    fn put(&self, _: &[Vec<u8>], _: InputPart) -> io::Result<()> {
        Ok(())
    }

    fn share_inputs(&self) -> io::Result<()> {
        Ok(())
    }

    fn recycle(&self) -> bool {
        true
    }

    fn run(
        self: Arc<Self>,
        launch: Launch,
        control: JobControl,
    ) -> BoxFuture<'static, Result<Ran, JobFailure>> {
        // The items of a batch share a folder.
        let this = Self { jobs: self.jobs.clone(), lease: launch.lease };
        Box::pin(async move {
            let run_ms: u64 = launch.args.first().and_then(|ms| ms.parse().ok()).unwrap_or(0);
            let attempt = this.start();
            for _ in 0..=run_ms / ACT_MS {
                this.act();
                tokio::time::sleep(Duration::from_millis(ACT_MS.min(run_ms))).await;
                if !control.may_run() {
                    return Err(JobFailure::new(FailureClass::NodeLost, "it was stopped"));
                }
            }
            match launch.args.get(1).map(String::as_str) {
                Some(FAILS) => Err(JobFailure::new(FailureClass::User, FAILS)),
                Some(FLAKY) if attempt == 1 => Err(JobFailure::new(FailureClass::Transient, FLAKY)),
                _ => {
                    let is_in_memory = this.lease.item.number.is_multiple_of(2);
                    let output = Box::new(Output(this.lease));
                    Ok(Ran {
                        confinement: Confinement::default(),
                        output: Some(output),
                        is_in_memory,
                    })
                }
            }
        })
    }
}

struct Output(LeaseId);

impl Output {
    fn text(&self) -> String {
        format!("{:?}", self.0)
    }
}

impl ImportSource for Output {
    fn drive(self: Box<Self>, sink: &mut dyn ImportSink) -> Result<(), ImportError> {
        sink.file(&[], Attributes::default(), &mut self.text().as_bytes())
    }
}
