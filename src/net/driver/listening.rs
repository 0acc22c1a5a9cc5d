//! Which of the configured addresses are listened on. One is enough to be of use: what does not come up beside
//! it is told and goes without, and only if none comes up the start fails.

use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use libp2p::core::transport::{ListenerId, TransportError, TransportEvent};
use libp2p::{Transport, tcp};
use tokio::time::{Instant, timeout_at};

use crate::addr::{Host, NetAddr};
use crate::error::StartError;

#[cfg(test)]
mod tests;

/// How long it may take until any address is up.
pub(crate) const LISTEN_LIMIT: Duration = Duration::from_secs(10);

/// A configured address that is not listened on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unheard {
    /// As it is configured.
    pub addr: NetAddr,
    /// Why, as far as the operating system has said.
    pub reason: String,
}

/// What the network's handle shows of it.
pub(crate) type SharedUnheard = Arc<RwLock<Vec<Unheard>>>;

/// An address to listen on, and what it resolves to.
pub(crate) struct Resolved {
    pub(crate) addr: NetAddr,
    pub(crate) ip: Result<SocketAddr, io::Error>,
}

/// One address that was asked of the operating system.
struct Place {
    addr: NetAddr,
    state: State,
}

enum State {
    /// The system has taken it; it is listened on while it has addresses of this machine.
    Taken { listener: ListenerId, addrs: usize },
    /// The system has refused it.
    Refused(StartError),
}

impl Place {
    fn is_up(&self) -> bool {
        matches!(self.state, State::Taken { addrs: 1.., .. })
    }
}

/// The configured addresses and how each of them fares.
pub(crate) struct Listening {
    places: Vec<Place>,
    unheard: SharedUnheard,
}

impl Listening {
    /// Nothing is asked of the system yet; what is to be told is told to `unheard`.
    pub(crate) fn new(unheard: SharedUnheard) -> Self {
        Self { places: Vec::new(), unheard }
    }

    /// What the system has said to one address.
    pub(crate) fn asked(&mut self, addr: NetAddr, answer: Result<ListenerId, StartError>) {
        let state = match answer {
            Ok(listener) => State::Taken { listener, addrs: 0 },
            Err(error) => State::Refused(error),
        };
        self.places.push(Place { addr, state });
    }

    /// A listener has one more address of this machine.
    pub(crate) fn appeared(&mut self, id: ListenerId) {
        self.change(id, |addrs| addrs.saturating_add(1));
    }

    /// A listener has one address of this machine less.
    pub(crate) fn vanished(&mut self, id: ListenerId) {
        self.change(id, |addrs| addrs.saturating_sub(1));
    }

    fn change(&mut self, id: ListenerId, change: impl FnOnce(usize) -> usize) {
        let place = self.places.iter_mut().find_map(|place| match &mut place.state {
            State::Taken { listener, addrs } if *listener == id => Some((&place.addr, addrs)),
            _ => None,
        });
        let Some((addr, addrs)) = place else { return };
        let was_up = *addrs > 0;
        *addrs = change(*addrs);
        match (was_up, *addrs > 0) {
            (false, true) => tracing::debug!(%addr, "listening"),
            (true, false) => {
                tracing::warn!(%addr, "this machine has no such address any more; nobody is heard there");
            }
            _ => {}
        }
        self.tell();
    }

    /// A listener ended before it was of use.
    pub(crate) fn closed(&mut self, id: ListenerId, reason: Result<(), io::Error>) {
        let place = self
            .places
            .iter_mut()
            .find(|place| matches!(place.state, State::Taken { listener, .. } if listener == id));
        let Some(place) = place else { return };
        let source = reason.err().unwrap_or_else(|| io::Error::other("it closed unexpectedly"));
        place.state = State::Refused(StartError::Listen { addr: place.addr.clone(), source });
    }

    /// Whether any address is listened on.
    pub(crate) fn is_any_up(&self) -> bool {
        self.places.iter().any(Place::is_up)
    }

    /// Whether one may still come up.
    pub(crate) fn is_waiting(&self) -> bool {
        self.places.iter().any(|place| matches!(place.state, State::Taken { addrs: 0, .. }))
    }

    /// The waiting is over: warns of what did not come up.
    ///
    /// # Errors
    /// Nothing has come up although something was to.
    pub(crate) fn settle(mut self) -> Result<Self, StartError> {
        if !self.places.is_empty() && !self.is_any_up() {
            return Err(self.failure());
        }
        self.tell();
        for Unheard { addr, reason } in self.current() {
            tracing::warn!(%addr, %reason, "this address is not listened on; the others are");
        }
        Ok(self)
    }

    fn failure(&mut self) -> StartError {
        let errors = self.places.drain(..).map(|place| match place.state {
            State::Refused(error) => error,
            State::Taken { .. } => StartError::ListenTimedOut { addr: place.addr },
        });
        let mut errors: Vec<StartError> = errors.collect();
        if errors.len() == 1 {
            return errors.remove(0);
        }
        let failures: Vec<String> = errors.iter().map(with_source).collect();
        let said = errors.into_iter().filter_map(|error| match error {
            StartError::Listen { source, .. } | StartError::Resolve { source, .. } => Some(source),
            _ => None,
        });
        let source = said.min_by_key(|source| source.kind() != io::ErrorKind::AddrInUse);
        let source = source.unwrap_or_else(|| io::ErrorKind::AddrNotAvailable.into());
        StartError::NoneListens { failures: failures.join("; "), source }
    }

    fn current(&self) -> Vec<Unheard> {
        let down = self.places.iter().filter(|place| !place.is_up());
        let told = down.map(|place| Unheard {
            addr: place.addr.clone(),
            reason: match &place.state {
                State::Refused(
                    StartError::Listen { source, .. } | StartError::Resolve { source, .. },
                ) => source.to_string(),
                State::Refused(other) => other.to_string(),
                State::Taken { .. } => "this machine has no such address".to_owned(),
            },
        });
        told.collect()
    }

    fn tell(&self) {
        *self.unheard.write().unwrap_or_else(PoisonError::into_inner) = self.current();
    }
}

/// Finds out whether any of the addresses can be listened on, without keeping one. Needs a Tokio runtime with I/O
/// and time.
///
/// # Errors
/// [`StartError`]: none of them can.
pub async fn check_listen(listen: &[NetAddr]) -> Result<(), StartError> {
    let mut transport = tcp::tokio::Transport::default();
    let mut listening = Listening::new(SharedUnheard::default());
    for (addr, usable) in resolve(listen).await.into_iter().map(refuse_port_in_use) {
        let listener = usable.and_then(|ip| {
            let id = ListenerId::next();
            let heard = transport.listen_on(id, NetAddr::from(ip).to_multiaddr());
            heard.map(|()| id).map_err(|error| listen_error(&addr, error))
        });
        listening.asked(addr, listener);
    }
    let deadline = Instant::now() + LISTEN_LIMIT;
    while listening.is_waiting() && !listening.is_any_up() {
        let next = poll_fn(|context| Pin::new(&mut transport).poll(context));
        let Ok(event) = timeout_at(deadline, next).await else { break };
        match event {
            TransportEvent::NewAddress { listener_id, .. } => listening.appeared(listener_id),
            TransportEvent::ListenerClosed { listener_id, reason } => {
                listening.closed(listener_id, reason);
            }
            _ => {}
        }
    }
    match listening.places.is_empty() || listening.is_any_up() {
        true => Ok(()),
        false => Err(listening.failure()),
    }
}

/// The IP addresses of the listen addresses; a name listens on all of its addresses.
pub(crate) async fn resolve(listen: &[NetAddr]) -> Vec<Resolved> {
    let mut resolved = Vec::new();
    for addr in listen {
        let mut push = |ip| resolved.push(Resolved { addr: addr.clone(), ip });
        match addr.host() {
            Host::Ip4(ip) => push(Ok((*ip, addr.port()).into())),
            Host::Ip6(ip) => push(Ok((*ip, addr.port()).into())),
            Host::Dns(name) => match tokio::net::lookup_host((name.as_str(), addr.port())).await {
                Err(error) => push(Err(error)),
                Ok(found) => {
                    let mut found: Vec<SocketAddr> = found.collect();
                    found.sort_unstable();
                    found.dedup();
                    found.into_iter().for_each(|ip| push(Ok(ip)));
                }
            },
        }
    }
    resolved
}

/// The TCP transport binds with SO_REUSEPORT, with which two nodes of one user could share a port
/// and each get half of the connections. A plain bind tells.
pub(super) fn refuse_port_in_use(resolved: Resolved) -> (NetAddr, Result<SocketAddr, StartError>) {
    let Resolved { addr, ip } = resolved;
    let ip = match ip {
        Ok(ip) => ip,
        Err(source) => return (addr.clone(), Err(StartError::Resolve { addr, source })),
    };
    let bound = if ip.port() == 0 { Ok(()) } else { std::net::TcpListener::bind(ip).map(drop) };
    let usable = bound.map_err(|source| StartError::Listen { addr: addr.clone(), source });
    (addr, usable.map(|()| ip))
}

pub(super) fn listen_error(addr: &NetAddr, error: TransportError<io::Error>) -> StartError {
    let source = match error {
        TransportError::Other(source) => source,
        TransportError::MultiaddrNotSupported(_) => io::ErrorKind::Unsupported.into(),
    };
    StartError::Listen { addr: addr.clone(), source }
}

fn with_source(error: &StartError) -> String {
    match std::error::Error::source(error) {
        Some(source) => format!("{error}: {source}"),
        None => error.to_string(),
    }
}
