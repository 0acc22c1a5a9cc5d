//! Connections to a node's API, none of which carries a request before the node has shown that it is one that may
//! have it: by its user where the kernel knows it, elsewhere by what only who knows the token can say.

use std::error::Error as StdError;
use std::future::Future;
use std::io;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HOST, HeaderValue};
use hyper::{Request, Response, StatusCode, Uri};
use hyper_util::client::legacy;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::proto::OperationFailure as Failure;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::net::TcpStream;
use tower_service::Service;

use crate::address::{ApiAddress, Host, HostPort};
use crate::connection::Connection;
use crate::folder::ApiToken;
use crate::proof::{Challenges, End, Nonce};
use crate::socket;
use crate::wire::{self, Challenge, Countered, Proof};

mod pooled;

use pooled::Pooled;

/// How long a connection may take until both ends know each other; a node on a busy machine takes its time.
const CONNECT_MAX: Duration = Duration::from_secs(30);
/// Largest answer in a greeting.
const ANSWER_BYTES_MAX: usize = 4096;

/// Why there is no connection that may be used. Nothing but random numbers has been sent.
#[derive(Clone, Debug, thiserror::Error)]
pub enum ConnectError {
    /// Nobody listens there.
    #[error("nothing is listening")]
    Absent(#[source] Arc<io::Error>),
    /// Somebody else than the node's user does.
    #[error("the process listening at {} runs as user ID {user}, which does not own that directory", path.display())]
    Stranger {
        /// The socket.
        path: PathBuf,
        /// Who.
        user: u32,
    },
    /// It does not know the token, so it is another node or none.
    #[error("the server at that address does not know this node's token")]
    Unproven,
    /// It knows the token and does not believe that we do.
    #[error("the node refused the connection: {}", .0.message)]
    Refused(Failure),
    /// It is no node of ours.
    #[error("the server at that address is not a node that this version supports")]
    Foreign(#[source] Option<Arc<dyn StdError + Send + Sync>>),
    /// It does not answer.
    #[error("the server at that address did not respond within {} s", CONNECT_MAX.as_secs())]
    Silent,
}

impl ConnectError {
    /// The stable code.
    pub fn code(&self) -> Code {
        match self {
            Self::Absent(_) => Code::NoNode,
            Self::Stranger { .. } | Self::Unproven => Code::Unauthorised,
            Self::Refused(failure) => match failure.code.known() {
                // A node that has no time now is no stranger.
                Some(code) if code == Code::Unauthorised || code.is_retryable() => code,
                _ => Code::Protocol,
            },
            Self::Foreign(_) => Code::Protocol,
            Self::Silent => Code::Timeout,
        }
    }

    /// Why there was no connection; `None` if there was one and it broke.
    pub(crate) fn of(error: &legacy::Error) -> Option<&Self> {
        let mut cause = error.source();
        while let Some(error) = cause {
            if let Some(found) = error.downcast_ref::<Self>() {
                return Some(found);
            }
            cause = error.source();
        }
        None
    }
}

/// What a request carries.
pub type Body = UnsyncBoxBody<Bytes, io::Error>;

/// A body that is there as a whole.
pub fn whole(bytes: impl Into<Bytes>) -> Body {
    Full::new(bytes.into()).map_err(|never| match never {}).boxed_unsync()
}

/// The way to one node.
#[derive(Clone, Debug)]
pub struct Link {
    pool: legacy::Client<Connector, Body>,
    /// The `Authorization` header of a named token.
    bearer: Option<HeaderValue>,
}

impl Link {
    /// Nothing is connected yet. The token is needed wherever the address is no unix socket.
    pub fn new(address: ApiAddress, token: Option<ApiToken>) -> Self {
        let named = token.as_ref().filter(|token| token.is_named());
        // A token has only visible ASCII characters, so it is a valid header.
        let mut bearer = named.and_then(|token| HeaderValue::try_from(token.authorization()).ok());
        if let Some(bearer) = &mut bearer {
            bearer.set_sensitive(true);
        }
        let connector = Connector { address: Arc::new(address), token };
        let pool = legacy::Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .build(connector);
        Self { pool, bearer }
    }

    /// Sends a request; its URL has to have a host, which says nothing about where to.
    pub async fn send(
        &self,
        mut request: Request<Body>,
    ) -> Result<Response<Incoming>, legacy::Error> {
        if let Some(bearer) = &self.bearer {
            request.headers_mut().insert(AUTHORIZATION, bearer.clone());
        }
        self.pool.request(request).await
    }
}

/// Makes connections to one address, whatever it is asked for.
#[derive(Clone, Debug)]
struct Connector {
    address: Arc<ApiAddress>,
    token: Option<ApiToken>,
}

impl Service<Uri> for Connector {
    type Response = TokioIo<Pooled>;
    type Error = ConnectError;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, Self::Error>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), ConnectError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        let Self { address, token } = self.clone();
        Box::pin(async move {
            let connected = async {
                match &*address {
                    ApiAddress::Unix(path) => connect_unix(path.clone()).await,
                    ApiAddress::Tcp(address) => connect_tcp(address, token.as_ref()).await,
                }
            };
            let connected = tokio::time::timeout(CONNECT_MAX, connected).await;
            let connection = connected.unwrap_or(Err(ConnectError::Silent))?.into_inner();
            Ok(TokioIo::new(Pooled::new(connection)))
        })
    }
}

async fn connect_unix(path: PathBuf) -> Result<TokioIo<Connection>, ConnectError> {
    let stream = socket::connect(&path).await.map_err(absent)?;
    let user = stream.peer_cred().map_err(absent)?.uid();
    if !socket::is_served_by_its_owner(&path, user).map_err(absent)? {
        return Err(ConnectError::Stranger { path, user });
    }
    Ok(TokioIo::new(Connection::Unix(stream)))
}

async fn connect_tcp(
    HostPort { host, port }: &HostPort,
    token: Option<&ApiToken>,
) -> Result<TokioIo<Connection>, ConnectError> {
    let stream = match host {
        Host::Ip(ip) => TcpStream::connect((*ip, *port)).await,
        Host::Dns(name) => TcpStream::connect((name.as_str(), *port)).await,
    };
    let stream = stream.map_err(absent)?;
    // Requests are written at once; waiting for more only delays them.
    let _ = stream.set_nodelay(true);
    let Some(token) = token else { return Err(ConnectError::Unproven) };
    let io = TokioIo::new(Connection::Tcp(stream));
    if token.is_named() {
        // The node has only its hash, so it cannot prove that it knows the token.
        return Ok(io);
    }
    let (mut sender, connection) = http1::handshake(io).await.map_err(foreign)?;
    let greeted = async move {
        greet(&mut sender, token).await
        // Without its sender the connection is at rest, and its stream can be had back.
    };
    let (greeted, connection) = tokio::join!(greeted, connection.without_shutdown());
    greeted?;
    Ok(connection.map_err(foreign)?.io)
}

/// Both ends show that they know the token, the node first.
async fn greet(
    sender: &mut SendRequest<Full<Bytes>>,
    token: &ApiToken,
) -> Result<(), ConnectError> {
    let client = Nonce::draw().map_err(foreign)?;
    let challenge = Challenge { nonce: client.to_string() };
    let countered: Countered = ask(sender, wire::CHALLENGE, &challenge).await?;
    let node = Nonce::from_text(&countered.nonce).ok_or(ConnectError::Foreign(None))?;
    let challenges = Challenges { client, node };
    if !challenges.is_answered(End::Node, token, &countered.proof) {
        return Err(ConnectError::Unproven);
    }
    let proof = Proof { proof: challenges.answer(End::Client, token) };
    ask::<serde_json::Value>(sender, wire::PROOF, &proof).await.map(drop)
}

async fn ask<T: DeserializeOwned>(
    sender: &mut SendRequest<Full<Bytes>>,
    path: &str,
    question: &impl Serialize,
) -> Result<T, ConnectError> {
    let question = serde_json::to_vec(question).map_err(foreign)?;
    let request = Request::post(path)
        .header(HOST, "localhost")
        .header(CONTENT_TYPE, "application/json")
        .body(Full::from(question))
        .map_err(foreign)?;
    let answer = sender.send_request(request).await.map_err(foreign)?;
    let status = answer.status();
    let bytes = Limited::new(answer.into_body(), ANSWER_BYTES_MAX).collect().await;
    let bytes = bytes.map_err(foreign)?.to_bytes();
    match status {
        StatusCode::OK => serde_json::from_slice(&bytes).map_err(foreign),
        _ => Err(match serde_json::from_slice(&bytes) {
            Ok(failure) => ConnectError::Refused(failure),
            Err(_) => ConnectError::Foreign(None),
        }),
    }
}

fn absent(error: io::Error) -> ConnectError {
    ConnectError::Absent(Arc::new(error))
}

fn foreign(error: impl Into<Box<dyn StdError + Send + Sync>>) -> ConnectError {
    ConnectError::Foreign(Some(Arc::from(error.into())))
}
