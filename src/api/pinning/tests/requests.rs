//! Adding, reading, replacing and removing requests.

use std::collections::BTreeSet;

use ipfs_kit_core::state::check_texts;
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::limits::{CLAIMS_SHOWN_MAX, PIN_METADATA_MAX};
use ipfs_kit_model::ops::PinStatusKind;
use ipfs_kit_model::pin::network;
use serde_json::{Map, Value, json};

use super::{A, Api, B};

/// An address reserved for documentation. The fake node dials nothing.
const ORIGIN: &str = "/ip4/192.0.2.1/tcp/4001/p2p/Peer";

fn meta(entries: usize) -> Value {
    Value::Object((0..entries).map(|key| (key.to_string(), json!("v"))).collect::<Map<_, _>>())
}

#[tokio::test]
async fn a_request_reads_back_as_it_was_sent() {
    let api = Api::new();
    let pin = json!({ "cid": B, "name": "Größe", "origins": [ORIGIN], "meta": { "app": "a" } });
    let added = api.post("/pins", pin.clone()).await;
    let expected = json!({
        "requestid": added.json["requestid"],
        "status": "pinning",
        "created": "2026-01-01T00:00:00.000Z",
        "pin": pin,
        "delegates": ["/p2p/Own"],
        "info": { "status_details": "0 of 2 replicas" },
    });
    assert_eq!(added.json, expected);
    assert_eq!(api.get(&added.path()).await.json, expected);
    assert_eq!(api.get("/pins?status=pinning").await.json["results"], json!([expected]));

    for (status, word) in [(PinStatusKind::Partial, "pinned"), (PinStatusKind::Failed, "failed")] {
        api.node.set_status(B, status);
        assert_eq!(api.get(&added.path()).await.json["status"], word);
    }
    let bare = api.post("/pins", json!({ "cid": A, "name": null, "meta": null })).await;
    assert_eq!(bare.json["pin"], json!({ "cid": A }));
}

#[tokio::test]
async fn each_request_is_its_own_claim() {
    let api = Api::new();
    let mut paths = BTreeSet::new();
    for _ in 0..=CLAIMS_SHOWN_MAX {
        assert!(paths.insert(api.post("/pins", json!({ "cid": A, "name": "same" })).await.path()));
    }
    for path in &paths {
        assert_eq!(api.get(path).await.status, 200);
        let removed = api.send("DELETE", path, "").await;
        assert_eq!((removed.status, removed.json), (202, Value::Null));
        assert_eq!(api.get(path).await.failure(), (404, "E_NOT_FOUND"));
        assert_eq!(api.send("DELETE", path, "").await.failure(), (404, "E_NOT_FOUND"));
    }
    assert!(api.node.roots().is_empty());
}

#[tokio::test]
async fn a_missing_scope_is_not_reported_as_a_missing_request() {
    let api = Api::new();
    let path = api.add(A).await;
    api.node.fail("pin.rm", 0, Code::NotPermitted);
    assert_eq!(api.send("DELETE", &path, "").await.failure(), (403, "E_NOT_PERMITTED"));
}

#[tokio::test]
async fn invalid_pins_are_refused() {
    let api = Api::new();
    let pins = [
        json!({}),
        json!({ "cid": "x" }),
        json!({ "cid": A, "name": "n".repeat(256) }),
        json!({ "cid": A, "origins": ["/ip4/192.0.2.1/tcp/4001"] }),
        json!({ "cid": A, "origins": [format!("{ORIGIN} {ORIGIN}")] }),
        json!({ "cid": A, "meta": { "a": 1 } }),
        json!({ "cid": A, "meta": { "a": "v".repeat(1025) } }),
        json!({ "cid": A, "meta": { "ipfs-kit.direct": "true" } }),
        json!({ "cid": A, "meta": meta(PIN_METADATA_MAX - 1) }),
    ];
    for pin in pins {
        assert_eq!(api.post("/pins", pin.clone()).await.failure(), (400, "E_USAGE"), "{pin}");
    }
    let large = " ".repeat(crate::BODY_BYTES_MAX + 1);
    assert_eq!(api.send("POST", "/pins", &large).await.failure(), (400, "E_TOO_LARGE"));
    assert!(api.node.roots().is_empty());
}

#[tokio::test]
async fn the_largest_pin_fits_a_claim_with_its_most_useful_origins() {
    let api = Api::new();
    let mut origins = vec!["/ip4/192.0.2.1/udp/1/quic-v1/webtransport/p2p/Peer".to_owned()];
    origins.extend((1..30).map(|port| format!("/ip4/127.0.0.1/tcp/{port}/p2p/Peer")));
    origins.push(format!("/dns4/{}/p2p/Peer", "h".repeat(1024)));
    origins.extend([ORIGIN.to_owned(), ORIGIN.to_owned()]);
    let (name, meta) = ("\u{1F980}".repeat(255), meta(PIN_METADATA_MAX - 2));
    let pin = json!({ "cid": A, "name": name, "origins": origins, "meta": meta });
    assert_eq!(api.post("/pins", pin).await.status, 202);
    let claim = api.node.state().added.remove(0);
    check_texts(&claim.name, &claim.metadata).unwrap();
    network::check(&claim.metadata).unwrap();
    let kept = network::origins(&claim.metadata);
    assert_eq!(kept[0], ORIGIN);
    assert_eq!(kept[1..], origins[1..network::ORIGINS_MAX]);
}

#[tokio::test]
async fn delegates_are_the_configured_addresses_or_the_nodes_own() {
    let loopback = "/ip4/127.0.0.1/tcp/4001/p2p/Own";
    let (own, configured) = (Api::new(), Api::with(8, vec![ORIGIN.to_owned(); 2]));
    for (api, expected) in [(own, json!([ORIGIN, loopback])), (configured, json!([ORIGIN]))] {
        api.node.state().addrs = vec![loopback.to_owned(), ORIGIN.to_owned()];
        assert_eq!(api.post("/pins", json!({ "cid": A })).await.json["delegates"], expected);
    }
}

#[tokio::test]
async fn one_operation_replaces_a_request() {
    let api = Api::new();
    let old = api.add(A).await;
    let new = api.post(&old, json!({ "cid": B })).await.path();
    assert_eq!(api.get(&old).await.status, 404);
    assert_eq!(api.get(&new).await.json["pin"]["cid"], B);
    assert_eq!(api.get("/pins?status=pinning").await.json["count"], 1);
    assert_eq!(api.node.state().added.len(), 2);
    assert_eq!(api.post(&old, json!({ "cid": A })).await.failure(), (404, "E_NOT_FOUND"));
    let renamed = api.post(&new, json!({ "cid": B, "name": "b" })).await.path();
    assert_ne!(renamed, new);
    assert_eq!(api.node.roots(), [B]);
}

#[tokio::test]
async fn a_failed_replacement_leaves_the_old_request() {
    let api = Api::new();
    let old = api.add(A).await;
    api.node.fail("pin.add", 0, Code::Quota);
    assert_eq!(api.post(&old, json!({ "cid": B })).await.failure().1, "E_QUOTA");
    assert_eq!(api.get(&old).await.status, 200);
}
