//! Limits of a public listener: requests in total, for each client and for each token, and bandwidth. It also counts
//! and logs them.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::http::header::RETRY_AFTER;
use axum::http::request::Parts;
use axum::http::{Method, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use hyper::body::{Frame, SizeHint};
use ipfs_kit_model::access::{SHARE_PREFIX, Secret};
use ipfs_kit_model::throttle::Throttle;
use percent_encoding::percent_decode_str;
use tokio::time::{Instant, Sleep};

use super::listener_meter::ListenerMeter;
use super::proxy::Client;
use super::slots::{Bearer, Slot, Slots};

#[cfg(test)]
mod tests;

/// Clients whose rate is remembered before the idle ones are forgotten.
const CLIENTS_MAX: usize = 65_536;
/// Under a bandwidth limit, responses take turns in pieces of this size.
const TURN_BYTES: usize = 32 << 10;

/// What a listener allows. Except for `requests`, 0 means no limit.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Requests in progress, until their last byte is sent.
    pub requests: usize,
    /// Those of one client.
    pub client_requests: usize,
    /// Requests that one client may start each second.
    pub client_rate: u64,
    /// Bytes a second of all response bodies together.
    pub bandwidth: u64,
    /// Whether each request is logged when it ends.
    pub is_logged: bool,
}

impl Limits {
    /// Limits only the number of requests in progress, and logs none of them.
    pub const fn concurrent(requests: usize) -> Self {
        Self { requests, client_requests: 0, client_rate: 0, bandwidth: 0, is_logged: false }
    }
}

/// Enforces [`Limits`]; clones share them.
#[derive(Clone)]
pub struct Limiter(Arc<Shared>);

struct Shared {
    limits: Limits,
    meter: ListenerMeter,
    since: Instant,
    used: Mutex<Used>,
    /// Only for requests with a named token.
    of_tokens: Slots,
}

struct Used {
    requests: usize,
    clients: BTreeMap<Option<IpAddr>, ClientUse>,
    bandwidth: Throttle,
}

struct ClientUse {
    requests: usize,
    /// The second that `started` counts.
    second: u64,
    started: u64,
}

/// One IPv6 client has a whole /64.
fn network_of(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V4(_) => address,
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
    }
}

impl Shared {
    fn used(&self) -> MutexGuard<'_, Used> {
        self.used.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes a slot, or says which limit is reached.
    fn admit(
        &self,
        client: Option<IpAddr>,
        bearer: Option<Bearer>,
    ) -> Result<Option<Slot>, &'static str> {
        let (limits, second, mut used) =
            (&self.limits, self.since.elapsed().as_secs(), self.used());
        if used.requests >= limits.requests {
            return Err("the server has too many requests in progress");
        }
        let crowded = "this token has too many requests in progress";
        let share = bearer.map(|_| self.of_tokens.try_take(bearer).ok_or(crowded)).transpose()?;
        if used.clients.len() >= CLIENTS_MAX.max(2 * limits.requests) {
            used.clients.retain(|_, client| client.requests > 0);
        }
        let client =
            used.clients.entry(client).or_insert(ClientUse { requests: 0, second, started: 0 });
        if std::mem::replace(&mut client.second, second) != second {
            client.started = 0;
        }
        if (1..=client.requests).contains(&limits.client_requests) {
            return Err("this client has too many requests in progress");
        }
        if (1..=client.started).contains(&limits.client_rate) {
            return Err("this client sends too many requests a second");
        }
        (client.requests, client.started) = (client.requests + 1, client.started + 1);
        used.requests += 1;
        Ok(share)
    }

    /// Books bytes, and says how long they have to wait.
    fn book(&self, len_bytes: usize) -> Duration {
        let (now_ms, mut used) = (self.since.elapsed().as_millis() as u64, self.used());
        used.bandwidth.take(now_ms, len_bytes as u64);
        Duration::from_millis(used.bandwidth.wait_ms(now_ms))
    }
}

impl Limiter {
    /// Nothing is used yet.
    pub fn new(limits: Limits, meter: ListenerMeter) -> Self {
        let used = Used {
            requests: 0,
            clients: BTreeMap::new(),
            bandwidth: Throttle::new(limits.bandwidth),
        };
        let (used, of_tokens) = (Mutex::new(used), Slots::new(limits.requests));
        Self(Arc::new(Shared { limits, meter, since: Instant::now(), used, of_tokens }))
    }

    /// Runs `answer` within the limits, or responds with 429.
    pub async fn run(
        &self,
        head: &Parts,
        client: &Client<'_>,
        answer: impl Future<Output = Response>,
    ) -> Response {
        let mut _share = None;
        let admitted = self.0.admit(client.address.map(network_of), Bearer::of(&head.headers));
        let admitted = admitted.map(|share| _share = share);
        self.0.meter.in_flight.inc();
        let mut visit = Visit {
            shared: Arc::clone(&self.0),
            client: client.address,
            has_slot: admitted.is_ok(),
            _share,
            logged: self
                .0
                .limits
                .is_logged
                .then(|| (head.method.clone(), client.host.to_owned(), head.uri.clone())),
            begun: Instant::now(),
            status: 0,
            sent_bytes: 0,
            is_aborted: false,
        };
        let response = match admitted {
            Ok(()) => answer.await,
            Err(reason) => {
                (StatusCode::TOO_MANY_REQUESTS, [(RETRY_AFTER, "1")], format!("{reason}\n"))
                    .into_response()
            }
        };
        visit.status = response.status().as_u16();
        self.0.meter.responded(visit.status, visit.begun.elapsed());
        response.map(|body| Body::new(Limited { body, visit, rest: Bytes::new(), turn: None }))
    }
}

/// One request, until it is dropped.
struct Visit {
    shared: Arc<Shared>,
    client: Option<IpAddr>,
    has_slot: bool,
    _share: Option<Slot>,
    logged: Option<(Method, String, Uri)>,
    begun: Instant,
    /// 0 if the client left before the response began.
    status: u16,
    sent_bytes: u64,
    is_aborted: bool,
}

impl Drop for Visit {
    fn drop(&mut self) {
        self.shared.meter.in_flight.dec();
        if self.has_slot {
            let mut used = self.shared.used();
            used.requests -= 1;
            if let Some(client) = used.clients.get_mut(&self.client.map(network_of)) {
                client.requests -= 1;
            }
        }
        if let Some((method, host, uri)) = &self.logged {
            let client =
                self.client.map_or_else(|| "local".to_owned(), |address| address.to_string());
            // The path of a share is its secret, in whichever way it is escaped.
            let decoded = percent_decode_str(uri.path()).decode_utf8_lossy();
            let is_secret = |name: &str| Secret::from_hex(name.as_bytes()).is_some();
            let is_share = decoded.contains(SHARE_PREFIX) && decoded.split('/').any(is_secret);
            let target = if is_share { format!("{SHARE_PREFIX}…") } else { uri.to_string() };
            let (status, bytes, aborted) = (self.status, self.sent_bytes, self.is_aborted);
            let ms = self.begun.elapsed().as_millis() as u64;
            tracing::info!(%client, %method, ?host, ?target, status, bytes, ms, aborted, "request");
        }
    }
}

struct Limited {
    body: Body,
    visit: Visit,
    /// What is left of the last piece of `body`.
    rest: Bytes,
    /// Runs until the next bytes of `rest`, which are booked, may be sent.
    turn: Option<Pin<Box<Sleep>>>,
}

impl hyper::body::Body for Limited {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let Self { body, visit, rest, turn } = &mut *self;
        while rest.is_empty() {
            match ready!(Pin::new(&mut *body).poll_frame(context)) {
                Some(Ok(frame)) => match frame.into_data() {
                    Ok(data) => *rest = data,
                    Err(trailers) => return Poll::Ready(Some(Ok(trailers))),
                },
                Some(Err(error)) => {
                    visit.is_aborted = true;
                    visit.shared.meter.aborted.inc();
                    return Poll::Ready(Some(Err(error)));
                }
                None => return Poll::Ready(None),
            }
        }
        let mut len_bytes = rest.len();
        if visit.has_slot && visit.shared.limits.bandwidth > 0 {
            len_bytes = len_bytes.min(TURN_BYTES);
            let waiting = turn
                .get_or_insert_with(|| Box::pin(tokio::time::sleep(visit.shared.book(len_bytes))));
            ready!(waiting.as_mut().poll(context));
            *turn = None;
        }
        visit.sent_bytes += len_bytes as u64;
        visit.shared.meter.sent_bytes.inc_by(len_bytes as u64);
        Poll::Ready(Some(Ok(Frame::data(rest.split_to(len_bytes)))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        let exact = self.body.size_hint().exact();
        exact.map_or_else(SizeHint::new, |len_bytes| {
            SizeHint::with_exact(len_bytes + self.rest.len() as u64)
        })
    }
}
