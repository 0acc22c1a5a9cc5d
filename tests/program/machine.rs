//! What a node reports about its machine: limits, volatile storage and the job sandbox.

use std::path::Path;

use serde_json::Value;

use super::harness::{Node, Place, kit};

const VOLATILE: &str = "volatile storage";

async fn warnings(node: &Node) -> String {
    node.json(&["status"]).await["warnings"].to_string()
}

/// The first finding of `doctor` whose check or text contains `part`.
async fn finding(folder: &Path, part: &str) -> Value {
    let ended = kit(folder, &["--output", "json", "doctor"], &[]).await;
    let findings: Vec<Value> = serde_json::from_str(&ended.stdout).unwrap();
    let found = findings.into_iter().find(|row| row.to_string().contains(part));
    found.unwrap_or_else(|| panic!("{part} is not in {ended:?}"))
}

#[tokio::test]
async fn doctor_says_when_the_open_file_limit_of_the_node_is_unknown() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let is_unknown = async || {
        let files = finding(&node.folder, "open files").await;
        files["finding"].as_str().unwrap().starts_with("unknown")
    };
    assert!(!is_unknown().await);
    // As seen from outside a container: the PID is that of no process, or of another one.
    for pid in [i32::MAX.cast_unsigned(), std::process::id()] {
        std::fs::write(node.folder.join("lock"), pid.to_string()).unwrap();
        assert!(is_unknown().await, "{pid}");
    }
}

#[tokio::test]
async fn members_on_tmpfs_warn_and_are_promoted_only_by_an_operator() {
    let Some(place) = Place::in_memory() else {
        eprintln!("skipped: /dev/shm is not a writable tmpfs");
        return;
    };
    // A container's /dev/shm is smaller than the default reserve.
    let strict = [("IPFS_KIT_STORAGE_ALLOW_VOLATILE", "false"), ("IPFS_KIT_STORAGE_RESERVE", "0B")];
    let master = place.master("m").await;
    assert!(!warnings(&master).await.contains(VOLATILE), "the harness allows it");
    let folder = master.stopped().await;
    assert_eq!(finding(&folder, VOLATILE).await["status"], "warn");
    let master = Node::up(&folder, &strict).await;
    assert!(warnings(&master).await.contains("would not survive a reboot"));
    assert_eq!(finding(&folder, VOLATILE).await["status"], "warn");
    master.has_written(VOLATILE).await;

    let worker = Node::up(&place.worker("w", &master).await.stopped().await, &strict).await;
    assert!(warnings(&worker).await.contains("replicas would not survive a reboot"));
    // The policy takes its candidates from the same judgement.
    let is_ruled_out = |seen: &Value| seen["suits"][0]["limit"] == "volatile_storage";
    master.until(&["role", "show", "w"], is_ruled_out).await;
    master.says(&["node", "promote", "w"]).await;
    worker.until(&["status"], |status| status["warnings"].to_string().contains("Raft log")).await;
}
