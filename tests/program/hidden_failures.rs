//! No failure looks like a success or like an empty result.

use ipfs_kit_client::Client;
use serde_json::{Value, json};

use super::harness::{Node, Place};

/// A node that allows a shell, whatever the size of this machine.
const RUNS_TASKS: &[(&str, &str)] = &[
    ("IPFS_KIT_TASKS_PROGRAMS", "/bin/sh"),
    ("IPFS_KIT_TASKS_CPUS", "2"),
    ("IPFS_KIT_TASKS_MEMORY", "4GiB"),
    ("IPFS_KIT_TASKS_DISK", "16GiB"),
];

/// A cluster of one master, which runs the tasks itself.
async fn task_runner(place: &Place) -> Node {
    let master = Node::up(&place.master("m").await.stopped().await, RUNS_TASKS).await;
    master.until(&["task", "kinds"], |kinds| kinds[0]["workers"] == 1).await;
    master
}

async fn add(node: &Node, args: &[&str]) -> String {
    node.says(&[&["-q", "add"], args].concat()).await.trim().to_owned()
}

/// Runs a command that has to end with exit status 4; its JSON output.
async fn degraded(node: &Node, args: &[&str]) -> Value {
    let ended = node.run(&[&["--output", "json"], args].concat()).await;
    assert_eq!(ended.status.code(), Some(4), "{ended:?}");
    serde_json::from_str(&ended.stdout).unwrap()
}

#[tokio::test]
async fn a_standalone_pin_fails_when_its_segments_are_deleted() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    std::fs::create_dir(place.path("tree")).unwrap();
    place.file("tree/file", "content");
    let root = add(&node, &["tree"]).await;
    std::fs::write(place.path("root.block"), node_block(&node, &root).await).unwrap();
    let folder = node.stopped().await;
    for entry in std::fs::read_dir(folder.join("blocks")).unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_some_and(|extension| extension == "seg") {
            std::fs::remove_file(path).unwrap();
        }
    }
    let node = Node::up(&folder, &[]).await;
    assert_eq!(node.json(&["pin", "ls"]).await[0]["status"], "failed");

    // With the root block back, only a walk finds that the file is missing.
    node.says(&["block", "put", "root.block", "--cid-codec", "dag-pb"]).await;
    let request = json!({ "cid": root }).to_string();
    let pin = node.json(&["call", "pin.status", &request]).await;
    assert_eq!((&pin["status"], &pin["replicas_live"]), (&json!("failed"), &json!(0)));
    assert_eq!(node.json(&["pin", "ls", "--status", "failed"]).await[0]["cid"], root);
    assert_eq!(node.json(&["pin", "ls", "--status", "pinned"]).await, json!([]));
    assert_eq!(degraded(&node, &["store", "verify"]).await[0]["missing_from"], root);

    add(&node, &["tree"]).await;
    assert_eq!(node.json(&["pin", "ls"]).await[0]["status"], "pinned");
    assert_eq!(node.json(&["store", "verify"]).await, json!([]));
}

async fn node_block(node: &Node, cid: &str) -> Vec<u8> {
    let client = Client::of_folder(&node.folder).unwrap();
    client.block(&cid.parse().unwrap()).await.unwrap()
}

#[tokio::test]
async fn a_replica_whose_holder_gives_no_proof_is_not_verified() {
    let place = Place::new();
    let master = place.master("m").await;
    let worker = place.worker("w", &master).await;
    place.file("file", "content");
    let again = ["add", "file", "--replicas", "2"];
    assert_eq!(master.json(&again).await["unverified"], 0);
    worker.kill().await;
    // The replica counts as durable until its holder is declared lost.
    let added = degraded(&master, &again).await;
    assert_eq!([&added["copies"], &added["unverified"], &added["needed"]], [2, 1, 2], "{added}");
}

#[tokio::test]
async fn skipped_entries_are_reported_after_many_later_failures() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    place.file("file", "content");
    let file = add(&node, &["file"]).await;
    let link = json!({ "Hash": { "/": file }, "Name": "a/b", "Tsize": 7 });
    let directory = json!({ "Data": { "/": { "bytes": "CAE" } }, "Links": [link] });
    place.file("directory", directory.to_string());
    let root = node.says(&["-q", "dag", "put", "directory", "--store-codec", "dag-pb"]).await;
    let client = Client::of_folder(&node.folder).unwrap();
    let get = async |path: &str| {
        let mut download = client.get(path.trim(), None).await.unwrap();
        while download.next().await.unwrap().is_some() {}
        download
    };
    let (complete, first) = (get(&file).await, get(&root).await);
    for _ in 0..70 {
        assert!(get(&root).await.left_out().await.unwrap()[0].contains("slash"));
    }
    assert!(first.left_out().await.unwrap()[0].contains("no longer has their names"));
    assert!(complete.left_out().await.unwrap().is_empty());

    let _restarted = Node::up(&node.folder_after_kill().await, &[]).await;
    assert!(first.left_out().await.unwrap()[0].contains("no longer has a record"));
}

#[tokio::test]
async fn a_called_add_counts_what_it_skipped() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    std::fs::create_dir(place.path("tree")).unwrap();
    place.file("tree/.hidden", "skipped");
    let added = node.json(&["call", "add", r#"{"path":"tree"}"#]).await;
    assert_eq!(added["skipped"], json!({ "hidden": 1, "special": 0, "ignored": 0 }));
}

#[tokio::test]
async fn a_fan_out_reports_the_symbolic_links_that_it_skips() {
    let place = Place::new();
    let master = task_runner(&place).await;
    std::fs::create_dir(place.path("tree")).unwrap();
    place.file("tree/a.csv", "a");
    for link in ["tree/link.csv", "tree/link.txt"] {
        std::os::unix::fs::symlink("a.csv", place.path(link)).unwrap();
    }
    let tables = format!("{}/*.csv", add(&master, &["tree"]).await);
    let run = ["task", "run", "noop", "--each", &tables];
    assert_eq!(master.json(&run).await["skipped_symlinks"], 1);
    let dry = master.says(&[&run[..], &["--dry-run"]].concat()).await;
    assert!(dry.contains("symbolic links that get no item: 1"), "{dry}");
}

#[tokio::test]
async fn a_task_whose_only_input_has_no_result_fails() {
    let place = Place::new();
    let master = task_runner(&place).await;
    master.says(&["task", "run", "noop", "--watch"]).await;
    let pin = ["-q", "task", "run", "pin", "--name", "kept", "--watch", "--input", "task:1"];
    master.run(&pin).await.refused(1, "E_TASK", &["task:1 has no result"]);

    // With another input, it only decides the order.
    place.file("file", "content");
    let file = add(&master, &["file"]).await;
    master.says(&[&pin[..], &["--input", file.as_str()]].concat()).await;
    assert_eq!(master.says(&["task", "logs", "3"]).await, "the input task:1 has no result\n");
}

#[tokio::test]
async fn a_log_that_was_lost_with_its_worker_is_not_an_empty_one() {
    let place = Place::new();
    let master = task_runner(&place).await;
    let script = "echo started; exec sleep 600";
    master.says(&["task", "run", "--at-most-once", "exec", "sh", "--", "-c", script]).await;
    let logs = ["call", "task.logs", r#"{"id":1}"#];
    master.until(&logs, |part| part["text"] == "started\n").await;
    let master = Node::up(&master.folder_after_kill().await, RUNS_TASKS).await;
    master.until(&["task", "show", "1"], |task| task["state"] == "failed").await;
    let lost = master.run(&["task", "logs", "1"]).await;
    assert_eq!(lost.status.code(), Some(4), "{lost:?}");
    assert!(lost.stderr.contains("the log of this attempt is lost"), "{lost:?}");

    master.says(&["task", "run", "--watch", "exec", "sh", "--", "-c", "true"]).await;
    assert_eq!(master.says(&["task", "logs", "2"]).await, "");
}

#[tokio::test]
async fn an_invalid_index_depth_is_refused() {
    let place = Place::new();
    place.file("file", "content");
    for node in [place.node("n", &[]).await, place.master("m").await] {
        let file = add(&node, &["file"]).await;
        for depth in ["ipfs-kit.index=deep", "ipfs-kit.index=256"] {
            let pinned = node.run(&["pin", "add", &file, "--meta", depth]).await;
            pinned.refused(2, "E_USAGE", &["ipfs-kit.index"]);
            let added = node.run(&["add", "file", "--meta", depth]).await;
            added.refused(2, "E_USAGE", &["ipfs-kit.index"]);
        }
        node.says(&["pin", "add", &file, "--meta", "ipfs-kit.index=all"]).await;
    }
}
