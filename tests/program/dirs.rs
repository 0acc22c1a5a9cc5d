//! `storage.dirs`: disks are added, drained, unmounted and wiped.

use std::fs;

use serde_json::Value;

use super::harness::{Node, Place, add, free_address, kit, text, up_ends};

const DIRS: &str = "IPFS_KIT_STORAGE_DIRS";

/// The setting for two new directories.
fn two_disks(place: &Place) -> String {
    ["a", "b"]
        .map(|name| {
            fs::create_dir(place.path(name)).unwrap();
            format!("{}=32MiB", text(&place.path(name)))
        })
        .join(",")
}

/// More than one of them takes.
fn content() -> String {
    (0..36_000).map(|line| format!("{line:999}\n")).collect()
}

#[tokio::test]
async fn the_data_directory_is_drained_into_new_disks() {
    let place = Place::new();
    let (node, disks) = (place.node("n", &["--listen", &free_address()]).await, two_disks(&place));
    let root = add(&node, &place.file("file", content()), &[]).await;
    let folder = node.stopped().await;
    up_ends(&folder, &[(DIRS, &disks)]).await.refused(
        2,
        "E_CONFIG",
        &["still has blocks", "=drain"],
    );
    for (wrong, why) in
        [("blocks=drain", "draining"), ("a", "absolute"), ("/a=1MiB", "32MiB"), ("/a,/a/", "twice")]
    {
        up_ends(&folder, &[(DIRS, wrong)]).await.refused(2, "E_CONFIG", &[why]);
    }
    let node = Node::up(&folder, &[(DIRS, &format!("blocks=drain,{disks}"))]).await;
    node.until(&["store", "dirs"], |dirs| dirs[0]["state"] == "drained").await;
    let node = Node::up(&node.folder_after_kill().await, &[(DIRS, &disks)]).await;
    // This opens the store again in the same process.
    let master = place.master("m").await;
    node.says(&["node", "join", &master.token(&[]).await]).await;
    assert!(node.says(&["cat", &root]).await == content());
}

#[tokio::test]
async fn garbage_collection_keeps_what_an_unmounted_disk_links_to() {
    let place = Place::new();
    let disks = two_disks(&place);
    let mut node = place.node_with("n", &[], &[(DIRS, &disks)]).await;
    let root = add(&node, &place.file("file", content()), &[]).await;
    for name in ["a", "b"] {
        fs::rename(place.path(name), place.path("away")).unwrap();
        node.until(&["pin", "status", &root], |pin| pin["status"] == "failed").await;
        node = Node::up(&node.folder_after_kill().await, &[(DIRS, &disks)]).await;
        assert!(node.json(&["status"]).await["warnings"].to_string().contains("not mounted"));
        assert!(!node.run(&["store", "gc"]).await.stderr.contains("E_BUSY"));
        fs::rename(place.path("away"), place.path(name)).unwrap();
        node = Node::up(&node.folder_after_kill().await, &[(DIRS, &disks)]).await;
        assert!(node.says(&["cat", &root]).await == content());
        node.until(&["pin", "ls"], |pins| pins.to_string().contains(r#""status":"pinned""#)).await;
    }
}

#[tokio::test]
async fn a_worker_fetches_again_what_a_wiped_disk_had() {
    let place = Place::new();
    let (master, disks) = (place.master("m").await, two_disks(&place));
    let worker =
        Node::up(&place.worker("w", &master).await.stopped().await, &[(DIRS, &disks)]).await;
    add(&master, &place.file("file", &content()[..5_000_000]), &["--replicas", "2"]).await;
    let has_it =
        |dir: &Value| dir["state"] == "active" && dir["used_bytes"].as_u64() > Some(5_000_000);
    let dirs = worker.json(&["store", "dirs"]).await;
    let at = usize::from(has_it(&dirs[1]));
    // The running node may create a file there meanwhile.
    while let Err(error) = fs::remove_dir_all(dirs[at]["path"].as_str().unwrap()) {
        assert_eq!(error.kind(), std::io::ErrorKind::DirectoryNotEmpty);
    }
    worker.until(&["store", "stat"], |stat| has_it(&stat["dirs"][1 - at])).await;
    master.until(&["status"], |it| it["warnings"].to_string().contains("has failed")).await;
}

#[tokio::test]
async fn a_pin_that_has_lost_a_segment_fails_until_it_is_imported_again() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let root = add(&node, &place.file("file", "content"), &["--name", "mine"]).await;
    let car = place.path("file.car");
    node.says(&["dag", "export", &root, "--to", text(&car)]).await;
    fs::remove_file(node.folder.join("blocks/00000001.seg")).unwrap();
    node.until(&["pin", "status", &root], |pin| pin["status"] == "failed").await;
    node.until(&["status"], |it| it["warnings"].to_string().contains("00000001.seg")).await;
    node.says(&["dag", "import", text(&car)]).await;
    let node = Node::up(&node.folder_after_kill().await, &[]).await;
    assert_eq!(node.says(&["cat", &root]).await, "content");
    assert_eq!(node.json(&["pin", "status", &root]).await["name"], "mine");
}

#[tokio::test]
async fn mutable_files_wait_for_their_disk_through_a_reset_and_a_join() {
    let place = Place::new();
    let disks = two_disks(&place);
    let node = place.node_with("n", &["--listen", &free_address()], &[(DIRS, &disks)]).await;
    node.says(&["files", "write", "--create", "/file", text(&place.file("file", "mine"))]).await;
    let used = ["a", "b"]
        .map(|it| place.path(it))
        .into_iter()
        .find(|it| it.join("00000001.seg").exists())
        .unwrap();
    fs::rename(&used, place.path("away")).unwrap();
    let node = Node::up(&node.folder_after_kill().await, &[(DIRS, &disks)]).await;
    let reset = node.run(&["--yes", "files", "reset"]).await;
    assert!(reset.stderr.contains("a disk that has failed may have"), "{reset:?}");
    let master = place.master("m").await;
    node.says(&["node", "join", &master.token(&[]).await]).await;
    master.until(&["status"], |it| it["warnings"].to_string().contains("has failed")).await;
    assert!(!node.run(&["store", "gc"]).await.stderr.contains("E_BUSY"));
    let folder = node.folder_after_kill().await;
    fs::rename(place.path("away"), used).unwrap();
    let _node = Node::up(&folder, &[(DIRS, &disks)]).await;
    master.until(&["files", "stat", "/imported/n/file"], |_| true).await;
    assert_eq!(master.says(&["files", "read", "/imported/n/file"]).await, "mine");
}

#[tokio::test]
async fn a_reset_asks_the_members_for_failed_disks() {
    let place = Place::new();
    let master = place.master("m").await;
    let worker = place.worker("w", &master).await;
    master.says(&["node", "cordon", "m"]).await;
    worker.says(&["files", "write", "--create", "/file", text(&place.file("file", "mine"))]).await;
    fs::remove_file(worker.folder.join("blocks/00000001.seg")).unwrap();
    for _ in 0..1000 {
        let reset = master.run(&["--yes", "files", "reset"]).await;
        if !reset.stderr.contains("are not lost") {
            return assert!(reset.stderr.contains("a disk that has failed may have"), "{reset:?}");
        }
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
    }
    panic!("the loss was not noticed");
}

#[tokio::test]
async fn a_restore_waits_for_a_segment_that_left_while_the_node_was_stopped() {
    let place = Place::new();
    let (node, backup) = (place.node("n", &[]).await, place.path("backup"));
    node.says(&["cluster", "backup", text(&backup)]).await;
    let root = add(&node, &place.file("file", "later"), &[]).await;
    let (folder, restore) = (node.stopped().await, ["--yes", "cluster", "restore", text(&backup)]);
    fs::remove_dir_all(folder.join("state")).unwrap();
    let segment = folder.join("blocks/00000001.seg");
    fs::rename(&segment, place.path("away")).unwrap();
    let refused = kit(&folder, &restore, &[]).await;
    assert!(refused.stderr.contains("00000001.seg is missing"), "{refused:?}");
    fs::rename(place.path("away"), segment).unwrap();
    assert!(kit(&folder, &restore, &[]).await.status.success());
    assert_eq!(Node::up(&folder, &[]).await.says(&["cat", &root]).await, "later");
}
