//! What the caller supplies: record validation and delegated routing.

use std::cmp::Ordering;

use futures_util::future::BoxFuture;
use ipfs_kit_content::cid::Cid;

use crate::addr::PeerAddr;

/// Validates DHT records. Keys are `/ipns/` or `/pk/` followed by a binary peer ID; other namespaces are rejected
/// before this is called. It runs on the driver, so it must not block.
pub trait Validator: Send + Sync + 'static {
    /// Checks the signature and the expiry of a record.
    ///
    /// # Errors
    /// The reason why the record is invalid.
    fn validate(&self, key: &[u8], value: &[u8]) -> Result<(), String>;

    /// Orders two valid records of one key. The greater one replaces the other.
    fn compare(&self, key: &[u8], a: &[u8], b: &[u8]) -> Ordering;
}

/// A source of providers that is asked concurrently with the DHT, such as a `/routing/v1` server.
pub trait Router: Send + Sync + 'static {
    /// The providers of `cid`; none on failure. The future is dropped when the search is cancelled or times out.
    fn find_providers(&self, cid: Cid) -> BoxFuture<'static, Vec<PeerAddr>>;

    /// Whether a server on a private address has just named this provider, whose names may then lead to such addresses.
    fn is_private(&self, _provider: &PeerAddr) -> bool {
        false
    }
}
