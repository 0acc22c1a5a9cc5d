//! The API's connections: bounded in number, and none that only waits keeps anybody out.
//!
//! A connection works while one of its requests is being answered; otherwise it waits. When all seats
//! are taken, the connection that has waited longest makes room for the next one. While all of them
//! work, new requests wait for their turn. So neither clients that connect and say nothing nor those
//! that send a request byte by byte can lock out others, however many they are.
//!
//! Some seats are left when all that may work do: whoever asks whether the node lives waits for nobody.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::future::Future;
use std::net::{IpAddr, Ipv4Addr};
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::Request;
use axum::http::HeaderValue;
use axum::http::header::CONNECTION;
use axum::response::Response;
use futures_util::future::{BoxFuture, FutureExt};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use ipfs_kit_client::connection::Connection;
use ipfs_kit_interface::Failure;
use ipfs_kit_model::error_code::Code;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::access::Caller;
use super::answers::failure_response;
use super::held::held;
use super::listener::Listener;
use super::probes;
use super::proxy::Remote;
use super::slots::{Bearer, Slot};

mod head;
mod transport;
mod work;

use head::{Heads, Overheard};
pub use transport::Transport;
use work::Work;

/// What the connections of an API may take.
#[derive(Clone, Copy)]
struct Bounds {
    /// Requests that are answered at a time, each with a connection of its own.
    connections_max: usize,
    /// Connections beside them. Three quarters of these may have a request that waits for its turn.
    spare: usize,
    /// How long the head of a request may take, and how long a connection may wait for the next one.
    head_wait: Duration,
}

/// Connections to the API that work at a time.
pub const CONNECTIONS_MAX: usize = 256;
const BOUNDS: Bounds =
    Bounds { connections_max: CONNECTIONS_MAX, spare: 32, head_wait: Duration::from_secs(30) };

/// Answers the requests of a listener.
pub type Handler = Arc<dyn Fn(Request) -> BoxFuture<'static, Response> + Send + Sync>;

/// Serves `requests_max` requests at a time and queues a few more. When `stop` is cancelled, it lets the requests in
/// flight finish. Dropping the future ends them.
// Boxed and never inlined: otherwise the whole server is compiled into the caller's crate, which is not optimized.
#[inline(never)]
pub fn serve(
    requests_max: usize,
    transport: Transport,
    listener: Listener,
    handler: Handler,
    stop: CancellationToken,
) -> BoxFuture<'static, ()> {
    let bounds = Bounds { connections_max: requests_max, ..BOUNDS };
    Box::pin(serve_within(bounds, transport, listener, handler, stop.cancelled_owned()))
}

pub fn handler_of(router: Router) -> Handler {
    let service = TowerToHyperService::new(router);
    Arc::new(move |request| Box::pin(service.call(request).map(|Ok(response)| response)))
}

async fn serve_within(
    bounds: Bounds,
    transport: Transport,
    mut listener: Listener,
    handler: Handler,
    stop: impl Future<Output = ()>,
) {
    let seats = Arc::new(Seats::new(bounds.connections_max + bounds.spare));
    let work = Arc::new(Work::new(bounds));
    let stopping = CancellationToken::new();
    let mut served = JoinSet::new();
    let mut stop = pin!(stop);
    loop {
        let next = async {
            let accepted = listener.accept().await;
            (accepted, seats.take().await)
        };
        tokio::select! {
            biased;
            () = &mut stop => break,
            (accepted, seat) = next => {
                let handler = Arc::clone(&handler);
                let (work, stopping) = (Arc::clone(&work), stopping.clone());
                let opening = (transport.clone(), bounds.head_wait);
                served.spawn(attend(accepted, seat, work, handler, opening, stopping));
            }
        }
        while let Some(ended) = served.try_join_next() {
            report(ended);
        }
    }
    drop(listener);
    stopping.cancel();
    while let Some(ended) = served.join_next().await {
        report(ended);
    }
}

fn report(ended: Result<(), tokio::task::JoinError>) {
    if let Err(error) = ended {
        tracing::error!(%error, "an API connection ended unexpectedly");
    }
}

/// One connection from its first byte to its last.
async fn attend(
    (connection, caller): (Connection, Caller),
    seat: Seat,
    work: Arc<Work>,
    handler: Handler,
    (transport, head_wait): (Transport, Duration),
    stopping: CancellationToken,
) {
    let sent_away = seat.sent_away.clone();
    let remote = Remote { address: address_of(&connection), is_tls: transport.tls.is_some() };
    transport.tune(&connection);
    let connection = tokio::select! {
        biased;
        opened = tokio::time::timeout(head_wait, transport.open(connection)) => opened.ok().and_then(Result::ok),
        () = sent_away.cancelled() => None,
        () = stopping.cancelled() => None,
    };
    let Some(connection) = connection else { return };
    let caller = Arc::new(caller);
    let heads = Heads::new();
    let connection = Overheard::new(connection, heads.clone(), transport.sends_trailers);
    let service = service_fn(move |mut request: Request<Incoming>| {
        request.extensions_mut().insert(Arc::clone(&caller));
        request.extensions_mut().insert(remote);
        let (turn, heads, work) = (seat.turn(), heads.clone(), Arc::clone(&work));
        let is_probe = probes::is_probe(request.uri().path());
        let bearer = Bearer::of(request.headers());
        let answer = match heads.refusal(&request) {
            Some(reason) => Err(refused(reason)),
            None => Ok(handler(request.map(Body::new))),
        };
        async move {
            let (place, response): (_, Response) = match answer {
                Err(refusal) => (None, refusal),
                Ok(answer) if is_probe => (None, answer.await),
                Ok(answer) => match work.begin(bearer).await {
                    Some(place) => (Some(place), answer.await),
                    None => (None, work.busy()),
                },
            };
            let answered = Answered { heads, _turn: turn, _place: place };
            Ok::<_, Infallible>(response.map(|body| held(body, answered)))
        }
    });
    let mut builder = http1::Builder::new();
    if let Some(buffer_bytes) = transport.buffer_bytes {
        builder.max_buf_size(buffer_bytes);
    }
    let serving = builder
        .timer(TokioTimer::new())
        .header_read_timeout(head_wait)
        .serve_connection(TokioIo::new(connection), service);
    let mut serving = pin!(serving);
    let mut is_stopping = false;
    loop {
        tokio::select! {
            biased;
            () = sent_away.cancelled() => return,
            result = serving.as_mut() => {
                if let Err(error) = result {
                    tracing::debug!(%error, "an API connection was interrupted");
                }
                return;
            }
            () = stopping.cancelled(), if !is_stopping => {
                is_stopping = true;
                serving.as_mut().graceful_shutdown();
            }
        }
    }
}

fn address_of(connection: &Connection) -> Option<IpAddr> {
    let Connection::Tcp(stream) = connection else { return None };
    // A socket that has lost its peer must not pass for a unix socket, which is trusted.
    Some(stream.peer_addr().map_or(Ipv4Addr::UNSPECIFIED.into(), |peer| peer.ip().to_canonical()))
}

/// The answer to a request that nobody should have passed on. What follows it on the connection is not looked at.
fn refused(reason: &str) -> Response {
    let failure = Failure::new(Code::Usage, reason)
        .hint("send one request at a time, with unambiguous headers");
    let mut response = failure_response(&failure);
    response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    response
}

/// The seats of all connections.
struct Seats {
    max: usize,
    table: Mutex<Table>,
    /// A seat was given back, or its connection has begun to wait.
    changed: Notify,
}

#[derive(Default)]
struct Table {
    /// Number of the next seat or wait.
    next: u64,
    taken: BTreeMap<u64, Taken>,
    /// Seats whose connection waits, in the order in which they began to.
    waiting: BTreeMap<u64, u64>,
}

struct Taken {
    /// Requests that are being answered.
    turns: usize,
    /// The key under which it waits.
    waits: Option<u64>,
    sent_away: CancellationToken,
}

/// The place of one connection.
struct Seat {
    seats: Arc<Seats>,
    number: u64,
    sent_away: CancellationToken,
}

/// A request that is being answered.
struct Turn {
    seats: Arc<Seats>,
    seat: u64,
}

impl Seats {
    fn new(max: usize) -> Self {
        Self { max, table: Mutex::default(), changed: Notify::new() }
    }

    /// Takes a seat. If there is none, whoever has waited longest is sent away; if nobody waits, this
    /// lasts until somebody does or leaves.
    async fn take(self: &Arc<Self>) -> Seat {
        let mut has_made_room = false;
        loop {
            // Before the look, so that no change is missed.
            let changed = self.changed.notified();
            {
                let mut table = self.table();
                if table.taken.len() < self.max {
                    let (number, sent_away) = table.seat();
                    return Seat { seats: Arc::clone(self), number, sent_away };
                }
                // One makes room for one; it goes as soon as its task has its turn.
                has_made_room = has_made_room || table.send_one_away();
            }
            changed.await;
        }
    }

    /// It is never left half changed, so a panic of another holder does no harm.
    fn table(&self) -> MutexGuard<'_, Table> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Table {
    fn seat(&mut self) -> (u64, CancellationToken) {
        let (number, sent_away) = (self.number(), CancellationToken::new());
        let seat = Taken { turns: 0, waits: None, sent_away: sent_away.clone() };
        self.taken.insert(number, seat);
        self.wait(number);
        (number, sent_away)
    }

    /// Whoever has waited longest has to go; whether there was anybody.
    fn send_one_away(&mut self) -> bool {
        let Some((_, longest)) = self.waiting.pop_first() else { return false };
        let longest = self.taken.get_mut(&longest).expect("whoever waits has a seat");
        longest.waits = None;
        longest.sent_away.cancel();
        true
    }

    fn number(&mut self) -> u64 {
        self.next += 1;
        self.next
    }

    fn wait(&mut self, seat: u64) {
        let number = self.number();
        if let Some(taken) = self.taken.get_mut(&seat) {
            taken.waits = Some(number);
            self.waiting.insert(number, seat);
        }
    }
}

impl Seat {
    /// A request has come.
    fn turn(&self) -> Turn {
        let mut table = self.seats.table();
        if let Some(taken) = table.taken.get_mut(&self.number) {
            taken.turns += 1;
            if let Some(number) = taken.waits.take() {
                table.waiting.remove(&number);
            }
        }
        Turn { seats: Arc::clone(&self.seats), seat: self.number }
    }
}

impl Drop for Seat {
    fn drop(&mut self) {
        let mut table = self.seats.table();
        if let Some(Taken { waits: Some(number), .. }) = table.taken.remove(&self.number) {
            table.waiting.remove(&number);
        }
        self.seats.changed.notify_one();
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let mut table = self.seats.table();
        // The connection may have gone before its answer.
        let Some(taken) = table.taken.get_mut(&self.seat) else { return };
        taken.turns -= 1;
        if taken.turns == 0 {
            table.wait(self.seat);
            self.seats.changed.notify_one();
        }
    }
}

/// Its request is answered when this is gone.
struct Answered {
    heads: Heads,
    _turn: Turn,
    _place: Option<Slot>,
}

impl Drop for Answered {
    fn drop(&mut self) {
        self.heads.listen();
    }
}

#[cfg(test)]
mod tests;
