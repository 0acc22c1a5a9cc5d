//! What operations refuse alike, and with which words.

use std::collections::BTreeMap;
use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_actors::cluster::coordination::{SubmitError, no_quorum, refusal_failure};
use ipfs_kit_actors::consensus::CommitError;
use ipfs_kit_actors::content::fetched::{is_full, put_code};
use ipfs_kit_content::hash::KNOWN;
use ipfs_kit_content::links::{LinksError, check_followable};
use ipfs_kit_content::walk::WalkError;
use ipfs_kit_core::accounts::Invalid;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::hint::Step;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::index::{DEPTH_KEY, is_depth};
use ipfs_kit_core::layout::{self, LAYOUT_KEY, PART_KEY, SPLIT_KEY, WHOLE};
use ipfs_kit_core::pin::{direct, network};
use ipfs_kit_store::blocks::{LeaseError, PutError};
use ipfs_kit_supervision::AskError;

/// How long a unary operation may take before it is answered with a timeout.
pub const WITHIN: Duration = Duration::from_secs(20);

/// Said by an operation that found out on the way that this node does not lead any more.
pub const NOT_LEADER: Code = Code::NotLeader;

/// Refuses values of the reserved keys that would silently be ignored.
pub(crate) fn check_reserved(metadata: &BTreeMap<String, String>) -> Result<(), Failure> {
    if direct::is_direct(metadata) {
        let message = format!("the metadata key {} is reserved", direct::DIRECT_KEY);
        return Err(failure(Code::Usage, message).hint("use the direct option of `pin.add`"));
    }
    if let Some(key) = [SPLIT_KEY, PART_KEY, layout::REMOVAL_KEY]
        .into_iter()
        .find(|key| metadata.contains_key(*key))
    {
        return Err(
            failure(Code::Usage, format!("the metadata key {key} is reserved")).hint("omit it")
        );
    }
    let layout = metadata.get(LAYOUT_KEY).filter(|value| *value != WHOLE);
    if let Some(Err(error)) = layout.map(|value| value.parse::<layout::Code>()) {
        return Err(failure(Code::Usage, format!("the metadata {LAYOUT_KEY} is invalid: {error}"))
            .hint("use whole, spread, or a code such as 4+2"));
    }
    network::check(metadata).map_err(|error| {
        failure(Code::Usage, error.to_string())
            .hint("correct the value, or omit it; `id` on a peer prints its addresses")
    })?;
    match metadata.get(DEPTH_KEY).filter(|value| !is_depth(value)) {
        None => Ok(()),
        Some(value) => {
            let message = format!("the metadata {DEPTH_KEY} has the invalid value {value:?}");
            Err(failure(Code::Usage, message).hint("use a depth from 0 to 255, all or none"))
        }
    }
}

/// Why a DAG can't be walked to its end.
pub(crate) fn walk_failure(error: &WalkError) -> Failure {
    let message = with_causes(error);
    match error {
        WalkError::Links { source } => links_failure(source, message),
        _ => failure(Code::Content, message),
    }
}

/// Refuses what no node could ever keep whole: nobody would know whether a copy is right, or what belongs
/// to it.
pub fn check_pinnable(cid: &Cid) -> Result<(), Failure> {
    check_followable(&cid.to_cid()).map_err(|error| links_failure(&error, with_causes(&error)))
}

fn links_failure(error: &LinksError, message: String) -> Failure {
    match error {
        LinksError::UnsupportedCodec { .. } => failure(Code::Codec, message).hint(FOLLOWED_CODECS),
        LinksError::Unverifiable(_) => failure(Code::Hash, message).hint(KNOWN),
        LinksError::DagPb { .. } | LinksError::Ipld { .. } => failure(Code::Content, message),
    }
}

const FOLLOWED_CODECS: &str = "the blocks it links to could not be pinned; links are followed in dag-pb, dag-cbor, \
     dag-json and dag-jose, and raw, cbor and json have none";

/// What to do when the store is full.
pub(crate) const DISK_FULL: &str = "unpin something, free disk space, or change storage.max or storage.reserve; nothing was pinned";

/// What to do when the disk takes nothing.
pub(crate) const DISK_FAILED: &str =
    "nothing was pinned; check the disk, and see `status` and the node's log for details";

pub(crate) fn lease_failure(error: &LeaseError) -> Failure {
    let (code, hint) =
        if error.is_full() { (Code::Full, DISK_FULL) } else { (Code::Store, DISK_FAILED) };
    failure(code, format!("the root can't be leased: {error}")).hint(hint)
}

pub fn commit_failure(error: CommitError) -> Failure {
    let is_full = match &error {
        CommitError::Refused(refusal) => return refusal_failure(refusal),
        CommitError::Stopping(_) => return stopping(),
        CommitError::Blocks(error) => is_full(error),
        CommitError::Log(error) => error.is_full(),
    };
    let (code, hint) = if is_full {
        (Code::Full, "nothing was changed; run `store.gc`, or free some disk space")
    } else {
        (Code::Store, "check the disk, and see the node's log")
    };
    failure(code, with_causes(&error)).hint(hint)
}

pub fn stopping() -> Failure {
    failure(Code::Busy, "the node is stopping".into())
}

pub fn not_pinned(cid: &Cid) -> Failure {
    failure(Code::NotFound, format!("{cid} is not pinned")).hint("`pin.ls` shows what is pinned")
}

pub fn nobody_leads(last: String) -> Failure {
    no_quorum(&SubmitError::NoLeader { within_ms: WITHIN.as_millis() as u64, last })
}

pub fn not_leader() -> Failure {
    failure(NOT_LEADER, "this node is no longer the leader".into())
}

/// A failure without a hint.
pub fn failure(code: Code, message: String) -> Failure {
    Failure::new(code, message)
}

pub fn no_cluster() -> Failure {
    failure(Code::NotRunning, "this node is not in a cluster".into()).hint(Step::Join.words())
}

pub fn busy(error: &AskError) -> Failure {
    failure(Code::Busy, error.to_string()).hint(if error.may_have_run() {
        "it may have taken effect; check that, or try again if a repetition does no harm"
    } else {
        "try again in a moment"
    })
}

pub(crate) const OVER_QUOTA: &str = "nothing was pinned; upload less at once, run `store.gc` to free unpinned \
    blocks, or ask an administrator to raise the quota";

pub fn put_failure(error: &PutError) -> Failure {
    let message = format!("can't store blocks: {error}");
    let code = put_code(error);
    let hint = match code {
        Code::Full => DISK_FULL,
        Code::Quota => OVER_QUOTA,
        _ => DISK_FAILED,
    };
    failure(code, message).hint(hint)
}

pub(crate) fn token_failure(invalid: Invalid) -> Failure {
    failure(Code::Unauthorised, invalid.to_string())
        .hint("an administrator creates a new one with `api.token.create`")
}
