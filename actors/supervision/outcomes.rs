//! How what an actor's tasks come to gets back to it: past the mailbox and its gate, so that no outcome is lost,
//! and only to the incarnation that began them.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use actix::{Actor, ActorFuture, Handler, Message};

use super::context::{Ctx, handle_own};

type HandOver<A> = Box<dyn FnOnce(&mut A, &mut Ctx<A>)>;

/// Outcomes that wait for one incarnation.
pub struct Outcomes<A: Actor<Context = Ctx<A>>> {
    waiting: RefCell<VecDeque<HandOver<A>>>,
    actor: RefCell<Option<Waker>>,
}

impl<A: Actor<Context = Ctx<A>>> Outcomes<A> {
    pub(crate) fn new() -> Rc<Self> {
        Rc::new(Self { waiting: RefCell::default(), actor: RefCell::default() })
    }

    fn put(&self, outcome: HandOver<A>) {
        self.waiting.borrow_mut().push_back(outcome);
        if let Some(actor) = self.actor.take() {
            actor.wake();
        }
    }
}

/// What a task may come to: nothing, or a message to the actor that began it. `How` tells the two apart for the
/// compiler and is never named.
pub trait Outcome<A: Actor<Context = Ctx<A>>, How>: 'static {
    /// Puts it where the actor finds it.
    fn hand_over(self, to: &Outcomes<A>);
}

/// See [`Outcome`].
#[derive(Debug)]
pub enum Nothing {}
/// See [`Outcome`].
#[derive(Debug)]
pub enum Told {}

impl<A: Actor<Context = Ctx<A>>> Outcome<A, Nothing> for () {
    fn hand_over(self, _: &Outcomes<A>) {}
}

impl<A, M> Outcome<A, Told> for M
where
    A: Actor<Context = Ctx<A>> + Handler<M>,
    M: Message + 'static,
{
    fn hand_over(self, to: &Outcomes<A>) {
        to.put(Box::new(move |actor, ctx| handle_own(self, actor, ctx)));
    }
}

/// Gives the actor its outcomes, in turn with its other messages, for as long as the incarnation lasts.
pub(crate) struct Hearing<A: Actor<Context = Ctx<A>>>(pub(crate) Rc<Outcomes<A>>);

impl<A: Actor<Context = Ctx<A>>> ActorFuture<A> for Hearing<A> {
    type Output = ();

    fn poll(
        self: Pin<&mut Self>,
        actor: &mut A,
        ctx: &mut Ctx<A>,
        task: &mut Context<'_>,
    ) -> Poll<()> {
        while ctx.has_turn() {
            let Some(outcome) = self.0.waiting.borrow_mut().pop_front() else {
                *self.0.actor.borrow_mut() = Some(task.waker().clone());
                break;
            };
            outcome(actor, ctx);
        }
        Poll::Pending
    }
}
