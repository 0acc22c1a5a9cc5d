//! Disks that are full, or fail.

use super::harness::{FILES_KIB_MAX, Node, Place, collect_garbage, kit_through, line, text};

/// The block store makes its files in one go, so a node whose files may not grow far is one whose disk
/// takes no blocks.
#[tokio::test]
async fn a_disk_that_takes_no_blocks_is_named_and_the_node_works_once_it_does() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    node.works("before").await;
    let folder = node.folder.clone();
    node.stop().await;

    let node = Node::up(&folder, &[(FILES_KIB_MAX, "8192")]).await;
    let file = place.file("file", "x");
    let refused = node.run(&["add", file.to_str().unwrap()]).await;
    refused.refused(9, "E_STORE", &["blocks/", "File too large", "ipfs-kit status"]);
    let names_the_disk = |status: &serde_json::Value| {
        status["warnings"].to_string().contains("block writes to the disk are failing")
    };
    node.until(&["status"], names_the_disk).await;
    let pins = node.json(&["pin", "ls"]).await;
    assert_eq!(pins.as_array().map(Vec::len), Some(1), "only what was there before: {pins}");
    node.stop().await;

    let node = Node::up(&folder, &[]).await;
    node.works("after").await;
    assert_eq!(node.json(&["status"]).await["warnings"], serde_json::json!([]));
}

#[tokio::test]
async fn the_reserve_of_the_disk_is_left_alone() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let folder = node.folder.clone();
    node.stop().await;
    // More than any disk has: nothing may be stored.
    let node = Node::up(&folder, &[("IPFS_KIT_STORAGE_RESERVE", "1000TiB")]).await;
    let file = place.file("file", "x");
    let refused = node.run(&["add", file.to_str().unwrap()]).await;
    refused.refused(1, "E_FULL", &["bytes left", "of them free", "storage.reserve"]);
    assert_eq!(node.json(&["files", "ls", "/"]).await, serde_json::json!([]));
    assert!(node.json(&["status"]).await["warnings"].to_string().contains("no free space"));
    node.stop().await;
    Node::up(&folder, &[]).await.works("after").await;
}

#[tokio::test]
async fn status_warns_as_soon_as_the_smallest_add_is_refused() {
    let place = Place::new();
    let folder = place.node("n", &[]).await.stopped().await;
    // Not a multiple of the page size, so some bytes always stay free.
    let node = Node::up(&folder, &[("IPFS_KIT_STORAGE_MAX", "1025KiB")]).await;
    let add = async |text| node.run(&["add", place.file("file", text).to_str().unwrap()]).await;
    assert!(add("x".repeat(1000 << 10)).await.status.success());
    assert_eq!(node.json(&["status"]).await["warnings"], serde_json::json!([]));
    for number in 0.. {
        let added = add(format!("{number:100}")).await;
        if !added.status.success() {
            added.refused(1, "E_FULL", &[]);
            break;
        }
    }
    assert!(node.json(&["status"]).await["warnings"].to_string().contains("no free space"));
}

#[tokio::test]
async fn a_file_for_which_there_is_no_room_is_refused_with_the_reason() {
    let place = Place::new();
    let folder = place.node("n", &[]).await.stopped().await;
    let node = Node::up(&folder, &[("IPFS_KIT_STORAGE_MAX", "8MiB")]).await;
    // Large enough to be handed over open: the node refuses it while it reads.
    let file = place.path("file");
    let mut bytes = vec![0u8; 32 << 20];
    for (at, piece) in bytes.chunks_mut(1 << 10).enumerate() {
        piece[..8].copy_from_slice(&at.to_le_bytes());
    }
    std::fs::write(&file, bytes).unwrap();
    for _ in 0..3 {
        let refused = node.run(&["add", file.to_str().unwrap()]).await;
        refused.refused(1, "E_FULL", &["storage.max", "more are needed"]);
    }
    node.works("there is room for this").await;
}

/// Writes files through `node`, and then adds pins on `holder` until not even a few bytes fit.
async fn fill_with_files(place: &Place, node: &Node, holder: &Node) {
    for number in 0..3 {
        let file = place.file("file", number.to_string().repeat(250_000));
        node.says(&[
            "files",
            "write",
            "--create",
            "--parents",
            &format!("/d/{number}"),
            text(&file),
        ])
        .await;
    }
    let mut number = 0;
    for len in [50_000, 10] {
        while {
            number += 1;
            let file = place.file("file", format!("{number:len$}"));
            holder.run(&["add", text(&file)]).await.status.success()
        } {}
    }
    let refused = holder.run(&["files", "mkdir", "/more"]).await;
    refused.refused(1, "E_FULL", &["storage.max"]);
}

#[tokio::test]
async fn removing_a_file_makes_room_in_a_full_store() {
    let place = Place::new();
    let node = place.node_with("n", &[], &[("IPFS_KIT_STORAGE_MAX", "1MiB")]).await;
    fill_with_files(&place, &node, &node).await;
    node.says(&["files", "rm", "/d/0"]).await;
    collect_garbage(&node).await;
    node.works(&"x".repeat(200_000)).await;
}

#[tokio::test]
async fn a_full_holder_takes_the_removal_of_a_file() {
    let place = Place::new();
    let master = place.master("m").await;
    let worker = place.member_with("w", &master, "worker", &["--storage-max", "1MiB"]).await;
    fill_with_files(&place, &master, &worker).await;
    master.says(&["files", "rm", "/d/0"]).await;
    worker.says(&["files", "rm", "/d/1"]).await;
    let root = line(&master, &["files", "flush"]).await;
    assert_eq!(master.json(&["pin", "status", &root]).await["replicas_live"], 2);
}

/// Runs in a mount namespace. `"$0" "$@"` is the binary with its data directory, `$2`.
const ON_A_FULL_DISK: &str = r#"
mount -t tmpfs -o size=300m,mode=700 disk "$2" || exit
echo mounted
set -ex
export IPFS_KIT_STORAGE_ALLOW_VOLATILE=true IPFS_KIT_STORAGE_RESERVE=100MiB IPFS_KIT_TASKS_SANDBOX=optional
kit=("$0" "$@") filler=$2/filler
up() { "${kit[@]}" up --with-parent & until "${kit[@]}" files ls /; do kill -0 $!; sleep 0.2; done; }
stop_and_fill() { kill $!; wait $!; cat /dev/zero >>"$filler" || true; }
"${kit[@]}" init $INIT
up
root=$(head -c 30M /dev/urandom | "${kit[@]}" -q add -)
for name in a b; do echo $name | "${kit[@]}" files write --create /$name; done
stop_and_fill
up
"${kit[@]}" files rm /a
"${kit[@]}" pin rm "$root"
until [ "$(df -m --output=avail "$2" | tail -n 1)" -gt 35 ]; do "${kit[@]}" store gc || true; sleep 0.2; done
[ "$("${kit[@]}" files read /b)" = b ]
stop_and_fill
echo freed
"${kit[@]}" up
"#;

/// Runs like [`ON_A_FULL_DISK`].
const WITHOUT_A_RESERVE: &str = r#"
mount -t tmpfs -o size=200m,mode=700 disk "$2" || exit
echo mounted
set -ex
export IPFS_KIT_STORAGE_ALLOW_VOLATILE=true IPFS_KIT_STORAGE_RESERVE=0B IPFS_KIT_TASKS_SANDBOX=optional
kit=("$0" "$@")
"${kit[@]}" init --role master --listen 127.0.0.1:0 --replicas 1
"${kit[@]}" up --with-parent &
until "${kit[@]}" files ls /; do kill -0 $!; sleep 0.2; done
for _ in 1 2; do head -c 40M /dev/urandom | "${kit[@]}" add -; done
echo added
kill $!
"#;

#[tokio::test]
async fn preallocation_leaves_room_for_the_logs_on_a_small_disk() {
    let place = Place::new();
    let folder = place.path("n");
    std::fs::create_dir(&folder).unwrap();
    let shell = ["unshare", "--map-root-user", "--mount", "bash", "-c", WITHOUT_A_RESERVE];
    let ended = kit_through(&shell, &folder, &[]).await;
    if !ended.stdout.starts_with("mounted") {
        return crate::skip::report("needs a mount namespace");
    }
    assert!(ended.stdout.ends_with("added\n"), "{ended:?}");
}

#[tokio::test]
async fn a_node_starts_on_a_full_disk_and_frees_space() {
    let place = Place::new();
    let folder = place.path("n");
    std::fs::create_dir(&folder).unwrap();
    for init in ["INIT=", "INIT=--role master --listen 127.0.0.1:0"] {
        let shell =
            ["env", init, "unshare", "--map-root-user", "--mount", "bash", "-c", ON_A_FULL_DISK];
        let ended = kit_through(&shell, &folder, &[]).await;
        if !ended.stdout.starts_with("mounted") {
            return crate::skip::report("needs a mount namespace");
        }
        assert!(ended.stdout.ends_with("freed\n"), "{ended:?}");
        // The ballast is used up.
        assert!(ended.stderr.contains("hint: free some space on the disk"), "{ended:?}");
    }
}
