//! Every task of every role's tree panics, and is kept past its deadline where it has one: the tree shows it, and
//! the work goes on.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use ipfs_kit_actors::api::{self, AddOptions, Node, PutOptions};
use ipfs_kit_content::cid::cid_v1_raw;
use ipfs_kit_core::ops::{
    BlockRm, CidRequest, Nothing, PinAdd, PinAddRequest, PinLs, PinLsRequest, PinStatus, StoreGc,
};
use ipfs_kit_simulations::content::Content;
use ipfs_kit_supervision::{SeenTask, TaskInjection, Tree};

use super::*;
use crate::injection::failed;
use crate::{cache, index, injection, jobs, seldom, works};

/// How long a task may take to run again, in virtual milliseconds: the longest pause of those that run by themselves.
const AGAIN_MS: u64 = 45_000;
/// How long until the tree shows what became of a task, in virtual milliseconds.
const SHOWN_MS: u64 = 5_000;

/// Tasks with which an actor begins. They may come back at other times, but nobody can tell when.
const BEGINNINGS: [&str; 2] = ["restore", "scrub"];

/// What runs every day at least, on the node that most depends on it.
const LEADERS: &[&str] = &["audit", "push", "report", "submit"];
const FOLLOWERS: &[&str] = &["read-barrier", "restore", "serve"];
const WORKERS: &[&str] =
    &["feed", "fetch", "fetch-blocks", "prove", "serve-blocks", "store", "write"];
const LEECHERS: &[&str] =
    &["beat", "collect", "collect-now", "find", "forward", "import", "measure", "remove", "scrub"];

/// A new task is found by the tests above if it runs every day; the others need a story of their own.
#[test]
fn every_task_in_the_sources_is_tried() {
    let actors = Path::new(env!("CARGO_MANIFEST_DIR")).join("../actors");
    let mut named = BTreeSet::new();
    let mut folders = vec![actors];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() && !path.ends_with("supervision") {
                folders.push(path);
            } else if path.extension().is_some_and(|ending| ending == "rs") {
                named.extend(task_names(&std::fs::read_to_string(path).unwrap()));
            }
        }
    }
    let tried = [
        LEADERS,
        FOLLOWERS,
        WORKERS,
        LEECHERS,
        seldom::TRIED,
        jobs::SCHEDULERS,
        jobs::RUNNERS,
        index::TRIED,
        cache::TRIED,
        crate::services::TRIED,
    ]
    .concat();
    assert_eq!(named, tried.into_iter().map(str::to_owned).collect());
}

/// What stands first in `ctx.task(..)`, `task(..)` and `Answer::later(..)`.
fn task_names(source: &str) -> impl Iterator<Item = String> {
    let calls = ["ctx.task(", " task(", "Answer::later("];
    let begun = calls.into_iter().flat_map(|call| source.split(call).skip(1));
    begun.filter_map(|rest| Some(rest.trim_start().strip_prefix('"')?.split('"').next()?.into()))
}

#[test]
fn every_task_of_the_leading_master_may_fail() {
    play_scene(61, async |stage| fail_every_task(stage, Subject::Leader, LEADERS).await);
}

#[test]
fn every_task_of_a_following_master_may_fail() {
    play_scene(62, async |stage| fail_every_task(stage, Subject::Follower, FOLLOWERS).await);
}

#[test]
fn every_task_of_a_worker_may_fail() {
    play_scene(63, async |stage| fail_every_task(stage, Subject::Fixed(WORKER), WORKERS).await);
}

#[test]
fn every_task_of_a_leecher_may_fail() {
    play_scene(64, async |stage| fail_every_task(stage, Subject::Fixed(LEECHER), LEECHERS).await);
}

async fn fail_every_task(
    stage: &mut Stage,
    subject: Subject,
    at_least: &[&str],
) -> Result<(), Broken> {
    let cid = begin(stage).await?;
    let mut host = subject.host(&stage.cluster.borrow()).map_err(failed)?;
    let tree = injection::tree(&stage.cluster.borrow(), host).map_err(failed)?;
    // What it did in another role, or will not do again by itself, is no task for here.
    let mut tasks = tree.tasks_seen();
    // A master's own Raft brings it what others ask for.
    let follows = !tasks.iter().any(|task| task.path.name() == "raft");
    tasks.retain(|task| BEGINNINGS.contains(&task.name) || follows && task.name == "feed");
    let mut weeks = Vec::new();
    for _ in 0..2 {
        tree.forget_tasks();
        for _ in 0..7 {
            use_everything(stage, host, &cid).await?;
            stage.pass(2_000).await?;
        }
        weeks.push(tree.tasks_seen());
    }
    let is_daily = |task: &SeenTask| weeks[0].contains(task) && !tasks.contains(task);
    let daily: Vec<SeenTask> = weeks[1].iter().filter(|task| is_daily(task)).cloned().collect();
    tasks.extend(daily);
    // It ends once the node has come to hold the files that it reads, so it has a story of its own.
    tasks.retain(|task| task.name != "prefetch");
    for wanted in at_least {
        assert!(tasks.iter().any(|task| task.name == *wanted), "{wanted} is missing: {tasks:?}");
    }
    for task in &tasks {
        host = fail_task(stage, subject, task, TaskInjection::Panic, &cid).await?;
        if task.has_deadline {
            host = fail_task(stage, subject, task, TaskInjection::Hang, &cid).await?;
        }
    }
    finish(stage, host, &[cid]).await?;
    assert_eq!(stage.cluster.borrow().ended(), [], "no node gave up");
    Ok(())
}

async fn fail_task(
    stage: &mut Stage,
    subject: Subject,
    task: &SeenTask,
    how: TaskInjection,
    cid: &Cid,
) -> Result<HostId, Broken> {
    let SeenTask { path, name, .. } = task;
    let calm = |cluster: &Cluster| {
        let host = subject.host(cluster)?;
        policy::bears_a_failure(&injection::snapshot(cluster, host)?, path).map(|()| host)
    };
    let host = stage.until(&format!("calm before {path} {name}"), injection::CALM_MS, calm).await?;
    stage.tell(&format!("{how:?} of {host}{path} {name}"));
    let tree = injection::tree(&stage.cluster.borrow(), host).map_err(failed)?;
    tree.inject_task(path, name, how);
    if BEGINNINGS.contains(name) || *name == "feed" {
        tree.inject(path, Injection::Panic).map_err(|error| failed(error.to_string()))?;
    }
    let until_ms = stage.now_ms() + AGAIN_MS;
    while tree.waits_for_task(path, name) {
        if stage.now_ms() > until_ms {
            return Err(failed(format!("{path} {name} does not run again")));
        }
        use_everything(stage, host, cid).await?;
    }
    is_shown(stage, &tree, path, name).await?;
    works::works(stage, host, cid).await?;
    Ok(host)
}

/// Waits until the tree says how a task has failed.
pub async fn is_shown(
    stage: &mut Stage,
    tree: &Tree,
    path: &ActorPath,
    name: &str,
) -> Result<(), Broken> {
    let look = |_: &Cluster| {
        let view = tree.view(path).ok_or("it is gone")?;
        let cause = view.last_exit.as_ref().and_then(|last| last.exit.cause());
        match cause.is_some_and(|cause| cause.text.starts_with(&format!("task {name}"))) {
            true => Ok(()),
            false => Err(format!("{cause:?}")),
        }
    };
    stage.until(&format!("{path} shows {name}"), SHOWN_MS, look).await
}

/// What users do with a node in a day. What fails is asked again another day.
async fn use_everything(stage: &mut Stage, host: HostId, cid: &Cid) -> Result<(), Broken> {
    // Never the same content twice: that would be there already.
    let number = 100 + stage.now_ms() / 1_000;
    let (cluster, ledger, seed) = (stage.cluster.clone(), stage.ledger.clone(), stage.seed);
    let options = |copies| AddOptions {
        replicas_min: Some(1),
        replicas_max: Some(copies),
        ..AddOptions::default()
    };
    let other = if host == OTHER_WORKER { WORKER } else { OTHER_WORKER };
    // Only the holders of the first add get a push, so on some days that has to be every worker.
    let first = if number.is_multiple_of(2) { 3 } else { 2 };
    for (at, copies) in [(host, first), (other, 3)] {
        let adding = client::add(&cluster, &ledger, at, Content::of(seed, number), options(copies));
        // Known by its effect or not at all.
        let _ = stage.during(adding).await?;
        let _ = stage.during(client::read(&cluster, &ledger, at, cid)).await?;
    }
    let block = Bytes::from(format!("pinned block {number}"));
    ledger.borrow_mut().expect_crowd([Cid::from(&cid_v1_raw(&block))]);
    let pin = |node: Arc<dyn Node>| async move {
        let put = node.put(block, unpinned()).await?;
        let copies = PinAddRequest { replicas_max: Some(3), ..PinAddRequest::of(put.cid) };
        api::run::<PinAdd>(&*node, copies).await
    };
    let _ = stage.during(client::ask(&cluster, other, "pin a block", pin)).await?;
    let (pin, text) = (cid.clone(), Bytes::from(format!("block {number}")));
    let small = |node: Arc<dyn Node>| async move {
        api::run::<PinStatus>(&*node, CidRequest { cid: pin }).await?;
        api::run::<PinLs>(&*node, PinLsRequest::default()).await?;
        let put = node.put(text, unpinned()).await?;
        api::run::<BlockRm>(&*node, CidRequest { cid: put.cid }).await?;
        api::run::<StoreGc>(&*node, Nothing {}).await
    };
    let _ = stage.during(client::ask(&cluster, host, "use everything", small)).await?;
    stage.pass(1_000).await
}

pub fn unpinned() -> PutOptions {
    PutOptions::default()
}
