//! Users' tasks are done whatever part of a scheduler or a runner fails, and whoever crashes at whichever transition.
//! That no job runs twice at once and no stale result counts, the checkers see to.

use std::time::Duration;

use ipfs_kit_actors::api;
use ipfs_kit_core::ops::{Nothing, TaskKinds, TaskLogs, TaskLogsRequest, TaskRun};
use ipfs_kit_core::task::TaskId;
use ipfs_kit_core::task::row::{Item, TaskState};
use ipfs_kit_core::task::spec::TaskSpec;
use ipfs_kit_simulations::scenarios::{self, tasks::work};
use ipfs_kit_simulations::world::net::Outage;
use ipfs_kit_supervision::TaskInjection;

use super::*;
use crate::injection::failed;
use crate::tasks::is_shown;

pub const SCHEDULERS: &[&str] = &["round", "summon", "check-in", "survey"];
pub const RUNNERS: &[&str] = &["check-in", "job", "log"];
/// A lease, its margin, an election and a run, in virtual milliseconds.
const RECOVERY_MS: u64 = 15_000;

fn spec(at_most_once: bool) -> TaskSpec {
    let mut spec = TaskSpec::of(work(1_000, ""));
    (spec.timeouts.lease_ms, spec.schedule.at_most_once) = (4_000, at_most_once);
    spec
}

fn leader(stage: &Stage) -> HostId {
    stage.cluster.borrow().leader().expect("somebody leads").0
}

fn item(cluster: &Cluster, id: TaskId) -> Option<Item> {
    let (_, leader) = cluster.leader()?;
    leader.state(|state| state.tasks().get(id).ok().map(|entry| entry.task.items[0].clone()))?
}

async fn submit(stage: &mut Stage, spec: TaskSpec) -> Result<TaskId, Broken> {
    let cluster = stage.cluster.clone();
    let asked = client::ask(&cluster, leader(stage), "run a task", |node| async move {
        api::run::<TaskRun>(&*node, spec).await
    });
    Ok(stage.during(asked).await?.map_err(failed)?.id)
}

/// Looks every millisecond, since some states last only a few.
async fn reach(stage: &mut Stage, id: TaskId, state: TaskState) -> Result<Item, Broken> {
    let cluster = stage.cluster.clone();
    let look = async {
        for _ in 0..RECOVERY_MS {
            if let Some(item) = item(&cluster.borrow(), id).filter(|item| item.state() >= state) {
                return Ok(item);
            }
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        Err(failed(format!("task {id} is not {state}: {:?}", item(&cluster.borrow(), id))))
    };
    stage.during(look).await?
}

/// A task for every worker, each looked at while it runs.
async fn use_tasks(stage: &mut Stage) -> Result<(), Broken> {
    for _ in scenarios::WORKERS {
        let id = submit(stage, spec(false)).await?;
        reach(stage, id, TaskState::Running).await?;
        stage.pass(100).await?;
        let cluster = stage.cluster.clone();
        let look = client::ask(&cluster, leader(stage), "look at a task", |node| async move {
            api::run::<TaskLogs>(&*node, TaskLogsRequest { id, item: 0, attempt: 0, offset: 0 })
                .await?;
            api::run::<TaskKinds>(&*node, Nothing {}).await
        });
        // It may be what fails.
        let _ = stage.during(look).await?;
        assert_eq!(reach(stage, id, TaskState::Succeeded).await?.state(), TaskState::Succeeded);
    }
    Ok(())
}

#[test]
fn every_task_of_a_scheduler_and_of_a_runner_may_fail() {
    play_scene(71, async |stage| {
        begin(stage).await?;
        for (host, child, names) in
            [(leader(stage), "scheduler", SCHEDULERS), (WORKER, "runner", RUNNERS)]
        {
            let tree = injection::tree(&stage.cluster.borrow(), host).map_err(failed)?;
            let path = ActorPath::parse(&format!("/node/role/{child}")).expect("it is a path");
            for name in names {
                // Long enough for the scheduler to summon its workers again.
                stage.pass(RECOVERY_MS).await?;
                tree.inject_task(&path, name, TaskInjection::Panic);
                use_tasks(stage).await?;
                is_shown(stage, &tree, &path, name).await?;
            }
        }
        Ok(())
    });
}

#[test]
fn a_worker_or_the_leader_may_crash_at_every_transition() {
    use TaskState::{Failed, Leased, Publishing, Queued, Running, Succeeded};
    play_scene(72, async |stage| {
        begin(stage).await?;
        for state in [Queued, Leased, Running, Publishing, Succeeded] {
            for (hits_worker, at_most_once) in [(false, true), (true, false), (true, true)] {
                let id = submit(stage, spec(at_most_once)).await?;
                let node = reach(stage, id, state).await?.last_lease().map(|lease| lease.node);
                let has_it = |host: &HostId| stage.cluster.borrow().machine(*host).node() == node;
                let worker = scenarios::WORKERS.into_iter().find(has_it).unwrap_or(WORKER);
                let victim = if hits_worker { worker } else { leader(stage) };
                stage.cluster.borrow_mut().crash(victim, Outage::Process);
                let end = reach(stage, id, Succeeded).await?.state();
                assert!(
                    end == Succeeded || end == Failed && hits_worker && at_most_once,
                    "{state}"
                );
                stage.cluster.borrow_mut().start(victim);
                stage.until("rest", scenarios::convergence::REST_MS, at_rest).await?;
            }
        }
        Ok(())
    });
}
