//! The contract of `/api/v1` that both ends share: routes, headers, lines of streams.

use ipfs_kit_model::ops::{AddEvent, Added, BlockRef, ContentInfo};
use ipfs_kit_model::proto::OperationFailure as Failure;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Every route begins with it.
pub const PREFIX: &str = "/api/v1";
/// Names a request, so that its failure can be asked for when a stream broke off.
pub const REQUEST_ID_HEADER: &str = "x-request-id";
/// Names the ticket under which files are handed over for an upload, or the output of a `cat`.
pub const TICKET_HEADER: &str = "x-ipfs-kit-ticket";
/// Says how many bytes went to an output that was handed over; the answer has none then.
pub const WRITTEN_HEADER: &str = "x-ipfs-kit-written";
/// Asks that the figures of a `cat` are kept for a while, at `/reads/` and the name of its request.
pub const STATS_HEADER: &str = "x-ipfs-kit-stats";
/// The CID of what is sent.
pub const CID_HEADER: &str = "x-ipfs-kit-cid";
/// On an archive: the node will record its [`ArchiveEnd`] at `/archives/` and the name of its request.
pub const RECORDED_HEADER: &str = "x-ipfs-kit-recorded";
/// Media type of a stream of JSON lines.
pub const NDJSON: &str = "application/x-ndjson";
/// Media type of CARs.
pub const CAR: &str = "application/vnd.ipld.car";
/// Media type of the bytes of one file.
pub const OCTETS: &str = "application/octet-stream";
/// Media type of archives.
pub const TAR: &str = "application/x-tar";
/// Largest unary request body.
pub const REQUEST_BYTES_MAX: usize = 1 << 20;
/// Largest unary answer, and largest line of a stream, that a client takes.
pub const ANSWER_BYTES_MAX: usize = 16 << 20;
/// Longest request id that is remembered.
pub const REQUEST_ID_LEN_BYTES_MAX: usize = 64;

/// Where a client asks the node whether it knows the token; with [`Challenge`], answered with [`Countered`].
pub const CHALLENGE: &str = "/api/v1/greeting/challenge";
/// Where it shows that it knows it too; with [`Proof`].
pub const PROOF: &str = "/api/v1/greeting/proof";

/// How a client begins on a connection where the kernel can't say who is who.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Challenge {
    /// 32 random bytes in hexadecimal.
    pub nonce: String,
}

/// The node's answer, and its own question.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Countered {
    /// 32 random bytes in hexadecimal.
    pub nonce: String,
    /// What only who knows the token can say, in hexadecimal.
    pub proof: String,
}

/// The client's answer.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Proof {
    /// What only who knows the token can say, in hexadecimal.
    pub proof: String,
}

/// Where and under which ticket files may be handed over, once.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct HandoverOffer {
    /// The path of a unix socket on the node's machine.
    pub socket: String,
    /// What to show there, and to name in the upload.
    pub ticket: String,
}

/// The outcome of an archive that was sent to its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ArchiveEnd {
    /// Whether no entry was skipped.
    pub complete: bool,
}

/// A line of the answer to an upload. The last one is `Added` or `Failed`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum AddLine<T = Added> {
    /// How it ended.
    End(AddEnd<T>),
    /// What happens.
    Event(AddEvent),
}

/// The last line of the answer to an upload.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "event", rename_all = "lowercase")]
pub enum AddEnd<T = Added> {
    /// It is done.
    Added(T),
    /// It failed; nothing is pinned.
    Failed {
        /// Why.
        error: Failure,
    },
}

/// A line of a list of links.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum RefLine {
    /// The list ends here, unfinished.
    Failed {
        /// The reason.
        error: Failure,
    },
    /// The next link.
    Link(BlockRef),
}

/// A line of a listing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum LsLine {
    /// The listing ends here, unfinished.
    Failed {
        /// Why.
        error: Failure,
    },
    /// An entry.
    Entry(ContentInfo),
}

/// A name as one segment of a URL's path, percent-encoded; `None` for what no URL can carry there: clients and
/// proxies take `.` and `..` for steps, whichever way they are written. What may be called anything goes into the
/// query.
pub fn segment(name: &str) -> Option<String> {
    if matches!(name, "" | "." | "..") {
        return None;
    }
    let mut encoded = String::with_capacity(name.len());
    for byte in name.bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'.' | b'_' | b'~' => {
                encoded.push(char::from(byte));
            }
            _ => encoded.push_str(&format!("%{byte:02X}")),
        }
    }
    Some(encoded)
}

#[cfg(test)]
mod tests;
