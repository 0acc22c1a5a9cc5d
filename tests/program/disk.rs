//! Disks that are full, or fail.

use super::harness::{FILES_KIB_MAX, Node, Place};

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
