//! Named users and tokens on real nodes. The first test is generated from the registry and the APIs' own lists of routes.

use ipfs_kit_api_testkit::http_client;
use ipfs_kit_core::access::Scope;
use ipfs_kit_core::ops;
use serde_json::{Value, json};

use super::harness::{Ended, Node, PATIENCE, Place};

const KUBO: (&str, &str) = ("IPFS_KIT_KUBO_LISTEN", "127.0.0.1:0");
const FORGED: &str = "ikt_0000000000000000000000000000000000000000000000000000000000000000";

/// Sends requests to the listener whose address is in this file of the data directory. Each returns status and body.
fn listener(
    node: &Node,
    file: &str,
) -> impl AsyncFn(&str, &str, &str, &str) -> (u16, String) + use<> {
    let address = std::fs::read_to_string(node.folder.join(file)).unwrap().trim().to_owned();
    let client = http_client().timeout(PATIENCE).build().unwrap();
    async move |method: &str, path: &str, token: &str, body: &str| {
        let method = method.to_uppercase().parse().unwrap();
        let mut request = client.request(method, format!("http://{address}{path}"));
        if !token.is_empty() {
            request = request.bearer_auth(token);
        }
        let response = request.body(body.to_owned()).send().await.unwrap();
        (response.status().as_u16(), response.text().await.unwrap())
    }
}

async fn token(node: &Node, name: &str, options: &[&str]) -> String {
    let created = node.json(&[&["api", "token", "create", name], options].concat()).await;
    created["token"].as_str().unwrap().to_owned()
}

/// The paths of a Kubo command and of all below it.
fn commands(command: &Value, parent: &str, paths: &mut Vec<String>) {
    for child in command["Subcommands"].as_array().into_iter().flatten() {
        let path = format!("{parent}/{}", child["Name"].as_str().unwrap());
        commands(child, &path, paths);
        paths.push(path);
    }
}

#[tokio::test]
async fn every_operation_and_route_is_refused_without_a_valid_token_that_has_its_scope() {
    let place = Place::new();
    let folder = place.node("n", &[]).await.stopped().await;
    let node = Node::up(&folder, &[KUBO, ("IPFS_KIT_KUBO_REQUIRE_TOKEN", "true")]).await;
    let (native, kubo) = (listener(&node, "api.addr"), listener(&node, "kubo.addr"));
    let reader = token(&node, "reader", &["--scope", "read"]).await;
    let expired = token(&node, "expired", &["--scope", "admin", "--expire", "1ms"]).await;
    let revoked = token(&node, "revoked", &["--scope", "admin"]).await;
    assert_eq!(native("POST", "/api/v1/call/user.ls", &revoked, "").await.0, 200);
    node.says(&["api", "token", "revoke", "revoked"]).await;

    let document = native("GET", "/api/v1/openapi.json", &reader, "").await.1;
    let document: Value = serde_json::from_str(&document).unwrap();
    let mut routes: Vec<(String, String)> = ops::ALL
        .iter()
        .map(|info| ("POST".into(), format!("/api/v1/call/{}", info.name)))
        .collect();
    for (path, methods) in document["paths"].as_object().unwrap() {
        let methods = methods.as_object().unwrap().keys().filter(|_| !path.contains("/call/"));
        routes.extend(methods.map(|method| (method.clone(), path.replace(['{', '}'], ""))));
    }
    let mut paths = Vec::new();
    let tree = kubo("POST", "/api/v0/commands", &reader, "").await.1;
    commands(&serde_json::from_str(&tree).unwrap(), "/api/v0", &mut paths);
    assert!(routes.len() > ops::ALL.len() + 10 && paths.len() > 50);
    for invalid in ["", FORGED, expired.as_str(), revoked.as_str()] {
        for (method, path) in &routes {
            assert_eq!(native(method, path, invalid, "").await.0, 401, "{path}");
        }
        for path in &paths {
            assert_eq!(kubo("POST", path, invalid, "").await.0, 403, "{path}");
        }
    }

    for scope in [Scope::Pin, Scope::Files, Scope::Tasks, Scope::Nodes, Scope::Admin] {
        let others = Scope::ALL.into_iter().filter(|it| ![scope, Scope::Admin].contains(it));
        let others = others.map(Scope::name).collect::<Vec<_>>().join(",");
        let lacking = token(&node, scope.name(), &["--scope", &others]).await;
        for info in ops::ALL.iter().filter(|info| info.need_of_clients().scope() == scope) {
            let path = format!("/api/v1/call/{}", info.name);
            let (status, body) = native("POST", &path, &lacking, info.example).await;
            assert!(status == 403 && body.contains(&format!("lacks the {scope} scope")), "{body}");
        }
    }
    for path in ["/api/v0/files/mkdir?arg=/a", "/api/v0/key/list", "/api/v0/shutdown"] {
        assert!(kubo("POST", path, &reader, "").await.1.contains("lacks the"), "{path}");
    }
    assert!(native("PUT", "/api/v1/block", &reader, "x").await.1.contains("lacks the pin scope"));
    assert_eq!(native("POST", "/api/v1/tokens/api", &reader, "").await.0, 403);

    let shown = node.says(&["api", "token", "ls"]).await + &node.says(&["audit", "ls"]).await;
    assert!(shown.contains("api.token.revoke") && !(shown + &node.log()).contains(&reader[4..]));
}

/// A named user who runs commands on one node.
struct User<'a> {
    node: &'a Node,
    token_file: String,
}

impl<'a> User<'a> {
    async fn add(place: &Place, admin: &Node, node: &'a Node, name: &str, quota: &[&str]) -> Self {
        admin.says(&[&["user", "add", name], quota].concat()).await;
        let secret = token(admin, name, &["--user", name, "--scope", "pin,files,tasks"]).await;
        let token_file = place.file(&format!("{name}.token"), secret).display().to_string();
        node.until(&["--token-file", &token_file, "whoami"], |me| me["user"] == name).await;
        Self { node, token_file }
    }

    async fn run(&self, args: &[&str]) -> Ended {
        self.node.run(&[&["--token-file", self.token_file.as_str()], args].concat()).await
    }

    async fn json(&self, args: &[&str]) -> Value {
        self.node.json(&[&["--token-file", self.token_file.as_str()], args].concat()).await
    }
}

/// What must hold wherever the users are kept. `admin` manages them, and they use `node`.
async fn users_are_kept_apart<'a>(place: &Place, admin: &Node, node: &'a Node) -> [User<'a>; 2] {
    let alice = User::add(place, admin, node, "alice", &[]).await;
    let bob = User::add(place, admin, node, "bob", &["--max-bytes", "100B"]).await;
    let file = |name: &str, content: String| place.file(name, content).display().to_string();
    let (old, new) = (file("old", "o".repeat(100)), file("new", "n".repeat(100)));
    let added = alice.json(&["add", "--name", "diary", &old]).await;
    let cid = added["root"].as_str().unwrap();
    alice.json(&["files", "mkdir", "/private"]).await;

    assert_eq!(bob.json(&["pin", "ls"]).await, json!([]));
    assert_eq!(bob.json(&["files", "ls", "/"]).await, json!([]));
    assert_eq!(admin.json(&["files", "ls", "/"]).await, json!([]));
    assert!(!bob.json(&["index", "find", "diary"]).await.to_string().contains(cid));
    assert!(alice.json(&["index", "find", "diary"]).await.to_string().contains(cid));
    for command in ["status", "rm", "recover"] {
        bob.run(&["pin", command, cid]).await.refused(3, "E_NOT_FOUND", &[]);
    }
    bob.run(&["pin", "rm", "--all", cid]).await.refused(6, "E_NOT_PERMITTED", &["admin scope"]);
    assert_eq!(admin.json(&["pin", "ls"]).await[0]["cid"], cid);

    // The size that counts is measured: bob states none.
    let pin = bob.json(&["pin", "add", cid, "--name", "copy"]).await;
    assert_eq!((&pin["name"], &pin["claim_count"]), (&json!("copy"), &json!(1)), "{pin}");
    bob.run(&["add", &new]).await.refused(8, "E_QUOTA", &["100 bytes"]);

    let stored = admin.json(&["add", &new]).await;
    let to = stored["root"].as_str().unwrap();
    assert_eq!(alice.json(&["pin", "update", cid, to]).await["name"], "diary");
    alice.run(&["pin", "status", cid]).await.refused(3, "E_NOT_FOUND", &[]);
    node.says(&["store", "gc"]).await;
    assert_eq!(node.says(&["cat", cid]).await, "o".repeat(100), "bob still claims it");
    assert_eq!(alice.json(&["files", "ls", "/"]).await[0]["name"], "private");
    [alice, bob]
}

#[tokio::test]
async fn a_standalone_node_keeps_users_apart() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let [alice, _] = users_are_kept_apart(&place, &node, &node).await;
    node.run(&["user", "rm", "alice"]).await.refused(8, "E_CONFLICT", &["still has pins"]);
    node.says(&["--yes", "user", "rm", "alice", "--purge"]).await;
    alice.run(&["pin", "ls"]).await.refused(5, "E_UNAUTHORISED", &["revoked"]);
}

#[tokio::test]
async fn a_cluster_keeps_users_apart_when_a_worker_forwards_their_requests() {
    let place = Place::new();
    let master = place.master("m").await;
    let worker = place.worker("w", &master).await;
    let [alice, bob] = users_are_kept_apart(&place, &master, &worker).await;

    let task =
        alice.json(&["call", "task.run", r#"{"run":{"kind":"noop"}}"#]).await["id"].to_string();
    assert_eq!(bob.json(&["task", "ls"]).await, json!([]));
    for command in ["show", "cancel"] {
        bob.run(&["task", command, &task]).await.refused(3, "E_NOT_FOUND", &[]);
    }
    alice.json(&["task", "show", &task]).await;

    worker.run(&["user", "add", "carol"]).await.refused(6, "E_NOT_PERMITTED", &["a master"]);
    master.says(&["--yes", "user", "rm", "alice", "--purge"]).await;
    assert_eq!(master.json(&["user", "ls"]).await.as_array().unwrap().len(), 1);
    // Whether or not the worker knows yet, the master refuses it.
    alice.run(&["pin", "ls"]).await.refused(5, "E_UNAUTHORISED", &["revoked"]);
    assert!(master.says(&["audit", "ls"]).await.contains("user.rm"));
}
