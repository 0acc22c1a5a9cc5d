//! The codec against bytes that Google's protobuf library produced from the protocol's schema, and its limits.

use ipfs_kit_content::cid::{Hash, cid_v1_raw, hashed_cid};

use ipfs_kit_content::limits::MAX_BLOCK_LEN_BYTES;

use super::*;

/// SHA2-256 of "hello". It replaces each `#` in a vector.
const DIGEST: &str = "2cf24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824";

fn hex(text: &str) -> Bytes {
    let text = text.replace('#', DIGEST).replace(' ', "");
    let byte = |at: usize| u8::from_str_radix(&text[at..at + 2], 16).unwrap();
    (0..text.len()).step_by(2).map(byte).collect()
}

fn hello() -> Bytes {
    Bytes::from_static(b"hello")
}

fn cids() -> (Cid, Cid) {
    let raw = cid_v1_raw(b"hello");
    (raw, Cid::new_v0(*raw.hash()).unwrap())
}

fn frame(message: &Message, version: Version) -> Bytes {
    message.encode(version).into_iter().flatten().collect()
}

/// Encodes and decodes again.
fn transmit(message: &Message) -> Result<Message, DecodeError> {
    let frame = frame(message, Version::V1_2);
    let len = Fields::new(&frame).varint().unwrap() as usize;
    Message::decode(&frame.slice(frame.len() - len..))
}

fn with_blocks(blocks: Vec<Payload>) -> Message {
    Message { blocks, ..Message::default() }
}

#[test]
fn a_wantlist_has_the_reference_encoding() {
    let (raw, v0) = cids();
    let entries = vec![
        Entry { cid: raw, action: Action::WantHave, priority: i32::MAX, send_dont_have: true },
        Entry { cid: v0, action: Action::WantBlock, priority: -1, send_dont_have: false },
        Entry { cid: raw, action: Action::Cancel, priority: 0, send_dont_have: false },
    ];
    let message = Message { entries, full: true, ..Message::default() };
    let rest = "0a2f 0a221220# 10ffffffffffffffffff01 0a28 0a2401551220# 1801 1001";
    let new = hex(&format!("9201 0a8f01 0a30 0a2401551220# 10ffffffff07 2001 2801 {rest}"));
    let old = hex(&format!("8e01 0a8b01 0a2c 0a2401551220# 10ffffffff07 {rest}"));
    assert_eq!(frame(&message, Version::V1_2), new);
    assert_eq!(frame(&message, Version::V1_1), old);
    assert_eq!(frame(&message, Version::V1_0), old);
    assert_eq!(Message::decode(&new.slice(2..)), Ok(message));
    assert_eq!(Message::decode(&old.slice(2..)).unwrap().entries[0].action, Action::WantBlock);
}

#[test]
fn blocks_and_presences_have_the_reference_encoding() {
    let (raw, v0) = cids();
    let message = Message {
        presences: vec![Presence { cid: raw, has: true }, Presence { cid: v0, has: false }],
        ..with_blocks(vec![Payload::new(&raw, hello()), Payload::new(&v0, hello())])
    };
    let blocks = "1a0d 0a0401551220 120568656c6c6f 1a0d 0a0400701220 120568656c6c6f";
    let new = hex(&format!("6e {blocks} 2226 0a2401551220# 2226 0a221220# 1001"));
    let bare = hex("0e 120568656c6c6f 120568656c6c6f");
    assert_eq!(frame(&message, Version::V1_2), new);
    assert_eq!(frame(&message, Version::V1_1), hex(&format!("1e {blocks}")));
    assert_eq!(frame(&message, Version::V1_0), bare);
    assert_eq!((message.blocks[0].cid(), message.blocks[1].cid()), (Ok(raw), Ok(v0)));
    assert_eq!(Message::decode(&new.slice(1..)), Ok(message));
    assert_eq!(Message::decode(&bare.slice(1..)).unwrap().blocks[0].cid(), Ok(v0));
}

#[test]
fn an_empty_block_has_no_data_field_and_pending_bytes_are_ignored() {
    let message = Message::decode(&hex("1a06 0a0401551220 28ac02")).unwrap();
    assert_eq!(message.blocks[0].cid(), Ok(cid_v1_raw(b"")));
}

#[test]
fn the_prefix_selects_the_hash_function() {
    let cid = hashed_cid(Codec::DagCbor, Hash::Blake2b(32), b"hello");
    let message = transmit(&with_blocks(vec![Payload::new(&cid, hello())])).unwrap();
    assert_eq!(message.blocks[0].cid(), Ok(cid));
    // Version 2, an unknown function, a digest of 4 bytes, and a CIDv0 with SHA-1.
    for prefix in ["02551220", "01557f20", "01551204", "00701114"] {
        let message = Message::decode(&hex(&format!("1a06 0a04{prefix}"))).unwrap();
        assert_eq!(message.blocks[0].cid(), Err(DecodeError::UnsupportedPrefix));
    }
}

#[test]
fn large_blocks_are_not_copied() {
    let data = Bytes::from(vec![7_u8; MAX_BLOCK_LEN_BYTES]);
    let message = with_blocks(vec![Payload::new(&cids().0, data.clone())]);
    assert_eq!(message.encode(Version::V1_2)[1].as_ptr(), data.as_ptr());
    let body = frame(&message, Version::V1_2).slice(4..);
    let decoded = Message::decode(&body).unwrap();
    assert!(body.as_ptr_range().contains(&decoded.blocks[0].data.as_ptr()));
    assert!(decoded == message);
}

#[test]
fn messages_beyond_the_limits_are_refused() {
    let block = |len: usize| Payload::new(&cids().0, vec![0_u8; len].into());
    let error = |blocks: Vec<Payload>| transmit(&with_blocks(blocks)).err();
    let too_long = MAX_BLOCK_LEN_BYTES + 1;
    assert_eq!(error(vec![block(too_long)]), None, "the specification allows it");
    assert_eq!(error(vec![block(MAX_BLOCK_LEN_BYTES); 2]), Some(DecodeError::MessageTooLarge));
    assert_eq!(error(vec![block(0); BLOCKS_MAX + 1]), Some(DecodeError::TooManyBlocks));
    assert_eq!(Message::decode(&hex("1a04 0a020155")), Err(DecodeError::MalformedPrefix));
    assert!(matches!(Message::decode(&hex("1a7f 00")), Err(DecodeError::Protobuf(_))));
}

#[test]
fn excess_and_unreadable_entries_are_skipped() {
    let cid = cids().0;
    let entry = Entry { cid, action: Action::WantBlock, priority: 1, send_dont_have: false };
    let message = Message {
        entries: vec![entry; ENTRIES_MAX + 1],
        presences: vec![Presence { cid, has: true }; ENTRIES_MAX + 1],
        ..Message::default()
    };
    let message = transmit(&message).unwrap();
    assert_eq!((message.entries.len(), message.presences.len()), (ENTRIES_MAX, ENTRIES_MAX));
    // A truncated CID, an unknown want type, and an unknown presence type.
    for body in ["0a06 0a04 0a020155", "0a28 0a26 0a221220# 2002", "2226 0a221220# 1002"] {
        assert_eq!(Message::decode(&hex(body)), Ok(Message::default()));
    }
}
