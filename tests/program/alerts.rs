//! Faults as an operator sees them: in `alerts`, in the event stream, and at a webhook.

use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::Router;
use axum::http::StatusCode;
use axum::routing::post;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::harness::{Node, Place, spawn_kit};

const PATIENCE: Duration = Duration::from_secs(120);

/// A server that refuses its first request. Returns its URL, and the notifications about lost members.
async fn webhook() -> (String, mpsc::Receiver<Value>) {
    let (sender, received) = mpsc::channel(16);
    let has_refused = Arc::new(AtomicBool::new(false));
    let receive = move |body: String| {
        let (sender, has_refused) = (sender.clone(), Arc::clone(&has_refused));
        async move {
            if !has_refused.swap(true, Ordering::SeqCst) {
                return StatusCode::SERVICE_UNAVAILABLE;
            }
            let body: Value = serde_json::from_str(&body).unwrap();
            if body["alert"]["kind"] == "member-lost" {
                sender.send(body).await.unwrap();
            }
            StatusCode::NO_CONTENT
        }
    };
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/hook/s3cret", listener.local_addr().unwrap());
    let router = Router::new().route("/hook/s3cret", post(receive));
    tokio::spawn(async move { axum::serve(listener, router).await });
    (url, received)
}

/// The alerts about lost members; a busy machine may have others.
fn lost(alerts: &Value) -> Vec<&Value> {
    alerts.as_array().unwrap().iter().filter(|alert| alert["kind"] == "member-lost").collect()
}

/// A cluster of one master and one worker that raises alerts after a second.
pub async fn watched_pair(place: &Place) -> (Node, Node) {
    let master = place.master("m").await;
    let worker = place.worker("w", &master).await;
    master.until(&["cluster", "config", "get"], |info| info["revision"] == 1).await;
    let values = ["alerts.after", "1s", "pins.replicas_min", "1", "pins.replicas_max", "1"];
    master.says(&[&["cluster", "config", "set"], &values[..]].concat()).await;
    (master, worker)
}

fn of_kind<'a>(alerts: &'a Value, kind: &str) -> Option<&'a Value> {
    alerts.as_array().unwrap().iter().find(|alert| alert["kind"] == kind)
}

/// Waits for an alert, which `status` and `doctor` must show too. All three mention `subject`.
pub async fn until_reported(node: &Node, kind: &str, subject: &str) -> Value {
    let all = node.until(&["alerts", "ls"], |all| of_kind(all, kind).is_some()).await;
    let alert = of_kind(&all, kind).unwrap().clone();
    assert!(alert["cause"].as_str().unwrap().contains(subject), "{alert}");
    for command in ["status", "doctor"] {
        node.until(&[command], |output| output.to_string().contains(subject)).await;
    }
    alert
}

pub async fn until_cleared(node: &Node, kind: &str) {
    node.until(&["alerts", "ls"], |all| of_kind(all, kind).is_none()).await;
}

#[tokio::test]
async fn a_name_whose_key_leaves_is_reported_until_another_member_publishes_it() {
    let place = Place::new();
    let (master, worker) = watched_pair(&place).await;
    let name = worker.says(&["-q", "key", "gen", "site"]).await;
    let publish = ["name", "publish", "--key=site", "bafkqaaa"];
    worker.says(&[&publish[..], &["--lifetime=16s"]].concat()).await;
    let left = master.run(&["--yes", "node", "leave", "w"]).await;
    assert!(left.stderr.contains(name.trim()) && left.stderr.contains("keys/site.key"), "{left:?}");
    until_reported(&master, "name-expiring", name.trim()).await;
    master.says(&["key", "import", "site", "w/keys/site.key"]).await;
    master.says(&publish).await;
    until_cleared(&master, "name-expiring").await;
}

#[tokio::test]
async fn a_lost_worker_is_listed_streamed_and_posted_and_so_is_its_return() {
    let place = Place::new();
    let (url, mut posted) = webhook().await;
    let file = place.file("webhooks", url).display().to_string();
    let folder = place.master("m").await.stopped().await;
    let master = Node::up(&folder, &[("IPFS_KIT_ALERTS_WEBHOOKS_FILE", file.as_str())]).await;
    let worker = place.worker("w", &master).await;
    master.until(&["cluster", "config", "get"], |info| info["revision"] == 1).await;
    master.says(&["cluster", "config", "set", "members.repair_grace", "0s"]).await;
    let changed = worker.json(&["events", "--kind", "setting", "--last", "1"]).await;
    assert!(changed[0]["message"].as_str().unwrap().contains("repair_grace"), "{changed}");

    let folder = worker.folder_after_kill().await;
    let active = master.until(&["alerts", "ls"], |all| lost(all).len() == 1).await;
    assert!(master.says(&["alerts", "ls"]).await.contains("ipfs-kit node rm n2"));
    let raised = timeout(PATIENCE, posted.recv()).await.unwrap().unwrap();
    assert_eq!((&raised["status"], &raised["alert"]), (&json!("raised"), lost(&active)[0]));

    // It resumes in the past, and goes on with what happens later.
    let after = changed[0]["id"].as_str().unwrap();
    let follow = ["--output", "ndjson", "events", "-f", "--kind", "alert", "--after", after];
    let mut follower = spawn_kit(&master.folder, &follow);
    let mut follower = follower.stdout(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
    let mut lines = BufReader::new(follower.stdout.take().unwrap()).lines();
    let mut next_action = async || loop {
        let line = timeout(PATIENCE, lines.next_line()).await.unwrap().unwrap().unwrap();
        let event: Value = serde_json::from_str(&line).unwrap();
        if event["alert"]["kind"] == "member-lost" {
            return event["action"].clone();
        }
    };
    assert_eq!(next_action().await, "raised");
    master.says(&["alerts", "silence", "member-lost", "--node", "w", "--for", "1h"]).await;
    assert_eq!(lost(&master.json(&["alerts", "ls"]).await)[0]["silenced"], true);
    let worker = Node::up(&folder, &[]).await;
    assert_eq!(next_action().await, "cleared");
    assert_eq!(timeout(PATIENCE, posted.recv()).await.unwrap().unwrap()["status"], "cleared");
    worker.until(&["alerts", "history"], |all| !lost(all).is_empty()).await;
    assert!(!master.log().contains("s3cret"));

    master.run(&["events", "--after", "1-999999-0"]).await.refused(
        2,
        "E_USAGE",
        &["not a position"],
    );
    worker.run(&["alerts", "silence", "member-lost"]).await.refused(6, "E_NOT_PERMITTED", &[]);
}
