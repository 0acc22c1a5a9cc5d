//! Turns the `Authorization` header of a request into a handle that acts as its caller.

use std::borrow::Cow;
use std::sync::Arc;

use axum::http::HeaderMap;
use axum::http::header::AUTHORIZATION;
use ipfs_kit_client::address::ApiAddress;
use ipfs_kit_interface::{Failure, Node};
use ipfs_kit_model::access::{Credential, Secret};
use ipfs_kit_model::error_code::Code;

use super::access::Tokens;

/// Longest `Authorization` header that is decoded.
const HEADER_BYTES_MAX: usize = 1024;

/// Whether a listener serves requests without credentials.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Anonymous {
    /// They get the `read`, `pin` and `files` scopes, and the node's own swarm, key and name operations.
    Allowed,
    /// They fail with `E_UNAUTHORISED`.
    Refused,
}

impl Anonymous {
    /// Allowed on loopback and on unix sockets, and refused on every other address.
    pub fn if_local(address: &ApiAddress) -> Self {
        match address {
            ApiAddress::Tcp(address) if !address.is_loopback() => Self::Refused,
            _ => Self::Allowed,
        }
    }
}

/// An extension of a request to the native API that came with a named token: the handle that acts as its bearer.
#[derive(Clone)]
pub struct Acting(pub Arc<dyn Node>);

/// Authenticates the requests of one listener.
#[derive(Clone)]
pub struct Authenticator {
    node: Arc<dyn Node>,
    tokens: Arc<Tokens>,
    anonymous: Anonymous,
}

impl Authenticator {
    /// `node` is the operator's handle, as the engine passes it to a listener.
    pub fn new(node: Arc<dyn Node>, tokens: Arc<Tokens>, anonymous: Anonymous) -> Self {
        Self { node, tokens, anonymous }
    }

    /// The handle for one request. It accepts `api.token` and named tokens, as a bearer token or as the password of
    /// basic authentication, whose user name is ignored.
    ///
    /// # Errors
    /// `E_UNAUTHORISED` if credentials are required and missing, or are present and not valid.
    pub fn node_for(&self, headers: &HeaderMap) -> Result<Arc<dyn Node>, Failure> {
        match token_of(headers) {
            Some(token) => node_with_token(&self.node, &self.tokens, &token),
            None if self.anonymous == Anonymous::Allowed
                && !headers.contains_key(AUTHORIZATION) =>
            {
                Arc::clone(&self.node).acting_as(Credential::Anonymous)
            }
            None => Err(refused("a token is required")),
        }
    }
}

/// The handle for the bearer of `api.token` or of a named token.
fn node_with_token(
    node: &Arc<dyn Node>,
    tokens: &Tokens,
    token: &[u8],
) -> Result<Arc<dyn Node>, Failure> {
    if tokens.is_api_token(token) {
        return Ok(Arc::clone(node));
    }
    let secret = Secret::parse(token);
    let secret = secret.ok_or_else(|| refused("the token is not valid for this node"))?;
    Arc::clone(node).acting_as(Credential::Token(secret))
}

/// The token in a request, which is not checked.
pub fn token_of(headers: &HeaderMap) -> Option<Cow<'_, [u8]>> {
    let header = headers.get(AUTHORIZATION).filter(|it| it.len() <= HEADER_BYTES_MAX)?;
    let (scheme, value) = header.to_str().ok()?.split_once(' ')?;
    let value = value.trim().as_bytes();
    if scheme.eq_ignore_ascii_case("Bearer") {
        return Some(Cow::Borrowed(value));
    }
    if !scheme.eq_ignore_ascii_case("Basic") {
        return None;
    }
    let mut pair = data_encoding::BASE64.decode(value).ok()?;
    let colon = pair.iter().position(|byte| *byte == b':')?;
    Some(Cow::Owned(pair.split_off(colon + 1)))
}

fn refused(message: &str) -> Failure {
    Failure::new(Code::Unauthorised, message)
        .hint("create a token with `api.token.create`, and send it as a bearer token")
}
