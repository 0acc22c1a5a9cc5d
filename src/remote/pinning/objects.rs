//! The specification's objects, with only the fields that the client uses. An optional field may be `null`.

pub(super) use ipfs_kit_core::ops::ServicePinStatus as Status;
use serde::{Deserialize, Serialize};

/// The specification's `Pin`, as it is sent.
#[derive(Serialize)]
pub(super) struct NewPin<'a> {
    pub(super) cid: String,
    #[serde(skip_serializing_if = "str::is_empty")]
    pub(super) name: &'a str,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) origins: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) meta: Option<Meta>,
}

/// The specification's `Pin`, as it is received. The CID is text, because another user's may be unsupported.
#[derive(Deserialize)]
pub(super) struct Pin {
    pub(super) cid: String,
    pub(super) name: Option<String>,
    pub(super) meta: Option<Meta>,
}

/// Our entry in a pin's metadata.
#[derive(Serialize, Deserialize)]
pub(super) struct Meta {
    /// The CID as we sent it. Versions 0 and 1 of a CID are separate pins in a cluster, so they must not share a request
    /// at a service that converts them. Our own server reserves the keys that begin with `ipfs-kit.`.
    #[serde(rename = "ipfs-kit-root")]
    pub(super) root: Option<String>,
}

/// The specification's `PinStatus`: one request.
#[derive(Deserialize)]
pub(crate) struct PinStatus {
    pub(crate) requestid: String,
    pub(super) status: Status,
    /// Sent back unchanged as the cursor of the next page.
    pub(super) created: String,
    pub(super) pin: Pin,
    pub(super) info: Option<StatusInfo>,
    delegates: Option<Vec<String>>,
}

impl PinStatus {
    /// At most the specification's 20.
    pub(super) fn delegates(&self) -> Vec<String> {
        self.delegates.iter().flatten().filter(|it| it.len() <= 512).take(20).cloned().collect()
    }
}

/// The specification's `StatusInfo`.
#[derive(Deserialize)]
pub(super) struct StatusInfo {
    pub(super) status_details: Option<String>,
}

/// The specification's `PinResults`: one page, newest first.
#[derive(Deserialize)]
pub(crate) struct PinResults {
    /// The matches on this page and the later ones.
    pub(super) count: u64,
    pub(crate) results: Option<Vec<PinStatus>>,
}

/// The specification's `Failure`.
#[derive(Deserialize)]
pub(super) struct Failure {
    pub(super) error: FailureReason,
}

/// The content of a `Failure`.
#[derive(Deserialize)]
pub(super) struct FailureReason {
    pub(super) reason: String,
    pub(super) details: Option<String>,
}
