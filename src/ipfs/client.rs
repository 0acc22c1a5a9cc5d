//! The way from any task to the driver: closures that run on its state, and results that cancel their work when dropped.

use std::sync::Arc;

use libp2p::PeerId;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

use crate::addr::{PeerAddr, Scope};
use crate::config::{Config, DhtMode, Mode};
use crate::dht::query::{Progress, Request};
use crate::error::Error;
use crate::ports::{Router, Validator};
use crate::resolver::Resolver;
use crate::state::{Source, State};

const COMMAND_QUEUE: usize = 256;
/// Concurrent DHT queries. Each has up to ten requests in flight.
const MAX_QUERIES: usize = 96;
const QUERY_QUEUE: usize = 256;

pub(crate) type Command = Box<dyn FnOnce(&mut State) + Send>;

#[derive(Clone)]
pub(crate) struct Client {
    pub(crate) id: PeerId,
    pub(crate) mode: Mode,
    pub(crate) has_dht: bool,
    pub(crate) validator: Arc<dyn Validator>,
    pub(crate) router: Option<Arc<dyn Router>>,
    pub(crate) resolver: Resolver,
    /// Tells the driver that an [`Inbox`] was dropped. Unlike a command, this works while the queue is full.
    pub(crate) abandoned: Arc<Notify>,
    commands: mpsc::Sender<Command>,
    query_slots: Arc<Semaphore>,
}

/// Results from the driver. Dropping it ends the query, session or subscription that produces them.
pub(crate) struct Inbox<T> {
    receiver: mpsc::Receiver<T>,
    abandoned: Arc<Notify>,
    slot: Option<OwnedSemaphorePermit>,
}

impl<T> Inbox<T> {
    pub(crate) async fn next(&mut self) -> Option<T> {
        let next = self.receiver.recv().await;
        if next.is_none() {
            self.slot.take();
        }
        next
    }
}

impl<T> Drop for Inbox<T> {
    fn drop(&mut self) {
        self.receiver.close();
        self.abandoned.notify_one();
    }
}

impl Client {
    pub(crate) fn new(config: &Config, resolver: Resolver) -> (Self, mpsc::Receiver<Command>) {
        let (commands, receiver) = mpsc::channel(COMMAND_QUEUE);
        let client = Self {
            id: config.key.public().to_peer_id(),
            mode: config.mode,
            has_dht: config.dht != DhtMode::Off,
            validator: config.validator.clone(),
            router: config.router.clone(),
            resolver,
            abandoned: Arc::new(Notify::new()),
            commands,
            query_slots: Arc::new(Semaphore::new(MAX_QUERIES)),
        };
        (client, receiver)
    }

    /// Queues `command` for the driver, waiting for space.
    pub(crate) async fn tell(
        &self,
        command: impl FnOnce(&mut State) + Send + 'static,
    ) -> Result<(), Error> {
        let slot = self.commands.reserve().await.map_err(|_| Error::Stopped)?;
        slot.send(Box::new(command));
        Ok(())
    }

    /// Runs `command` on the driver and returns its result.
    pub(crate) async fn ask<T: Send + 'static>(
        &self,
        command: impl FnOnce(&mut State) -> T + Send + 'static,
    ) -> Result<T, Error> {
        let (reply, result) = oneshot::channel();
        self.tell(move |state| {
            let _ = reply.send(command(state));
        })
        .await?;
        result.await.map_err(|_| Error::Stopped)
    }

    /// Tells a channel that closed because the driver ended from one that closed normally.
    pub(crate) fn check_running(&self) -> Result<(), Error> {
        if self.commands.is_closed() { Err(Error::Stopped) } else { Ok(()) }
    }

    pub(crate) fn inbox<T>(&self, capacity: usize) -> (mpsc::Sender<T>, Inbox<T>) {
        let (sender, receiver) = mpsc::channel(capacity);
        (sender, Inbox { receiver, abandoned: self.abandoned.clone(), slot: None })
    }

    /// Starts a query on one DHT, or on both if `scope` is `None`. Without a DHT it ends at once.
    pub(crate) async fn query(
        &self,
        scope: Option<Scope>,
        request: Request,
    ) -> Result<Inbox<Progress>, Error> {
        let slot = self.query_slots.clone().acquire_owned().await.map_err(|_| Error::Stopped)?;
        let (sender, mut inbox) = self.inbox(QUERY_QUEUE);
        inbox.slot = Some(slot);
        self.tell(move |state| {
            let deciding = state.deciding_scope();
            for dht in state.swarm.behaviour_mut().dhts() {
                if scope.is_none_or(|scope| scope == dht.filter.scope) {
                    let reports_answer = scope.is_none() && dht.filter.scope == deciding;
                    dht.start(request.clone(), sender.clone(), reports_answer);
                }
            }
        })
        .await?;
        Ok(inbox)
    }

    /// Succeeds at once if the peer is connected.
    pub(crate) async fn dial(&self, target: PeerAddr, source: Source) -> Result<(), Error> {
        let (reply, result) = oneshot::channel();
        self.tell(move |state| state.dial(target, source, Some(reply))).await?;
        result.await.map_err(|_| Error::Stopped)?
    }
}
