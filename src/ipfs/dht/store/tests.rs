//! The store's validation, limits and expiry.

use super::*;
use crate::addr::Scope;
use crate::tests::Numbered;

fn store() -> Store {
    let filter = Filter { scope: Scope::Public, loopback_on_lan: false };
    let limits = Limits { provider_records: 8, value_records: 2, ..Limits::default() };
    Store::new(filter, limits, Arc::new(Numbered))
}

fn provide(store: &mut Store, key: u8, provider: PeerId) -> bool {
    let addresses = vec!["/ip4/10.0.0.1/tcp/1".parse().unwrap()];
    let key = RecordKey::new(&[key]);
    store.add_provider(ProviderRecord { key, provider, expires: None, addresses }).is_ok()
}

#[test]
fn only_valid_and_newer_values_are_stored() {
    let mut store = store();
    let mut put = |key: &str, value: &[u8]| {
        store.put(Record::new(key.as_bytes().to_vec(), value.to_vec())).is_ok()
    };
    assert!(put("/ipns/a", &[2]) && put("/ipns/a", &[2]) && put("/ipns/a", &[3]));
    assert!(!put("/ipns/a", &[1]) && !put("/ipns/b", &[]) && !put("/other/a", &[1]));
    assert!(put("/pk/b", &[1]) && put("/pk/c", &[1]));
    assert_eq!(store.values.len(), 2);
}

#[test]
fn provider_records_are_limited_filtered_and_expire() {
    let (mut store, peer) = (store(), PeerId::random());
    let accepted = [0, 1, 2, 1].map(|key| provide(&mut store, key, peer));
    assert_eq!(accepted, [true, true, false, true]);
    assert_eq!((0..10).filter(|_| provide(&mut store, 9, PeerId::random())).count(), 6);
    assert!(store.providers(&RecordKey::new(&[0_u8]))[0].addresses.is_empty());
    store.expire(Instant::now() + TTL);
    assert_eq!((store.keys.len(), store.providers.len(), store.provider_records), (0, 0, 0));
}
