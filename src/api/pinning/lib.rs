//! The IPFS Pinning Service API 1.0 (`/pins`), on a listener of its own.
//!
//! Each pin request is one claim of its caller, and this crate stores nothing. `objects` translates between the two,
//! `query` parses the filters of a listing, and `claims` and `replace` run the operations. `addresses` chooses origins
//! and delegates.

// Output goes through the log or the CLI, which escape control characters.
#![warn(clippy::print_stderr, clippy::print_stdout)]

use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, HttpBody};
use axum::extract::Request;
use axum::http::header::{ALLOW, CONNECTION, ORIGIN};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use ipfs_kit_http::answers::json_response;
use ipfs_kit_http::cors::Cors;
use ipfs_kit_http::limits::Limiter;
use ipfs_kit_http::{Anonymous, Authenticator, Handler, Tokens, body, proxy};
use ipfs_kit_interface::{Failure, Node};
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::ops::PinAddRequest;

mod addresses;
mod claims;
mod error;
mod objects;
mod query;
#[cfg(test)]
mod tests;

pub use addresses::is_peer_address;

use addresses::Delegates;
use objects::{Pin, PinResults, PinStatus, RequestId};

/// Room for a pin with the longest name and metadata, even if every character is escaped.
const BODY_BYTES_MAX: usize = 512 << 10;
const METHODS: &str = "DELETE, GET, OPTIONS, POST";

/// The method and path of every route.
pub static ROUTES: &[(&str, &str)] = &[
    ("GET", "/pins"),
    ("POST", "/pins"),
    ("GET", "/pins/{requestid}"),
    ("POST", "/pins/{requestid}"),
    ("DELETE", "/pins/{requestid}"),
];

/// The settings of the API.
#[derive(Clone)]
pub struct Options {
    /// Origins whose scripts may call it; `*` means all.
    pub origins: Vec<String>,
    /// Has the node's API token, which is accepted besides named tokens.
    pub tokens: Arc<Tokens>,
    /// How long the body of a request may stall.
    pub body_idle: Duration,
    /// The multiaddrs that clients are told to connect to; if empty, those of this node.
    pub delegates: Vec<String>,
}

struct Served {
    authenticator: Authenticator,
    cors: Cors,
    delegates: Delegates,
    body_idle: Duration,
    limiter: Limiter,
}

/// What answers the requests of a listener. Every request needs a token, on loopback too.
pub fn handler(node: Arc<dyn Node>, options: Options, limiter: Limiter) -> Handler {
    let Options { origins, tokens, body_idle, delegates } = options;
    let served = Arc::new(Served {
        authenticator: Authenticator::new(Arc::clone(&node), tokens, Anonymous::Refused),
        cors: Cors::new(&origins, METHODS, "Authorization, Content-Type", "Retry-After"),
        delegates: Delegates::new(node, delegates),
        body_idle,
        limiter,
    });
    Arc::new(move |request| Box::pin(Arc::clone(&served).respond(request)))
}

impl Served {
    async fn respond(self: Arc<Self>, request: Request) -> Response {
        let (head, body) = request.into_parts();
        let has_body = !body.is_end_stream();
        let answer =
            async { self.run(&head, body).await.unwrap_or_else(|it| error::response(&it)) };
        let client = proxy::client_of(&head, &[]);
        let mut response = self.limiter.run(&head, &client, answer).await;
        if response.status() == StatusCode::TOO_MANY_REQUESTS {
            // The limiter's own response is plain text.
            response = error::too_many_requests();
        }
        if has_body && !(head.method == Method::POST && response.status().is_success()) {
            // The body may be unread, and must not be taken for the next request.
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        self.cors.allow(head.headers.get(ORIGIN), response.headers_mut());
        response
    }

    async fn run(&self, head: &Parts, body: Body) -> Result<Response, Failure> {
        if head.method == Method::OPTIONS {
            return Ok(StatusCode::NO_CONTENT.into_response());
        }
        let node = self.authenticator.node_for(&head.headers)?;
        match (head.method.as_str(), request_id(head.uri.path())?) {
            ("GET", None) => self.list(&*node, head.uri.query().unwrap_or_default()).await,
            ("GET", Some(id)) => {
                let claim = claims::get(&*node, &id).await?;
                let delegates = self.delegates.get().await?;
                Ok(json_response(StatusCode::OK, &PinStatus::of(claim, &delegates)))
            }
            ("POST", replaced) => {
                let request = self.read_pin(body).await?;
                claims::check_has_claims(&*node).await?;
                // First, so that no failure follows a pin that was made.
                let delegates = self.delegates.get().await?;
                let claim = match replaced {
                    None => claims::add(&*node, request).await?,
                    Some(old) => claims::replace(&*node, old, request).await?,
                };
                Ok(json_response(StatusCode::ACCEPTED, &PinStatus::of(claim, &delegates)))
            }
            ("DELETE", Some(id)) => {
                claims::remove(&*node, &id).await?;
                Ok(StatusCode::ACCEPTED.into_response())
            }
            (method, id) => {
                let allowed = if id.is_some() { METHODS } else { "GET, OPTIONS, POST" };
                let message = format!("{} does not allow {method}", head.uri.path());
                let failure = Failure::new(Code::WrongMethod, message)
                    .hint("the Allow header lists the supported methods");
                Ok(([(ALLOW, allowed)], error::response(&failure)).into_response())
            }
        }
    }

    async fn read_pin(&self, body: Body) -> Result<PinAddRequest, Failure> {
        let bytes = body::whole(body, BODY_BYTES_MAX, self.body_idle).await;
        let bytes = bytes.map_err(|unread| unread.failure("the request", BODY_BYTES_MAX))?;
        Pin::parse(&bytes)?.into_claim()
    }

    async fn list(&self, node: &dyn Node, query: &str) -> Result<Response, Failure> {
        let list = claims::list(node, query::parse(query)?).await?;
        let delegates = self.delegates.get().await?;
        Ok(json_response(StatusCode::OK, &PinResults::of(list, &delegates)))
    }
}

/// The pin request that a path names; `None` for `/pins` itself.
fn request_id(path: &str) -> Result<Option<RequestId>, Failure> {
    let rest = path.strip_prefix("/pins").map(|rest| rest.trim_end_matches('/'));
    match rest.map(|rest| (rest, rest.strip_prefix('/'))) {
        Some(("", _)) => Ok(None),
        Some((_, Some(id))) => RequestId::parse(id).map(Some).ok_or_else(error::no_such_request),
        _ => Err(Failure::new(Code::UnknownOperation, format!("no such route: {path}"))
            .hint("the routes are /pins and /pins/REQUESTID; the service's endpoint has no path")),
    }
}
