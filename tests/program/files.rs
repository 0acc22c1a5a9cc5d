//! Mutable files, direct pins and `refs`, on a standalone node and in a cluster.

use futures_util::future::join_all;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::harness::{Node, PATIENCE, Place, collect_garbage, free_address, kit, line, text};

/// The empty directory, as Kubo has it.
const EMPTY: &str = "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn";
/// The raw block `missing`, which no node has.
const MISSING: &str = "bafkreih7uy2yhx5gobvypuuexbvq22j2cypeqqfk2lc46225e7b3syq7pu";

async fn write(place: &Place, node: &Node, path: &str, content: &str) {
    let local = place.file(&path.replace('/', "_"), content);
    node.says(&["files", "write", "-ep", "--truncate", path, local.to_str().unwrap()]).await;
}

async fn names(node: &Node, path: &str) -> Vec<String> {
    let entries = node.json(&["files", "ls", path]).await;
    let name = |entry: &Value| entry["name"].as_str().unwrap().to_owned();
    entries.as_array().unwrap().iter().map(name).collect()
}

/// Adds a directory with the one file `a`; returns both CIDs.
async fn add_directory(place: &Place, node: &Node) -> (String, String) {
    std::fs::create_dir(place.path("dir")).unwrap();
    place.file("dir/a", "below");
    let root = line(node, &["add", "--name=all", place.path("dir").to_str().unwrap()]).await;
    let links = node.json(&["refs", "--recursive", &root]).await;
    assert_eq!((&links[0]["name"], &links[0]["from"]), (&json!("a"), &json!(root)));
    (root, links[0]["cid"].as_str().unwrap().to_owned())
}

#[tokio::test]
async fn a_standalone_node_keeps_its_files_through_garbage_collection_and_a_kill() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    assert_eq!(line(&node, &["files", "stat"]).await, EMPTY);
    write(&place, &node, "/docs/a", "small").await;
    let large = "0123456789".repeat(150_000);
    write(&place, &node, "/docs/large", &large).await;
    node.says(&["files", "cp", "/docs/a", "/docs/b"]).await;
    node.says(&["files", "mv", "/docs/b", "/c"]).await;
    node.run(&["files", "mkdir", "/docs"]).await.refused(8, "E_DESTINATION", &["/docs"]);
    node.run(&["files", "read", "/docs/b"]).await.refused(3, "E_NOT_FOUND", &["/docs/b"]);
    let missing = format!("/ipfs/{MISSING}");
    node.run(&["files", "cp", &missing, "/m"]).await.refused(3, "E_NOT_FOUND", &[MISSING]);
    collect_garbage(&node).await;

    let node = Node::up(&node.folder_after_kill().await, &[]).await;
    assert_eq!(names(&node, "/").await, ["c", "docs"]);
    assert_eq!(node.says(&["files", "read", "/c", "--offset=1"]).await, "mall");
    assert!(node.says(&["files", "read", "/docs/large"]).await == large);
    assert_eq!(node.json(&["pin", "ls"]).await, json!([]));
    let history = node.json(&["files", "history"]).await;
    assert_eq!((&history[0]["revision"], &history[0]["retained"]), (&json!(4), &json!(true)));
    assert_eq!(history[1]["retained"], false);

    std::fs::create_dir(place.path("site")).unwrap();
    place.file("site/index.html", "hello");
    let site = place.path("site");
    let sync = ["files", "sync", site.to_str().unwrap(), "/docs"];
    let synced = node.json(&sync).await;
    assert_eq!(names(&node, "/docs").await, ["index.html"]);
    assert_eq!(node.json(&sync).await, synced, "nothing changed, so nothing is committed");
}

#[tokio::test]
async fn members_share_one_namespace_and_a_joining_node_brings_its_files() {
    let place = Place::new();
    let master = place.master("m").await;
    let address = free_address();
    let worker = place.node("w", &["--listen", &address, "--advertise", &address]).await;
    write(&place, &worker, "/own", "from before").await;
    worker.says(&["node", "join", &master.token(&[]).await]).await;
    master.until(&["files", "stat", "/imported/w/own"], |stat| stat["size_bytes"] == 11).await;
    assert_eq!(master.says(&["files", "read", "/imported/w/own"]).await, "from before");

    let (nodes, all) = ([&master, &worker], ["0", "1", "2", "3", "4", "5"]);
    let paths = all.map(|name| format!("/shared/{name}"));
    let writes =
        paths.iter().enumerate().map(|(at, path)| write(&place, nodes[at % 2], path, path));
    join_all(writes).await;
    for node in nodes {
        collect_garbage(node).await;
        assert_eq!(names(node, "/shared").await, all);
        assert_eq!(node.says(&["files", "read", "/shared/3"]).await, "/shared/3");
    }
    let missing = format!("/ipfs/{MISSING}");
    worker.run(&["files", "cp", &missing, "/m"]).await.refused(3, "E_NOT_FOUND", &[MISSING]);

    let root = line(&worker, &["files", "flush"]).await;
    let pin = master.json(&["pin", "status", &root]).await;
    assert_eq!((&pin["claims"][0]["owner"], &pin["replicas_live"]), (&json!("files"), &json!(2)));
    assert_eq!(master.json(&["pin", "ls"]).await, json!([]));
}

#[tokio::test]
async fn files_that_changed_after_a_backup_outlast_the_restore_and_a_join() {
    let (place, address) = (Place::new(), free_address());
    let node = place.node("n", &["--listen", &address, "--advertise", &address]).await;
    let backup = place.path("backup");
    write(&place, &node, "/a", "before").await;
    write(&place, &node, "/b", "overwritten").await;
    node.says(&["cluster", "backup", text(&backup)]).await;
    let collected = line(&node, &["files", "flush"]).await;
    // So that the backup's tree keeps its root block, and loses another.
    node.says(&["pin", "add", "--direct", &collected]).await;
    write(&place, &node, "/b", "after").await;
    collect_garbage(&node).await;
    // As after a crash before the copy of the root was written.
    let folder = node.folder_after_kill().await;
    std::fs::write(folder.join("files.roots/cluster"), &collected).unwrap();
    Node::up(&folder, &[]).await.kill().await;
    std::fs::remove_dir_all(folder.join("state")).unwrap();
    let restored =
        kit(&folder, &["--output", "json", "cluster", "restore", text(&backup)], &[]).await;
    let restored: Value = serde_json::from_str(&restored.stdout).unwrap();
    let latest = restored["files_pinned"]["cluster"].as_str().unwrap();

    let node = Node::up(&folder, &[]).await;
    node.until(&["pin", "status", latest], |pin| pin["status"] == "pinned").await;
    // It reports the root of the backup as incomplete.
    node.run(&["store", "gc"]).await;
    assert_eq!(node.says(&["cat", &format!("{latest}/b")]).await, "after");

    let master = place.master("m").await;
    node.says(&["node", "join", &master.token(&[]).await]).await;
    master.until(&["pin", "status", &collected], |pin| pin["name"] == "recovered").await;
    node.until(&["status"], |status| !status["warnings"].to_string().contains("before this node"))
        .await;
    master.until(&["pin", "status", latest], |pin| pin["replicas_live"] == 2).await;
    assert_eq!(master.says(&["cat", &format!("{latest}/a")]).await, "before");
    master.run(&["--yes", "node", "leave", "n"]).await.refused(8, "E_CONFLICT", &[&collected]);
}

#[tokio::test]
async fn files_that_a_restore_replaced_outlast_further_restores_until_they_are_unpinned() {
    let place = Place::new();
    let (mut node, backup) = (place.node("n", &[]).await, place.path("backup"));
    write(&place, &node, "/a", "in the backup").await;
    node.says(&["pin", "add", &line(&node, &["files", "flush"]).await]).await;
    node.says(&["cluster", "backup", text(&backup)]).await;
    let restore = async |node: Node| {
        let folder = node.folder_after_kill().await;
        std::fs::remove_dir_all(folder.join("state")).unwrap();
        let restored = kit(&folder, &["cluster", "restore", text(&backup)], &[]).await;
        assert!(restored.status.success(), "{restored:?}");
        Node::up(&folder, &[]).await
    };
    let mut replaced = Vec::new();
    for content in ["first", "second"] {
        write(&place, &node, "/b", content).await;
        replaced.push((line(&node, &["files", "flush"]).await, content));
        node = restore(node).await;
    }
    node = restore(node).await;
    collect_garbage(&node).await;
    for (root, content) in &replaced {
        assert_eq!(node.says(&["cat", &format!("{root}/b")]).await, *content);
    }

    node.says(&["pin", "rm", &replaced[0].0]).await;
    let node = restore(node).await;
    let recovered = node.json(&["pin", "ls", "--name", "recovered"]).await;
    assert_eq!((&recovered[0]["cid"], &recovered[1]), (&json!(replaced[1].0), &Value::Null));

    // A later backup decides for how long the pin stays.
    let root = &replaced[1].0;
    node.says(&["pin", "add", root, "--name", "recovered", "--expire", "1h"]).await;
    std::fs::remove_file(&backup).unwrap();
    node.says(&["cluster", "backup", text(&backup)]).await;
    assert!(restore(node).await.json(&["pin", "status", root]).await["expires_ms"].is_u64());
}

#[tokio::test]
async fn a_direct_pin_on_a_standalone_node_keeps_only_its_root() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let (root, file) = add_directory(&place, &node).await;
    node.run(&["pin", "add", "--direct", &root]).await.refused(8, "E_CONFLICT", &["recursively"]);
    node.says(&["pin", "rm", &root]).await;
    assert_eq!(node.json(&["pin", "add", "--direct", &root]).await["direct"], true);
    collect_garbage(&node).await;
    node.run(&["block", "stat", &file]).await.refused(3, "E_NOT_FOUND", &[]);
    assert_eq!(node.json(&["pin", "status", &root]).await["status"], "pinned");
    node.says(&["store", "verify"]).await;
}

#[tokio::test]
async fn a_recursive_claim_wins_over_a_direct_one() {
    let place = Place::new();
    let master = place.master("m").await;
    let (root, file) = add_directory(&place, &master).await;
    let pin = master.json(&["pin", "add", "--direct", "--name=top", &root]).await;
    assert!(pin["direct"].is_null() && pin["claims"][1]["direct"] == true, "{pin}");
    collect_garbage(&master).await;
    assert_eq!(master.says(&["cat", &file]).await, "below");

    master.says(&["pin", "rm", "--name=all", &root]).await;
    assert_eq!(master.json(&["pin", "status", &root]).await["direct"], true);
    let end = Instant::now() + PATIENCE;
    while master.run(&["block", "stat", &file]).await.status.success() {
        assert!(Instant::now() < end, "{file} is still stored");
        collect_garbage(&master).await;
    }

    master.says(&["add", "--name=all", place.path("dir").to_str().unwrap()]).await;
    collect_garbage(&master).await;
    assert_eq!(master.says(&["cat", &file]).await, "below");
}

#[tokio::test]
async fn a_reset_waits_for_members_that_may_have_the_files() {
    let place = Place::new();
    let master = place.master("m").await;
    let holder = place.worker("holder", &master).await;
    master.says(&["node", "cordon", "m"]).await;
    write(&place, &holder, "/a", "a").await;
    holder.kill().await;
    let other = place.worker("other", &master).await.folder_after_kill().await;
    master.until(&["--yes", "node", "rm", "holder"], |_| true).await;
    master.says(&["node", "uncordon", "m"]).await;
    let ended = master.run(&["--yes", "files", "reset"]).await;
    assert!(ended.stderr.contains("a node that may have it could not be reached"), "{ended:?}");
    let _other = Node::up(&other, &[]).await;
    master.until(&["--yes", "files", "reset"], |_| true).await;
    assert!(names(&master, "/").await.is_empty());
}
