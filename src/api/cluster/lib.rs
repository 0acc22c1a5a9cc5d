//! ipfs-cluster's REST API, on a listener of its own.
//!
//! A request passes the origin check, is authenticated, and is matched with a `route`, whose handler translates it to
//! the node's operations. Listings show every pin that the caller may see; changes touch only the one claim that `claims`
//! keeps for each caller and CID. The listener must be served with `Transport::sends_trailers`, because a stream reports
//! its error in a trailer.

// Output goes through the log or the CLI, which escape control characters.
#![warn(clippy::print_stderr, clippy::print_stdout)]

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use axum::extract::Request;
use axum::http::header::{CONNECTION, ORIGIN};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, StatusCode};
use axum::response::Response;
use ipfs_kit_client::address::ApiAddress;
use ipfs_kit_http::cors::Cors;
use ipfs_kit_http::limits::Limiter;
use ipfs_kit_http::origins::Origins;
use ipfs_kit_http::parts::Upload;
use ipfs_kit_http::{Anonymous, Authenticator, Handler, Tokens, proxy};
use ipfs_kit_interface::{Failure, Node};
use ipfs_kit_model::error_code::Code;
use serde_json::json;

mod add;
mod call;
mod claims;
mod directory;
mod health;
mod options;
mod peers;
mod pins;
mod query;
mod removals;
mod reply;
mod route;
mod status;
#[cfg(test)]
mod tests;
mod token;

pub use route::ROUTES;

use call::Call;
use directory::Directory;
use pins::Listing;
use query::Query;
use reply::{Outcome, Reply};
use route::Route;

const METHODS: &str = "GET, POST, DELETE";
const REQUEST_HEADERS: &str = "Accept, Authorization, Content-Type, Origin, X-Requested-With";
const EXPOSED_HEADERS: &str = "Retry-After, X-Chunked-Output";

/// The settings of the API.
#[derive(Clone)]
pub struct Options {
    /// Origins that may call it, besides its own; `*` means all.
    pub origins: Vec<String>,
    /// Has the node's own API token.
    pub tokens: Arc<Tokens>,
    /// Whether callers on loopback or a unix socket need a token too.
    pub requires_token: bool,
    /// How long an upload may stall.
    pub body_idle: Duration,
    /// Reads Unix time in milliseconds.
    pub wall_ms: fn() -> u64,
}

struct Served {
    removals: removals::Removals,
    authenticator: Authenticator,
    tokens: Arc<Tokens>,
    origins: Origins,
    cors: Cors,
    directory: Arc<Directory>,
    body_idle: Duration,
    wall_ms: fn() -> u64,
    limiter: Limiter,
}

/// What answers the requests of a listener that is bound to `address`.
pub fn handler(
    node: Arc<dyn Node>,
    address: &ApiAddress,
    options: Options,
    limiter: Limiter,
) -> Handler {
    let Options { origins, tokens, requires_token, body_idle, wall_ms } = options;
    let anonymous = if requires_token { Anonymous::Refused } else { Anonymous::if_local(address) };
    let origins = Origins::new(address, &origins);
    let served = Arc::new(Served {
        removals: Default::default(),
        authenticator: Authenticator::new(Arc::clone(&node), Arc::clone(&tokens), anonymous),
        tokens,
        cors: Cors::new(origins.all(), METHODS, REQUEST_HEADERS, EXPOSED_HEADERS),
        origins,
        directory: Arc::new(Directory::new(node)),
        body_idle,
        wall_ms,
        limiter,
    });
    Arc::new(move |request| Box::pin(Arc::clone(&served).respond(request)))
}

impl Served {
    async fn respond(self: Arc<Self>, request: Request) -> Response {
        let (head, body) = request.into_parts();
        let upload = Upload::new(&head.headers, body, self.body_idle);
        let is_read = upload.is_read();
        let answer = async {
            match self.run(&head, upload).await {
                Ok(reply) => reply.into_response(&head.headers).await,
                Err(failure) => reply::error(&failure),
            }
        };
        let client = proxy::client_of(&head, &[]);
        let mut response = self.limiter.run(&head, &client, answer).await;
        if response.status() == StatusCode::TOO_MANY_REQUESTS {
            // The limiter's own response is plain text, which clients cannot decode.
            response = reply::too_many_requests();
        }
        if !is_read.load(Ordering::Relaxed) {
            // The rest of the body must not be taken for the next request.
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        self.cors.allow(head.headers.get(ORIGIN), response.headers_mut());
        response
    }

    async fn run(&self, head: &Parts, upload: Upload) -> Outcome {
        let route = Route::find(&head.method, head.uri.path());
        if head.method == Method::OPTIONS || matches!(route, Ok(Route::Health)) {
            return Ok(Reply::Empty);
        }
        if !self.origins.admits(&head.headers) {
            let message = "requests from this web page are not allowed";
            let hint = "add its origin to cluster_api.origins";
            return Err(Failure::new(Code::NotPermitted, message).hint(hint));
        }
        let original = token::original(&self.tokens, &head.headers)?;
        let credentials = original.as_ref().unwrap_or(&head.headers);
        let node = self.authenticator.node_for(credentials)?;
        let route = route?;
        let query = Query::parse(head.uri.query().unwrap_or_default(), route.options())?;
        let directory = Arc::clone(&self.directory);
        let call =
            Call { node, directory, query, removals: self.removals.clone(), wall_ms: self.wall_ms };
        match route {
            Route::Id => peers::id(&call).await,
            Route::Version => Reply::json(&json!({ "version": peers::VERSION })),
            Route::Peers => peers::list(&call).await,
            Route::PeerAdd => peers::add(&call, upload).await,
            Route::PeerRemove(peer) => peers::remove(&call, peer).await,
            Route::Add => add::add(call, upload).await,
            Route::Allocations => pins::allocations(call),
            Route::Allocation(cid) => pins::allocation(&call, &cid).await,
            Route::StatusAll => pins::status_all(call).await,
            Route::Status(cid) => pins::status(&call, &cid).await,
            Route::RecoverAll => pins::list(call, Listing::Recovered),
            Route::Recover(cid) => pins::recover(&call, &cid).await,
            Route::Pin(path) => pins::pin(&call, &path).await,
            Route::Unpin(path) => pins::unpin(&call, &path).await,
            Route::Gc => health::collect_garbage(&call).await,
            Route::Graph => health::graph(&call).await,
            Route::Alerts => health::alerts(&call).await,
            Route::Bandwidth => health::bandwidth(&call).await,
            Route::MetricNames => Reply::json(&health::METRICS),
            Route::Metrics(name) => health::metrics(&call, &name).await,
            Route::Token => token::issue(&self.tokens, credentials),
            Route::Health => Ok(Reply::Empty),
        }
    }
}
