//! Lookups on the IPFS network for unauthenticated clients: few at once, and one for all requests with the same key.
//! Sharing also keeps routers that list each other from forwarding a request forever.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{self, BoxFuture, WeakShared};
use ipfs_kit_interface::Failure;
use ipfs_kit_interface::shared::Shared;
use ipfs_kit_model::error_code::Code;

/// Lookups of one kind at once. The node's own reads need the rest of the DHT's query slots.
pub const LOOKUPS_MAX: usize = 8;

type Lookup<T> = BoxFuture<'static, Result<T, Failure>>;

/// The lookups of one kind. Each is cancelled when no request waits for it.
pub struct Lookups<T>(Shared<BTreeMap<Vec<u8>, WeakShared<Lookup<T>>>>);

impl<T> Default for Lookups<T> {
    fn default() -> Self {
        Self(Shared::new(BTreeMap::new()))
    }
}

impl<T: Clone + Send + Sync + 'static> Lookups<T> {
    /// The result of the lookup in progress for `key`, or else of `lookup`.
    pub async fn run(
        &self,
        key: Vec<u8>,
        within: Duration,
        lookup: Lookup<T>,
    ) -> Result<T, Failure> {
        let joined = self.join(key, lookup);
        let joined = joined.ok_or_else(|| Failure::new(Code::Busy, "too many lookups"))?;
        let found = tokio::time::timeout(within, joined).await;
        found.map_err(|_| Failure::new(Code::Timeout, "the lookup took too long"))?
    }

    fn join(&self, key: Vec<u8>, lookup: Lookup<T>) -> Option<future::Shared<Lookup<T>>> {
        self.0.write(|running| {
            running.retain(|_, lookup| lookup.upgrade().is_some());
            if let Some(joined) = running.get(&key).and_then(WeakShared::upgrade) {
                return Some(joined);
            }
            if running.len() >= LOOKUPS_MAX {
                return None;
            }
            let started = lookup.shared();
            running.insert(key, started.downgrade()?);
            Some(started)
        })
    }
}
