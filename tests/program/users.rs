//! Named users and tokens on real nodes. `cases` has a request for every route of every API, which the other modules send
//! as different callers. The tests in this file use the CLI.

use serde_json::{Value, json};

use super::harness::{Ended, Node, Place};

mod anonymous;
mod cases;
mod client;
mod exposure;
mod fairness;
mod isolation;
mod pins;
mod privacy_changes;
mod private;
mod quotas;
mod refusals;
mod restore;
mod secrets;
mod setup;

use setup::token;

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

    fn token(&self) -> String {
        std::fs::read_to_string(&self.token_file).unwrap()
    }

    async fn says(&self, args: &[&str]) -> String {
        let args = [&["--token-file", self.token_file.as_str()], args].concat();
        self.node.says(&args).await.trim().to_owned()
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
    let events = ["events", "--kind", "pin,task", "--last", "1000"];
    let (own, other) = (alice.json(&events).await.to_string(), bob.json(&events).await.to_string());
    for private in ["diary", r#""kind":"task""#] {
        assert!(own.contains(private) && !other.contains(private), "{private}: {own} {other}");
    }

    worker.run(&["user", "add", "carol"]).await.refused(6, "E_NOT_PERMITTED", &["a master"]);
    master.says(&["--yes", "user", "rm", "alice", "--purge"]).await;
    assert_eq!(master.json(&["user", "ls"]).await.as_array().unwrap().len(), 1);
    // Whether or not the worker knows yet, the master refuses it.
    alice.run(&["pin", "ls"]).await.refused(5, "E_UNAUTHORISED", &["revoked"]);
    assert!(master.says(&["audit", "ls"]).await.contains("user.rm"));
}
