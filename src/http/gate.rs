//! The native API's readiness gate. It outlives the supervision tree, so while the node starts or a component restarts,
//! clients get an immediate error instead of waiting in the kernel's accept queue.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::response::Response;
use ipfs_kit_interface::{self as api, Failure, Node};
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::health::{NodeHealth, Reason, ReasonCode};
use ipfs_kit_model::ops::{self, Nothing};
use tokio::sync::Notify;

use super::access::{self, Tokens};
use super::answers::{failure_response, json_response};
use super::connections::{Handler, handler_of};
use super::cors::Cors;
use super::held::held;
use super::leaving::Leaving;
use super::listener_meter::ListenerMeter;
use super::meter::Meter;
use super::native::{self, MetricsAccess};
use super::probes;

const CORS_METHODS: &str = "GET, HEAD, POST, PUT, DELETE";
const CORS_REQUEST_HEADERS: &str =
    "Authorization, Content-Type, Range, X-Ipfs-Kit-Stats, X-Request-Id";

/// Passes requests to the node while it is ready, and tracks those in progress. Clones share their state.
#[derive(Clone)]
pub struct Gate {
    shared: Arc<Shared>,
    tokens: Arc<Tokens>,
    metrics: MetricsAccess,
}

#[derive(Default)]
struct Shared {
    status: Mutex<Status>,
    /// A response has ended.
    ended: Notify,
    /// `Status::uses` has changed.
    used: Notify,
}

#[derive(Default)]
struct Status {
    node: Option<(Arc<dyn Node>, Handler)>,
    is_open: bool,
    /// Ends the streams that were admitted since the gate opened.
    leaving: Leaving,
    /// Admitted requests whose responses have not ended.
    requests: usize,
    /// The same, without monitoring requests.
    uses: usize,
}

enum Admission {
    Admitted(Handler, Leaving, RequestGuard),
    NotReady(Arc<dyn Node>),
    NoNode,
}

impl Gate {
    /// A closed gate without a node.
    pub fn new(tokens: Arc<Tokens>, metrics: MetricsAccess) -> Self {
        Self { shared: Arc::default(), tokens, metrics }
    }

    /// The handler for one address, which scripts from `origins` may call.
    pub fn handler(&self, origins: &[String]) -> Handler {
        let greetings = access::greetings(Arc::clone(&self.tokens));
        let router: Router =
            Router::new().fallback(respond).with_state(self.clone()).merge(greetings);
        let cors = Cors::new(origins, CORS_METHODS, CORS_REQUEST_HEADERS, "*");
        handler_of(if origins.is_empty() { router } else { cors.around(router) })
    }

    /// Sets the node, its routes and the other listeners that `/metrics` reports. Only monitoring requests pass before
    /// [`Gate::open`]. `node` has every right, so routes must prefer a request's [`crate::Acting`] handle.
    pub fn attach(&self, node: Arc<dyn Node>, routes: Router, listeners: &[ListenerMeter]) {
        let (tokens, meter) = (Arc::clone(&self.tokens), Meter::new(listeners));
        let router = native::router(routes, Arc::clone(&node), tokens, self.metrics, meter);
        self.shared.status().node = Some((node, handler_of(router)));
    }

    /// Admits all requests until the guard is closed or dropped.
    pub fn open(&self) -> OpenGuard {
        let mut status = self.shared.status();
        status.is_open = true;
        status.leaving = Leaving::default();
        OpenGuard(Arc::clone(&self.shared))
    }

    fn admit(&self, path: &str) -> Admission {
        let mut status = self.shared.status();
        let Some((node, handler)) = status.node.clone() else { return Admission::NoNode };
        let is_use = !native::is_monitoring(path);
        if !status.is_open && is_use {
            return Admission::NotReady(node);
        }
        status.requests += 1;
        if is_use {
            status.uses += 1;
            self.shared.used.notify_waiters();
        }
        let guard = RequestGuard { shared: Arc::clone(&self.shared), is_use };
        Admission::Admitted(handler, status.leaving.clone(), guard)
    }

    /// Ends when nobody has used the node for that long.
    pub async fn unused_for(&self, time: Duration) {
        loop {
            // Before the check, so that no notification is missed.
            let used = self.shared.used.notified();
            let is_used = self.shared.status().uses > 0;
            if is_used {
                used.await;
            } else if tokio::time::timeout(time, used).await.is_err() {
                return;
            }
        }
    }
}

/// Keeps the gate open.
pub struct OpenGuard(Arc<Shared>);

impl OpenGuard {
    /// Closes the gate, ends open-ended streams, and waits for the responses in progress.
    pub async fn close(self) {
        let shared = Arc::clone(&self.0);
        shared.status().leaving.begin();
        drop(self);
        loop {
            // Before the check, so that no notification is missed.
            let ended = shared.ended.notified();
            if shared.status().requests == 0 {
                return;
            }
            ended.await;
        }
    }
}

impl Drop for OpenGuard {
    fn drop(&mut self) {
        self.0.status().is_open = false;
    }
}

impl Shared {
    /// It is never left half changed, so a panic of another holder does no harm.
    fn status(&self) -> MutexGuard<'_, Status> {
        self.status.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Counts a request until its response ends.
struct RequestGuard {
    shared: Arc<Shared>,
    is_use: bool,
}

impl Drop for RequestGuard {
    fn drop(&mut self) {
        let mut status = self.shared.status();
        status.requests -= 1;
        status.uses -= usize::from(self.is_use);
        drop(status);
        self.shared.ended.notify_waiters();
        if self.is_use {
            self.shared.used.notify_waiters();
        }
    }
}

async fn respond(State(gate): State<Gate>, mut request: Request) -> Response {
    let path = request.uri().path();
    match gate.admit(path) {
        Admission::Admitted(handler, leaving, guard) => {
            request.extensions_mut().insert(leaving);
            handler(request).await.map(|body| held(body, guard))
        }
        Admission::NotReady(node) => failure_response(&not_ready(&health_of(&*node).await)),
        // The process is about to do its work, as for a service manager that asks whether it lives.
        Admission::NoNode if path == probes::HEALTHZ => json_response(StatusCode::OK, &opening()),
        Admission::NoNode if path == probes::READYZ => {
            json_response(StatusCode::SERVICE_UNAVAILABLE, &opening())
        }
        Admission::NoNode => failure_response(&not_ready(&opening())),
    }
}

async fn health_of(node: &dyn Node) -> NodeHealth {
    let health = api::run::<ops::Health>(node, Nothing {}).await;
    health.unwrap_or_else(|_| opening())
}

fn opening() -> NodeHealth {
    let reason = Reason {
        code: ReasonCode::Starting,
        message: "the node is opening its data directory and connecting to its cluster".to_owned(),
        hint: "see the node's log for progress".to_owned(),
    };
    NodeHealth { live: true, ready: false, reasons: vec![reason] }
}

/// The first reasons are enough: a part that does not come up keeps those behind it down.
fn not_ready(health: &NodeHealth) -> Failure {
    let reasons: Vec<&str> = health.reasons.iter().take(3).map(|of| &*of.message).collect();
    let message = match &reasons[..] {
        [] => "the node is starting or stopping".to_owned(),
        reasons => format!("the node is starting or stopping: {}", reasons.join("; ")),
    };
    let hint = "wait a moment; ipfs-kit actors shows each component and its last error";
    Failure::new(Code::NotReady, message).hint(hint)
}

#[cfg(test)]
mod tests;
