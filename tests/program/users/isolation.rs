//! On every API, a user cannot see, change or remove the claims, pin requests, tasks and files of another.

use ipfs_kit_core::access::Need;
use ipfs_kit_core::ops::{self, Shape};
use serde_json::{Value, json};

use super::cases;
use super::client::{Api, Case, Client};
use super::setup::{self, CID, CLAIM_NAME, Targets};
use crate::harness::{Node, Place};

/// The tokens of two users.
struct Users {
    alice: String,
    bob: String,
}

impl Users {
    async fn add(place: &Place, admin: &Node, node: &Node) -> Self {
        let add = async |name: &str| {
            admin.says(&["user", "add", name]).await;
            setup::token(admin, name, &["--user", name, "--scope", "pin,files,tasks"]).await
        };
        let users = Self { alice: add("alice").await, bob: add("bob").await };
        setup::until_accepted(place, node, &users.bob).await;
        users
    }
}

/// The caller's claims on [`CID`], and the root of its files.
async fn owned(client: &Client<'_>, token: &str) -> (Vec<Value>, Value) {
    let request = json!({ "cid": CID }).to_string();
    let claims = client.send(&Case::call("pin.claims", &request), token).await.json();
    let describe = |own: &Value| {
        let claim = &own["claim"];
        json!([claim["id"], claim["name"], claim["expires_ms"], own["metadata"]])
    };
    let root = client.send(&Case::call("files.stat", r#"{"path":"/"}"#), token).await.json();
    (claims["items"].as_array().unwrap().iter().map(describe).collect(), root["cid"].clone())
}

/// Each of these shows the claim to its owner, and neither the name nor the CID to anyone else.
async fn assert_not_listed(client: &Client<'_>, users: &Users) {
    for case in [
        Case::call("claim.ls", r#"{"limit":10}"#),
        Case::call("pin.ls", r#"{"limit":10}"#),
        Case::new(Api::Kubo, "POST /api/v0/pin/ls?names=true", ""),
        Case::new(Api::Cluster, "GET /allocations", ""),
        Case::new(Api::Cluster, "GET /pins", ""),
        Case::new(Api::Pinning, "GET /pins?status=queued,pinning,pinned,failed", ""),
        Case::new(Api::Dashboard, "POST /api/call/pin.ls", r#"{"limit":10}"#),
    ] {
        let own = client.send(&case, &users.alice).await;
        assert!(own.text().contains(CID), "{own:?}");
        let other = client.send(&case, &users.bob).await;
        assert!(!other.text().contains(CID) && !other.body.contains(CLAIM_NAME), "{other:?}");
    }
}

/// What another user has looks the same as what does not exist.
async fn assert_not_found(client: &Client<'_>, bob: &str, targets: &Targets) {
    let (pin, request) = (json!({ "cid": CID }).to_string(), &targets.request);
    let named = json!({ "cid": CID, "name": CLAIM_NAME }).to_string();
    let update = json!({ "from": CID, "to": targets.other }).to_string();
    for case in [
        Case::call("pin.status", &pin),
        Case::call("pin.recover", &pin),
        Case::call("pin.rm", &named),
        Case::call("pin.set", &named),
        Case::call("pin.update", &update),
        Case::call("files.ls", r#"{"path":"/docs"}"#),
        Case::call("files.rm", r#"{"path":"/docs","recursive":true}"#),
        Case::new(Api::Cluster, &format!("GET /allocations/{CID}"), ""),
        Case::new(Api::Cluster, &format!("DELETE /pins/{CID}"), ""),
        Case::new(Api::Cluster, &format!("POST /pins/{}?pin-update={CID}", targets.other), ""),
        Case::new(Api::Pinning, &format!("GET /pins/{request}"), ""),
        Case::new(Api::Pinning, &format!("POST /pins/{request}"), &pin),
        Case::new(Api::Pinning, &format!("DELETE /pins/{request}"), ""),
    ] {
        client.send(&case, bob).await.assert_error(404, "E_NOT_FOUND");
    }
    // Kubo's clients match these texts, which have no code.
    for (command, text) in [
        (format!("pin/ls?arg={CID}"), "is not pinned"),
        (format!("pin/rm?arg={CID}"), "not pinned or pinned indirectly"),
        (format!("pin/update?arg={CID}&arg={}", targets.other), "was not recursively pinned"),
        ("files/ls?arg=/docs".to_owned(), "file does not exist"),
        ("files/mv?arg=/docs&arg=/moved".to_owned(), "file does not exist"),
    ] {
        let case = Case::new(Api::Kubo, &format!("POST /api/v0/{command}"), "");
        let response = client.send(&case, bob).await;
        assert!(response.status == 500 && response.body.contains(text), "{response:?}");
    }
}

/// Alice makes claims and a directory. Bob then sends every request that his scopes allow, aimed at them.
async fn assert_kept_apart(client: &Client<'_>, admin: &Node, users: &Users) {
    let Users { alice, bob } = users;
    let targets = setup::seed(client, admin, alice).await;
    let directory = json!({ "path": format!("/docs/{CLAIM_NAME}"), "parents": true }).to_string();
    client.send(&Case::call("files.mkdir", &directory), alice).await.json();
    let before = owned(client, alice).await;
    assert!(before.0.len() == Api::ALL.len() - 1 && before.1.is_string(), "{before:?}");

    assert_not_listed(client, users).await;
    assert_not_found(client, bob, &targets).await;

    // The registry's examples name the same CID and directory.
    let unary = ops::ALL.iter().filter(|info| info.shape == Shape::Unary);
    let calls = unary
        .map(|info| Case { need: info.need_of_clients(), ..Case::call(info.name, info.example) });
    let mut cases: Vec<Case> = calls.chain(cases::routes(&targets)).collect();
    cases.retain(|case| matches!(case.need, Need::Read | Need::Pin | Need::Files | Need::Tasks));
    for case in &cases {
        let response = client.send(case, bob).await;
        assert!(response.status != 401 && !response.body.contains(CLAIM_NAME), "{response:?}");
    }

    assert_eq!(owned(client, alice).await, before);
    let request = Case::new(Api::Pinning, &format!("GET /pins/{}", targets.request), "");
    assert_eq!(client.send(&request, alice).await.json()["pin"]["name"], CLAIM_NAME);
}

async fn assert_tasks_are_kept_apart(client: &Client<'_>, Users { alice, bob }: &Users) {
    let run = Case::call("task.run", r#"{"run":{"kind":"noop"}}"#);
    let id = client.send(&run, alice).await.json()["id"].clone();
    let mut tried = 0;
    for info in ops::ALL.iter().filter(|info| info.name.starts_with("task.")) {
        let mut request: Value = serde_json::from_str(info.example).unwrap();
        if let Some(example) = request.get_mut("id") {
            *example = id.clone();
            let case = Case::call(info.name, &request.to_string());
            client.send(&case, bob).await.assert_error(404, "E_NOT_FOUND");
            tried += 1;
        }
    }
    assert!(tried >= 8, "only {tried} operations name a task");
    for name in ["task.ls", "task.events"] {
        let case = Case::call(name, "{}");
        assert_eq!(client.send(&case, alice).await.json()["items"][0]["id"], id, "{name}");
        assert_eq!(client.send(&case, bob).await.json()["items"], json!([]), "{name}");
    }
    let table = Case::new(Api::Native, "GET /api/v1/tables/tasks?format=jsonl", "");
    assert_eq!(client.send(&table, alice).await.text().lines().count(), 1);
    assert_eq!(client.send(&table, bob).await.text().trim(), "");
}

#[tokio::test]
async fn no_route_of_a_standalone_node_gives_a_user_what_another_owns() {
    let place = Place::new();
    let node = setup::start(&place, "n", &[], &[]).await;
    let users = Users::add(&place, &node, &node).await;
    assert_kept_apart(&Client::of(&node), &node, &users).await;
}

#[tokio::test]
async fn no_route_that_a_worker_forwards_gives_a_user_what_another_owns() {
    let place = Place::new();
    let (master, worker) = setup::cluster(&place, &[]).await;
    let (users, client) = (Users::add(&place, &master, &worker).await, Client::of(&worker));
    assert_tasks_are_kept_apart(&client, &users).await;
    assert_kept_apart(&client, &master, &users).await;
}
