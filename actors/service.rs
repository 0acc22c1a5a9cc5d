//! The actor that runs one feature, such as remotes or alerts.
//!
//! Each incarnation gets new state, apart from what its service chooses to carry over. Its recurring jobs and the
//! requests from its mailbox are its tasks, so a panic in any of them ends all of them.

mod runner;

use std::sync::Arc;
use std::time::Duration;

use actix::{Actor, Handler, Message};
use futures_util::FutureExt;
use futures_util::future::{BoxFuture, LocalBoxFuture};

pub use self::runner::{Runner, backoff};
use crate::consensus::ConsensusHandle;
use crate::shared::Shared;
use crate::supervision::{ActorRef, Answer, AskError, ChildSpec, Ctx, Importance, supervised};

const MAILBOX: usize = 4096;
/// In effect none: a request ends when its caller stops waiting, and some fetch a whole DAG.
const REQUEST_DEADLINE: Duration = Duration::from_hours(365 * 24);

/// The state of one feature.
pub trait Service: Send + Sync + 'static {
    /// The last part of the actor's path.
    const NAME: &'static str;

    /// Its recurring jobs. The actor goes on serving requests when this returns.
    fn run(&self, _runner: &Runner) -> impl Future<Output = ()> {
        async {}
    }
}

/// Reaches a service through all of its restarts, from any thread.
pub struct ServiceRef<S> {
    actor: ActorRef<ServiceActor>,
    current: Shared<Arc<S>>,
    create: Arc<dyn Fn() -> S + Send + Sync>,
}

impl<S> Clone for ServiceRef<S> {
    fn clone(&self) -> Self {
        Self {
            actor: self.actor.clone(),
            current: self.current.clone(),
            create: Arc::clone(&self.create),
        }
    }
}

impl<S: Service> ServiceRef<S> {
    /// `create` makes the state of each incarnation.
    pub fn new(create: impl Fn() -> S + Send + Sync + 'static) -> Self {
        let current = Shared::new(Arc::new(create()));
        Self { actor: ActorRef::vacant(), current, create: Arc::new(create) }
    }

    /// The latest state, for reads that must neither wait for the actor's thread nor fail with it. Its locks exclude
    /// nobody once the actor has restarted.
    pub fn current(&self) -> Arc<S> {
        self.current.read(Arc::clone)
    }

    /// Runs `handle` as a task of the actor. Dropping the future cancels it.
    pub async fn ask<T: Send + 'static>(
        &self,
        handle: impl FnOnce(Arc<S>) -> BoxFuture<'static, T> + Send + 'static,
    ) -> Result<T, AskError> {
        let current = self.current.clone();
        let request = async move { handle(current.read(Arc::clone)).await };
        self.actor.ask_within(Request(request.boxed()), REQUEST_DEADLINE).await
    }

    /// A child that the node can do without, and that restarts alone.
    pub fn spec(&self, consensus: &ConsensusHandle) -> ChildSpec {
        let (this, consensus) = (self.clone(), consensus.clone());
        let child = ChildSpec::actor(S::NAME, &self.actor, move |ctx| {
            let service = Arc::new((this.create)());
            this.current.write(|current| *current = Arc::clone(&service));
            let runner = Runner::new(ctx.jobs(), consensus.clone());
            ServiceActor { jobs: Some(async move { service.run(&runner).await }.boxed_local()) }
        });
        child.capacity(MAILBOX).importance(Importance::Optional).isolated()
    }
}

pub struct ServiceActor {
    /// Until the actor has started.
    jobs: Option<LocalBoxFuture<'static, ()>>,
}

impl Actor for ServiceActor {
    type Context = Ctx<Self>;

    fn started(&mut self, ctx: &mut Ctx<Self>) {
        if let Some(jobs) = self.jobs.take() {
            ctx.task("jobs", None, jobs);
        }
    }
}

supervised!(ServiceActor);

/// A handler that has not begun.
pub struct Request<T>(pub BoxFuture<'static, T>);

impl<T: 'static> Message for Request<T> {
    type Result = T;
}

impl<T: 'static> Handler<Request<T>> for ServiceActor {
    type Result = Answer<T>;

    fn handle(&mut self, Request(request): Request<T>, _: &mut Ctx<Self>) -> Answer<T> {
        Answer::later("request", request)
    }
}
