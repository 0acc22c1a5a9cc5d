//! Quotas protect the disk: bytes count as they arrive, and whatever a user stores goes with the user.

use serde_json::{Value, json};

use super::User;
use super::client::{Api, Case, Client};
use super::setup;
use crate::harness::{Node, Place, text};

const MIB: u64 = 1 << 20;

/// A file without repeated blocks.
fn noise(place: &Place, name: &str, len_bytes: u64) -> String {
    let lines = (0..len_bytes / 16)
        .map(|line| format!("{name:.5}{line:>width$}\n", width = 15 - name.len().min(5)));
    text(&place.file(name, lines.collect::<String>())).to_owned()
}

async fn stored(node: &Node) -> (u64, u64) {
    let stat = node.json(&["store", "stat"]).await;
    (stat["block_bytes"].as_u64().unwrap(), stat["leases"].as_u64().unwrap())
}

async fn uploads_stop_at_the_quota(place: &Place, admin: &Node, node: &Node) {
    let user = User::add(place, admin, node, "alice", &["--max-bytes", "1MiB"]).await;
    let (large, block) = (noise(place, "large", 28 * MIB), noise(place, "block", 3 * MIB / 2));
    let car = text(&place.path("car")).to_owned();
    let elsewhere = place.node("elsewhere", &[]).await;
    let root = elsewhere.json(&["add", &large]).await["root"].as_str().unwrap().to_owned();
    elsewhere.says(&["dag", "export", &root, "-o", &car]).await;
    let uploads: [&[&str]; 6] = [
        &["add", &large],
        &["add", "--pin=false", &large],
        &["dag", "import", &car],
        &["files", "write", "--create", "/large", &large],
        &["block", "put", "--pin", &block],
        &["block", "put", &block],
    ];
    for upload in uploads {
        user.run(upload).await.refused(8, "E_QUOTA", &["1048576 bytes"]);
        let (bytes, leases) = stored(node).await;
        assert!(bytes < MIB + MIB / 8 && leases == 0, "{upload:?}: {bytes} bytes, {leases} leases");
        node.says(&["store", "gc"]).await;
    }

    // Each of these fits the quota, and no two do.
    let [one, two] = ["one", "two"].map(|name| noise(place, name, 3 * MIB / 5));
    user.says(&["block", "put", &one]).await;
    user.run(&["block", "put", &two]).await.refused(8, "E_QUOTA", &["unpinned blocks"]);
    node.says(&["store", "gc"]).await;
    user.says(&["add", &one]).await;
    user.says(&["add", &one]).await;
    for upload in [&["add", &two][..], &["block", "put", "--pin", &two]] {
        user.run(upload).await.refused(8, "E_QUOTA", &["1048576 bytes"]);
    }
    node.says(&["store", "gc"]).await;
    assert!(stored(node).await.0 < 3 * MIB / 4, "the refused content is still kept");
}

#[tokio::test]
async fn uploads_to_a_standalone_node_stop_at_the_quota() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    uploads_stop_at_the_quota(&place, &node, &node).await;
}

#[tokio::test]
async fn uploads_to_a_worker_stop_at_the_quota() {
    let place = Place::new();
    let (master, worker) = setup::cluster(&place, &[]).await;
    uploads_stop_at_the_quota(&place, &master, &worker).await;
}

#[tokio::test]
async fn pins_that_are_not_measured_yet_count_against_the_next_one() {
    let place = Place::new();
    let (master, worker) = setup::cluster(&place, &[]).await;
    let user = User::add(&place, &master, &master, "alice", &["--max-bytes", "1MiB"]).await;
    worker.kill().await;
    let [one, two] = ["one", "two"].map(|name| noise(&place, name, 3 * MIB / 5));
    let add = ["add", "--ack", "local", "--on", "w"];
    user.says(&[&add[..], &[&one]].concat()).await;
    user.run(&[&add[..], &[&two]].concat()).await.refused(8, "E_QUOTA", &[]);
}

#[tokio::test]
async fn the_outputs_of_tasks_are_their_users_claims() {
    let place = Place::new();
    let (master, worker) = setup::cluster(&place, &[]).await;
    let user = User::add(&place, &master, &worker, "alice", &["--max-bytes", "1MiB"]).await;
    let input = async |name: &str, len_bytes| {
        master.json(&["add", &noise(&place, name, len_bytes)]).await["root"].clone()
    };
    let run = async |spec: Value| {
        let id = user.json(&["call", "task.run", &spec.to_string()]).await["id"].to_string();
        let has_ended = |task: &Value| task["state"] == "succeeded" || task["state"] == "failed";
        master.until(&["task", "show", &id], has_ended).await
    };
    let copy = |input: Value| {
        let results = json!({ "keep_ms": 10 * 365 * 24 * 3600 * 1000u64 });
        json!({ "run": { "kind": "transform", "args": ["concat"] }, "inputs": [input], "results": results })
    };
    let failed = run(copy(input("large", 5 * MIB).await)).await;
    assert!(failed["state"] == "failed" && failed.to_string().contains("quota"), "{failed}");

    let small = input("small", MIB / 4).await;
    let succeeded = run(copy(small.clone())).await;
    assert_eq!(succeeded["state"], "succeeded", "{succeeded}");
    let fan_out =
        run(json!({ "run": { "kind": "analyze", "args": ["dag"] }, "each": [small] })).await;
    assert_eq!(fan_out["state"], "succeeded", "{fan_out}");
    let of_tasks = |pins: &Value| pins.to_string().matches(r#""name":"task "#).count();
    assert!(of_tasks(&user.json(&["pin", "ls"]).await) > 0);
    master
        .until(&["user", "ls"], |users| users[0]["usage"]["bytes"].as_u64() >= Some(MIB / 4))
        .await;

    // Nothing leads a caller without a token to them.
    let client = Client::of(&worker);
    let kubo = async |line: &str| client.send(&Case::new(Api::Kubo, line, ""), "").await;
    let listed = kubo("POST /api/v0/pin/ls?type=recursive").await.json();
    assert_eq!(listed["Keys"].as_object().unwrap().len(), 2, "{listed}");
    let blocks = kubo("POST /api/v0/refs/local").await;
    assert!(blocks.body.contains("has named users") && !blocks.body.contains("baf"), "{blocks:?}");

    let waiting = json!({ "run": { "kind": "noop" }, "schedule": { "labels": ["nowhere"] } });
    let waiting = user.json(&["call", "task.run", &waiting.to_string()]).await["id"].to_string();
    master.says(&["--yes", "user", "rm", "alice", "--purge"]).await;
    assert_eq!(of_tasks(&master.json(&["pin", "ls"]).await), 0);
    assert_eq!(master.json(&["task", "show", &waiting]).await["state"], "cancelled");
}

#[tokio::test]
async fn a_user_whose_files_are_empty_is_removed() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let user = User::add(&place, &node, &node, "alice", &[]).await;
    user.says(&["files", "mkdir", "/a"]).await;
    node.run(&["user", "rm", "alice"]).await.refused(8, "E_CONFLICT", &["mutable files"]);
    user.says(&["files", "rm", "-r", "/a"]).await;
    node.says(&["--yes", "user", "rm", "alice"]).await;
}
