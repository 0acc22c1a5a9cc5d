//! Why a node was of no use.

use std::error::Error as StdError;
use std::fmt;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use ipfs_kit_model::error_code::{AnyCode, Code, Reason};
use ipfs_kit_model::hint::Step;
use ipfs_kit_model::proto::OperationFailure as Failure;

use crate::address::ApiAddress;
use crate::folder::FolderError;
use crate::link::ConnectError;
use crate::staging::DestinationError;
use crate::unpack::UnpackError;
use crate::walk::WalkError;

/// Why there is no answer of use. Each has a stable [code](Error::code), the node's own among them.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A context cannot be used.
    #[error(transparent)]
    Context(#[from] crate::context::ContextError),
    /// No endpoint of a context took the request.
    #[error("nothing was sent to {address}")]
    Unreachable {
        address: ApiAddress,
        #[source]
        reason: ConnectError,
    },
    /// The node says so itself.
    #[error("{}", failure.message)]
    Refused {
        /// What it says.
        failure: Failure,
    },
    /// There is a folder, and nobody runs its node.
    #[error("no node is running in {}", folder.display())]
    NotRunning {
        /// The folder.
        folder: PathBuf,
        /// Why nobody was reached, if that was tried.
        #[source]
        source: Option<Arc<io::Error>>,
    },
    /// There is no such folder.
    #[error("there is no node in {}", folder.display())]
    NoFolder {
        /// The folder.
        folder: PathBuf,
    },
    /// The folder has none, and the address asks for one.
    #[error("there is no API token in {}", folder.display())]
    NoToken {
        /// The folder.
        folder: PathBuf,
        /// What was tried.
        #[source]
        source: FolderError,
    },
    /// The file with the token can't be used.
    #[error(transparent)]
    Token {
        /// Why.
        source: FolderError,
    },
    /// The folder does not say where its node is.
    #[error(transparent)]
    Folder {
        /// Why.
        source: FolderError,
    },
    /// There is no connection that may be used.
    #[error("nothing was sent to {address}: {reason}")]
    NotSent {
        /// Where to.
        address: ApiAddress,
        /// Whose node was meant.
        folder: PathBuf,
        /// Why.
        reason: ConnectError,
    },
    /// The connection broke; the request may have had its effect.
    #[error("the connection to the node at {address} was lost")]
    Broken {
        /// Where the node is.
        address: ApiAddress,
        /// What happened.
        #[source]
        source: Innermost,
    },
    /// An answer has begun and does not go on.
    #[error("the node's response was interrupted")]
    CutOff {
        /// What happened.
        #[source]
        source: Innermost,
    },
    /// An answer has ended without its last line.
    #[error("the node's response ended without a result")]
    NoResult,
    /// Something else answers there.
    #[error("{address} returned status {status} without a recognized error body")]
    Foreign {
        /// Where.
        address: ApiAddress,
        /// The status code of HTTP.
        status: u16,
    },
    /// An answer has another form than expected.
    #[error("cannot parse the node's response")]
    Odd {
        /// What is wrong with it.
        #[source]
        source: serde_json::Error,
    },
    /// An answer has more than a client takes.
    #[error("{what} is too large")]
    TooLarge {
        /// What.
        what: &'static str,
    },
    /// A request that can't be sent as it is.
    #[error("invalid request for {operation}: {problem}")]
    BadRequest {
        /// The operation.
        operation: &'static str,
        /// What is wrong.
        problem: String,
    },
    /// No operation can have that name.
    #[error("there is no operation {name:?}")]
    UnknownOperation {
        /// The name.
        name: String,
    },
    /// A local tree can't be sent.
    #[error(transparent)]
    Walk {
        /// Why.
        #[from]
        source: WalkError,
    },
    /// Nothing can be written there.
    #[error(transparent)]
    Destination {
        /// Why.
        #[from]
        source: DestinationError,
    },
    /// What came was not written.
    #[error(transparent)]
    Unpack {
        /// Why.
        #[from]
        source: UnpackError,
    },
    /// The node takes no more of an upload, and does not say why.
    #[error("the node stopped accepting the upload")]
    Stopped {
        /// How that was noticed.
        #[source]
        source: io::Error,
    },
    /// It is this machine's fault, or ours.
    #[error("cannot {doing}")]
    Defect {
        /// What was to be done.
        doing: &'static str,
        /// Why not.
        #[source]
        source: Box<dyn StdError + Send + Sync>,
    },
}

impl Error {
    /// The stable code; `ipfs-kit help errors` lists them.
    pub fn code(&self) -> AnyCode {
        let code = match self {
            Self::Refused { failure } => return failure.code.clone(),
            Self::NotRunning { .. } | Self::NoFolder { .. } => Code::NoNode,
            Self::NoToken { .. } | Self::Token { .. } => Code::Unauthorised,
            Self::NotSent { reason, .. } | Self::Unreachable { reason, .. } => reason.code(),
            Self::Context(error) => error.code(),
            Self::Folder { .. } | Self::Broken { .. } | Self::CutOff { .. } => Code::Io,
            Self::NoResult | Self::Foreign { .. } | Self::Odd { .. } => Code::Protocol,
            Self::TooLarge { .. } => Code::TooLarge,
            Self::BadRequest { .. } => Code::Usage,
            Self::UnknownOperation { .. } => Code::UnknownOperation,
            Self::Walk { source } => source.code(),
            Self::Destination { source } => source.code(),
            Self::Unpack { source } => source.code(),
            Self::Stopped { .. } => Code::Upload,
            Self::Defect { .. } => Code::Internal,
        };
        code.into()
    }

    /// Which of its code's cases it is, if the node has said so.
    pub fn reason(&self) -> Option<Reason> {
        if let Self::Refused { failure } = self { failure.reason } else { None }
    }

    /// One thing to do about it, for users of every interface.
    pub fn hint(&self) -> Option<String> {
        let hint = match self {
            Self::Refused { failure } => return failure.hint.clone(),
            Self::NotRunning { .. } => "start the node",
            Self::Context(_) => {
                "check the name or the file; ipfs-kit context ls lists the contexts"
            }
            Self::Unreachable { reason: ConnectError::Tls(_), .. } => {
                "check that api.tls_certificate is set and valid for that host; for a private CA, pass --ca-file, or api_ca_file in Python"
            }
            Self::Unreachable { .. } => {
                "check the address, the token, and that the node runs with api.listen and api.expose"
            }
            Self::NoFolder { .. } => "create a node there",
            Self::NoToken { .. } => "specify a token file, or create a node there",
            Self::NotSent { folder, .. } => {
                return Some(format!(
                    "another process may be using that address; check it, and api.listen in {}",
                    folder.display()
                ));
            }
            Self::Foreign { .. } => "check that the address points to an ipfs-kit node",
            Self::Odd { .. } => "the node may run a different version: `status` shows which",
            Self::BadRequest { .. } => Step::ListOperations.words(),
            Self::UnknownOperation { .. } => Step::ListOperations.words(),
            Self::Walk { source } => source.hint()?,
            Self::Destination { source } => source.hint(),
            Self::Unpack { source } => source.hint()?,
            Self::Broken { .. } | Self::CutOff { .. } | Self::NoResult => {
                "check that the node is running, and whether the request took effect before you repeat it"
            }
            Self::Token { .. }
            | Self::Folder { .. }
            | Self::TooLarge { .. }
            | Self::Stopped { .. }
            | Self::Defect { .. } => return None,
        };
        Some(hint.to_owned())
    }

    /// Whether the same request may work later.
    pub fn is_retryable(&self) -> bool {
        self.code().is_retryable()
    }

    /// The same where somebody is there who may be able to later.
    pub(crate) fn is_worth_a_wait(&self) -> bool {
        self.is_retryable() && !matches!(self, Self::NotRunning { .. } | Self::NoFolder { .. })
    }

    /// What `doing` names could not be done here.
    pub(crate) fn defect(
        doing: &'static str,
        source: impl Into<Box<dyn StdError + Send + Sync>>,
    ) -> Self {
        Self::Defect { doing, source: source.into() }
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        Self::Refused { failure }
    }
}

/// What really happened, below the layers of the HTTP client.
#[derive(Debug)]
pub struct Innermost(Box<dyn StdError + Send + Sync>);

impl Innermost {
    pub(crate) fn of(error: impl StdError + Send + Sync + 'static) -> Self {
        Self(Box::new(error))
    }
}

impl fmt::Display for Innermost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut cause: &dyn StdError = &*self.0;
        while let Some(source) = cause.source() {
            cause = source;
        }
        fmt::Display::fmt(cause, f)
    }
}

impl StdError for Innermost {}

/// Why a source was not sent to its end.
#[derive(Debug)]
pub enum Unsent<E> {
    /// It can't be read. That is the reason, whatever the node then says.
    Source(E),
    /// The node takes no more. Its answer is the reason, if there is one.
    Stopped(io::Error),
}

/// For writing to the node.
impl<E> From<io::Error> for Unsent<E> {
    fn from(error: io::Error) -> Self {
        Self::Stopped(error)
    }
}

impl<E: From<Error>> From<WalkError> for Unsent<E> {
    fn from(error: WalkError) -> Self {
        match error {
            WalkError::Stopped { source } => Self::Stopped(source),
            source => Self::Source(Error::from(source).into()),
        }
    }
}
