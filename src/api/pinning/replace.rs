//! Replacing a request without losing the blocks that the old and the new DAG share.
//!
//! The old request must be gone at once, but the new root may take long to fetch. A temporary claim, which this API does
//! not list, keeps the old root meanwhile. It is removed when the new root is pinned. If the node stops first, or too many
//! replacements are waiting, it expires.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use ipfs_kit_actors::api::{self, Failure, Node};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{self, OwnClaim, PinAddRequest, PinWaitRequest};
use tokio::task::JoinSet;

use crate::claims;
use crate::objects::{RequestId, Status};

/// What the name of a temporary claim begins with.
const TEMPORARY_PREFIX: &str = "pinning-replaced:";
const TEMPORARY_TTL: Duration = Duration::from_secs(24 * 3600);
const WAITING_MAX: usize = 1024;
/// Between two waits for a pin, which may fail at once.
const PAUSE: Duration = Duration::from_secs(1);

/// Has the tasks that remove temporary claims. They end when it is dropped.
#[derive(Default)]
pub(crate) struct Replacer {
    waiting: Mutex<JoinSet<()>>,
}

impl Replacer {
    /// Makes the claim `request`, and removes `old`. If this fails, at least one of the two exists.
    pub(crate) async fn replace(
        &self,
        node: Arc<dyn Node>,
        old: &RequestId,
        request: PinAddRequest,
    ) -> Result<OwnClaim, Failure> {
        let previous = claims::get(&*node, old).await?;
        let new = claims::add(&*node, request).await?;
        let id = RequestId::of(&new);
        if new.cid != old.cid && Status::of(new.claim.status) != Status::Pinned {
            let name = format!("{TEMPORARY_PREFIX}{}", id.nonce());
            if let Err(failure) = keep(&*node, previous, &name).await {
                return Err(undo(&*node, &id, failure).await);
            }
            self.spawn(release_later(Arc::clone(&node), old.cid.clone(), name, id.cid.clone()));
        }
        match claims::remove(&*node, old).await {
            Ok(()) => Ok(new),
            // Another request has removed or replaced it first.
            Err(failure) if failure.code == Code::NotFound => Err(undo(&*node, &id, failure).await),
            // The removal may still take effect, so the new claim has to stay.
            Err(failure) => Err(remains(&id, failure)),
        }
    }

    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        while waiting.try_join_next().is_some() {}
        if waiting.len() < WAITING_MAX {
            waiting.spawn(task);
        }
    }
}

/// Makes the temporary claim on the root of `previous`.
async fn keep(node: &dyn Node, previous: OwnClaim, name: &str) -> Result<(), Failure> {
    let request = PinAddRequest {
        name: name.to_owned(),
        expires_in_ms: Some(TEMPORARY_TTL.as_millis() as u64),
        ..PinAddRequest::of(previous.cid)
    };
    match api::run::<ops::PinAdd>(node, request).await {
        // A root on the denylist cannot be claimed again, which must not prevent its replacement.
        Err(failure) if failure.code == Code::Denied => Ok(()),
        added => added.map(drop),
    }
}

/// Removes the new claim after `failure`.
async fn undo(node: &dyn Node, new: &RequestId, failure: Failure) -> Failure {
    match claims::remove(node, new).await {
        Ok(()) => failure,
        Err(_) => remains(new, failure),
    }
}

fn remains(new: &RequestId, failure: Failure) -> Failure {
    failure.hint(format!(
        "the new request {} was created; check whether the old one still exists, and remove it",
        new.text()
    ))
}

/// Removes the temporary claim `name` on `old` once `new` is pinned, or is no longer wanted. This follows the root and
/// not its request, which may itself be replaced before its content has arrived.
async fn release_later(node: Arc<dyn Node>, old: Cid, name: String, new: Cid) {
    let release = async {
        wait_for(&*node, new).await?;
        let mut released = claims::release(&*node, &old, &name).await;
        // Otherwise one election would keep the old content, and use up quota, until the claim expires.
        while released.as_ref().is_err_and(|failure| failure.code.is_retryable()) {
            tokio::time::sleep(PAUSE).await;
            released = claims::release(&*node, &old, &name).await;
        }
        // The claim was never made, or is gone already.
        released
            .or_else(|failure| if failure.code == Code::NotFound { Ok(()) } else { Err(failure) })
    };
    if let Ok(Err(failure)) = tokio::time::timeout(TEMPORARY_TTL, release).await {
        let (code, reason) = (&failure.code, &failure.message);
        tracing::warn!(cid = %old, %code, %reason, "a replaced pin is kept until it expires");
    }
}

async fn wait_for(node: &dyn Node, cid: Cid) -> Result<(), Failure> {
    let mut request = PinWaitRequest { cid, status: None, replicas_live: 0, within_ms: 0 };
    loop {
        match api::run::<ops::PinWait>(node, request.clone()).await {
            Ok(pin) if Status::of(pin.status) == Status::Pinned => return Ok(()),
            Ok(pin) => request = PinWaitRequest::after(&pin),
            Err(failure) if failure.code == Code::NotFound => return Ok(()),
            Err(failure) if failure.code.is_retryable() => {}
            Err(failure) => return Err(failure),
        }
        tokio::time::sleep(PAUSE).await;
    }
}
