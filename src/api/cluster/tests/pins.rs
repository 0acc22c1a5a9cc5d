//! How pins, claims and replicas are translated.

use ipfs_kit_api_testkit::{Item, cid, failure};
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::ops::PinAddRequest;
use serde_json::{Value, json};

use super::{Api, claim, member, own_claims, pin};

fn states(status: &Value) -> Value {
    let peers = status["peer_map"].as_object().unwrap().iter();
    peers.map(|(peer, entry)| (peer.clone(), entry["status"].clone())).collect()
}

#[tokio::test]
async fn a_new_pin_takes_one_operation_and_keeps_its_options() {
    let api = Api::start().await;
    api.node.answer("pin.add", Ok(pin("a", &[claim(0, "ipfs-cluster:site")])));
    let query =
        "name=site&replication=-1&expire-in=1m30s&meta-team=web&origins=/p2p/a,/p2p/b&shard-size=0";
    let response = api.send(&format!("POST /pins/ipfs/{}?{query}", cid("a"))).await.json();
    assert_eq!(response["name"], "site");
    assert_eq!(response["allocations"], json!(["p1", "p2"]));
    assert_eq!(response["expire_at"], "0001-01-01T00:00:00Z");
    let request = api.calls("pin.add").remove(0);
    assert_eq!(request["name"], "ipfs-cluster:site");
    assert_eq!(json!([request["replicas_min"], request["replicas_max"]]), json!([1, 64]));
    assert_eq!(request["expires_in_ms"], 90_000);
    assert_eq!(request["metadata"], json!({ "team": "web", "ipfs-kit.origins": "/p2p/a /p2p/b" }));
    assert!(api.calls("pin.claims").is_empty());
}

#[tokio::test]
async fn named_peers_come_first_and_never_lower_the_replication_factor() {
    let api = Api::start().await;
    api.node.answer("pin.add", Ok(pin("a", &[claim(0, "ipfs-cluster")])));
    let cases: [(&str, &[u64], u16); 4] = [
        ("p2,p3", &[2, 3], 2),
        ("p3&replication=2", &[1, 3], 2),
        ("p3&replication-min=4", &[1, 2, 3], 4),
        ("p3&replication=-1", &[], 64),
    ];
    for (query, nodes, target) in cases {
        let response = api.send(&format!("POST /pins/{}?user-allocations={query}", cid("a"))).await;
        assert_eq!(response.status, 200, "{query}");
        let request: PinAddRequest =
            serde_json::from_value(api.calls("pin.add").pop().unwrap()).unwrap();
        let allowed: Vec<u64> = request.constraint.nodes.iter().map(|node| node.0).collect();
        assert_eq!((allowed.as_slice(), request.replicas_max), (nodes, Some(target)), "{query}");
    }
}

#[tokio::test]
async fn a_member_that_is_away_is_allocated_last() {
    let api = Api::start().await;
    let mut away = member(2);
    (away["role"], away["away"]) = (json!("worker"), json!(true));
    api.node.answer("node.known", Ok(json!({ "items": [member(1), away, member(3)] })));
    api.node.answer("pin.add", Ok(pin("a", &[claim(0, "ipfs-cluster")])));
    // The first request takes the default list of members.
    for (factor, nodes) in [(1, json!([3])), (2, json!([1, 3])), (3, json!([1, 2, 3]))] {
        let path = format!("POST /pins/{}?user-allocations=p3&replication={factor}", cid("a"));
        assert_eq!(api.send(&path).await.status, 200);
        assert_eq!(api.calls("pin.add").pop().unwrap()["constraint"]["nodes"], nodes);
    }
}

#[tokio::test]
async fn an_invalid_option_is_named_and_nothing_is_pinned() {
    let api = Api::start().await;
    let cases = [
        ("replicas=2", "replicas"),
        ("mode=shallow", "mode"),
        ("replication-min=two", "replication-min"),
        ("replication-min=3&replication-max=2", "replication factors"),
        ("expire-in=10ms", "expire-in"),
        ("expire-at=1970-01-01T00:00:01Z", "expire-at"),
        ("user-allocations=p9", "user-allocations"),
    ];
    for (query, named) in cases {
        let response = api.send(&format!("POST /pins/{}?{query}", cid("a"))).await;
        assert_eq!(response.status, 400, "{query}");
        assert!(response.body.contains(named), "{}", response.body);
    }
    assert!(api.calls("pin.add").is_empty());
}

#[tokio::test]
async fn a_pin_states_its_source_and_shows_only_that_claim() {
    let api = Api::start().await;
    let mut claims = [claim(3, "ipfs-cluster:new"), claim(4, "ipfs-cluster:native")];
    claims[1]["source"] = json!("native");
    api.node.answer("pin.add", Ok(pin("a", &claims)));
    api.node.answer("pin.claims", Ok(own_claims(&claims)));
    let response = api.send(&format!("POST /pins/{}?name=new", cid("a"))).await.json();
    assert_eq!(
        (&response["name"], &response["metadata"]),
        (&json!("new"), &json!({ "own": "yes" }))
    );
    assert_eq!(api.calls("pin.add")[0]["source"], "ipfs-cluster");
    assert!(api.calls("pin.rm").is_empty());
}

#[tokio::test]
async fn unpinning_needs_a_claim_of_this_api_and_the_right_to_remove_it() {
    let api = Api::start().await;
    let request = format!("DELETE /pins/{}", cid("a"));
    api.node.answer("pin.status", Ok(pin("a", &[claim(0, "backup")])));
    api.node.answer("pin.rm", Err(failure(Code::NotFound)));
    api.node.answer("pin.rm", Err(failure(Code::NotPermitted)));
    assert_eq!(api.send(&request).await.status, 404);
    assert_eq!(api.calls("pin.rm"), [json!({ "cid": cid("a"), "source": "ipfs-cluster" })]);
    assert_eq!(api.send(&request).await.status, 403);
}

#[tokio::test]
async fn a_status_has_a_word_for_each_peer_that_passes_the_filter() {
    let api = Api::start().await;
    let page = json!({ "items": [pin("a", &[claim(0, "ipfs-cluster")])], "next": null });
    api.node.answer("pin.ls", Ok(page));
    let all = api.send("GET /pins?local=false&filter=").await.json();
    assert_eq!(states(&all), json!({ "p1": "pinned", "p2": "pin_error", "p3": "remote" }));
    assert_eq!(all["peer_map"]["p2"]["error"], "disk full");
    let errors = api.send("GET /pins?filter=error").await.json();
    assert_eq!(states(&errors), json!({ "p2": "pin_error" }));
    assert_eq!(api.send("GET /pins?filter=error&local=true").await.status, 204);
    assert_eq!(api.send("GET /pins?filter=pinned,lost").await.status, 400);

    api.node.answer("pins.status", Ok(json!({ "items": [pin("a", &[claim(0, "ipfs-cluster")])] })));
    let named = format!("GET /pins?cids={}&filter=", cid("a"));
    assert_eq!(states(&api.send(&format!("{named}error")).await.json()), states(&errors));
    assert_eq!(api.send(&format!("{named}pinning")).await.status, 204);

    api.node.answer("pin.status", Err(failure(Code::NotFound)));
    let absent = api.send(&format!("GET /pins/{}?local=true", cid("b"))).await.json();
    assert_eq!(states(&absent), json!({ "p1": "unpinned" }));
    assert_eq!(api.send(&format!("GET /allocations/{}", cid("b"))).await.status, 404);
}

#[tokio::test]
async fn add_uses_ipfs_clusters_defaults_and_can_respond_with_an_array() {
    let api = Api::start().await;
    api.node.answer("pin.status", Ok(pin("root", &[claim(0, "ipfs-cluster:docs")])));
    let headers = "Content-Type: multipart/form-data; boundary=b\r\n";
    let body = "--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a.txt\"\r\n\r\nhello\r\n--b--\r\n";
    let added = api.send_with("POST /add?name=docs&stream-channels=false", headers, body).await;
    let root =
        json!({ "name": "a.txt", "cid": cid("root"), "size": 5, "allocations": ["p1", "p2"] });
    assert_eq!(added.json(), json!([root]));
    assert_eq!(api.node.items()["root"], Item::File(b"hello".to_vec()));
    let options = api.node.added_with.lock().unwrap().clone().unwrap();
    assert_eq!(options.name, "ipfs-cluster:docs");
    assert_eq!(options.profile.as_deref(), Some("unixfs-v0-2015"));

    let car = api.send_with("POST /add?format=car", headers, body).await.json();
    assert_eq!((&car["cid"], &car["bytes"]), (&json!(cid("root")), &json!(5)));

    // The add has succeeded, although its pin is gone by now.
    api.node.forget_answers();
    api.node.answer("pin.status", Err(failure(Code::NotFound)));
    assert_eq!(api.send_with("POST /add", headers, body).await.json()["allocations"], json!([]));
}
