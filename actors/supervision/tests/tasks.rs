//! Tasks and errands: they belong to an incarnation, end with it, and what they come to is heard.

use std::cell::Cell;
use std::rc::Rc;

use tokio::sync::oneshot;

use super::*;

/// Begins tasks as it is told, and hears what they come to.
struct Boss {
    log: Log,
}

struct Begin {
    name: &'static str,
    deadline: Option<Duration>,
    run: Box<dyn FnOnce() -> futures_util::future::LocalBoxFuture<'static, u64> + Send>,
}
impl Message for Begin {
    type Result = ();
}

struct Came(u64);
impl Message for Came {
    type Result = ();
}

/// Answered after so long.
struct Later(Duration, Arc<Mutex<Vec<&'static str>>>);
impl Message for Later {
    type Result = u64;
}

impl Actor for Boss {
    type Context = Ctx<Self>;
}
supervised!(Boss);

impl Handler<Begin> for Boss {
    type Result = ();
    fn handle(&mut self, Begin { name, deadline, run }: Begin, ctx: &mut Ctx<Self>) {
        ctx.task(name, deadline, async move { Came(run().await) });
    }
}

impl Handler<Came> for Boss {
    type Result = ();
    fn handle(&mut self, Came(what): Came, ctx: &mut Ctx<Self>) {
        self.log.note(format!("{}: {what}", ctx.incarnation()));
    }
}

struct Noted(&'static str, Arc<Mutex<Vec<&'static str>>>);
impl Drop for Noted {
    fn drop(&mut self) {
        lock(&self.1).push(self.0);
    }
}

impl Handler<Later> for Boss {
    type Result = Answer<u64>;
    fn handle(&mut self, Later(after, ended): Later, _: &mut Ctx<Self>) -> Answer<u64> {
        Answer::later("later", async move {
            let _noted = Noted("answer", ended);
            tokio::time::sleep(after).await;
            7
        })
    }
}

struct Office {
    tree: Tree,
    root: Root,
    boss: ActorRef<Boss>,
    log: Log,
}

impl Office {
    async fn open(tree: Tree) -> Self {
        let (log, boss) = (Log::default(), ActorRef::vacant());
        let noted = log.clone();
        let spec = ChildSpec::actor("boss", &boss, move |_| Boss { log: noted.clone() });
        let spec = SupervisorSpec::new("node", Strategy::OneForOne).child(spec.capacity(2));
        let mut root = launch(spec, &tree, 1).expect("valid");
        root.ready().await.expect("it starts");
        Self { tree, root, boss, log }
    }

    fn begin<F: Future<Output = u64> + 'static>(
        &self,
        name: &'static str,
        deadline: impl Into<Option<Duration>>,
        run: impl FnOnce() -> F + Send + 'static,
    ) {
        let run = Box::new(move || futures_util::FutureExt::boxed_local(run()));
        let begin = Begin { name, deadline: deadline.into(), run };
        self.boss.tell(begin).expect("there is room");
    }

    fn view(&self) -> NodeView {
        self.tree.view(&path("/node/boss")).expect("it is there")
    }

    async fn incarnation(&self, number: u64) {
        wait_for_state(&self.tree, &path("/node/boss"), State::Running, number, MINUTE).await;
    }

    async fn close(mut self) {
        assert_eq!(self.root.stop().await, Exit::Normal);
    }
}

#[test]
fn an_outcome_comes_past_a_full_mailbox_and_the_tree_shows_who_works() {
    testkit::run(|tree| async move {
        let office = Office::open(tree).await;
        office.begin("first", SECOND * 9, || async {
            tokio::time::sleep(SECOND * 5).await;
            1
        });
        tokio::time::sleep(SECOND).await;
        office.begin("second", SECOND * 9, || async {
            tokio::time::sleep(SECOND).await;
            2
        });
        tokio::time::sleep(ms(500)).await;
        let tasks = office.view().tasks;
        let oldest = tasks.oldest.expect("two are running");
        assert_eq!((tasks.running, oldest.name.as_str(), oldest.age_ms), (2, "first", 1_500));
        assert!(office.tree.snapshot().render().contains("2: first 1.5s"));
        let full = Injection::Overflow(MINUTE);
        office.tree.inject(&path("/node/boss"), full).expect("it runs");
        tokio::time::sleep(SECOND * 6).await;
        assert_eq!(office.log.take(), ["1: 2", "1: 1"]);
        assert_eq!(office.view().tasks, TasksView::default());
        office.close().await;
    });
}

#[test]
fn a_task_that_panics_or_hangs_is_a_fault_of_its_actor() {
    testkit::run(|tree| async move {
        let office = Office::open(tree).await;
        office.begin("bad", None, || async { panic!("no such thing") });
        office.incarnation(2).await;
        let exit = office.view().last_exit.expect("it failed").exit;
        assert!(matches!(exit, Exit::Panicked(_)), "{exit:?}");
        assert_eq!(exit.cause().expect("known").text, "task bad: no such thing");

        office.begin("stuck", SECOND, std::future::pending);
        office.incarnation(3).await;
        let exit = office.view().last_exit.expect("it failed").exit;
        assert!(matches!(exit, Exit::Failed(_)), "{exit:?}");
        assert_eq!(exit.cause().expect("known").text, "task stuck is not done after 1s");
        office.close().await;
    });
}

#[test]
fn nothing_that_an_incarnation_began_outlives_it() {
    testkit::run(|tree| async move {
        let office = Office::open(tree).await;
        let (ended, begun) = (Arc::default(), Arc::new(Mutex::new(None)));
        let (noted, fence) = (Arc::clone(&ended), begun.clone());
        office.begin("work", None, move || async move {
            let _noted = Noted("task", noted);
            *lock(&fence) = Fence::here();
            tokio::time::sleep(SECOND).await;
            1
        });
        tokio::time::sleep(ms(1)).await;
        let fence = lock(&begun).clone().expect("the task is its actor's code");
        let pass = fence.begin().expect("the incarnation lives");
        office.begin("bad", None, || async { panic!("as drawn") });
        tokio::time::sleep(SECOND * 30).await;
        assert_eq!(*lock(&ended), ["task"]);
        let view = office.view();
        assert_eq!(
            (view.state, view.incarnation),
            (State::Starting, 2),
            "it waits for the outside work"
        );
        assert!(fence.begin().is_none() && fence.act(|| ()).is_none(), "that one is over");
        drop(pass);
        office.incarnation(2).await;
        assert!(fence.begin().is_none(), "another one lives");
        assert_eq!(office.log.take(), <[String; 0]>::default());
        office.close().await;
    });
}

#[test]
fn an_answer_is_worked_on_as_long_as_somebody_waits() {
    testkit::run(|tree| async move {
        let office = Office::open(tree).await;
        let ended = Arc::default();
        assert_eq!(office.boss.ask(Later(SECOND, Arc::clone(&ended))).await, Ok(7));
        let asked = office.boss.ask_within(Later(MINUTE, Arc::clone(&ended)), SECOND).await;
        assert!(matches!(asked, Err(AskError::Timeout { .. })), "{asked:?}");
        tokio::time::sleep(ms(1)).await;
        assert_eq!(*lock(&ended), ["answer", "answer"]);
        assert_eq!(office.view().incarnation, 1);
        office.close().await;
    });
}

#[test]
fn time_that_passes_while_the_process_stands_still_is_no_fault() {
    testkit::run(|tree| async move {
        let office = Office::open(tree).await;
        office.begin("patient", SECOND * 10, || async {
            // Both timers ring late and together.
            tokio::time::sleep(SECOND * 9).await;
            tokio::time::sleep(ms(500)).await;
            3
        });
        tokio::time::sleep(ms(1)).await;
        tokio::time::advance(MINUTE).await;
        tokio::time::sleep(SECOND).await;
        assert_eq!(office.log.take(), ["1: 3"]);
        office.close().await;
    });
}

#[test]
fn a_task_of_a_task_ends_with_it() {
    testkit::run(|tree| async move {
        let (ended, lives) = (Arc::default(), Rc::new(Cell::new(0)));
        let noted = Arc::clone(&ended);
        let count = lives.clone();
        let (fail, failed) = oneshot::channel::<()>();
        let failed = Rc::new(Cell::new(Some(failed)));
        let child = ChildSpec::task("child", move |ctx| {
            let (noted, failed) = (Arc::clone(&noted), failed.take());
            count.set(count.get() + 1);
            async move {
                ctx.task("beside", None, async move {
                    let _noted = Noted("beside", noted);
                    std::future::pending::<()>().await;
                });
                ctx.ready();
                match failed {
                    Some(failed) => {
                        let _ = failed.await;
                        Err(Fault::new("drawn", "it fails once"))
                    }
                    None => {
                        ctx.stopped().await;
                        Ok(())
                    }
                }
            }
        });
        let spec = SupervisorSpec::new("node", Strategy::OneForOne).child(child);
        let mut root = launch(spec, &tree, 1).expect("valid");
        root.ready().await.expect("it starts");
        tokio::time::sleep(ms(1)).await;
        fail.send(()).expect("it waits");
        wait_for_state(&tree, &path("/node/child"), State::Running, 2, MINUTE).await;
        assert_eq!(lock(&ended).len(), 1);
        assert_eq!(root.stop().await, Exit::Normal);
        wait_until(&tree, "both have ended", SECOND, || lock(&ended).len() == 2).await;
        assert_eq!(lives.get(), 2);
    });
}
