//! Encodings, compared with `tests/vectors.json`.
//!
//! The vectors were made with `@ucanto/core` 10.4.6 and `@storacha/blob-index` 1.2.9, from keys whose seeds repeat the
//! byte 1 (space), 2 (owner) or 3 (agent). The responses were recorded from `@storacha/upload-api` 3.0.0.

use data_encoding::BASE64;
use ipfs_kit_content::cid::{Block, cid_v1_raw};
use ipfs_kit_content::pack::{BLOCKS_MAX, Entry};
use ipfs_kit_core::remote::{RemoteKind, RemotePolicy};

use super::archive::Archive;
use super::key::Did;
use super::receipt::{Receipt, Response};
use super::ucan::{Invocation, Request};
use super::value::text;
use super::*;

const SERVICE_DID: &str = "did:web:up.example.com";

fn vector(path: &str) -> String {
    let all: serde_json::Value = serde_json::from_str(include_str!("tests/vectors.json")).unwrap();
    all.pointer(&format!("/{path}")).unwrap().as_str().unwrap().to_owned()
}

fn bytes_vector(path: &str) -> Vec<u8> {
    BASE64.decode(vector(path).as_bytes()).unwrap()
}

fn cid_vector(path: &str) -> Cid {
    vector(path).parse().unwrap()
}

fn agent_key() -> Key {
    Key::parse(&vector("key")).unwrap()
}

/// It allows `space/*` and `upload/add`, between the times 1000 and 2000.
fn delegated() -> Delegation {
    Delegation::parse(&vector("delegation")).unwrap()
}

fn removal() -> Request {
    let delegation = delegated();
    let invocation = Invocation {
        ability: Ability::BlobRemove.name(),
        resource: &delegation.space,
        arguments: map([("digest", Ipld::Bytes(multihash(&[7; 32]).to_bytes()))]),
        proof: Some(delegation.cid),
        fact: None,
        expires_s: 1500,
        nonce: "abc".to_owned(),
    };
    let service = Did::parse(SERVICE_DID).unwrap();
    invocation.into_request(&agent_key(), &service, &delegation.blocks).unwrap()
}

fn open(pairs: &[(&str, &str)]) -> Result<bool, RemoteError> {
    let remote = Remote {
        name: "cold".to_owned(),
        kind: RemoteKind::Storacha,
        url: "https://up.example.com".to_owned(),
        endpoint: None,
        region: None,
        service_did: Some(SERVICE_DID.to_owned()),
        prefix: "cold-0000000000000000".to_owned(),
        policy: RemotePolicy::of(RemoteKind::Storacha),
    };
    Storacha::new(&remote, &Credentials::of(pairs)).map(|client| client.is_some())
}

#[test]
fn a_key_is_read_with_or_without_its_comment() {
    let (did, key) = (vector("did"), vector("key"));
    assert_eq!(Some(agent_key().did), Did::parse(&did));
    assert_eq!(Key::parse(&format!("# {did}\n{key}\n")).unwrap().did.text, did);
}

#[test]
fn an_invocation_and_its_message_have_the_official_bytes() {
    let request = removal();
    assert_eq!(request.task, cid_vector("invocation"));
    assert_eq!(hex::encode(sha2_256(&request.body)), vector("request_sha256"));
}

#[test]
fn a_receipt_and_its_conclusion_have_the_official_bytes() {
    let key = agent_key();
    let issued = receipt::issue(&key, cid_vector("invocation")).unwrap();
    assert_eq!(issued.cid, cid_vector("receipt"));
    let invocation = Invocation {
        ability: ucan::CONCLUDE,
        resource: &key.did.text,
        arguments: map([("receipt", Ipld::Link(issued.cid))]),
        proof: None,
        fact: Some(map([("0", Ipld::Link(issued.cid))])),
        expires_s: 1500,
        nonce: "abc".to_owned(),
    };
    let audience = Did::parse(&vector("space")).unwrap();
    let request = invocation.into_request(&key, &audience, &[issued]).unwrap();
    assert_eq!(request.task, cid_vector("conclusion"));
}

fn entries(count: u32) -> Vec<Entry> {
    let entry = |number: u32| Entry {
        cid: cid_v1_raw(number.to_string().as_bytes()),
        offset: number * 1000,
        len: number,
        is_root: false,
    };
    (0..count).map(entry).collect()
}

#[test]
fn an_index_has_the_official_bytes() {
    let digest = |shards| hex::encode(sha2_256(&index::write(cid_v1_raw(b"0"), shards).unwrap()));
    let repeated = [entries(3), entries(2)].concat();
    let shards = index::Shards::from([([9; 32], repeated), ([8; 32], entries(300))]);
    assert_eq!(digest(shards), vector("index_sha256"));
    let full_pack = index::Shards::from([([9; 32], entries(BLOCKS_MAX as u32))]);
    assert_eq!(digest(full_pack), vector("large_index_sha256"));
}

#[test]
fn the_most_shards_fit_into_an_invocation() {
    let shards = vec![Ipld::Link(car_cid(&[1; 32])); SHARDS_MAX];
    let key = agent_key();
    let invocation = Invocation {
        ability: Ability::UploadAdd.name(),
        resource: &key.did.text,
        arguments: map([("shards", Ipld::List(shards))]),
        proof: None,
        fact: None,
        expires_s: 1500,
        nonce: "abc".to_owned(),
    };
    assert!(invocation.into_request(&key, &key.did, &[]).is_ok());
}

#[test]
fn a_delegation_is_checked_for_audience_time_and_abilities() {
    let (delegation, agent) = (delegated(), agent_key().did);
    assert_eq!(delegation.space, vector("space"));
    assert_eq!(delegation.check(&agent, &Ability::ALL[..4], 1500), Ok(()));
    let missing = delegation.check(&agent, &Ability::ALL, 1500).unwrap_err();
    assert_eq!(missing.fault, RemoteFault::Permission);
    assert_eq!(missing.reason, "the delegation does not allow upload/remove");
    let other = Key::parse(&vector("other_key")).unwrap().did;
    for (did, now_s, reason) in
        [(&other, 1500, "another key"), (&agent, 2000, "expired"), (&agent, 999, "not valid yet")]
    {
        let error = delegation.check(did, &[], now_s).unwrap_err();
        assert_eq!(error.fault, RemoteFault::Credentials);
        assert!(error.reason.contains(reason), "{error}");
    }
}

#[test]
fn a_delegation_file_is_a_car_or_its_text() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("delegation");
    for bytes in [bytes_vector("delegation_car"), (vector("delegation") + "\n").into_bytes()] {
        std::fs::write(&path, bytes).unwrap();
        assert_eq!(Delegation::read(path.to_str().unwrap()).unwrap().cid, delegated().cid);
    }
    std::fs::write(&path, vec![0; 1 << 20]).unwrap();
    let error = Delegation::read(path.to_str().unwrap()).unwrap_err();
    assert!(error.reason.contains("has more than"), "{error}");
}

#[test]
fn bad_credentials_are_refused_without_being_repeated() {
    let texts = ["key", "delegation", "two_spaces"].map(vector);
    let [key, delegation, two_spaces] = texts.each_ref().map(String::as_str);
    assert_eq!(open(&[]), Ok(false));
    assert_eq!(open(&[("key", key), ("delegation", delegation)]), Ok(true));
    for pairs in [
        vec![("key", key)],
        vec![("delegation", delegation)],
        vec![("key", &key[..41]), ("delegation", delegation)],
        vec![("key", key), ("delegation", key)],
        vec![("key", key), ("delegation", &delegation[..201])],
        vec![("key", key), ("delegation", two_spaces)],
        vec![("key", key), ("delegation_file", key)],
        vec![("key", key), ("delegation", delegation), ("delegation_file", "/absent")],
    ] {
        let error = open(&pairs).unwrap_err();
        assert_eq!(error.fault, RemoteFault::Credentials, "{error}");
        assert!(!error.reason.contains(&key[..20]), "{error}");
    }
}

fn recorded(name: &str) -> Workflow {
    let body = bytes_vector(&format!("{name}/response"));
    Workflow::of(&Response::read(&body, cid_vector(&format!("{name}/task"))).unwrap()).unwrap()
}

#[test]
fn a_new_blob_is_sent_concluded_and_accepted() {
    let workflow = recorded("new_blob");
    let address = workflow.address.unwrap();
    assert_eq!(address.url, vector("new_blob/url"));
    let checksum = BASE64.encode(&sha2_256(b"probe"));
    assert_eq!(address.headers, [("x-amz-checksum-sha256".to_owned(), checksum)]);
    assert_eq!(workflow.put_receipt.unwrap().cid, cid_vector("new_blob/put_receipt"));
    assert_eq!(workflow.location, None);
    let accepted =
        Response::read(&bytes_vector("new_blob/accepted"), workflow.accept_task).unwrap();
    assert_eq!(location(&accepted.blocks, accepted.receipt), Ok(address.url));
}

#[test]
fn a_blob_that_the_node_has_is_not_sent_again() {
    let workflow = recorded("known_blob");
    assert!(workflow.address.is_none() && workflow.put_receipt.is_none());
    assert_eq!(workflow.location, Some(vector("new_blob/url")));
}

#[test]
fn a_truncated_or_unrelated_response_is_an_error() {
    let (body, task) = (bytes_vector("new_blob/response"), cid_vector("new_blob/task"));
    let unrelated = bytes_vector("known_blob/response");
    for body in [&body[..body.len() - 1], &unrelated[..], b"<html>".as_slice()] {
        assert_eq!(Response::read(body, task).unwrap_err().fault, RemoteFault::Endpoint);
    }
    let block = Block::raw(Bytes::new());
    assert!(Archive::read(&archive::write(block.cid, vec![&block; 1025])).is_err());
}

#[test]
fn the_errors_of_the_service_have_faults() {
    let task = cid_vector("invocation");
    let expired = format!("Claim is not authorized\n  - Proof {task} has expired on Sunday");
    for (name, message, fault) in [
        ("Unauthorized", expired.as_str(), RemoteFault::Clock),
        ("Unauthorized", "Delegated capability not found", RemoteFault::Permission),
        ("InvalidAudience", "", RemoteFault::Endpoint),
        ("InsufficientStorage", "", RemoteFault::Refused),
    ] {
        let out = map([("error", map([("name", text(name)), ("message", text(message))]))]);
        let outcome = map([("ran", Ipld::Link(task)), ("out", out)]);
        let block = archive::block(&map([("ocm", outcome)])).unwrap();
        let failed = Receipt::find(&Archive { root: None, blocks: vec![block] }, task).unwrap();
        assert_eq!(failed.into_result("upload/add").unwrap_err().fault, fault, "{name}");
    }
}

#[test]
fn shards_of_an_earlier_registration_are_noticed() {
    let (old, new) = (car_cid(&[1; 32]), car_cid(&[2; 32]));
    let upload = map([("shards", Ipld::List(vec![Ipld::Link(old), Ipld::Link(new)]))]);
    assert!(has_other_shards(&upload, &BTreeSet::from([new])));
    assert!(!has_other_shards(&upload, &BTreeSet::from([old, new])));
}
