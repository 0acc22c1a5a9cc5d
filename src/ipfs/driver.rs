//! Starts the swarm and runs its event loop.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use libp2p::swarm::SwarmEvent;
use tokio::sync::{Semaphore, mpsc};
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior};
use tokio_util::sync::CancellationToken;

use crate::client::{Client, Command};
use crate::config::Config;
use crate::error::{Error, StartError};
use crate::handle::Handle;
use crate::resolver::Resolver;
use crate::state::State;
use crate::{listen, search};

/// Also the precision of DHT timeouts, for which libp2p-kad sets no timer.
const TICK: Duration = Duration::from_secs(1);
/// A wildcard listener reports no address if no interface has one.
const ADDRESS_TIMEOUT: Duration = Duration::from_secs(1);

/// The work of the swarm, for the caller to spawn and supervise. It ends when every [`Handle`] is dropped, or with an
/// error when a listener fails. Dropping it stops the swarm.
pub type Driver = BoxFuture<'static, Result<(), Error>>;

/// Opens the listeners and builds the swarm. No peer is dialled before the driver runs.
///
/// It needs a Tokio runtime with I/O and time. Connections run as tasks on the runtime that polls the driver.
///
/// # Errors
/// See [`StartError`].
// Boxed and never inlined: otherwise the whole swarm is compiled into the caller's crate, at its optimization level.
#[inline(never)]
pub fn start(config: Config) -> BoxFuture<'static, Result<(Handle, Driver), StartError>> {
    Box::pin(open(config))
}

async fn open(config: Config) -> Result<(Handle, Driver), StartError> {
    let resolver = Resolver::new(&config)?;
    let mut state = State::new(&config, &resolver)?;
    state.listeners = listen::open(&mut state.swarm, &config).await?;
    if let Ok(Err(error)) = tokio::time::timeout(ADDRESS_TIMEOUT, learn_addresses(&mut state)).await
    {
        return Err(StartError::setup("the listeners", error));
    }
    let (client, commands) = Client::new(&config, resolver);
    let stop = CancellationToken::new();
    let handle = Handle::new(client.clone(), stop.clone().drop_guard());
    let driver: Driver = Box::pin(run(state, client, commands, stop));
    Ok((handle, driver))
}

/// Waits for an address from each listener, so that the first status has the bound ports.
async fn learn_addresses(state: &mut State) -> Result<(), Error> {
    let mut waiting = state.listeners.clone();
    while !waiting.is_empty() {
        let event = state.swarm.select_next_some().await;
        if let SwarmEvent::NewListenAddr { listener_id, .. } = &event {
            waiting.retain(|listener| listener != listener_id);
        }
        state.on_event(event)?;
    }
    Ok(())
}

async fn run(
    mut state: State,
    client: Client,
    mut commands: mpsc::Receiver<Command>,
    stop: CancellationToken,
) -> Result<(), Error> {
    let mut tick = tokio::time::interval(TICK);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut searches: JoinSet<()> = JoinSet::new();
    let [first_slots, later_slots] = [search::MAX_FIRST_SEARCHES, search::MAX_LATER_SEARCHES]
        .map(|it| Arc::new(Semaphore::new(it)));
    loop {
        // The swarm comes last, so that a flood from peers cannot starve callers.
        tokio::select! {
            biased;
            () = stop.cancelled() => return Ok(()),
            () = client.abandoned.notified() => state.remove_abandoned(),
            _ = tick.tick() => state.tick(Instant::now()),
            Some(ended) = searches.join_next() => {
                // The supervisor must see a panic in a search.
                if let Err(error) = ended && error.is_panic() {
                    std::panic::resume_unwind(error.into_panic());
                }
            }
            Some(command) = commands.recv() => command(&mut state),
            event = state.swarm.select_next_some() => state.on_event(event)?,
        }
        for wanted in state.searches.drain(..) {
            let slots = if wanted.session.has_searched { &later_slots } else { &first_slots };
            searches.spawn(search::run(client.clone(), Arc::clone(slots), wanted));
        }
        // The swarm's channels are not Tokio's, so a busy swarm would never yield.
        tokio::task::coop::consume_budget().await;
    }
}
