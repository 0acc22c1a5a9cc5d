//! Answers that take a while: the actor goes on, and whoever asked hears later.

use std::time::Duration;

use actix::dev::{MessageResponse, OneshotSender};
use actix::{Actor, Message};
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;

use super::context::Ctx;
use super::tasks::begin;

/// How long the task of a message may take that nobody waits for.
const UNASKED_WITHIN: Duration = Duration::from_secs(60);

/// The result of a handler that answers by a task of its actor, as `type Result = Answer<...>`.
///
/// The task ends when it has answered, or when nobody waits for the answer any more: its deadline is that of
/// whoever asked. A panic in it is a fault of the incarnation.
pub struct Answer<T>(Kind<T>);

enum Kind<T> {
    Now(T),
    Later { name: &'static str, future: LocalBoxFuture<'static, T> },
}

impl<T> Answer<T> {
    /// It is known already.
    pub fn now(answer: T) -> Self {
        Self(Kind::Now(answer))
    }

    /// A task of that name will know it.
    pub fn later(name: &'static str, future: impl Future<Output = T> + 'static) -> Self {
        Self(Kind::Later { name, future: future.boxed_local() })
    }
}

impl<A, M> MessageResponse<A, M> for Answer<M::Result>
where
    A: Actor<Context = Ctx<A>>,
    M: Message,
{
    fn handle(self, ctx: &mut Ctx<A>, asker: Option<OneshotSender<M::Result>>) {
        // Whoever asked may have stopped waiting.
        match (self.0, asker) {
            (Kind::Now(answer), Some(asker)) => drop(asker.send(answer)),
            (Kind::Now(_), None) => {}
            (Kind::Later { name, future }, None) => {
                begin(ctx.node(), name, Some(UNASKED_WITHIN), future.map(drop).boxed_local());
            }
            (Kind::Later { name, future }, Some(mut asker)) => {
                let answered = async move {
                    let answer = tokio::select! {
                        biased;
                        answer = future => answer,
                        () = asker.closed() => return,
                    };
                    // As above.
                    let _ = asker.send(answer);
                };
                begin(ctx.node(), name, None, answered.boxed_local());
            }
        }
    }
}
