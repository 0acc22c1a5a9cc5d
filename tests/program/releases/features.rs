//! What `tests/compat/record-features.sh` stored can be read and changed, each claim through the API that made it.

use reqwest::Method;
use serde_json::{Value, json};

use super::recorded;
use crate::harness::{Node, Place};

pub(super) const LISTENERS: [(&str, &str); 3] = [
    ("IPFS_KIT_KUBO_LISTEN", "127.0.0.1:0"),
    ("IPFS_KIT_CLUSTER_API_LISTEN", "127.0.0.1:0"),
    ("IPFS_KIT_PINNING_LISTEN", "127.0.0.1:0"),
];

pub(super) async fn still_work(place: &Place, name: &str, node: &Node) {
    node.says(&["--yes", "cache", "evict", "--all"]).await;
    for read in recorded(place, "texts.json", name) {
        let token = place.path(text(&read, "token"));
        let mut command = vec!["--token-file", token.to_str().unwrap()];
        command.extend(text(&read, "command").split(' '));
        assert_eq!(node.says(&command).await, text(&read, "text"), "{read}");
    }
    node.says(&["remote", "verify", "offsite"]).await;
    node.says(&["files", "mv", "/docs/a.txt", "/b.txt"]).await;
    the_follow_moves_on(place, node).await;
    let http = ipfs_kit_api_testkit::http_client().build().unwrap();
    for claim in &recorded(place, "claims.json", name) {
        let stored = StoredClaim { place, node, http: &http, claim };
        let before = stored.count().await;
        stored.is_listed().await;
        stored.remove().await;
        assert_eq!(stored.count().await + 1, before, "{claim}");
    }
}

async fn the_follow_moves_on(place: &Place, node: &Node) {
    let old = node.json(&["pin", "follows"]).await[0]["current"].clone();
    assert!(old.is_string());
    let file = place.file("next.txt", "the next version");
    let next = node.says(&["-q", "add", file.to_str().unwrap()]).await;
    node.says(&["name", "publish", "--key", "site", next.trim()]).await;
    node.until(&["pin", "follows"], |it| it[0]["current"] == next.trim()).await;
    node.until(&["pin", "ls"], |it| it.as_array().unwrap().iter().all(|pin| pin["cid"] != old))
        .await;
}

fn text<'a>(entry: &'a Value, field: &str) -> &'a str {
    entry[field].as_str().unwrap()
}

struct StoredClaim<'a> {
    place: &'a Place,
    node: &'a Node,
    http: &'a reqwest::Client,
    claim: &'a Value,
}

impl StoredClaim<'_> {
    /// Sends a request as the claim's owner. `api` is the name of a listener's address file.
    async fn send(&self, api: &str, method: Method, path: &str, body: String) -> Value {
        let read = |path| std::fs::read_to_string(path).unwrap().trim().to_owned();
        let url = format!("http://{}{path}", read(self.node.folder.join(format!("{api}.addr"))));
        let token = read(self.place.path(text(self.claim, "token")));
        let request = self.http.request(method, url).bearer_auth(token).body(body);
        let response = request.send().await.unwrap();
        let (status, body) = (response.status(), response.text().await.unwrap());
        assert!(status.is_success(), "{}: {path}: {body}", self.claim);
        if body.is_empty() { Value::Null } else { serde_json::from_str(&body).unwrap() }
    }

    async fn own_api(&self, method: Method, path: String) -> Value {
        self.send(text(self.claim, "api"), method, &path, String::new()).await
    }

    async fn call(&self, operation: &str, request: Value) -> Value {
        let path = format!("/api/v1/call/{operation}");
        self.send("api", Method::POST, &path, request.to_string()).await
    }

    async fn claims(&self) -> Value {
        self.call("pin.claims", json!({"cid": self.claim["cid"]})).await["items"].take()
    }

    /// The owner's claims on the CID.
    async fn count(&self) -> usize {
        self.claims().await.as_array().unwrap().len()
    }

    async fn is_listed(&self) {
        let cid = text(self.claim, "cid");
        let (name, is_direct) = match text(self.claim, "api") {
            "kubo" => {
                let path = format!("/api/v0/pin/ls?arg={cid}&names=true");
                let pin = &self.own_api(Method::POST, path).await["Keys"][cid];
                (pin["Name"].clone(), text(pin, "Type") == "direct")
            }
            "cluster_api" => {
                let pin = self.own_api(Method::GET, format!("/allocations/{cid}")).await;
                (pin["name"].clone(), text(&pin, "mode") == "direct")
            }
            "pinning" => {
                let listed = self.own_api(Method::GET, format!("/pins?cid={cid}")).await;
                assert_eq!(listed["results"][0]["requestid"], self.claim["id"], "{listed}");
                (listed["results"][0]["pin"]["name"].clone(), false)
            }
            _ => {
                // The claims of the other APIs were removed before this one.
                let claim = &self.claims().await[0]["claim"];
                (claim["name"].clone(), claim["direct"] == true)
            }
        };
        assert_eq!(name.as_str().unwrap_or_default(), text(self.claim, "name"), "{}", self.claim);
        assert_eq!(self.claim["direct"], is_direct, "{}", self.claim);
    }

    async fn remove(&self) {
        let [cid, name, id] = ["cid", "name", "id"].map(|field| text(self.claim, field));
        match text(self.claim, "api") {
            "kubo" => self.own_api(Method::POST, format!("/api/v0/pin/rm?arg={cid}")).await,
            "cluster_api" => self.own_api(Method::DELETE, format!("/pins/{cid}")).await,
            "pinning" => self.own_api(Method::DELETE, format!("/pins/{id}")).await,
            _ => self.call("pin.rm", json!({"cid": cid, "name": name})).await,
        };
    }
}
