//! Records that are signed here. `tests/peers/compare.sh` checks Kubo's, with RSA keys too.

use ring::signature::{Ed25519KeyPair, KeyPair};

use super::*;
use crate::protobuf::{put_bytes, put_number};

const VALUE: &[u8] = b"/ipfs/bafkqaaa";
const VALIDITY: &[u8] = b"2100-01-01T00:00:00.123456789Z";

fn signer(seed: u8) -> (Ed25519KeyPair, Name, Vec<u8>) {
    let pair = Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).unwrap();
    let mut key = Vec::new();
    put_number(&mut key, 1, 1);
    put_bytes(&mut key, 2, pair.public_key().as_ref());
    (pair, Name(Multihash::wrap(IDENTITY, &key).unwrap()), key)
}

fn signed(pair: &Ed25519KeyPair) -> Vec<u8> {
    signed_with(pair, VALUE, VALIDITY)
}

fn signed_with(pair: &Ed25519KeyPair, value: &[u8], validity: &[u8]) -> Vec<u8> {
    let fields = [
        ("Value", Ipld::Bytes(value.into())),
        ("Validity", Ipld::Bytes(validity.into())),
        ("ValidityType", Ipld::Integer(0)),
        ("Sequence", Ipld::Integer(7)),
        ("TTL", Ipld::Integer(60_000_000_000)),
    ];
    let data = Ipld::Map(fields.map(|(key, value)| (key.to_owned(), value)).into());
    let data = ipld::encode(Codec::DagCbor, &data).unwrap();
    let mut record = Vec::new();
    put_bytes(&mut record, 8, pair.sign(&[SIGNED_PREFIX, &data].concat()).as_ref());
    put_bytes(&mut record, 9, &data);
    record
}

#[test]
fn a_record_is_accepted_whole_and_refused_with_any_bit_changed() {
    let (pair, name, _) = signer(1);
    let record = signed(&pair);
    let read =
        Record { value: VALUE.into(), sequence: 7, ttl_ms: 60_000, expires_ms: 4_102_444_800_123 };
    assert_eq!(Record::verified(&name, &record), Ok(read));
    for at in 0..record.len() * 8 {
        let mut changed = record.clone();
        changed[at / 8] ^= 1 << (at % 8);
        assert!(Record::verified(&name, &changed).is_err(), "bit {at}");
    }
}

#[test]
fn a_record_of_another_key_is_refused_also_if_it_carries_that_key() {
    let ((_, name, _), (other, _, key)) = (signer(1), signer(2));
    let mut record = signed(&other);
    assert_eq!(Record::verified(&name, &record), Err(RecordError::Signature));
    put_bytes(&mut record, 7, &key);
    assert_eq!(Record::verified(&name, &record), Err(RecordError::WrongKey));
}

#[test]
fn unsigned_fields_must_agree_with_the_signed_ones() {
    let (pair, name, _) = signer(1);
    for (value, is_valid) in [(VALUE, true), (&b"/ipfs/bafkqaalb"[..], false)] {
        let mut record = signed(&pair);
        put_bytes(&mut record, 1, value);
        put_bytes(&mut record, 4, VALIDITY);
        put_number(&mut record, 5, 7);
        put_number(&mut record, 6, 60_000_000_000);
        assert_eq!(Record::verified(&name, &record).is_ok(), is_valid);
    }
    assert_eq!(Record::decode(&[0; MAX_RECORD_LEN_BYTES + 1]), Err(RecordError::TooLarge));
}

#[test]
fn every_spelling_of_a_name_is_the_same_name() {
    let (_, name, _) = signer(1);
    for text in
        [name.to_string(), name.cid().to_string(), Base::Base58Btc.encode(name.0.to_bytes())]
    {
        assert_eq!(Name::parse(&text), Some(name), "{text}");
    }
    assert_eq!([Name::parse("bafkqaaa"), Name::parse("example.com")], [None, None]);
}

#[test]
fn a_time_may_have_an_offset_and_a_value_may_be_a_binary_cid() {
    let (pair, name, _) = signer(1);
    for validity in [b"2100-01-01T02:00:00.123+02:00", b"2099-12-31T20:30:00.123-03:30"] {
        let record = Record::verified(&name, &signed_with(&pair, &[1, 0x55, 0, 0], validity));
        assert_eq!(record.unwrap(), Record::verified(&name, &signed(&pair)).unwrap());
    }
}
