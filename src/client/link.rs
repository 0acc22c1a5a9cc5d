//! Connections to a node's API, none of which carries a request before the node has shown that it is one that may
//! have it: by its user where the kernel knows it, by its certificate, or by proving that it knows the token.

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
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HOST, HeaderMap, HeaderValue};
use hyper::{Request, Response, StatusCode, Uri};
use hyper_util::client::legacy;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::proto::OperationFailure as Failure;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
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
    /// Its certificate is not trusted, or it does not speak TLS.
    #[error("the TLS handshake failed: {0}")]
    Tls(Arc<io::Error>),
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
            Self::Tls(error) if error.kind() == io::ErrorKind::InvalidData => Code::Unauthorised,
            Self::Tls(_) => Code::NoNode,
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
    address: Arc<ApiAddress>,
    /// Sent with every request.
    headers: HeaderMap,
}

impl Link {
    /// Nothing is connected yet. The token is needed wherever the address is no unix socket.
    pub fn new(address: ApiAddress, token: Option<ApiToken>) -> Self {
        Self::with_tls(address, token, None)
    }

    /// A proxy may end TLS and share its connections to the node. So each request then names its host and has the token.
    pub(crate) fn with_tls(
        address: ApiAddress,
        token: Option<ApiToken>,
        tls: Option<Arc<ClientConfig>>,
    ) -> Self {
        let bearer = token
            .as_ref()
            .filter(|token| token.is_named() || tls.is_some())
            .map(ApiToken::authorization);
        let host = tls.as_ref().map(|_| address.to_string().trim_end_matches(":443").to_owned());
        let mut headers = HeaderMap::new();
        for (name, text) in [(AUTHORIZATION, bearer), (HOST, host)] {
            // Both have only visible ASCII characters.
            if let Some(Ok(mut value)) = text.map(HeaderValue::try_from) {
                value.set_sensitive(true);
                headers.insert(name, value);
            }
        }
        let address = Arc::new(address);
        let connector = Connector { address: Arc::clone(&address), token, tls };
        let pool = legacy::Client::builder(TokioExecutor::new())
            .pool_timer(TokioTimer::new())
            .build(connector);
        Self { pool, address, headers }
    }

    pub(crate) fn address(&self) -> &ApiAddress {
        &self.address
    }

    /// Sends a request; its URL has to have a host, which says nothing about where to.
    pub async fn send(
        &self,
        mut request: Request<Body>,
    ) -> Result<Response<Incoming>, legacy::Error> {
        request.headers_mut().extend(self.headers.clone());
        self.pool.request(request).await
    }
}

/// Makes connections to one address, whatever it is asked for.
#[derive(Clone, Debug)]
struct Connector {
    address: Arc<ApiAddress>,
    token: Option<ApiToken>,
    tls: Option<Arc<ClientConfig>>,
}

impl Service<Uri> for Connector {
    type Response = TokioIo<Pooled>;
    type Error = ConnectError;
    type Future = Pin<Box<dyn Future<Output = Result<Self::Response, Self::Error>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), ConnectError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        let Self { address, token, tls } = self.clone();
        Box::pin(async move {
            let connected = async {
                Ok(match (&*address, tls) {
                    (ApiAddress::Unix(path), _) => {
                        Pooled::new(connect_unix(path.clone()).await?.into_inner())
                    }
                    (ApiAddress::Tcp(address), None) => {
                        Pooled::new(connect_tcp(address, token.as_ref()).await?.into_inner())
                    }
                    (ApiAddress::Tcp(address), Some(tls)) => connect_tls(address, tls).await?,
                })
            };
            let connected = tokio::time::timeout(CONNECT_MAX, connected).await;
            connected.unwrap_or(Err(ConnectError::Silent)).map(TokioIo::new)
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

async fn dial(HostPort { host, port }: &HostPort) -> Result<TcpStream, ConnectError> {
    let stream = match host {
        Host::Ip(ip) => TcpStream::connect((*ip, *port)).await,
        Host::Dns(name) => TcpStream::connect((name.as_str(), *port)).await,
    };
    let stream = stream.map_err(absent)?;
    // Requests are written at once; waiting for more only delays them.
    let _ = stream.set_nodelay(true);
    Ok(stream)
}

async fn connect_tls(address: &HostPort, tls: Arc<ClientConfig>) -> Result<Pooled, ConnectError> {
    let name = match &address.host {
        Host::Ip(ip) => ServerName::from(*ip),
        Host::Dns(name) => ServerName::try_from(name.clone()).map_err(foreign)?,
    };
    let stream = TlsConnector::from(tls).connect(name, dial(address).await?).await;
    stream.map(Pooled::new).map_err(|error| ConnectError::Tls(Arc::new(error)))
}

async fn connect_tcp(
    address: &HostPort,
    token: Option<&ApiToken>,
) -> Result<TokioIo<Connection>, ConnectError> {
    let stream = dial(address).await?;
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
