//! The web dashboard, on a listener of its own.
//!
//! The pages are static files in `assets/`, whose script builds them from the JSON of operations. `sessions` exchanges a
//! token for a cookie, `guard` has the browser's security rules, `live` streams the overview, and `content` moves files.

// Output goes through the log or the CLI, which escape control characters.
#![warn(clippy::print_stderr, clippy::print_stdout)]

use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, HttpBody};
use axum::extract::Request;
use axum::http::header::CONNECTION;
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, StatusCode};
use axum::response::Response;
use ipfs_kit_http::answers::{failure_response, in_json};
use ipfs_kit_http::limits::Limiter;
use ipfs_kit_http::{Anonymous, Authenticator, Handler, Tokens, body, proxy};
use ipfs_kit_interface::{Failure, Node};
use ipfs_kit_model::error_code::Code;

mod assets;
mod content;
mod guard;
mod live;
mod sessions;
#[cfg(test)]
mod tests;

use sessions::Sessions;

/// The largest request of an operation.
const BODY_BYTES_MAX: usize = 64 << 10;

/// The operations that the pages run. A session can run no other, so it cannot create a token or export a key.
pub static OPERATIONS: &[&str] = &[
    "actors",
    "alerts.history",
    "alerts.ls",
    "api.token.ls",
    "cluster.rebalance.plan",
    "cluster.rebalance.start",
    "cluster.rebalance.status",
    "cluster.rebalance.stop",
    "events.ls",
    "files.ls",
    "files.stat",
    "index.find",
    "key.ls",
    "ls",
    "name.ls",
    "node.cordon",
    "node.drain",
    "node.forecast",
    "node.known",
    "node.role",
    "node.uncordon",
    "pin.add",
    "pin.explain",
    "pin.known",
    "pin.ls",
    "pin.progress",
    "pin.recover",
    "pin.rm",
    "pin.status",
    "remote.backup",
    "remote.status",
    "role.history",
    "site.ls",
    "stat",
    "status",
    "store.stat",
    "task.cancel",
    "task.explain",
    "task.items",
    "task.logs",
    "task.ls",
    "task.show",
    "user.ls",
    "whoami",
];

#[derive(Clone, Copy)]
enum Route {
    Login,
    Logout,
    Call,
    Live,
    Download,
    Export,
    Upload,
}

/// A parameter is the last segment of a path.
const TABLE: [(&str, &str, Route); 7] = [
    ("POST", "/api/login", Route::Login),
    ("POST", "/api/logout", Route::Logout),
    ("POST", "/api/call/{operation}", Route::Call),
    ("GET", "/api/live", Route::Live),
    ("GET", "/api/download/{cid}", Route::Download),
    ("GET", "/api/export/{format}", Route::Export),
    ("PUT", "/api/upload", Route::Upload),
];

/// The method and path of every route but the static files, which hold no data and need no session.
pub fn routes() -> impl Iterator<Item = (&'static str, &'static str)> {
    TABLE.into_iter().map(|(method, path, _)| (method, path))
}

/// The settings of the dashboard.
#[derive(Clone)]
pub struct Options {
    /// Has the node's API token, which signs login links and is accepted besides named tokens.
    pub tokens: Arc<Tokens>,
    /// How long the body of a request may stall.
    pub body_idle: Duration,
    /// How long a login lasts.
    pub session: Duration,
    /// Reads the wall clock, in milliseconds since the Unix epoch.
    pub wall_ms: fn() -> u64,
}

struct Served {
    sessions: Arc<Sessions>,
    body_idle: Duration,
    limiter: Limiter,
}

/// What answers the requests of a listener. Its sessions end with it.
pub fn handler(node: Arc<dyn Node>, options: Options, limiter: Limiter) -> Handler {
    let Options { tokens, body_idle, session, wall_ms } = options;
    let authenticator = Authenticator::new(node, Arc::clone(&tokens), Anonymous::Refused);
    let sessions = Arc::new(Sessions::new(authenticator, tokens, session, wall_ms));
    let served = Arc::new(Served { sessions, body_idle, limiter });
    Arc::new(move |request| Box::pin(Arc::clone(&served).respond(request)))
}

impl Served {
    async fn respond(self: Arc<Self>, request: Request) -> Response {
        let (head, body) = request.into_parts();
        let has_body = !body.is_end_stream();
        let answer =
            async { self.run(&head, body).await.unwrap_or_else(|it| failure_response(&it)) };
        let client = proxy::client_of(&head, &[]);
        let mut response = self.limiter.run(&head, &client, answer).await;
        if has_body && !response.status().is_success() {
            // The body may be unread, and must not be taken for the next request.
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        guard::protect(response.headers_mut());
        response
    }

    async fn run(&self, head: &Parts, body: Body) -> Result<Response, Failure> {
        if matches!(head.method, Method::GET | Method::HEAD)
            && let Some(file) = assets::response(head.uri.path())
        {
            return Ok(file);
        }
        let (route, parameter) = route_of(head)?;
        guard::check_origin(&head.headers)?;
        if matches!(route, Route::Login) {
            return self.sessions.login(head);
        }
        let session = self.sessions.find(head)?;
        let node = self.sessions.node_of(session)?;
        match route {
            Route::Login | Route::Logout => self.sessions.logout(head, session),
            Route::Call => self.call(node, parameter, body).await,
            Route::Live => Ok(live::response(Arc::clone(&self.sessions), session)),
            Route::Download => content::download(node, parameter).await,
            Route::Export => content::export(node, parameter, &head.uri).await,
            Route::Upload => content::upload(node, head, body, self.body_idle).await,
        }
    }

    async fn call(&self, node: Arc<dyn Node>, name: &str, body: Body) -> Result<Response, Failure> {
        if !OPERATIONS.contains(&name) {
            let message = format!("the dashboard does not run {name:?}");
            return Err(Failure::new(Code::UnknownOperation, message).hint("use the native API"));
        }
        let request = body::whole(body, BODY_BYTES_MAX, self.body_idle).await;
        let request = request.map_err(|unread| unread.failure("the request", BODY_BYTES_MAX))?;
        Ok(in_json(StatusCode::OK, node.call(name.to_owned(), request).await?))
    }
}

/// The route of a request, and its parameter, which is empty if it has none.
fn route_of(head: &Parts) -> Result<(Route, &str), Failure> {
    let path = head.uri.path();
    for (method, pattern, route) in TABLE {
        let parameter = match pattern.split_once('{') {
            Some((prefix, _)) => path.strip_prefix(prefix),
            None => (path == pattern).then_some(""),
        };
        let Some(parameter) = parameter else { continue };
        if head.method.as_str() != method {
            let message = format!("{pattern} does not allow {}", head.method);
            return Err(Failure::new(Code::WrongMethod, message).hint(format!("use {method}")));
        }
        return Ok((route, parameter));
    }
    let message = format!("no such route: {} {path}", head.method);
    Err(Failure::new(Code::UnknownOperation, message).hint("the dashboard is at /"))
}
