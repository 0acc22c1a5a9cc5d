//! What an incarnation has begun and not ended: tasks on its thread, and work that runs elsewhere behind its fence.
//!
//! Both belong to the incarnation. Its exit ends the tasks where they are, refuses the outside work that has not
//! begun, and counts only when those that have are over: nothing of it changes anything once the next one runs.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use ipfs_kit_core::restart::{Cause, Exit};
use tokio::sync::Notify;
use tokio::task::AbortHandle;
use tokio::time::{Instant, Sleep};

use super::node::{Node, lock, millis};
use super::panics::{Mark, current_node};
use super::tree::{OldestTask, TasksView};

/// A timer that rings so much later than it should was kept from it by more than other tasks.
const LATE_MAX: Duration = Duration::from_secs(1);

/// How long a task without a deadline hangs.
#[cfg(any(test, feature = "chaos"))]
const HANG: Duration = Duration::from_secs(10);

/// What one node's incarnation has under way.
#[derive(Default)]
pub(crate) struct UnderWay {
    state: Mutex<State>,
    /// Rings when nothing is left.
    rest: Notify,
    /// Rings when a task has failed.
    failed: Notify,
}

#[derive(Default)]
struct State {
    /// Counts the incarnations, those of whoever had the place before included.
    life: u64,
    /// Whether the present one may begin something.
    is_open: bool,
    next: u64,
    /// By the order of their beginning.
    tasks: BTreeMap<u64, Begun>,
    /// Outside work that has begun.
    outside: usize,
    fault: Option<Exit>,
}

struct Begun {
    name: &'static str,
    since: Instant,
    abort: Option<AbortHandle>,
}

impl UnderWay {
    /// An incarnation begins: what comes in its name is taken from now on.
    pub(crate) fn open(&self) {
        let mut state = lock(&self.state);
        state.life += 1;
        state.is_open = true;
        state.fault = None;
    }

    /// The incarnation is over: ends its tasks and takes nothing more.
    pub(crate) fn close(&self) {
        let mut state = lock(&self.state);
        state.is_open = false;
        let tasks = state.tasks.values().filter_map(|task| task.abort.clone()).collect::<Vec<_>>();
        drop(state);
        // Their places are given back when they are dropped, which needs the lock.
        tasks.iter().for_each(AbortHandle::abort);
    }

    pub(crate) fn is_at_rest(&self) -> bool {
        lock(&self.state).is_at_rest()
    }

    /// Ends when nothing is under way.
    pub(crate) async fn at_rest(&self) {
        loop {
            let rest = self.rest.notified();
            if self.is_at_rest() {
                return;
            }
            rest.await;
        }
    }

    /// Ends with the first fault of a task.
    pub(crate) async fn fault(&self) -> Exit {
        loop {
            if let Some(exit) = lock(&self.state).fault.take() {
                return exit;
            }
            // A permit is kept if one comes in between.
            self.failed.notified().await;
        }
    }

    fn fail(&self, exit: Exit) {
        let mut state = lock(&self.state);
        // What fails while an incarnation ends is part of its end.
        if state.is_open {
            state.fault.get_or_insert(exit);
            self.failed.notify_one();
        }
    }

    fn leave(&self, leave: impl FnOnce(&mut State)) {
        let mut state = lock(&self.state);
        leave(&mut state);
        if state.is_at_rest() {
            self.rest.notify_waiters();
        }
    }

    pub(crate) fn view(&self) -> TasksView {
        let state = lock(&self.state);
        let oldest = state.tasks.values().next().map(|task| OldestTask {
            name: task.name.to_owned(),
            age_ms: millis(task.since.elapsed()),
        });
        TasksView { running: state.tasks.len(), oldest }
    }
}

impl State {
    fn is_at_rest(&self) -> bool {
        self.tasks.is_empty() && self.outside == 0
    }
}

/// A task that was begun. Dropping this lets it go on.
#[derive(Debug)]
pub struct TaskHandle(Option<AbortHandle>);

impl TaskHandle {
    /// Ends the task where it is, unless it has ended.
    pub fn cancel(&self) {
        if let Some(task) = &self.0 {
            task.abort();
        }
    }
}

/// Runs a future on this thread in the name of the child whose code is calling, as its own context would. Outside
/// of every tree nobody watches over it.
pub fn task(
    name: &'static str,
    deadline: impl Into<Option<Duration>>,
    future: impl Future<Output = ()> + 'static,
) {
    match current_node() {
        Some(node) => drop(begin(&node, name, deadline.into(), future.boxed_local())),
        None => drop(tokio::task::spawn_local(future)),
    }
}

/// Runs a future on this thread in the name of a node's incarnation. A panic and a missed deadline are faults of
/// the incarnation; nothing is begun in the name of one that is over.
pub(crate) fn begin(
    node: &Arc<Node>,
    name: &'static str,
    deadline: Option<Duration>,
    future: LocalBoxFuture<'static, ()>,
) -> TaskHandle {
    begin_for(&Fence::of(node), name, deadline, future)
}

/// The same for an incarnation that may be over already.
pub(crate) fn begin_for(
    Fence { node, life }: &Fence,
    name: &'static str,
    deadline: Option<Duration>,
    future: LocalBoxFuture<'static, ()>,
) -> TaskHandle {
    let id = {
        let mut state = lock(&node.under_way.state);
        if !state.is_open || state.life != *life {
            return TaskHandle(None);
        }
        let id = state.next;
        state.next += 1;
        state.tasks.insert(id, Begun { name, since: Instant::now(), abort: None });
        id
    };
    let task = tokio::task::spawn_local(Task {
        future,
        deadline: deadline.map(Deadline::new),
        #[cfg(any(test, feature = "chaos"))]
        stall: None,
        mark: Mark::of(node),
        place: Place { node: node.clone(), name, id },
    });
    let task = task.abort_handle();
    let mut state = lock(&node.under_way.state);
    if !state.is_open {
        // The end came from another thread, and missed it.
        task.abort();
    } else if let Some(begun) = state.tasks.get_mut(&id) {
        begun.abort = Some(task.clone());
    }
    TaskHandle(Some(task))
}

/// A task that runs. Its place is the last to go, so that whoever sees it free knows that the future is gone.
struct Task {
    future: LocalBoxFuture<'static, ()>,
    deadline: Option<Deadline>,
    #[cfg(any(test, feature = "chaos"))]
    stall: Option<Pin<Box<Sleep>>>,
    mark: Mark,
    place: Place,
}

struct Deadline {
    within: Duration,
    over: Pin<Box<Sleep>>,
    /// Said of it where somebody has seen to its end.
    note: &'static str,
}

impl Deadline {
    fn new(within: Duration) -> Self {
        Self { within, over: Box::pin(tokio::time::sleep(within)), note: "" }
    }

    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        loop {
            ready!(self.over.as_mut().poll(cx));
            let due = self.over.deadline();
            let late = due.elapsed();
            if late <= LATE_MAX {
                return Poll::Ready(());
            }
            // The whole process stood still: that is no fault of the task, whose own timers ring only now.
            self.over.as_mut().reset(due + late + LATE_MAX);
        }
    }
}

struct Place {
    node: Arc<Node>,
    name: &'static str,
    id: u64,
}

impl Drop for Place {
    fn drop(&mut self) {
        let id = self.id;
        self.node.under_way.leave(|state| {
            state.tasks.remove(&id);
        });
    }
}

impl Task {
    #[cfg(not(any(test, feature = "chaos")))]
    fn work(&mut self, cx: &mut Context<'_>) -> Result<Poll<()>, Cause> {
        self.mark.guard(|| self.future.as_mut().poll(cx))
    }

    #[cfg(any(test, feature = "chaos"))]
    fn work(&mut self, cx: &mut Context<'_>) -> Result<Poll<()>, Cause> {
        use super::chaos::TaskInjection::{Hang, Panic, Stall};
        let has_deadline = self.deadline.is_some();
        let Place { node, name, .. } = &self.place;
        let hub = node.hub();
        let injected = hub.and_then(|hub| hub.tasks.take(node.path(), name, has_deadline));
        match (injected, &mut self.deadline) {
            (Some(Stall(duration)), _) => {
                self.stall = Some(Box::pin(tokio::time::sleep(duration)));
            }
            (Some(Hang), Some(deadline)) => {
                deadline.over.as_mut().reset(Instant::now());
                deadline.note = ", injected";
                return Ok(Poll::Pending);
            }
            (Some(Hang), None) => self.stall = Some(Box::pin(tokio::time::sleep(HANG))),
            (Some(Panic) | None, _) => {}
        }
        if let Some(stall) = &mut self.stall {
            if stall.as_mut().poll(cx).is_pending() {
                return Ok(Poll::Pending);
            }
            self.stall = None;
        }
        self.mark.guard(|| {
            assert!(injected != Some(Panic), "injected panic");
            self.future.as_mut().poll(cx)
        })
    }
}

impl Future for Task {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let this = &mut *self;
        let worked = this.work(cx);
        let Place { node, name, .. } = &this.place;
        match worked {
            Ok(Poll::Ready(())) => return Poll::Ready(()),
            Ok(Poll::Pending) => {}
            Err(cause) => {
                let text = format!("task {name}: {}", cause.text);
                node.under_way.fail(Exit::Panicked(Cause { text, ..cause }));
                return Poll::Ready(());
            }
        }
        let Some(deadline) = &mut this.deadline else { return Poll::Pending };
        ready!(deadline.poll(cx));
        let text = format!("task {name} is not done after {:?}{}", deadline.within, deadline.note);
        node.under_way.fail(Exit::Failed(Cause::new("overrun", text)));
        Poll::Ready(())
    }
}

/// Lets work of an incarnation act outside of its tasks, on whatever thread, only as long as that incarnation lives.
#[derive(Clone)]
pub struct Fence {
    node: Arc<Node>,
    life: u64,
}

/// Held while outside work acts: the next incarnation begins when it is dropped.
pub struct Pass(Arc<Node>);

impl Fence {
    /// In the name of the child whose code is calling; `None` outside of every tree.
    pub fn here() -> Option<Self> {
        current_node().map(|node| Self::of(&node))
    }

    pub(crate) fn of(node: &Arc<Node>) -> Self {
        Self { node: node.clone(), life: lock(&node.under_way.state).life }
    }

    /// Does something on the spot, unless the incarnation is over.
    pub fn act<T>(&self, act: impl FnOnce() -> T) -> Option<T> {
        let _pass = self.begin()?;
        Some(act())
    }

    /// Lets outside work begin, unless the incarnation is over.
    pub fn begin(&self) -> Option<Pass> {
        let mut state = lock(&self.node.under_way.state);
        let lives = state.is_open && state.life == self.life || !self.node.is_fenced();
        lives.then(|| {
            state.outside += 1;
            Pass(self.node.clone())
        })
    }
}

impl Drop for Pass {
    fn drop(&mut self) {
        self.0.under_way.leave(|state| state.outside -= 1);
    }
}
