//! Input that would exhaust the stack, the memory or the time of whatever parses it.

use std::mem::ManuallyDrop;
use std::os::unix::fs::MetadataExt;

use serde_json::{Value, json};

use crate::harness::{Node, Place, eventually, http_post};

fn nested(opening: &str, depth: usize) -> String {
    format!("*{}b{}", opening.repeat(depth), "}".repeat(depth))
}

async fn check(node: &Node, pattern: String) -> String {
    let task = json!({ "run": { "kind": "noop" }, "each": [pattern] });
    http_post(node, "/api/v1/call/task.check", &task.to_string()).await
}

/// Stores a directory whose entries all link to `child`.
async fn directory(place: &Place, node: &Node, names: &[String], child: &str) -> String {
    let link = |name| json!({ "Hash": { "/": child }, "Name": name, "Tsize": 0 });
    let links: Vec<Value> = names.iter().map(link).collect();
    let block = json!({ "Data": { "/": { "bytes": "CAE" } }, "Links": links });
    let file = place.file("block", block.to_string());
    let put = ["-q", "dag", "put", "--store-codec", "dag-pb", file.to_str().unwrap()];
    node.says(&put).await.trim().to_owned()
}

#[tokio::test]
async fn patterns_are_limited_before_they_are_compiled() {
    let place = Place::new();
    let node = place.master("m").await;
    let root = directory(&place, &node, &["a".to_owned()], "bafkqaaa").await;
    let hidden = [nested("{[}],", 300), nested("{\\},", 300)];
    for pattern in [nested("{a,", 100_000), "?".repeat(900_000)].into_iter().chain(hidden) {
        let response = check(&node, format!("{root}/{pattern}")).await;
        assert!(response.contains("E_USAGE") && response.contains("32 opening"), "{response:.300}");
        let rules = place.file("rules", pattern);
        let rules = rules.to_str().unwrap();
        let ended = node.run(&["add", "--ignore-rules-path", rules, rules]).await;
        ended.refused(2, "E_USAGE", &["32 opening"]);
    }
    for largest in [nested("{a,*", 32), "*".repeat(4096)] {
        let response = check(&node, format!("{root}/{largest}")).await;
        assert!(response.contains("\"workers\""), "{response:.300}");
    }
}

#[tokio::test]
async fn a_fan_out_stops_collecting_paths_at_their_size_limit() {
    let place = Place::new();
    let node = place.master("m").await;
    let names: Vec<String> = (0..8).map(|number| format!("{number:0250}")).collect();
    let mut root = "bafkqaaa".to_owned();
    for _ in 0..8 {
        root = directory(&place, &node, &names, &root).await;
    }
    let response = check(&node, root).await;
    assert!(response.contains("32 MiB of paths"), "{response:.300}");
}

#[tokio::test]
async fn a_dag_json_link_is_limited_before_it_is_decoded() {
    let place = Place::new();
    let node = place.node("a", &[]).await;
    let file = place.file("link", json!({ "/": "z".repeat(10_000) }).to_string());
    let ended = node.run(&["dag", "put", file.to_str().unwrap()]).await;
    assert!(ended.stderr.contains("a link has at most"), "{:.300}", ended.stderr);
}

#[tokio::test]
async fn what_a_job_left_is_removed_however_deep_it_is() {
    // After a failure, removing it would overflow the stack and abort the other tests.
    let place = ManuallyDrop::new(Place::new());
    let data = place.master("m").await.stopped().await;
    let (tree, parent) = (data.join("jobs/tree"), data.join("jobs/parent"));
    std::fs::create_dir_all(&tree).unwrap();
    // Built from the bottom, because no path can be this long.
    for _ in 0..30_000 {
        std::fs::create_dir(&parent).unwrap();
        std::fs::rename(&tree, parent.join("d")).unwrap();
        std::fs::rename(&parent, &tree).unwrap();
    }
    let removed =
        data.join(format!("jobs.removed-{}", data.join("jobs").metadata().unwrap().ino()));
    let node = Node::up(&data, &[]).await;
    node.works("text").await;
    // Only progress has a deadline: on some file systems, each removal waits for the disk.
    let changed = || removed.metadata().and_then(|it| it.modified()).ok();
    while let last @ Some(_) = changed() {
        assert!(eventually(async || changed() != last).await, "{}", node.log());
    }
    let mut names = data.read_dir().unwrap().map(|entry| entry.unwrap().file_name());
    assert!(!names.any(|name| name.to_string_lossy().starts_with("jobs")));
    node.stopped().await;
    drop(ManuallyDrop::into_inner(place));
}
