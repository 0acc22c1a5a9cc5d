//! The records that one DHT stores, in memory. They are validated on the way in, limited in number, and expire.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::iter::{Empty, empty};
use std::sync::Arc;
use std::time::Duration;

use libp2p::kad::store::{self, RecordStore};
use libp2p::kad::{ProviderRecord, Record, RecordKey};
use libp2p::{Multiaddr, PeerId};
use tokio::time::Instant;

use crate::addr::Filter;
use crate::config::Limits;
use crate::ports::Validator;

#[cfg(test)]
mod tests;

/// Kubo resets the stream when it gets a longer provider key.
pub(crate) const MAX_KEY_BYTES: usize = 80;
/// The limit of an IPNS record.
const MAX_VALUE_BYTES: usize = 10 << 10;
const MAX_PROVIDERS_PER_KEY: usize = 20;
/// Distinct providers. Their addresses take much more memory than a record.
const MAX_PROVIDERS: usize = 16_384;
const TTL: Duration = Duration::from_secs(48 * 3600);

/// Checks the namespace and the sizes, and then asks the validator.
pub(crate) fn validate(validator: &dyn Validator, key: &[u8], value: &[u8]) -> Result<(), String> {
    let name = key.strip_prefix(b"/ipns/").or_else(|| key.strip_prefix(b"/pk/"));
    if name.is_none_or(|name| name.len() > MAX_KEY_BYTES) {
        return Err("the key is not /ipns/ or /pk/ followed by a peer ID".to_owned());
    }
    if value.len() > MAX_VALUE_BYTES {
        return Err(format!("it has {} bytes, more than {MAX_VALUE_BYTES}", value.len()));
    }
    validator.validate(key, value)
}

/// Addresses are stored once per provider, because one provider announces many keys.
#[derive(Default)]
struct Provider {
    addrs: Vec<Multiaddr>,
    records: usize,
}

pub(crate) struct Store {
    filter: Filter,
    limits: Limits,
    validator: Arc<dyn Validator>,
    /// Each value with its expiry.
    values: BTreeMap<Vec<u8>, (Vec<u8>, Instant)>,
    /// The providers of each key with their expiry, soonest first.
    keys: BTreeMap<Vec<u8>, Vec<(PeerId, Instant)>>,
    providers: BTreeMap<PeerId, Provider>,
    provider_records: usize,
}

impl Store {
    pub(crate) fn new(filter: Filter, limits: Limits, validator: Arc<dyn Validator>) -> Self {
        let (values, keys, providers) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        Self { filter, limits, validator, values, keys, providers, provider_records: 0 }
    }

    /// Frees expired records. Reads skip them in any case.
    pub(crate) fn expire(&mut self, now: Instant) {
        self.values.retain(|_, (_, expires)| *expires > now);
        let mut expired = Vec::new();
        self.keys.retain(|_, records| {
            let count = records.partition_point(|(_, expires)| *expires <= now);
            expired.extend(records.drain(..count).map(|(peer, _)| peer));
            !records.is_empty()
        });
        for peer in expired {
            self.release(peer);
        }
    }

    fn release(&mut self, peer: PeerId) {
        let Some(provider) = self.providers.get_mut(&peer) else { return };
        self.provider_records -= 1;
        provider.records -= 1;
        if provider.records == 0 {
            self.providers.remove(&peer);
        }
    }

    fn has_space_for(&self, peer: &PeerId) -> bool {
        self.provider_records < self.limits.provider_records
            && match self.providers.get(peer) {
                Some(provider) => provider.records < self.limits.provider_records / 4,
                None => self.providers.len() < MAX_PROVIDERS,
            }
    }
}

/// The trait has no error for an invalid or outdated record. Any error makes Kademlia reject the request.
const REJECTED: store::Error = store::Error::ValueTooLarge;

impl RecordStore for Store {
    // Kademlia's republishing jobs are off, and nothing else iterates.
    type RecordsIter<'a> = Empty<Cow<'a, Record>>;
    type ProvidedIter<'a> = Empty<Cow<'a, ProviderRecord>>;

    fn get(&self, key: &RecordKey) -> Option<Cow<'_, Record>> {
        let (value, expires) = self.values.get(&key.to_vec())?;
        (*expires > Instant::now()).then(|| Cow::Owned(Record::new(key.clone(), value.clone())))
    }

    fn put(&mut self, record: Record) -> store::Result<()> {
        let (key, value) = (record.key.to_vec(), record.value);
        validate(&*self.validator, &key, &value).map_err(|_| REJECTED)?;
        if let Some((old, _)) = self.values.get(&key) {
            let is_old_valid = self.validator.validate(&key, old).is_ok();
            if is_old_valid && self.validator.compare(&key, &value, old).is_lt() {
                return Err(REJECTED);
            }
        } else if self.values.len() >= self.limits.value_records {
            // Evicting, rather than refusing, lets the node publish its own records when the store is full.
            let oldest = self.values.iter().min_by_key(|(_, (_, expires))| *expires);
            if let Some(oldest) = oldest.map(|(key, _)| key.clone()) {
                self.values.remove(&oldest);
            }
        }
        self.values.insert(key, (value, Instant::now() + TTL));
        Ok(())
    }

    fn remove(&mut self, key: &RecordKey) {
        self.values.remove(&key.to_vec());
    }

    fn records(&self) -> Self::RecordsIter<'_> {
        empty()
    }

    fn add_provider(&mut self, record: ProviderRecord) -> store::Result<()> {
        let (key, peer) = (record.key.to_vec(), record.provider);
        if key.is_empty() || key.len() > MAX_KEY_BYTES {
            return Err(REJECTED);
        }
        // A renewal frees the space that it needs.
        self.remove_provider(&record.key, &peer);
        if !self.has_space_for(&peer) {
            return Err(store::Error::MaxProvidedKeys);
        }
        let provider = self.providers.entry(peer).or_default();
        provider.addrs = self.filter.apply(&record.addresses);
        provider.records += 1;
        self.provider_records += 1;
        let records = self.keys.entry(key).or_insert_with(|| Vec::with_capacity(1));
        records.push((peer, Instant::now() + TTL));
        if records.len() > MAX_PROVIDERS_PER_KEY {
            let (oldest, _) = records.remove(0);
            self.release(oldest);
        }
        Ok(())
    }

    fn providers(&self, key: &RecordKey) -> Vec<ProviderRecord> {
        let now = Instant::now();
        let records = self.keys.get(&key.to_vec()).into_iter().flatten();
        records
            .filter(|(_, expires)| *expires > now)
            .filter_map(|(peer, _)| {
                let addresses = self.providers.get(peer)?.addrs.clone();
                Some(ProviderRecord { key: key.clone(), provider: *peer, expires: None, addresses })
            })
            .collect()
    }

    fn provided(&self) -> Self::ProvidedIter<'_> {
        empty()
    }

    fn remove_provider(&mut self, key: &RecordKey, peer: &PeerId) {
        let key = key.to_vec();
        let Some(records) = self.keys.get_mut(&key) else { return };
        let Some(at) = records.iter().position(|(provider, _)| provider == peer) else { return };
        records.remove(at);
        if records.is_empty() {
            self.keys.remove(&key);
        }
        self.release(*peer);
    }
}
