//! `POST /token`, which exchanges credentials for a bearer token without revealing them.
//!
//! The new token is the caller's own, encrypted with a key that is derived from `api.token`. So nothing is stored, the
//! original's scopes, expiry and revocation still apply, and no other API or node accepts it.

use axum::http::header::AUTHORIZATION;
use axum::http::{HeaderMap, HeaderValue};
use data_encoding::BASE64URL_NOPAD;
use ipfs_kit_http::{Tokens, token_of};
use ipfs_kit_interface::Failure;
use ipfs_kit_model::error_code::Code;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::hmac;
use serde_json::json;

use crate::reply::{Outcome, Reply};

const PREFIX: &str = "cluster-api.";

fn key(tokens: &Tokens) -> Option<LessSafeKey> {
    let secret = tokens.with_api_secret(|secret| hmac::Key::new(hmac::HMAC_SHA256, secret));
    let derived = hmac::sign(&secret, b"ipfs-kit/cluster-api/token");
    UnboundKey::new(&CHACHA20_POLY1305, derived.as_ref()).ok().map(LessSafeKey::new)
}

fn encrypt(tokens: &Tokens, mut token: Vec<u8>) -> Option<String> {
    let mut bytes = [0u8; NONCE_LEN];
    getrandom::fill(&mut bytes).ok()?;
    let nonce = Nonce::assume_unique_for_key(bytes);
    key(tokens)?.seal_in_place_append_tag(nonce, Aad::empty(), &mut token).ok()?;
    let encoded = BASE64URL_NOPAD.encode(&[bytes.as_slice(), token.as_slice()].concat());
    Some(format!("{PREFIX}{encoded}"))
}

/// The `Authorization` header with the original token.
fn decrypt(tokens: &Tokens, encoded: &[u8]) -> Option<HeaderValue> {
    let mut bytes = BASE64URL_NOPAD.decode(encoded).ok()?;
    let (nonce, sealed) = bytes.split_at_mut_checked(NONCE_LEN)?;
    let nonce = Nonce::try_assume_unique_for_key(nonce).ok()?;
    let token: &[u8] = key(tokens)?.open_in_place(nonce, Aad::empty(), sealed).ok()?;
    HeaderValue::from_bytes(&[b"Bearer ".as_slice(), token].concat()).ok()
}

/// The headers to authenticate in place of the request's; `None` unless it has a token from [`issue`].
pub(crate) fn original(tokens: &Tokens, headers: &HeaderMap) -> Result<Option<HeaderMap>, Failure> {
    let Some(token) = token_of(headers) else { return Ok(None) };
    let Some(encoded) = token.strip_prefix(PREFIX.as_bytes()) else { return Ok(None) };
    let value = decrypt(tokens, encoded).ok_or_else(|| {
        Failure::new(Code::Unauthorised, "the token is not valid for this node")
            .hint("get a new one from this node with POST /token, or send a named token")
    })?;
    let mut original = HeaderMap::new();
    original.insert(AUTHORIZATION, value);
    Ok(Some(original))
}

/// `credentials` have been authenticated.
pub(crate) fn issue(tokens: &Tokens, credentials: &HeaderMap) -> Outcome {
    let token = token_of(credentials).ok_or_else(|| {
        Failure::new(Code::Unauthorised, "the request has no credentials")
            .hint("create a token with `api.token.create`")
    })?;
    let token = encrypt(tokens, token.into_owned())
        .ok_or_else(|| Failure::new(Code::Internal, "cannot generate a token"))?;
    Reply::json(&json!({ "token": token }))
}
