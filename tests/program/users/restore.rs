//! What users keep across a restore.

use serde_json::{Value, json};

use super::User;
use crate::harness::{Node, Place, kit, text};
use crate::recovery::found;

/// Changes the user's files before and after a backup, and returns their latest root.
async fn write_around_backup(place: &Place, admin: &Node, user: &User<'_>) -> String {
    let write = async |content: &str| {
        user.says(&[
            "files",
            "write",
            "--create",
            "--truncate",
            "/a",
            text(&place.file("a", content)),
        ])
        .await
    };
    write("before").await;
    admin.says(&["cluster", "backup", text(&place.path("backup"))]).await;
    write("between").await;
    write("after").await;
    user.says(&["-q", "files", "flush"]).await
}

async fn assert_only_the_user_has(node: &Node, user: &User<'_>, root: &str) {
    let pin =
        node.until(&["pin", "status", root], |pin| pin["replicas_live"].as_u64() > Some(0)).await;
    assert_eq!(pin["claims"][0]["owner"], json!({ "user": 1 }), "{pin}");
    let pins = node.json(&["pin", "ls", "--name", "recovered"]).await;
    assert_eq!(
        user.json(&["pin", "ls"]).await.as_array().unwrap().len(),
        pins.as_array().unwrap().len()
    );
    let replace = json!({ "from": format!("/ipfs/{root}"), "to": "/", "replace": true });
    user.says(&["call", "files.cp", &replace.to_string()]).await;
    assert_eq!(user.says(&["files", "read", "/a"]).await, "after");
}

#[tokio::test]
async fn the_roots_that_a_worker_brings_back_keep_their_owner() {
    let place = Place::new();
    let master = place.master("m").await;
    let worker = place.worker("w", &master).await;
    let user = User::add(&place, &master, &worker, "alice", &[]).await;
    let root = write_around_backup(&place, &master, &user).await;
    let token_file = user.token_file;
    let worker = worker.stopped().await;
    master.kill().await;

    let folder = place.path("new");
    found(&folder).await;
    let restored = kit(&folder, &["cluster", "restore", text(&place.path("backup"))], &[]).await;
    assert!(restored.status.success(), "{restored:?}");
    let master = Node::up(&folder, &[]).await;
    let rejoined =
        kit(&worker, &["cluster", "rejoin", "--join", &master.token(&[]).await], &[]).await;
    assert!(rejoined.status.success(), "{rejoined:?}");
    let _worker = Node::up(&worker, &[]).await;

    let user = User { node: &master, token_file };
    let is_current = |pin: &&Value| pin["metadata"]["files"] == "current";
    let current = |pins: &Value| {
        Vec::from_iter(
            pins.as_array().unwrap().iter().filter(is_current).map(|it| it["cid"].clone()),
        )
    };
    let pins = master.until(&["pin", "ls"], |pins| !current(pins).is_empty()).await;
    assert_eq!(current(&pins), [json!(root)]);
    assert_only_the_user_has(&master, &user, &root).await;
}

#[tokio::test]
async fn the_root_that_a_standalone_node_had_keeps_its_owner() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let user = User::add(&place, &node, &node, "alice", &[]).await;
    let root = write_around_backup(&place, &node, &user).await;
    let token_file = user.token_file;
    let folder = node.stopped().await;
    std::fs::remove_dir_all(folder.join("state")).unwrap();
    let restored = kit(&folder, &["cluster", "restore", text(&place.path("backup"))], &[]).await;
    assert!(restored.status.success(), "{restored:?}");
    let node = Node::up(&folder, &[]).await;
    assert_only_the_user_has(&node, &User { node: &node, token_file }, &root).await;
}
