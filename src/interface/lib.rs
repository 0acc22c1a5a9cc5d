//! The one handle that interfaces hold: unary and streamed operations, by name or by type.

use std::any::Any;
use std::io::Read;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
pub use ipfs_kit_content::unixfs::{Attributes, Mtime};
use ipfs_kit_model::access::Credential;
use ipfs_kit_model::cache::figures::ReadFigures;
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::ops::Operation;
pub use ipfs_kit_model::ops::{
    Ack, AddEvent, AddOptions, Added, ByteRange, CarImported, CarOptions, CarRoot, Put, PutOptions,
    VerifyLine,
};
pub use ipfs_kit_model::proto::OperationFailure as Failure;

use crate::shared::Shared;

pub mod causes;
mod options;
mod reader;
pub mod shared;
mod shortcuts;
mod streams;

pub use options::CallOptions;
pub use reader::{CHUNK_BYTES, Reach, ReadAhead, Reader, scratch_failure};
pub use streams::{Input, Io, Items, open};

/// Everything that an interface may ask of a running node. Cheap to clone, usable from any thread.
///
/// A handle belongs to one caller, for whom all of its operations run.
pub trait Node: Send + Sync {
    /// Runs a unary operation of the registry by name, on the node where it belongs. Request and answer are JSON.
    fn call(&self, name: String, json: Bytes) -> BoxFuture<'static, Result<Bytes, Failure>>;

    /// The same with the operation's own types, for [`run`].
    fn ask(
        &self,
        name: &'static str,
        request: Box<dyn Any + Send>,
    ) -> BoxFuture<'static, Result<Box<dyn Any + Send>, Failure>>;

    /// Opens a streamed operation of the registry with its own types, for [`open()`].
    fn open(
        &self,
        name: &'static str,
        input: Box<dyn Any + Send>,
    ) -> BoxFuture<'static, Result<Box<dyn Any + Send>, Failure>>;

    /// A handle for the caller who has presented `credential`. Each of its operations verifies the credential again,
    /// and fails with `E_NOT_PERMITTED` if it lacks the scope.
    ///
    /// # Errors
    /// `E_UNAUTHORISED` if the token is unknown, revoked or expired.
    fn acting_as(self: Arc<Self>, credential: Credential) -> Result<Arc<dyn Node>, Failure>;

    /// A handle for the same caller, with other options.
    fn with_options(self: Arc<Self>, options: CallOptions) -> Arc<dyn Node>;

    /// Reads blocks like `block.get`, without the cost of an operation for each. Keep it: it has a cache of its own.
    fn reader(&self) -> Result<Arc<dyn Reader>, Failure> {
        Err(Failure::new(Code::NotRunning, "this node has no block store"))
    }
}

/// Runs a unary operation with its types.
pub async fn run<O: Operation>(
    node: &dyn Node,
    request: O::Request,
) -> Result<O::Response, Failure> {
    let answer = node.ask(O::NAME, Box::new(request)).await?;
    let answer = answer.downcast::<O::Response>().map_err(|_| {
        Failure::new(Code::Internal, format!("the response of {} has an unexpected type", O::NAME))
    })?;
    Ok(*answer)
}

/// A file being read.
pub struct OpenFile {
    /// Its CID.
    pub cid: Cid,
    /// Its whole size.
    pub size_bytes: u64,
    /// The bytes of the range, verified.
    pub bytes: BoxStream<'static, Result<Bytes, Failure>>,
    /// The blocks that it has touched so far.
    pub figures: Shared<ReadFigures>,
}

/// What a walk comes to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Walked {
    /// An entry.
    Entry(WalkEntry),
    /// An entry that can't be given to anybody, with all below it. Those beside it can.
    LeftOut {
        /// Names from the walk's root down.
        path: Vec<Vec<u8>>,
        /// The reason, for people.
        reason: String,
    },
}

/// One entry of a tree being read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WalkEntry {
    /// Names from the walk's root down; empty for the root itself. Each can be that of a file.
    pub path: Vec<Vec<u8>>,
    /// What it is.
    pub kind: WalkKind,
    /// Its CID.
    pub cid: Cid,
    /// Its mode and time, if its writer kept them.
    pub attributes: Attributes,
}

/// What an entry is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WalkKind {
    /// A file; what is not here is read with `cat` by CID.
    File {
        /// How many bytes it has.
        size_bytes: u64,
        /// All of them, where the walk has them already: a file of one block.
        bytes: Option<Bytes>,
    },
    /// A directory.
    Directory,
    /// A symbolic link.
    Symlink {
        /// Where it points.
        target: Vec<u8>,
    },
}

/// A tree to import: the root first, then its entries in any order. A directory may be implied by the paths below it.
pub trait ImportSource: Send {
    /// Hands every entry to `sink`, in order. An error ends the import; nothing is pinned.
    fn drive(self: Box<Self>, sink: &mut dyn ImportSink) -> Result<(), ImportError>;
}

/// Where a tree goes. Paths are `/`-separated names from the root down, raw bytes as the source has them;
/// a single file or link with an empty path is the root itself. Of the attributes the sink keeps what the import
/// is to keep.
pub trait ImportSink {
    /// A directory.
    fn directory(&mut self, path: &[u8], attributes: Attributes) -> Result<(), ImportError>;
    /// A file with its bytes.
    fn file(
        &mut self,
        path: &[u8],
        attributes: Attributes,
        bytes: &mut dyn Read,
    ) -> Result<(), ImportError>;
    /// A symbolic link.
    fn symlink(
        &mut self,
        path: &[u8],
        attributes: Attributes,
        target: &[u8],
    ) -> Result<(), ImportError>;
}

/// Why an import ended. Nothing is pinned; blocks written so far are collected later.
#[derive(Debug, thiserror::Error)]
pub enum ImportError {
    /// The source can't be read.
    #[error("can't read {path}")]
    Read {
        /// Which entry.
        path: String,
        /// The cause.
        #[source]
        source: std::io::Error,
    },
    /// The tree breaks a rule: names, sizes, order.
    #[error("{}{reason}", at(path))]
    Invalid {
        /// Which entry; empty where the reason names it.
        path: String,
        /// Which rule.
        reason: String,
    },
    /// The node can't store it.
    #[error("can't store blocks: {reason}")]
    Store {
        /// The stable code: full, read-only, broken.
        code: Code,
        /// The reason, for people.
        reason: String,
    },
    /// Nobody waits for it any more.
    #[error("the import was cancelled")]
    Cancelled,
}

fn at(path: &str) -> String {
    if path.is_empty() { String::new() } else { format!("{path}: ") }
}
