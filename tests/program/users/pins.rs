//! Pinning through all APIs, concurrently: in a cluster, and on a standalone node, which takes several steps.

use futures_util::future::join;
use serde_json::{Value, json};

use super::client::{Api, Case, Client, Response};
use super::setup::{cluster, start, token, until_accepted};
use crate::harness::{Node, Place};

const ROUNDS: usize = 25;
const A: &str = "bafkqaalb";
const B: &str = "bafkqaalc";

struct Caller<'a> {
    client: Client<'a>,
    token: String,
}

impl Caller<'_> {
    async fn send(&self, api: Api, line: String, body: Value) -> Response {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        self.client.send(&Case::new(api, &line, &body), &self.token).await
    }

    async fn call(&self, name: &str, request: Value) -> Response {
        self.send(Api::Native, format!("POST /api/v1/call/{name}"), request).await
    }

    async fn claims(&self) -> Vec<Value> {
        self.call("claim.ls", json!({})).await.json()["items"].as_array().unwrap().clone()
    }

    async fn names(&self) -> Vec<String> {
        self.claims().await.iter().map(|it| it["claim"]["name"].as_str().unwrap().into()).collect()
    }

    async fn pin(&self, api: Api, query: &str) -> Response {
        let path = if api == Api::Kubo {
            format!("api/v0/pin/add?arg={A}&")
        } else {
            format!("pins/{A}?")
        };
        self.send(api, format!("POST /{path}{query}"), Value::Null).await
    }

    async fn unpin(&self, api: Api) -> Response {
        let line = if api == Api::Kubo { "POST /api/v0/pin/rm?arg=" } else { "DELETE /pins/" };
        self.send(api, format!("{line}{A}"), Value::Null).await
    }
}

async fn caller<'a>(place: &Place, admin: &Node, node: &'a Node) -> Caller<'a> {
    admin.says(&["user", "add", "ann"]).await;
    let token = token(admin, "ann", &["--user", "ann", "--scope", "pin"]).await;
    until_accepted(place, node, &token).await;
    Caller { client: Client::of(node), token }
}

async fn on_both(test: impl AsyncFn(&Caller<'_>)) {
    let place = Place::new();
    let (master, worker) = cluster(&place, &[]).await;
    test(&caller(&place, &master, &worker).await).await;
    let standalone = start(&place, "s", &[], &[]).await;
    test(&caller(&place, &standalone, &standalone).await).await;
}

#[tokio::test]
async fn concurrent_pins_under_two_names_leave_one_recursive_pin() {
    on_both(async |ann| {
        for (api, prefix, direct) in
            [(Api::Kubo, "kubo", "recursive=false"), (Api::Cluster, "ipfs-cluster", "mode=direct")]
        {
            for _ in 0..ROUNDS {
                let (a, b) = join(ann.pin(api, "name=a"), ann.pin(api, "name=b")).await;
                assert_eq!((a.status, b.status), (200, 200), "{a:?} {b:?}");
                assert_eq!(ann.names().await.len(), 1);
                ann.unpin(api).await.text();
            }
            for name in ["a", "b", "a"] {
                ann.pin(api, &format!("name={name}")).await.text();
                assert!(ann.pin(api, direct).await.body.contains("already pinned recursively"));
                assert_eq!(ann.names().await, [format!("{prefix}:{name}")]);
            }
            ann.unpin(api).await.text();
        }
    })
    .await;
}

#[tokio::test]
async fn updates_in_opposite_directions_leave_a_pin() {
    on_both(async |ann| {
        let update = |from, to| {
            ann.call("pin.update", json!({ "from": from, "to": to, "name": "site", "unpin": true }))
        };
        for _ in 0..ROUNDS {
            for cid in [A, B] {
                ann.call("pin.add", json!({ "cid": cid, "name": "site" })).await.text();
            }
            let (one, other) = join(update(A, B), update(B, A)).await;
            assert!(one.status == 200 || other.status == 200, "{one:?} {other:?}");
            assert!(ann.names().await.contains(&"site".to_owned()));
        }
    })
    .await;
}

#[tokio::test]
async fn an_update_leaves_the_claims_that_it_does_not_name() {
    on_both(async |ann| {
        ann.pin(Api::Cluster, "name=a").await.text();
        ann.send(Api::Cluster, format!("POST /pins/{B}?name=b"), Value::Null).await.text();
        ann.call("pin.update", json!({ "from": A, "to": B, "unpin": true })).await.text();
        assert_eq!(ann.names().await, ["ipfs-cluster:a", "ipfs-cluster:b"]);
    })
    .await;
}

#[tokio::test]
async fn one_of_two_replacements_of_a_request_succeeds() {
    on_both(async |ann| {
        let post = |id: &str, cid| {
            ann.send(Api::Pinning, format!("POST /pins/{id}"), json!({ "cid": cid }))
        };
        let mut request = post("", A).await.json();
        for _ in 0..ROUNDS {
            let id = request["requestid"].as_str().unwrap();
            let mut both = <[_; 2]>::from(join(post(id, A), post(id, B)).await);
            both.sort_by_key(|response| response.status);
            assert_eq!((both[0].status, both[1].status), (202, 404), "{both:?}");
            assert_eq!(ann.names().await.iter().filter(|it| it.starts_with("pinning:")).count(), 1);
            request = both[0].json();
        }
    })
    .await;
}

#[tokio::test]
async fn setting_keeps_other_options_and_pinning_again_says_what_it_dropped() {
    on_both(async |ann| {
        ann.call("pin.add", json!({ "cid": A, "metadata": { "a": "1", "z": "1" } })).await.text();
        let set = |key: &str| {
            ann.call("pin.set", json!({ "cid": A, "metadata": { key: "2" }, "unset": ["z"] }))
        };
        let (b, c) = join(set("b"), set("c")).await;
        assert!(b.json()["dropped"].is_null() && c.json()["dropped"].is_null());
        assert_eq!(ann.claims().await[0]["metadata"], json!({ "a": "1", "b": "2", "c": "2" }));
        let again = ann.call("pin.add", json!({ "cid": A, "metadata": { "b": "3" } })).await.json();
        assert_eq!(again["dropped"], json!([r#"the metadata "a""#, r#"the metadata "c""#]));
        ann.call("pin.set", json!({ "cid": B })).await.assert_error(404, "E_NOT_FOUND");
    })
    .await;
}

#[tokio::test]
async fn no_api_takes_a_native_pin_for_its_own_because_of_its_name() {
    let place = Place::new();
    let (master, worker) = cluster(&place, &[]).await;
    let ann = caller(&place, &master, &worker).await;
    let names = ["kubo:a", "ipfs-cluster:a", "pinning:a"];
    for name in names.iter().rev() {
        ann.call("pin.add", json!({ "cid": A, "name": name })).await.text();
    }
    for api in [Api::Kubo, Api::Cluster] {
        ann.pin(api, "name=a").await.text();
        ann.unpin(api).await.text();
        assert!(ann.unpin(api).await.body.contains("not pinned through this API"));
    }
    let pinning = |line| ann.send(Api::Pinning, line, Value::Null);
    assert_eq!(pinning(format!("DELETE /pins/a-{A}")).await.status, 404);
    assert_eq!(pinning("GET /pins?status=pinning,pinned".into()).await.json()["count"], 0);
    assert_eq!(ann.names().await, names);
}
