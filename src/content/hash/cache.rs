//! Digests that a thread has computed before. The simulator's nodes verify the same blocks many times, and comparing
//! all bytes is some twenty times faster than hashing them. Only a thread that asks for it has this cache.

use std::cell::RefCell;
use std::collections::BTreeMap;

/// Shorter data is hashed faster than it is looked up.
const LEN_BYTES_MIN: usize = 512;
/// When the cache holds more, it is emptied.
const BYTES_MAX: usize = 128 << 20;

/// The length, and the first and last bytes.
type Key = (usize, [u8; 16], [u8; 16]);

#[derive(Default)]
struct Cache {
    digests: BTreeMap<Key, (Box<[u8]>, [u8; 32])>,
    bytes: usize,
}

std::thread_local! {
    static CACHE: RefCell<Option<Cache>> = const { RefCell::new(None) };
}

/// Gives this thread an empty cache.
pub fn enable() {
    CACHE.set(Some(Cache::default()));
}

/// The result of `hash`, which is called unless exactly these bytes are in the cache.
pub(super) fn digest(data: &[u8], hash: impl FnOnce(&[u8]) -> [u8; 32]) -> [u8; 32] {
    CACHE.with_borrow_mut(|cache| {
        let cache = cache.as_mut().filter(|_| data.len() >= LEN_BYTES_MIN);
        let (Some(cache), Some(first), Some(last)) = (cache, data.first_chunk(), data.last_chunk())
        else {
            return hash(data);
        };
        let key = (data.len(), *first, *last);
        if let Some((_, digest)) = cache.digests.get(&key).filter(|(known, _)| **known == *data) {
            return *digest;
        }
        if cache.bytes > BYTES_MAX {
            *cache = Cache::default();
        }
        let digest = hash(data);
        cache.bytes += data.len();
        cache.digests.insert(key, (data.into(), digest));
        digest
    })
}

#[cfg(test)]
mod tests;
