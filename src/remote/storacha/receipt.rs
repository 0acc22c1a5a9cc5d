//! Receipts: the signed results of invocations.

use ipfs_kit_content::cid::{Block, Cid, Codec};
use ipfs_kit_content::ipld::Ipld;
use ipfs_kit_core::remote::{RemoteError, RemoteFault};

use super::archive::{self, Archive};
use super::key::Key;
use super::value::{at, encode, lacks, link_at, link_of, list_at, map, text, text_at};

/// The receipt of a task.
#[derive(Debug)]
pub(super) struct Receipt {
    task: Cid,
    value: Ipld,
}

/// An agent message that has the receipt which was asked for.
#[derive(Debug)]
pub(super) struct Response {
    pub(super) blocks: Archive,
    pub(super) receipt: Receipt,
}

impl Response {
    pub(super) fn read(body: &[u8], task: Cid) -> Result<Self, RemoteError> {
        let blocks = Archive::read(body).map_err(|error| {
            let reason = format!("the response is not an agent message: {error}");
            RemoteError::new(RemoteFault::Endpoint, reason)
        })?;
        let receipt = Receipt::find(&blocks, task).ok_or_else(|| lacks("the receipt"))?;
        Ok(Self { blocks, receipt })
    }
}

impl Receipt {
    /// Searches all blocks, because a message either reports a receipt or attaches it to a `ucan/conclude` invocation.
    pub(super) fn find(blocks: &Archive, task: Cid) -> Option<Self> {
        let value = blocks.values().find(|value| link_at(value, &["ocm", "ran"]) == Some(task))?;
        Some(Self { task, value })
    }

    /// The tasks that the invocation has started.
    pub(super) fn forks(&self) -> impl Iterator<Item = Cid> {
        let forks = list_at(&self.value, &["ocm", "fx", "fork"]).unwrap_or_default();
        forks.iter().filter_map(link_of)
    }

    pub(super) fn is_ok(&self) -> bool {
        at(&self.value, &["ocm", "out", "ok"]).is_some()
    }

    pub(super) fn error_name(&self) -> Option<&str> {
        text_at(&self.value, &["ocm", "out", "error", "name"])
    }

    /// The result of the task, which errors call `ability`.
    pub(super) fn result(&self, ability: &str) -> Result<&Ipld, RemoteError> {
        at(&self.value, &["ocm", "out", "ok"]).ok_or_else(|| self.error(ability))
    }

    pub(super) fn into_result(self, ability: &str) -> Result<Ipld, RemoteError> {
        self.result(ability).cloned()
    }

    fn error(&self, ability: &str) -> RemoteError {
        let name = self.error_name().unwrap_or("an unnamed error");
        let message = text_at(&self.value, &["ocm", "out", "error", "message"]).unwrap_or_default();
        let fault = match name {
            // We signed it a moment ago.
            "Unauthorized" if message.contains(&format!("{} has expired", self.task)) => {
                RemoteFault::Clock
            }
            "Unauthorized" => RemoteFault::Permission,
            "RateLimitExceeded" => RemoteFault::Throttled,
            "InvalidAudience" | "HandlerNotFound" | "HandlerExecutionError" => {
                RemoteFault::Endpoint
            }
            _ => RemoteFault::Refused,
        };
        RemoteError::new(fault, format!("{ability} failed with {name}: {message}"))
    }
}

/// A receipt which says that a task has succeeded, with an empty result.
pub(super) fn issue(issuer: &Key, task: Cid) -> Result<Block, RemoteError> {
    let outcome = map([
        ("ran", Ipld::Link(task)),
        ("out", map([("ok", map([]))])),
        ("fx", map([("fork", Ipld::List(Vec::new()))])),
        ("meta", map([])),
        ("iss", text(&issuer.did.text)),
        ("prf", Ipld::List(Vec::new())),
    ]);
    let signature = issuer.sign(&encode(Codec::DagCbor, &outcome)?);
    archive::block(&map([("ocm", outcome), ("sig", Ipld::Bytes(signature))]))
}
