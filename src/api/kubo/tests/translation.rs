//! Which operations a command runs.

use ipfs_kit_api_testkit::{Item, cid};
use serde_json::{Value, json};

use super::{Api, MULTIPART, multipart};

#[tokio::test]
async fn add_imports_a_tree_with_kubos_defaults() {
    let api = Api::start().await;
    let parts = [
        ("d", "x-directory", ""),
        ("d%2Fa+b", "octet-stream", "one"),
        ("d%2Fimplied%2Flink", "symlink", "../a b"),
    ];
    let added = api.upload("add?pin-name=site&progress=true&r=true", &parts).await;
    assert!(added.head.contains("x-chunked-output: 1"));
    assert_eq!(added.trailers.as_deref(), Some(""));
    let root = json!({ "Name": "d", "Hash": cid("root").to_string(), "Size": "3" });
    assert_eq!(added.lines(), [json!({ "Name": "d/a b", "Bytes": 3 }), root]);
    let items = api.node.items();
    assert_eq!(items["root/a b"], Item::File(b"one".to_vec()));
    assert_eq!(items["root/implied/link"], Item::Symlink("../a b".to_owned()));
    let options = api.node.added_with.lock().unwrap().clone().unwrap();
    assert_eq!(
        (options.profile.as_deref(), options.name.as_str()),
        (Some("unixfs-v0-2015"), "kubo:site")
    );
}

#[tokio::test]
async fn each_top_level_file_is_an_import_unless_they_are_wrapped() {
    let api = Api::start().await;
    let parts = [("a", "octet-stream", "1"), ("b", "octet-stream", "2")];
    let names =
        |lines: Vec<Value>| -> Vec<Value> { lines.iter().map(|it| it["Name"].clone()).collect() };
    assert_eq!(names(api.upload("add", &parts).await.lines()), [json!("a"), json!("b")]);
    assert_eq!(api.node.items()["root"], Item::File(b"2".to_vec()));
    assert_eq!(names(api.upload("add?w=true", &parts).await.lines()), [json!("")]);
    assert_eq!(api.node.items()["root/a"], Item::File(b"1".to_vec()));
}

#[tokio::test]
async fn a_truncated_upload_adds_nothing() {
    let api = Api::start().await;
    let body = multipart(&[("a", "octet-stream", "some content")]);
    let response = api.send("POST", "add", MULTIPART, &body[..body.len() - 12]).await;
    assert!(response.error().contains("ends before its closing boundary"));
    assert!(api.node.items().is_empty());
}

/// A pin whose claims have these owners and names, and this many of their two replicas.
fn pin(claims: &[(&Value, &str)], replicas: u16) -> Value {
    let claim = |(owner, name): &(&Value, &str)| {
        json!({
            "id": 1, "owner": owner, "name": name, "replicas_min": 2, "replicas_max": 2, "copies": replicas,
            "status": "pinning", "constraint": {}, "expires_ms": null, "created_ms": 0,
        })
    };
    let claims: Vec<Value> = claims.iter().map(claim).collect();
    json!({
        "cid": cid("a"), "name": "", "status": "pinning", "replicas_min": 2, "replicas_max": 2,
        "replicas_live": replicas, "size_bytes": null, "kind": "file", "revision": 1, "created_ms": 0,
        "expires_ms": null, "metadata": {}, "replicas": [], "claim_count": claims.len(), "claims": claims,
    })
}

#[tokio::test]
async fn pinning_waits_for_its_replicas_and_unpinning_leaves_other_claims() {
    let (api, root, cluster) = (Api::start().await, cid("a"), json!("cluster"));
    api.node.put("a", Item::File(Vec::new()));
    api.node.answer("pin.add", Ok(pin(&[(&cluster, "kubo:x")], 0)));
    for replicas in [1, 2] {
        api.node.answer("pin.wait", Ok(pin(&[(&cluster, "kubo:x")], replicas)));
    }
    let pinned = api.post(&format!("pin/add?arg={root}&name=x")).await;
    assert_eq!(pinned.lines(), [json!({ "Pins": [root] })]);

    api.node.answer("pin.status", Ok(pin(&[(&cluster, "backups")], 2)));
    let removed = api.post(&format!("pin/rm?arg={root}")).await;
    assert!(removed.error().contains("was not pinned through this API"));
    let calls: Vec<String> =
        api.node.calls.lock().unwrap().iter().map(|(name, _)| name.clone()).collect();
    assert_eq!(calls, ["pin.add", "pin.wait", "pin.wait", "pin.status"]);
}

#[tokio::test]
async fn a_claim_beyond_those_that_the_pin_shows_is_found() {
    let (api, root, cluster) = (Api::start().await, cid("a"), json!("cluster"));
    let mut crowded = pin(&[(&cluster, "backups")], 2);
    crowded["claim_count"] = json!(17);
    api.node.answer("pin.status", Ok(crowded));
    let claim = pin(&[(&cluster, "kubo:x")], 2)["claims"][0].clone();
    let own = json!({ "cid": root, "claim": claim, "metadata": {}, "holders": [] });
    api.node.answer("pin.claims", Ok(json!({ "items": [own], "count": 1 })));
    api.node.answer("pin.rm", Ok(json!({ "cid": root, "index": 2 })));
    let removed = api.post(&format!("pin/rm?arg={root}")).await;
    assert_eq!(removed.lines(), [json!({ "Pins": [root] })]);
    let (name, request) = api.node.calls.lock().unwrap().pop().unwrap();
    assert_eq!((name.as_str(), &request["source"]), ("pin.rm", &json!("kubo")));
}

#[tokio::test]
async fn only_a_verbose_listing_of_peers_has_streams() {
    let api = Api::start().await;
    let peer = json!({
        "peer": "a", "addr": "/ip4/127.0.0.1/tcp/1", "inbound": true, "agent": null, "latency_ms": 3,
        "received_bytes": 0, "sent_bytes": 0,
    });
    api.node.answer("swarm.peers", Ok(json!({ "items": [peer] })));
    for (command, streams) in [("swarm/peers", Value::Null), ("swarm/peers?v=true", json!([]))] {
        assert_eq!(api.post(command).await.lines()[0]["Peers"][0]["Streams"], streams);
    }
}

#[tokio::test]
async fn commands_lists_the_table() {
    let tree = Api::start().await.post("commands").await.lines().remove(0);
    let child = |parent: &Value, name: &str| -> Value {
        parent["Subcommands"]
            .as_array()
            .unwrap()
            .iter()
            .find(|it| it["Name"] == name)
            .unwrap()
            .clone()
    };
    assert_eq!(
        child(&child(&tree, "pin"), "rm")["Options"],
        json!([{ "Names": ["recursive", "r"] }])
    );
}
