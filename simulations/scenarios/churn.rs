//! Churn: users go on working while an operator changes the cluster and everything that the seed has drawn goes wrong.

use super::client::Client;
use super::files::FileWriter;
use super::jumps;
use super::librarian::Librarian;
use super::operator::{self, AtWork};
use super::rebalancing::Balancer;
use super::shape_of;
use super::tasks::TaskUser;
use crate::faults::FaultPlan;
use crate::stage::{Broken, Stage};

/// Users at work at the same time.
const CLIENTS: u64 = 3;
/// Writers of mutable files.
const FILE_WRITERS: u64 = 3;
/// The first tree of theirs; the ones before are the story's.
const FIRST_TREE: u64 = 100;

/// Lets `churn_ms` of it pass. The operator, if there is one, may still be at something.
pub async fn run(
    stage: &mut Stage,
    churn_ms: u64,
    jump: Option<jumps::Case>,
    plan: &mut FaultPlan,
) -> Result<Option<AtWork>, Broken> {
    let from_ms = stage.now_ms();
    let (shape, until_ms) = (shape_of(&stage.cluster.borrow()), from_ms + churn_ms);
    *plan = FaultPlan::draw(stage.seed, &shape, from_ms, until_ms);
    if let Some(case) = jump {
        plan.faults.extend(jumps::faults(case, stage.seed, &shape, from_ms, until_ms));
        plan.faults.sort_by_key(|planned| planned.at_ms);
    }
    stage.tell(&format!("churn: {:?}", plan.mix));
    stage.plan(plan.clone());
    // An abandoned write is cleaned up by expiry, which waits after a clock jump.
    let writers = if jump.is_some() { 0 } else { FILE_WRITERS };
    let writers = (0..writers).map(|number| FileWriter::new(stage, number));
    let clients: Vec<_> = (0..CLIENTS)
        .map(|number| Client::new(stage, number, CLIENTS, FIRST_TREE))
        .map(|client| tokio::task::spawn_local(client.live()))
        .chain([tokio::task::spawn_local(TaskUser::new(stage).live())])
        .chain([tokio::task::spawn_local(Librarian::new(stage).live())])
        .chain(writers.map(|writer| tokio::task::spawn_local(writer.live())))
        .chain(Balancer::draw(stage).map(|balancer| tokio::task::spawn_local(balancer.live())))
        .collect();
    let operator = operator::begin(stage);
    let passed = stage.pass(churn_ms).await;
    for client in &clients {
        client.abort();
    }
    for client in clients {
        // A client that panicked is the harness's own fault and must not go unnoticed.
        match client.await {
            Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
            _ => {}
        }
    }
    passed.map(|()| operator)
}
