//! A pin as a register: the value is a metadata entry of the cluster's claim on an inline CID.
//!
//! A worker can become a leecher during a request, and then acts on a claim of its own. So a response counts only if it
//! shows the cluster's claim.

use std::collections::BTreeMap;

use ipfs_kit_actors::api::{self, Failure, Node};
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{
    CidRequest, ClaimLs, ClaimLsRequest, PinAdd, PinAddRequest, PinInfo, PinStatus,
};

use crate::linearizability::Key;

const METADATA_KEY: &str = "value";

/// A raw CIDv1 with the identity hash, so that any holder has its content.
pub(super) fn root(key: Key) -> Cid {
    Cid::from_bytes(&[0x01, 0x55, 0x00, 2, b'r', key]).expect("it is a CID")
}

/// After any failure, the write may still take effect.
pub(super) async fn write(node: &dyn Node, key: Key, value: String) -> Result<(), Failure> {
    let request = PinAddRequest {
        name: "register".to_owned(),
        metadata: [(METADATA_KEY.to_owned(), value.clone())].into(),
        ..PinAddRequest::of(root(key))
    };
    let pin = api::run::<PinAdd>(node, request).await?;
    if value_of_pin(&pin)? == value {
        return Ok(());
    }
    Err(Failure::new(Code::Conflict, "the value was overwritten, or went to a leecher's claim"))
}

/// Reads with `pin.status`, which the leader serves.
pub(super) async fn read_status(node: &dyn Node, key: Key) -> Result<Option<String>, Failure> {
    // The code is also used for unknown members.
    let is_unpinned = |failure: &Failure| {
        failure.code == Code::NotFound && failure.message.contains(&root(key).to_string())
    };
    match api::run::<PinStatus>(node, CidRequest { cid: root(key) }).await {
        Ok(pin) => value_of_pin(&pin).map(Some),
        Err(failure) if is_unpinned(&failure) => Ok(None),
        Err(failure) => Err(failure),
    }
}

/// Reads with `claim.ls`, which any master serves. An empty list does not say whose it is, so it is no result.
pub(super) async fn read_claim(node: &dyn Node, key: Key) -> Result<String, Failure> {
    let request = ClaimLsRequest { cids: vec![root(key)], ..ClaimLsRequest::default() };
    let claims = api::run::<ClaimLs>(node, request).await?.items;
    let own = claims.iter().find(|own| own.claim.owner == Owner::Cluster).ok_or_else(not_shown)?;
    Ok(value_in(&own.metadata))
}

/// A pin has the metadata of its oldest claim.
fn value_of_pin(pin: &PinInfo) -> Result<String, Failure> {
    match pin.claims.first() {
        Some(oldest) if oldest.owner == Owner::Cluster => Ok(value_in(&pin.metadata)),
        _ => Err(not_shown()),
    }
}

/// A missing entry becomes the empty value, which the checker reports as never written.
fn value_in(metadata: &BTreeMap<String, String>) -> String {
    metadata.get(METADATA_KEY).cloned().unwrap_or_default()
}

fn not_shown() -> Failure {
    Failure::new(Code::NotFound, "the response does not show the cluster's claim")
}
