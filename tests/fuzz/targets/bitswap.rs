//! Bitswap messages, as any IPFS peer can send them.

use bytes::Bytes;
use ipfs_kit_content::cid::cid_v1_raw;
use ipfs_kit_core::content::bitswap::{Action, Entry, Presence};
use ipfs_kit_ipfs::bitswap::wire::{MESSAGE_BYTES_MAX, Message, Payload, Version};

/// The encoded message without its length prefix.
fn body(message: &Message, version: Version) -> Vec<u8> {
    let frame = message.encode(version).concat();
    let prefix_len = frame.iter().take_while(|byte| **byte >= 0x80).count() + 1;
    frame[prefix_len..].to_vec()
}

pub fn message(bytes: &[u8]) {
    let Ok(message) = Message::decode(&Bytes::copy_from_slice(bytes)) else { return };
    for block in &message.blocks {
        if let Ok(cid) = block.cid() {
            assert!(ipfs_kit_content::cid::verify(&cid, &block.data).is_ok());
        }
    }
    // Version 1.0 blocks gain a prefix, so a message at the limit can outgrow it.
    let again = body(&message, Version::V1_2);
    if again.len() <= MESSAGE_BYTES_MAX {
        assert_eq!(Message::decode(&Bytes::from(again)), Ok(message));
    }
}

pub fn message_seeds() -> Vec<Vec<u8>> {
    let cid = cid_v1_raw(b"block");
    let entry = |action, priority| Entry { cid, action, priority, send_dont_have: true };
    let message = Message {
        entries: vec![
            entry(Action::WantBlock, i32::MAX),
            entry(Action::WantHave, -1),
            entry(Action::Cancel, 0),
        ],
        full: true,
        blocks: vec![Payload::new(&cid, Bytes::from_static(b"block"))],
        presences: vec![Presence { cid, has: true }, Presence { cid, has: false }],
    };
    [Version::V1_0, Version::V1_1, Version::V1_2].map(|version| body(&message, version)).to_vec()
}
