//! A client of a node: finds it, shows the token where one is needed, and turns every way in which that can fail into
//! one form of error.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use hyper::Method;
use ipfs_kit_model::cache::figures::ReadFigures;
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::ops::{ByteRange, ContentInfo, Operation};
use ipfs_kit_model::proto::OperationFailure as Failure;
use serde_json::Value;
use tokio::time::Instant;

use crate::address::ApiAddress;
use crate::context::{self, Context, ContextError};
use crate::error::{Error, Innermost};
use crate::failover::Failover;
use crate::folder::{self, ApiToken, FolderError};
use crate::left_out;
use crate::link::{ConnectError, Link};
use crate::request::{Answer, Asking, parse};
use crate::wire::{self, ArchiveEnd, LsLine};

mod calls;
mod dag;
mod events;
mod files;
mod getting;
mod handing;
mod pubsub;
mod upload;

pub use calls::schemas;

/// Random bytes of a request id.
const REQUEST_ID_LEN_BYTES: usize = 16;
/// Before a call is tried again for the first time; later twice as long each time.
const RETRY_FIRST: Duration = Duration::from_millis(50);
/// The longest of these pauses.
const RETRY_MAX: Duration = Duration::from_secs(1);

/// Which node is meant.
#[derive(Clone, Debug, Default)]
pub struct Target {
    /// Its folder.
    pub folder: PathBuf,
    /// Where its API is, if not where the folder says.
    pub address: Option<ApiAddress>,
    /// The file that holds its token, if not the folder's.
    pub token_file: Option<PathBuf>,
}

/// A running node's API.
#[derive(Clone, Debug)]
pub struct Client {
    link: Arc<Failover>,
    /// `None` for a context.
    folder: Option<PathBuf>,
    /// Whether the node is known to run on this machine.
    is_local: bool,
    /// How long a call is tried again.
    patience: Duration,
}

impl Client {
    /// Finds the node of a folder. Nothing is sent yet.
    pub fn of_folder(folder: impl Into<PathBuf>) -> Result<Self, Error> {
        Self::of(Target { folder: folder.into(), ..Target::default() })
    }

    /// Finds a node. Nothing is sent yet.
    pub fn of(target: Target) -> Result<Self, Error> {
        let Target { folder, address, token_file } = target;
        let address = address.map_or_else(|| find_address(&folder), Ok)?;
        let token = match &address {
            // The kernel says who is who, unless the caller wants to act as the bearer of a named token.
            ApiAddress::Unix(_) => {
                let given = token_file.map(|file| ApiToken::read(&file)).transpose();
                given.map_err(|source| Error::Token { source })?.filter(ApiToken::is_named)
            }
            ApiAddress::Tcp(_) => {
                let file = token_file.unwrap_or_else(|| folder.join(folder::TOKEN_FILE));
                Some(ApiToken::read(&file).map_err(|error| no_token(error, &folder))?)
            }
        };
        let link = Failover::new(Link::new(address, token), []);
        Ok(Self {
            is_local: link.address().leads_here(),
            link,
            folder: Some(folder),
            patience: Duration::ZERO,
        })
    }

    /// Reaches a cluster through whichever of its endpoints is ready. Nothing is sent yet.
    pub fn of_context(context: &Context) -> Result<Self, Error> {
        let config = || {
            crate::trust::config(&context::certificates(&context.ca)?)
                .map(Arc::new)
                .map_err(|it| it.to_string())
        };
        let tls = context
            .endpoints
            .iter()
            .any(|it| it.is_tls)
            .then(config)
            .transpose()
            .map_err(ContextError::Invalid)?;
        let mut links = context.endpoints.iter().map(|it| {
            Link::with_tls(
                it.address.clone(),
                Some(context.token.clone()),
                tls.clone().filter(|_| it.is_tls),
            )
        });
        let first =
            links.next().ok_or_else(|| ContextError::Invalid("it has no endpoint".into()))?;
        Ok(Self {
            link: Failover::new(first, links),
            folder: None,
            is_local: false,
            patience: Duration::ZERO,
        })
    }

    /// Where requests go now.
    pub fn address(&self) -> &ApiAddress {
        self.link.address()
    }

    /// Whether the node is known to run on this machine.
    pub(crate) fn is_local(&self) -> bool {
        self.is_local
    }

    /// The same, but a call is tried again for that long while its failure says that this may help: nobody leads just now,
    /// or the node is being started. Where no node is, nothing is waited for.
    #[must_use]
    pub fn patient(self, patience: Duration) -> Self {
        Self { patience, ..self }
    }

    /// Runs an operation that is one request and one answer by itself.
    async fn call_unary(&self, operation: &str, request: &Value) -> Result<Value, Error> {
        let Some(name) = wire::segment(operation) else {
            return Err(Error::UnknownOperation { name: operation.to_owned() });
        };
        self.post(&format!("/call/{name}"), request).await
    }

    /// Runs a unary operation with its types.
    pub async fn run<O: Operation>(&self, request: &O::Request) -> Result<O::Response, Error> {
        self.post(&format!("/call/{}", O::NAME), request).await
    }

    async fn post<T: serde::de::DeserializeOwned>(
        &self,
        route: &str,
        request: &impl serde::Serialize,
    ) -> Result<T, Error> {
        let (end, mut pause) = (Instant::now() + self.patience, RETRY_FIRST);
        loop {
            let sent = self.send(Asking::new(Method::POST, route).json(request)?).await;
            match sent {
                Err(error) if may_repeat(route, &error) && Instant::now() + pause < end => {
                    tokio::time::sleep(pause).await;
                    pause = (2 * pause).min(RETRY_MAX);
                }
                sent => return sent?.json().await,
            }
        }
    }

    /// A new token in the place of the node's old one; the file in which it is.
    pub async fn rotate_token(&self, purpose: &str) -> Result<Value, Error> {
        let route = format!("/tokens/{purpose}");
        self.send(Asking::new(Method::POST, &route)).await?.json().await
    }

    /// The registry of the node, as JSON.
    pub async fn operations(&self) -> Result<Value, Error> {
        self.send(Asking::new(Method::GET, "/operations")).await?.json().await
    }

    /// Uses the node for as long as what is returned is there: one that ends when nobody uses it goes on.
    pub async fn hold(&self) -> Result<Download, Error> {
        self.answered(Asking::new(Method::GET, "/hold")).await
    }

    /// A file's bytes.
    pub async fn cat(&self, path: &str, range: ByteRange) -> Result<Download, Error> {
        self.answered(catting(path, range)?).await
    }

    /// The same, with [`Download::figures`] afterwards.
    pub async fn cat_counted(&self, path: &str, range: ByteRange) -> Result<Download, Error> {
        self.answered(catting(path, range)?.header(wire::STATS_HEADER, "1")).await
    }

    /// Everything at and below a path, as TAR, below the name `root` or, without one, below `.`.
    pub async fn get(&self, path: &str, root: Option<&str>) -> Result<Download, Error> {
        let query: Vec<_> = root.map(|root| ("root", root)).into_iter().collect();
        self.answered(content("/get", path)?.query(&query)?).await
    }

    /// A folder's entries, one by one.
    pub async fn ls(
        &self,
        path: &str,
        names_only: bool,
    ) -> Result<impl Stream<Item = Result<ContentInfo, Error>> + use<>, Error> {
        let query: Vec<_> = names_only.then_some(("names_only", true)).into_iter().collect();
        let answer = self.send(content("/ls", path)?.query(&query)?).await?;
        Ok(answer.lines().map(|line| {
            let line = line?;
            // Nearly all lines are entries, and what a line is takes longer to find out than what is in it.
            if let Ok(entry) = serde_json::from_slice(&line) {
                return Ok(entry);
            }
            match parse(&line)? {
                LsLine::Entry(entry) => Ok(entry),
                LsLine::Failed { error } => Err(error.into()),
            }
        }))
    }

    /// An answer that may be long, and that the node says the end of if it breaks off.
    async fn answered(&self, asking: Asking) -> Result<Download, Error> {
        let request_id = request_id()?;
        let request = asking.header(wire::REQUEST_ID_HEADER, &request_id).build()?;
        let answer = match self.link.send(request).await {
            Ok(response) => self.checked(response.into()).await?,
            Err(error) => match ConnectError::of(&error) {
                Some(reason) => return Err(self.not_sent(reason)),
                None => return Err(self.why_broken(&request_id, self.broken(error)).await),
            },
        };
        Ok(Download { client: self.clone(), request_id, answer })
    }

    async fn send(&self, asking: Asking) -> Result<Answer, Error> {
        match self.link.send(asking.build()?).await {
            Ok(response) => self.checked(response.into()).await,
            Err(error) => Err(match ConnectError::of(&error) {
                Some(reason) => self.not_sent(reason),
                None => self.broken(error),
            }),
        }
    }

    async fn checked(&self, answer: Answer) -> Result<Answer, Error> {
        let status = answer.status();
        if status.is_success() {
            return Ok(answer);
        }
        Err(match serde_json::from_slice::<Failure>(&answer.whole().await?) {
            Ok(failure) => failure.into(),
            Err(_) => Error::Foreign { address: self.address().clone(), status: status.as_u16() },
        })
    }

    fn not_sent(&self, reason: &ConnectError) -> Error {
        let reason = reason.clone();
        let Some(folder) = self.folder.clone() else {
            return Error::Unreachable { address: self.address().clone(), reason };
        };
        match reason {
            ConnectError::Absent(source) => Error::NotRunning { folder, source: Some(source) },
            reason => Error::NotSent { address: self.address().clone(), folder, reason },
        }
    }

    fn broken(&self, error: impl std::error::Error + Send + Sync + 'static) -> Error {
        Error::Broken { address: self.address().clone(), source: Innermost::of(error) }
    }

    /// Why a download broke off: the node remembers it for a while.
    async fn why_broken(&self, request_id: &str, broken: Error) -> Error {
        match self.failure(request_id).await {
            Ok(failure) => failure.into(),
            Err(_) => broken,
        }
    }

    async fn failure(&self, request_id: &str) -> Result<Failure, Error> {
        let route = format!("/failures/{request_id}");
        self.send(Asking::new(Method::GET, &route)).await?.json().await
    }
}

/// Bytes on their way here.
#[derive(Debug)]
pub struct Download {
    client: Client,
    request_id: String,
    answer: Answer,
}

impl Download {
    /// Whether the node has written all of it to the output that was handed over.
    fn is_written(&self) -> bool {
        self.answer.header(wire::WRITTEN_HEADER).is_some()
    }

    /// How many bytes come, if the node has said so.
    pub fn len_bytes(&self) -> Option<u64> {
        self.answer.len_bytes()
    }

    /// The blocks that a read by [`Client::cat_counted`] has touched.
    pub async fn figures(&self) -> Result<ReadFigures, Error> {
        let route = format!("/reads/{}", self.request_id);
        self.client.send(Asking::new(Method::GET, &route)).await?.json().await
    }

    /// What the node has left out of an archive that has ended.
    pub async fn left_out(&self) -> Result<Vec<String>, Error> {
        // An older node does not record complete archives, so there the absence of a failure has to do.
        let is_recorded = self.answer.header(wire::RECORDED_HEADER).is_some();
        if is_recorded && self.is_complete().await? {
            return Ok(Vec::new());
        }
        match self.client.failure(&self.request_id).await {
            Ok(failure) if failure.code == left_out::CODE => {
                Ok(failure.message.lines().map(str::to_owned).collect())
            }
            Ok(failure) => Err(failure.into()),
            Err(error) if error.code() == Code::NotFound => {
                let unknown =
                    "possibly some entries; the node no longer has a record of this download";
                Ok(is_recorded.then(|| unknown.to_owned()).into_iter().collect())
            }
            Err(error) => Err(error),
        }
    }

    /// Whether the node confirms that the archive had all its entries.
    async fn is_complete(&self) -> Result<bool, Error> {
        let route = format!("/archives/{}", self.request_id);
        match self.client.send(Asking::new(Method::GET, &route)).await {
            Ok(answer) => {
                let end: ArchiveEnd = answer.json().await?;
                Ok(end.complete)
            }
            Err(error) if error.code() == Code::NotFound => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// The next bytes; `None` at the end. A stream that breaks off is an error that says why.
    pub async fn next(&mut self) -> Result<Option<Bytes>, Error> {
        match self.answer.chunk().await {
            Ok(chunk) => Ok(chunk),
            Err(error) => {
                let broken = self.client.broken(error);
                Err(self.client.why_broken(&self.request_id, broken).await)
            }
        }
    }

    /// All bytes, if they are no more than an answer may have.
    pub async fn whole(mut self) -> Result<Vec<u8>, Error> {
        let mut bytes = Vec::new();
        while let Some(chunk) = self.next().await? {
            if bytes.len() + chunk.len() > wire::ANSWER_BYTES_MAX {
                return Err(Error::TooLarge { what: "the node's response" });
            }
            bytes.extend_from_slice(&chunk);
        }
        Ok(bytes)
    }
}

/// Where the node of a folder answers: in the folder, where the kernel knows who is who. An address outside of it is
/// used where there is no such socket.
fn find_address(folder: &Path) -> Result<ApiAddress, Error> {
    let socket = folder.join(folder::SOCKET_FILE);
    let is_there = socket.try_exists().map_err(|source| {
        let source = FolderError::Io { doing: "inspect", path: folder.to_owned(), source };
        Error::Folder { source }
    })?;
    if is_there {
        return Ok(ApiAddress::Unix(socket));
    }
    match folder::read_address(folder).map_err(|source| Error::Folder { source })? {
        Some(address) => Ok(address),
        None if folder.exists() => Err(Error::NotRunning { folder: folder.into(), source: None }),
        None => Err(Error::NoFolder { folder: folder.into() }),
    }
}

fn no_token(source: FolderError, folder: &Path) -> Error {
    match (source.is_absent(), folder.exists()) {
        (false, _) => Error::Token { source },
        (true, true) => Error::NoToken { folder: folder.into(), source },
        (true, false) => Error::NoFolder { folder: folder.into() },
    }
}

/// Changes of mutable files are not idempotent, so one that may have been applied is not sent again.
fn may_repeat(route: &str, error: &Error) -> bool {
    let is_unapplied = match error {
        Error::Refused { failure } => failure.code != Code::Timeout,
        other => matches!(other, Error::NotSent { .. } | Error::Unreachable { .. }),
    };
    error.is_worth_a_wait() && (is_unapplied || !route.starts_with("/call/files."))
}

fn catting(path: &str, range: ByteRange) -> Result<Asking, Error> {
    let offset = (range.offset > 0).then_some(("offset", range.offset));
    let length = range.length.map(|length| ("length", length));
    let query: Vec<_> = offset.into_iter().chain(length).collect();
    content("/cat", path)?.query(&query)
}

/// Asks for what a path in IPFS names. The path goes into the query: in a URL's own path `..` would lead to
/// another root, whichever way it is written.
fn content(route: &str, path: &str) -> Result<Asking, Error> {
    Asking::new(Method::GET, route).query(&[("path", below_ipfs(path))])
}

/// A path as the node takes it, with or without `/ipfs/` before it.
fn below_ipfs(path: &str) -> &str {
    let path = path.strip_prefix("ipfs://").unwrap_or(path);
    path.strip_prefix("/ipfs/").unwrap_or(path).trim_start_matches('/')
}

fn request_id() -> Result<String, Error> {
    let mut bytes = [0u8; REQUEST_ID_LEN_BYTES];
    getrandom::fill(&mut bytes).map_err(|error| Error::defect("generate a request id", error))?;
    Ok(hex::encode(bytes))
}
