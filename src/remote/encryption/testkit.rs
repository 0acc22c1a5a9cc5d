//! Encrypted objects under changes, for fuzzing.

use super::{Keyring, SALT_BYTES, plain_bytes, stored_range};
use crate::credentials::{Credentials, ENCRYPTION_KEY};

const KEY: &str =
    "54c4aa76d423e604-000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f";

/// Encrypts `size` bytes, cuts `cut` bytes off the object, and writes `patch` over it from `at`. No range then reads
/// as other bytes, and the whole object reads exactly if it is unchanged.
pub fn changed_object([size, cut, at, start, len]: [usize; 5], patch: &[u8]) {
    let keys = Keyring::of(&Credentials::of(&[(ENCRYPTION_KEY, KEY)])).expect("a valid key");
    let plain = Vec::from_iter((0..size).map(|at| at as u8));
    let intact = keys.encrypt_with(keys.ids()[0], &[0; SALT_BYTES], "a", &plain).expect("its key");
    let mut stored = intact[..intact.len().saturating_sub(cut)].to_vec();
    stored.iter_mut().skip(at).zip(patch).for_each(|(byte, new)| *byte = *new);
    let stored_bytes = stored.len() as u64;
    let read = |range| {
        let frames = stored_range(&range);
        let frames = stored.get(frames.start as usize..stored.len().min(frames.end as usize))?;
        keys.decrypt_range("a", frames.into(), stored_bytes, range).ok()
    };
    assert_eq!(read(0..plain_bytes(stored_bytes).max(1)).is_some(), stored == intact && size > 0);
    let expected = plain.get(start..=start + len);
    match read(start as u64..(start + len) as u64 + 1) {
        Some(bytes) => assert_eq!(Some(&bytes[..]), expected),
        None => assert!(stored != intact || expected.is_none()),
    }
}
