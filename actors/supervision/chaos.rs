//! Verbs of test builds: break a child from outside, by its path.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ipfs_kit_core::restart::Exit;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::body::Body;
use super::node::{Node, lock};
use super::panics::guard;
use super::path::ActorPath;
use super::tree::Tree;

/// Injections that may wait for one child; more are refused.
const INJECTIONS_MAX: usize = 64;

/// What can be done to a child.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Injection {
    /// It panics: an actor is revived in place and keeps its queue.
    Panic,
    /// It is dropped without a word: an actor is re-created, its queue is lost.
    Kill,
    /// It does nothing for a while: an actor's messages wait, a task isn't polled.
    Stall(Duration),
    /// Its mailbox is full for a while.
    Overflow(Duration),
}

/// What can be done to a task.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TaskInjection {
    /// It panics.
    Panic,
    /// It does nothing for a while.
    Stall(Duration),
    /// It does nothing any more, and its deadline is here, if it has one.
    Hang,
}

/// A task that has run.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SeenTask {
    /// Whose it is.
    pub path: ActorPath,
    /// What it does.
    pub name: &'static str,
    /// Whether it may take only so long.
    pub has_deadline: bool,
}

/// Nobody is running at the path, or too many injections wait there. Nothing has happened.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("nothing can be injected at {path}")]
pub struct NoSuchChild {
    /// The path.
    pub path: ActorPath,
}

#[derive(Default)]
pub(crate) struct Injections {
    waiting: Mutex<VecDeque<Injection>>,
    arrived: Notify,
    rebuilt: AtomicBool,
    full_until: Mutex<Option<Instant>>,
}

/// The tasks of a whole tree: they come and go, and so do those whose they are.
#[derive(Default)]
pub(crate) struct Tasks(Mutex<TasksOf>);

#[derive(Default)]
struct TasksOf {
    /// All that have ever run, and whether they may take only so long.
    seen: BTreeMap<(ActorPath, &'static str), bool>,
    /// What meets the next one of a name.
    waiting: BTreeMap<(ActorPath, &'static str), TaskInjection>,
    /// See [`Tree::leftover_task`].
    leftover: Option<(ActorPath, String)>,
}

impl Tasks {
    /// What happens to a task now.
    pub(crate) fn take(
        &self,
        path: &ActorPath,
        name: &'static str,
        has_deadline: bool,
    ) -> Option<TaskInjection> {
        let mut tasks = lock(&self.0);
        let key = (path.clone(), name);
        let injection = tasks.waiting.remove(&key);
        tasks.seen.insert(key, has_deadline);
        injection
    }
}

impl Injections {
    async fn next(&self) -> Injection {
        loop {
            if let Some(injection) = lock(&self.waiting).pop_front() {
                return injection;
            }
            // A permit is kept if one arrives in between.
            self.arrived.notified().await;
        }
    }

    /// Whether the mailbox pretends to be full.
    pub(crate) fn is_overflowing(&self) -> bool {
        lock(&self.full_until).is_some_and(|until| Instant::now() < until)
    }

    /// Whether the last revival rebuilt the state.
    pub(crate) fn set_rebuilt(&self, rebuilt: bool) {
        self.rebuilt.store(rebuilt, Ordering::SeqCst);
    }

    #[cfg(any(test, feature = "testkit"))]
    pub(crate) fn is_rebuilt(&self) -> bool {
        self.rebuilt.load(Ordering::SeqCst)
    }
}

impl Tree {
    /// Does something bad to a running child, as soon as it yields.
    ///
    /// # Errors
    /// There is none.
    pub fn inject(&self, path: &ActorPath, injection: Injection) -> Result<(), NoSuchChild> {
        let none = || NoSuchChild { path: path.clone() };
        let node = self.hub().node(path).filter(|node| node.is_alive()).ok_or_else(none)?;
        let mut waiting = lock(&node.injections.waiting);
        if waiting.len() >= INJECTIONS_MAX {
            return Err(none());
        }
        waiting.push_back(injection);
        node.injections.arrived.notify_one();
        Ok(())
    }
}

impl Tree {
    /// From now on what an incarnation has begun goes on after its end, beside the next one.
    pub fn lift_fence(&self) {
        self.hub().is_fenceless.store(true, Ordering::SeqCst);
    }

    /// The child and the name of the first task that was still running when that child's next incarnation began.
    pub fn leftover_task(&self) -> Option<(ActorPath, String)> {
        lock(&self.hub().tasks.0).leftover.clone()
    }

    /// Every task that has run anywhere in the tree.
    pub fn tasks_seen(&self) -> Vec<SeenTask> {
        let tasks = lock(&self.hub().tasks.0);
        let seen = tasks.seen.iter().map(|((path, name), has_deadline)| SeenTask {
            path: path.clone(),
            name,
            has_deadline: *has_deadline,
        });
        seen.collect()
    }

    /// Forgets them: those that run from now on are seen anew.
    pub fn forget_tasks(&self) {
        lock(&self.hub().tasks.0).seen.clear();
    }

    /// Does something bad to the next task of that name below a node, whenever that is.
    pub fn inject_task(&self, path: &ActorPath, name: &'static str, injection: TaskInjection) {
        lock(&self.hub().tasks.0).waiting.insert((path.clone(), name), injection);
    }

    /// Lets every task run that something bad still waits for.
    pub fn spare_tasks(&self) {
        lock(&self.hub().tasks.0).waiting.clear();
    }

    /// Whether something bad still waits for a task.
    pub fn waits_for_task(&self, path: &ActorPath, name: &'static str) -> bool {
        lock(&self.hub().tasks.0).waiting.contains_key(&(path.clone(), name))
    }
}

/// To be called just before an incarnation begins, when every running task belongs to an earlier one.
pub(crate) fn note_leftover(node: &Node) {
    let (Some(task), Some(hub)) = (node.under_way.view().oldest, node.hub()) else { return };
    lock(&hub.tasks.0).leftover.get_or_insert_with(|| (node.path().clone(), task.name));
}

pub(crate) async fn injected(node: &Arc<Node>) -> Injection {
    node.injections.next().await
}

/// Carries out an injection; answers with the exit that it caused.
pub(crate) fn inject(injection: Injection, node: &Arc<Node>, body: &mut dyn Body) -> Option<Exit> {
    match injection {
        Injection::Panic => return Some(panic_in(node)),
        Injection::Kill => return Some(Exit::Killed),
        Injection::Stall(duration) => body.inject_stall(duration),
        Injection::Overflow(duration) => {
            *lock(&node.injections.full_until) = Some(Instant::now() + duration);
        }
    }
    None
}

fn panic_in(node: &Arc<Node>) -> Exit {
    match guard(node, || panic!("injected panic")) {
        Err(cause) => Exit::Panicked(cause),
        Ok(()) => Exit::Killed,
    }
}
