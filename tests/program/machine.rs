//! What a node reports about its machine: limits, volatile storage and the job sandbox.

use std::path::Path;

use serde_json::Value;

use super::harness::{Place, kit};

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
