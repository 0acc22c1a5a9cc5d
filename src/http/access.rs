//! Who may use the API: whoever the kernel knows as the node's own user or as one whom its socket lets in, whoever
//! has shown on a connection that they know the token, and whoever sends it.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard};
use std::time::Duration;

use axum::body::Body;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use axum::routing::post;
use axum::{Extension, Router};
use ipfs_kit_client::folder::{ApiToken, FolderError, METRICS_TOKEN_FILE, TOKEN_FILE};
use ipfs_kit_client::proof::{Challenges, End, Nonce};
use ipfs_kit_client::wire::{self, Challenge, Countered, Proof};
use ipfs_kit_interface::Failure;
use ipfs_kit_model::error_code::Code;
use serde::de::DeserializeOwned;

use super::answers::{failure_response, json_response};
use super::body;

/// Largest body of a greeting.
const GREETING_BYTES_MAX: usize = 1024;
/// How long no byte of one may come.
const PATIENCE: Duration = Duration::from_secs(10);

/// What a token is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// Everything.
    Api,
    /// `/metrics` and nothing else.
    Metrics,
}

impl Purpose {
    fn file(self) -> &'static str {
        match self {
            Self::Api => TOKEN_FILE,
            Self::Metrics => METRICS_TOKEN_FILE,
        }
    }
}

/// The tokens of a node, in its folder and in memory.
pub struct Tokens {
    folder: PathBuf,
    table: RwLock<Table>,
}

struct Table {
    api: ApiToken,
    metrics: ApiToken,
    /// Grows with each new token for the API: what was shown before is worth nothing any more.
    generation: u64,
}

impl Tokens {
    /// Reads them, and generates one that is missing: it was deleted, or older versions did not have it.
    pub fn open(folder: &Path) -> Result<Arc<Self>, FolderError> {
        let read = |name| match ApiToken::read(&folder.join(name)) {
            Err(error) if error.is_absent() => ApiToken::replace(&folder.join(name)),
            read => read,
        };
        let (api, metrics) = (read(TOKEN_FILE)?, read(METRICS_TOKEN_FILE)?);
        let table = RwLock::new(Table { api, metrics, generation: 0 });
        Ok(Arc::new(Self { folder: folder.to_owned(), table }))
    }

    /// Draws a new token in the place of one; where it lies. From now on the old one is refused, on connections that
    /// had shown it too. On an error the old one stays.
    pub fn rotate(&self, purpose: Purpose) -> Result<PathBuf, FolderError> {
        let path = self.folder.join(purpose.file());
        // Held all the way, so that file and memory can't differ.
        let mut table = self.table.write().unwrap_or_else(PoisonError::into_inner);
        let token = ApiToken::replace(&path)?;
        match purpose {
            Purpose::Api => {
                table.api = token;
                table.generation += 1;
            }
            Purpose::Metrics => table.metrics = token,
        }
        Ok(path)
    }

    /// Whether a caller may do what needs this purpose; `bearer` is the token that came with the request.
    pub fn allow(&self, caller: &Caller, bearer: Option<&[u8]>, purpose: Purpose) -> bool {
        let table = self.table();
        let matches = |token: &ApiToken| bearer.is_some_and(|given| token.matches(given));
        caller.may_all(table.generation)
            || matches(&table.api)
            || (purpose == Purpose::Metrics && matches(&table.metrics))
    }

    /// Whether this is the current API token.
    pub fn is_api_token(&self, given: &[u8]) -> bool {
        self.table().api.matches(given)
    }

    /// Derives a value from the current API token, such as a key that is replaced with it.
    pub fn with_api_secret<T>(&self, derive: impl FnOnce(&[u8]) -> T) -> T {
        derive(self.table().api.secret())
    }

    fn table(&self) -> RwLockReadGuard<'_, Table> {
        self.table.read().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Who is at the other end of one connection.
#[derive(Debug, Default)]
pub struct Caller {
    /// The kernel says that it is somebody who may do everything here.
    is_known: bool,
    greeting: Mutex<Greeting>,
}

#[derive(Debug, Default)]
struct Greeting {
    /// What was asked and is not answered yet.
    asked: Option<Challenges>,
    /// The generation of the token that the other end has shown to know.
    shown: Option<u64>,
}

impl Caller {
    /// Who connects through a socket that lets nobody else in.
    pub fn known() -> Self {
        Self { is_known: true, greeting: Mutex::default() }
    }

    fn may_all(&self, generation: u64) -> bool {
        self.is_known || self.greeting().shown == Some(generation)
    }

    fn greeting(&self) -> MutexGuard<'_, Greeting> {
        self.greeting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The two requests with which a client begins where the kernel can't say who is who.
pub fn greetings(tokens: Arc<Tokens>) -> Router {
    Router::new()
        .route(wire::CHALLENGE, post(challenge))
        .route(wire::PROOF, post(proof))
        .with_state(tokens)
}

/// Shows that the node knows the token, and asks the client.
async fn challenge(
    State(tokens): State<Arc<Tokens>>,
    Extension(caller): Extension<Arc<Caller>>,
    body: Body,
) -> Response {
    let challenge: Challenge = match read(body).await {
        Ok(challenge) => challenge,
        Err(failure) => return failure_response(&failure),
    };
    let Some(client) = Nonce::from_text(&challenge.nonce) else {
        return failure_response(&Failure::new(
            Code::Usage,
            "the challenge must be 64 hexadecimal digits",
        ));
    };
    let Ok(node) = Nonce::draw() else {
        return failure_response(&Failure::new(Code::Internal, "cannot generate random bytes"));
    };
    let asked = Challenges { client, node };
    caller.greeting().asked = Some(asked);
    let proof = asked.answer(End::Node, &tokens.table().api);
    json_response(StatusCode::OK, &Countered { nonce: node.to_string(), proof })
}

/// Hears whether the client knows it too. Each challenge is good for one answer.
async fn proof(
    State(tokens): State<Arc<Tokens>>,
    Extension(caller): Extension<Arc<Caller>>,
    body: Body,
) -> Response {
    let given: Proof = match read(body).await {
        Ok(given) => given,
        Err(failure) => return failure_response(&failure),
    };
    let asked = caller.greeting().asked.take();
    let table = tokens.table();
    if asked.is_some_and(|asked| asked.is_answered(End::Client, &table.api, &given.proof)) {
        caller.greeting().shown = Some(table.generation);
        return json_response(StatusCode::OK, &serde_json::json!({}));
    }
    failure_response(&Failure::new(Code::Unauthorised, "invalid token for this node"))
}

async fn read<T: DeserializeOwned>(body: Body) -> Result<T, Failure> {
    let bytes = body::whole(body, GREETING_BYTES_MAX, PATIENCE).await;
    let bytes = bytes.map_err(|unread| unread.failure("the handshake", GREETING_BYTES_MAX))?;
    serde_json::from_slice(&bytes)
        .map_err(|error| Failure::new(Code::Usage, format!("invalid handshake: {error}")))
}

#[cfg(test)]
mod tests;
