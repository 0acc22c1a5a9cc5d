//! The constants are what Kubo 0.40.1 prints and exports for the seed of 32 ones.

use data_encoding::HEXLOWER;

use super::*;

const NAME: &str = "k51qzi5uqu5djmw2yvf8kk5cdjc1ddc00o4d5sjwi6f79xzcay9j3gkddw5uu4";
const PROTOBUF: &str = "080112400101010101010101010101010101010101010101010101010101010101010101\
                        8a88e3dd7409f195fd52db2d3cba5d72ca6709bf1d94121bf3748801b40f6f5c";
const PEM_BODY: &str = "MC4CAQAwBQYDK2VwBCIEIAEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEB";

fn key() -> PrivateKey {
    PrivateKey::from_seed([1; 32]).unwrap()
}

fn record() -> Record {
    let value = b"/ipfs/bafkqaaa".to_vec();
    Record { value, sequence: 7, ttl_ms: 60_000, expires_ms: 4_102_444_800_123 }
}

#[test]
fn keys_are_written_and_read_as_kubo_does() {
    let pem = format!("{PEM_BEGIN}\n{PEM_BODY}\n{PEM_END}\n");
    assert_eq!(HEXLOWER.encode(&key().to_protobuf()), PROTOBUF);
    assert_eq!(key().to_pem(), pem);
    let with_crlf = pem.replace('\n', "\r\n");
    for encoded in [key().to_protobuf(), pem.into_bytes(), with_crlf.into_bytes()] {
        assert_eq!(PrivateKey::decode(&encoded).unwrap().name().to_string(), NAME);
    }
}

#[test]
fn a_damaged_key_or_one_of_another_type_is_rejected() {
    let whole = key().to_protobuf();
    let changed = |at: usize, byte: u8| {
        let mut changed = whole.clone();
        changed[at] = byte;
        PrivateKey::decode(&changed).err()
    };
    assert_eq!(changed(1, 0), Some(KeyError::KeyType));
    assert_eq!(changed(10, 2), Some(KeyError::Mismatch));
    for len in 0..whole.len() {
        assert_eq!(PrivateKey::decode(&whole[..len]).err(), Some(KeyError::Malformed), "{len}");
    }
}

#[test]
fn a_signed_record_verifies_and_has_the_version_1_fields() {
    let encoded = key().sign(&record()).unwrap();
    assert_eq!(Record::verified(&key().name(), &encoded), Ok(record()));
    let message = Message::decode(&encoded, "record").unwrap();
    let signature = key().signature(b"/ipfs/bafkqaaa2100-01-01T00:00:00.123ZEOL").unwrap();
    assert_eq!(message.bytes[2], signature);
}

#[test]
fn a_record_that_cannot_be_encoded_is_an_error() {
    for wrong in [
        Record { value: vec![b'a'; MAX_RECORD_LEN_BYTES / 2], ..record() },
        Record { ttl_ms: u64::MAX, ..record() },
        Record { expires_ms: EXPIRES_MS_END, ..record() },
    ] {
        assert!(key().sign(&wrong).is_err());
    }
}
