//! Sessions, which are kept in memory.
//!
//! A session has two secrets, and a request needs both. The cookie is hidden from scripts, but browsers send it to every
//! port of the host. The CSRF token is kept in the storage of the dashboard's origin, and sent in a header.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::http::header::{AUTHORIZATION, COOKIE, ORIGIN, SET_COOKIE};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::response::Response;
use ipfs_kit_client::login;
use ipfs_kit_client::proof::Nonce;
use ipfs_kit_http::answers::json_response;
use ipfs_kit_http::{Authenticator, Tokens, proxy, token_of};
use ipfs_kit_interface::{Failure, Node};
use ipfs_kit_model::error_code::Code;
use serde_json::json;
use tokio::time::Instant;

/// The header with a session's CSRF token.
pub(crate) const CSRF_HEADER: &str = "x-csrf-token";
/// Sessions of one token. A further login ends its oldest, and never that of another token.
pub(crate) const TOKEN_SESSIONS_MAX: usize = 32;
const SESSIONS_MAX: usize = 4096;
/// Cookies of the session's name that are tried. A page on another port can set more of them.
const COOKIES_MAX: usize = 16;

/// The hash of a session's two secrets.
pub(crate) type SessionId = [u8; 32];

struct Session {
    /// The token that it was exchanged for. Each request verifies it again, so revoking it ends the session.
    authorization: HeaderValue,
    begun: Instant,
}

#[derive(Default)]
struct Table {
    sessions: BTreeMap<SessionId, Session>,
    /// Login codes that were used, by the time of their issue.
    used: BTreeSet<(u64, [u8; 32])>,
    /// Codes from before this time are refused, since `used` does not have them.
    oldest_ms: u64,
}

/// The sessions of one listener.
pub(crate) struct Sessions {
    authenticator: Authenticator,
    tokens: Arc<Tokens>,
    ttl: Duration,
    wall_ms: fn() -> u64,
    table: Mutex<Table>,
}

impl Sessions {
    pub(crate) fn new(
        authenticator: Authenticator,
        tokens: Arc<Tokens>,
        ttl: Duration,
        wall_ms: fn() -> u64,
    ) -> Self {
        let table = Mutex::new(Table { oldest_ms: wall_ms(), ..Table::default() });
        Self { authenticator, tokens, ttl, wall_ms, table }
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Exchanges the bearer token of a request, or the code of a login link in its place, for a session.
    pub(crate) fn login(&self, head: &Parts) -> Result<Response, Failure> {
        let given = token_of(&head.headers).ok_or_else(|| refused("a token is required"))?;
        let token = match given.starts_with(login::PREFIX.as_bytes()) {
            true => self.redeem(&String::from_utf8_lossy(&given))?,
            false => given.into_owned(),
        };
        let bearer = [&b"Bearer "[..], &token[..]].concat();
        let mut authorization =
            HeaderValue::from_bytes(&bearer).map_err(|_| refused("the token is not valid"))?;
        authorization.set_sensitive(true);
        self.authenticate(authorization.clone())?;
        let (cookie, csrf) = (random()?, random()?);
        self.insert(id_of(&cookie, csrf.as_bytes()), authorization)?;
        let response = json_response(StatusCode::OK, &json!({ "csrf": csrf }));
        with_cookie(response, head, &cookie, self.ttl)
    }

    /// Uses up a login code, and returns the token that signed it.
    fn redeem(&self, code: &str) -> Result<Vec<u8>, Failure> {
        let secret = self.tokens.with_api_secret(<[u8]>::to_vec);
        let verified = login::verify(&secret, code);
        let (issued_ms, id) = verified.ok_or_else(|| refused("the link is not for this node"))?;
        let (now_ms, mut table) = ((self.wall_ms)(), self.table());
        if issued_ms < table.oldest_ms || now_ms.abs_diff(issued_ms) > login::TTL_MS {
            return Err(refused("the link has expired"));
        }
        if !table.used.insert((issued_ms, id)) {
            return Err(refused("the link was already used"));
        }
        let oldest_ms = table.oldest_ms.max(now_ms.saturating_sub(login::TTL_MS));
        table.used.retain(|(issued_ms, _)| *issued_ms >= oldest_ms);
        table.oldest_ms = oldest_ms;
        Ok(secret)
    }

    fn insert(&self, id: SessionId, authorization: HeaderValue) -> Result<(), Failure> {
        let mut table = self.table();
        let sessions = &mut table.sessions;
        sessions.retain(|_, session| session.begun.elapsed() < self.ttl);
        let same = sessions.iter().filter(|(_, session)| session.authorization == authorization);
        let same: BTreeSet<(Instant, SessionId)> = same.map(|(id, it)| (it.begun, *id)).collect();
        if let Some((_, oldest)) = same.first().filter(|_| same.len() >= TOKEN_SESSIONS_MAX) {
            sessions.remove(oldest);
        }
        if sessions.len() >= SESSIONS_MAX {
            let message = format!("the dashboard has {SESSIONS_MAX} sessions");
            return Err(Failure::new(Code::Busy, message).hint("use another member's dashboard"));
        }
        sessions.insert(id, Session { authorization, begun: Instant::now() });
        Ok(())
    }

    /// The session whose cookie and CSRF token a request has.
    pub(crate) fn find(&self, head: &Parts) -> Result<SessionId, Failure> {
        let csrf = head.headers.get(CSRF_HEADER).ok_or_else(ended)?.as_bytes();
        let prefix = format!("{}=", cookie_name(head));
        let lines = head.headers.get_all(COOKIE).iter();
        let text: Vec<_> = lines.map(|line| String::from_utf8_lossy(line.as_bytes())).collect();
        let pairs = text.iter().flat_map(|line| line.split(';'));
        let cookies = pairs.filter_map(|pair| pair.trim().strip_prefix(prefix.as_str()));
        let ids: Vec<SessionId> = cookies.take(COOKIES_MAX).map(|it| id_of(it, csrf)).collect();
        let table = self.table();
        ids.into_iter().find(|id| table.sessions.contains_key(id)).ok_or_else(ended)
    }

    /// The handle that acts with the rights which the session's token has now.
    pub(crate) fn node_of(&self, id: SessionId) -> Result<Arc<dyn Node>, Failure> {
        let authorization = {
            let table = self.table();
            let session = table.sessions.get(&id).filter(|it| it.begun.elapsed() < self.ttl);
            session.ok_or_else(ended)?.authorization.clone()
        };
        self.authenticate(authorization)
    }

    fn authenticate(&self, authorization: HeaderValue) -> Result<Arc<dyn Node>, Failure> {
        let mut headers = HeaderMap::new();
        headers.insert(AUTHORIZATION, authorization);
        self.authenticator.node_for(&headers)
    }

    /// Ends a session, and has the browser delete its cookie.
    pub(crate) fn logout(&self, head: &Parts, id: SessionId) -> Result<Response, Failure> {
        self.table().sessions.remove(&id);
        with_cookie(json_response(StatusCode::OK, &json!({})), head, "", Duration::ZERO)
    }
}

fn id_of(cookie: &str, csrf: &[u8]) -> SessionId {
    let mut hasher = blake3::Hasher::new();
    hasher.update(cookie.as_bytes()).update(b";").update(csrf);
    *hasher.finalize().as_bytes()
}

fn random() -> Result<String, Failure> {
    let failed = |error| Failure::new(Code::Internal, format!("cannot generate a secret: {error}"));
    Ok(Nonce::draw().map_err(failed)?.to_string())
}

/// It has the port that the browser uses, so that the dashboards of several nodes on one host keep their sessions.
fn cookie_name(head: &Parts) -> String {
    let port = proxy::client_of(head, &[]).host.rsplit_once(':').map(|(_, port)| port);
    format!("ipfs-kit-{}", port.and_then(|port| port.parse::<u16>().ok()).unwrap_or(0))
}

fn with_cookie(
    mut response: Response,
    head: &Parts,
    value: &str,
    ttl: Duration,
) -> Result<Response, Failure> {
    // The origin also tells of a proxy that terminates TLS.
    let is_https = proxy::client_of(head, &[]).is_https
        || head.headers.get(ORIGIN).is_some_and(|it| it.as_bytes().starts_with(b"https://"));
    let (name, seconds) = (cookie_name(head), ttl.as_secs());
    let secure = if is_https { "; Secure" } else { "" };
    let cookie = format!("{name}={value}; Max-Age={seconds}; HttpOnly; SameSite=Strict{secure}");
    let cookie = HeaderValue::try_from(cookie)
        .map_err(|error| Failure::new(Code::Internal, format!("cannot set a cookie: {error}")))?;
    response.headers_mut().insert(SET_COOKIE, cookie);
    Ok(response)
}

fn refused(message: &str) -> Failure {
    Failure::new(Code::Unauthorised, message)
        .hint("log in with a token, or get a new link with `ipfs-kit dashboard`")
}

fn ended() -> Failure {
    refused("there is no session, or it has ended")
}
