//! The invariants of Storacha's keys, archives, delegations, receipts and ranges.

use ipfs_kit_content::cid::Block;
use ipfs_kit_content::ipld::Ipld;
use reqwest::StatusCode;

use super::archive::{self, Archive};
use super::delegation::{Ability, Delegation};
use super::key::{Did, Key};
use super::receipt::{Receipt, Response};
use super::transport::read_range;
use super::value::{bytes_at, integer_at, link_at, map};
use super::workflow::{Workflow, location};

/// Both forms of a DID agree.
pub fn key(text: &str) {
    if let Ok(key) = Key::parse(text) {
        assert_eq!(Did::parse(&key.did.text), Some(key.did));
    }
    if let (Some(did), Some(base58)) = (Did::parse(text), text.strip_prefix("did:key:z")) {
        assert_eq!(bs58::encode(did.bytes).into_string(), base58);
    }
}

/// An archive survives a round trip, and a delegation has its own block.
pub fn car(bytes: &[u8]) {
    if let Ok(Archive { root: Some(root), blocks }) = Archive::read(bytes) {
        let again = Archive::read(&archive::write(root, &blocks)).expect("a valid archive");
        assert_eq!((again.root, again.blocks), (Some(root), blocks));
    }
    if let Ok(delegation) = Delegation::decode(bytes) {
        assert!(delegation.blocks.iter().any(|block| block.cid == delegation.cid));
    }
}

/// A delegation with this block is valid only for its audience, and only until it expires.
pub fn ucan(block: &[u8]) {
    let ucan = archive::encoded_block(block.to_vec());
    let root = archive::block(&map([("ucan@0.9.1", Ipld::Link(ucan.cid))])).expect("a small map");
    let Ok(delegation) = Delegation::decode(&archive::write(root.cid, [&root, &ucan])) else {
        return;
    };
    assert!(delegation.space.starts_with("did:key:"));
    let value = Archive { root: None, blocks: delegation.blocks.clone() }.value(&ucan.cid);
    let value = value.expect("a delegation has its own block");
    let audience = bytes_at(&value, &["aud"]).expect("a delegation has an audience");
    let allows = |bytes, now_s| {
        delegation.check(&Did { text: String::new(), bytes }, &[Ability::BlobAdd], now_s).is_ok()
    };
    for now_s in [0, 1500, 2000, u64::MAX] {
        let has_expired = integer_at(&value, &["exp"]).is_some_and(|it| it <= now_s.into());
        assert!(!(allows(audience.to_vec(), now_s) && has_expired));
        assert!(!allows([audience, b"x"].concat(), now_s));
    }
}

/// Takes each of the first receipts as the response to `space/blob/add`, and to `blob/accept`. A failed one leads to
/// no upload or location, an upload always has a receipt to hand in, and no error counts as damage.
pub fn receipts(blocks: Vec<Block>) {
    let mut blocks = Archive { root: None, blocks };
    let tasks = blocks.values().filter_map(|value| link_at(&value, &["ocm", "ran"]));
    for task in Vec::from_iter(tasks.take(8)) {
        let receipt = Receipt::find(&blocks, task).expect("the task has a receipt");
        let (is_ok, response) = (receipt.is_ok(), Response { blocks, receipt });
        match Workflow::of(&response) {
            Ok(it) => assert!(is_ok && (it.address.is_none() || it.put_receipt.is_some())),
            Err(error) => assert!(!error.is_damage(), "{error}"),
        }
        blocks = response.blocks;
        if let Ok(url) = location(&blocks, response.receipt) {
            assert!(is_ok && url.starts_with("http"), "{url}");
        }
    }
}

/// A read returns the bytes at its offsets. The first line of `text` is `Content-Range`, and the rest is the body.
pub async fn range(status: StatusCode, text: &str) {
    let Some((header, body)) = text.split_once('\n') else { return };
    let head = hyper::Response::builder().status(status).header("content-range", header);
    let Ok(response) = head.body(body.to_owned()) else { return };
    let Ok(read) = read_range(response.into(), 2..6).await else { return };
    let first = header.split([' ', '-']).nth(1).filter(|_| status != StatusCode::OK);
    let first: usize = first.map_or(0, |it| it.parse().expect("a number"));
    assert_eq!(read, body.as_bytes()[2 - first..6 - first]);
}
