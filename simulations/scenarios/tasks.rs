//! A user of tasks: submits them through any node, and cancels and retries some.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use ipfs_kit_actors::api;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{Operation, TaskCancel, TaskRequest, TaskRetry, TaskRun};
use ipfs_kit_core::task::TaskId;
use ipfs_kit_core::task::spec::{Kind, Step, TaskSpec};

use super::client;
use crate::cluster::Cluster;
use crate::ledger::{Known, Ledger};
use crate::rng::Rng;
use crate::stage::Stage;
use crate::world::HostId;
use crate::world::jobs::{FAILS, FLAKY, PROGRAM};

/// Longest pause between two requests, in milliseconds.
const PAUSE_MAX_MS: u64 = 5_000;
/// Longest run of a job, in milliseconds: as long as a fault may last.
const RUN_MAX_MS: u64 = 40_000;

/// A step that runs for so long, and then ends as `how` says.
#[must_use]
pub fn work(run_ms: u64, how: &str) -> Step {
    Step { program: PROGRAM.to_owned(), ..Step::of(Kind::Exec, &[&run_ms.to_string(), how]) }
}

/// See the module.
pub struct TaskUser {
    cluster: Rc<RefCell<Cluster>>,
    ledger: Rc<RefCell<Ledger>>,
    rng: Rng,
    /// Tasks that may run more than once, and through which machine they came.
    mine: Vec<(TaskId, HostId)>,
}

impl TaskUser {
    /// The one of a run.
    #[must_use]
    pub fn new(stage: &Stage) -> Self {
        let (cluster, ledger) = (stage.cluster.clone(), stage.ledger.clone());
        Self { cluster, ledger, rng: Rng::new(stage.seed, "tasks"), mine: Vec::new() }
    }

    /// Works until it is dropped.
    pub async fn live(mut self) {
        for number in 0..u64::MAX {
            tokio::time::sleep(Duration::from_millis(self.rng.within(0..=PAUSE_MAX_MS))).await;
            match (self.rng.within(0..=9), self.rng.pick(&self.mine).copied()) {
                (0, Some((id, at))) => drop(self.ask::<TaskCancel>(at, TaskRequest { id }).await),
                (1, Some((id, at))) => drop(self.ask::<TaskRetry>(at, TaskRequest { id }).await),
                _ => self.submit(number).await,
            }
        }
    }

    /// Any request may be refused or get lost; the trace says which.
    async fn ask<O: Operation>(&self, at: HostId, request: O::Request) -> Option<O::Response> {
        let asked = client::ask(&self.cluster, at, O::NAME, |node| async move {
            api::run::<O>(&*node, request).await
        });
        asked.await.ok()
    }

    async fn submit(&mut self, number: u64) {
        let hosts: Vec<HostId> = {
            let cluster = self.cluster.borrow();
            cluster.members().filter(|m| m.role != Role::Leecher).map(|m| m.host).collect()
        };
        let Some(at) = self.rng.pick(&hosts).copied() else { return };
        let spec = TaskSpec { name: format!("work-{number}"), ..self.draw() };
        let Some(submitted) = self.ask::<TaskRun>(at, spec.clone()).await else { return };
        self.ledger.borrow_mut().tasks.insert(submitted.id, (submitted.index, spec.name));
        if !spec.schedule.at_most_once {
            self.mine.push((submitted.id, at));
        }
    }

    fn draw(&mut self) -> TaskSpec {
        let rng = &mut self.rng;
        let how = [FAILS, FLAKY, FLAKY].get(rng.within(0..=9) as usize).copied().unwrap_or("");
        let mut spec = TaskSpec::of(work(rng.within(0..=500), how));
        let ledger = self.ledger.borrow();
        let pinned =
            ledger.items().iter().filter(|(_, it)| matches!(it.known, Known::Present { .. }));
        let trees: Vec<String> = pinned.map(|(cid, _)| cid.public().to_string()).collect();
        match rng.within(0..=9) {
            0 => spec.run = Step::of(Kind::Noop, &[]),
            1 => spec.inputs.extend(rng.pick(&trees).cloned()),
            2 => spec.inputs.extend(rng.pick(&self.mine).map(|(id, _)| format!("task:{id}"))),
            3 | 4 => {
                // Short enough for batches, some of which overrun their time.
                spec.run = work(rng.within(0..=20).pow(2), how);
                spec.each.extend(rng.pick(&trees).cloned());
                spec.reduce = rng.chance(500).then(|| work(100, ""));
            }
            _ => spec.run = work(rng.within(0..=RUN_MAX_MS), how),
        }
        spec.schedule.at_most_once = rng.chance(200);
        spec.schedule.namespace = format!("team-{}", rng.within(0..=1));
        spec.schedule.cpu_millis = Some(rng.within(100..=500) as u32);
        spec.timeouts.lease_ms = rng.within(1_000..=8_000);
        spec.timeouts.queue_ms = rng.chance(100).then(|| rng.within(1..=10_000));
        (spec.timeouts.start_ms, spec.timeouts.publish_ms) = (20_000, 20_000);
        spec
    }
}
