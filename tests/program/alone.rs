//! A node without a cluster: `init` without flags makes a useful one.

use std::path::{Path, PathBuf};

use serde_json::Value;

use super::harness::{Node, Place};
use crate::harness::{add, collect_garbage, eventually, kit, text, up_ends};

async fn pins(node: &Node) -> Vec<String> {
    let list = node.json(&["pin", "ls"]).await;
    list.as_array().unwrap().iter().map(|pin| pin["cid"].as_str().unwrap().to_owned()).collect()
}

#[tokio::test]
async fn what_was_added_stays_until_it_is_unpinned() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    assert!(!node.log().contains("members reach it"), "nobody does: {}", node.log());
    assert_eq!(node.json(&["status"]).await["addrs"], Value::Array(Vec::new()));
    let file = place.file("file", "kept here");
    let cid = node.says(&["-q", "add", file.to_str().unwrap()]).await.trim().to_owned();
    assert_eq!(pins(&node).await, [&*cid]);
    let pin = node.json(&["pin", "status", &cid, "--wait=max"]).await;
    assert_eq!((&pin["status"], &pin["replicas_live"]), (&"pinned".into(), &1.into()));
    assert_eq!((&pin["kind"], &pin["size_bytes"]), (&"file".into(), &9.into()));

    node.says(&["pin", "rm", &cid]).await;
    assert!(pins(&node).await.is_empty());
    node.run(&["pin", "rm", &cid]).await.refused(3, "E_NOT_FOUND", &["is not pinned"]);
    // The blocks are still here, and may be kept again; over a restart too.
    node.says(&["pin", "add", &cid]).await;
    let folder = node.folder.clone();
    node.stop().await;
    let node = Node::up(&folder, &[]).await;
    assert_eq!(pins(&node).await, [&*cid]);
    assert_eq!(node.says(&["cat", &cid]).await, "kept here");
}

#[tokio::test]
async fn a_list_of_pins_comes_in_parts_as_well() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    for content in ["a", "b", "c"] {
        node.says(&["-q", "add", place.file(content, content).to_str().unwrap()]).await;
    }
    let all = node.json(&["pin", "ls"]).await.as_array().unwrap().clone();
    assert_eq!(all.len(), 3);
    let second = all[1]["cid"].as_str().unwrap();
    assert_eq!(node.json(&["pin", "ls", "--limit", "2"]).await, Value::from(&all[..2]));
    assert_eq!(node.json(&["pin", "ls", "--after", second]).await, Value::from(&all[2..]));
    let last = all[2]["cid"].as_str().unwrap();
    assert_eq!(
        node.json(&["pin", "ls", "--after", last, "--limit", "9"]).await,
        Value::Array(vec![])
    );
}

#[tokio::test]
async fn what_only_a_cluster_can_promise_is_refused() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let file = place.file("file", "x");
    let file = file.to_str().unwrap();
    let add = node.run(&["add", "--replicas", "2", file]).await;
    add.refused(1, "E_TOO_FEW_HOLDERS", &["2 replicas need a cluster", "init --join"]);
    let add = node.run(&["add", "--zone", "a", file]).await;
    add.refused(6, "E_NOT_RUNNING", &["does not support placement constraints"]);
    assert!(pins(&node).await.is_empty());
    let cid = node.says(&["-q", "add", "--replicas", "1", file]).await.trim().to_owned();
    // Also what it could do in part.
    let more = node.run(&["pin", "add", &cid, "--replicas", "1-3"]).await;
    more.refused(1, "E_TOO_FEW_HOLDERS", &["3 replicas need a cluster"]);
    let long = node.run(&["pin", "add", &cid, "--name", &"x".repeat(256)]).await;
    assert_eq!(long.status.code(), Some(2), "{long:?}");
    assert!(long.stderr.contains("at most 255 bytes"), "{long:?}");
    let nobodys = "bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e";
    let absent = node.run(&["pin", "add", nobodys]).await;
    absent.refused(3, "E_NOT_FOUND", &[nobodys, "is not stored locally", "add the files here"]);
    assert_eq!(pins(&node).await, [cid]);
    node.run(&["node", "ls"]).await.refused(6, "E_NOT_RUNNING", &["init --join"]);
}

#[tokio::test]
async fn names_and_metadata_stay_with_own_pins() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let (one, two) = (place.file("one", "1"), place.file("two", "2"));
    let add = ["-q", "add", "--name", "the first", "--meta", "of=me", one.to_str().unwrap()];
    let first = node.says(&add).await.trim().to_owned();
    let second = node.says(&["-q", "add", two.to_str().unwrap()]).await.trim().to_owned();
    let called = node.json(&["pin", "ls", "--name", "first"]).await;
    assert_eq!(called.as_array().unwrap().len(), 1, "{called}");
    node.says(&["pin", "add", &second, "--name", "changed", "--meta", "a=b"]).await;
    let before = node.json(&["pin", "ls"]).await;
    let node = Node::up(&node.stopped().await, &[]).await;
    assert_eq!(node.json(&["pin", "ls"]).await, before);
    for (cid, name, key, value) in
        [(&first, "the first", "of", "me"), (&second, "changed", "a", "b")]
    {
        let pin = node.json(&["pin", "status", cid]).await;
        assert_eq!((&pin["name"], &pin["metadata"][key]), (&name.into(), &value.into()));
        assert!(pin["created_ms"].as_u64().unwrap() > 0, "{pin}");
    }
}

/// `levels` folders inside one another, with a file in the innermost; its path.
fn nested(top: &Path, levels: usize) -> PathBuf {
    let mut inner = top.to_owned();
    inner.extend(std::iter::repeat_n("d", levels - 1));
    std::fs::create_dir_all(&inner).unwrap();
    std::fs::write(inner.join("file"), "at the bottom").unwrap();
    inner.join("file")
}

#[tokio::test]
async fn deep_folders_come_back_whole_and_too_deep_ones_are_refused() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    for levels in [255, 256] {
        let top = place.path(&format!("deep{levels}"));
        let file = nested(&top, levels);
        let cid = node.says(&["-q", "add", top.to_str().unwrap()]).await;
        let back = place.path(&format!("back{levels}"));
        node.says(&["get", cid.trim(), "-o", back.to_str().unwrap()]).await;
        let file = back.join(file.strip_prefix(&top).unwrap());
        assert_eq!(std::fs::read_to_string(file).unwrap(), "at the bottom", "{levels} levels");
    }
    let top = place.path("deeper");
    nested(&top, 257);
    let before = pins(&node).await;
    let refused = node.run(&["add", top.to_str().unwrap()]).await;
    refused.refused(1, "E_SOURCE", &["deeper than 256 directories", "nothing was added"]);
    assert_eq!(pins(&node).await, before);
}

#[tokio::test]
async fn only_hashing_says_the_root_and_keeps_nothing() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let content: Vec<u8> = (0..1_000_000_u32).map(|at| (at % 251) as u8).collect();
    std::fs::create_dir_all(place.path("folder/sub")).unwrap();
    place.file("folder/sub/file", content);
    let folder = place.path("folder");
    let folder = folder.to_str().unwrap();
    let hashed = node.json(&["add", "--only-hash", folder]).await;
    assert_eq!((&hashed["copies"], &hashed["files"]), (&0.into(), &1.into()));
    assert!(pins(&node).await.is_empty());
    assert_eq!(node.json(&["store", "stat"]).await["blocks"], 0);
    assert_eq!(node.json(&["add", folder]).await["root"], hashed["root"]);
}

#[tokio::test]
async fn a_chunker_decides_the_blocks_of_files() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let content: Vec<u8> = (0..1_000_000_u32).map(|at| (at % 251) as u8).collect();
    let file = place.file("file", &content);
    let file = file.to_str().unwrap();
    // Four leaves and their root; by the profile it is one leaf.
    let cut = node.json(&["add", "--chunker", "size-250000", file]).await;
    assert_eq!(cut["blocks"], 5);
    assert_eq!(node.json(&["add", file]).await["blocks"], 1);
    let root = cut["root"].as_str().unwrap();
    assert_eq!(
        node.says(&["cat", root, "--offset", "999998"]).await.as_bytes(),
        &content[999_998..]
    );
    for wrong in ["size-0", "rabin-15-32-64"] {
        let refused = node.run(&["add", "--chunker", wrong, file]).await;
        assert_eq!(refused.status.code(), Some(2), "{refused:?}");
        assert!(refused.stderr.contains("use size-BYTES, with 1 to 2096896 bytes"), "{refused:?}");
    }
}

#[tokio::test]
async fn an_archive_is_one_that_tar_unpacks() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    std::fs::create_dir_all(place.path("in/sub")).unwrap();
    place.file("in/a", "hello");
    place.file("in/sub/b", "below");
    let folder = place.path("in");
    let root = node.says(&["-q", "add", folder.to_str().unwrap()]).await.trim().to_owned();
    let out = place.path("out");
    std::fs::create_dir(&out).unwrap();
    for (what, wanted) in [(root.clone(), "sub/b"), (format!("{root}/sub/b"), "")] {
        let archive = place.path("archive.tar");
        let to = archive.to_str().unwrap();
        node.says(&["get", "--archive", &what, "-o", to]).await;
        node.run(&["get", "--archive", &what, "-o", to]).await.refused(8, "E_DESTINATION", &[to]);
        let mut tar = std::process::Command::new("tar");
        assert!(tar.arg("-xf").arg(&archive).current_dir(&out).status().unwrap().success());
        let name = what.rsplit('/').next().unwrap();
        let file = out.join(name).join(wanted);
        let file = if wanted.is_empty() { out.join(name) } else { file };
        assert_eq!(std::fs::read_to_string(file).unwrap(), "below");
        assert_eq!(node.says(&["get", "-a", &what, "-o", "-"]).await.as_bytes(), {
            let bytes = std::fs::read(&archive).unwrap();
            std::fs::remove_file(&archive).unwrap();
            bytes
        });
    }
}

#[tokio::test]
async fn a_pin_expires_and_keeps_its_expiry_in_a_cluster() {
    let place = Place::new();
    let (node, master) =
        (place.node("n", &["--listen", "127.0.0.1:0"]).await, place.master("m").await);
    let kept = add(&node, &place.file("kept", "kept"), &["--name", "kept", "--expire", "1h"]).await;
    node.run(&["pin", "add", &kept, "--expire", "1s"]).await.refused(
        8,
        "E_CONFLICT",
        &["for longer"],
    );
    add(&node, &place.file("brief", "brief"), &["--expire", "2s"]).await;
    let node = Node::up(&node.folder_after_kill().await, &[]).await;
    let left = node.until(&["pin", "ls"], |pins| pins[1].is_null()).await;
    collect_garbage(&node).await;
    assert_eq!(node.json(&["store", "stat"]).await["blocks"], 1);
    node.says(&["alerts", "ls"]).await;

    node.says(&["node", "join", &master.token(&["--role", "worker"]).await]).await;
    let moved = master.until(&["pin", "ls"], |pins| pins[0]["cid"] == kept).await;
    assert!(moved[0]["expires_ms"].as_u64().unwrap() >= left[0]["expires_ms"].as_u64().unwrap());
    assert_eq!(master.says(&["cat", &kept]).await, "kept");
}

#[tokio::test]
async fn a_backup_replaces_a_lost_state_but_no_other() {
    let place = Place::new();
    let (node, backup) = (place.node("n", &[]).await, place.path("backup"));
    let cid = add(&node, &place.file("kept", "kept"), &[]).await;
    node.says(&["cluster", "backup", text(&backup)]).await;
    let later = add(&node, &place.file("later", "later"), &[]).await;
    add(&node, &place.file("unwanted", "unwanted"), &[]).await;
    let (folder, restore) = (node.stopped().await, ["cluster", "restore", text(&backup)]);
    kit(&folder, &restore, &[]).await.refused(8, "E_CONFLICT", &[]);
    std::fs::remove_dir_all(folder.join("state")).unwrap();
    up_ends(&folder, &[]).await.refused(9, "E_CORRUPT", &["cluster restore"]);
    assert!(kit(&folder, &restore, &[]).await.status.success());
    let often = [("IPFS_KIT_STORAGE_GC_INTERVAL", "1s"), ("IPFS_KIT_STORAGE_GC_GRACE", "0s")];
    let node = Node::up(&folder, &often).await;
    // Once this block is gone, an automatic collection has run.
    let garbage = add(&node, &place.file("garbage", "garbage"), &[]).await;
    node.says(&["pin", "rm", &garbage]).await;
    assert!(
        eventually(async || !node.run(&["block", "stat", &garbage]).await.status.success()).await
    );
    node.says(&["pin", "add", &later]).await;
    collect_garbage(&node).await;
    assert_eq!(node.json(&["store", "stat"]).await["blocks"], 2);
    assert_eq!(node.says(&["cat", &later]).await, "later");
    node.until(&["pin", "status", &cid], |pin| pin["status"] == "pinned").await;
    assert_eq!(node.says(&["cat", &cid]).await, "kept");
}

#[tokio::test]
async fn a_restore_does_not_replace_the_users_of_a_node_without_pins() {
    let place = Place::new();
    let backup = place.path("backup");
    for node in [place.node("n", &[]).await, place.master("m").await] {
        node.says(&["cluster", "backup", text(&backup)]).await;
        node.says(&["user", "add", "carol"]).await;
        let folder = node.stopped().await;
        kit(&folder, &["cluster", "restore", text(&backup)], &[]).await.refused(
            8,
            "E_CONFLICT",
            &["users"],
        );
        std::fs::remove_file(&backup).unwrap();
    }
}
