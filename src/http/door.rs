//! The API's door. It answers as long as the process runs: who comes before the node is ready, or while a part
//! is being started again, hears so at once, instead of waiting in the kernel's queue for as long as that takes.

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
use super::apis::Apis;
use super::held::held;
use super::leaving::Leaving;
use super::probes;

/// The door; clones are the same one.
#[derive(Clone)]
pub struct Door {
    shared: Arc<Shared>,
    tokens: Arc<Tokens>,
}

#[derive(Default)]
struct Shared {
    room: Mutex<Room>,
    /// Somebody went out.
    left: Notify,
    /// Somebody began to use the node, or ended it.
    used: Notify,
}

/// What is behind the door.
#[derive(Default)]
struct Room {
    node: Option<(Arc<dyn Node>, Arc<Apis>)>,
    is_open: bool,
    /// What those hear who went in since it was opened.
    leaving: Leaving,
    /// Requests that went in and whose answers are not over.
    inside: usize,
    /// Those of them that use the node: who only looks how it is does not.
    users: usize,
}

enum Admission {
    In(Arc<Apis>, Leaving, Visit),
    /// There is a node, and it is not ready.
    NotYet(Arc<dyn Node>, Arc<Apis>),
    /// There is no node yet.
    Nobody,
}

impl Door {
    /// A door with nothing behind it yet.
    pub fn new(tokens: Arc<Tokens>) -> Self {
        Self { shared: Arc::default(), tokens }
    }

    /// What is served at the API's address.
    pub fn router(&self) -> Router {
        let greetings = access::greetings(Arc::clone(&self.tokens));
        Router::new().fallback(enter).with_state(self.clone()).merge(greetings)
    }

    /// There is a node now, with its APIs; it may be asked how it is, and nothing else before [`Door::open`].
    pub fn show(&self, node: Arc<dyn Node>, apis: Arc<Apis>) {
        self.shared.room().node = Some((node, apis));
    }

    /// Lets everybody in until what is returned is closed or dropped.
    pub fn open(&self) -> Open {
        let mut room = self.shared.room();
        room.is_open = true;
        room.leaving = Leaving::default();
        Open { door: self.clone() }
    }

    fn admit(&self, path: &str) -> Admission {
        let mut room = self.shared.room();
        let Some((node, apis)) = room.node.clone() else { return Admission::Nobody };
        let is_use = !apis.is_early(path);
        if !room.is_open && is_use {
            return Admission::NotYet(node, apis);
        }
        room.inside += 1;
        if is_use {
            room.users += 1;
            self.shared.used.notify_waiters();
        }
        let visit = Visit { shared: Arc::clone(&self.shared), is_use };
        Admission::In(apis, room.leaving.clone(), visit)
    }

    /// Ends when nobody has used the node for that long.
    pub async fn unused_for(&self, time: Duration) {
        loop {
            // Before the look, so that nobody is missed.
            let used = self.shared.used.notified();
            let is_used = self.shared.room().users > 0;
            if is_used {
                used.await;
            } else if tokio::time::timeout(time, used).await.is_err() {
                return;
            }
        }
    }
}

/// An open door.
pub struct Open {
    door: Door,
}

impl Open {
    /// Lets nobody in any more, tells those inside, and waits until the answers under way are over.
    pub async fn close(self) {
        let shared = Arc::clone(&self.door.shared);
        shared.room().leaving.begin();
        drop(self);
        loop {
            // Before the look, so that nobody is missed.
            let left = shared.left.notified();
            if shared.room().inside == 0 {
                return;
            }
            left.await;
        }
    }
}

impl Drop for Open {
    fn drop(&mut self) {
        self.door.shared.room().is_open = false;
    }
}

impl Shared {
    /// It is never left half changed, so a panic of another holder does no harm.
    fn room(&self) -> MutexGuard<'_, Room> {
        self.room.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A request that went in.
struct Visit {
    shared: Arc<Shared>,
    is_use: bool,
}

impl Drop for Visit {
    fn drop(&mut self) {
        let mut room = self.shared.room();
        room.inside -= 1;
        room.users -= usize::from(self.is_use);
        drop(room);
        self.shared.left.notify_waiters();
        if self.is_use {
            self.shared.used.notify_waiters();
        }
    }
}

async fn enter(State(door): State<Door>, mut request: Request) -> Response {
    let path = request.uri().path();
    match door.admit(path) {
        Admission::In(apis, leaving, visit) => {
            request.extensions_mut().insert(leaving);
            apis.answer(request).await.map(|body| held(body, visit))
        }
        Admission::NotYet(node, apis) => apis.refusal(path, &not_ready(&health_of(&*node).await)),
        // The process is about to do its work, as for a service manager that asks whether it lives.
        Admission::Nobody if path == probes::HEALTHZ => json_response(StatusCode::OK, &opening()),
        Admission::Nobody if path == probes::READYZ => {
            json_response(StatusCode::SERVICE_UNAVAILABLE, &opening())
        }
        Admission::Nobody => failure_response(&not_ready(&opening())),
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
