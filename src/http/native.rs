//! What surrounds the native API's routes: health checks, `/metrics`, authentication and request counts.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::HeaderMap;
use axum::http::header::{AUTHORIZATION, WWW_AUTHENTICATE};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use ipfs_kit_interface::{Failure, Node};
use ipfs_kit_model::access::{Credential, Secret};
use ipfs_kit_model::error_code::Code;

use super::access::{Caller, Purpose, Tokens};
use super::answers::{failure_response, wrong_method};
use super::credentials::Acting;
use super::meter::{self, Meter};
use super::{metrics, probes};

/// Who may read `/metrics`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricsAccess {
    /// Whoever has the token for them, or may do everything.
    Token,
    /// Whoever reaches the API: the operator has said so.
    Anybody,
}

/// Whether a path only reports the node's state. It is served before the node is ready, and does not count as use.
pub fn is_monitoring(path: &str) -> bool {
    probes::is_probe(path)
        || [metrics::PATH, "/api/v1/call/health", "/api/v1/call/actors"].contains(&path)
}

/// Adds the health checks and `/metrics` to `routes`, and authenticates and counts every request.
pub fn router(
    routes: Router,
    node: Arc<dyn Node>,
    tokens: Arc<Tokens>,
    access: MetricsAccess,
    meter: Meter,
) -> Router {
    let metrics: Router = Router::new()
        .route(metrics::PATH, get(metrics::metrics))
        .method_not_allowed_fallback(wrong_method)
        .with_state((Arc::clone(&node), meter.clone()));
    let probes: Router = Router::new()
        .route(probes::HEALTHZ, get(probes::healthz))
        .route(probes::READYZ, get(probes::readyz))
        .with_state(Arc::clone(&node));
    routes
        .merge(metrics)
        .merge(probes)
        .layer(from_fn_with_state((node, tokens, access), authenticate))
        .layer(from_fn_with_state(meter, meter::count))
}

async fn authenticate(
    State((node, tokens, access)): State<(Arc<dyn Node>, Arc<Tokens>, MetricsAccess)>,
    mut request: Request,
    next: Next,
) -> Response {
    let is_metrics = request.uri().path() == metrics::PATH;
    if probes::is_probe(request.uri().path()) || (is_metrics && access == MetricsAccess::Anybody) {
        return next.run(request).await;
    }
    let given = bearer_token(request.headers());
    // Also on the socket, so that a client which sends a named token never gets more than its rights.
    if let Some(secret) = given.and_then(Secret::parse) {
        match node.acting_as(Credential::Token(secret)) {
            Ok(node) => drop(request.extensions_mut().insert(Acting(node))),
            Err(failure) => return challenge(&failure),
        }
        return next.run(request).await;
    }
    let purpose = if is_metrics { Purpose::Metrics } else { Purpose::Api };
    let caller = request.extensions().get::<Arc<Caller>>();
    if caller.is_some_and(|caller| tokens.allow(caller, given, purpose)) {
        return next.run(request).await;
    }
    let message = match given {
        Some(_) => "the token is not valid for this node or this request",
        None => "a token is required",
    };
    let hint = "api.sock in the data directory needs no token; on other addresses, send the content of \
        api.token from that directory, or a named token, as a bearer token";
    challenge(&Failure::new(Code::Unauthorised, message).hint(hint))
}

fn bearer_token(headers: &HeaderMap) -> Option<&[u8]> {
    let (scheme, token) =
        headers.get(AUTHORIZATION)?.as_bytes().split_at_checked("Bearer ".len())?;
    scheme.eq_ignore_ascii_case(b"Bearer ").then_some(token)
}

fn challenge(failure: &Failure) -> Response {
    ([(WWW_AUTHENTICATE, "Bearer")], failure_response(failure)).into_response()
}
