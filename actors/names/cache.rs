//! The results of DHT lookups, so that a name is looked up once per TTL.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::Instant;

/// With records of up to 10 KiB, this limits the cache to 10 MiB.
const NAMES_MAX: usize = 1024;

/// Records with a huge TTL would otherwise never be evicted.
const TTL_MAX: Duration = Duration::from_secs(3600);

/// The result of one name's last lookup.
#[derive(Clone)]
pub(crate) struct Entry {
    /// `None` if the DHT had none, and only a stored record exists.
    pub record: Option<Bytes>,
    /// After this the entry only keeps an older record from replacing it.
    pub fresh_until: Instant,
}

#[derive(Default)]
pub(crate) struct Cache(BTreeMap<String, Entry>);

impl Cache {
    pub(crate) fn get(&self, name: &str) -> Option<Entry> {
        self.0.get(name).cloned()
    }

    /// A full cache evicts the entry that becomes stale first.
    pub(crate) fn put(&mut self, name: String, record: Option<Bytes>, ttl: Duration, now: Instant) {
        if self.0.len() >= NAMES_MAX && !self.0.contains_key(&name) {
            let stalest = self.0.iter().min_by_key(|(_, entry)| entry.fresh_until);
            if let Some(stalest) = stalest.map(|(name, _)| name.clone()) {
                self.0.remove(&stalest);
            }
        }
        self.0.insert(name, Entry { record, fresh_until: now + ttl.min(TTL_MAX) });
    }
}
