//! The format, what it detects, and the keys in the credentials.

use super::EncryptionError::{Altered, Foreign, MissingKey, Short};
use super::*;
use crate::credentials::{Credentials, ENCRYPTION_KEY, parse};

pub(crate) const KEY: &str =
    "54c4aa76d423e604-000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f";
pub(crate) const OTHER_KEY: &str =
    "8e56857a7e2864a1-0707070707070707070707070707070707070707070707070707070707070707";
const NAME: &str = "cold-0000000000000000.enc/packs/1.car";

pub(crate) fn keyring(keys: &str) -> Keyring {
    Keyring::of(&Credentials::of(&[(ENCRYPTION_KEY, keys)])).unwrap()
}

pub(crate) fn id(key: &str) -> KeyId {
    key[..16].parse().unwrap()
}

pub(crate) fn content(bytes: usize) -> Bytes {
    (0..bytes).map(|at| (at % 251) as u8).collect()
}

fn encrypted(bytes: usize) -> Bytes {
    keyring(KEY).encrypt(id(KEY), NAME, &content(bytes)).unwrap()
}

fn decrypted(stored: &[u8]) -> Result<Bytes, EncryptionError> {
    keyring(KEY).decrypt(NAME, Bytes::copy_from_slice(stored))
}

/// As a server answers a range request.
fn read(stored: &[u8], range: Range<usize>) -> Result<Bytes, EncryptionError> {
    let range = range.start as u64..range.end as u64;
    let frames = stored_range(&range);
    let frames = &stored[frames.start as usize..stored.len().min(frames.end as usize)];
    keyring(KEY).decrypt_range(NAME, frames.into(), stored.len() as u64, range)
}

/// Python's `cryptography` computed these from the format's description. They never change.
#[test]
fn the_format_keeps_its_bytes() {
    let encrypt = |plain: &[u8]| keyring(KEY).encrypt_with(id(KEY), &[9; 32], NAME, plain).unwrap();
    let golden = hex::decode(concat!(
        "494b450154c4aa76d423e6040909090909090909090909090909090909090909090909090909090909090909",
        "19248d704f83ed774aca12f90c36c461a3158bda38"
    ));
    let golden = golden.unwrap();
    assert_eq!(encrypt(b"hello"), golden);
    assert_eq!(decrypted(&golden).unwrap(), "hello");
    let three_frames = encrypt(&content(2 * PLAIN_BYTES + 1));
    assert_eq!(
        hex::encode(ring::digest::digest(&ring::digest::SHA256, &three_frames)),
        "235b767b55dcc1709ee2c5c40ff4e00e99de19b6ed62e97ae30f0bea8302476f"
    );
}

#[test]
fn ranges_are_exact_at_every_boundary() {
    let edges = (0..=3)
        .flat_map(|frames| [0, 1, 2].map(|at| (frames * PLAIN_BYTES + at).saturating_sub(1)));
    for size in edges.clone() {
        let (plain, stored) = (content(size), encrypted(size));
        assert_eq!(plain_bytes(stored.len() as u64), size as u64);
        assert!(decrypted(&stored).unwrap() == plain, "{size}");
        for start in edges.clone().filter(|start| *start < size) {
            for end in edges.clone().filter(|end| *end > start) {
                let expected = if end <= size { Ok(plain.slice(start..end)) } else { Err(Short) };
                assert!(read(&stored, start..end) == expected, "{start}..{end} of {size}");
            }
        }
    }
}

#[test]
fn every_altered_byte_is_detected() {
    let stored = encrypted(PLAIN_BYTES + 9);
    for at in (0..HEADER_BYTES + 9).chain(FRAME_BYTES - TAG_BYTES - 9..stored.len()) {
        let mut altered = stored.to_vec();
        altered[at] ^= 1;
        assert!(decrypted(&altered).is_err(), "byte {at}");
        // The other frame stays readable.
        assert_eq!(read(&altered, 0..1).is_ok(), at >= FRAME_BYTES, "byte {at}");
    }
}

#[test]
fn a_cut_or_extended_object_is_detected() {
    let stored = encrypted(2 * PLAIN_BYTES);
    for frames in [0, FRAME_BYTES] {
        for more in [0, 1, HEADER_BYTES, HEADER_BYTES + TAG_BYTES, FRAME_BYTES - 1] {
            assert!(decrypted(&stored[..frames + more]).is_err(), "{frames} + {more}");
        }
    }
    assert_eq!(read(&stored[..FRAME_BYTES], 0..1), Err(Altered));
    assert_eq!(decrypted(&[&stored[..], &[0]].concat()), Err(Altered));
}

#[test]
fn frames_cannot_be_reordered_or_taken_from_another_upload() {
    let (stored, again) = (encrypted(3 * PLAIN_BYTES), encrypted(3 * PLAIN_BYTES));
    let [first, second, third] = [0, 1, 2].map(|at| &stored[at * FRAME_BYTES..][..FRAME_BYTES]);
    assert!(decrypted(&[first, second, third].concat()).is_ok());
    let foreign = &again[FRAME_BYTES..][..FRAME_BYTES];
    for frames in [&[second, first, third][..], &[first, third], &[first, foreign, third]] {
        assert_eq!(decrypted(&frames.concat()), Err(Altered));
    }
}

#[test]
fn an_object_has_one_name_and_one_key() {
    let stored = encrypted(100);
    for name in ["cold-0000000000000000.enc/packs/2.car", "cold-0000000000000001.enc/packs/1.car"] {
        assert_eq!(keyring(KEY).decrypt(name, stored.clone()), Err(Altered));
    }
    assert_eq!(keyring(OTHER_KEY).decrypt(NAME, stored.clone()), Err(MissingKey(id(KEY))));
    assert_eq!(keyring(&format!("{OTHER_KEY}, {KEY}")).decrypt(NAME, stored), Ok(content(100)));
    assert_eq!(decrypted(&content(100)), Err(Foreign));
}

#[test]
fn keys_may_repeat_and_a_mistyped_one_is_refused_without_being_shown() {
    let (new, new_id) = generate_key();
    let text =
        format!("[a]\nencryption_key = {new} # new\nEncryption-Key = \"{KEY},{OTHER_KEY}\"\n");
    let keys = Keyring::of(&parse(&text, "a").unwrap()).unwrap();
    assert_eq!(keys.ids(), [new_id, id(KEY), id(OTHER_KEY)]);
    assert_ne!(generate_key().0, new);
    assert!(parse(&format!("[a]\nencryption_keys = {KEY}"), "a").is_err());
    for wrong in [&KEY[..80], &KEY[17..], &format!("{}0", &KEY[..80]), &[KEY; 65].join(",")] {
        let error = Keyring::of(&Credentials::of(&[(ENCRYPTION_KEY, wrong)])).err().unwrap();
        assert_eq!(error.fault, RemoteFault::Credentials);
        assert!(!error.reason.contains(&KEY[20..40]), "{error}");
    }
}
