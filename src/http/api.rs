//! What the server has to know of an API, and what it gives to it.

use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::http::HeaderMap;
use axum::http::header::AUTHORIZATION;
use axum::response::Response;
use ipfs_kit_interface::{Failure, Node};

use super::access::{Purpose, Tokens};
use super::answers::failure_response;
use super::listener_meter::ListenerMeter;

/// An API that the server offers.
pub trait Api: Send + Sync {
    /// Whether a request for this path is its own.
    fn owns(&self, path: &str) -> bool;

    /// What answers its requests, by their whole paths.
    fn routes(&self) -> Router;

    /// Who may ask for a path.
    fn access(&self, _path: &str) -> Access {
        Access::Token(Purpose::Api)
    }

    /// Whether named tokens are accepted. Its handlers must then use the handle of [`crate::Acting`] where a request
    /// has one, because that of the [`Context`] has every right.
    fn accepts_named_tokens(&self) -> bool {
        false
    }

    /// The token that comes with a request, if there is one.
    fn token<'a>(&self, headers: &'a HeaderMap) -> Option<Cow<'a, [u8]>> {
        let (scheme, token) =
            headers.get(AUTHORIZATION)?.as_bytes().split_at_checked("Bearer ".len())?;
        scheme.eq_ignore_ascii_case(b"Bearer ").then_some(Cow::Borrowed(token))
    }

    /// Whether a path only shows how the node is. It is answered before the node is ready, and does not count as use.
    fn is_early(&self, _path: &str) -> bool {
        false
    }

    /// What a request for a path is counted as, where the pattern of its route says too little. It never names content.
    fn counted_as(&self, _path: &str) -> Option<String> {
        None
    }

    /// How it tells a client that the server refuses a request.
    fn refusal(&self, failure: &Failure) -> Response {
        failure_response(failure)
    }
}

/// Who may ask.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Whoever reaches the server.
    Open,
    /// Whoever has a token for this purpose, or needs none.
    Token(Purpose),
}

/// What every API gets.
#[derive(Clone)]
pub struct Context {
    /// The node behind it.
    pub node: Arc<dyn Node>,
    /// Its tokens.
    pub tokens: Arc<Tokens>,
    /// How long no byte may come of a body that is waited for.
    pub body_idle: Duration,
    /// The metrics of the node's other listeners, for `/metrics`.
    pub listeners: Vec<ListenerMeter>,
}
