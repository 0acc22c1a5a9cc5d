//! Stable error codes: one table for exit codes, HTTP status codes, help, and whether a retry may help. Whatever
//! fails anywhere names a code, and what the code means is said here only. A new code is one more row.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What kind of failure a code is; scripts act on the kind, people on the code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    /// It failed, and none of the others says it better.
    Failure,
    /// The request is wrong; the same request fails again.
    Usage,
    /// What was asked for is not there.
    NotFound,
    /// It was done, but the state that was asked for is not reached.
    Degraded,
    /// No token, or a wrong one.
    Unauthorised,
    /// The node's role does not support it.
    Role,
    /// No quorum or no leader.
    NoQuorum,
    /// It contradicts what is there.
    Conflict,
    /// What is stored is damaged, or can't be stored; somebody has to look after it.
    Storage,
    /// Not finished in time; it may still happen.
    Timeout,
    /// The user ended it.
    Interrupted,
}

impl Class {
    /// All, in the order of their exit codes.
    pub const ALL: [Self; 11] = [
        Self::Failure,
        Self::Usage,
        Self::NotFound,
        Self::Degraded,
        Self::Unauthorised,
        Self::Role,
        Self::NoQuorum,
        Self::Conflict,
        Self::Storage,
        Self::Timeout,
        Self::Interrupted,
    ];

    /// The exit code of a command.
    pub fn exit_code(self) -> u8 {
        match self {
            Self::Failure => 1,
            Self::Usage => 2,
            Self::NotFound => 3,
            Self::Degraded => 4,
            Self::Unauthorised => 5,
            Self::Role => 6,
            Self::NoQuorum => 7,
            Self::Conflict => 8,
            Self::Storage => 9,
            Self::Timeout => 62,
            Self::Interrupted => 130,
        }
    }

    /// The status code of an HTTP answer, unless the code has its own.
    const fn http_status(self) -> u16 {
        match self {
            Self::Failure | Self::Degraded | Self::Storage | Self::Interrupted => 500,
            Self::Usage => 400,
            Self::NotFound => 404,
            Self::Unauthorised => 401,
            Self::Role => 403,
            Self::NoQuorum => 503,
            Self::Conflict => 409,
            Self::Timeout => 504,
        }
    }

    /// One line of help.
    pub fn meaning(self) -> &'static str {
        match self {
            Self::Failure => "failure",
            Self::Usage => "usage error: invalid flag, argument, configuration or request",
            Self::NotFound => "not found",
            Self::Degraded => {
                "degraded: the command completed, but the target state was not reached"
            }
            Self::Unauthorised => "unauthorised: missing or invalid token",
            Self::Role => "the node's role does not support this",
            Self::NoQuorum => "no quorum or no leader",
            Self::Conflict => "conflict with the current state",
            Self::Storage => "the node's storage is corrupt or failing; repair it first",
            Self::Timeout => "timeout",
            Self::Interrupted => "interrupted",
        }
    }
}

/// What the table says of one code.
struct Row {
    name: &'static str,
    class: Class,
    http_status: u16,
    is_retryable: bool,
    meaning: &'static str,
}

/// What may work later says so in HTTP too: 503, unless its class has a word for it.
const fn later(row: Row) -> Row {
    let http_status = match row.http_status {
        504 => 504,
        _ => 503,
    };
    Row { is_retryable: true, http_status, ..row }
}

const fn status(row: Row, http_status: u16) -> Row {
    Row { http_status, ..row }
}

/// Each row is a code, its name, its class, what it says otherwise than its class, and one line of help.
macro_rules! codes {
    ($($code:ident: $name:literal, $class:ident $(, $but:ident $($given:literal)?)?, $meaning:literal;)+) => {
        /// One stable code.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Code {
            $(#[doc = concat!("`", $name, "`: ", $meaning, ".")] $code,)+
        }

        impl Code {
            /// All, by name.
            pub const ALL: &[Self] = &[$(Self::$code),+];

            const fn row(self) -> Row {
                match self {
                    $(Self::$code => {
                        let class = Class::$class;
                        let http_status = class.http_status();
                        let row = Row { name: $name, class, http_status, is_retryable: false, meaning: $meaning };
                        $(let row = $but(row $(, $given)?);)?
                        row
                    })+
                }
            }
        }
    };
}

// Sorted by name. Codes are never renamed or reused.
codes! {
    Busy: "E_BUSY", Failure, later, "the node is overloaded or stopping";
    Cancelled: "E_CANCELLED", Interrupted, "the request was cancelled before it completed";
    Car: "E_CAR", Usage, "the file or stream is not a CAR, is truncated, or contains an invalid block";
    Codec: "E_CODEC", Usage, "unknown codec, or a block that is not valid for its codec";
    Config: "E_CONFIG", Usage, "the configuration is invalid";
    Conflict: "E_CONFLICT", Conflict, "the request conflicts with the current state";
    Content: "E_CONTENT", Failure, "the content is malformed for its type";
    Corrupt: "E_CORRUPT", Storage, "stored data is corrupt";
    Denied: "E_DENIED", Conflict, status 410, "the content is on the denylist";
    Destination: "E_DESTINATION", Conflict, "the destination already exists or is not writable";
    Exposed: "E_EXPOSED", Unauthorised, "a secret file, or its directory, is accessible to other users";
    Full: "E_FULL", Failure, status 507, "the node's storage is full";
    Hash: "E_HASH", Usage, "unsupported hash function or digest length";
    Identity: "E_IDENTITY", Conflict, "the node's identity is in use by another node, was removed, has lost its state, or is unverified";
    Incomplete: "E_INCOMPLETE", Failure, "the DAG is missing blocks";
    Internal: "E_INTERNAL", Failure, "internal error (a bug in ipfs-kit)";
    Interrupted: "E_INTERRUPTED", Interrupted, "interrupted by the user";
    InvalidTree: "E_INVALID_TREE", Usage, "the files can't be imported because of their names or order";
    Io: "E_IO", Failure, "a file or connection could not be read or written";
    LeftOut: "E_LEFT_OUT", Degraded, "some directory entries could not be created or read and were skipped";
    Mismatch: "E_MISMATCH", Conflict, "the peer is in another cluster, runs another version, or is not ipfs-kit";
    Network: "E_NETWORK", Failure, "the network could not be started or went down";
    NotAFile: "E_NOT_A_FILE", Usage, "the path is not a file";
    NotFound: "E_NOT_FOUND", NotFound, "not found on this node or any reachable member";
    NotLeader: "E_NOT_LEADER", NoQuorum, later, "the node is no longer the leader";
    NotPermitted: "E_NOT_PERMITTED", Role, "the node's role or the token's scopes do not permit the operation";
    NotReady: "E_NOT_READY", NoQuorum, later, "the node is still starting or joining";
    NotRunning: "E_NOT_RUNNING", Role, "a required component of the node is not running";
    NotUnixfs: "E_NOT_UNIXFS", Failure, "the block is not a UnixFS file or directory";
    NoNode: "E_NO_NODE", Failure, later, "no node is running in the data directory";
    NoQuorum: "E_NO_QUORUM", NoQuorum, later, "no quorum: too few masters are reachable";
    Path: "E_PATH", NotFound, "no such local file or directory";
    PortInUse: "E_PORT_IN_USE", Conflict, "the address is in use by another process";
    Protocol: "E_PROTOCOL", Failure, "the node's response could not be parsed; versions may differ";
    Quota: "E_QUOTA", Conflict, "the user's quota would be exceeded";
    Read: "E_READ", Failure, "the upload ended prematurely";
    Remote: "E_REMOTE", Failure, later, "a remote is unreachable, refuses the request or returned wrong data";
    Replication: "E_REPLICATION", Degraded, later, "committed, but too few replicas could be created";
    Source: "E_SOURCE", Failure, "a local file changed or became unreadable after it was listed";
    Start: "E_START", Failure, "the node failed to start, or stopped after a fatal error";
    Store: "E_STORE", Storage, "the node's storage failed";
    Stream: "E_STREAM", Usage, "the operation is streamed and can't be run as a unary call";
    Task: "E_TASK", Failure, "the task failed, expired or was cancelled";
    Timeout: "E_TIMEOUT", Timeout, later, "timed out; the operation may still complete";
    Token: "E_TOKEN", Unauthorised, "the join token is invalid, used up, expired or does not allow the role";
    TooFewHolders: "E_TOO_FEW_HOLDERS", Failure, later, "fewer eligible members than required replicas";
    TooLarge: "E_TOO_LARGE", Usage, "a size or count limit was exceeded";
    Unauthorised: "E_UNAUTHORISED", Unauthorised, "missing or invalid token";
    Unavailable: "E_UNAVAILABLE", Failure, later, "no node that could serve the request is reachable";
    Unhealthy: "E_UNHEALTHY", Failure, "a doctor check failed";
    UnknownOperation: "E_UNKNOWN_OPERATION", Usage, status 404, "unknown operation";
    Unpinned: "E_UNPINNED", Failure, "the pin was committed, and was removed before the request finished";
    Unreachable: "E_UNREACHABLE", NoQuorum, later, "no master could be reached";
    Upload: "E_UPLOAD", Failure, later, "the node stopped accepting an upload";
    Usage: "E_USAGE", Usage, "the request is not valid";
    Verify: "E_VERIFY", Failure, "the content read back differs from what was added";
    Version: "E_VERSION", Conflict, "written by another version of ipfs-kit";
    WrongMethod: "E_WRONG_METHOD", Usage, status 405, "the HTTP method is not allowed for this path";
}

impl Code {
    /// What is printed and sent.
    pub const fn name(self) -> &'static str {
        self.row().name
    }

    /// Its kind, which its exit code follows from.
    pub const fn class(self) -> Class {
        self.row().class
    }

    /// The status code of an HTTP answer; 503 and 504 are those that a retry may help against.
    pub const fn http_status(self) -> u16 {
        self.row().http_status
    }

    /// Whether the same request may work later.
    pub const fn is_retryable(self) -> bool {
        self.row().is_retryable
    }

    /// One line of help.
    pub const fn meaning(self) -> &'static str {
        self.row().meaning
    }

    /// The code of that name.
    pub fn find(name: &str) -> Option<Self> {
        let found = Self::ALL.binary_search_by(|code| code.name().cmp(name));
        found.ok().map(|at| Self::ALL[at])
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

/// Tells failures apart that share a code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "FailureReason")]
pub enum Reason {
    /// No reachable node has a block that is needed. The file or directory may well exist.
    MissingBlock,
    /// The directory or block was read, and has no entry of that name.
    NoSuchPath,
    /// A reason that a later version has added.
    #[serde(other)]
    #[schemars(skip)]
    Other,
}

/// A code as it was heard. Another version may have one that this table lacks: that stays readable, is a plain
/// failure, and promises nothing of a retry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct AnyCode(Result<Code, Box<str>>);

impl AnyCode {
    /// The code, if this version knows it.
    pub fn known(&self) -> Option<Code> {
        self.0.as_ref().ok().copied()
    }

    /// What is printed and sent.
    pub fn name(&self) -> &str {
        match &self.0 {
            Ok(code) => code.name(),
            Err(name) => name,
        }
    }

    /// Its kind.
    pub fn class(&self) -> Class {
        self.known().map_or(Class::Failure, Code::class)
    }

    /// The status code of an HTTP answer.
    pub fn http_status(&self) -> u16 {
        self.known().map_or(Class::Failure.http_status(), Code::http_status)
    }

    /// Whether the same request may work later.
    pub fn is_retryable(&self) -> bool {
        self.known().is_some_and(Code::is_retryable)
    }
}

impl fmt::Display for AnyCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl From<Code> for AnyCode {
    fn from(code: Code) -> Self {
        Self(Ok(code))
    }
}

impl From<String> for AnyCode {
    fn from(name: String) -> Self {
        Self(Code::find(&name).ok_or_else(|| name.into_boxed_str()))
    }
}

impl From<AnyCode> for String {
    fn from(code: AnyCode) -> Self {
        code.name().to_owned()
    }
}

impl PartialEq<Code> for AnyCode {
    fn eq(&self, other: &Code) -> bool {
        self.known() == Some(*other)
    }
}

/// As users see it.
impl PartialEq<&str> for AnyCode {
    fn eq(&self, other: &&str) -> bool {
        self.name() == *other
    }
}

#[cfg(test)]
mod tests;
