//! The users of a standalone node that creates a cluster, and what the audit log records of them.

use serde_json::{Value, json};

use super::harness::{Node, Place, free_address, kit};

fn has(log: &Value, operation: &str, token: Option<&str>) -> bool {
    let mut entries = log.as_array().into_iter().flatten();
    entries.any(|entry| entry["operation"] == operation && entry["token"].as_str() == token)
}

#[tokio::test]
async fn a_new_cluster_inherits_the_users_of_its_first_master() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    node.says(&["user", "add", "alice", "--max-pins", "1"]).await;
    let create = ["api", "token", "create", "laptop", "--user", "alice", "--scope", "pin,files"];
    let secret = node.json(&create).await["token"].as_str().unwrap().to_owned();
    let token = place.file("alice.token", secret).display().to_string();
    let alice = |args: &[&'static str]| [&["--token-file", token.as_str()][..], args].concat();
    let file = place.file("diary", "dear diary").display().to_string();
    let added = node.json(&["--token-file", &token, "add", "--name", "diary", &file]).await;
    let cid = added["root"].as_str().unwrap();
    node.json(&alice(&["files", "mkdir", "/private"])).await;
    let log = node.json(&["audit", "ls"]).await;
    assert!(has(&log, "pin.add", Some("laptop")) && has(&log, "files.commit", Some("laptop")));
    let join = node.run(&["call", "node.join", r#"{"token":""}"#]).await;
    join.refused(8, "E_CONFLICT", &["named tokens"]);

    let (folder, listen) = (node.stopped().await, free_address());
    let init = ["init", "--role", "master", "--listen", &listen, "--advertise", &listen];
    let made = kit(&folder, &init, &[]).await;
    assert!(made.status.success(), "{made:?}");
    let master = Node::up(&folder, &[]).await;
    master.until(&alice(&["whoami"]), |me| me["user"] == "alice").await;
    assert_eq!(master.json(&alice(&["files", "ls", "/"])).await[0]["name"], "private");
    let pins = master.json(&alice(&["pin", "ls"])).await;
    assert_eq!((&pins[0]["cid"], &pins[0]["name"]), (&json!(cid), &json!("diary")));
    assert_eq!(master.json(&["user", "ls"]).await[0]["quota"]["pins"], 1);
    assert_eq!(master.json(&["user", "add", "bob"]).await["id"], 2);
    master.says(&["store", "gc"]).await;
    assert_eq!(master.says(&["cat", cid]).await, "dear diary");

    master.says(&["--token-file", &token, "pin", "rm", cid]).await;
    let log = master.json(&["audit", "ls"]).await;
    assert!(has(&log, "api.token.store", None) && has(&log, "pin.rm", Some("laptop")));
}
